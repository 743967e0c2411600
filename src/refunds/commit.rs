//! Reads and commits of the refund engine, including the commit that permits a request to a
//! gateway.

use std::time::Duration;

use stampede_api::ledger_node::LedgerNode;
use stampede_base::clock;
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::Channel;
use stampede_domain::{Action, Command, Outcome, PaymentName, Refusal};
use stampede_gateways::Source;
use stampede_net::errors::{Failure, Reason};
use tokio::time::Instant;

use crate::Refunder;
use crate::machine::steps;
use crate::metrics::AttemptResult;
use crate::records::{Phase, Records};

/// The right to send one request, which has to end by `deadline`.
pub(crate) struct Permit {
    pub(crate) deadline: Instant,
}

/// The ledger's answer to a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Committed {
    Done,
    Replayed,
    Refused(Refusal),
}

impl<N: LedgerNode> Refunder<N> {
    /// Returns `None` if there is no such payment, or it has no refund.
    pub(crate) async fn records(
        &self,
        name: &PaymentName,
        consistency: Consistency,
    ) -> Result<Option<Records>, Failure> {
        let name = name.clone();
        let settings = self.settings;
        let read = move |view: &N::View| match payment_ids::find(view, &name)? {
            Some(payment) => Records::read(view, payment, settings),
            None => Ok(None),
        };
        let (_, records) = self.handler.read(consistency, CALL_DEADLINE_DEFAULT, read).await?;
        Ok(records)
    }

    /// Commits a step that this node has decided on, and so attributes it to no caller.
    pub(crate) async fn commit(
        &self,
        records: &Records,
        step: RefundStep,
    ) -> Result<Committed, Failure> {
        self.submit(records, step.into_command(records.payment.name.clone())).await
    }

    /// Shows in the ledger why the refund waits.
    pub(crate) async fn explain(&self, records: &Records, cause: Obstacle) -> Result<(), Failure> {
        if let Some(step) = steps::explain(records, cause) {
            self.commit(records, step).await?;
        }
        Ok(())
    }

    /// Commits a `Start` or `Resend` step, and returns the permit to send its request.
    ///
    /// A node that was paused or cut off during the commit gets no permit, because a new leader may
    /// already treat the request as lost.
    pub(crate) async fn permit(
        &self,
        records: &Records,
        command: Command,
    ) -> Result<Result<Permit, Refusal>, Failure> {
        let proposed = Instant::now();
        let proposed_ms = clock::unix_ms();
        match self.submit(records, command).await? {
            Committed::Done => {}
            Committed::Replayed => return Ok(Err(Refusal::AttemptStale)),
            Committed::Refused(refusal) => return Ok(Err(refusal)),
        }
        // The monotonic clock stops while a machine is suspended, so the wall clock counts too.
        let by_wall_clock = Duration::from_millis(clock::unix_ms().saturating_sub(proposed_ms));
        let elapsed = proposed.elapsed().max(by_wall_clock);
        let timeout = self.settings.request_timeout;
        if elapsed > timeout / 2 {
            let message = "the attempt was committed too slowly to be sent: try again";
            return Err(Failure::new(Reason::OutcomeUnknown, message));
        }
        Ok(Ok(Permit { deadline: proposed + timeout }))
    }

    async fn submit(&self, records: &Records, command: Command) -> Result<Committed, Failure> {
        let (commit_info, outcome) =
            self.handler.execute(command.clone(), CALL_DEADLINE_DEFAULT).await?;
        if let Outcome::Refused(refusal) = outcome {
            return Ok(Committed::Refused(refusal));
        }
        if commit_info.replayed {
            return Ok(Committed::Replayed);
        }
        if let Action::Refund(command) = &command.action {
            log_if_for_a_clerk(records, &command.step);
            self.count(records, &command.step);
        }
        Ok(Committed::Done)
    }

    fn count(&self, records: &Records, step: &RefundStep) {
        let has_open_link = matches!(records.phase(), Phase::Link(_));
        let (result, is_link) = match step {
            RefundStep::Start { channel, .. } => {
                (AttemptResult::Started, *channel != Channel::Refund)
            }
            RefundStep::Resend { .. } => (AttemptResult::Resent, has_open_link),
            RefundStep::RecordPayout { paid, .. } => {
                (AttemptResult::Paid, matches!(paid, PaidOut::Link(..)))
            }
            RefundStep::Fail { .. } => (AttemptResult::Failed, has_open_link),
            _ => return,
        };
        let source = if is_link { Some(Source::Xendit) } else { records.source() };
        if let Some(source) = source {
            self.metrics.attempts(source, result).add(1);
        }
    }
}

fn log_if_for_a_clerk(records: &Records, step: &RefundStep) {
    if let RefundStep::Defer { obstacle, .. } | RefundStep::Fail { obstacle, .. } = step
        && obstacle.remedy() == Remedy::Clerk
    {
        let payment = &records.payment.name;
        let why = obstacle.explanation();
        tracing::warn!(event = "refund_needs_clerk", %payment, obstacle = obstacle.name(), "{why}");
    }
}
