//! Payout file of a bank or a gateway: CSV as spreadsheets save it, with columns found by name.
//!
//! Its other columns hold names and account numbers, so no error quotes it.

use std::collections::HashMap;
use std::path::Path;

use csv::{ByteRecord, Reader, ReaderBuilder};

use crate::domain::{Gateway, PaymentId, Rupiah, SettlementReference};
use crate::limits::{PAYOUT_FILE_BYTES_MAX, TITLE_ROWS_MAX};
use crate::operations::config::input;
use crate::operations::exit::{Code, Failure};
use crate::proto::admin::SettleRefundRequest;

/// The names of each column, in lower case and with letters only.
const PAYMENT: &[&str] = &["payment", "paymentid", "pembayaran", "idpembayaran"];
const GATEWAY: &[&str] = &["gateway"];
const AMOUNT: &[&str] = &["amount", "amountidr", "amountrp", "nominal", "nominalrp", "jumlah", "jumlahrp"];
const REFERENCE: &[&str] = &["reference", "referenceno", "referencenumber", "referensi", "noreferensi", "noref"];
const STATUS: &[&str] = &["status", "transferstatus", "payoutstatus", "statustransfer", "statustransaksi", "transactionstatus"];
const PAID: [&str; 7] = ["completed", "success", "successful", "succeeded", "paid", "berhasil", "sukses"];
const NOT_PAID: [&str; 12] = [
    "failed",
    "rejected",
    "cancelled",
    "canceled",
    "reversed",
    "pending",
    "queued",
    "processing",
    "gagal",
    "ditolak",
    "dibatalkan",
    "diproses",
];
const TOTALS: [&str; 4] = ["total", "grandtotal", "subtotal", "jumlah"];

#[derive(Debug, PartialEq)]
pub(super) struct Payout {
    /// Counted from 1, as in a spreadsheet.
    pub(super) row: u64,
    pub(super) request: SettleRefundRequest,
    pub(super) is_paid: bool,
}

pub(super) fn read(file: &Path) -> Result<Vec<Payout>, Failure> {
    let refused =
        |why: String| Failure::new(Code::Usage, format!("{}: {why}", file.display()), "nothing was settled; correct the file");
    if file.metadata().is_ok_and(|stat| stat.len() > PAYOUT_FILE_BYTES_MAX) {
        return Err(refused(format!("it has more than {PAYOUT_FILE_BYTES_MAX} bytes: split it")));
    }
    let unreadable =
        |error| Failure::new(Code::Failed, format!("cannot read {}: {error}", file.display()), "specify a readable file");
    let bytes = std::fs::read(file).map_err(unreadable)?;
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
        return Err(refused("it is a workbook: save it as CSV".to_owned()));
    }
    // Excel saves CSV in the system's code page, but the columns that count are ASCII.
    parse(&input::decode(bytes.clone()).unwrap_or_else(|| String::from_utf8_lossy(&bytes).into_owned())).map_err(refused)
}

fn word(cell: &[u8]) -> String {
    cell.iter().filter(|byte| byte.is_ascii_alphabetic()).map(|byte| char::from(byte.to_ascii_lowercase())).collect()
}

struct Columns {
    payment: usize,
    gateway: Option<usize>,
    amount: usize,
    reference: usize,
    status: Option<usize>,
    count: usize,
}

impl Columns {
    /// Returns `None` if the row is not the header.
    fn of(row: &ByteRecord) -> Option<Result<Self, String>> {
        let places = |names: &[&str]| (0..row.len()).filter(|at| names.contains(&word(&row[*at]).as_str())).collect::<Vec<_>>();
        let found = [PAYMENT, AMOUNT, REFERENCE, GATEWAY, STATUS].map(places);
        let [payment, amount, reference, gateway, status] = found.each_ref().map(|places| places.first().copied());
        let columns = Self { payment: payment?, amount: amount?, reference: reference?, gateway, status, count: row.len() };
        Some(match found.iter().find(|places| places.len() > 1) {
            Some(twice) => Err(format!("columns {} and {} mean the same: remove one", twice[0] + 1, twice[1] + 1)),
            None => Ok(columns),
        })
    }

    /// Returns `None` for an empty row and for a total.
    fn payout(&self, row: u64, cells: &ByteRecord) -> Result<Option<Payout>, String> {
        let text = |at: usize| {
            input::trim(str::from_utf8(cells.get(at).unwrap_or_default()).unwrap_or_default()).trim_start_matches('\'')
        };
        let is_total = |cell: &[u8]| TOTALS.contains(&word(cell).as_str());
        let has_no_payment =
            text(self.payment).is_empty() || TOTALS.contains(&text(self.payment).to_ascii_lowercase().as_str());
        if has_no_payment && (text(self.amount).is_empty() || text(self.reference).is_empty() || cells.iter().any(is_total)) {
            return Ok(None);
        }
        if cells.iter().skip(self.count).any(|cell| !cell.is_empty()) {
            return Err(format!(
                "row {row} has more cells than the header: put quotes around values that contain the separator"
            ));
        }
        let bad = |at: usize, what: &str, why: &dyn std::fmt::Display| format!("row {row}, column {} ({what}) {why}", at + 1);
        let (gateway, payment_id) = text(self.payment)
            .split_once('/')
            .or(self.gateway.map(|at| (text(at), text(self.payment))))
            .ok_or_else(|| bad(self.payment, "payment", &"must be GATEWAY/PAYMENT_ID, as in `stampede refund list`"))?;
        let gateway = gateway.to_ascii_lowercase();
        Gateway::new(&gateway).map_err(|limit| bad(self.gateway.unwrap_or(self.payment), "gateway", &limit))?;
        PaymentId::new(payment_id).map_err(|limit| bad(self.payment, "payment", &limit))?;
        let is_paid = match self.status.map(|at| (at, word(text(at).as_bytes()))) {
            Some((_, status)) if NOT_PAID.contains(&status.as_str()) => false,
            Some((at, status)) if !PAID.contains(&status.as_str()) => {
                return Err(bad(at, "status", &"is unknown: write success or failed"));
            }
            _ => true,
        };
        let amount_idr = whole_rupiah(text(self.amount)).filter(|idr| Rupiah::payment(*idr).is_ok());
        let amount_idr =
            amount_idr.ok_or_else(|| bad(self.amount, "amount", &"must be whole rupiah, such as 20000 or Rp20.000,00"))?;
        let reference = text(self.reference);
        if is_paid {
            if reference.contains("E+") {
                return Err(bad(self.reference, "reference", &"was rounded by a spreadsheet: format the column as text"));
            }
            SettlementReference::new(reference).map_err(|limit| bad(self.reference, "reference", &limit))?;
        }
        let reference = if is_paid { reference.to_owned() } else { String::new() };
        Ok(Some(Payout {
            row,
            request: SettleRefundRequest { gateway, payment_id: payment_id.to_owned(), amount_idr, reference },
            is_paid,
        }))
    }
}

/// Parses `20000`, `Rp 20.000,00`, `IDR 20,000.00` or `Rp20.000,-`. Rupiah have no cents, so three
/// digits after a separator are thousands.
fn whole_rupiah(text: &str) -> Option<i64> {
    let text: String = text.to_ascii_lowercase().split_whitespace().collect();
    let text = ["rp.", "rp", "idr"].iter().find_map(|unit| text.strip_prefix(unit)).unwrap_or(&text);
    let whole = [",-", ",00", ".00", ",0", ".0"].iter().find_map(|cents| text.strip_suffix(cents)).unwrap_or(text);
    let groups: Vec<_> = whole.split(if whole.contains('.') { '.' } else { ',' }).collect();
    let is_grouped =
        groups.len() == 1 || (1..=3).contains(&groups[0].len()) && groups[1..].iter().all(|group| group.len() == 3);
    let digits = groups.concat();
    digits.parse().ok().filter(|_| is_grouped && digits.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Returns the reader after the header.
fn find_header(text: &str) -> Result<(Reader<&[u8]>, Columns), String> {
    for separator in *b",;\t" {
        let mut reader =
            ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(text.as_bytes());
        let header = reader.byte_records().flatten().take(TITLE_ROWS_MAX + 1).find_map(|row| Columns::of(&row));
        if let Some(columns) = header {
            return Ok((reader, columns?));
        }
    }
    Err("no row names the columns payment, amount and reference".to_owned())
}

fn parse(text: &str) -> Result<Vec<Payout>, String> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let (mut reader, columns) = find_header(&text)?;
    let (mut payouts, mut paid_in) = (Vec::new(), HashMap::new());
    for cells in reader.byte_records() {
        let cells = cells.map_err(|error| error.to_string())?;
        // The position is that of any empty lines before the row.
        let start = cells.position().map_or((0, 0), |at| (at.line(), usize::try_from(at.byte()).unwrap_or_default()));
        let row = start.0 + text.bytes().skip(start.1).take_while(|byte| *byte == b'\n').count() as u64;
        let Some(payout) = columns.payout(row, &cells)? else { continue };
        let name = (payout.request.gateway.clone(), payout.request.payment_id.clone());
        if let Some(first) = payout.is_paid.then(|| paid_in.insert(name, row)).flatten() {
            return Err(format!("rows {first} and {row} refund the same payment: find out whether it was paid out twice"));
        }
        payouts.push(payout);
    }
    if payouts.is_empty() { Err("it has no payout below its header".to_owned()) } else { Ok(payouts) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_bytes(bytes: &[u8]) -> Result<Vec<Payout>, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, bytes).unwrap();
        read(file.path()).map_err(|failure| failure.message)
    }

    #[test]
    fn file_gives_the_same_however_it_was_saved() {
        let clean = "payment,amount_idr,reference\nmidtrans/p-1,1020000,007\n";
        let utf16: Vec<u8> =
            format!("\u{feff}{}", clean.replace(',', "\t")).encode_utf16().flat_map(u16::to_le_bytes).collect();
        let wanted = read_bytes(clean.as_bytes()).unwrap().remove(0).request;
        for (saved, row) in [
            (&utf16[..], 2),
            (clean.replace('\n', "\r").as_bytes(), 2),
            ("\u{feff}Reference,Amount,Payment\r\n'007,\"IDR 1,020,000.00\", midtrans/p-1 \r\n,,\r\n,\"1,020,000\",\r\n".as_bytes(), 2),
            (b"sep=;\nLaporan transfer\n\nNama;Gateway;ID Pembayaran;Nominal (Rp);No. Referensi;Status\n\nRen\xe9;Midtrans;p-1;Rp 1.020.000,00;007;BERHASIL\nTotal;;;1.020.000;1;\n", 6),
        ] {
            assert_eq!(read_bytes(saved).unwrap(), [Payout { row, request: wanted.clone(), is_paid: true }]);
        }
    }

    #[test]
    fn amounts_are_whole_rupiah() {
        for text in ["20000", "20000.00", "20000,0", "20.000", "20,000", "Rp20.000,-", "rp. 20.000,00", "20\u{a0}000"] {
            assert_eq!(whole_rupiah(text), Some(20_000), "{text}");
        }
        for text in
            ["", "-20000", "+20000", "20000.50", "2.00.000", "20000.000", "20.000,000", "2E+04", "$20000", ".000", "20rb"]
        {
            assert_eq!(whole_rupiah(text), None, "{text}");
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
            ("", "no payout"),
        ] {
            let why = parse(&format!("payment,amount,reference,status\n{rows}")).unwrap_err();
            assert!(why.contains(cause), "{why}");
        }
        assert!(parse("payment,amount,reference,nominal\n").unwrap_err().contains("columns 2 and 4"));
        assert!(parse("payment,amount\na/1,1\n").unwrap_err().contains("payment, amount and reference"));
        assert!(read_bytes(b"PK\x03\x04").unwrap_err().contains("save it as CSV"));
        let retried = parse("payment,amount,reference,status\na/1,1,,Gagal\na/1,1,r,Sukses").unwrap();
        assert_eq!(retried.iter().map(|payout| payout.is_paid).collect::<Vec<_>>(), [false, true]);
    }
}
