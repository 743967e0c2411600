//! `FailTransfer` and `OpenDispute`. In a dispute, the buyer's bank may take a payment back. After
//! a failed transfer, money that was meant for the buyer stays with the seller.
//!
//! [`undo_transfer`] works out what the buyer is then owed. A reference that names no transfer is
//! only remembered, so that a late report of its success changes nothing.

use super::{done, undo_transfer};
use crate::caller::{Caller, Role};
use crate::commands::Step;
use crate::commands::paid_records::PaidRecords;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::limits;
use crate::names::SettlementReference;
use crate::payment::Payment;
use crate::refund::command::RefundOutcome;
use crate::refund::failure::{FailedTransfer, FailedTransferOf};
use crate::refund::key::attempt_of_key;

pub(super) fn open_dispute(
    step: Step,
    mut payment: Payment,
    reference: &SettlementReference,
) -> Decision {
    // Notifications can arrive out of order, so do not open a dispute that has already ended.
    let has_ended = payment.has_reversal(reference) || payment.failure(reference).is_some();
    if has_ended || payment.disputes.contains(reference) {
        return Decision::replayed(step.place, done());
    }
    if payment.disputes.len() >= limits::DISPUTES_MAX {
        return Decision::refused(step.place, Refusal::TransfersFull);
    }
    payment.disputes.push(reference.clone());
    Decision::done(step.place, done(), vec![Change::Payment(payment)])
}

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    payment: Payment,
    reference: &SettlementReference,
) -> Result<Decision, V::Error> {
    if let Some(known) = payment.failure(reference) {
        return Ok(Decision::replayed(known.place, outcome(&payment, known.clone())));
    }
    let mut records = PaidRecords::load(view, payment)?;
    if let Err(refusal) = check(&records, caller, reference) {
        return Ok(Decision::refused(step.place, refusal));
    }
    let is_verifiable = is_verifiable(&records, caller, reference);

    let before = records.balance();
    let failure = undo_transfer::undo(view, step, &mut records, reference, is_verifiable)?;
    let after = records.balance();
    records.payment.failures.push(failure.clone());
    records.store_payment(before, after);

    let outcome = outcome(&records.payment, failure);
    Ok(Decision::done(step.place, outcome, records.into_changes()))
}

fn check(
    records: &PaidRecords,
    caller: Option<&Caller>,
    reference: &SettlementReference,
) -> Result<(), Refusal> {
    let payment = &records.payment;
    let is_recorded = names_settlement(records, reference) || payment.has_reversal(reference);
    let is_from_clerk = caller.is_some_and(|caller| caller.role != Role::Gateway);
    // A clerk may not fail an attempt's transfer, because only the gateway knows how it ended.
    if is_from_clerk && !is_recorded && names_attempt(records, reference) {
        return Err(Refusal::AttemptOpen);
    }
    let is_known = is_recorded || payment.disputes.contains(reference);
    let failures_max =
        if is_known { limits::FAILED_TRANSFERS_MAX } else { limits::UNRECORDED_FAILURES_MAX };
    if payment.failures.len() >= failures_max {
        return Err(Refusal::TransfersFull);
    }
    Ok(())
}

/// Whether a gateway's books can confirm this failure. The leader can look up a reversal at the
/// gateway. A failed payout link is confirmed if a node reports it, in which case there is no
/// caller. Nothing confirms that any other payout came back.
fn is_verifiable(
    records: &PaidRecords,
    caller: Option<&Caller>,
    reference: &SettlementReference,
) -> bool {
    if records.payment.paid_links.contains(reference) {
        return caller.is_none();
    }
    !names_settlement(records, reference)
}

fn names_settlement(records: &PaidRecords, reference: &SettlementReference) -> bool {
    records.payouts_by_hand().iter().any(|part| part.settlement.reference == *reference)
}

fn names_attempt(records: &PaidRecords, reference: &SettlementReference) -> bool {
    let is_awaited = records.refund.as_ref().is_some_and(|refund| refund.payout.awaits(reference));
    let is_key = attempt_of_key(&records.payment.name, reference.as_str()).is_some();
    is_awaited || is_key
}

fn outcome(payment: &Payment, failure: FailedTransfer) -> Outcome {
    let failed = FailedTransferOf { payment: payment.name.clone(), order: payment.order, failure };
    RefundOutcome::TransferFailed(failed).into()
}
