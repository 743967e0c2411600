//! Mutations of claims, disputes, failed transfers and the leader's payouts (V1 to V11, V21).

use stampede_chaos_proto::admin::refund_command::Command as Step;
use stampede_chaos_proto::v1;

use super::incidents::{in_payment, in_refund};
use super::*;
use crate::fixtures::incidents::{PRICE_IDR, payment};
use crate::fixtures::payouts::*;

fn violates(expected: &[(&str, &str)], alter: impl FnOnce(&mut Run)) {
    let mut run = with_payouts(SEED, ORDERS, PER_ROUND);
    alter(&mut run);
    assert_violates(&verdict_of(&run), expected);
}

#[test]
fn run_with_every_course_of_a_payout_holds() {
    let verdict = verdict_of(&with_payouts(SEED, ORDERS, PER_ROUND));
    assert_exit(&verdict, Exit::Held);
}

#[test]
fn v1_v7_failed_transfers_leave_no_record() {
    let expected = [
        ("V1", "fail transfer \"back-1\" of payment incident-1 is missing"),
        ("V1", "the refund of payment incident-1 is stored as"),
        ("V1", "reversal r-1 of payment incident-2 is missing"),
        ("V6", "its records sum to"),
        ("V7", "at the gateway, but has none"),
    ];
    violates(&expected[..2], |run| {
        in_payment(run, BOUNCED, |payment| payment.failed_transfers.clear())
    });
    violates(&expected[2..], |run| {
        in_payment(run, WON_BACK, |payment| payment.failed_transfers.clear())
    });
}

#[test]
fn v1_dispute_method_claim_and_attempt_are_lost() {
    let expected = [
        ("V1", "open dispute \"d-1\" of payment incident-3 is missing"),
        ("V1", "has the method none, but was reported with \"qris\""),
        ("V1", "incident-4: claim differs"),
        ("V1", "incident-5: attempt differs"),
    ];
    violates(&expected, |run| {
        in_payment(run, DISPUTED, |payment| {
            (payment.open_disputes, payment.method) = Default::default()
        });
        in_refund(run, CLAIMED, |refund| refund.claim = None);
        in_refund(run, AUTOMATIC, |refund| refund.attempt = None);
    });
}

#[test]
fn v5_v7_bounced_refund_stays_settled() {
    violates(
        &[
            ("V5", "settled as back-1, which has failed"),
            ("V7", "paid out as back-2, but settled as back-1"),
        ],
        |run| {
            in_refund(run, BOUNCED, |refund| {
                refund.settled.as_mut().unwrap().reference = "back-1".into()
            });
        },
    );
}

#[test]
fn v5_void_stamp_of_an_undone_reversal_is_not_owed() {
    violates(&[("V5", "but its refund is (20000, seller fault)")], |run| {
        in_refund(run, WON_BACK, |refund| (refund.returned_idr, refund.parts) = Default::default());
    });
}

#[test]
fn v6_bounced_settlement_leaves_the_count() {
    violates(&[("V6", "its records sum to")], |run| {
        in_scans(run, |items| header_of(items).totals.as_mut().unwrap().refunds_settled -= 1);
    });
}

#[test]
fn v7_transfer_fails_only_in_the_ledger() {
    violates(
        &[("V7", "has the failed transfer r-1 in the ledger, but not at the gateway")],
        |run| {
            drop_bookings(run, |event| matches!(event.step, ProviderStep::TransferFailed { .. }));
        },
    );
}

#[test]
fn v7_part_that_was_never_paid_out() {
    violates(&[("V7", "a part of the refund of payment incident-2 is settled as back-1")], |run| {
        drop_bookings(run, |event| {
            event.payment == payment(WON_BACK) && matches!(event.step, ProviderStep::PaidOut { .. })
        });
    });
}

#[test]
fn v7_v9_reversal_without_a_call_or_a_transfer() {
    violates(
        &[("V9", "no client sent the command"), ("V7", "had the reversals none at the gateway")],
        |run| {
            drop_bookings(run, |event| matches!(event.step, ProviderStep::TransferAccepted { .. }));
        },
    );
}

#[test]
fn v8_repeat_is_refused_for_another_reason_than_the_failure() {
    violates(&[("V8", "with REFUND_REUSED")], |run| {
        let Outcome::Refused { reason, .. } =
            &mut answer(run, 0, is_refused_for("TRANSFER_FAILED")).outcome
        else {
            unreachable!()
        };
        *reason = "REFUND_REUSED".into();
    });
}

#[test]
fn v8_repeated_failure_takes_effect_again() {
    violates(&[("V8", "each reported as the first execution")], |run| {
        let is_repeat =
            |outcome: &Outcome| matches!(replayed(outcome), Some(WriteAnswer::TransferFailed(_)));
        execute_again(answer(run, 0, is_repeat));
    });
}

#[test]
fn v9_claim_that_no_clerk_sent() {
    violates(&[("V9", "no client sent the command")], |run| {
        for record in &mut run.records {
            if let Record::Invoke(Invoke { request: Request::Refund { step, .. }, .. }) = record
                && **step == Step::Claim("rival".into())
            {
                **step = Step::Claim("other".into());
            }
        }
    });
}

#[test]
fn v11_two_clerks_hold_one_claim() {
    violates(&[("V11", "the log gives: refused: REFUND_CLAIMED")], |run| {
        let refusal = answer(run, 0, is_refused_for("REFUND_CLAIMED"));
        accept(refusal, WriteAnswer::Claimed { amount_idr: PRICE_IDR });
    });
}

#[test]
fn v11_refund_in_flight_is_shown_as_due() {
    violates(&[("V11", "payment incident-5: state differs")], |run| {
        let is_it = |outcome: &Outcome| matches!(shown(outcome), Some(ReadAnswer::Payment(seen)) if seen.payment == payment(AUTOMATIC));
        let ReadAnswer::Payment(seen) = &mut read_of(answer(run, 0, is_it)).answer else {
            unreachable!()
        };
        seen.refund.as_mut().unwrap().payout.as_mut().unwrap().state = v1::RefundState::Due;
    });
}

#[test]
fn v21_watcher_misses_a_failure_or_a_step() {
    for is_missed in [
        |it: &Event| matches!(it, Event::TransferFailed(_)),
        |it: &Event| matches!(it, Event::RefundStep(_)),
    ] {
        violates(&[("V21", "differ from the log's")], |run| drop_events(run, is_missed));
    }
}
