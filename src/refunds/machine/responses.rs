//! Transitions on a refund API's response to a request.

use stampede_domain::ReversedAmount;
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::key::refund_key;
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::{AttemptNote, Channel};

use super::checks;
use super::steps::Request;
use crate::records::Records;
use crate::statement::{Sent, Statement, Transfer, TransferState};

/// Returns the steps to commit, in order. `records` and `statement` are from before the request.
pub(crate) fn after_response(
    records: &Records,
    statement: &Statement,
    request: Request,
    response: &Sent<Transfer>,
) -> Vec<RefundStep> {
    debug_assert_eq!(request.channel, Channel::Refund, "the request went to a refund API");

    let keep_open = |cause| request.note(AttemptNote::Obstacle(Some(cause)));
    let mut steps = Vec::new();
    match response {
        // The repeat may have failed because the first request succeeded. Only the gateway's list
        // of refunds can tell.
        Sent::Accepted(Transfer { state: TransferState::Failed, .. }) if request.is_repeat() => {
            steps.push(keep_open(Obstacle::OutcomeUnknown));
        }
        Sent::Accepted(transfer) => steps.push(accepted(records, statement, request, transfer)),
        Sent::Unknown(_) => steps.push(keep_open(Obstacle::OutcomeUnknown)),
        // The gateway has an earlier request with this key, so record the attempt as accepted. The
        // ledger then permits no further request, and the attempt stays open until the earlier
        // request's transfer is found.
        Sent::Duplicate(_) => {
            steps.push(request.accept(refund_key(&records.payment.name, request.number)));
            steps.push(keep_open(Obstacle::DuplicateRequest));
        }
        Sent::Rejected(Obstacle::GatewayRejected, _) if needs_second_opinion(records, request) => {
            steps.push(request.fail(Obstacle::StatusLagging, None));
        }
        Sent::Rejected(refusal, _) if !request.is_repeat() || refuses_every_request(*refusal) => {
            let cause = checks::cause_of_refusal(records, statement, *refusal);
            steps.push(request.fail(cause, None));
        }
        // A refused repeat does not show that the first request failed. The first request may even
        // have caused the refusal.
        Sent::Rejected(refusal, _) if refusal.remedy() == Remedy::Retry => {
            steps.push(keep_open(*refusal));
        }
        Sent::Rejected(..) => steps.push(keep_open(Obstacle::OutcomeUnknown)),
    }
    steps
}

/// Whether a rejection is too early to be believed. Its cause may be a refund from the gateway's
/// dashboard that the status does not show yet, so the leader tries once more after the lag.
fn needs_second_opinion(records: &Records, request: Request) -> bool {
    let can_wait = !records.settings.status_lag.is_zero();
    let has_waited = checks::rejected_attempt(records).is_some()
        && records.refund.payout.obstacle == Some(Obstacle::StatusLagging);
    can_wait && !has_waited && !request.is_repeat()
}

/// Whether the earlier requests of the attempt must have been refused for the same reason.
const fn refuses_every_request(refusal: Obstacle) -> bool {
    matches!(refusal, Obstacle::MethodNotRefundable | Obstacle::PartialNotSupported)
}

fn accepted(
    records: &Records,
    statement: &Statement,
    request: Request,
    transfer: &Transfer,
) -> RefundStep {
    let reference = transfer.reference.clone();
    match transfer.state {
        TransferState::Pending | TransferState::Unrecognised => request.accept(reference),
        TransferState::Paid => {
            let paid = PaidOut::Refund(ReversedAmount::Part(transfer.amount));
            RefundStep::RecordPayout { number: request.number, paid, reference }
        }
        TransferState::Failed => {
            debug_assert!(!request.is_repeat(), "a failed repeat leaves its attempt open");
            let cause = checks::cause_of_refusal(records, statement, transfer.cause);
            request.fail(cause, Some(reference))
        }
    }
}
