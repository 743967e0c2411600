//! `Approve`, and the rule that a large manual entry needs another clerk's approval.
//!
//! The rule applies to an entry that would otherwise take effect, so a repeat still gets its first
//! result and an invalid entry its own refusal.

use super::done;
use crate::caller::{Caller, Role};
use crate::command::Command;
use crate::commands::{Step, find_payment};
use crate::decision::{Change, Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::names::{PaymentName, Rupiah};
use crate::payment::Payment;
use crate::refund::approval::{Approval, ManualEntry};
use crate::refund::command::RefundOutcome;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    caller: Option<&Caller>,
    payment: &PaymentName,
    entry: &ManualEntry,
) -> Result<Decision, V::Error> {
    let Some(by) = caller.copied() else {
        return Ok(Decision::refused(step.place, Refusal::CallerUnknown));
    };
    let is_same = |known: &Approval| {
        known.entry == *entry && known.by.name() == by.name() && known.is_valid_at(step.now)
    };
    if let Some(known) = view.approval(payment)?.filter(is_same) {
        return Ok(Decision::replayed(known.place, done()));
    }
    let approval = Approval {
        payment: payment.clone(),
        entry: entry.clone(),
        by,
        place: step.place,
        at: step.now,
    };
    Ok(Decision::done(step.place, done(), vec![Change::Approval(Box::new(approval))]))
}

/// Returns `decision`, which is that of `command`, unless it lacks an approval.
pub(in crate::commands) fn require<V: LedgerView>(
    view: &V,
    step: Step,
    caller: &Caller,
    command: &Command,
    decision: Decision,
) -> Result<Decision, V::Error> {
    if decision.changes.is_empty() || !matches!(caller.role, Role::Clerk | Role::Admin) {
        return Ok(decision);
    }
    let Some((payment, entry)) = command.manual_entry() else { return Ok(decision) };
    let Some(threshold) = view.totals()?.payouts.policy.second_clerk_above else {
        return Ok(decision);
    };
    // The threshold itself needs no approval.
    if amount_of(view, step, payment, &entry, &decision.reply.outcome)? <= threshold {
        return Ok(decision);
    }
    let approves = |it: Approval| {
        it.entry == entry && it.by.name() != caller.name() && it.is_valid_at(step.now)
    };
    let is_approved = view.approval(payment)?.is_some_and(approves);
    Ok(if is_approved {
        decision
    } else {
        Decision::refused(step.place, Refusal::ApprovalRequired)
    })
}

fn amount_of<V: LedgerView>(
    view: &V,
    step: Step,
    name: &PaymentName,
    entry: &ManualEntry,
    outcome: &Outcome,
) -> Result<Rupiah, V::Error> {
    let payment = find_payment(view, step, name)?;
    let of_payment = |amount: fn(&Payment) -> Rupiah| payment.as_ref().map_or(Rupiah::ZERO, amount);
    // Sums count, or a large entry could be made in parts, or a small one again and again.
    if let Outcome::PaymentReversed(reversed) = outcome {
        return Ok(of_payment(Payment::reversed).plus(reversed.reversal.amount));
    }
    if let ManualEntry::Payment { amount, .. } | ManualEntry::Settlement { amount, .. } = entry {
        return Ok(*amount);
    }
    let is_failed_transfer = matches!(entry, ManualEntry::FailedTransfer { .. });
    Ok(match outcome {
        Outcome::EntryCorrected(correction) => correction.amount,
        Outcome::Refund(outcome) if is_failed_transfer => match &**outcome {
            RefundOutcome::TransferFailed(failed) if failed.failure.amount > Rupiah::ZERO => {
                let earlier = payment.iter().flat_map(|payment| &payment.failures);
                earlier.fold(failed.failure.amount, |sum, failure| sum.plus(failure.amount))
            }
            // It ends a dispute, or blocks a transfer of any amount.
            RefundOutcome::Done | RefundOutcome::TransferFailed(_) => {
                of_payment(|payment| payment.amount)
            }
        },
        Outcome::SeriesOpened
        | Outcome::OrderPlaced { .. }
        | Outcome::PaymentRecorded(_)
        | Outcome::OrderCancelled
        | Outcome::OrderVoided { .. }
        | Outcome::DocumentStamped { .. }
        | Outcome::RefundSettled
        | Outcome::PolicySet
        | Outcome::OrdersExpired { .. }
        | Outcome::RestoreRecorded
        | Outcome::SerialsSkipped(_)
        | Outcome::SerialKeyRotated
        | Outcome::Refused(_)
        | Outcome::PaymentReversed(_)
        | Outcome::StampedFromAccount { .. }
        | Outcome::Recovery(_)
        | Outcome::Refund(_)
        | Outcome::SealRecorded { .. }
        | Outcome::PortalUpdated => {
            let refund =
                payment.as_ref().map(|payment| view.refund(&payment.name)).transpose()?.flatten();
            refund.map_or(Rupiah::ZERO, |refund| refund.amount)
        }
    })
}
