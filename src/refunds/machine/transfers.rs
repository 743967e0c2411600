//! Transitions that bring the ledger up to date with the transfers in a gateway's statement.

use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::key::refund_key;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{Attempt, Channel};
use stampede_domain::{ReversedAmount, Rupiah};

use super::{checks, steps};
use crate::records::Records;
use crate::statement::{Statement, Transfer, TransferState};

/// An attempt number that no attempt has. A payout with this number does not end the open attempt.
pub(super) const NO_ATTEMPT: u32 = 0;

/// Returns a step for the first of our transfers whose state the ledger lacks.
pub(super) fn first_unrecorded(records: &Records, statement: &Statement) -> Option<RefundStep> {
    let in_flight = started_by_open_attempt(records, statement);
    statement.transfers.iter().find_map(|transfer| {
        let has_bounced = transfer.state == TransferState::Failed
            && records.payment.has_reversal(&transfer.reference);
        if has_bounced {
            return Some(RefundStep::FailTransfer { reference: transfer.reference.clone() });
        }

        match records.open_attempt() {
            Some(attempt) if in_flight == Some(transfer) => {
                follow_attempt(records, statement, attempt, transfer)
            }
            _ => adopt(records, statement, transfer),
        }
    })
}

/// Returns the transfer that the open attempt started. If there are several, it prefers a transfer
/// that has not failed.
pub(super) fn started_by_open_attempt<'a>(
    records: &Records,
    statement: &'a Statement,
) -> Option<&'a Transfer> {
    let attempt = records.open_attempt().filter(|attempt| attempt.channel == Channel::Refund)?;
    let key = refund_key(&records.payment.name, attempt.number);
    let belongs_to_attempt = |transfer: &&Transfer| match &attempt.reference {
        Some(gateway_id) if *gateway_id != key => *gateway_id == transfer.reference,
        _ => attempt.number == transfer.number,
    };

    statement
        .transfers
        .iter()
        .filter(belongs_to_attempt)
        .min_by_key(|transfer| transfer.state == TransferState::Failed)
}

/// Records the state of the transfer that the open attempt started.
fn follow_attempt(
    records: &Records,
    statement: &Statement,
    attempt: &Attempt,
    transfer: &Transfer,
) -> Option<RefundStep> {
    debug_assert_eq!(attempt.channel, Channel::Refund, "a link's attempt starts no API transfer");

    let reference = &transfer.reference;
    let end = |obstacle| steps::fail(attempt, obstacle, Some(reference.clone()));
    match (transfer.state, records.payment.failure(reference)) {
        (TransferState::Failed, _) => {
            Some(end(checks::cause_of_refusal(records, statement, transfer.cause)))
        }
        (TransferState::Pending | TransferState::Unrecognised, None) => {
            steps::accept(attempt, reference.clone())
        }
        (TransferState::Paid, None) => Some(payout(records, statement, transfer, attempt.number)),
        // A notification said that the transfer failed, and the status may not show that yet.
        (_, Some(failure)) if records.is_within_lag(failure.at) => None,
        (_, Some(_)) => Some(end(Obstacle::BooksDiffer)),
    }
}

/// Records a transfer whose attempt was abandoned, or was lost in a restore.
fn adopt(records: &Records, statement: &Statement, transfer: &Transfer) -> Option<RefundStep> {
    let has_failed = records.payment.failure(&transfer.reference).is_some();
    if has_failed || recorded_amount(records, statement, transfer).is_some() {
        return None;
    }

    let &Transfer { number, amount, .. } = transfer;
    let key = refund_key(&records.payment.name, number);
    match transfer.state {
        // The ledger has the failure only under our key. Record it under the gateway's id too,
        // because a late notification of success would use that id.
        TransferState::Failed if records.payment.failure(&key).is_some() => {
            Some(RefundStep::FailTransfer { reference: transfer.reference.clone() })
        }
        TransferState::Failed => None,
        TransferState::Pending | TransferState::Unrecognised => {
            steps::reopen(records, number, Channel::Refund, amount, transfer.reference.clone())
        }
        TransferState::Paid if records.open_attempt().is_some() => {
            Some(payout(records, statement, transfer, NO_ATTEMPT))
        }
        TransferState::Paid => Some(payout(records, statement, transfer, number)),
    }
}

/// Returns the step that records a paid transfer. The step states the amount in the same form as
/// the gateway's notification, so the ledger treats whichever comes second as a replay.
fn payout(
    records: &Records,
    statement: &Statement,
    transfer: &Transfer,
    number: u32,
) -> RefundStep {
    debug_assert_eq!(transfer.state, TransferState::Paid, "only a paid transfer is a payout");

    let as_notified = match transfer.total {
        Some(total) => ReversedAmount::Total(total),
        None => ReversedAmount::Part(transfer.amount),
    };
    let amount = recorded_amount(records, statement, transfer).unwrap_or(as_notified);
    let reference = transfer.reference.clone();
    RefundStep::RecordPayout { number, paid: PaidOut::Refund(amount), reference }
}

/// If the ledger already has this transfer as a reversal, returns the amount to state so that the
/// ledger does not count the transfer again.
fn recorded_amount(
    records: &Records,
    statement: &Statement,
    transfer: &Transfer,
) -> Option<ReversedAmount> {
    let mut reversals = records.payment.reversals.iter();
    if let Some(known) = reversals.find(|reversal| reversal.reference == transfer.reference) {
        return Some(ReversedAmount::Part(known.amount));
    }

    // The ledger may have the transfer under another reference, for example from a statement file.
    let total = match transfer.total {
        Some(total) => total,
        None if records.refund.settled.is_some() => statement.returned,
        None => return None,
    };
    let is_covered = total > Rupiah::ZERO && checks::listed_reversals(&records.payment) >= total;
    is_covered.then_some(ReversedAmount::Total(total))
}
