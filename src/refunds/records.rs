//! One refund as the ledger has it, and the phase that it is in.

use std::time::Duration;

use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{Attempt, Channel};
use stampede_domain::refund::status::{Payer, RefundContext};
use stampede_domain::{FeatureLevel, LedgerTime, LedgerView, Payment, Refund, Rupiah};
use stampede_input::gateway::Source;
use stampede_transport::wire;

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

/// What a node's decisions depend on, besides the ledger and the gateway.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules {
    pub(crate) level: FeatureLevel,
    pub(crate) settings: Settings,
}

/// The records of one refund, all read from one state of the ledger.
#[derive(Debug, Clone)]
pub(crate) struct Records {
    pub(crate) payment: Payment,
    pub(crate) refund: Refund,
    pub(crate) context: RefundContext,
    /// When the latest recovery was finished, or 0.
    pub(crate) recovered_at: LedgerTime,
    /// Whether another payment issued the order's stamps and was then reversed in full, although
    /// some of the stamps were used.
    pub(crate) has_unpaid_stamps: bool,
    pub(crate) rules: Rules,
}

impl Records {
    /// Returns `None` if the payment has no refund.
    pub(crate) fn read<V: LedgerView>(
        view: &V,
        payment: Payment,
        rules: Rules,
    ) -> Result<Option<Self>, V::Error> {
        let Some(refund) = view.refund(&payment.name)? else { return Ok(None) };
        let totals = view.totals()?;
        let context = wire::refund_context(&totals);
        let recovered_at = totals.recovery.finished_at;
        let has_unpaid_stamps = other_issuing_payment(view, &payment)?
            .is_some_and(|other| other.reversed() >= other.amount && other.lost > Rupiah::ZERO);
        Ok(Some(Self { payment, refund, context, recovered_at, has_unpaid_stamps, rules }))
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
        Source::ALL.into_iter().find(|source| source.name() == self.payment.name.gateway.as_str())
    }

    /// The time from `event` until these records were read.
    pub(crate) const fn time_since(&self, event: LedgerTime) -> Duration {
        Duration::from_millis(self.context.now.0.saturating_sub(event.0))
    }

    /// Whether `event` is so recent that a gateway's status may not show it yet.
    pub(crate) fn is_within_lag(&self, event: LedgerTime) -> bool {
        self.time_since(event) < self.rules.settings.status_lag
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
        let status = self.context.status_without_dry_run(&self.refund, &self.payment);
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

/// Returns the payment that issued the order of `payment`, unless that is `payment` itself.
fn other_issuing_payment<V: LedgerView>(
    view: &V,
    payment: &Payment,
) -> Result<Option<Payment>, V::Error> {
    let Some(order) = view.order(payment.order)? else { return Ok(None) };
    match order.issue() {
        Some(issue) if issue.paid_by != payment.name => view.payment(&issue.paid_by),
        _ => Ok(None),
    }
}
