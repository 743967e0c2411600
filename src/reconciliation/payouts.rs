//! Payout file of a bank or a gateway.

use std::collections::HashMap;
use std::path::Path;

use crate::domain::{Gateway, PaymentId, SettlementReference};
use crate::input::table::{Column, Notify, Table};
use crate::limits::PAYOUTS_MAX;
use crate::proto::admin::SettleRefundRequest;
use crate::proto::v1::{Payment, ReversalKind};

const PAYMENT: Column = &["payment", "paymentid", "pembayaran", "idpembayaran"];
const GATEWAY: Column = &["gateway"];
const AMOUNT: Column = &["amount", "amountidr", "amountrp", "nominal", "nominalrp", "jumlah", "jumlahrp"];
const REFERENCE: Column = &["reference", "referenceno", "referencenumber", "referensi", "noreferensi", "noref"];
const STATUS: Column = &["status"];
const PAID: [&str; 7] = ["completed", "success", "successful", "succeeded", "paid", "berhasil", "sukses"];
const FAILED: [&str; 8] = ["failed", "rejected", "cancelled", "canceled", "reversed", "gagal", "ditolak", "dibatalkan"];
const PENDING: [&str; 4] = ["pending", "queued", "processing", "diproses"];

#[derive(Debug, PartialEq)]
pub(crate) struct Payout {
    /// Counted from 1, as in a spreadsheet.
    pub(crate) row: u64,
    pub(crate) request: SettleRefundRequest,
    pub(crate) is_paid: bool,
    /// It is not paid yet, but may still be.
    pub(crate) is_pending: bool,
}

impl Payout {
    /// Whether a refund of this amount at the gateway has already settled the refund of `paid`.
    pub(crate) fn is_reversal_of(&self, paid: &Payment) -> bool {
        let mut refunds = paid.reversals.iter().filter(|it| it.settles_refund && it.kind() == ReversalKind::Refund);
        refunds.any(|refund| refund.amount_idr == self.request.amount_idr)
    }
}

/// Reads a whole file, so that nothing is settled from one that has a doubtful row.
pub(crate) fn read(file: &Path, notify: Notify) -> Result<Vec<Payout>, String> {
    let mut table = Table::open(file, &[PAYMENT, AMOUNT, REFERENCE], notify)?;
    table.name_by_part(STATUS[0]);
    if !table.has(STATUS) {
        notify("the file has no status column, so every row counts as paid out");
    }
    let (mut payouts, mut seen) = (Vec::new(), HashMap::<_, Vec<(u64, bool, String)>>::new());
    while table.next(PAYMENT)? {
        let (payout, row, reference) = (payout(&table)?, table.row, table.text(REFERENCE)?.to_owned());
        let earlier = seen.entry((payout.request.gateway.clone(), payout.request.payment_id.clone())).or_default();
        for (first, was_paid, its_reference) in earlier.iter() {
            // Only a new transfer after a failed one is clear.
            if *was_paid || payout.is_paid && *its_reference == reference {
                return Err(format!(
                    "rows {first} and {row} refund the same payment: find out whether it was paid twice, or came back"
                ));
            }
        }
        earlier.push((row, payout.is_paid, reference));
        if payouts.len() == PAYOUTS_MAX {
            return Err(format!("it has more than {PAYOUTS_MAX} payouts: split it"));
        }
        payouts.push(payout);
    }
    if payouts.is_empty() { Err("it has no payout below its header".to_owned()) } else { Ok(payouts) }
}

fn payout(table: &Table) -> Result<Payout, String> {
    let payment = table.id(PAYMENT)?;
    let (gateway, payment_id) = payment.split_once('/').unwrap_or((table.text(GATEWAY)?, payment));
    let (gateway, payment_id) = (gateway.to_ascii_lowercase(), payment_id.to_owned());
    if Gateway::new(&gateway).is_err() || PaymentId::new(&payment_id).is_err() {
        return Err(table.bad(PAYMENT, "must be GATEWAY/PAYMENT_ID, as in `stampede refund list`"));
    }
    let status = table.word(STATUS)?;
    let is_pending = PENDING.contains(&status.as_str());
    let is_paid = !is_pending && !FAILED.contains(&status.as_str());
    if is_paid && table.has(STATUS) && !PAID.contains(&status.as_str()) {
        return Err(table.bad(STATUS, "is unknown: write success or failed"));
    }
    let (amount_idr, reference) = (table.rupiah(AMOUNT)?, if is_paid { table.id(REFERENCE)? } else { "" });
    if reference.contains("E+") {
        return Err(table.bad(REFERENCE, "was rounded by a spreadsheet: format the column as text"));
    }
    if is_paid {
        SettlementReference::new(reference).map_err(|limit| table.bad(REFERENCE, limit))?;
    }
    let request = SettleRefundRequest { gateway, payment_id, amount_idr, reference: reference.to_owned() };
    Ok(Payout { row: table.row, request, is_paid, is_pending })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzz;
    use crate::input::table::fixtures::{fuzz_seeds, fuzzed_file, resaved, saved, xlsx};

    fn read_bytes(bytes: &[u8]) -> Result<Vec<Payout>, String> {
        read(saved(bytes).path(), |_| {})
    }

    fn parse(text: &str) -> Result<Vec<Payout>, String> {
        read_bytes(text.as_bytes())
    }

    #[test]
    fn file_gives_the_same_however_it_was_saved() {
        let clean = "payment,amount_idr,reference\nmidtrans/p-1,1020000,007\n";
        let utf16: Vec<u8> =
            format!("\u{feff}{}", clean.replace(',', "\t")).encode_utf16().flat_map(u16::to_le_bytes).collect();
        let wanted = read_bytes(clean.as_bytes()).unwrap().remove(0).request;
        for (saved, row) in [
            (&utf16[..], 2),
            (&xlsx("Laporan\n\nPayment,Nominal,Reference\nmidtrans/p-1,1020000,'007\nTotal,=SUM(B4)=1020000"), 4),
            (clean.replace('\n', "\r").as_bytes(), 2),
            ("\u{feff}Reference,Amount,Payment\r\n'007,\"IDR 1,020,000.00\", midtrans/p-1 \r\n,,\r\n,\"1,020,000\",\r\n".as_bytes(), 2),
            (b"sep=;\nLaporan transfer\n\nNama;Gateway;ID Pembayaran;Nominal (Rp);No. Referensi;Status\n\nRen\xe9;Midtrans;p-1;Rp 1.020.000,00;007;BERHASIL\nTotal;;;1.020.000;1;\n", 6),
        ] {
            assert_eq!(read_bytes(saved).unwrap(), [Payout { row, request: wanted.clone(), is_paid: true, is_pending: false }]);
        }
    }

    #[test]
    fn ambiguity_is_named_by_row_and_column() {
        for (rows, cause) in [
            ("a/1,20,000,r,success", "row 2 has more cells"),
            ("1,20000,r,success", "row 2, column 1 (payment) must be GATEWAY/PAYMENT_ID"),
            (",20000,r,success", "row 2, column 1 (payment)"),
            ("a/1,20000.50,r,success", "row 2, column 2 (amount)"),
            ("a/1,20000,1.23457E+15,success", "rounded by a spreadsheet"),
            ("a/1,20000,,success", "row 2, column 3 (reference)"),
            ("a/1,20000,r,", "row 2, column 4 (status)"),
            ("a/1,20000,r,success\na/1,20000,s,success", "rows 2 and 3 refund the same payment"),
            ("a/1,20000,r,\"success\na/2,20000,s,success", "row 2 has a quote that is not closed"),
            (&"x".repeat(1 << 20), "row 2 cannot be read"),
            ("a/1,20000,r,success\na/1,20000,s,reversed", "rows 2 and 3 refund the same payment"),
            ("a/1,20000,r,reversed\na/1,20000,r,success", "rows 2 and 3 refund the same payment"),
            ("a/1,20000,r,success\na/2;20000;s;success", "row 3 has another separator"),
            ("", "no payout"),
        ] {
            let why = parse(&format!("payment,amount,reference,status\n{rows}")).unwrap_err();
            assert!(why.contains(cause), "{why}");
        }
        assert!(parse("payment,amount,reference,Amount\na/1,1,r,1").unwrap_err().contains("columns 2 and 4"));
        assert!(parse("payment,amount\na/1,1\n").unwrap_err().contains("payment, amount, reference"));
        assert!(read_bytes(b"PK\x03\x04").unwrap_err().contains("save it as CSV"));
        let retried = parse("payment,amount,reference,Status Pencairan\na/1,1,,Gagal\na/1,1,r,Sukses").unwrap();
        assert_eq!(retried.iter().map(|payout| payout.is_paid).collect::<Vec<_>>(), [false, true]);
    }

    #[test]
    fn id_that_a_spreadsheet_changed_is_refused() {
        let read = |row| read_bytes(&xlsx(&format!("gateway,payment,amount,reference\n{row}")));
        let request = read("bank,123456789012345,20000,202610050001234").unwrap().remove(0).request;
        assert_eq!([request.payment_id, request.reference], ["123456789012345", "202610050001234"]);
        for (row, cause) in [
            ("bank,1234567890123456,20000,r", "row 2, column 2 (payment) is a number of more than 15 digits"),
            ("bank,p-1,20000,2026100500012345678", "row 2, column 4 (reference) is a number of more than 15 digits"),
            ("bank,p-1,20000,2026-10-01", "row 2, column 4 (reference) is a date"),
            ("bank,p-1,20.125,r", "row 2, column 3 (amount) is a number with a fraction"),
        ] {
            let why = read(row).unwrap_err();
            assert!(why.contains(cause), "{why}");
        }
    }

    #[test]
    fn fuzz_payouts() {
        let csv = "Laporan\nNama,Gateway,Payment,Amount,Reference,Status\nSiti,bank,p-1,\"Rp20.000,-\",,Gagal\n\
                   Siti,,bank/p-1,20000,20261005,success\nSiti,bank,p-2,=1+1=2,r-2,paid\nTotal,,,20002\n";
        fuzz::run(&fuzz_seeds(csv), |input| {
            let payouts = match read_bytes(&fuzzed_file(input)) {
                Ok(payouts) => payouts,
                Err(why) => return fuzz::assert_discreet(&why, &["Siti"]),
            };
            let (mut written, mut paid) = (csv::Writer::from_writer(Vec::new()), Vec::new());
            written.write_record(["payment", "amount", "reference"]).unwrap();
            for Payout { request, .. } in payouts.iter().filter(|payout| payout.is_paid) {
                let payment = format!("{}/{}", request.gateway, request.payment_id);
                written.write_record([payment, request.amount_idr.to_string(), request.reference.clone()]).unwrap();
                paid.push(request.clone());
            }
            // This also fails if a payment is paid out twice.
            let again = read_bytes(&written.into_inner().unwrap()).unwrap_or_default();
            assert_eq!(again.into_iter().map(|payout| payout.request).collect::<Vec<_>>(), paid);
            resaved(input).iter().for_each(|other| assert_eq!(read_bytes(other).unwrap(), payouts));
        });
    }
}
