//! Transitions of a refund that goes by payout link.
//!
//! A claimed link has two ids: its own, and the id of its disbursement. The ledger keeps the id
//! that an `Accept` step committed first, so one payout is never recorded under both.

use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::{Attempt, Channel};

use super::steps::{self, Request};
use super::transfers::{self, NO_ATTEMPT};
use super::{Action, Shown, await_transfer, checks, stay_in_doubt};
use crate::records::Records;
use crate::statement::TransferState;
use crate::xendit::Link;

/// Chooses the action when a portal asks for a link, after the payment was looked up. If an attempt
/// is open, its request for a link got no answer, and is repeated.
pub(crate) fn when_requested(records: &Records, shown: Shown<'_>) -> Action {
    if let Ok(statement) = shown
        && let Some(step) = transfers::first_unrecorded(records, statement)
    {
        return Action::Record(step);
    }

    let statement = match checks::rule_out_doubts(records, shown) {
        Ok(statement) => statement,
        Err(doubt) => return Action::Explain(doubt),
    };

    let next_link = Channel::Link(records.refund.payout.links.saturating_add(1));
    Action::Send(match records.open_attempt() {
        Some(attempt) => Request::repeat(attempt),
        None => Request::first(records, statement, next_link),
    })
}

/// Returns the step that shows why Xendit refused to make a link. `records` are from before the
/// request.
pub(crate) fn after_refusal(
    records: &Records,
    request: Request,
    refusal: Obstacle,
) -> Option<RefundStep> {
    let is_temporary = refusal.remedy() == Remedy::Retry;
    let cause = match refusal {
        Obstacle::LowBalance => Obstacle::LinkLowBalance,
        _ if is_temporary => Obstacle::LinkCallFailed,
        _ if refusal.is_doubt() => refusal,
        _ => Obstacle::LinkRejected,
    };

    if !request.is_repeat() {
        return Some(request.fail(cause, None));
    }

    // The attempt stays open, because an earlier request may have made the link. If Xendit has said
    // so, that matters more than this refusal.
    if records.refund.payout.notes.obstacle == Some(Obstacle::DuplicateRequest) {
        return None;
    }
    steps::explain(records, if is_temporary { cause } else { Obstacle::OutcomeUnknown })
}

/// Chooses the action when Xendit does not show the open link. The link may still exist, because
/// Xendit finds an unclaimed link only by its id, which the ledger may lack.
pub(crate) fn when_not_shown(records: &Records, attempt: &Attempt) -> Action {
    debug_assert!(attempt.channel != Channel::Refund, "the attempt pays by link");

    let settings = records.settings;
    let shows_within = match attempt.reference {
        Some(_) => settings.request_timeout + settings.status_lag,
        None => settings.request_timeout,
    };

    if records.time_since(attempt.sent_at) < shows_within {
        return Action::Wait;
    }
    stay_in_doubt(records)
}

/// Chooses the action when Xendit shows one of the refund's links. Returns `Wait` if the ledger
/// already agrees with Xendit.
pub(crate) fn when_shown(records: &Records, link: &Link) -> Action {
    let channel = Channel::Link(link.number);
    let latest = records.latest_attempt().filter(|attempt| attempt.channel == channel);
    let known_id = latest.and_then(|attempt| attempt.reference.as_ref());
    if known_id.is_some_and(|id| *id != link.reference) {
        return Action::Wait;
    }

    if link.state == TransferState::Failed && is_recorded_as_paid(records, link) {
        return Action::Record(RefundStep::FailTransfer { reference: link.reference.clone() });
    }

    match records.open_attempt() {
        Some(attempt) if attempt.channel == channel => follow_attempt(records, attempt, link),
        _ => adopt(records, link, latest.map_or(NO_ATTEMPT, |attempt| attempt.number)),
    }
}

/// Records the state of the open attempt's link.
fn follow_attempt(records: &Records, attempt: &Attempt, link: &Link) -> Action {
    debug_assert_eq!(attempt.channel, Channel::Link(link.number), "the link is the attempt's");
    debug_assert!(
        attempt.reference.as_ref().is_none_or(|id| *id == link.reference),
        "a link is recorded under only one of its ids"
    );

    let reference = &link.reference;
    let end = |cause| Action::Record(steps::fail(attempt, cause, Some(reference.clone())));
    if link.state == TransferState::Failed {
        return end(Obstacle::TransferFailed);
    }

    let is_paid = link.state == TransferState::Paid;
    if let Some(failure) = records.payment.failure(reference) {
        if records.is_within_lag(failure.at) {
            return Action::Wait;
        }
        return if is_paid { end(Obstacle::BooksDiffer) } else { stay_in_doubt(records) };
    }

    if let Some(step) = steps::accept(attempt, reference.clone()) {
        return Action::Record(step);
    }
    if is_paid { payout(link, attempt.number) } else { await_transfer(records, link.state) }
}

/// Records the state of a link that has no open attempt. Either the attempt has ended, or a restore
/// lost it.
fn adopt(records: &Records, link: &Link, attempt_number: u32) -> Action {
    let reference = link.reference.clone();
    let failure = records.payment.failure(&reference);
    let was_paid = records.payment.paid_links.contains(&reference);

    match (link.state, failure) {
        (TransferState::Failed, Some(_)) => Action::Wait,
        (TransferState::Failed, None) => Action::Record(RefundStep::FailTransfer { reference }),
        _ if is_recorded_as_paid(records, link) => Action::Wait,
        (_, Some(failure)) if records.is_within_lag(failure.at) => {
            Action::Explain(Obstacle::StatusLagging)
        }
        // A clerk has undone the payout, but Xendit does not say that the money came back.
        _ if failure.is_some() || was_paid => Action::Explain(Obstacle::BooksDiffer),
        // Prefer to open an attempt, because it stores the link's number with this id. Matching a
        // row of a payout file needs both.
        (state, _) => {
            let channel = Channel::Link(link.number);
            match steps::reopen(records, attempt_number, channel, link.amount, reference) {
                Some(step) => Action::Record(step),
                None if state == TransferState::Paid => payout(link, NO_ATTEMPT),
                None => Action::Explain(Obstacle::BooksDiffer),
            }
        }
    }
}

fn is_recorded_as_paid(records: &Records, link: &Link) -> bool {
    let payouts = records.refund.payouts_by_hand(&records.payment);
    let is_settlement = payouts.iter().any(|part| part.settlement.reference == link.reference);
    is_settlement || records.payment.has_reversal(&link.reference)
}

fn payout(link: &Link, number: u32) -> Action {
    debug_assert_eq!(link.state, TransferState::Paid, "only a paid link is a payout");

    let paid = PaidOut::Link(link.number, link.amount);
    Action::Record(RefundStep::RecordPayout { number, paid, reference: link.reference.clone() })
}
