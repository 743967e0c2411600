//! Invariants of reversals and corrections: no more is refunded or charged back than was paid, and
//! no unused stamp stays valid once its money is gone.

use super::findings::{Findings, Predicate};
use super::money::idr;
use super::{Tables, Violation};
use crate::order::Order;
use crate::payment::{Correction, Payment, ReversalKind};
use crate::refund::Refund;

pub(super) fn find_shared_aliases<T: Tables>(
    tables: &T,
    found: &mut Findings,
) -> Result<(), T::Error> {
    let mut previous = None;
    for row in tables.aliases() {
        let (alias, payment, is_taken) = row?;
        if is_taken || previous.as_ref() == Some(&alias) {
            let changed = "has an alias that names another payment";
            found.add(Predicate::Reversals, [Violation::PaymentChanged { payment, changed }]);
        }
        previous = Some(alias);
    }
    Ok(())
}

pub(super) fn check_payment(
    payment: &Payment,
    refund: Option<&Refund>,
    is_corrected: bool,
) -> Option<Violation> {
    conflict(payment, refund, is_corrected)
        .map(|changed| Violation::PaymentChanged { payment: payment.name.clone(), changed })
}

pub(super) fn check_order(
    order: &Order,
    issuing: Option<&Payment>,
    correction: Option<&Correction>,
) -> Option<Violation> {
    revocation_conflict(order, issuing, correction)
        .map(|strayed| Violation::OrderStrayed { order: order.id, strayed })
}

fn conflict(
    payment: &Payment,
    refund: Option<&Refund>,
    is_corrected: bool,
) -> Option<&'static str> {
    let refund_parts: u128 =
        payment.reversals.iter().map(|reversal| idr(reversal.refund_part)).sum();
    let returned = refund.map_or(0, |refund| idr(refund.returned));
    let paid_out = match refund {
        Some(refund) if refund.settled.is_some() => idr(refund.total()),
        _ => returned,
    };
    let by_hand: u128 =
        refund.iter().flat_map(|refund| &refund.payout.parts).map(|part| idr(part.amount)).sum();
    let is_due = refund.is_some_and(|refund| refund.settled.is_none());
    let withdrew_from_due = |due| {
        payment
            .reversals
            .iter()
            .any(|reversal| reversal.place > due && reversal.refund_part < reversal.amount)
    };
    let exceeds_payment = |kind| {
        let reversals = payment.gateway_reversals().filter(|reversal| reversal.kind == kind);
        let reversed: u128 = reversals.map(|reversal| idr(reversal.amount)).sum();
        reversed > idr(payment.amount)
    };
    let possible_refund_parts = returned.saturating_sub(by_hand)..=paid_out;
    if is_corrected {
        Some("was corrected, but is still recorded")
    } else if exceeds_payment(ReversalKind::Refund) || exceeds_payment(ReversalKind::Chargeback) {
        Some("is reversed by more than its amount")
    } else if !possible_refund_parts.contains(&refund_parts) || by_hand > paid_out {
        Some("has reversals that disagree with its refund")
    } else if payment.failures.iter().any(|failure| payment.has_reversal(&failure.reference)) {
        Some("has a reversal that is known to have failed")
    } else if is_due && refund.is_some_and(|refund| withdrew_from_due(refund.due)) {
        Some("is owed money that the gateway has returned")
    } else {
        None
    }
}

fn revocation_conflict(
    order: &Order,
    issuing: Option<&Payment>,
    correction: Option<&Correction>,
) -> Option<&'static str> {
    if order.issue().is_none() {
        return order.revoked.map(|_| "has revoked stamps, but was never issued");
    }
    let quantity = u128::from(order.quantity.get());
    let revoked = u128::from(order.revoked_stamps());
    let unused = quantity.saturating_sub(order.stamped().into());
    let face_value = (idr(order.amount) / quantity).max(1);
    if let Some(correction) = correction {
        let is_right =
            revoked == unused && idr(correction.loss) == (quantity - unused) * face_value;
        return (!is_right).then_some(
            "has a corrected payment, but its unused stamps are not void or its used ones not lost",
        );
    }
    let issuing = issuing?;
    let stamps_to_revoke = |reversed_idr: u128| (reversed_idr / face_value).min(unused);
    if issuing.undone_reversals().next().is_some() {
        let reversals = issuing.reversals.iter().chain(issuing.undone_reversals());
        let stamps: u128 = reversals.map(|reversal| u128::from(reversal.stamps_voided)).sum();
        let is_short = order.is_issued() && revoked < stamps_to_revoke(idr(issuing.reversed()));
        return (revoked != stamps || is_short)
            .then_some("has not as many revoked stamps as its reversals paid for");
    }
    // Ignore the reversals after a void, because they had no stamps left to revoke.
    let voided = order.settled().filter(|_| !order.is_issued()).map(|(place, _)| place);
    let reversals =
        issuing.reversals.iter().filter(|reversal| voided.is_none_or(|at| reversal.place <= at));
    let (money, stamps) = reversals.fold((0, 0), |(money, stamps), reversal| {
        (money + idr(reversal.amount), stamps + u128::from(reversal.stamps_voided))
    });
    (revoked != stamps_to_revoke(money) || revoked != stamps)
        .then_some("has not as many revoked stamps as its reversals paid for")
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{ALSO_ISSUED, ISSUED, clean, found_by, payment};
    use super::super::violations;
    use super::*;
    use crate::ledger::MemoryLedger;
    use crate::{
        Action, Change, CorrectionReason, LedgerTime, ReversedAmount, Rupiah, SettlementReference,
    };

    fn reversals_and_corrections_add_up(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Reversals, ledger)
    }

    /// The fixture, after a partial reversal of p1 and p4 and a correction of p2.
    fn undone() -> MemoryLedger {
        let mut ledger = clean();
        let reverse = |id| Action::ReversePayment {
            payment: payment(id),
            reference: SettlementReference::new("r1").expect("valid"),
            kind: ReversalKind::Chargeback,
            amount: ReversedAmount::Part(Rupiah::from_idr(15_000)),
        };
        let entry = ledger.peek::<Payment>(&payment("p2")).expect("in the fixture").recorded;
        let correct = Action::CorrectEntry {
            payment: payment("p2"),
            entry,
            reason: CorrectionReason::new("typo").expect("valid"),
        };
        for (log_index, command) in (90..).zip([reverse("p1"), reverse("p4"), correct]) {
            ledger.run(log_index, LedgerTime(2_600), command);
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
            assert!(
                matches!(found[..], [Violation::OrderStrayed { order, .. }] if order == id),
                "{found:?}"
            );
        }
    }

    #[test]
    fn refund_that_ignores_a_reversal_is_detected() {
        let mut ledger = undone();
        ledger.absorb(Change::Refund(Box::new(
            clean().peek::<Refund>(&payment("p4")).expect("in the fixture").clone(),
        )));
        let changed = "has reversals that disagree with its refund";
        assert_eq!(
            reversals_and_corrections_add_up(&ledger),
            [Violation::PaymentChanged { payment: payment("p4"), changed }]
        );
    }

    #[test]
    fn alias_that_names_two_payments_is_detected() {
        for alias in ["x", "p2"] {
            let mut ledger = clean();
            for (id, alias) in [("p1", "x"), ("p3", "y"), ("p5", alias)] {
                ledger
                    .damage_payment(id, |record| record.aliases = vec![payment(alias).payment_id]);
            }
            let changed = "has an alias that names another payment";
            assert_eq!(
                violations(&ledger),
                [Violation::PaymentChanged { payment: payment("p5"), changed }]
            );
        }
    }

    #[test]
    fn unreported_loss_is_detected() {
        let mut ledger = undone();
        let reversed = ledger.peek::<Payment>(&payment("p1")).expect("in the fixture").clone();
        assert_eq!(reversed.lost, Rupiah::from_idr(5_000));
        ledger.absorb(Change::Payment(Payment { lost: Rupiah::ZERO, ..reversed }));
        assert!(matches!(violations(&ledger)[0], Violation::MoneyUnaccounted { .. }));
    }
}
