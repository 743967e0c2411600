//! `Approve`, and the rule that a large manual entry needs another clerk's approval.
//!
//! The rule is checked last, and only for an entry that would take effect. So a repeated request
//! still gets its first result, and an invalid entry still gets its own refusal.

use super::done;
use crate::caller::{Caller, Role};
use crate::command::Action;
use crate::commands::{Step, find_payment};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::{PaymentName, Rupiah};
use crate::payment::Payment;
use crate::payment::clerk_record::ClerkRecord;
use crate::refund::Refund;
use crate::refund::approval::{Approval, ManualEntry};
use crate::refund::command::RefundOutcome;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    payment: &PaymentName,
    entry: &ManualEntry,
    read_index: Option<u64>,
) -> Result<Decision, V::Error> {
    let Some(by) = caller.copied() else {
        return Ok(Decision::refused(step.place, Refusal::CallerUnknown));
    };
    if let Some(known) = valid_approval(view, step, payment, entry)?
        && known.by.name() == by.name()
    {
        return Ok(Decision::replayed(known.place, done()));
    }

    let record = view.get::<ClerkRecord>(payment)?;
    let mut record = record.unwrap_or_else(|| ClerkRecord::empty(payment.clone()));
    if let Some(latest) = &record.approval
        && read_index.is_some_and(|index| index < latest.place.log_index)
    {
        return Ok(Decision::refused(step.place, Refusal::AttemptStale));
    }

    record.approval = Some(Approval { entry: entry.clone(), by, place: step.place, at: step.now });
    Ok(Decision::done(step.place, done(), vec![Change::ClerkRecord(Box::new(record))]))
}

/// Returns the `decision` for `action` unchanged, or a refusal if the action needs a second
/// clerk's approval and has none.
pub(in crate::commands) fn require<V: LedgerView>(
    view: &V,
    step: Step,
    caller: &Caller,
    action: &Action,
    decision: Decision,
) -> Result<Decision, V::Error> {
    let takes_effect = !decision.changes.is_empty();
    let is_clerk = matches!(caller.role, Role::Clerk | Role::Admin);
    if !takes_effect || !is_clerk {
        return Ok(decision);
    }
    let Some((payment, entry)) = action.manual_entry() else { return Ok(decision) };
    let policy = view.totals()?.payouts.policy;
    let Some(threshold) = policy.second_clerk_above else { return Ok(decision) };
    let amount = amount_at_stake(view, step, payment, &entry, &decision.reply.outcome)?;
    // An amount that equals the threshold needs no approval.
    if amount <= threshold {
        return Ok(decision);
    }
    let approval = valid_approval(view, step, payment, &entry)?;
    if approval.is_some_and(|approval| approval.by.name() != caller.name()) {
        return Ok(decision);
    }
    Ok(Decision::refused(step.place, Refusal::ApprovalRequired))
}

fn valid_approval<V: LedgerView>(
    view: &V,
    step: Step,
    payment: &PaymentName,
    entry: &ManualEntry,
) -> Result<Option<Approval>, V::Error> {
    let approval = view.approval(payment)?;
    Ok(approval.filter(|approval| approval.entry == *entry && approval.is_valid_at(step.now)))
}

/// Returns the amount to compare with the threshold. A reversal is added to the payment's earlier
/// reversals, and a failed transfer to its earlier failures. So a clerk cannot avoid the approval
/// by splitting a large entry.
fn amount_at_stake<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    entry: &ManualEntry,
    outcome: &Outcome,
) -> Result<Rupiah, V::Error> {
    let payment = find_payment(view, step, name)?;
    if let Outcome::PaymentReversed(reversed) = outcome {
        let earlier = payment.as_ref().map_or(Rupiah::ZERO, Payment::reversed);
        return Ok(earlier.plus(reversed.reversal.amount));
    }
    if let Outcome::EntryCorrected(correction) = outcome {
        return Ok(correction.amount);
    }
    if let Outcome::Refund(outcome) = outcome
        && let RefundOutcome::TransferFailed(failed) = &**outcome
        && failed.failure.amount > Rupiah::ZERO
    {
        let failures = payment.iter().flat_map(|payment| &payment.failures);
        let earlier: Rupiah = failures.map(|failure| failure.amount).sum();
        return Ok(earlier.plus(failed.failure.amount));
    }
    match entry {
        ManualEntry::Payment { amount, .. } | ManualEntry::Settlement { amount, .. } => Ok(*amount),
        ManualEntry::AbandonedAttempt { .. } => {
            let Some(payment) = payment else { return Ok(Rupiah::ZERO) };
            let refund = view.get::<Refund>(&payment.name)?;
            // An attempt may outlive the settlement, so the amount counts even if it is paid.
            Ok(refund.map_or(Rupiah::ZERO, |refund| refund.amount))
        }
        // The outcome names no amount, so the whole payment is at stake. For example, a failed
        // transfer that returns no money still ends a dispute, or blocks a transfer of any amount.
        ManualEntry::FailedTransfer { .. }
        | ManualEntry::Reversal { .. }
        | ManualEntry::Correction { .. } => {
            Ok(payment.map_or(Rupiah::ZERO, |payment| payment.amount))
        }
    }
}
