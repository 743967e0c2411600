//! The life of an attempt: `Defer`, `Start`, `Resend`, `Accept`, `Note` and `Fail`.
//!
//! Each command names the state of the refund that its proposer saw, and is refused if that state
//! has changed since. So a leader that was deposed can neither send a request nor end its
//! successor's attempt.

use super::Owed;
use crate::decision::{Decision, Refusal};
use crate::ledger::Change;
use crate::legacy::Rules;
use crate::limits;
use crate::names::{Rupiah, SettlementReference};
use crate::payment::Payment;
use crate::refund::obstacle::{Obstacle, Remedy};
use crate::refund::payout::{Attempt, AttemptNote, AttemptNotes, AttemptState, Channel};
use crate::refund::policy::day_of;
use crate::refund::status::Payer;

impl Owed {
    pub(super) fn defer(mut self, attempts: u32, obstacle: Obstacle) -> Result<Decision, Refusal> {
        let payout = &self.refund.payout;
        if payout.obstacle == Some(obstacle) {
            return Ok(Self::replayed(self.step.place));
        }
        stale_unless(self.is_waiting())?;
        stale_unless(payout.attempts() == attempts)?;
        stale_unless(obstacle.is_stored())?;
        stale_unless(may_replace(payout.obstacle, obstacle, self.step.rules))?;

        self.refund.payout.obstacle = Some(obstacle);
        Ok(self.commit())
    }

    pub(super) fn start(
        mut self,
        number: u32,
        channel: Channel,
        amount: Rupiah,
    ) -> Result<Decision, Refusal> {
        let payout = &self.refund.payout;
        if let Some(known) = &payout.attempt
            && known.number == number
            && known.channel == channel
            && known.amount == amount
        {
            return Ok(Self::replayed(known.started));
        }
        let next_link = Channel::Link(payout.links.saturating_add(1));
        stale_unless(self.is_waiting())?;
        // Numbers may be skipped, because a lost history may have used them.
        stale_unless(number > payout.attempts())?;
        stale_unless(channel == Channel::Refund || channel == next_link)?;
        stale_unless(amount == self.refund.owed())?;
        self.check_unclaimed()?;
        self.check_hold()?;
        self.check_payer(channel)?;
        self.check_cap()?;

        self.open(number, channel, amount, None);
        Ok(self.commit())
    }

    pub(super) fn resend(mut self, number: u32, sends: u32) -> Result<Decision, Refusal> {
        let mut attempt = self.open_attempt(number)?;
        stale_unless(attempt.sends == sends)?;
        // Once the gateway has accepted a request, a second request could only pay twice.
        stale_unless(attempt.reference.is_none())?;
        stale_unless(attempt.amount == self.refund.owed())?;
        stale_unless(self.refund.settled.is_none())?;
        self.check_hold()?;
        self.check_policy(attempt.channel)?;
        if self.doubt.is_some() {
            return Err(Refusal::RefundNotAutomatic);
        }
        if day_of(self.step.now) > day_of(attempt.sent_at) {
            self.check_cap()?;
            self.totals.payouts.spend(attempt.amount, self.step.now);
        }

        attempt.sends = sends.saturating_add(1);
        attempt.sent_at = self.step.now;
        self.refund.payout.attempt = Some(attempt);
        Ok(self.commit())
    }

    pub(super) fn accept(
        mut self,
        number: u32,
        channel: Channel,
        amount: Rupiah,
        reference: &SettlementReference,
    ) -> Result<Decision, Refusal> {
        if self.payment.failure(reference).is_some() {
            return Err(Refusal::TransferFailed);
        }
        // The gateway may be paying an attempt that is not open here: one that a lost history
        // started, or one that has failed or was abandoned. Open it, so that nobody else pays too.
        let payout = &self.refund.payout;
        let is_lost = number > payout.attempts();
        let has_failed = payout.has_attempt(number, AttemptState::Failed);
        let is_abandoned = payout.has_attempt(number, AttemptState::Abandoned);
        if self.is_waiting() && (is_lost || has_failed || is_abandoned) {
            self.open(number, channel, amount, Some(reference.clone()));
            return Ok(self.commit());
        }
        let mut attempt = self.open_attempt(number)?;
        if attempt.has_reference(reference) {
            return Ok(Self::replayed(self.step.place));
        }
        stale_unless(attempt.reference.is_none())?;
        stale_unless(attempt.channel == channel)?;

        attempt.reference = Some(reference.clone());
        self.refund.payout.attempt = Some(attempt);
        self.refund.payout.notes.obstacle = None;
        Ok(self.commit())
    }

    pub(super) fn note(mut self, number: u32, note: AttemptNote) -> Result<Decision, Refusal> {
        let mut notes = self.refund.payout.notes;
        match note {
            AttemptNote::Obstacle(obstacle) => notes.obstacle = obstacle,
            AttemptNote::Recipient(recipient) => notes.recipient = Some(recipient),
        }
        stale_unless(self.refund.payout.has_attempt(number, AttemptState::Open))?;
        stale_unless(notes.obstacle.is_none_or(Obstacle::is_stored))?;
        if notes == self.refund.payout.notes {
            return Ok(Self::replayed(self.step.place));
        }

        self.refund.payout.notes = notes;
        Ok(self.commit())
    }

    pub(super) fn fail(
        mut self,
        number: u32,
        sends: u32,
        obstacle: Obstacle,
        reference: Option<&SettlementReference>,
    ) -> Result<Decision, Refusal> {
        if self.refund.payout.has_attempt(number, AttemptState::Failed) {
            return Ok(Self::replayed(self.step.place));
        }
        let mut attempt = self.open_attempt(number)?;
        stale_unless(attempt.sends == sends)?;
        // If the gateway has accepted a transfer, the command must name that transfer. Otherwise
        // its proposer saw an outdated state.
        stale_unless(attempt.reference.is_none() || attempt.reference.as_ref() == reference)?;
        stale_unless(obstacle.is_stored())?;

        self.totals.payouts.give_back(attempt.amount, attempt.sent_at);
        attempt.reference = reference.cloned();
        self.refund.payout.attempt = Some(attempt);
        self.refund.payout.fail_attempt(self.step.rules, obstacle);

        let payment = reference.and_then(|reference| self.payment_with_failure(reference));
        let mut decision = self.commit();
        if let Some(payment) = payment {
            decision.changes.insert(0, Change::Payment(payment));
        }
        Ok(decision)
    }

    /// Returns the payment with this failed transfer added. Returns `None` if the payment already
    /// has the reference, or if its list of failures is full.
    fn payment_with_failure(&self, reference: &SettlementReference) -> Option<Payment> {
        let mut payment = self.payment.clone();
        let is_known = payment.failure(reference).is_some() || payment.has_reversal(reference);
        let is_full = payment.failures.len() >= limits::UNRECORDED_FAILURES_MAX;
        if is_known || is_full {
            return None;
        }
        payment.failures.push(self.step.unrecorded_failure(reference));
        Some(payment)
    }

    /// Whether the refund is due and has no open attempt.
    fn is_waiting(&self) -> bool {
        self.refund.settled.is_none() && self.refund.payout.open_attempt().is_none()
    }

    pub(super) fn open_attempt(&self, number: u32) -> Result<Attempt, Refusal> {
        let attempt = self.refund.payout.open_attempt().ok_or(Refusal::AttemptStale)?;
        stale_unless(attempt.number == number)?;
        Ok(attempt.clone())
    }

    pub(super) fn check_unclaimed(&self) -> Result<(), Refusal> {
        if self.refund.payout.claim.is_some() { Err(Refusal::RefundClaimed) } else { Ok(()) }
    }

    pub(super) fn check_hold(&self) -> Result<(), Refusal> {
        match self.context().hold(&self.payment) {
            None => Ok(()),
            Some(Obstacle::RecoveryOpen) => Err(Refusal::RecoveryOpen),
            Some(_) => Err(Refusal::PaymentDisputed),
        }
    }

    /// Checks that the refund's next payer matches `channel`: the leader for the refund API, or the
    /// portal for a payout link.
    fn check_payer(&self, channel: Channel) -> Result<(), Refusal> {
        let payer = if channel == Channel::Refund { Payer::Leader } else { Payer::Portal };
        let status = self.context().status(&self.refund, &self.payment, self.doubt);
        if status.payer == payer { Ok(()) } else { Err(Refusal::RefundNotAutomatic) }
    }

    /// Checks that the policy still sends money through this channel.
    fn check_policy(&self, channel: Channel) -> Result<(), Refusal> {
        let policy = &self.totals.payouts.policy;
        let is_gateway_on = policy.covers(&self.payment.name.gateway);
        let is_channel_on = channel == Channel::Refund || policy.payout_links;
        if !is_gateway_on || !is_channel_on || policy.is_dry_run {
            return Err(Refusal::RefundNotAutomatic);
        }
        Ok(())
    }

    fn check_cap(&self) -> Result<(), Refusal> {
        if self.context().exceeds_cap(&self.refund) {
            return Err(Refusal::DailyCapReached);
        }
        Ok(())
    }

    fn open(
        &mut self,
        number: u32,
        channel: Channel,
        amount: Rupiah,
        reference: Option<SettlementReference>,
    ) {
        assert!(self.is_waiting(), "a refund has one open attempt at most");
        self.totals.payouts.spend(amount, self.step.now);
        self.refund.payout.notes = AttemptNotes::default();
        self.refund.payout.attempt = Some(Attempt {
            number,
            channel,
            amount,
            state: AttemptState::Open,
            started: self.step.place,
            started_at: self.step.now,
            sends: 1,
            sent_at: self.step.now,
            reference,
        });
    }
}

const fn stale_unless(is_current: bool) -> Result<(), Refusal> {
    if is_current { Ok(()) } else { Err(Refusal::AttemptStale) }
}

fn may_replace(stored: Option<Obstacle>, new: Obstacle, rules: Rules) -> bool {
    let Some(stored) = stored else { return true };
    // Keep an obstacle that warns of a wrong payout. A failed look-up does not resolve that doubt.
    if stored.is_doubt() && matches!(new, Obstacle::LookUpFailing | Obstacle::LinkCallFailed) {
        return false;
    }
    // A clerk or a portal may already be paying this refund. So only a clerk's `Retry` may hand it
    // back to the leader.
    match stored.remedy() {
        // The refund stays with the clerk, who must learn that the gateway has paid it after all.
        Remedy::Clerk => {
            rules.tells_clerk_that_books_differ()
                && new == Obstacle::BooksDiffer
                && !stored.is_doubt()
        }
        Remedy::Destination => new.remedy() != Remedy::Retry,
        Remedy::Retry | Remedy::Derived => true,
    }
}
