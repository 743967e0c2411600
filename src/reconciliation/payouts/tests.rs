//! Payout files with invented rows, and what each row asks of the ledger.

use stampede_proto::v1::Payment;
use stampede_testkit::fuzz;
use stampede_testkit::tables::{fuzz_seeds, fuzzed_file, resaved, saved, sheet, workbook, xlsx};

use super::*;
use crate::fixtures::{PaymentBuilder as _, paid};

const ALL_PAID: Assurances = Assurances { is_history: false, is_all_paid: true };

fn read_with(
    bytes: &[u8],
    mappings: &[&str],
    assurances: Assurances,
) -> Result<Vec<Payout>, String> {
    let mappings: Vec<_> = mappings.iter().map(|text| Mapping::parse(text).unwrap()).collect();
    read(saved(bytes).path(), &mappings, assurances, |_| {}, || {})
}

fn read_bytes(bytes: &[u8]) -> Result<Vec<Payout>, String> {
    read_with(bytes, &[], ALL_PAID)
}

fn parse(text: &str) -> Result<Vec<Payout>, String> {
    read_bytes(text.as_bytes())
}

#[track_caller]
fn assert_refused(text: &str, cause: &str) {
    let why = parse(text).unwrap_err();
    assert!(why.contains(cause), "{why}");
}

#[test]
fn file_past_the_limit_is_refused_before_any_row_is_checked() {
    let text = format!("payment,amount,reference\n{}", "a/1,1,r\n".repeat(PAYOUTS_MAX + 1));
    let file = saved(text.as_bytes());
    let why = read(file.path(), &[], ALL_PAID, |_| {}, || panic!("a row was checked")).unwrap_err();
    assert!(why.contains("split it"), "{why}");
}

#[test]
fn file_gives_the_same_however_it_was_saved() {
    let clean = "payment,amount_idr,reference\nmidtrans/p-1,1020000,007\n";
    let utf16: Vec<u8> = format!("\u{feff}{}", clean.replace(',', "\t"))
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    let wanted = read_bytes(clean.as_bytes()).unwrap().remove(0);
    assert_eq!(
        (wanted.amount_idr, wanted.reference.as_str(), wanted.status),
        (Some(1_020_000), "007", Status::Paid)
    );
    for (saved, row) in [
        (&utf16[..], 2),
        (&xlsx("Laporan\n\nPayment,Nominal,Reference\nmidtrans/p-1,1020000,'007\nTotal,=SUM(B4)=1020000"), 4),
        (clean.replace('\n', "\r").as_bytes(), 2),
        ("\u{feff}Reference,Amount,Payment\r\n'007,\"IDR 1,020,000.00\", midtrans/p-1 \r\n,,\r\n,\"1,020,000\",\r\n".as_bytes(), 2),
        (b"sep=;\nLaporan transfer\n\nNama;Gateway;ID Pembayaran;Nominal (Rp);No. Referensi;Status\n\nRen\xe9;Midtrans;p-1;Rp 1.020.000,00;007;BERHASIL\nTotal;;;1.020.000;1;\n", 6),
    ] {
        assert_eq!(read_bytes(saved).unwrap(), [Payout { location: Location { sheet: None, row }, ..wanted.clone() }]);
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
        ("a/1,20000,r,selesai", "row 2, column 4 (status) is unknown"),
        ("a/1,20000,Siti Aminah,success", "row 2, column 3 (reference) must be the number"),
        ("a/1,20000 CR,r,success", "a sign that may mean a return"),
        (
            "a/1,20000,r,success\na/2,-20000,s,success",
            "row 3, column 2 (amount) has another sign than row 2",
        ),
        ("a/1,20000,r,success\na/1,20000,,failed", "row 2 and row 3 refund the same payment"),
        ("a/1,20000,r,success\na/1,20000,r,success", "row 2 and row 3 refund the same payment"),
        ("a/1,20000,r,success\na/1,20000,s,success", "row 2 and row 3 refund the same payment"),
        ("a/1,20000,r,\"success\na/2,20000,s,success", "row 2 has a quote that is not closed"),
        (&"x".repeat(1 << 20), "row 2 cannot be read"),
        ("a/1,20000,r,success\na/1,20000,s,reversed", "row 2 and row 3 refund the same payment"),
        ("a/1,20000,r,reversed\na/1,20000,r,success", "row 2 and row 3 refund the same payment"),
        ("a/1,20000,r,success\na/2;20000;s;success", "row 3 has another separator"),
        ("", "no payout"),
    ] {
        assert_refused(&format!("payment,amount,reference,status\n{rows}"), cause);
    }
    assert_refused("payment,amount,reference,Amount\na/1,1,r,1", "columns 2 and 4");
    assert_refused("payment,amount\na/1,1\n", "--column reference=HEADING");
    assert!(read_bytes(b"PK\x03\x04").unwrap_err().contains("save it as CSV"));
    let retried = "payment,amount,reference,Status Pencairan\na/1,1,,Gagal\na/1,1,r,Sukses";
    assert_eq!(statuses(retried), Ok(vec![Status::Failed, Status::Paid]));
}

#[test]
fn id_that_a_spreadsheet_changed_is_refused() {
    let read = |row| read_bytes(&xlsx(&format!("gateway,payment,amount,reference\n{row}")));
    let payout = read("bank,123456789012345,20000,202610050001234").unwrap().remove(0);
    assert_eq!([payout.payment_id, payout.reference], ["123456789012345", "202610050001234"]);
    for (row, cause) in [
        (
            "bank,1234567890123456,20000,r",
            "row 2, column 2 (payment) is a number of more than 15 digits",
        ),
        (
            "bank,p-1,20000,2026100500012345678",
            "row 2, column 4 (reference) is a number of more than 15 digits",
        ),
        ("bank,p-1,20000,2026-10-01", "row 2, column 4 (reference) is a date"),
        ("bank,p-1,20.125,r", "row 2, column 3 (amount) is a number with a fraction"),
    ] {
        let why = read(row).unwrap_err();
        assert!(why.contains(cause), "{why}");
    }
}

fn statuses(text: &str) -> Result<Vec<Status>, String> {
    Ok(parse(text)?.iter().map(|payout| payout.status).collect())
}

#[test]
fn only_a_final_success_counts_as_paid() {
    for (status, words) in [
        (Status::Paid, &["SUCCEEDED", "completed", "Transfer Berhasil", "Sudah dibayar"][..]),
        (
            Status::Pending,
            &[
                "",
                "-",
                "queued",
                "approved",
                "processed",
                "ACCEPTED",
                "REQUESTED",
                "CLAIMED",
                "Belum dibayar",
            ],
        ),
        (Status::Pending, &["PENDING_COMPLIANCE_ASSESSMENT", "Menunggu persetujuan"]),
        (
            Status::Failed,
            &[
                "failed",
                "rejected",
                "VOIDED",
                "COMPLIANCE_REJECTED",
                "Tidak berhasil",
                "GAGAL - rekening tutup",
            ],
        ),
        (Status::Returned, &["REVERSED", "Retur", "returned"]),
    ] {
        for word in words {
            assert_eq!(
                statuses(&format!("payment,amount,reference,status\na/1,20000,r,{word}")),
                Ok(vec![status]),
                "{word}"
            );
        }
    }
    let unpaid = "payment,amount,reference,Settlement Status,Status Transfer\na/1,-20000,r,PENDING,Sukses\na/2,,,,\na/3,n/a,tidak ada,,Gagal";
    assert_eq!(statuses(unpaid), Ok(vec![Status::Paid, Status::Pending, Status::Failed]));
    let both = "payment,amount,reference,Settlement Status,Status\na/1,1,r,SETTLED,SUCCESS\na/2,1,s,,FAILED";
    assert_eq!(statuses(both), Ok(vec![Status::Paid, Status::Failed]));
    assert_refused(
        "payment,amount,reference,Status Akhir,Status Bank\na/1,1,r",
        "--column status=",
    );
}

#[test]
fn failure_in_another_column_is_never_settled() {
    for (headings, cells) in [
        ("Keterangan", "GAGAL"),
        ("Keterangan", "REJECT"),
        ("Keterangan", "FAIL"),
        ("State", "bounced"),
        ("Status,Keterangan", "Sukses,Retur"),
        ("Status,Status Bank", "Sukses,Pending"),
    ] {
        let why = parse(&format!("payment,amount,reference,{headings}\na/1,20000,r,{cells}"))
            .unwrap_err();
        assert!(why.contains("--column status=HEADING"), "{cells}: {why}");
    }
    assert_refused("payment,amount,reference\na/1,-20000,r", "may mean a return");
    assert_refused("payment,amount,reference,currency\na/1,20,r,USD", "must be IDR");
    let listed = "payment,amount_idr,due_at,reason,state,obstacle,reference\na/1,20000,,order_cancelled,bounced,transfer_failed,r";
    assert_eq!(statuses(listed), Ok(vec![Status::Paid]));

    let file = b"Berita,Nilai,reference,Keterangan\na/1,20000,r,GAGAL";
    let mappings = ["payment=Berita", "amount=Nilai", "status=Keterangan"];
    assert_eq!(read_with(file, &mappings, ALL_PAID).unwrap()[0].status, Status::Failed);
}

#[test]
fn row_without_a_status_counts_as_paid_only_if_the_clerk_says_so() {
    let file = b"payment,amount,reference,Kode,Ket\na/1,20000,r,76,Rekening tujuan tutup";
    let why = read_with(file, &[], Assurances::default()).unwrap_err();
    assert!(why.starts_with("row 2 does not say") && why.contains("--all-paid"), "{why}");

    assert_eq!(statuses("payment,amount,reference,status\na/1,9,r,"), Ok(vec![Status::Pending]));
}

#[test]
fn fee_of_a_bank_is_no_payout() {
    let amounts = |rows: &str| {
        let payouts = parse(&format!("payment,amount,reference\n{rows}"))?;
        Ok::<Vec<_>, String>(payouts.iter().filter_map(|payout| payout.amount_idr).collect())
    };
    for rows in [
        "KE SARI xendit/inv-1,20000,7\nKE SARI xendit/inv-1,1000,7",
        "xendit/inv-1,6500,7\nxendit/inv-1,20000,7",
        "xendit/inv-1,20000,7\nBIAYA TXN xendit/inv-1,2500,8",
        "xendit/inv-1,20000,7\nBiaya Adm,2500,8",
    ] {
        assert_eq!(amounts(rows), Ok(vec![20_000]), "{rows}");
    }

    assert_eq!(amounts("REFUND BIAYA METERAI xendit/inv-1,2000,7"), Ok(vec![2_000]));
    for rows in ["a/1,20000,7\na/1,7500,7", "a/1,2000,7\na/1,2500,7"] {
        assert!(amounts(rows).unwrap_err().contains(UNCLEAR), "{rows}");
    }
}

#[test]
fn credit_is_never_a_payout() {
    for (headings, debit, credit) in [
        ("Db/Cr", "D", "C"),
        ("Db/Cr", "DB", "Cr."),
        ("D/K", "D", "K"),
        ("C/D", "d", "c"),
        ("Debit/Kredit", "Debet", "Kredit"),
        ("Debit or Credit", "DEBIT", "CREDIT"),
        ("CdtDbtInd", "DBIT", "CRDT"),
        ("Kode D/K", "D", "KR"),
        ("Jenis Transaksi", "D", "K"),
        ("Cashflow", "MONEY_OUT", "MONEY_IN"),
        ("Posting", "DB", "CR"),
        (",Saldo", "D,9", "C,9"),
        ("Status,Db/Cr", "Sukses,D", "Sukses,C"),
        ("Debit,Credit", "20000,", ",20000"),
        ("Mutasi Debet,Mutasi Kredit", "20000,0.00", "0.00,20000"),
        ("Debit Amount,Credit Amount (IDR)", "20000,20000", "-,20000"),
    ] {
        let file = |cells| format!("payment,amount,reference,{headings}\na/1,20000,r,{cells}");
        assert_eq!(statuses(&file(debit)), Ok(vec![Status::Paid]), "{headings}");
        let why = parse(&file(credit)).unwrap_err();
        assert!(why.contains("marks it as a credit"), "{headings}: {why}");
    }

    let returned = "payment,amount,reference,Db/Cr,status\na/1,20000,r,C,returned";
    assert_eq!(statuses(returned), Ok(vec![Status::Returned]));
}

#[test]
fn credit_is_refused_whichever_columns_are_mapped() {
    for mapping in ["amount=Debet", "amount=Kredit"] {
        for payment in ["a/1", "a/b", "RTN xendit/inv-1"] {
            let text = format!("payment,reference,Debet,Kredit,Ket\n{payment},r,,20000,Sukses");
            let mappings = [mapping, "status=Ket"];
            for mappings in [&mappings[..1], &mappings] {
                let why = read_with(text.as_bytes(), mappings, ALL_PAID).unwrap_err();
                assert!(why.contains("column 4 marks it as a credit"), "{mapping}: {why}");
            }
        }
    }
}

#[test]
fn unrelated_cell_is_no_credit() {
    for (headings, cells) in [
        ("Nama,Blok", "K,C"),
        ("Account Type", "C"),
        ("Card Type", "credit"),
        ("Country", "KR"),
        ("Credit Account", "1234567890"),
        ("Keterangan", "Kartu kredit"),
        ("Type", "C12"),
        ("Db/Cr,Type", "D,C"),
        ("Db/Cr,Saldo,", "D,9,CR"),
    ] {
        let file = format!("payment,amount,reference,{headings}\na/1,20000,r,{cells}");
        assert_eq!(statuses(&file), Ok(vec![Status::Paid]), "{headings}");
    }
}

#[test]
fn account_in_a_batch_says_nothing_about_its_transfer() {
    for account in ["shop.not-set", "retur.17", "paid", "cr"] {
        let batch = format!(
            "payment,amount_idr,due_at,account_id,reference\na/1,9,,{account},r\na/2,9,,shop.1,s"
        );
        assert_eq!(statuses(&batch), Ok(vec![Status::Paid; 2]), "{account}");
    }
}

fn described(description: &str) -> Result<String, String> {
    let payouts = parse(&format!("payment,amount,reference\n\"{description}\",20000,r"))?;
    Ok(format!("{}/{}", payouts[0].gateway, payouts[0].payment_id))
}

#[test]
fn name_is_found_among_the_words_of_a_bank() {
    const UUID: &str = "0192F8C0-7B1E-7C3A-9D52-4E6F8A0B1C2D";
    for description in [
        "TRSF E-BANKING DB 2912/FTSCY/WS95031 xendit/inv-1 SITI AMINAH",
        "Transfer a/n Siti, 05/10, rek/1234567890 (Xendit/inv-1)",
        "BIFAST/20261005/XENDIT/inv-1/SITI",
        "Berita:xendit/inv-1.",
        "xendit/inv-1 XENDIT/INV-1",
    ] {
        assert_eq!(described(description).as_deref(), Ok("xendit/inv-1"), "{description}");
    }
    assert_eq!(described("REF/12A bank/p-1 SITI").as_deref(), Ok("bank/p-1"));
    assert_eq!(described(&format!("TRF DOKU/{UUID}-2 SITI")), Ok(format!("doku/{UUID}-2")));
}

#[test]
fn doubtful_description_is_refused_without_being_quoted() {
    for (description, cause) in [
        ("Siti xendit/inv-1 xendit/inv-2", "names several payments"),
        ("Siti midtrans/p-1, bank/p-1", "names several payments"),
        ("TRF Siti/Aminah REK/1234567890", "must be GATEWAY/PAYMENT_ID"),
        ("RETUR xendit/inv-1 Siti", "column 1 suggests otherwise"),
        ("TRSF E-BANKING CR xendit/inv-1 Siti", "column 1 marks it as a credit"),
    ] {
        let why = described(description).unwrap_err();
        assert!(why.contains(cause) && !why.to_lowercase().contains("siti"), "{why}");
    }
    let entry = "payment,amount,reference,status\nRETUR xendit/inv-1,20000,r,Sukses";
    assert_refused(entry, "column 1 suggests otherwise");

    let remark = "payment,amount,reference\na/1,20000,r\nCatatan: xendit/inv-3 menyusul";
    assert_eq!(statuses(remark), Ok(vec![Status::Paid]));
}

#[test]
fn capitals_do_not_hide_that_two_rows_refund_one_payment() {
    let twice = "payment,amount,reference\nxendit/inv-1,9,r\nTRF XENDIT/INV-1,9,s";
    assert_refused(twice, UNCLEAR);
}

#[test]
fn totals_and_signatures_are_no_payouts_on_any_sheet() {
    let day = |row: &str| {
        let footer = "Total berhasil,20000,1,Sukses\n\n\"Jakarta, 3/11/2026\"\nDibuat/Prepared,,Disetujui oleh\nSiti,NIP 1980,Adi";
        sheet(&format!("Daftar transfer\npayment,amount,reference,status\n{row}\n{footer}"))
    };
    let payouts = read_bytes(&workbook([
        day("a/1,20000,2912/FTSCY/WS95031,Sukses"),
        day("a/2,20000,s,Sukses"),
    ]))
    .unwrap();
    assert_eq!(
        payouts.iter().map(|it| it.location.to_string()).collect::<Vec<_>>(),
        ["sheet 1, row 3", "sheet 2, row 3"]
    );
    assert_eq!(Ok(&payouts[0].reference), typed::reference("2912/FTSCY/WS95031").as_ref());
}

/// Returns the steps of rows of `reference,status` for one payment.
fn steps(rows: &[&str], payment: &Payment, is_at_gateway: bool) -> Vec<Step> {
    let rows: String = rows.iter().map(|row| format!("\nxendit/1,20000,{row}")).collect();
    parse(&format!("payment,amount,reference,status{rows}"))
        .unwrap()
        .iter()
        .map(|it| it.step(payment, is_at_gateway))
        .collect()
}

fn due() -> Payment {
    paid("xendit/1").due(20_000)
}

#[track_caller]
fn assert_doubt(steps: &[Step], part: &str) {
    assert!(matches!(steps, [Step::Doubt(why)] if why.contains(part)), "{steps:?}");
}

#[test]
fn failure_undoes_the_transfer_that_has_its_reference() {
    let settled = due().settled("r", 20_000);
    let r = || "r".to_owned();
    for status in ["r,failed", "r,reversed"] {
        assert_eq!(steps(&[status], &settled, false), [Step::Undo(r())]);
        assert_eq!(steps(&[status], &due().refunded("r", 20_000), false), [Step::Undo(r())]);
        assert_eq!(steps(&[status], &due(), false), [Step::Remember(r())]);
        assert_eq!(steps(&[status], &due().bounced("r", 20_000), false), [Step::AlreadyUndone]);
        assert_eq!(
            steps(&["r,success", status], &due(), false),
            [Step::Nothing, Step::Remember(r())]
        );
        assert_eq!(
            steps(&["r,success", status], &settled, false),
            [Step::Nothing, Step::Undo(r())]
        );
    }
    assert_eq!(steps(&["r,success"], &due().bounced("r", 20_000), false), [Step::CameBack]);
    assert_eq!(steps(&["r,pending", ",failed"], &settled, false), [Step::Nothing, Step::Nothing]);
    assert_eq!(steps(&["s,failed"], &settled, false), [Step::Remember("s".into())]);
    assert_doubt(
        &steps(&["s,returned"], &settled, false),
        "stampede refund bounce xendit/1 --reference r",
    );
    assert_eq!(steps(&["stp-key-1,failed"], &due().attempt(0, "open", ""), false), [Step::Nothing]);
}

#[test]
fn failures_are_recorded_before_the_transfer_that_replaces_them() {
    let rounds = |rows: &str, is_history| {
        let text = format!("payment,amount,reference,status,date\n{rows}");
        read_with(text.as_bytes(), &[], Assurances { is_history, ..ALL_PAID })
            .map(|payouts| payouts.iter().map(|it| it.round).collect::<Vec<_>>())
    };
    assert_eq!(
        rounds("a/1,9,r,success\na/1,9,s,success\na/1,9,r,returned", false),
        Ok(vec![0, 1, 0])
    );
    let newest_first = "a/1,9,r,returned,2026-11-04\na/1,9,r,success,2026-11-03";
    assert_eq!(rounds(newest_first, false), Ok(vec![0, 0]));
    assert!(
        rounds("a/1,9,r,success,2026-11-04\na/1,9,r,failed,2026-11-03", false).is_err(),
        "it was sent again"
    );
    for [paid, failed] in
        [["06/10/2026", "05/10/2026"], ["2026-11-03", "2026-11-03"], ["2026-11-03", ""]]
    {
        assert!(
            rounds(&format!("a/1,9,r,success,{paid}\na/1,9,r,failed,{failed}"), false).is_err(),
            "{paid}, {failed}"
        );
    }
    assert_eq!(
        rounds("a/1,9,r,success,2026-11-03\na/1,9,r,returned,2026-11-03", false),
        Ok(vec![0, 0])
    );
    let by_clock = |paid| {
        parse(&format!(
            "payment,amount,reference,status,date,time\na/1,9,r,paid,2026-11-03,{paid}\na/1,9,r,failed,2026-11-03,12:00"
        ))
    };
    assert!(by_clock("09:00").is_ok() && by_clock("15:00").is_err());
    assert_eq!(rounds("a/1,9,r,success\na/1,5,s,success", false), Ok(vec![1, 2]));
    assert_eq!(rounds("a/1,9,r,success\na/1,9,s,success", true), Ok(vec![1, 2]));
}

#[test]
fn rows_of_several_files_net_out_only_if_the_failure_is_later() {
    let related = |files: &[&str]| {
        let mut all: Vec<_> = files
            .iter()
            .flat_map(|status| {
                parse(&format!("payment,amount,reference,status\na/1,9,r,{status}")).unwrap()
            })
            .collect();
        relate(&mut all).map(|()| all.iter().any(Payout::has_arrived))
    };
    assert_eq!(related(&["success", "returned", "success"]), Ok(false));
    assert_eq!(related(&["success", "success"]), Ok(true));
    assert_eq!(related(&["failed", "success"]), Err([0, 1]));
}

#[test]
fn refund_at_the_gateway_is_known_by_its_id_or_amount() {
    let notified = paid("xendit/1").refunded("rfd-77", 20_000);
    assert_eq!(steps(&["77,success"], &notified, true), [Step::Recorded]);
    assert_eq!(steps(&["own-8,success"], &notified, true), [Step::Recorded]);
    assert_eq!(steps(&["own-8,success"], &notified, false), [Step::Pay("own-8".into())]);
    assert_eq!(steps(&["77,failed"], &notified, true), [Step::Undo("rfd-77".into())]);
    assert_doubt(&steps(&["own-8,failed"], &notified, true), "--reference rfd-77");
    assert_doubt(
        &steps(&["own-8,success"], &notified.clone().due(30_000), true),
        "or a second one",
    );
    let two = b"payment,amount,reference\nxendit/1,20000,rfd-77\nxendit/1,20000,rfd-78";
    let two = read_with(two, &[], Assurances { is_history: true, ..ALL_PAID }).unwrap();
    let two: Vec<_> = two.iter().map(|it| it.step(&notified, true)).collect();
    assert_eq!(two[0], Step::Recorded);
    assert_doubt(&two[1..], "or a second one");
    assert_doubt(&steps(&["own-8,success"], &notified.undone().due(20_000), true), "has reversed");
}

#[test]
fn row_of_a_payout_link_names_its_payment() {
    let report = |status: &str| {
        let rows = format!(
            "SUCCESS,PAYMENT,9000,shop-1,p\n{status},DISBURSEMENT,20000,stampede-refund-2-midtrans_p_1,77"
        );
        let [payout] = parse(&format!("Status,Type,Amount,Reference,Product ID\n{rows}"))
            .unwrap()
            .try_into()
            .unwrap();
        assert_eq!([payout.gateway.as_str(), &payout.payment_id], ["midtrans", "p_1"]);
        payout
    };
    let step = |status, payment: Payment| report(status).step(&payment, false);
    assert_eq!(step("SUCCESS", due()), Step::Pay("77".into()));
    assert_eq!(step("SUCCESS", due().paid_by_link(2, "disb-77")), Step::Recorded);
    assert_eq!(step("SUCCESS", due().paid_by_link(2, "link-2")), Step::Recorded);
    assert_eq!(
        step("SUCCESS", due().bounced("link-2", 20_000).attempt(2, "failed", "link-2")),
        Step::CameBack
    );
    assert_doubt(&[step("SUCCESS", due().attempt(3, "failed", "link-3"))], "replaced by link 3");
    assert_eq!(step("REVERSED", due().paid_by_link(2, "disb-77")), Step::Undo("disb-77".into()));
    assert_doubt(&[step("REVERSED", due().paid_by_link(2, "link-2"))], "--reference link-2");
    assert_refused("Status,Amount,Reference,ID\nSUCCESS,9000,shop-1,7", "--column payment=HEADING");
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
        let arrived = |payouts: &[Payout]| {
            let cells = |it: &Payout| {
                [
                    format!("{}/{}", it.gateway, it.payment_id),
                    it.amount_idr.unwrap().to_string(),
                    it.reference.clone(),
                ]
            };
            payouts.iter().filter(|it| it.is_plain()).map(cells).collect::<Vec<_>>()
        };
        let mut written = csv::Writer::from_writer(Vec::new());
        written.write_record(["payment", "amount", "reference"]).unwrap();
        arrived(&payouts).iter().for_each(|row| written.write_record(row).unwrap());
        // This also fails if a payment is paid out twice.
        assert_eq!(
            arrived(&read_bytes(&written.into_inner().unwrap()).unwrap_or_default()),
            arrived(&payouts)
        );
        resaved(input).iter().for_each(|other| assert_eq!(read_bytes(other).unwrap(), payouts));
    });
}
