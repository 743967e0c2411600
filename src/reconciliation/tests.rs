//! Statements with invented rows, in the forms in which spreadsheets save them.

use super::statement::{Entry, Statement};
use crate::domain::{OrderId, Rupiah};
use crate::fuzz;
use crate::input::gateway::Source;
use crate::input::table::fixtures::{fuzz_seeds, fuzzed_file, resaved, saved, sheet, workbook, xlsx};
use crate::input::typed::dates::DateOrder;
use crate::input::typed::time::Zone;

const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
/// 2026-11-03 09:30:07 in WIB.
const PAID_AT_MS: i64 = 1_793_673_007_000;

fn midtrans() -> String {
    format!(
        "Date & time,Order ID,Channel,Transaction type,Amount,Transaction status,Transaction ID,Transaction time,Customer e-mail,Note\n\
         2026-11-03 09:30:07,{ORDER},GoPay,Payment,30000.00,Settlement,7a1b2c3d-0001,2026-11-03 09:29:40,siti@example.com,\n\
         2026-11-03 09:45:00,88001234567890123456,QRIS,Payment,10000.00,Expire,7a1b2c3d-0002,2026-11-02 09:45:00,adi@example.com,\n"
    )
}

fn xendit_balance() -> String {
    let row = |line: &str, amount: u32, direction: &str| {
        format!(
            "9c4e-01,txn_01,QR_PAYMENT,{line},QRIS,{ORDER},IDR,{amount},500000,{direction},2026-11-03T02:30:07.000Z,'+0700 UTC,\
             \"03 Nov 2026, 09:30:07\",\"03 Nov 2026, 09:30:01\",,,,88081234567890123456,,Siti,,,41\n"
        )
    };
    format!(
        "Product ID,Transaction ID,Transaction Type,Line Type,Payment Channel,Reference,Currency,Amount,Balance,Debit or Credit,\
         Created Date ISO,Time Zone,Created Date,Payment Date,Settlement Date,Completed Date,Bank Code,Account Number,\
         Channel Reference,Name,Description,Invoice ID,Ledger Sequence\n{}{}{}{}",
        row("TRANSACTION", 30_000, "CREDIT"),
        row("FEE", 210, "DEBIT"),
        row("VAT", 23, "DEBIT"),
        row("TRANSACTION", 400_000, "DEBIT").replace("QR_PAYMENT", "WITHDRAWAL").replace(ORDER, "monthly"),
    )
}

fn xendit_transactions() -> String {
    format!(
        "Status,Type,Channel,Currency,Amount,Total Fee,Reference,Created Date\n\
         SUCCESSFUL,PAYMENT,QR_CODE,IDR,30000.00,210.5,{ORDER},2026-11-03 09:30:07\n"
    )
}

fn read(source: Source, bytes: &[u8]) -> Result<Vec<(Option<OrderId>, Entry)>, String> {
    let mut statement = Statement::open(saved(bytes).path(), source, Zone::parse("WIB")?, Some(DateOrder::Dmy), |_| {})?;
    let (mut entries, mut progress) = (Vec::new(), 0);
    while let Some(entry) = statement.next()? {
        assert!(std::mem::replace(&mut progress, statement.table.bytes_read()) <= progress);
        entries.push(entry);
    }
    Ok(entries)
}

#[test]
fn workbook_gives_the_same_payment_as_csv() {
    for (source, csv) in
        [(Source::Midtrans, midtrans()), (Source::Xendit, xendit_balance()), (Source::Xendit, xendit_transactions())]
    {
        let [(order, clean)] = read(source, csv.as_bytes()).unwrap().try_into().unwrap();
        assert_eq!((order, clean.amount_idr, clean.at_ms), (OrderId::parse(ORDER).ok(), 30_000, PAID_AT_MS));
        let with_amount = |amount| csv.replace("30000.00", "30000").replace(",30000,", &format!(",{amount},"));
        let with_time = |time| csv.replace("2026-11-03T02:30:07.000Z", time).replace("2026-11-03 09:30:07", time);
        let indented: String = csv.lines().map(|line| format!(",{line}\n")).collect();
        for (form, bytes, row) in [
            ("opened and saved", xlsx(&csv), 2),
            ("title and total", xlsx(&format!("Laporan November\n\n{indented}\nTotal,,,,,=SUM(F4:F9)=30000")), 4),
            ("amount as text", xlsx(&with_amount("\"Rp30.000,00\"")), 2),
            ("amount as a formula", xlsx(&with_amount("=3*10000=30000")), 2),
            ("date cell", xlsx(&with_time("2026-11-03 09:30:07")), 2),
            ("date as text", xlsx(&with_time("'2026-11-03 09:30:07")), 2),
            ("Indonesian date", xlsx(&with_time("03/11/2026 09.30.07")), 2),
            ("second sheet", workbook([sheet("Ringkasan\nAmount,30000"), sheet(&csv), sheet("")]), 2),
        ] {
            assert_eq!(read(source, &bytes), Ok(vec![(order, Entry { row, ..clean.clone() })]), "{form}");
        }
    }
}

#[test]
fn rounded_id_of_a_payment_is_refused() {
    let why = read(Source::Midtrans, &xlsx(&midtrans().replace("Expire", "Settlement"))).unwrap_err();
    assert!(why.starts_with("row 3, column 2 (orderid) is a number of more than 15 digits"), "{why}");
    let why = read(Source::Xendit, &xlsx(&xendit_balance().replace("Siti,,,", "Siti,,670100000000000000000002,"))).unwrap_err();
    assert!(why.starts_with("row 2, column 22 (invoiceid) is a number of more than 15 digits"), "{why}");
}

#[test]
fn fuzz_statements() {
    let mut seeds = [midtrans(), xendit_balance(), xendit_transactions()].map(|csv| fuzz_seeds(&csv)).concat();
    for time in ["3 November 2026 pukul 09.30 WITA", "11/3/26 9:30:07 pm", "03-Nop-26", "1793673007000"] {
        let csv = format!("Laporan\n\nOrder ID;Amount;Status;Time\n{ORDER}-2;(Rp30.000,-);Refund;{time}\nTotal;1;;\n");
        seeds.push(csv.into());
    }
    fuzz::run(&seeds, |input| {
        let file = fuzzed_file(input);
        for source in Source::ALL {
            let result = read(source, &file);
            match &result {
                Ok(entries) => {
                    assert!(entries.is_sorted_by(|(_, a), (_, b)| a.row < b.row));
                    assert!(entries.iter().all(|(_, entry)| Rupiah::payment(entry.amount_idr).is_ok() && entry.at_ms > 0));
                }
                Err(why) => fuzz::assert_discreet(why, &["example.com", "Siti"]),
            }
            for other in resaved(input).iter().filter(|_| result.is_ok()) {
                assert_eq!(read(source, other), result);
            }
        }
    });
}
