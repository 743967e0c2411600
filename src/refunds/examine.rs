//! One examination of a refund by the leader: read its records, look it up at the gateway, take one
//! step, and send at most one request.

use stampede_base::planted::RefundBug;
use stampede_consensus::Consistency;
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::{Attempt, Channel};
use stampede_domain::{PaymentName, Refusal, ReversedAmount, Rupiah};
use stampede_input::gateway::Source;
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::ledger_node::LedgerNode;
use tokio::time::Instant;

use super::plan::{Records, fail};
use super::statement::{Sent, Statement, Transfer, TransferState};
use super::{Found, Permit, Refunder, Settings, Taken, unavailable};
use crate::limits;

/// The leader's memory of one refund. Losing it only makes the leader wait longer or ask sooner.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    /// The number and sends of the open attempt, and when this node first saw them.
    seen: Option<((u32, u32), Instant)>,
    /// Look-ups of that request.
    polls: u32,
    /// Examinations that ended with no attempt open and nothing paid.
    retries: u32,
    /// Examinations in a row in which the gateway failed.
    pub(super) failures: u32,
}

impl Progress {
    fn see(&mut self, attempt: Option<&Attempt>) {
        let request = attempt.map(|attempt| (attempt.number, attempt.sends));
        if request != self.seen.map(|(request, _)| request) {
            self.seen = request.map(|request| (request, Instant::now()));
            self.polls = 0;
        }
    }

    /// From when no request of the open attempt can still arrive. Its sender proposed it before
    /// this node saw it, and gives it one timeout. The second is for the gateway's own work.
    fn overdue_at(&self, settings: Settings) -> Option<Instant> {
        self.seen.map(|(_, at)| at + 2 * settings.request_timeout)
    }

    /// Returns when to examine the refund again.
    fn back_off(&mut self, settings: Settings) -> Instant {
        let (first, count) = match self.seen {
            Some(_) => {
                (settings.retry_interval.min(limits::REFUND_POLL_DELAY_MIN), &mut self.polls)
            }
            None => (settings.retry_interval, &mut self.retries),
        };
        let delay = first.saturating_mul(2u32.saturating_pow(*count));
        *count = count.saturating_add(1);
        let now = Instant::now();
        let next = now + delay.min(settings.retry_interval * limits::REFUND_BACKOFF_FACTOR_MAX);
        self.overdue_at(settings).filter(|at| *at > now).map_or(next, |at| at.min(next))
    }
}

/// Result of an examination.
#[derive(Debug)]
pub(super) enum Examined {
    /// There is nothing to do, and the gateway was not asked.
    Idle,
    Again {
        at: Instant,
        /// A failure that may concern every refund of the gateway.
        failure: Option<String>,
    },
}

enum Next {
    /// The ledger has changed, so there may be another step.
    AtOnce,
    Later,
    /// The gateway was unavailable or had too little balance.
    AfterFailure(String),
}

impl<N: LedgerNode> Refunder<N> {
    pub(super) async fn examine(
        &self,
        source: Source,
        name: &PaymentName,
        progress: &mut Progress,
    ) -> Examined {
        let next = match self.records(name, Consistency::Stale).await {
            Ok(Some(records)) if records.gateway_to_ask() == Some(source) => {
                progress.see(records.open());
                match records.open().filter(|attempt| attempt.channel != Channel::Refund) {
                    Some(attempt) => self.follow_link(&records, attempt).await,
                    None => self.advance(&records, progress).await,
                }
            }
            Ok(_) => return Examined::Idle,
            Err(failure) => Err(failure),
        };
        let is_at_once = matches!(next, Ok(Next::AtOnce));
        let failure = match next {
            Ok(Next::AtOnce | Next::Later) => None,
            Ok(Next::AfterFailure(why)) => Some(why),
            Err(failure) => {
                tracing::debug!(event = "refund_postponed", payment = %name, "{}", failure.message);
                (failure.reason == Reason::GatewayUnavailable).then_some(failure.message)
            }
        };
        progress.failures = if failure.is_some() { progress.failures.saturating_add(1) } else { 0 };
        Examined::Again {
            at: if is_at_once { Instant::now() } else { progress.back_off(self.settings) },
            failure,
        }
    }

    async fn advance(&self, records: &Records, progress: &mut Progress) -> Result<Next, Failure> {
        let is_overdue = progress.overdue_at(self.settings).is_some_and(|at| at <= Instant::now());
        let found = self.inspect(records).await?;
        let statement = found.as_ref().map(Found::statement);
        let step = if RefundBug::SendWithoutLookUp.is_active()
            && records.open().is_none_or(|it| it.reference.is_none())
        {
            let blind = statement.map(|it| Statement {
                returned: records.payment.reversed(),
                transfers: Vec::new(),
                ..it.clone()
            });
            records.plan(blind.as_ref(), true)
        } else {
            records.plan(statement, is_overdue)
        };
        let Some(step) = step else { return Ok(Next::Later) };
        let sends_money = match step {
            RefundStep::Start { .. } | RefundStep::Resend { .. } => true,
            RefundStep::Approve(_)
            | RefundStep::Claim { .. }
            | RefundStep::Unclaim { .. }
            | RefundStep::Retry
            | RefundStep::Abandon { .. }
            | RefundStep::OpenDispute { .. }
            | RefundStep::FailTransfer { .. }
            | RefundStep::Defer { .. }
            | RefundStep::Accept { .. }
            | RefundStep::Fail { .. }
            | RefundStep::RecordPayout { .. } => false,
        };
        match found {
            Some(found) if sends_money => self.send(records, step, &found, progress).await,
            _ => self.record(records, step, progress).await,
        }
    }

    /// Commits a `Start` or `Resend`, sends its request, and records the answer.
    async fn send(
        &self,
        records: &Records,
        step: RefundStep,
        found: &Found,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        let (number, sends, amount) = if let RefundStep::Start { number, amount, .. } = step {
            (number, 1, amount)
        } else {
            let Some(attempt) = records.open() else { return Ok(Next::Later) };
            (attempt.number, attempt.sends + 1, attempt.amount)
        };
        if records.open().is_none()
            && let Some(step) = self.check_earlier_links(records).await?
        {
            return self.record(records, step, progress).await;
        }
        let permit = match (
            self.permit(records, step.of(records.payment.name.clone())).await?,
            records.open(),
        ) {
            (Ok(permit), _) => permit,
            (Err(_), Some(attempt)) => {
                return self
                    .record(records, fail(attempt, Obstacle::NotReceived, None), progress)
                    .await;
            }
            (Err(_), None) => return Ok(Next::Later),
        };
        progress.seen = Some(((number, sends), Instant::now()));
        progress.polls = 0;
        let Transfer { reference, amount, state, .. } = match self
            .request(records, found, (number, amount), permit)
            .await?
        {
            Sent::Unknown(why) => return Ok(Next::AfterFailure(why)),
            Sent::Rejected(obstacle, code) => {
                // The cause may be an earlier request, which has taken effect after all.
                if sends > 1 && !self.has_no_transfer(records).await? {
                    return Ok(Next::Later);
                }
                let payment = &records.payment.name;
                let obstacle = records.explain(obstacle, found.statement());
                tracing::info!(event = "refund_rejected", %payment, code, obstacle = obstacle.name(), "the gateway paid nothing");
                let next = self
                    .record(
                        records,
                        RefundStep::Fail { number, sends, obstacle, reference: None },
                        progress,
                    )
                    .await?;
                return Ok(if obstacle.remedy() == Remedy::Retry {
                    Next::AfterFailure(code)
                } else {
                    next
                });
            }
            Sent::Accepted(transfer) => transfer,
        };
        let step = match state {
            TransferState::Pending => {
                RefundStep::Accept { number, channel: Channel::Refund, amount, reference }
            }
            TransferState::Paid => RefundStep::RecordPayout {
                number,
                paid: PaidOut::Refund(ReversedAmount::Part(amount)),
                reference,
            },
            TransferState::Failed => RefundStep::Fail {
                number,
                sends,
                obstacle: Obstacle::TransferFailed,
                reference: Some(reference),
            },
        };
        self.record(records, step, progress).await
    }

    async fn request(
        &self,
        records: &Records,
        found: &Found,
        attempt: (u32, Rupiah),
        Permit { deadline }: Permit,
    ) -> Result<Sent<Transfer>, Failure> {
        let payment = &records.payment.name;
        Ok(match found {
            Found::Midtrans(it, route) => {
                self.midtrans()?.refund((&it.id, route), payment, attempt, deadline).await
            }
            Found::Xendit(it, product) => {
                self.xendit()?.refund((&it.id, *product), payment, attempt, deadline).await
            }
        })
    }

    async fn has_no_transfer(&self, records: &Records) -> Result<bool, Failure> {
        Ok(self
            .inspect(records)
            .await?
            .is_some_and(|found| records.transfer_of(found.statement()).is_none()))
    }

    async fn record(
        &self,
        records: &Records,
        step: RefundStep,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        let is_news = matches!(step, RefundStep::RecordPayout { .. });
        let is_failure = matches!(step, RefundStep::Fail { .. });
        match self.take(records, step).await? {
            Taken::Done | Taken::Replayed if is_failure => progress.see(None),
            Taken::Done if is_news => return Ok(Next::AtOnce),
            // The gateway has paid what the ledger cannot record.
            Taken::Refused(
                refusal @ (Refusal::ReversalTooLarge
                | Refusal::ReversalsFull
                | Refusal::ReversalReused { .. }),
            ) => {
                let payment = &records.payment.name;
                let obstacle = Obstacle::BooksDiffer;
                tracing::warn!(event = "refund_needs_clerk", %payment, obstacle = obstacle.name(), "{refusal}");
                if let Some(step) = records.defer(obstacle).filter(|_| records.open().is_none()) {
                    self.take(records, step).await?;
                }
            }
            _ => {}
        }
        Ok(Next::Later)
    }

    /// Records the end of an open link. One that is no longer owed is voided, if it still can be.
    async fn follow_link(&self, records: &Records, attempt: &Attempt) -> Result<Next, Failure> {
        let xendit = self.xendit()?;
        let id = attempt.reference.as_ref().map_or("", |id| id.as_str());
        let found = xendit
            .link(id, self.deadline())
            .await
            .map_err(|why| unavailable(Source::Xendit, &why))?;
        let mut link = found
            .ok_or_else(|| unavailable(Source::Xendit, "an open payout link was not found"))?;
        if link.is_unclaimed
            && (records.payment.is_disputed() || records.refund.owed() < attempt.amount)
            && let Sent::Accepted(voided) = xendit.void_link(&link, self.deadline()).await
            && voided.state == TransferState::Failed
        {
            link.state = TransferState::Failed;
        }
        let Some(step) = records.adopt_link(&link) else { return Ok(Next::Later) };
        Ok(if self.take(records, step).await? == Taken::Done { Next::AtOnce } else { Next::Later })
    }
}
