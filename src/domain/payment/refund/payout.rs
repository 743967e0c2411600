//! The progress of paying one refund: the attempts at a gateway, and a clerk's claim.
//!
//! An attempt is committed before its request is sent, and stays open until the gateway's books
//! show how it ended. While it is open, no other attempt starts and nobody settles by hand.

use strum::{EnumString, IntoStaticStr};

use super::obstacle::{Obstacle, Remedy};
use super::settlement::Settlement;
use crate::caller::Caller;
use crate::legacy::Rules;
use crate::limits;
use crate::names::{LedgerTime, Place, Rupiah, SettlementReference};

/// The batch that parks a refund. The refund stays owed, but no alert or report waits for it.
pub const UNREACHABLE_BATCH: &str = "unreachable";

/// The progress of paying one refund. In the default value, nobody has tried to pay it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Payout {
    /// The latest attempt.
    pub attempt: Option<Attempt>,
    pub claim: Option<Claim>,
    /// Why the last try did not pay the refund. It always satisfies [`Obstacle::is_stored`].
    pub obstacle: Option<Obstacle>,
    /// Attempts that the gateway accepted and then failed, since a clerk last asked for a retry.
    /// From feature level 3, this leaves out refunds that failed for a temporary cause.
    pub failures: u32,
    /// The number of payout links that may exist at the gateway. Their keys cannot be used again.
    pub links: u32,
    /// A clerk has asked for the refund to be paid automatically, even if its order is unknown.
    pub is_released: bool,
    /// Money that was paid out for the refund has come back.
    pub has_bounced: bool,
    /// Counts the entries that reopened or raised the refund, settled a part of it, or replaced its
    /// settlement.
    pub revisions: u32,
    /// Settlements that paid only a part of the refund. The refund's `returned` includes them.
    pub parts: Vec<PaidPart>,
    /// Notes on the open attempt. They are empty if no attempt is open.
    pub notes: AttemptNotes,
    /// A clerk has checked the order's payments up to this position, and found the refund owed.
    pub checked: Option<Place>,
    /// The log index of the latest step that changed the claim, the attempt or the obstacle. It is
    /// 0 below feature level 5.
    pub step_index: u64,
}

impl Payout {
    #[must_use]
    pub fn open_attempt(&self) -> Option<&Attempt> {
        self.attempt.as_ref().filter(|attempt| attempt.state == AttemptState::Open)
    }

    /// Whether a clerk has set the refund aside, because nobody can pay it for now.
    #[must_use]
    pub fn is_parked(&self) -> bool {
        self.claim.as_ref().is_some_and(|claim| claim.batch.as_str() == UNREACHABLE_BATCH)
    }

    /// The stored obstacle, if it is a doubt that only a clerk can end.
    pub(crate) fn doubt_for_clerk(&self) -> Option<Obstacle> {
        self.obstacle.filter(|it| it.is_doubt() && it.remedy() == Remedy::Clerk)
    }

    /// Leaves the next payout to a clerk, after one that was undone. That resolves no doubt.
    pub(crate) fn leave_to_clerk(&mut self, rules: Rules) {
        if self.doubt_for_clerk().is_none() || !rules.keeps_doubt_after_bounce() {
            self.obstacle = Some(Obstacle::PayoutBounced);
        }
    }

    /// Notes the position of a step, so that a request which was written before it is refused.
    pub(crate) fn note_step(&mut self, rules: Rules, place: Place) {
        if rules.records_step_positions() {
            self.step_index = place.log_index;
        }
    }

    /// The number of the latest attempt, or 0.
    #[must_use]
    pub fn attempts(&self) -> u32 {
        self.attempt.as_ref().map_or(0, |attempt| attempt.number)
    }

    /// Whether the latest attempt has this number and is in this state.
    pub(crate) fn has_attempt(&self, number: u32, state: AttemptState) -> bool {
        let Some(attempt) = &self.attempt else { return false };
        attempt.number == number && attempt.state == state
    }

    /// Whether the open attempt is known to have started the transfer with this reference.
    pub(crate) fn awaits(&self, reference: &SettlementReference) -> bool {
        self.open_attempt().is_some_and(|attempt| attempt.has_reference(reference))
    }

    /// Ends the open attempt, if there is one.
    pub(crate) fn end_attempt(&mut self, state: AttemptState) {
        let Some(attempt) = &mut self.attempt else { return };
        if attempt.state != AttemptState::Open {
            return;
        }
        attempt.state = state;
        self.notes = AttemptNotes::default();
        // If the gateway never saw this link's key, the next link reuses the key. The used keys
        // thus have no gaps. A restored cluster relies on that: it looks for the links of its lost
        // history in order, and stops at the first unused key.
        let is_key_unused = state == AttemptState::Failed && attempt.reference.is_none();
        if !is_key_unused {
            self.links = self.links.max(attempt.channel.link());
        }
    }

    /// Ends the open attempt as failed. Its `reference` shows whether the gateway had accepted it.
    pub(crate) fn fail_attempt(&mut self, rules: Rules, cause: Obstacle) {
        self.end_attempt(AttemptState::Failed);
        let Some(attempt) = &self.attempt else { return };
        let was_accepted = attempt.reference.is_some();
        // A failure with a temporary cause is not counted, because the gateway's refund window
        // already limits how long it is retried.
        let is_temporary = matches!(cause, Obstacle::LowBalance | Obstacle::TemporarilyRefused);
        let is_refund_api = attempt.channel == Channel::Refund;
        let is_exempt = rules.exempts_temporary_failures() && is_refund_api && is_temporary;
        if was_accepted && !is_exempt {
            self.failures += 1;
        }
        let obstacle = match attempt.channel {
            Channel::Refund => self.obstacle_after_refund(cause),
            Channel::Link(_) => self.obstacle_after_link(cause, was_accepted),
        };
        self.obstacle = Some(obstacle);
    }

    fn obstacle_after_refund(&self, cause: Obstacle) -> Obstacle {
        let is_exhausted = self.failures >= limits::REFUND_FAILURES_MAX;
        if is_exhausted && cause.remedy() == Remedy::Retry {
            return Obstacle::TooManyFailures;
        }
        cause
    }

    fn obstacle_after_link(&self, cause: Obstacle, was_accepted: bool) -> Obstacle {
        // The limit is doubled, because attempts at the refund API may have failed
        // `REFUND_FAILURES_MAX` times before the first link.
        let is_exhausted = self.failures >= 2 * limits::REFUND_FAILURES_MAX;
        match cause.remedy() {
            Remedy::Retry | Remedy::Destination if is_exhausted => Obstacle::PayoutBounced,
            Remedy::Retry if was_accepted => Obstacle::LinkFailed,
            // Keep the earlier obstacle, which says why the refund API cannot pay this refund.
            Remedy::Retry => self.obstacle.unwrap_or(Obstacle::LinkFailed),
            Remedy::Destination | Remedy::Clerk | Remedy::Derived => cause,
        }
    }

    /// Fails the latest attempt if it started this transfer, even if it has ended as paid.
    pub(crate) fn fail_transfer(&mut self, rules: Rules, reference: &SettlementReference) {
        let Some(attempt) = &mut self.attempt else { return };
        if attempt.has_reference(reference) {
            attempt.state = AttemptState::Open;
            self.fail_attempt(rules, Obstacle::TransferFailed);
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// Attempts of one refund have ascending numbers, starting at 1.
    pub number: u32,
    pub channel: Channel,
    pub amount: Rupiah,
    pub state: AttemptState,
    pub started: Place,
    pub started_at: LedgerTime,
    /// How often the request may have been sent. `sent_at` is when the latest send was committed.
    pub sends: u32,
    pub sent_at: LedgerTime,
    /// The gateway's id of the transfer, once it has accepted the request. It is the attempt's own
    /// key if the gateway has only said that the request is a duplicate.
    pub reference: Option<SettlementReference>,
}

impl Attempt {
    pub(crate) fn has_reference(&self, reference: &SettlementReference) -> bool {
        self.reference.as_ref() == Some(reference)
    }
}

/// Facts about the open attempt that move no money. They need feature level 3.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AttemptNotes {
    /// Why the attempt has not ended. It always satisfies [`Obstacle::is_stored`].
    pub obstacle: Option<Obstacle>,
    /// A keyed digest of the address to which the payout link was sent. Portals never see it.
    pub recipient: Option<u64>,
}

/// A new value for one of the [`AttemptNotes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptNote {
    Obstacle(Option<Obstacle>),
    Recipient(u64),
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
    pub const fn from_link(link: u32) -> Self {
        if link == 0 { Self::Refund } else { Self::Link(link) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr)]
pub enum AttemptState {
    #[strum(serialize = "open")]
    Open,
    #[strum(serialize = "paid")]
    Paid,
    #[strum(serialize = "failed")]
    Failed,
    /// A clerk has stated that the gateway will not pay it.
    #[strum(serialize = "abandoned")]
    Abandoned,
}

impl AttemptState {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A clerk's statement that it is about to pay the refund by hand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// Chosen by the clerk, and shared by the refunds of one payout file.
    pub batch: SettlementReference,
    /// `None` if the cluster does not authenticate its callers.
    pub clerk: Option<Caller>,
    /// The amount that was due when the claim was made.
    pub amount: Rupiah,
    pub place: Place,
    pub at: LedgerTime,
}

impl Claim {
    /// Whether `caller` holds the claim. It is true if either side is not authenticated, because
    /// such callers cannot be told apart.
    pub(crate) fn is_held_by(&self, caller: Option<&Caller>) -> bool {
        let Some(clerk) = &self.clerk else { return true };
        caller.is_none_or(|caller| caller.name() == clerk.name())
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaidPart {
    pub settlement: Settlement,
    pub amount: Rupiah,
}
