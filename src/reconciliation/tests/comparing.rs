//! Statements against payments. In a row, `@` is the order's id, and `T1` or `P1` a UUID.

use stampede_domain::refund::key::refund_key;
use stampede_domain::{Gateway, PaymentId, PaymentName};
use stampede_input::gateway::Source;
use stampede_input::typed::time::Zone;
use stampede_proto::v1::{Payment, ReversalKind};
use stampede_testkit::tables::saved;

use crate::fixtures::{DAY_MS, ORDER, PAID_AT_MS, PaymentBuilder as _, paid};
use crate::{Comparison, Intake, Statement};

const MIDTRANS: &str =
    "Date & time,Order ID,Transaction type,Amount,Transaction status,Transaction ID,Channel";
const BALANCE: &str = "Created Date,Reference,Transaction Type,Amount,Line Type,Debit or \
                       Credit,Product ID,Invoice ID";
const TRANSACTIONS: &str = "Timestamp - Created,Reference,Type,Amount,Status,Product ID,Invoice ID";
const SHORT_IDS: [&str; 6] = ["T1", "T2", "P1", "P2", "R1", "R2"];

fn long(text: &str) -> String {
    let spell = |text: String, (number, id)| {
        text.replace(id, &format!("5b0c1d52-7f3e-4c11-9a55-0e6f2a41c00{number}"))
    };
    SHORT_IDS.into_iter().enumerate().fold(text.replace('@', ORDER), spell)
}

fn short(text: &str) -> String {
    SHORT_IDS.into_iter().fold(text.replace(ORDER, "@"), |text, id| text.replace(&long(id), id))
}

/// A row without a time is at [`PAID_AT_MS`]. The period is that day.
fn read(header: &str, rows: &[&str]) -> Intake {
    let dated = |row: &&str| {
        format!(
            "\n{}{}",
            if row.starts_with("2026") { "" } else { "2026-11-03 09:30:07," },
            long(row)
        )
    };
    let file = saved((header.to_owned() + &rows.iter().map(dated).collect::<String>()).as_bytes());
    let source = if header == MIDTRANS { Source::Midtrans } else { Source::Xendit };
    let statement =
        Statement::open(file.path(), source, (Zone::parse("WIB").unwrap(), None), &[], |_| {})
            .unwrap();
    Intake::read(statement, [PAID_AT_MS - DAY_MS / 3, PAID_AT_MS + DAY_MS / 2], |_| {}).unwrap()
}

fn comparisons(header: &str, rows: &[&str], ledger: &[Payment]) -> Vec<Comparison> {
    compare(read(header, rows), ledger)
}

fn compare(mut intake: Intake, ledger: &[Payment]) -> Vec<Comparison> {
    ledger.iter().for_each(|payment| intake.add(payment).unwrap());
    let reconciliation = intake.finish().unwrap();
    reconciliation.comparisons().unwrap().map(Result::unwrap).collect()
}

/// Returns the problem, the ids that `--apply` would record, or "matches".
fn result(it: &Comparison) -> String {
    match (&it.problem, &it.request) {
        (Some(problem), None) => format!("{problem:?}"),
        (None, Some(it)) => {
            short(format!("record {} {}", it.payment_id, it.other_ids.join(" ")).trim_end())
        }
        (None, None) => it.kind.name().to_owned(),
        (Some(_), Some(_)) => panic!("a payment with a problem is never recorded"),
    }
}

#[track_caller]
fn check(header: &str, rows: &[&str], ledger: &[Payment], wanted: &[&str]) {
    assert_eq!(comparisons(header, rows, ledger).iter().map(result).collect::<Vec<_>>(), wanted);
}

/// Checks the only problem, and its next step.
#[track_caller]
fn check_next(header: &str, rows: &[&str], payment: Payment, problem: &str, next: &str) {
    let found: Vec<_> = comparisons(header, rows, &[payment])
        .into_iter()
        .filter(|it| it.problem.is_some())
        .collect();
    let found: Vec<_> = found
        .iter()
        .map(|it| (result(it), short(it.next.as_deref().unwrap_or_default())))
        .collect();
    assert_eq!(found, [(problem.to_owned(), next.to_owned())]);
}

fn ours() -> Payment {
    paid("midtrans/@")
}

fn wallet() -> Payment {
    paid(&long("xendit/ewc_P1"))
}

const PAID: &str = "@,Payment,20000,Settlement,t";
const IF_CONFIRMED: &str =
    "if the gateway confirms that the buyer does not have this money: stampede";

#[test]
fn midtrans_payment_is_recorded_only_if_it_cannot_count_twice() {
    let second = "@-2,Payment,20000,Settlement,u";
    let extended = "@_a,Payment,20000,Settlement,u";
    check(MIDTRANS, &[PAID], &[ours()], &["matches"]);
    check(MIDTRANS, &[PAID, PAID], &[], &["record @"]);
    check(MIDTRANS, &[second], &[ours().at(5)], &["record @-2"]);
    check(MIDTRANS, &[second], &[ours().at(PAID_AT_MS + DAY_MS)], &["PossibleDuplicate"]);
    check(MIDTRANS, &[PAID, second], &[ours()], &["matches", "record @-2"]);
    check(MIDTRANS, &[PAID], &[paid(&long("midtrans/P1")).at(5)], &["PossibleDuplicate"]);
    check(
        MIDTRANS,
        &[PAID],
        &[paid("midtrans/foreign-1")],
        &["PossibleDuplicate", "NotInStatement"],
    );
    check(MIDTRANS, &[PAID], &[paid("manual/1")], &["PossibleDuplicate"]);
    check(MIDTRANS, &[PAID, "@,Payment,20000,Deny,t"], &[], &["MoneyReturned"]);
    check(MIDTRANS, &[PAID, "@,Payment,20000,Deny,u"], &[], &["record @"]);
    check(
        MIDTRANS,
        &[PAID, "@,Payment,20000,Settlement,u"],
        &[ours()],
        &["matches", "DuplicateId"],
    );
    check(MIDTRANS, &[PAID, "@,Payment,2000,Settlement,t"], &[], &["DuplicateId", "DuplicateId"]);
    check(MIDTRANS, &[PAID, "@,Payment,20000,Refund,t"], &[], &["MoneyReturned"]);
    check(MIDTRANS, &[PAID, "@,Refund,-5000,Pending,t"], &[], &["MoneyReturned"]);
    check(MIDTRANS, &[PAID, "@,Refund,-5000,Failed,t"], &[], &["record @"]);
    check(MIDTRANS, &["@,Payment,20000,Partial Refund,t"], &[], &["PartlyReturned"]);
    check(MIDTRANS, &[extended], &[paid("midtrans/foreign-1")], &["matches"]);
    check(MIDTRANS, &[extended], &[], &["UncertainId"]);
    check(MIDTRANS, &["@,Payment,20000,Capture,t"], &[], &["NotSettled"]);
    check(MIDTRANS, &["@,Payment,20000,Capture,t", PAID], &[], &["record @"]);
    check(MIDTRANS, &["@,Voucher,20000,Settlement,t"], &[], &["UnknownType"]);
    check(MIDTRANS, &["@,Payment,2000,Settlement,t"], &[ours()], &["AmountsDiffer"]);
    check(MIDTRANS, &[], &[ours(), paid("xendit/1")], &["NotInStatement"]);
    check(MIDTRANS, &[], &[ours().at(PAID_AT_MS - DAY_MS)], &[]);
}

#[test]
fn second_transaction_of_an_order_id_is_new_money() {
    let first = "@,Payment,20000,Settlement,T1";
    let denied = "@,Payment,20000,Deny,T1";
    let second = "@,Payment,20000,Settlement,T2";
    let by_first = || ours().alias(&long("T1"));
    let reversed = || by_first().refunded("refund-all", 20_000);
    check(MIDTRANS, &[denied, second], &[reversed()], &["record T2"]);
    check(MIDTRANS, &[denied, second], &[reversed(), paid(&long("midtrans/T2"))], &["matches"]);
    check(MIDTRANS, &[denied, second], &[by_first()], &["record T2", "ReversalNotRecorded"]);
    check(MIDTRANS, &[second, first], &[by_first()], &["matches", "record T2"]);
    check(MIDTRANS, &[second], &[by_first().at(5)], &["record T2"]);
    check(MIDTRANS, &[first, second], &[], &["record @ T1", "DuplicateId"]);
    check(MIDTRANS, &[first, second], &[ours()], &["matches", "DuplicateId"]);
    // Only the transaction ids suggest two different payments, which is not enough.
    check(MIDTRANS, &[second], &[by_first()], &["PossibleDuplicate", "NotInStatement"]);
    // Without a status check, the ledger does not know which transaction paid.
    let unconfirmed = ours().reversed(ReversalKind::Refund, "bank-1", 20_000, PAID_AT_MS + DAY_MS);
    let next = format!("{IF_CONFIRMED} refund bounce midtrans/@ --reference bank-1");
    check_next(MIDTRANS, &[denied, second], unconfirmed, "ReversedOnlyInLedger", &next);
}

#[test]
fn rows_without_an_id_repeat_each_other_only_at_the_same_time_of_day() {
    let paid = "@,Payment,20000,Settlement,";
    let later = "2026-11-03 10:20:00,@,Payment,20000,Settlement,";
    check(MIDTRANS, &[paid, paid], &[ours()], &["matches"]);
    check(MIDTRANS, &[paid, later], &[ours()], &["matches", "DuplicateId"]);
    let refund = "2026-11-03,@,Refund,-5000,Success,t";
    check(MIDTRANS, &[refund, refund], &[ours().refunded("a", 5_000)], &["ReversalTooSmall"]);
    check(MIDTRANS, &[refund, refund], &[ours().refunded("a", 10_000)], &[]);
}

#[test]
fn refund_under_a_shared_order_id_is_that_of_the_duplicate() {
    let first = || ours().alias(&long("T1"));
    let second = || paid(&long("midtrans/T2"));
    let with = |refund| ["@,Payment,20000,Settlement,T1", "@,Payment,20000,Settlement,T2", refund];
    for refund in ["@,Refund,-20000,Success,", "@,Refund,-20000,Success,R1"] {
        check(
            MIDTRANS,
            &with(refund),
            &[first(), second().refunded("r", 20_000)],
            &["matches", "matches"],
        );
        let lost =
            comparisons(MIDTRANS, &with(refund), &[first(), second().due(20_000)]).pop().unwrap();
        assert!(short(&lost.next.unwrap()).contains("payment reverse midtrans/T2 "));
    }
}

#[test]
fn method_is_recorded_if_it_is_known() {
    let method = |header, row| comparisons(header, &[row], &[]).remove(0).request.unwrap().method;
    assert_eq!(method(MIDTRANS, "@,Payment,20000,Settlement,t,Bank Transfer"), "virtual_account");
    assert_eq!(method(MIDTRANS, "@,Payment,20000,Settlement,t,Kiosk"), "");
    assert_eq!(method(BALANCE, "@,QR_CODE_PAYMENT,20000,TRANSACTION,CREDIT,P1,"), "qris");
}

#[test]
fn returned_money_is_compared_by_amount() {
    let whole = "@,Payment,20000,Refund,t";
    let partly = "@,Payment,20000,Partial Refund,t";
    let parts = [partly, "@,Refund,-5000,Partial Refund,t", "@,Refund,Rp(10.000),Partial Refund,t"];
    let next = "resend its notification, or check it at the gateway and run: stampede payment \
                reverse midtrans/@ --kind refund";
    let missing = format!("{next} --amount-idr 10000 --reference ID");
    check_next(MIDTRANS, &parts, ours().refunded("a", 5_000), "ReversalTooSmall", &missing);
    check(MIDTRANS, &[parts, parts].concat(), &[ours().refunded("a", 15_000)], &[]);
    let twice = ["@,Refund,5000,Success,t", "2026-11-03 11:00:00,@,Refund,5000,Success,t"];
    check(MIDTRANS, &twice, &[ours().refunded("a", 5_000)], &["ReversalTooSmall"]);
    check(MIDTRANS, &[whole, "@,Refund,-20000,Refund,t"], &[ours().refunded("a", 20_000)], &[]);
    check_next(
        MIDTRANS,
        &[partly],
        ours(),
        "ReversalNotRecorded",
        &format!("{next} --amount-idr RUPIAH --reference ID"),
    );
    check(MIDTRANS, &[partly], &[ours().refunded("a", 1)], &[]);
    check(MIDTRANS, &[whole], &[ours().refunded("a", 5_000)], &["ReversalTooSmall"]);
    check(
        MIDTRANS,
        &[whole],
        &[ours(), paid("midtrans/@-2").at(5).refunded("a", 20_000)],
        &["ReversalNotRecorded"],
    );
    check(MIDTRANS, &[PAID, "@-2,Payment,20000,Refund,u"], &[ours()], &["matches"]);
}

#[test]
fn only_what_left_through_the_gateway_explains_its_refund() {
    let whole = "@,Payment,20000,Refund,t";
    check(MIDTRANS, &[whole], &[ours().settled("by-hand", 20_000)], &[]);
    check(MIDTRANS, &[whole], &[ours().settled("by-hand", 15_000)], &["ReversalTooSmall"]);
    check(MIDTRANS, &[whole], &[ours().due(20_000).attempt(0, "open", "")], &[]);
    check(MIDTRANS, &[whole], &[ours().paid_by_link(1, "payout-1")], &["ReversalNotRecorded"]);
    check(MIDTRANS, &[PAID], &[ours().paid_by_link(1, "payout-1")], &["matches"]);
    check(
        MIDTRANS,
        &["@,Payment,20000,Chargeback,t"],
        &[ours().settled("by-hand", 20_000)],
        &["ReversalNotRecorded"],
    );
    check(MIDTRANS, &["@,Payment,20000,Chargeback,t"], &[ours().charged_back("c").undone()], &[]);
}

#[test]
fn paid_row_of_a_reversed_payment_differs_unless_the_statement_is_older() {
    let later = |kind| ours().reversed(kind, "r", 20_000, PAID_AT_MS + 30 * DAY_MS);
    let next = format!("{IF_CONFIRMED} payment reinstate midtrans/@ --reference r");
    check_next(MIDTRANS, &[PAID], later(ReversalKind::Chargeback), "ReversedOnlyInLedger", &next);
    check(MIDTRANS, &[PAID], &[later(ReversalKind::Chargeback).undone()], &["matches"]);
    check(MIDTRANS, &[PAID], &[later(ReversalKind::Refund)], &["matches"]);
    check(MIDTRANS, &[PAID], &[ours().refunded("r", 20_000)], &["ReversedOnlyInLedger"]);
    check(
        MIDTRANS,
        &[PAID, "@,Refund,-20000,Success,t"],
        &[ours().refunded("r", 20_000)],
        &["matches"],
    );
}

const CREDIT: &str = "@,EWALLET_PAYMENT,20000,TRANSACTION,CREDIT,P1,";

#[test]
fn xendit_payment_matches_without_its_prefix_or_by_its_amount() {
    let other = "@,VA_PAYMENT,20000,TRANSACTION,CREDIT,P2,";
    check(BALANCE, &[CREDIT], &[wallet().at(5)], &["matches"]);
    check(
        BALANCE,
        &[CREDIT],
        &[paid("xendit/1476").at(PAID_AT_MS + DAY_MS)],
        &["PossibleDuplicate"],
    );
    check(BALANCE, &[CREDIT], &[paid("xendit/1476").at(5)], &["PossibleDuplicate"]);
    check(BALANCE, &[CREDIT, other], &[paid("xendit/1476")], &["matches", "record P2"]);
    let on_that_day = format!("2026-11-03,{CREDIT}");
    check(BALANCE, &[&on_that_day], &[paid("xendit/1476")], &["matches"]);
}

#[test]
fn only_a_payment_is_ever_recorded() {
    let own = [
        "TRANSFER_IN",
        "TOPUP",
        "LOAN_REPAYMENT",
        "CASHBACK_FEE",
        "REMITTANCE_COLLECTION_PAYMENT",
        "DISBURSEMENT",
    ];
    for kind in own {
        check(BALANCE, &[&format!("@,{kind},5000000,TRANSACTION,CREDIT,P1,")], &[], &[]);
        check(TRANSACTIONS, &[&format!("@,{kind},5000000,SUCCESS,P1,")], &[], &[]);
    }
    check(BALANCE, &["@,WITHDRAWAL,20000,TRANSACTION_REVERSAL,DEBIT,P2,"], &[wallet().at(5)], &[]);
    check(BALANCE, &["@,OTHER,20000,TRANSACTION,CREDIT,P1,"], &[], &["UnknownType"]);
    check(BALANCE, &["@,OTHER,20000,TRANSACTION,CREDIT,P1,"], &[wallet()], &["matches"]);
    check(TRANSACTIONS, &["@,PAYMENT,20000,REFUND_PENDING,P1,"], &[], &["MoneyReturned"]);
    check(TRANSACTIONS, &["@,PAYMENT,20000,REFUND_PENDING,P1,"], &[wallet()], &["matches"]);
    check(
        TRANSACTIONS,
        &["@,PAYMENT,20000,PARTIALLY_REFUNDED,P1,"],
        &[wallet().refunded("r", 5_000)],
        &[],
    );
    check(
        TRANSACTIONS,
        &["@,PAYMENT,20000,SUCCESS,P1,", "shop-1,PAYMENT,9000,REFUNDED,P2,"],
        &[],
        &["record P1"],
    );
}

#[test]
fn chargeback_and_its_reversal_net_out() {
    let debit = "@,CHARGEBACK,20000,TRANSACTION,DEBIT,R1,";
    let credit = "@,CHARGEBACK,20000,TRANSACTION_REVERSAL,CREDIT,R1,";
    let all = [CREDIT, debit, credit];
    let named = || wallet().charged_back(&long("dspt-R1"));
    check(BALANCE, &all, &[wallet()], &["matches"]);
    check(BALANCE, &all, &[], &["record P1"]);
    check(BALANCE, &all, &[named().undone()], &["matches"]);
    check(BALANCE, &[CREDIT, debit], &[named().undone()], &["matches"]);
    check(BALANCE, &[CREDIT, debit], &[wallet()], &["matches", "ReversalNotRecorded"]);
    let reinstate = "payment reinstate xendit/ewc_P1 --reference";
    for rows in [&all[..], &[CREDIT, credit]] {
        for (payment, next) in [
            (named(), format!("stampede {reinstate} dspt-R1")),
            (wallet().charged_back("d"), format!("{IF_CONFIRMED} {reinstate} d")),
            (wallet().disputed("d"), format!("{IF_CONFIRMED} {reinstate} d")),
        ] {
            check_next(BALANCE, rows, payment, "ChargebackUndone", &next);
        }
    }
    let again = format!("2026-11-03 15:00:00,{debit}");
    check(BALANCE, &[CREDIT, debit, credit, &again], &[named()], &["matches"]);
    let lost = "once the dispute is lost: stampede payment reverse xendit/ewc_P1 --kind \
                chargeback --amount-idr 20000 --reference d";
    check_next(BALANCE, &[CREDIT, debit], wallet().disputed("d"), "DisputeOpen", lost);
}

/// The row of the refund `R1`, which names the [`wallet`] payment by the key of this attempt.
fn wallet_refund_by_key(attempt: u32) -> String {
    let name = PaymentName {
        gateway: Gateway::new("xendit").unwrap(),
        payment_id: PaymentId::new(&long("ewc_P1")).unwrap(),
    };
    format!("{},REFUND,20000,SUCCESS,R1,", refund_key(&name, attempt))
}

#[test]
fn xendit_refund_finds_its_payment_by_its_id_or_key() {
    let old = || wallet().at(5);
    let by_key = wallet_refund_by_key(3);
    let refunded = || old().refunded(&long("rfd-R1"), 20_000);
    check(TRANSACTIONS, &[&by_key], &[old()], &["ReversalNotRecorded"]);
    check(TRANSACTIONS, &[&by_key], &[refunded()], &[]);
    let bounce = "stampede refund bounce xendit/ewc_P1 --reference rfd-R1";
    check_next(
        TRANSACTIONS,
        &["own-7,REFUND,20000,FAILED,R1,"],
        refunded(),
        "RefundFailed",
        bounce,
    );
    check(TRANSACTIONS, &["own-7,REFUND,20000,FAILED,R1,"], &[refunded().undone()], &[]);
    let other =
        ["@,REFUND,20000,TRANSACTION,DEBIT,R2,", "@,REFUND,20000,TRANSACTION_REVERSAL,CREDIT,R1,"];
    check(BALANCE, &other, &[refunded().undone()], &["ReversalNotRecorded"]);
    // An attempt that failed before the one that paid.
    check(
        TRANSACTIONS,
        &["@,REFUND,20000,FAILED,R2,", "@,REFUND,20000,SUCCESS,R1,"],
        &[refunded()],
        &[],
    );
    check(TRANSACTIONS, &["2026-11-02 09:00:00,@,REFUND,20000,FAILED,R2,"], &[refunded()], &[]);

    let missing = [
        "0192f8c0-0000-7000-8000-000000000002,PAYMENT,20000,SUCCESS,P2,",
        "own-7,REFUND,20000,SUCCESS,R1,",
    ];
    check(TRANSACTIONS, &missing, &[refunded()], &["record P2"]);
    check(TRANSACTIONS, &missing, &[old()], &["UnplacedRefund"]);
}

/// An old payment of another order, on which a clerk has recorded the refund `R1`.
fn mistaken() -> Payment {
    let order_id = "0192f8c0-0000-7000-8000-000000000002".to_owned();
    Payment { order_id, ..paid("xendit/a").at(5).refunded(&long("rfd-R1"), 20_000) }
}

#[test]
fn xendit_refund_belongs_to_the_payment_that_it_names_in_any_sequence() {
    let by_key = wallet_refund_by_key(1);
    let named = || wallet().at(5);
    for (row, needs_scan) in [
        (by_key.as_str(), false),
        ("@,REFUND,20000,SUCCESS,R1,P1", false),
        ("own-7,REFUND,20000,SUCCESS,R1,P1", true),
    ] {
        check(TRANSACTIONS, &[row], &[named(), mistaken()], &["ReversalNotRecorded"]);
        check(TRANSACTIONS, &[row], &[mistaken(), named()], &["ReversalNotRecorded"]);

        let mut intake = read(TRANSACTIONS, &[row]);
        intake.add_page(&[mistaken()], 0).unwrap();
        assert!(intake.has_unplaced_transfers(), "{row}");
        intake.add_page(&[named()], 0).unwrap();
        assert_eq!(intake.has_unplaced_transfers(), needs_scan, "{row}");
    }
}

#[test]
fn discarded_pages_leave_no_payment_and_no_owner() {
    let rows = ["@,PAYMENT,20000,SUCCESS,P1,", "own-7,REFUND,20000,SUCCESS,R1,"];
    let mut intake = read(TRANSACTIONS, &rows);
    intake.add_page(&[paid("xendit/corrected"), mistaken()], 1).unwrap();
    intake.discard_pages().unwrap();

    let later = [wallet().refunded(&long("rfd-R1"), 5_000)];
    let found: Vec<_> = compare(intake, &later).iter().map(result).collect();
    assert_eq!(found, ["matches", "ReversalTooSmall"]);
}

#[test]
fn payout_link_is_compared_with_the_payment_of_any_gateway() {
    let row = |status| format!("stampede-refund-1-midtrans_@,DISBURSEMENT,20000,{status},R1,");
    let by_link = || ours().paid_by_link(1, &long("disb-R1"));
    check(TRANSACTIONS, &[&row("SUCCESS")], &[by_link()], &[]);
    check(TRANSACTIONS, &[&row("SUCCESS")], &[ours().due(20_000).attempt(1, "open", "x")], &[]);
    check(TRANSACTIONS, &[&row("SUCCESS")], &[ours().due(20_000)], &["LinkNotRecorded"]);
    check(TRANSACTIONS, &[&row("SUCCESS")], &[], &[]);
    let bounce = "refund bounce midtrans/@ --reference";
    for (payment, next) in [
        (by_link(), format!("stampede {bounce} disb-R1")),
        (ours().paid_by_link(1, "x"), format!("{IF_CONFIRMED} {bounce} x")),
    ] {
        check_next(TRANSACTIONS, &[&row("REVERSED")], payment, "RefundFailed", &next);
    }
    check(TRANSACTIONS, &[&row("REVERSED")], &[ours().paid_by_link(2, "x")], &[]);
}
