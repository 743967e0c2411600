//! Table tests of the model after a restore. The series has the numbers 100 to 104.

use stampede_chaos_history::{order_text, series_text};
use stampede_chaos_proto::admin::{
    FinishRecoveryRequest, LostSale, LostStamping, ResumeTrafficRequest, SealedFile, SeriesCeiling,
};
use stampede_chaos_proto::v1;

use super::*;
use crate::ledger::tests::{SERIES, outcomes, pay, place, replayed, settle, stamp, void};
use crate::{DocumentCommand, LoggedCommand, describe};

fn recovery(command: Command) -> LoggedCommand {
    LoggedCommand::Recovery(Box::new(command))
}

fn begin() -> LoggedCommand {
    recovery(Command::Begin(RecoveryTerms::default()))
}

fn begin_with_hold() -> LoggedCommand {
    recovery(Command::Begin(RecoveryTerms { holds_traffic: true, ..RecoveryTerms::default() }))
}

fn finish() -> LoggedCommand {
    recovery(Command::Finish(FinishRecoveryRequest::default()))
}

fn skip_to(floor: u64) -> LoggedCommand {
    LoggedCommand::SkipSerials { series: SERIES, floor }
}

/// One stamp, paid with "p".
fn sale(order: u8, first_number: u64) -> LoggedCommand {
    let LoggedCommand::Client(payment) = pay("p", order, 10_000) else { unreachable!() };
    let serials = v1::SerialRange {
        series_code: series_text(SERIES),
        first_number,
        quantity: 1,
        codes: Vec::new(),
    };
    let payment = wire::record_payment_request(&payment);
    recovery(Command::RestoreSale(LostSale {
        payment,
        account_id: "buyer".into(),
        serials: Some(serials),
    }))
}

fn stamping(order: u8, document: u8, number: u64) -> LoggedCommand {
    let order_id = order_text([order; 16]);
    let document_sha256 = vec![document; 32];
    let series_code = series_text(SERIES);
    recovery(Command::RestoreStamping(LostStamping {
        order_id,
        document_sha256,
        series_code,
        number,
        ..LostStamping::default()
    }))
}

fn reapply(payment_id: &str) -> LoggedCommand {
    recovery(Command::ReapplyPayment(v1::PaymentName {
        gateway: "g".into(),
        payment_id: payment_id.into(),
    }))
}

fn payout(payment_id: &str, amount_idr: i64) -> LoggedCommand {
    let gateway = "g".into();
    let payment_id = payment_id.into();
    let reference = "back".into();
    recovery(Command::RecordLostPayout(RecordLostPayoutRequest {
        gateway,
        payment_id,
        amount_idr,
        reference,
    }))
}

fn lease(revision: u64, ceiling: u64) -> LoggedCommand {
    let ceilings = vec![SeriesCeiling { series_code: series_text(SERIES), ceiling }];
    recovery(Command::SetLeases(LeaseChange {
        revision,
        target: "target".into(),
        record: 1,
        ceilings,
    }))
}

/// Runs the rows, and asserts that the description of each result contains the row's words.
#[track_caller]
fn check(rows: &[(LoggedCommand, &str)]) -> Ledger {
    let (ledger, replies) =
        replayed(&rows.iter().map(|(command, _)| (0, command.clone())).collect::<Vec<_>>());
    for ((command, words), reply) in rows.iter().zip(&replies) {
        let text =
            describe::model_answer(&reply.answer) + if reply.replayed { " again" } else { "" };
        assert!(text.contains(words), "{command:?}: {text}, in {:?}", outcomes(&replies));
    }
    assert_eq!(ledger.totals.unaccounted_idr(), 0);
    ledger
}

#[test]
fn stamp_of_a_kept_order_is_replaced_and_a_receipt_puts_its_own_back() {
    let ledger = check(&[
        (place(1, 2), "placed"),
        (pay("p", 1, 20_000), "from 100"),
        (begin(), "done"),
        (stamp(1, 1), "A24-102"),
        (stamping(1, 2, 100), "A24-100"),
        (stamping(1, 2, 100), "again"),
        (stamp(1, 2), "A24-100 again"),
        (stamping(1, 3, 100), "RECEIPT_CONFLICT"),
        (stamp(1, 3), "ORDER_EXHAUSTED"),
        (stamping(1, 1, 101), "A24-101"),
    ]);
    assert_eq!(ledger.stamping([1; 16], &[1; 32]).unwrap().others, [(SERIES, 101)]);
    assert_eq!((ledger.totals.stampings, ledger.series[&SERIES].next_number()), (2, 103));
}

#[test]
fn receipt_of_a_sale_turns_its_refund_into_the_lost_serials() {
    let ledger = check(&[
        (skip_to(103), "skipped"),
        (begin(), "done"),
        (pay("p", 1, 10_000), "order unknown"),
        (
            sale(1, 101),
            "corrected: 0 stamps voided, 0 IDR lost; payment applied, 1 serials of A24 from 101",
        ),
        (sale(1, 101), "again"),
        (sale(2, 101), "RECEIPT_CONFLICT"),
        (pay("p", 1, 10_000), "from 101 again"),
        (stamp(1, 1), "A24-103"),
        (stamping(1, 2, 101), "A24-101"),
    ]);
    assert_eq!(
        ledger.stamping([1; 16], &[2; 32]).unwrap().origin,
        stampede_chaos_proto::admin::StampingOrigin::Surplus
    );
    assert_eq!([100, 101].map(|number| ledger.is_lost_or_replaced((SERIES, number))), [true, true]);
}

#[test]
fn receipt_above_the_gap_retires_the_series() {
    check(&[
        (skip_to(101), "skipped"),
        (begin(), "done"),
        (sale(1, 102), "from 102"),
        (place(2, 1), "STOCK_EXHAUSTED"),
    ]);
}

#[test]
fn early_payment_is_applied_once_its_order_is_placed() {
    check(&[
        (pay("old", 2, 10_000), "order unknown"),
        (begin(), "done"),
        (pay("p", 1, 10_000), "order unknown"),
        (reapply("p"), "ORDER_NOT_ISSUED"),
        (place(1, 1), "placed"),
        (place(2, 1), "placed"),
        (reapply("p"), "payment applied"),
        (reapply("p"), "REFUND_UNKNOWN"),
        (reapply("old"), "REFUND_UNKNOWN"),
    ]);
}

#[test]
fn open_recovery_holds_money_until_the_lost_payouts_are_recorded() {
    check(&[
        (pay("stray", 9, 10_000), "order unknown"),
        (payout("stray", 10_000), "NOT_RESTORED"),
        (place(1, 1), "placed"),
        (pay("voided", 1, 10_000), "applied"),
        (place(2, 2), "placed"),
        (pay("other", 2, 20_000), "applied"),
        (begin(), "done"),
        (settle("stray", 10_000, "back"), "RECOVERY_OPEN"),
        (void(1), "RECOVERY_OPEN"),
        (payout("missing", 1), "PAYMENT_UNKNOWN"),
        (payout("stray", 10_000), "[refund settled]"),
        (payout("stray", 10_000), "again"),
        (payout("voided", 7_500), "[voided, refund of 7500 IDR due; refund settled]"),
        (payout("other", 10_000), "1 stamps voided"),
        (payout("other", 10_000), "again"),
        (finish(), "done"),
        (finish(), "again"),
        (void(2), "refund of 5000"),
        (settle("other", 5_000, "back"), "settled"),
    ]);
}

#[test]
fn hold_refuses_traffic_but_not_receipts() {
    check(&[
        (skip_to(101), "skipped"),
        (begin_with_hold(), "done"),
        (place(2, 1), "TRAFFIC_HELD"),
        (sale(1, 100), "applied"),
        (recovery(Command::Resume(ResumeTrafficRequest {})), "done"),
        (place(2, 1), "placed"),
        (
            recovery(Command::Begin(RecoveryTerms {
                is_rehearsal: true,
                ..RecoveryTerms::default()
            })),
            "done",
        ),
        (begin(), "done"),
        (sale(1, 100), "REHEARSAL"),
    ]);
}

#[test]
fn payout_during_the_hold_voids_the_stamps_before_traffic_resumes() {
    check(&[
        (place(1, 1), "placed"),
        (pay("p", 1, 10_000), "applied"),
        (begin_with_hold(), "done"),
        (payout("p", 7_500), "[voided, refund of 7500 IDR due; refund settled]"),
        (finish(), "TRAFFIC_HELD"),
        (recovery(Command::Resume(ResumeTrafficRequest {})), "done"),
        (stamp(1, 1), "ORDER_VOIDED"),
        (void(1), "again"),
        (settle("p", 7_500, "back"), "again"),
    ]);
}

#[test]
fn series_issues_only_below_its_ceiling() {
    check(&[
        (lease(0, 102), "done"),
        (lease(0, 105), "LEASE_STALE"),
        (place(1, 2), "placed"),
        (place(2, 1), "LEASE_EXHAUSTED"),
        (lease(1, 101), "done"),
        (pay("p", 1, 20_000), "LEASE_EXHAUSTED"),
        (begin(), "done"),
        (pay("p", 1, 20_000), "applied"),
        (lease(3, 102), "done"),
        (place(2, 1), "LEASE_EXHAUSTED"),
    ]);
}

#[test]
fn receipt_of_a_file_puts_back_its_reference_and_its_seal() {
    let lost = recovery(Command::RestoreStamping(LostStamping {
        order_id: order_text([1; 16]),
        document_sha256: vec![7; 32],
        series_code: series_text(SERIES),
        number: 100,
        stamped_at_ms: 0,
        document_ref: "a".into(),
    }));
    let seal = recovery(Command::RestoreSeal(SealedFile {
        series_code: series_text(SERIES),
        number: 100,
        document_sha256: vec![7; 32],
        sealed_sha256: vec![8; 32],
    }));
    let repeat = LoggedCommand::Document(Box::new(DocumentCommand::FromAccount {
        account: "buyer".into(),
        document: [7; 32],
        reference: "a".into(),
    }));

    let ledger = check(&[
        (skip_to(102), "skipped"),
        (begin_with_hold(), "done"),
        (sale(1, 100), "done"),
        (seal.clone(), "RECEIPT_CONFLICT"),
        (lost, "done"),
        (seal.clone(), "done"),
        (seal, "again"),
        (repeat.clone(), "TRAFFIC_HELD"),
        (recovery(Command::Resume(ResumeTrafficRequest {})), "done"),
        (repeat, "again"),
    ]);
    let key = wire::stamping_key([7; 32], "a");
    let verifies = |digest| ledger.verifies_with((SERIES, 100), &key, &[digest; 32]);
    assert_eq!([7, 8, 9].map(verifies), [true, true, false]);
}
