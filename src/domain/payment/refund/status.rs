//! Status of a refund: its state, and who pays it next. It is derived from the records, so that the
//! ledger's rules, the leader and every list agree.

use super::obstacle::{Obstacle, Remedy};
use super::payout::Channel;
use crate::names::LedgerTime;
use crate::payment::Payment;
use crate::refund::policy::Payouts;
use crate::refund::{Refund, RefundReason};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RefundState {
    Due,
    /// Its method cannot be refunded, so the portal has to ask for a payout link.
    NeedsDestination,
    /// An attempt is open, or a clerk has claimed it.
    InFlight,
    Paid,
    /// It is due again, because its payout came back.
    Bounced,
}

impl RefundState {
    /// In the order of the variants.
    pub const ALL: [Self; 5] =
        [Self::Due, Self::NeedsDestination, Self::InFlight, Self::Paid, Self::Bounced];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Due => "due",
            Self::NeedsDestination => "needs_destination",
            Self::InFlight => "in_flight",
            Self::Paid => "paid",
            Self::Bounced => "bounced",
        }
    }
}

/// Who takes the next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Payer {
    /// It is paid, or held.
    Nobody,
    Leader,
    Portal,
    Clerk,
}

impl Payer {
    /// In the order of the variants.
    pub const ALL: [Self; 4] = [Self::Nobody, Self::Leader, Self::Portal, Self::Clerk];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Nobody => "nobody",
            Self::Leader => "automatic",
            Self::Portal => "portal",
            Self::Clerk => "clerk",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RefundStatus {
    pub state: RefundState,
    pub payer: Payer,
    pub obstacle: Option<Obstacle>,
}

impl RefundStatus {
    /// Whether a list of refunds to pay by hand may offer it.
    #[must_use]
    pub fn is_payable_by_hand(&self) -> bool {
        self.payer == Payer::Clerk
            && self.state != RefundState::InFlight
            && !self.obstacle.is_some_and(Obstacle::is_doubt)
    }
}

/// What the status of a refund depends on, besides its own and its payment's record.
#[derive(Debug, Clone, Copy)]
pub struct RefundContext {
    pub payouts: Payouts,
    pub is_recovery_open: bool,
    pub now: LedgerTime,
}

impl RefundContext {
    #[must_use]
    pub fn status(&self, refund: &Refund, payment: &Payment) -> RefundStatus {
        let status = self.status_without_dry_run(refund, payment);
        if !self.payouts.policy.is_dry_run {
            return RefundStatus {
                obstacle: status.obstacle.filter(|it| *it != Obstacle::DryRun),
                ..status
            };
        }
        match (status.state, status.payer) {
            (RefundState::InFlight, _) | (_, Payer::Nobody) => status,
            _ => RefundStatus { state: waiting_state(refund), payer: Payer::Clerk, ..status },
        }
    }

    /// The status that the refund would have if the dry run ended now.
    #[must_use]
    pub fn status_without_dry_run(&self, refund: &Refund, payment: &Payment) -> RefundStatus {
        let (state, (payer, obstacle)) = if refund.settled.is_some() {
            (RefundState::Paid, (Payer::Nobody, None))
        } else if let Some(attempt) = refund.payout.open_attempt() {
            // Only the portal has the address with which a link's request can be repeated.
            let is_unanswered_link =
                attempt.channel != Channel::Refund && attempt.reference.is_none();
            (
                RefundState::InFlight,
                (if is_unanswered_link { Payer::Portal } else { Payer::Leader }, None),
            )
        } else if refund.payout.claim.is_some() {
            (RefundState::InFlight, (Payer::Clerk, Some(Obstacle::Claimed)))
        } else {
            let next = self.next_payer(refund, payment);
            (
                if next.0 == Payer::Portal {
                    RefundState::NeedsDestination
                } else {
                    waiting_state(refund)
                },
                next,
            )
        };
        RefundStatus { state, payer, obstacle }
    }

    /// Returns why nobody may send money for this payment now.
    pub fn hold(&self, payment: &Payment) -> Option<Obstacle> {
        self.is_recovery_open
            .then_some(Obstacle::RecoveryOpen)
            .or(payment.is_disputed().then_some(Obstacle::Disputed))
    }

    /// Whether another attempt of `refund` would exceed today's cap. Reaching it is allowed.
    pub(crate) fn exceeds_cap(&self, refund: &Refund) -> bool {
        self.payouts.spent_on(self.now).plus(refund.amount) > self.payouts.policy.daily_cap
    }

    fn next_payer(&self, refund: &Refund, payment: &Payment) -> (Payer, Option<Obstacle>) {
        let policy = &self.payouts.policy;
        let stored = refund.payout.obstacle;
        // No portal knows the buyer of an unknown order.
        let has_order = refund.reason != RefundReason::OrderUnknown;
        if let Some(hold) = self.hold(payment) {
            return (Payer::Nobody, Some(hold));
        }
        match stored.map(Obstacle::remedy) {
            Some(Remedy::Clerk) => (Payer::Clerk, stored),
            _ if !policy.covers(&refund.payment.gateway) => {
                (Payer::Clerk, Some(Obstacle::AutomaticOff))
            }
            _ if !has_order && !refund.payout.is_released => {
                (Payer::Clerk, Some(Obstacle::OrderUnknown))
            }
            _ if refund.amount > policy.daily_cap => (Payer::Clerk, Some(Obstacle::AboveDailyCap)),
            Some(Remedy::Destination) if policy.payout_links && has_order => {
                (Payer::Portal, stored)
            }
            Some(Remedy::Destination) => (Payer::Clerk, stored),
            _ if self.exceeds_cap(refund) => (Payer::Leader, Some(Obstacle::DailyCapReached)),
            _ => (Payer::Leader, stored),
        }
    }
}

const fn waiting_state(refund: &Refund) -> RefundState {
    if refund.payout.has_bounced { RefundState::Bounced } else { RefundState::Due }
}
