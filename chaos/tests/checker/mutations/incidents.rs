//! Mutations of fees, reversals, corrections and reconciliation (V1 to V8, V11, V21, V25).

use stampede_chaos_proto::v1;

use super::*;
use crate::fixtures::incidents::*;

fn altered(reconciled: Reconciled, alter: impl FnOnce(&mut Run)) -> Verdict {
    let mut run = with_incidents(SEED, ORDERS, PER_ROUND, reconciled);
    alter(&mut run);
    verdict_of(&run)
}

fn violates(expected: &[(&str, &str)], alter: impl FnOnce(&mut Run)) {
    assert_violates(&altered(Reconciled::Twice, alter), expected);
}

/// Alters the records of one case in every scan.
fn in_case(run: &mut Run, case: u8, alter: impl Fn(&mut Item)) {
    let wanted = order_text(order(case));
    let is_wanted = |item: &Item| match item {
        Item::Order(v1::Order { order_id, .. })
        | Item::Payment(v1::Payment { order_id, .. })
        | Item::Refund(v1::Refund { order_id, .. }) => *order_id == wanted,
        _ => false,
    };
    in_records(run, |item| {
        if is_wanted(item) {
            alter(item);
        }
    });
}

pub(super) fn in_payment(run: &mut Run, case: u8, alter: impl Fn(&mut v1::Payment)) {
    in_case(run, case, |item| {
        if let Item::Payment(payment) = item {
            alter(payment);
        }
    });
}

pub(super) fn in_refund(run: &mut Run, case: u8, alter: impl Fn(&mut v1::Refund)) {
    in_case(run, case, |item| {
        if let Item::Refund(refund) = item {
            alter(refund);
        }
    });
}

fn is_repeated_reversal(outcome: &Outcome) -> bool {
    matches!(replayed(outcome), Some(WriteAnswer::Reversed(_)))
}

#[test]
fn run_with_every_incident_holds() {
    let verdict = altered(Reconciled::Twice, |_| {});
    assert_eq!(
        (verdict.exit(), verdict.payments_recovered),
        (Exit::Held, Some(1)),
        "{}",
        summary(&verdict)
    );
}

#[test]
fn v5_reversal_leaves_stamps_valid() {
    violates(
        &[
            ("V5", "pay for 1 unused stamps, but 0 are void"),
            ("V1", "revoked differs"),
            ("V4", "its orders sum to"),
        ],
        |run| {
            in_case(run, PARTLY_REFUNDED, |item| {
                if let Item::Order(order) = item {
                    order.revoked = 0;
                }
            });
        },
    );
}

#[test]
fn v5_refund_is_still_owed_after_its_chargeback() {
    violates(
        &[("V5", "10000 went back while its refund was due"), ("V6", "its records sum to")],
        |run| {
            in_refund(run, REFUND_CHARGED_BACK, |refund| {
                refund.amount_idr = PRICE_IDR;
                refund.returned_idr = 0;
            });
        },
    );
}

#[test]
fn v5_v7_fee_counted_as_price() {
    violates(
        &[
            ("V5", "without its fee it is 34440"),
            ("V7", "charged with a fee of 4440"),
            ("V6", "its records sum to"),
        ],
        |run| {
            in_payment(run, WITH_FEE, |payment| payment.fee_idr = 0);
        },
    );
}

#[test]
fn v5_loss_is_not_reported() {
    violates(&[("V5", "but the loss is 0")], |run| {
        in_payment(run, CHARGED_BACK, |payment| payment.lost_idr = 0)
    });
}

#[test]
fn v5_seller_keeps_a_part() {
    violates(&[("V5", "seller fault")], |run| {
        in_refund(run, SELLER_FAULT, |refund| refund.amount_idr -= 1);
    });
}

#[test]
fn v1_v7_acknowledged_reversal_is_lost() {
    violates(
        &[
            ("V1", "reversal r-1 of payment incident-3 is missing"),
            ("V7", "at the gateway, but has none"),
        ],
        |run| {
            in_payment(run, CHARGED_BACK, |payment| payment.reversals.clear());
        },
    );
}

#[test]
fn v7_reversal_that_the_gateway_never_made() {
    violates(&[("V7", "had the reversals none at the gateway")], |run| {
        drop_bookings(run, |event| matches!(event.step, ProviderStep::Returned { .. }));
    });
}

#[test]
fn v1_alias_is_lost() {
    violates(&[("V1", "aliases differs")], |run| {
        in_payment(run, WITH_FEE, |payment| payment.aliases.clear())
    });
}

#[test]
fn v1_correction_leaves_no_record() {
    violates(&[("V1", "the correction of the entry"), ("V6", "its records sum to")], |run| {
        drop_scanned(run, |item| matches!(item, Item::Correction(_)));
    });
}

#[test]
fn v7_wrong_amount_survives_its_correction() {
    violates(&[("V7", "charged as 30000, but recorded as 300000")], |run| {
        in_payment(run, MISTYPED, |payment| payment.amount_idr *= 10)
    });
}

#[test]
fn v6_loss_is_missing_from_the_totals() {
    violates(&[("V6", "the totals have lost idr 0, but the log gives lost idr ")], |run| {
        last_totals(run).lost_idr = 0;
    });
}

#[test]
fn v8_v17_repeated_reversal_takes_effect_again() {
    violates(&[("V8", "each reported as the first execution"), ("V17", "took effect at")], |run| {
        execute_again(answer(run, 0, is_repeated_reversal));
    });
}

#[test]
fn v11_revoked_stamp_verifies_as_valid() {
    violates(&[("V11", "but was reported as serial issued")], |run| {
        let is_revoked = |outcome: &Outcome| matches!(shown(outcome), Some(ReadAnswer::SerialVoided { order: id, .. }) if *id == order(PARTLY_REFUNDED));
        let read = read_of(answer(run, 0, is_revoked));
        let ReadAnswer::SerialVoided { order, issued_at_ms, .. } = read.answer else {
            unreachable!()
        };
        read.answer = ReadAnswer::SerialIssued { order, issued_at_ms };
    });
}

#[test]
fn v21_watcher_misses_a_reversal() {
    violates(&[("V21", "differ from the log's")], |run| {
        drop_events(run, |event| matches!(event, Event::PaymentReversed(_)));
    });
}

#[test]
fn v25_reconciliation_is_skipped() {
    let verdict = altered(Reconciled::Never, |_| {});
    assert_violates(
        &verdict,
        &[(
            "V25",
            "incident-7 of 30000 was charged, but its buyer has neither stamps nor a refund",
        )],
    );
    assert_eq!(verdict.payments_recovered, Some(0));
}

#[test]
fn v25_second_reconciliation_writes() {
    assert_violates(
        &altered(Reconciled::TwiceWithRepeat, |_| {}),
        &[("V25", "a repeated reconciliation wrote to the log")],
    );
}

#[test]
fn v25_reconciliation_leaves_differences() {
    violates(&[("V25", "reconciliation 2 left differences")], |run| {
        run.facts.reconciliations.as_mut().unwrap()[1].exit = Some(ReconcileRun::DIFFERS);
    });
}

#[test]
fn v25_reconciliation_that_recovers_nothing_or_fails_is_inconclusive() {
    let idle = |exit| Some(vec![ReconcileRun { after_index: 9, through_index: 9, exit }]);
    cannot_confirm("V25", |run| run.facts.reconciliations = idle(Some(0)));
    let verdict = altered(Reconciled::Never, |run| run.facts.reconciliations = idle(None));
    assert_exit(&verdict, Exit::Inconclusive);
}
