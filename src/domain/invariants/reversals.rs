//! Invariants of reversals and corrections: no more is refunded or charged back than was paid, and
//! no unused stamp stays valid once its money is gone.

use std::collections::BTreeSet;

use super::Violation;
use super::money::{idr, issuing_payment};
use crate::domain::ledger::MemoryLedger;
use crate::domain::order::Order;
use crate::domain::payment::{Payment, ReversalKind};

#[must_use]
pub fn reversals_and_corrections_add_up(ledger: &MemoryLedger) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut aliases = BTreeSet::new();
    for payment in ledger.all_payments() {
        let is_shared = payment.alias_names().any(|alias| ledger.peek_payment(&alias).is_some() || !aliases.insert(alias));
        let changed = is_shared.then_some("has an alias that names another payment").or_else(|| conflict(ledger, payment));
        found.extend(changed.map(|changed| Violation::PaymentChanged { payment: payment.name.clone(), changed }));
    }
    for order in ledger.all_orders() {
        found.extend(revocation_conflict(ledger, order).map(|strayed| Violation::OrderStrayed { order: order.id, strayed }));
    }
    found
}

fn conflict(ledger: &MemoryLedger, payment: &Payment) -> Option<&'static str> {
    let refund = ledger.peek_refund(&payment.name);
    let refund_parts: u128 = payment.reversals.iter().map(|reversal| idr(reversal.refund_part)).sum();
    let (returned, paid_out) = refund.map_or((0, 0), |refund| {
        (idr(refund.returned), if refund.settled.is_some() { idr(refund.total()) } else { idr(refund.returned) })
    });
    let is_due = refund.is_some_and(|refund| refund.settled.is_none());
    let withdrew_from_due =
        |due| payment.reversals.iter().any(|reversal| reversal.place > due && reversal.refund_part < reversal.amount);
    let sum_of = |kind| payment.reversals.iter().filter(|it| it.kind == kind).map(|it| idr(it.amount)).sum::<u128>();
    if ledger.peek_correction(payment.recorded).is_some() {
        Some("was corrected, but is still recorded")
    } else if [ReversalKind::Refund, ReversalKind::Chargeback].into_iter().any(|kind| sum_of(kind) > idr(payment.amount)) {
        Some("is reversed by more than its amount")
    } else if !(returned..=paid_out).contains(&refund_parts) {
        Some("has reversals that disagree with its refund")
    } else if is_due && refund.is_some_and(|refund| withdrew_from_due(refund.due)) {
        Some("is owed money that the gateway has returned")
    } else {
        None
    }
}

fn revocation_conflict(ledger: &MemoryLedger, order: &Order) -> Option<&'static str> {
    let Some(issue) = order.issue() else { return order.revoked.map(|_| "has revoked stamps, but was never issued") };
    let (quantity, revoked) = (u128::from(order.quantity.get()), u128::from(order.revoked_stamps()));
    let unused = quantity.saturating_sub(order.stamped().into());
    let face_value = (idr(order.amount) / quantity).max(1);
    if let Some(correction) = ledger.peek_correction(issue.place) {
        let is_right = revoked == unused && idr(correction.loss) == (quantity - unused) * face_value;
        return (!is_right).then_some("has a corrected payment, but its unused stamps are not void or its used ones not lost");
    }
    // Reversals after a void have no stamps left to revoke.
    let voided = order.settled().filter(|_| !order.is_issued()).map(|(place, _)| place);
    let reversals =
        issuing_payment(ledger, order)?.reversals.iter().filter(|reversal| voided.is_none_or(|at| reversal.place <= at));
    let (money, stamps) = reversals
        .fold((0, 0), |(money, stamps), reversal| (money + idr(reversal.amount), stamps + u128::from(reversal.stamps_voided)));
    (revoked != (money / face_value).min(unused) || revoked != stamps)
        .then_some("has not as many revoked stamps as its reversals paid for")
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{ALSO_ISSUED, ISSUED, clean, payment};
    use super::super::violations;
    use super::*;
    use crate::domain::{
        Change, Command, CorrectionReason, LedgerTime, Place, ReversedAmount, Rupiah, SettlementReference, apply,
    };

    /// The fixture, after a partial reversal of p1 and p4 and a correction of p2.
    fn undone() -> MemoryLedger {
        let mut ledger = clean();
        let reverse = |id| Command::ReversePayment {
            payment: payment(id),
            reference: SettlementReference::new("r1").expect("valid"),
            kind: ReversalKind::Chargeback,
            amount: ReversedAmount::Part(Rupiah::from_idr(15_000)),
        };
        let entry = ledger.peek_payment(&payment("p2")).expect("in the fixture").recorded;
        let correct =
            Command::CorrectEntry { payment: payment("p2"), entry, reason: CorrectionReason::new("typo").expect("valid") };
        for (log_index, command) in (90..).zip([reverse("p1"), reverse("p4"), correct]) {
            let Ok(decision) = apply(&ledger, Place { log_index, offset: 0 }, LedgerTime(2_600), &command);
            assert!(!decision.changes.is_empty(), "{decision:?}");
            ledger.absorb_all(decision.changes);
        }
        ledger
    }

    #[test]
    fn reversed_and_corrected_ledger_has_no_violations() {
        assert_eq!(violations(&undone()), []);
    }

    #[test]
    fn valid_stamp_without_money_is_detected() {
        for id in [ISSUED, ALSO_ISSUED] {
            let mut ledger = undone();
            ledger.damage_order(id, |order| order.revoked = None);
            let found = reversals_and_corrections_add_up(&ledger);
            assert!(matches!(found[..], [Violation::OrderStrayed { order, .. }] if order == id), "{found:?}");
        }
    }

    #[test]
    fn refund_that_ignores_a_reversal_is_detected() {
        let mut ledger = undone();
        ledger.absorb(Change::Refund(clean().peek_refund(&payment("p4")).expect("in the fixture").clone()));
        let changed = "has reversals that disagree with its refund";
        assert_eq!(reversals_and_corrections_add_up(&ledger), [Violation::PaymentChanged { payment: payment("p4"), changed }]);
    }

    #[test]
    fn unreported_loss_is_detected() {
        let mut ledger = undone();
        let reversed = ledger.peek_payment(&payment("p1")).expect("in the fixture").clone();
        assert_eq!(reversed.lost, Rupiah::from_idr(5_000));
        ledger.absorb(Change::Payment(Payment { lost: Rupiah::ZERO, ..reversed }));
        assert!(matches!(violations(&ledger)[0], Violation::MoneyUnaccounted { .. }));
    }
}
