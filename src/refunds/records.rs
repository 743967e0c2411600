//! One refund as the ledger has it, and the phase that it is in.

use std::time::Duration;

use stampede_api::wire;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{Attempt, Channel};
use stampede_domain::refund::status::{Payer, RefundContext, RefundStatus};
use stampede_domain::{LedgerTime, LedgerView, Order, Payment, Refund, doubt};
use stampede_input::gateway::Source;

use crate::Settings;

/// The states of the machine in [`crate::machine`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum Phase<'a> {
    /// No attempt is open.
    Due,
    /// A request may have reached the refund API, and its outcome is unknown.
    Sent(&'a Attempt),
    /// The refund API has the request.
    Accepted,
    /// A payout link exists, or may exist.
    Link(&'a Attempt),
    Paid,
}

/// The records of one refund, all read from one state of the ledger.
#[derive(Debug, Clone)]
pub(crate) struct Records {
    pub(crate) payment: Payment,
    pub(crate) refund: Refund,
    pub(crate) context: RefundContext,
    /// When the latest recovery was finished, or 0.
    pub(crate) recovered_at: LedgerTime,
    /// The payment that issued the order's stamps, unless that is `payment` itself.
    pub(crate) first_payment: Option<Payment>,
    pub(crate) has_valid_stamps: bool,
    /// The doubt that the ledger derives from the order's other payments.
    pub(crate) doubt: Option<Obstacle>,
    pub(crate) settings: Settings,
}

impl Records {
    /// Returns `None` if the payment has no refund.
    pub(crate) fn read<V: LedgerView>(
        view: &V,
        payment: Payment,
        settings: Settings,
    ) -> Result<Option<Self>, V::Error> {
        let Some(refund) = view.get::<Refund>(&payment.name)? else { return Ok(None) };
        let totals = view.totals()?;
        let context = wire::refund_context(&totals);
        let recovered_at = totals.recovery.finished_at;

        let order = view.get::<Order>(&payment.order)?;
        let issuing = order.as_ref().map_or(Ok(None), |it| doubt::issuing_payment(view, it))?;
        let first_payment = issuing.filter(|first| first.name != payment.name);
        let has_valid_stamps = order.is_some_and(|order| order.valid_stamps() > 0);
        let doubt = doubt::from_order(view, view.feature_level()?, &refund, &payment)?;
        Ok(Some(Self {
            payment,
            refund,
            context,
            recovered_at,
            first_payment,
            has_valid_stamps,
            doubt,
            settings,
        }))
    }

    pub(crate) fn status(&self) -> RefundStatus {
        self.context.status(&self.refund, &self.payment, self.doubt)
    }

    /// Returns the refund's phase. An open attempt takes precedence over a settlement, because the
    /// gateway may still pay that attempt.
    pub(crate) fn phase(&self) -> Phase<'_> {
        match self.open_attempt() {
            Some(attempt) if attempt.channel != Channel::Refund => Phase::Link(attempt),
            Some(attempt) if attempt.reference.is_some() => Phase::Accepted,
            Some(attempt) => Phase::Sent(attempt),
            None if self.refund.settled.is_some() => Phase::Paid,
            None => Phase::Due,
        }
    }

    pub(crate) fn open_attempt(&self) -> Option<&Attempt> {
        self.refund.payout.open_attempt()
    }

    pub(crate) fn latest_attempt(&self) -> Option<&Attempt> {
        self.refund.payout.attempt.as_ref()
    }

    /// The payment's gateway, if it is one with a refund API.
    pub(crate) fn source(&self) -> Option<Source> {
        source_of(&self.payment)
    }

    /// The time from `event` until these records were read.
    pub(crate) const fn time_since(&self, event: LedgerTime) -> Duration {
        Duration::from_millis(self.context.now.0.saturating_sub(event.0))
    }

    /// Whether `event` is so recent that a gateway's status may not show it yet.
    pub(crate) fn is_within_lag(&self, event: LedgerTime) -> bool {
        self.time_since(event) < self.settings.status_lag
    }

    /// Returns the gateway that the leader has to ask about this refund, if any.
    pub(crate) fn gateway_to_ask(&self) -> Option<Source> {
        match self.phase() {
            Phase::Link(_) => Some(Source::Xendit),
            Phase::Sent(_) | Phase::Accepted => self.source(),
            // During a recovery, ask the gateway whatever the current policy says. The refund may
            // have been paid in the history that the restore lost.
            Phase::Due if self.context.is_recovery_open => self.source(),
            Phase::Due if self.waits_for_leader() => self.source(),
            Phase::Due | Phase::Paid => None,
        }
    }

    fn waits_for_leader(&self) -> bool {
        let status = self.context.status_without_dry_run(&self.refund, &self.payment, self.doubt);
        if status.payer != Payer::Leader {
            return false;
        }
        if self.context.payouts.policy.is_dry_run {
            // A dry run checks each refund only once. The obstacle `DryRun` shows that this refund
            // was checked.
            return self.refund.payout.obstacle != Some(Obstacle::DryRun);
        }
        status.obstacle != Some(Obstacle::DailyCapReached)
    }
}

/// Returns the payment's gateway, if it is one with a refund API.
pub(crate) fn source_of(payment: &Payment) -> Option<Source> {
    payment.name.gateway.as_str().parse().ok()
}
