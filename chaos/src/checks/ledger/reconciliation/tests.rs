//! Tests of the reconciliation with the payment provider (V7).

use stampede_chaos_history::{
    OpId, PaymentOutcome, PaymentSeen, RefundReason, RefundSeen, Request, WriteAnswer,
};

use super::*;
use crate::evidence::{Evidence, ScanRecords};
use crate::fixtures::{
    AMOUNT_IDR, ORDER, call, name, paid_at, pay, payment, records, refund, refused, run_check,
    scan, settle, settlement, shard_with, unknown, written,
};

fn event(step: ProviderStep, amount_idr: i64) -> ProviderEvent {
    ProviderEvent { at_ns: 1, payment: name("one"), order: ORDER, amount_idr, step }
}

fn charge() -> ProviderEvent {
    event(ProviderStep::ChargeAccepted, AMOUNT_IDR)
}

fn paid_out_as(reference: &str, amount_idr: i64) -> ProviderEvent {
    event(ProviderStep::PaidOut { reference: reference.into() }, amount_idr)
}

fn reconcile(ops: Vec<Op>, records: ScanRecords, provider: Vec<ProviderEvent>) -> (u64, usize) {
    reconcile_if_cut(false, ops, records, provider)
}

/// Counts violations and inconclusive reasons. The `records` are those of one replica that has
/// applied nine entries.
fn reconcile_if_cut(
    history_is_cut: bool,
    ops: Vec<Op>,
    records: ScanRecords,
    provider: Vec<ProviderEvent>,
) -> (u64, usize) {
    let scans = [(1, scan(1, 9))].into_iter().collect();
    let evidence = Evidence { scans, history_is_cut, ..Evidence::default() };
    let mut shard = shard_with(ops);
    shard.provider = provider;
    shard.scans = [(1, records)].into_iter().collect();
    let finding = run_check(&evidence, &shard, provider_and_ledger_agree);
    (finding.violations, finding.inconclusive.len())
}

fn given_up() -> Op {
    call(1, [1, 2], pay("one"), unknown())
}

fn recorded(alter: impl FnOnce(&mut PaymentSeen)) -> ScanRecords {
    let mut seen = payment(PaymentOutcome::Applied);
    alter(&mut seen);
    records(&[], &[seen], &[])
}

#[test]
fn accepted_charge_is_recorded_unchanged() {
    let with = |op: Op, records: ScanRecords| reconcile(vec![op], records, vec![charge()]);
    assert_eq!(with(paid_at(5), recorded(|_| {})), (0, 0));
    assert_eq!(with(given_up(), recorded(|_| {})), (0, 0));
    assert_eq!(with(paid_at(5), recorded(|seen| seen.amount_idr += 1)), (1, 0));
    assert_eq!(with(paid_at(5), recorded(|seen| seen.order = [2; 16])), (1, 0));
    let nothing = ScanRecords::default;
    assert_eq!(with(paid_at(9), nothing()), (1, 0));
    assert_eq!(
        with(paid_at(10), nothing()),
        (0, 0),
        "the replica was scanned before it reached that index"
    );
    assert_eq!(
        with(given_up(), nothing()),
        (0, 1),
        "it is unknown whether the notification arrived"
    );
    let refused = |request| call(1, [1, 2], request, refused("PAYMENT_ID_REUSED"));
    assert_eq!(
        with(refused(pay("one")), nothing()),
        (1, 0),
        "the gateway will not report that money again"
    );
    let other_amount =
        Request::RecordPayment { payment: name("one"), order: ORDER, amount_idr: 1, details: None };
    assert_eq!(with(refused(other_amount), nothing()), (0, 1));
}

#[test]
fn recorded_payment_was_charged() {
    let with = |history_is_cut, provider| {
        reconcile_if_cut(history_is_cut, vec![paid_at(5)], recorded(|_| {}), provider)
    };
    let sent = || event(ProviderStep::NoticeSent { nth: 1, op: OpId(1) }, AMOUNT_IDR);
    assert_eq!(with(false, vec![]), (1, 0));
    assert_eq!(with(true, vec![]), (0, 1));
    assert_eq!(with(false, vec![sent()]), (0, 1), "the provider's records are incomplete");
    assert_eq!(with(false, vec![charge(), charge()]), (0, 1), "a bug in the tool");
}

fn settling(outcome: Outcome) -> Op {
    call(2, [3, 4], settle("one", AMOUNT_IDR), outcome)
}

fn owed(settled_as: Option<&str>) -> RefundSeen {
    let settled = settled_as.map(|reference| settlement(reference, 7));
    RefundSeen { settled, ..refund(RefundReason::AlreadyPaid) }
}

#[test]
fn payouts_and_settlements_match() {
    let with = |settlement: Op, refund: Option<RefundSeen>, provider: Vec<ProviderEvent>| {
        let refunds: Vec<RefundSeen> = refund.into_iter().collect();
        let records = records(&[], &[payment(PaymentOutcome::AlreadyPaid)], &refunds);
        let provider = [vec![charge()], provider].concat();
        reconcile(vec![paid_at(5), settlement], records, provider)
    };
    let done = || settling(written(7, WriteAnswer::RefundSettled));
    let paid = || vec![paid_out_as("back", AMOUNT_IDR)];
    assert_eq!(with(done(), Some(owed(Some("back"))), paid()), (0, 0));
    assert_eq!(with(done(), Some(owed(Some("other"))), paid()), (1, 0));
    assert_eq!(
        with(done(), Some(owed(Some("back"))), vec![paid_out_as("back", AMOUNT_IDR - 1)]),
        (1, 0)
    );
    assert_eq!(with(done(), Some(owed(None)), paid()), (1, 0));
    assert_eq!(
        with(settling(unknown()), Some(owed(None)), paid()),
        (0, 1),
        "it is unknown whether the settlement arrived"
    );
    assert_eq!(with(done(), None, paid()), (1, 0));
    assert_eq!(
        with(done(), Some(owed(Some("back"))), [paid(), paid()].concat()),
        (0, 1),
        "a bug in the tool"
    );
    assert_eq!(with(done(), Some(owed(Some("back"))), vec![]), (1, 0));
    assert_eq!(with(done(), Some(owed(None)), vec![]), (0, 0));
}

#[test]
fn truncated_history_may_lack_a_payout() {
    let records = records(&[], &[payment(PaymentOutcome::AlreadyPaid)], &[owed(Some("back"))]);
    assert_eq!(reconcile_if_cut(true, vec![paid_at(5)], records, vec![charge()]), (0, 1));
}

#[test]
fn lagging_replica_may_lack_a_settlement() {
    for (applied_index, expected) in [(9, 1), (8, 0)] {
        let scans = [(1, scan(1, applied_index)), (2, scan(2, 9))].into_iter().collect();
        let evidence = Evidence { scans, ..Evidence::default() };
        let mut shard = shard_with(vec![settling(written(9, WriteAnswer::RefundSettled))]);
        shard.provider = vec![charge(), paid_out_as("back", AMOUNT_IDR)];
        let with = |refund| records(&[], &[payment(PaymentOutcome::AlreadyPaid)], &[refund]);
        shard.scans = [(1, with(owed(None))), (2, with(owed(Some("back"))))].into_iter().collect();
        assert_eq!(
            run_check(&evidence, &shard, provider_and_ledger_agree).violations,
            expected,
            "{applied_index}"
        );
    }
}

#[test]
fn provider_records_match_the_calls() {
    let answered = |op, accepted| {
        event(ProviderStep::NoticeAnswered { nth: 1, op: OpId(op), accepted }, AMOUNT_IDR)
    };
    let with = |op: Op, answered| reconcile(vec![op], recorded(|_| {}), vec![charge(), answered]);
    assert_eq!(with(paid_at(5), answered(1, true)), (0, 0));
    assert_eq!(with(given_up(), answered(1, false)), (0, 0));
    assert_eq!(with(paid_at(5), answered(1, false)), (0, 1));
    assert_eq!(with(given_up(), answered(1, true)), (0, 1));
    assert_eq!(with(paid_at(5), answered(7, true)), (0, 1), "there is no such call");
    let mut late = paid_at(5);
    late.answers[0].is_late = true;
    assert_eq!(
        with(late.clone(), answered(1, false)),
        (0, 0),
        "it was recorded before the response came"
    );
    assert_eq!(with(late, answered(1, true)), (0, 0));
}
