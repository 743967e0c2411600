//! State machine of one refund. It chooses the next [`Action`] from the ledger's records and what
//! the gateway says, and does no I/O. `docs/finance/automatic-refunds.md` has its diagram.
//!
//! | event | decided by |
//! |---|---|
//! | The payment was looked up | [`after_look_up`], in this file |
//! | That look-up shows one of our transfers | [`transfers`] |
//! | The refund API has answered a request | [`responses`] |
//! | A payout link was looked up, or is requested | [`links`] |
//!
//! The records must be read before the gateway is asked. The ledger then refuses a step whose
//! records have changed since.

mod checks;
pub(crate) mod links;
pub(crate) mod responses;
pub(crate) mod steps;
mod transfers;

use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{Attempt, Channel};

pub(crate) use self::checks::doubt_about_first_payment;
use self::steps::Request;
use crate::limits;
use crate::records::{Phase, Records};
use crate::statement::{Statement, TransferState};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Action {
    /// Nothing changes.
    Wait,
    /// The refund waits, and shows this cause.
    Explain(Obstacle),
    /// Commits a step that records what the gateway has done.
    Record(RefundStep),
    /// The ledger is asked for a permit, and the request is sent. Only this action moves money.
    Send(Request),
}

/// The result of a look-up: the payment's statement, or the reason why the gateway has none.
pub(crate) type Shown<'a> = Result<&'a Statement, Obstacle>;

/// Chooses the action after a look-up of the payment. `is_overdue` means that the look-up began
/// late enough to show every request of the open attempt.
pub(crate) fn after_look_up(records: &Records, shown: Shown<'_>, is_overdue: bool) -> Action {
    if let Ok(statement) = shown {
        if checks::awaits_its_order(records, statement) {
            return Action::Explain(Obstacle::BooksDiffer);
        }
        if let Some(step) = transfers::first_unrecorded(records, statement) {
            return Action::Record(step);
        }
    }

    if records.context.is_recovery_open {
        return Action::Wait;
    }

    match records.phase() {
        Phase::Due => when_due(records, shown),
        Phase::Sent(attempt) => when_sent(records, attempt, shown, is_overdue),
        Phase::Accepted => when_accepted(records, shown, is_overdue),
        Phase::Link(_) | Phase::Paid => Action::Wait,
    }
}

/// Chooses the action after several look-ups in a row have failed.
pub(crate) fn after_failed_look_ups(records: &Records) -> Action {
    let payout = &records.refund.payout;
    let has_graver_cause = match records.open_attempt() {
        Some(_) => payout.notes.obstacle == Some(Obstacle::DuplicateRequest),
        None => records.context.is_recovery_open || payout.obstacle.is_some_and(Obstacle::is_doubt),
    };
    if has_graver_cause { Action::Wait } else { Action::Explain(Obstacle::LookUpFailing) }
}

fn when_due(records: &Records, shown: Shown<'_>) -> Action {
    debug_assert!(!records.context.is_recovery_open, "no refund starts during a recovery");
    debug_assert!(records.refund.settled.is_none(), "a settled refund is not paid again");

    let statement = match checks::rule_out_doubts(records, shown) {
        Ok(statement) => statement,
        Err(doubt) => return Action::Explain(doubt),
    };

    if let Some(obstacle) = checks::why_api_cannot_pay(records, statement) {
        return Action::Explain(obstacle);
    }
    if records.context.payouts.policy.is_dry_run {
        return Action::Explain(Obstacle::DryRun);
    }
    if checks::is_backing_off(records, statement) {
        return Action::Wait;
    }

    Action::Send(Request::first(records, statement, Channel::Refund))
}

/// Chooses the action for an attempt whose outcome is unknown. The attempt stays open for as long
/// as its request can be repeated, so that every repeat has the same idempotency key.
fn when_sent(records: &Records, attempt: &Attempt, shown: Shown<'_>, is_overdue: bool) -> Action {
    debug_assert!(!records.context.is_recovery_open, "no request is repeated during a recovery");
    debug_assert!(attempt.reference.is_none(), "an accepted request is not repeated");

    let Ok(statement) = shown else { return stay_in_doubt(records) };
    if !is_overdue || transfers::started_by_open_attempt(records, statement).is_some() {
        return stay_in_doubt(records);
    }
    let end = |obstacle| Action::Record(steps::fail(attempt, obstacle, None));

    // The gateway has a later attempt, which a restore lost. End the open attempt, so that the
    // later attempt can be recorded.
    if statement.transfers.iter().any(|transfer| transfer.number > attempt.number) {
        return end(Obstacle::NotReceived);
    }

    match checks::rule_out_doubts(records, shown) {
        Ok(_) => {}
        Err(Obstacle::StatusLagging) => return stay_in_doubt(records),
        Err(doubt) => return end(doubt),
    }

    // An idempotency key is tied to one amount, so a different amount needs a new attempt.
    if records.refund.owed() != attempt.amount {
        return end(Obstacle::NotReceived);
    }
    if records.time_since(attempt.started_at) > limits::REFUND_REPEAT_PERIOD {
        return Action::Explain(Obstacle::OutcomeUnknown);
    }

    Action::Send(Request::repeat(attempt))
}

/// An accepted attempt ends only when the gateway shows its result, or when a clerk abandons it.
fn when_accepted(records: &Records, shown: Shown<'_>, is_overdue: bool) -> Action {
    let listed = shown.ok().and_then(|it| transfers::started_by_open_attempt(records, it));
    let has_obstacle = records.refund.payout.notes.obstacle.is_some();
    if let Some(transfer) = listed {
        await_transfer(records, transfer.state)
    } else if is_overdue || has_obstacle {
        stay_in_doubt(records)
    } else {
        Action::Wait
    }
}

/// Leaves the attempt open, and notes that its outcome is unknown. An obstacle that came from the
/// gateway is more informative, so it is not replaced.
fn stay_in_doubt(records: &Records) -> Action {
    match records.refund.payout.notes.obstacle {
        None | Some(Obstacle::LookUpFailing | Obstacle::StatusUnknown) => {
            Action::Explain(Obstacle::OutcomeUnknown)
        }
        Some(_) => Action::Wait,
    }
}

/// Waits for a transfer that the gateway shows. The open attempt then has no obstacle, unless the
/// transfer's status is not recognised.
fn await_transfer(records: &Records, state: TransferState) -> Action {
    debug_assert!(records.open_attempt().is_some(), "only an open attempt awaits a transfer");

    if state == TransferState::Unrecognised {
        return Action::Explain(Obstacle::StatusUnknown);
    }
    steps::note_obstacle(records, None).map_or(Action::Wait, Action::Record)
}
