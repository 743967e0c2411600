//! The life of an attempt: `Defer`, `Start`, `Resend`, `Accept` and `Fail`.
//!
//! Each names the state that its proposer saw, and is refused if another proposer has moved on. So
//! a leader that was deposed can neither send a request nor end its successor's attempt.

use super::Owed;
use crate::decision::{Change, Decision, Refusal};
use crate::limits;
use crate::names::{Rupiah, SettlementReference};
use crate::refund::failure::FailedTransfer;
use crate::refund::obstacle::{Obstacle, Remedy};
use crate::refund::payout::{Attempt, AttemptState, Channel};
use crate::refund::policy::day_of;
use crate::refund::status::Payer;

impl Owed {
    pub(super) fn defer(mut self, attempts: u32, obstacle: Obstacle) -> Result<Decision, Refusal> {
        let payout = &mut self.refund.payout;
        if payout.obstacle == Some(obstacle) {
            return Ok(Self::replayed(self.step.place));
        }
        // Only a clerk's `Retry` takes a refund back from a clerk or portal that may be paying it.
        let is_taken_back = match payout.obstacle.map(Obstacle::remedy) {
            Some(Remedy::Clerk) => true,
            Some(Remedy::Destination) => obstacle.remedy() == Remedy::Retry,
            _ => false,
        };
        let is_current = self.refund.settled.is_none()
            && payout.open_attempt().is_none()
            && payout.attempts() == attempts;
        if !is_current || is_taken_back || !obstacle.is_stored() {
            return Err(Refusal::AttemptStale);
        }
        payout.obstacle = Some(obstacle);
        Ok(self.commit())
    }

    pub(super) fn start(
        mut self,
        number: u32,
        channel: Channel,
        amount: Rupiah,
    ) -> Result<Decision, Refusal> {
        if let Some(known) = &self.refund.payout.attempt
            && (known.number, known.channel, known.amount) == (number, channel, amount)
        {
            return Ok(Self::replayed(known.started));
        }
        let is_next_link = channel == Channel::Refund
            || channel == Channel::Link(self.refund.payout.links.saturating_add(1));
        if !self.is_new(number) || !is_next_link || self.refund.amount != amount {
            return Err(Refusal::AttemptStale);
        }
        if self.refund.payout.claim.is_some() {
            return Err(Refusal::RefundClaimed);
        }
        self.check_hold()?;
        let payer = if channel == Channel::Refund { Payer::Leader } else { Payer::Portal };
        if self.context().status(&self.refund, &self.payment).payer != payer {
            return Err(Refusal::RefundNotAutomatic);
        }
        if self.context().exceeds_cap(&self.refund) {
            return Err(Refusal::DailyCapReached);
        }
        self.open(number, channel, amount, None);
        Ok(self.commit())
    }

    pub(super) fn resend(mut self, number: u32, sends: u32) -> Result<Decision, Refusal> {
        let attempt = self.open_attempt(number)?;
        // Once the gateway has accepted a request, another could only pay twice.
        let is_current = attempt.sends == sends
            && attempt.reference.is_none()
            && attempt.amount == self.refund.amount;
        if !is_current || self.refund.settled.is_some() {
            return Err(Refusal::AttemptStale);
        }
        self.check_hold()?;
        let policy = &self.totals.payouts.policy;
        let is_channel_on = attempt.channel == Channel::Refund || policy.payout_links;
        if !policy.covers(&self.payment.name.gateway) || policy.is_dry_run || !is_channel_on {
            return Err(Refusal::RefundNotAutomatic);
        }
        if day_of(self.step.now) > day_of(attempt.sent_at) {
            if self.context().exceeds_cap(&self.refund) {
                return Err(Refusal::DailyCapReached);
            }
            self.totals.payouts.spend(attempt.amount, self.step.now);
        }
        self.refund.payout.attempt =
            Some(Attempt { sends: sends.saturating_add(1), sent_at: self.step.now, ..attempt });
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
        // The gateway may turn out to be paying an attempt that was given up.
        let is_given_up = |it: &Attempt| {
            it.number == number
                && matches!(it.state, AttemptState::Failed | AttemptState::Abandoned)
        };
        if self.is_new(number)
            || (self.refund.settled.is_none()
                && self.refund.payout.attempt.as_ref().is_some_and(is_given_up))
        {
            self.open(number, channel, amount, Some(reference.clone()));
            return Ok(self.commit());
        }
        let attempt = self.open_attempt(number)?;
        match &attempt.reference {
            Some(known) if known == reference => Ok(Self::replayed(self.step.place)),
            None if attempt.channel == channel => {
                self.refund.payout.attempt =
                    Some(Attempt { reference: Some(reference.clone()), ..attempt });
                Ok(self.commit())
            }
            _ => Err(Refusal::AttemptStale),
        }
    }

    pub(super) fn fail(
        mut self,
        number: u32,
        sends: u32,
        obstacle: Obstacle,
        reference: Option<&SettlementReference>,
    ) -> Result<Decision, Refusal> {
        if self
            .refund
            .payout
            .attempt
            .as_ref()
            .is_some_and(|it| (it.number, it.state) == (number, AttemptState::Failed))
        {
            return Ok(Self::replayed(self.step.place));
        }
        let attempt = self.open_attempt(number)?;
        // The proposer must have seen the transfer that the gateway accepted.
        let is_current = attempt.sends == sends
            && attempt.reference.as_ref().is_none_or(|known| Some(known) == reference);
        if !is_current || !obstacle.is_stored() {
            return Err(Refusal::AttemptStale);
        }
        self.totals.payouts.give_back(attempt.amount, attempt.sent_at);
        self.refund.payout.attempt = Some(Attempt { reference: reference.cloned(), ..attempt });
        self.refund.payout.fail_attempt(obstacle);

        let payment = &self.payment;
        let unknown =
            reference.filter(|it| payment.failure(it).is_none() && !payment.has_reversal(it));
        let remembered = unknown
            .filter(|_| payment.failures.len() < limits::UNRECORDED_FAILURES_MAX)
            .map(|reference| {
                let mut payment = payment.clone();
                payment.failures.push(FailedTransfer::unrecorded(
                    reference.clone(),
                    self.step.place,
                    self.step.now,
                ));
                Change::Payment(payment)
            });
        let mut decision = self.commit();
        decision.changes.splice(0..0, remembered);
        Ok(decision)
    }

    /// Whether an attempt with this number could open. Numbers may be skipped, because a lost
    /// history may have used them.
    fn is_new(&self, number: u32) -> bool {
        let payout = &self.refund.payout;
        self.refund.settled.is_none()
            && payout.open_attempt().is_none()
            && number > payout.attempts()
    }

    pub(super) fn open_attempt(&self, number: u32) -> Result<Attempt, Refusal> {
        self.refund
            .payout
            .open_attempt()
            .filter(|attempt| attempt.number == number)
            .cloned()
            .ok_or(Refusal::AttemptStale)
    }

    pub(super) fn check_hold(&self) -> Result<(), Refusal> {
        match self.context().hold(&self.payment) {
            None => Ok(()),
            Some(Obstacle::RecoveryOpen) => Err(Refusal::RecoveryOpen),
            Some(_) => Err(Refusal::PaymentDisputed),
        }
    }

    fn open(
        &mut self,
        number: u32,
        channel: Channel,
        amount: Rupiah,
        reference: Option<SettlementReference>,
    ) {
        let started = self.step.place;
        let now = self.step.now;
        let state = AttemptState::Open;
        self.totals.payouts.spend(amount, now);
        self.refund.payout.attempt = Some(Attempt {
            number,
            channel,
            amount,
            state,
            started,
            started_at: now,
            sends: 1,
            sent_at: now,
            reference,
        });
    }
}
