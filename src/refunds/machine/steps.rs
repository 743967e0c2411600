//! The ledger's steps that the machine proposes.

use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::{Attempt, AttemptNote, AttemptState, Channel};
use stampede_domain::{Rupiah, SettlementReference};

use crate::records::{Phase, Records};
use crate::statement::Statement;

/// One request that moves money.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Request {
    /// The number of its attempt.
    pub(crate) number: u32,
    /// How many requests the attempt has made, including this one.
    pub(crate) sends: u32,
    pub(crate) channel: Channel,
    pub(crate) amount: Rupiah,
}

impl Request {
    /// Returns the first request of a new attempt. The attempt's number is higher than any that the
    /// ledger or the gateway knows, so its key is unused.
    pub(super) fn first(records: &Records, statement: &Statement, channel: Channel) -> Self {
        debug_assert!(records.open_attempt().is_none(), "a refund has one open attempt at a time");
        debug_assert!(
            statement.received == Some(records.payment.amount),
            "only money that the gateway has received is returned"
        );

        let at_gateway = statement.transfers.iter().map(|transfer| transfer.number);
        let highest = at_gateway.fold(records.refund.payout.attempts(), u32::max);
        Self { number: highest.saturating_add(1), sends: 1, channel, amount: records.refund.amount }
    }

    pub(super) const fn repeat(attempt: &Attempt) -> Self {
        debug_assert!(matches!(attempt.state, AttemptState::Open), "only an open attempt resends");

        let &Attempt { number, channel, amount, .. } = attempt;
        Self { number, sends: attempt.sends.saturating_add(1), channel, amount }
    }

    pub(crate) const fn is_repeat(self) -> bool {
        self.sends > 1
    }

    /// The step that has to be committed before the request is sent.
    pub(crate) const fn permitting_step(self) -> RefundStep {
        let Self { number, sends, channel, amount } = self;
        if self.is_repeat() {
            RefundStep::Resend { number, sends: sends - 1 }
        } else {
            RefundStep::Start { number, channel, amount }
        }
    }

    pub(crate) const fn accept(self, reference: SettlementReference) -> RefundStep {
        let Self { number, channel, amount, .. } = self;
        RefundStep::Accept { number, channel, amount, reference }
    }

    pub(crate) const fn fail(
        self,
        obstacle: Obstacle,
        reference: Option<SettlementReference>,
    ) -> RefundStep {
        RefundStep::Fail { number: self.number, sends: self.sends, obstacle, reference }
    }

    pub(crate) const fn note(self, note: AttemptNote) -> RefundStep {
        RefundStep::Note { number: self.number, note }
    }

    const fn latest(attempt: &Attempt) -> Self {
        let &Attempt { number, sends, channel, amount, .. } = attempt;
        Self { number, sends, channel, amount }
    }
}

/// Ends an attempt that moved no money. `transfer` is the gateway's id of its failed transfer.
pub(super) fn fail(
    attempt: &Attempt,
    obstacle: Obstacle,
    transfer: Option<SettlementReference>,
) -> RefundStep {
    debug_assert!(attempt.state == AttemptState::Open, "only an open attempt fails");

    // The step must name the reference that the ledger stored. After the answer "duplicate", that
    // reference is our own key rather than the gateway's id.
    let reference = attempt.reference.clone().or(transfer);
    Request::latest(attempt).fail(obstacle, reference)
}

/// Returns `None` if the attempt is already accepted.
pub(super) fn accept(attempt: &Attempt, reference: SettlementReference) -> Option<RefundStep> {
    debug_assert!(attempt.state == AttemptState::Open, "only an open attempt is accepted");

    attempt.reference.is_none().then(|| Request::latest(attempt).accept(reference))
}

/// Opens an attempt for a transfer that the gateway is paying while the ledger has no open attempt.
/// Either a clerk abandoned the original attempt, or a restore lost it.
pub(super) fn reopen(
    records: &Records,
    number: u32,
    channel: Channel,
    amount: Rupiah,
    reference: SettlementReference,
) -> Option<RefundStep> {
    let Phase::Due = records.phase() else { return None };

    let was_given_up = records.latest_attempt().is_some_and(|latest| {
        latest.number == number && latest.channel == channel && latest.state != AttemptState::Paid
    });
    let next = records.refund.payout.attempts().saturating_add(1);
    let number = if was_given_up { number } else { number.max(next) };
    Some(RefundStep::Accept { number, channel, amount, reference })
}

/// Returns the step that shows why the refund waits, unless it would change nothing.
pub(crate) fn explain(records: &Records, obstacle: Obstacle) -> Option<RefundStep> {
    match records.phase() {
        Phase::Due => defer(records, obstacle),
        Phase::Sent(_) | Phase::Accepted | Phase::Link(_) => note_obstacle(records, Some(obstacle)),
        Phase::Paid => None,
    }
}

fn defer(records: &Records, obstacle: Obstacle) -> Option<RefundStep> {
    debug_assert!(records.open_attempt().is_none(), "a refund in flight is not deferred");

    let payout = &records.refund.payout;
    // Once an obstacle has handed the refund to a portal or a clerk, do not replace it by an
    // obstacle that the leader retries. That would take the refund back from them.
    let is_handed_over = payout.obstacle.is_some_and(|stored| stored.remedy() != Remedy::Retry);
    if payout.obstacle == Some(obstacle) || (is_handed_over && obstacle.remedy() == Remedy::Retry) {
        return None;
    }

    Some(RefundStep::Defer { attempts: payout.attempts(), obstacle })
}

/// Sets or clears the obstacle of the open attempt, unless that would change nothing.
pub(super) fn note_obstacle(records: &Records, obstacle: Option<Obstacle>) -> Option<RefundStep> {
    if records.refund.payout.notes.obstacle == obstacle {
        return None;
    }

    Some(Request::latest(records.open_attempt()?).note(AttemptNote::Obstacle(obstacle)))
}
