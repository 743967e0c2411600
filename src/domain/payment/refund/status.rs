//! Status of a refund: its state, and who pays it next. It is derived from the records, so that the
//! ledger's rules, the leader and every list agree.

use strum::{EnumIter, IntoStaticStr};

use super::obstacle::{Obstacle, Remedy};
use super::payout::{Attempt, Channel};
use crate::names::LedgerTime;
use crate::payment::Payment;
use crate::refund::policy::Payouts;
use crate::refund::{Refund, RefundReason};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum RefundState {
    Due,
    /// The payment method cannot be refunded, so the portal has to ask for a payout link.
    NeedsDestination,
    /// An attempt is open, or a clerk has claimed it.
    InFlight,
    Paid,
    /// It is due again, because its payout came back.
    Bounced,
}

impl RefundState {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Who takes the next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Payer {
    /// The refund is already paid, or is on hold.
    Nobody,
    #[strum(serialize = "automatic")]
    Leader,
    Portal,
    Clerk,
}

impl Payer {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RefundStatus {
    pub state: RefundState,
    pub payer: Payer,
    pub obstacle: Option<Obstacle>,
    /// Whether [`crate::doubt::from_order`] found a doubt.
    has_doubt_from_order: bool,
}

impl RefundStatus {
    const fn new(state: RefundState, payer: Payer, obstacle: Option<Obstacle>) -> Self {
        Self { state, payer, obstacle, has_doubt_from_order: false }
    }

    /// Whether a list of refunds to pay by hand may include this refund.
    #[must_use]
    pub fn is_payable_by_hand(&self) -> bool {
        self.payer == Payer::Clerk
            && self.state != RefundState::InFlight
            && !self.has_doubt_from_order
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
    /// `doubt` is the result of [`crate::doubt::from_order`].
    #[must_use]
    pub fn status(
        &self,
        refund: &Refund,
        payment: &Payment,
        doubt: Option<Obstacle>,
    ) -> RefundStatus {
        let mut status = self.status_without_dry_run(refund, payment, doubt);
        let is_dry_run = self.payouts.policy.is_dry_run;
        let is_waiting = status.state != RefundState::InFlight && status.payer != Payer::Nobody;
        if is_dry_run && is_waiting {
            status.state = waiting_state(refund);
            status.payer = Payer::Clerk;
        }
        if !is_dry_run && is_waiting && status.obstacle == Some(Obstacle::DryRun) {
            status.obstacle = None;
        }
        // If the stored obstacle warns that the refund may already be paid, show that obstacle.
        // Otherwise a clerk would see a harmless reason, and pay the refund again.
        let stored = refund.payout.obstacle;
        if status.is_payable_by_hand() && stored.is_some_and(Obstacle::is_doubt) {
            status.obstacle = stored;
        }
        status
    }

    /// The status that the refund would have if the dry run ended now.
    #[must_use]
    pub fn status_without_dry_run(
        &self,
        refund: &Refund,
        payment: &Payment,
        doubt: Option<Obstacle>,
    ) -> RefundStatus {
        if refund.settled.is_some() {
            return RefundStatus::new(RefundState::Paid, Payer::Nobody, None);
        }
        if let Some(attempt) = refund.payout.open_attempt() {
            let payer = payer_in_flight(attempt);
            let obstacle = refund.payout.notes.obstacle;
            return RefundStatus::new(RefundState::InFlight, payer, obstacle);
        }
        // A doubt that was left to a clerk comes first, because a transfer may have been made.
        let doubt = doubt.map(|doubt| refund.payout.doubt_for_clerk().unwrap_or(doubt));
        if refund.payout.claim.is_some() {
            // A claim resolves no doubt, and its holder is about to send the money.
            let stored = refund.payout.obstacle.filter(|obstacle| obstacle.is_doubt());
            let obstacle = doubt.or(stored).or(Some(Obstacle::Claimed));
            return RefundStatus::new(RefundState::InFlight, Payer::Clerk, obstacle);
        }
        if doubt.is_some() && self.hold(payment).is_none() {
            let state = waiting_state(refund);
            return RefundStatus {
                state,
                payer: Payer::Clerk,
                obstacle: doubt,
                has_doubt_from_order: true,
            };
        }

        let (payer, obstacle) = self.next_payer(refund, payment);
        if payer == Payer::Portal {
            return RefundStatus::new(RefundState::NeedsDestination, payer, obstacle);
        }
        RefundStatus::new(waiting_state(refund), payer, obstacle)
    }

    /// Returns why nobody may send money for this payment now.
    pub fn hold(&self, payment: &Payment) -> Option<Obstacle> {
        if self.is_recovery_open {
            return Some(Obstacle::RecoveryOpen);
        }
        payment.is_disputed().then_some(Obstacle::Disputed)
    }

    /// Whether another attempt of `refund` would exceed today's cap. Reaching it is allowed.
    pub(crate) fn exceeds_cap(&self, refund: &Refund) -> bool {
        let spent = self.payouts.spent_on(self.now);
        spent.plus(refund.owed()) > self.payouts.policy.daily_cap
    }

    /// Returns who pays a refund that is waiting, and why. The first rule that applies decides.
    fn next_payer(&self, refund: &Refund, payment: &Payment) -> (Payer, Option<Obstacle>) {
        let policy = &self.payouts.policy;
        let stored = refund.payout.obstacle;
        let remedy = stored.map(Obstacle::remedy);
        let has_order = refund.reason != RefundReason::OrderUnknown;
        if let Some(hold) = self.hold(payment) {
            return (Payer::Nobody, Some(hold));
        }
        if remedy == Some(Remedy::Clerk) {
            return (Payer::Clerk, stored);
        }
        if !policy.covers(&refund.payment.gateway) {
            return (Payer::Clerk, Some(Obstacle::AutomaticOff));
        }
        if !has_order && !refund.payout.is_released {
            return (Payer::Clerk, Some(Obstacle::OrderUnknown));
        }
        if refund.owed() > policy.daily_cap {
            return (Payer::Clerk, Some(Obstacle::AboveDailyCap));
        }
        if remedy == Some(Remedy::Destination) {
            // A payout link needs the buyer's address from a portal. If the order is unknown, no
            // portal knows the buyer, so a clerk pays.
            let payer = if policy.payout_links && has_order { Payer::Portal } else { Payer::Clerk };
            return (payer, stored);
        }
        if self.exceeds_cap(refund) {
            return (Payer::Leader, Some(Obstacle::DailyCapReached));
        }
        (Payer::Leader, stored)
    }
}

/// Returns who continues an open attempt. If the request for a payout link got no answer, the
/// portal must repeat it, because only the portal has the buyer's address.
fn payer_in_flight(attempt: &Attempt) -> Payer {
    let is_unanswered_link = attempt.channel != Channel::Refund && attempt.reference.is_none();
    if is_unanswered_link { Payer::Portal } else { Payer::Leader }
}

const fn waiting_state(refund: &Refund) -> RefundState {
    if refund.payout.has_bounced { RefundState::Bounced } else { RefundState::Due }
}
