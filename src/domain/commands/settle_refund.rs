//! `SettleRefund`: records, once, that a payment's refund was paid out. The request must state the
//! amount, so that a refund cannot be settled for a different sum than is due.

use super::{Step, first_unequal};
use crate::domain::decision::{Change, Decision, Outcome, Refusal};
use crate::domain::ledger::LedgerView;
use crate::domain::names::{PaymentName, Rupiah, SettlementReference};
use crate::domain::refund::Settlement;
use crate::planted::RestoreBug;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    // A lost history may have paid any refund, also that of a payment which was recorded again.
    let is_held = view.totals()?.recovery.open.is_some() && !RestoreBug::SettleWhileOpen.is_active();
    if is_held && view.refund(payment)?.is_some_and(|refund| refund.settled.is_none()) {
        return Ok(Decision::refused(step.place, Refusal::RecoveryOpen));
    }
    settle(view, step, payment, amount, reference)
}

/// Settles whether or not a recovery is open.
pub(super) fn settle<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    let Some(mut refund) = view.refund(payment)? else {
        return Ok(Decision::refused(step.place, Refusal::RefundUnknown));
    };
    if let Some(settled) = &refund.settled {
        let differs = first_unequal([("amount_idr", refund.amount == amount), ("reference", settled.reference == *reference)]);
        return Ok(match differs {
            Some(field) => Decision::refused(step.place, Refusal::RefundReused { field }),
            None => Decision::replayed(settled.place, Outcome::RefundSettled),
        });
    }
    if refund.amount != amount {
        return Ok(Decision::refused(step.place, Refusal::RefundAmountWrong));
    }

    refund.settled = Some(Settlement { reference: reference.clone(), place: step.place, at: step.now });
    let mut totals = view.totals()?;
    totals.count_settlement(&refund);
    Ok(Decision::done(step.place, Outcome::RefundSettled, vec![Change::Refund(refund), Change::Totals(totals)]))
}
