//! Refund and policy invariants. A payment normally has either the stamps of an issued order or a
//! refund. It may have neither if it was reversed, and both if a reversal was undone.

use super::Violation;
use super::money::idr;
use crate::names::Place;
use crate::order::{Order, OrderState};
use crate::payment::Payment;
use crate::policy::{Policy, PolicyTerms};
use crate::refund::payout::AttemptNotes;
use crate::refund::{Refund, RefundReason};

pub(super) fn check_payment(
    policies: &[Policy],
    payment: &Payment,
    refund: Option<&Refund>,
    order: Option<&Order>,
) -> Option<Violation> {
    let conflict = conflict(policies, payment, refund, order)?;
    Some(Violation::RefundMisplaced { payment: payment.name.clone(), conflict })
}

pub(super) fn check_refund(refund: &Refund, payment: Option<&Payment>) -> Option<Violation> {
    let has_notes = refund.payout.notes != AttemptNotes::default();
    let conflict = if payment.is_none() {
        "has a refund but was never recorded"
    } else if has_notes && refund.payout.open_attempt().is_none() {
        "has a refund with notes but no open attempt"
    } else {
        return None;
    };
    Some(Violation::RefundMisplaced { payment: refund.payment.clone(), conflict })
}

fn conflict(
    policies: &[Policy],
    payment: &Payment,
    refund: Option<&Refund>,
    order: Option<&Order>,
) -> Option<&'static str> {
    let voided = order.and_then(|order| match order.state {
        OrderState::Voided { place, .. } => Some(place),
        _ => None,
    });
    let is_undone = payment.undone_reversals().next().is_some();
    let is_applied = payment.outcome.serials().is_some();
    match (is_applied, refund, voided) {
        (_, Some(refund), _) if refund.order != payment.order => {
            Some("has a refund for another order")
        }
        (true, _, _) if is_undone => undone_conflict(policies, payment, refund, order?, voided),
        (true, None, None) => None,
        (true, None, Some(void)) => {
            let is_by_reversal = payment.reversals.iter().any(|reversal| reversal.place == void);
            let is_owed =
                !is_by_reversal && owed_by_void(policies, payment, RefundReason::Void, void) > 0;
            is_owed.then_some("was applied and its order is voided, but it has no refund")
        }
        (true, Some(refund), _)
            if !matches!(refund.reason, RefundReason::Void | RefundReason::SellerFault) =>
        {
            Some("was applied, but has a refund that is not from a void")
        }
        (true, Some(_), None) => Some("has both issued stamps and a refund"),
        (true, Some(refund), Some(void)) => void_conflict(policies, payment, refund, void),
        (false, None, _) => Some("issued nothing, but has no refund"),
        (false, Some(refund), _) if RefundReason::of(&payment.outcome) != Some(refund.reason) => {
            Some("has a refund with the wrong reason")
        }
        (false, Some(refund), _) => (refund.total() != payment.amount)
            .then_some("issued nothing, but its refund is not the full amount"),
    }
}

/// Checks a payment with an undone reversal. The buyer must have received, or be owed, the value of
/// every stamp that the reversal voided. No refund may be due for a stamp that is still valid.
fn undone_conflict(
    policies: &[Policy],
    payment: &Payment,
    refund: Option<&Refund>,
    order: &Order,
    voided: Option<Place>,
) -> Option<&'static str> {
    let refund_total = refund.map_or(0, |refund| idr(refund.total()));
    let returned_or_owed = refund_total + idr(payment.withdrawn());
    let revoked_value = idr(order.value_of(order.revoked_stamps()));
    let valid_value = || idr(order.value_of(order.valid_stamps()));
    let is_seller_fault = refund.is_some_and(|refund| refund.reason == RefundReason::SellerFault);
    let reason = if is_seller_fault { RefundReason::SellerFault } else { RefundReason::Void };
    let share = voided.map_or(0, |void| share_of_void(policies, payment, reason, void));
    let is_due = refund.is_some_and(|refund| refund.settled.is_none());
    if returned_or_owed < revoked_value.max(share) {
        Some("has void stamps whose money is neither returned nor owed")
    } else if is_due && returned_or_owed + valid_value() > idr(payment.amount) {
        Some("has a refund due for stamps that are valid")
    } else {
        None
    }
}

/// Recomputes the refund under the policy in force at the void.
fn void_conflict(
    policies: &[Policy],
    payment: &Payment,
    refund: &Refund,
    void: Place,
) -> Option<&'static str> {
    (idr(refund.total()) != owed_by_void(policies, payment, refund.reason, void))
        .then_some("has a refund that differs from the policy's amount")
}

/// Checks that the policy allowed a buyer's void. That cannot be checked after a restore, which
/// lengthens the window and records lost voids late.
pub(super) fn check_void_window(
    policies: &[Policy],
    payment: &Payment,
    refund: &Refund,
    order: &Order,
) -> Option<Violation> {
    let OrderState::Voided { place: void, .. } = order.state else { return None };
    let waited_ms = refund.due_at.0 - payment.recorded_at.0.min(refund.due_at.0);
    // A void at the last instant of the window is in time.
    let is_late = waited_ms > terms_at(policies, void).void_window_ms();
    (refund.reason == RefundReason::Void && is_late).then(|| Violation::RefundMisplaced {
        payment: payment.name.clone(),
        conflict: "was voided after its window closed",
    })
}

fn share_of_void(
    policies: &[Policy],
    payment: &Payment,
    reason: RefundReason,
    void: Place,
) -> u128 {
    let price = idr(payment.amount.minus_or_zero(payment.fee));
    let percent = u128::from(terms_at(policies, void).void_refund_percent().get());
    let hundredths = price * percent;
    if reason == RefundReason::Void { hundredths.div_ceil(100) } else { idr(payment.amount) }
}

/// The share of the payment that a void refunds, less what was reversed before it.
fn owed_by_void(policies: &[Policy], payment: &Payment, reason: RefundReason, void: Place) -> u128 {
    let share = share_of_void(policies, payment, reason, void);
    let earlier = payment.reversals.iter().filter(|reversal| reversal.place <= void);
    share.saturating_sub(earlier.map(|reversal| idr(reversal.amount)).sum())
}

fn terms_at(policies: &[Policy], place: Place) -> PolicyTerms {
    let set_before = policies.iter().filter(|policy| policy.set < place);
    set_before.max_by_key(|policy| policy.set).map_or(PolicyTerms::INITIAL, |policy| policy.terms)
}

pub(super) fn check_policies(policies: &[Policy]) -> Vec<Violation> {
    let mut before = None;
    let misplaced = (1..).zip(policies).filter(|(version, policy)| {
        let follows = policy.terms.version() == *version && before < Some(policy.set);
        before = Some(policy.set);
        !follows
    });
    misplaced
        .map(|(_, policy)| Violation::PolicyMisplaced { version: policy.terms.version() })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::findings::Predicate;
    use super::super::fixture::{clean, found_by, payment};
    use super::*;
    use crate::ledger::MemoryLedger;
    use crate::limits::VOID_WINDOW_MS_DEFAULT;
    use crate::{Change, Rupiah};

    fn issued_or_refunded_never_both(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Refunds, ledger)
    }

    fn policy_versions_are_consecutive(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Policies, ledger)
    }

    fn damaged(id: &str, damage: impl FnOnce(&mut Refund)) -> Vec<Violation> {
        let mut ledger = clean();
        let mut refund = ledger.peek::<Refund>(&payment(id)).expect("in the fixture").clone();
        damage(&mut refund);
        ledger.absorb(Change::Refund(Box::new(refund)));
        issued_or_refunded_never_both(&ledger)
    }

    fn named(id: &str, conflict: &'static str) -> Vec<Violation> {
        vec![Violation::RefundMisplaced { payment: payment(id), conflict }]
    }

    #[test]
    fn clean_ledger_payments_are_issued_or_refunded() {
        assert_eq!(issued_or_refunded_never_both(&clean()), []);
    }

    #[test]
    fn refund_for_issued_stamps_is_detected() {
        let mut ledger = clean();
        let refund = ledger.peek::<Refund>(&payment("p5")).expect("voided in the fixture").clone();
        let order = ledger.peek::<Payment>(&payment("p1")).expect("in the fixture").order;
        ledger.absorb(Change::Refund(Box::new(Refund { payment: payment("p1"), order, ..refund })));
        assert_eq!(
            issued_or_refunded_never_both(&ledger),
            named("p1", "has both issued stamps and a refund")
        );
    }

    #[test]
    fn wrong_refund_amount_or_reason_is_detected() {
        let found = damaged("p4", |refund| refund.amount = Rupiah::from_idr(1));
        assert_eq!(found, named("p4", "issued nothing, but its refund is not the full amount"));
        let found = damaged("p4", |refund| refund.reason = RefundReason::NoStock);
        assert_eq!(found, named("p4", "has a refund with the wrong reason"));
        for wrong in [22_499, 22_501] {
            let found = damaged("p5", |refund| refund.amount = Rupiah::from_idr(wrong));
            assert_eq!(found, named("p5", "has a refund that differs from the policy's amount"));
        }
        let found = damaged("p5", |refund| refund.due_at.0 += VOID_WINDOW_MS_DEFAULT);
        assert_eq!(found, named("p5", "was voided after its window closed"));
    }

    #[test]
    fn skipped_or_reordered_policy_is_detected() {
        let policy = |version, log_index| {
            let terms = PolicyTerms::new(version, 50, 1_000).expect("valid");
            Policy { terms, set: Place { log_index, offset: 0 }, set_at: crate::LedgerTime(3_000) }
        };
        let ledger = |policies: &[Policy]| {
            policies.iter().copied().map(Change::Policy).collect::<MemoryLedger>()
        };
        let misplaced = |version| Violation::PolicyMisplaced { version };
        assert_eq!(policy_versions_are_consecutive(&ledger(&[policy(1, 20), policy(2, 21)])), []);
        assert_eq!(policy_versions_are_consecutive(&ledger(&[policy(2, 21)])), [misplaced(2)]);
        assert_eq!(
            policy_versions_are_consecutive(&ledger(&[policy(1, 21), policy(2, 20)])),
            [misplaced(2)]
        );
    }

    #[test]
    fn missing_or_orphaned_refund_is_detected() {
        let without = |id: &str| {
            let name = payment(id);
            clean().without(|change| matches!(change, Change::Refund(it) if it.payment == name))
        };
        let found = issued_or_refunded_never_both(&without("p4"));
        assert_eq!(found, named("p4", "issued nothing, but has no refund"));
        let found = issued_or_refunded_never_both(&without("p5"));
        assert_eq!(found, named("p5", "was applied and its order is voided, but it has no refund"));
        let found = damaged("p4", |refund| {
            refund.payment = payment("p9");
            refund.due = Place { log_index: 99, offset: 0 };
        });
        assert_eq!(found, named("p9", "has a refund but was never recorded"));
    }

    #[test]
    fn note_without_an_open_attempt_is_detected() {
        let found = damaged("p4", |refund| refund.payout.notes.recipient = Some(7));
        assert_eq!(found, named("p4", "has a refund with notes but no open attempt"));
    }
}
