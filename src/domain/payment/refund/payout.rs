//! The progress of paying one refund: the attempts at a gateway, and a clerk's claim.
//!
//! An attempt is committed before its request is sent, and stays open until the gateway's books
//! show how it ended. While it is open, no other attempt starts and nobody settles by hand.

use super::obstacle::{Obstacle, Remedy};
use super::settlement::Settlement;
use crate::caller::Caller;
use crate::limits;
use crate::names::{LedgerTime, Place, Rupiah, SettlementReference};

/// Its default is that of a refund which nobody has tried to pay.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Payout {
    /// The latest attempt.
    pub attempt: Option<Attempt>,
    pub claim: Option<Claim>,
    /// Why the last try did not pay it. Only an obstacle that [`Obstacle::is_stored`].
    pub obstacle: Option<Obstacle>,
    /// Attempts that the gateway accepted and then failed, since a clerk last asked for a retry.
    pub failures: u32,
    /// Payout links that may exist. Their keys cannot be used again.
    pub links: u32,
    /// A clerk has asked for it to be paid automatically, even if its order is unknown.
    pub is_released: bool,
    /// Money that was paid out for it has come back.
    pub has_bounced: bool,
    /// Counts the entries that changed what is owed or paid, other than by paying it.
    pub revisions: u32,
    /// Settlements that paid only a part of it. They are included in the refund's `returned`.
    pub parts: Vec<PaidPart>,
}

impl Payout {
    #[must_use]
    pub fn open_attempt(&self) -> Option<&Attempt> {
        self.attempt.as_ref().filter(|attempt| attempt.state == AttemptState::Open)
    }

    /// The number of the latest attempt, or 0.
    #[must_use]
    pub fn attempts(&self) -> u32 {
        self.attempt.as_ref().map_or(0, |attempt| attempt.number)
    }

    /// Ends the open attempt, if there is one.
    pub(crate) fn end_attempt(&mut self, state: AttemptState) {
        let Some(attempt) =
            self.attempt.as_mut().filter(|attempt| attempt.state == AttemptState::Open)
        else {
            return;
        };
        attempt.state = state;
        // A key that the gateway never saw is used again. So a restored ledger cannot find an
        // unused key below one that its lost history has paid.
        if let Channel::Link(link) = attempt.channel
            && (attempt.reference.is_some() || state != AttemptState::Failed)
        {
            self.links = self.links.max(link);
        }
    }

    /// Ends the open attempt as failed. Its `reference` shows whether the gateway had accepted it.
    pub(crate) fn fail_attempt(&mut self, obstacle: Obstacle) {
        self.end_attempt(AttemptState::Failed);
        let Some(attempt) = &self.attempt else { return };
        self.failures += u32::from(attempt.reference.is_some());
        self.obstacle = match (obstacle.remedy(), attempt.channel) {
            (Remedy::Retry | Remedy::Destination, Channel::Link(_))
                if self.failures >= 2 * limits::REFUND_FAILURES_MAX =>
            {
                Some(Obstacle::PayoutBounced)
            }
            // The refund API has not become able to pay it.
            (Remedy::Retry, Channel::Link(_)) if attempt.reference.is_none() => {
                self.obstacle.or(Some(Obstacle::LinkFailed))
            }
            (Remedy::Retry, Channel::Link(_)) => Some(Obstacle::LinkFailed),
            (Remedy::Retry, Channel::Refund) if self.failures >= limits::REFUND_FAILURES_MAX => {
                Some(Obstacle::TooManyFailures)
            }
            _ => Some(obstacle),
        };
    }

    /// Notes that the refund is due again after the transfer with this reference failed.
    pub(crate) fn note_bounce(&mut self, reference: &SettlementReference, was_payout: bool) {
        self.has_bounced |= was_payout;
        let is_its = |attempt: &&mut Attempt| attempt.reference.as_ref() == Some(reference);
        if let Some(attempt) = self.attempt.as_mut().filter(is_its) {
            attempt.state = AttemptState::Open;
            self.fail_attempt(Obstacle::TransferFailed);
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// From 1, ascending within its refund.
    pub number: u32,
    pub channel: Channel,
    pub amount: Rupiah,
    pub state: AttemptState,
    pub started: Place,
    pub started_at: LedgerTime,
    /// How often its request may have been sent, and when the last time was committed.
    pub sends: u32,
    pub sent_at: LedgerTime,
    /// The gateway's id of the transfer, once it has accepted the request.
    pub reference: Option<SettlementReference>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Channel {
    /// The refund API of the payment's own gateway.
    Refund,
    /// The refund's payout link with this number, from 1.
    Link(u32),
}

impl Channel {
    /// The link's number, or 0 for the refund API. This is how it is stored and shown.
    #[must_use]
    pub const fn link(self) -> u32 {
        if let Self::Link(link) = self { link } else { 0 }
    }

    #[must_use]
    pub const fn of_link(link: u32) -> Self {
        if link == 0 { Self::Refund } else { Self::Link(link) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptState {
    Open,
    Paid,
    Failed,
    /// A clerk has stated that the gateway will not pay it.
    Abandoned,
}

impl AttemptState {
    pub const ALL: [Self; 4] = [Self::Open, Self::Paid, Self::Failed, Self::Abandoned];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Paid => "paid",
            Self::Failed => "failed",
            Self::Abandoned => "abandoned",
        }
    }
}

/// A clerk's statement that it is about to pay the refund by hand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// Chosen by the clerk, and shared by the refunds of one payout file.
    pub batch: SettlementReference,
    /// `None` if the cluster does not authenticate its callers.
    pub clerk: Option<Caller>,
    /// What was due at the time.
    pub amount: Rupiah,
    pub place: Place,
    pub at: LedgerTime,
}

impl Claim {
    /// Callers that are not authenticated cannot be told apart.
    pub(crate) fn is_held_by(&self, caller: Option<&Caller>) -> bool {
        self.clerk.as_ref().zip(caller).is_none_or(|(clerk, caller)| clerk.name() == caller.name())
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaidPart {
    pub settlement: Settlement,
    pub amount: Rupiah,
}
