//! Tests of V29: a correct recovery, and one violation of each rule.

use stampede_chaos_history::{
    Outcome, PaymentOutcome, ProviderEvent, ProviderStep, ReadAnswer, Record, Request, Return,
    ReversalEffect, ReversalKind, ReversedAmount, WriteAnswer,
};

use super::*;
use crate::evidence::Op;
use crate::fixtures::{
    self, AMOUNT_IDR, ORDER, OTHER_ORDER, QUANTITY, SERIES, call, name, pay, read, refused, written,
};

const KEPT_THROUGH: u64 = 10;
const RESTORED_NS: u64 = 100;
const OPEN: Range<u64> = 11..50;

/// A call, with the time at which it was sent.
type Called = (u64, Request, Outcome);

struct Run {
    calls: Vec<Called>,
    books: Vec<(i64, ProviderStep)>,
    ending: Ending,
}

fn stamp(at_ns: u64, log_index: u64, document: u8, code: &str) -> Called {
    let answer = WriteAnswer::Stamped { series: SERIES, number: 0, code: code.into() };
    (
        at_ns,
        Request::StampDocument { order: ORDER, document: [document; 32] },
        written(log_index, answer),
    )
}

fn void(at_ns: u64, log_index: u64, order: OrderId) -> Called {
    (at_ns, Request::VoidOrder { order }, written(log_index, WriteAnswer::Voided { refund_idr: 1 }))
}

fn settle(at_ns: u64, log_index: u64) -> Called {
    (at_ns, fixtures::settle("two", 1), written(log_index, WriteAnswer::RefundSettled))
}

fn reverse(at_ns: u64, log_index: u64) -> Called {
    let kind = ReversalKind::Chargeback;
    let request = fixtures::reverse(kind, ReversedAmount::Part(1));
    let effect =
        ReversalEffect { kind, amount_idr: 1, refund_part_idr: 0, stamps_voided: 0, loss_idr: 1 };
    (at_ns, request, written(log_index, WriteAnswer::ReversalNoticed(effect)))
}

fn redeem(outcome: Outcome) -> Called {
    let stamping = Some(Box::new(([1; 32], SERIES, 0)));
    (
        130,
        Request::RedeemReceipt {
            order: ORDER,
            stamping,
            account: "buyer".into(),
            receipt: "r".into(),
        },
        outcome,
    )
}

fn verify(at_ns: u64, answer: ReadAnswer) -> Called {
    (at_ns, fixtures::verify("lost", Some([1; 32])), read(answer))
}

fn stamped(document_matches: bool) -> ReadAnswer {
    ReadAnswer::SerialStamped { order: ORDER, issued_at_ms: 0, stamped_at_ms: 0, document_matches }
}

fn paid_out() -> ProviderStep {
    ProviderStep::PaidOut { reference: "back".into() }
}

/// The restore loses an order that has one stamped document. The payment arrives before the order
/// is placed again, and the buyer then stamps a second document.
fn correct_run() -> Run {
    let place = fixtures::place(QUANTITY);
    let calls = vec![
        stamp(10, 20, 1, "lost"),
        void(20, 21, OTHER_ORDER),
        settle(30, 22),
        (
            110,
            pay("one"),
            written(12, WriteAnswer::Noticed { outcome: PaymentOutcome::OrderUnknown }),
        ),
        (115, place, written(13, WriteAnswer::Placed { amount_idr: AMOUNT_IDR, expires_at_ms: 0 })),
        stamp(120, 15, 2, "new"),
        verify(125, ReadAnswer::SerialInGap),
        redeem(written(16, WriteAnswer::Redeemed { order: ORDER, code: "lost".into() })),
        verify(140, stamped(true)),
        void(200, OPEN.end + 1, OTHER_ORDER),
        settle(210, OPEN.end + 2),
    ];
    let orders = Some([(ORDER, OrderState::Issued)].into_iter().collect());
    let reported = Some(ReportedLoss { certain_loss_idr: 0, possible_loss_idr: 0 });
    Run {
        calls,
        books: vec![(AMOUNT_IDR, ProviderStep::ChargeAccepted)],
        ending: Ending { open: OPEN, orders, reported },
    }
}

fn finding_after(alter: impl FnOnce(&mut Run)) -> Finding {
    let mut run = correct_run();
    alter(&mut run);
    let calls = (1..).zip(run.calls).flat_map(|(op, (at_ns, request, outcome))| {
        let Op { invoke, .. } = call(op, [at_ns; 2], request, outcome.clone());
        let answer = Return { op: invoke.op, at_ns: at_ns + 1, outcome };
        [Record::Invoke(invoke), Record::Return(answer)]
    });
    let book = |(amount_idr, step)| {
        Record::Provider(ProviderEvent {
            at_ns: 0,
            payment: name("one"),
            order: ORDER,
            amount_idr,
            step,
        })
    };
    check(
        &Observed::new(calls.chain(run.books.into_iter().map(book)), RESTORED_NS, KEPT_THROUGH),
        &run.ending,
    )
}

#[track_caller]
fn assert_clean(alter: impl FnOnce(&mut Run)) {
    let finding = finding_after(alter);
    assert!(finding.violations == 0 && finding.inconclusive.is_empty(), "{finding:?}");
}

#[track_caller]
fn assert_violated(words: &str, alter: impl FnOnce(&mut Run)) {
    let finding = finding_after(alter);
    assert!(finding.violations == 1 && finding.shown[0].text.contains(words), "{finding:?}");
}

#[test]
fn correct_recovery_is_clean() {
    assert_clean(|_| {});
    assert_clean(|run| run.calls.push(stamp(150, 16, 1, "lost")));
}

#[test]
fn code_of_a_lost_document_is_given_again() {
    assert_violated("code lost was acknowledged for two documents", |run| {
        run.calls[5] = stamp(120, 15, 2, "lost")
    });
}

#[test]
fn lost_document_does_not_verify_after_its_receipt() {
    for answer in [ReadAnswer::SerialInGap, stamped(false)] {
        assert_violated("does not verify as stamped", |run| run.calls.push(verify(150, answer)));
    }
    assert_violated("was refused with RECEIPT_CONFLICT", |run| {
        run.calls.push(redeem(refused("RECEIPT_CONFLICT")))
    });
}

#[test]
fn money_leaves_while_the_recovery_is_open() {
    assert_violated("a void refunded it while the recovery was open", |run| {
        run.calls.push(void(118, 14, ORDER))
    });
    assert_violated("was settled before the payouts", |run| run.calls.push(settle(118, 14)));
}

#[test]
fn refund_is_paid_twice() {
    let pay_out = |run: &mut Run, second_idr| {
        run.books.extend([(AMOUNT_IDR * 3 / 4, paid_out()), (second_idr, paid_out())]);
        run.ending.reported =
            Some(ReportedLoss { certain_loss_idr: 0, possible_loss_idr: 2 * AMOUNT_IDR });
    };
    assert_violated("was refunded twice", |run| pay_out(run, AMOUNT_IDR * 3 / 4));
    assert_clean(|run| pay_out(run, AMOUNT_IDR / 4));
}

#[test]
fn lost_reversal_must_be_recorded_before_the_recovery_ends() {
    let lost = || reverse(40, KEPT_THROUGH + 1);
    assert_clean(|run| run.calls.push(reverse(5, KEPT_THROUGH)));
    assert_clean(|run| run.calls.extend([lost(), reverse(150, OPEN.end - 1)]));

    assert_violated("lost reversal r", |run| run.calls.push(lost()));
    assert_violated("lost reversal r", |run| {
        run.calls.extend([lost(), reverse(220, OPEN.end + 3)])
    });
}

#[test]
fn early_payment_ends_in_a_refund() {
    assert_violated("placed again but never issued", |run| {
        run.ending.orders = Some([(ORDER, OrderState::Expired)].into_iter().collect())
    });
}

#[test]
fn early_payment_may_miss_its_order_only_if_all_of_it_was_refunded() {
    let refund = |run: &mut Run, amount_idr| {
        run.books.push((amount_idr, ProviderStep::TransferPaid { reference: "r".into() }));
        run.ending.orders = Some([(ORDER, OrderState::Expired)].into_iter().collect());
        run.ending.reported =
            Some(ReportedLoss { certain_loss_idr: 0, possible_loss_idr: 2 * AMOUNT_IDR });
    };
    assert_violated("placed again but never issued", |run| refund(run, AMOUNT_IDR / 2));
    assert_clean(|run| refund(run, AMOUNT_IDR));
}

#[test]
fn reported_loss_is_too_low() {
    let report = |run: &mut Run, certain_loss_idr, possible_loss_idr| {
        run.calls.extend([stamp(121, 17, 3, "third"), stamp(122, 18, 4, "fourth")]);
        run.ending.reported = Some(ReportedLoss { certain_loss_idr, possible_loss_idr });
    };
    assert_clean(|run| report(run, 10_000, 0));
    assert_violated("the receipts show a loss of 10000", |run| report(run, 0, 10_000));
    assert_violated("10000 was lost, but only", |run| run.books.push((20_000, paid_out())));
}

#[test]
fn run_without_coverage_is_inconclusive() {
    let missing = [
        (0, "stamping was lost"),
        (1, "void was lost"),
        (2, "settlement was lost"),
        (3, "ahead of"),
        (8, "was verified"),
    ];
    for (call, words) in missing {
        let finding = finding_after(|run| drop(run.calls.remove(call)));
        assert!(
            finding.violations == 0
                && finding.inconclusive.iter().any(|why| why.text.contains(words)),
            "{finding:?}"
        );
    }
    assert!(finding_after(|run| run.ending.reported = None).is_safety_inconclusive());
}

#[test]
fn automatic_payouts_count_unless_they_come_back() {
    let paid =
        |reference: &str| (AMOUNT_IDR, ProviderStep::TransferPaid { reference: reference.into() });
    let pay_twice = |run: &mut Run| {
        run.calls.retain(|(_, request, _)| !matches!(request, Request::SettleRefund { .. }));
        run.books.extend([paid("first"), paid("second")]);
        run.ending.reported =
            Some(ReportedLoss { certain_loss_idr: 0, possible_loss_idr: 2 * AMOUNT_IDR });
    };
    assert_violated("was refunded twice", pay_twice);
    assert_clean(|run| {
        pay_twice(run);
        run.books.push((AMOUNT_IDR, ProviderStep::TransferFailed { reference: "first".into() }));
    });
}
