//! Choice of a refund's next step, from the ledger's records and the gateway's statement.
//!
//! The records must be read before the statement is asked for. Then the statement is the newer of
//! the two, and the ledger refuses a step whose records have changed since.

use std::collections::BTreeSet;

use stampede_domain::payment::method::RefundSupport;
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{Attempt, AttemptState, Channel};
use stampede_domain::refund::status::{Payer, RefundContext};
use stampede_domain::{
    Payment, Refund, RefundReason, ReversalKind, ReversedAmount, Rupiah, SettlementReference,
};
use stampede_input::gateway::Source;

use super::statement::{Statement, Transfer, TransferState};
use super::xendit::Link;
use crate::limits;

/// One refund, as one state of the ledger has it.
#[derive(Debug, Clone)]
pub(super) struct Records {
    pub(super) payment: Payment,
    pub(super) refund: Refund,
    pub(super) context: RefundContext,
}

impl Records {
    pub(super) fn source(&self) -> Option<Source> {
        Source::ALL.into_iter().find(|source| source.name() == self.payment.name.gateway.as_str())
    }

    pub(super) fn open(&self) -> Option<&Attempt> {
        self.refund.payout.open_attempt()
    }

    /// Returns the gateway that the leader has to ask about this refund, if any.
    pub(super) fn gateway_to_ask(&self) -> Option<Source> {
        let is_needed = match self.open() {
            // Xendit finds a link only by its id.
            Some(Attempt { channel: Channel::Link(_), reference, .. }) => {
                return reference.as_ref().map(|_| Source::Xendit);
            }
            Some(_) => true,
            None if self.refund.settled.is_some() => false,
            // A lost history may have paid it, also under another policy.
            None if self.context.is_recovery_open => true,
            None => {
                let status = self.context.status_without_dry_run(&self.refund, &self.payment);
                let is_dry_run = self.context.payouts.policy.is_dry_run;
                let is_checked =
                    is_dry_run && self.refund.payout.obstacle == Some(Obstacle::DryRun);
                let is_capped = !is_dry_run && status.obstacle == Some(Obstacle::DailyCapReached);
                status.payer == Payer::Leader && !is_checked && !is_capped
            }
        };
        self.source().filter(|_| is_needed)
    }

    /// Returns the next step of a refund that has no open link. `statement` is `None` if the
    /// gateway does not have the payment. `is_overdue` says that no request of the open attempt
    /// could still arrive when the look-up began.
    pub(super) fn plan(
        &self,
        statement: Option<&Statement>,
        is_overdue: bool,
    ) -> Option<RefundStep> {
        if statement.is_some_and(|statement| self.awaits_its_order(statement)) {
            return self.defer(Obstacle::BooksDiffer);
        }
        if let Some(step) = statement.and_then(|statement| self.adopt(statement)) {
            return Some(step);
        }
        if self.context.is_recovery_open {
            return None;
        }
        let Some(attempt) = self.open() else {
            return match statement
                .map(|it| (it, self.mismatch(it).or_else(|| self.unsupported(it))))
            {
                None => self.defer(Obstacle::NotConfirmed),
                Some((_, Some(obstacle))) => self.defer(obstacle),
                Some(_) if self.context.payouts.policy.is_dry_run => self.defer(Obstacle::DryRun),
                Some((statement, None)) => Some(self.start(statement, Channel::Refund)),
            };
        };
        // A transfer that the gateway has accepted ends only when the gateway says how.
        let statement = statement.filter(|it| {
            is_overdue && attempt.reference.is_none() && self.transfer_of(it).is_none()
        })?;
        // A lost history may have gone on to another attempt, which is adopted once this has ended.
        let is_replaced =
            statement.transfers.iter().any(|transfer| transfer.number > attempt.number);
        Some(match self.mismatch(statement) {
            _ if is_replaced => fail(attempt, Obstacle::NotReceived, None),
            Some(obstacle) => fail(attempt, obstacle, None),
            None if attempt.sends >= limits::REFUND_SENDS_MAX => {
                fail(attempt, Obstacle::NotReceived, None)
            }
            None => RefundStep::Resend { number: attempt.number, sends: attempt.sends },
        })
    }

    /// Whether the payment arrived ahead of its lost order, and a part of it has gone back. That
    /// was the refund of a void. Recording it now would keep the payment from its order, and leave
    /// the rest due.
    fn awaits_its_order(&self, statement: &Statement) -> bool {
        let is_early =
            self.context.is_recovery_open && self.refund.reason == RefundReason::OrderUnknown;
        let is_part =
            statement.returned > self.reversed() && statement.returned < self.payment.amount;
        is_early && is_part && self.open().is_none()
    }

    /// Returns a step that records the first of our transfers whose state the ledger lacks.
    pub(super) fn adopt(&self, statement: &Statement) -> Option<RefundStep> {
        let own = self.transfer_of(statement);
        let step = |transfer| {
            self.step_for(transfer, self.open().filter(|_| Some(transfer) == own), statement)
        };
        statement.transfers.iter().find_map(step)
    }

    /// Returns the open attempt's transfer.
    pub(super) fn transfer_of<'a>(&self, statement: &'a Statement) -> Option<&'a Transfer> {
        let attempt = self.open().filter(|attempt| attempt.channel == Channel::Refund)?;
        let is_its = |transfer: &&Transfer| match &attempt.reference {
            Some(reference) => *reference == transfer.reference,
            None => attempt.number == transfer.number,
        };
        statement
            .transfers
            .iter()
            .filter(is_its)
            .min_by_key(|transfer| transfer.state == TransferState::Failed)
    }

    /// `attempt` is the open attempt, if the transfer is its.
    fn step_for(
        &self,
        transfer: &Transfer,
        attempt: Option<&Attempt>,
        statement: &Statement,
    ) -> Option<RefundStep> {
        let Transfer { reference, amount, .. } = transfer.clone();
        let has_failed = self.payment.failure(&reference).is_some();
        let recorded = self.recorded_as(transfer, statement);
        match (transfer.state, attempt) {
            (TransferState::Failed, _) if self.payment.has_reversal(&reference) => {
                Some(RefundStep::FailTransfer { reference })
            }
            (TransferState::Failed, _) => {
                attempt.map(|it| fail(it, Obstacle::TransferFailed, Some(reference)))
            }
            (TransferState::Paid, _) if has_failed => {
                attempt.map(|it| fail(it, Obstacle::BooksDiffer, Some(reference)))
            }
            (TransferState::Paid, None) if recorded.is_some() => None,
            (TransferState::Paid, _) => {
                // The number would end an open attempt that is not this transfer's.
                let number = attempt
                    .map_or(if self.open().is_some() { 0 } else { transfer.number }, |it| {
                        it.number
                    });
                let stated = recorded
                    .or(transfer.total.map(ReversedAmount::Total))
                    .unwrap_or(ReversedAmount::Part(amount));
                Some(RefundStep::RecordPayout { number, paid: PaidOut::Refund(stated), reference })
            }
            (TransferState::Pending, _) if has_failed => None,
            (TransferState::Pending, Some(attempt)) => accept(attempt, reference),
            (TransferState::Pending, None) if recorded.is_some() => None,
            (TransferState::Pending, None) => {
                self.reopen(transfer.number, Channel::Refund, amount, reference)
            }
        }
    }

    /// If the ledger has this transfer as a reversal, returns an amount with which it is a replay.
    fn recorded_as(&self, transfer: &Transfer, statement: &Statement) -> Option<ReversedAmount> {
        if let Some(known) =
            self.payment.reversals.iter().find(|reversal| reversal.reference == transfer.reference)
        {
            return Some(ReversedAmount::Part(known.amount));
        }
        // It may have another reference, such as one from a statement file.
        let total = transfer.total.or(self.refund.settled.as_ref().map(|_| statement.returned))?;
        (self.reversed() >= total && total > Rupiah::ZERO).then_some(ReversedAmount::Total(total))
    }

    /// Returns a step that records the state of one of its links, if the ledger lacks that.
    pub(super) fn adopt_link(&self, link: &Link) -> Option<RefundStep> {
        let channel = Channel::Link(link.number);
        let reference = link.reference.clone();
        let attempt = self.open().filter(|it| {
            it.channel == channel && it.reference.as_ref().is_none_or(|it| *it == reference)
        });
        let has_failed = self.payment.failure(&reference).is_some();
        let is_paid = self.payment.has_reversal(&reference)
            || self
                .refund
                .payouts_by_hand(&self.payment)
                .iter()
                .any(|part| part.settlement.reference == reference);
        match (link.state, attempt) {
            (TransferState::Failed, Some(attempt)) if !is_paid => {
                Some(fail(attempt, Obstacle::TransferFailed, Some(reference)))
            }
            (TransferState::Failed, _) => {
                (!has_failed).then_some(RefundStep::FailTransfer { reference })
            }
            (TransferState::Paid, Some(attempt)) if has_failed => {
                Some(fail(attempt, Obstacle::BooksDiffer, Some(reference)))
            }
            (TransferState::Pending, Some(attempt)) => accept(attempt, reference),
            (_, None) if is_paid => None,
            // A clerk has undone it.
            (_, None) if has_failed || self.payment.paid_links.contains(&reference) => {
                Some(RefundStep::Defer {
                    attempts: self.refund.payout.attempts(),
                    obstacle: Obstacle::BooksDiffer,
                })
            }
            (TransferState::Paid, _) => {
                let number = attempt.map_or(0, |it| it.number);
                let paid = PaidOut::Link(link.number, link.amount);
                Some(RefundStep::RecordPayout { number, paid, reference })
            }
            (TransferState::Pending, None) => {
                let latest = self.refund.payout.attempt.as_ref().filter(|it| it.channel == channel);
                self.reopen(latest.map_or(0, |it| it.number), channel, link.amount, reference)
            }
        }
    }

    /// The ids of the links that have ended, as far as the ledger has them.
    pub(super) fn earlier_links(&self) -> BTreeSet<SettlementReference> {
        let latest = self
            .refund
            .payout
            .attempt
            .iter()
            .filter(|it| it.channel != Channel::Refund && self.open().is_none());
        latest
            .filter_map(|it| it.reference.as_ref())
            .chain(&self.payment.paid_links)
            .cloned()
            .collect()
    }

    /// Opens an attempt for a transfer that the gateway is paying.
    fn reopen(
        &self,
        number: u32,
        channel: Channel,
        amount: Rupiah,
        reference: SettlementReference,
    ) -> Option<RefundStep> {
        let payout = &self.refund.payout;
        let is_given_up = |it: &Attempt| {
            (it.number, it.channel) == (number, channel) && it.state != AttemptState::Paid
        };
        let next = number.max(payout.attempts().saturating_add(1));
        let number = if payout.attempt.as_ref().is_some_and(is_given_up) { number } else { next };
        (self.open().is_none() && self.refund.settled.is_none()).then_some(RefundStep::Accept {
            number,
            channel,
            amount,
            reference,
        })
    }

    /// Returns why no money may be sent in any way, given what the gateway says.
    pub(super) fn mismatch(&self, statement: &Statement) -> Option<Obstacle> {
        if statement.received != Some(self.payment.amount) {
            return Some(Obstacle::NotConfirmed);
        }
        // If the ledger had more, a running total would not show the next refund.
        (statement.returned != self.reversed()).then_some(Obstacle::BooksDiffer)
    }

    /// The sum of the reversals that the gateway lists. Xendit keeps chargebacks elsewhere.
    fn reversed(&self) -> Rupiah {
        let is_listed =
            |kind| kind == ReversalKind::Refund || self.source() == Some(Source::Midtrans);
        self.payment
            .gateway_reversals()
            .filter(|it| is_listed(it.kind))
            .fold(Rupiah::ZERO, |sum, it| sum.plus(it.amount))
    }

    /// Returns why the refund API cannot pay it.
    fn unsupported(&self, statement: &Statement) -> Option<Obstacle> {
        let support = statement
            .method
            .or(self.payment.method)
            .map(|method| method.refund_support(&self.payment.name.gateway));
        // The gateway's count holds too, because a lost history may have gone on to a link.
        let failed =
            statement.transfers.iter().filter(|transfer| transfer.state == TransferState::Failed);
        let is_given_up = !self.refund.payout.is_released
            && (1..)
                .zip(failed)
                .any(|(nth, _)| nth == stampede_domain::limits::REFUND_FAILURES_MAX);
        statement.obstacle.or(is_given_up.then_some(Obstacle::TooManyFailures)).or(match support {
            Some(RefundSupport::Never) => Some(Obstacle::MethodNotRefundable),
            Some(RefundSupport::WholeOnly) if self.refund.amount != self.payment.amount => {
                Some(Obstacle::PartialNotSupported)
            }
            _ => None,
        })
    }

    /// Names the likely cause of a rejection. A window is only the earliest of several, so it never
    /// keeps a request from being sent.
    pub(super) fn explain(&self, obstacle: Obstacle, statement: &Statement) -> Obstacle {
        let method = statement.method.or(self.payment.method);
        let deadline = method.and_then(|method| {
            method.refund_deadline(&self.payment.name.gateway, self.payment.recorded_at)
        });
        let is_late = deadline.is_some_and(|deadline| self.context.now > deadline);
        if obstacle == Obstacle::GatewayRejected && is_late {
            Obstacle::WindowClosed
        } else {
            obstacle
        }
    }

    /// Its number is above that of every key that the gateway has seen.
    pub(super) fn start(&self, statement: &Statement, channel: Channel) -> RefundStep {
        let used = statement
            .transfers
            .iter()
            .map(|transfer| transfer.number)
            .fold(self.refund.payout.attempts(), u32::max);
        RefundStep::Start { number: used.saturating_add(1), channel, amount: self.refund.amount }
    }

    pub(super) fn defer(&self, obstacle: Obstacle) -> Option<RefundStep> {
        let payout = &self.refund.payout;
        (payout.obstacle != Some(obstacle))
            .then_some(RefundStep::Defer { attempts: payout.attempts(), obstacle })
    }
}

pub(super) fn fail(
    attempt: &Attempt,
    obstacle: Obstacle,
    reference: Option<SettlementReference>,
) -> RefundStep {
    RefundStep::Fail { number: attempt.number, sends: attempt.sends, obstacle, reference }
}

fn accept(attempt: &Attempt, reference: SettlementReference) -> Option<RefundStep> {
    let &Attempt { number, channel, amount, .. } = attempt;
    attempt.reference.is_none().then_some(RefundStep::Accept { number, channel, amount, reference })
}
