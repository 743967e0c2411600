//! One examination of a refund by the leader: it reads the records, asks the gateway, and carries
//! out the action that [`crate::machine`] chooses. It sends at most one request that pays.

use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::Consistency;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::Attempt;
use stampede_domain::{PaymentName, Refusal};
use stampede_input::gateway::Source;
use stampede_net::errors::{Failure, Reason};
use tokio::time::Instant;

use crate::commit::{Committed, Permit};
use crate::look_up::Route;
use crate::machine::steps::Request;
use crate::machine::{self, Action};
use crate::progress::Progress;
use crate::records::{Phase, Records};
use crate::statement::{LookUp, RefundRequest, Sent, Statement, Transfer, TransferState};
use crate::{Refunder, limits, planted};

/// Result of an examination.
#[derive(Debug)]
pub(crate) enum Examined {
    /// There is nothing to do, and the gateway was not asked.
    Idle,
    Again {
        at: Instant,
        /// A failure that may concern every refund of the gateway.
        failure: Option<String>,
    },
}

/// When the refund is examined again.
enum Next {
    Never,
    /// The ledger has changed, so there may be another step.
    AtOnce,
    Later,
    /// The gateway was unavailable or had too little balance.
    AfterFailure(String),
}

impl<N: LedgerNode> Refunder<N> {
    pub(crate) async fn examine(
        &self,
        source: Source,
        name: &PaymentName,
        progress: &mut Progress,
    ) -> Examined {
        let next = self.advance(source, name, progress).await.unwrap_or_else(|failure| {
            tracing::debug!(event = "refund_postponed", payment = %name, "{}", failure.message);
            if failure.reason == Reason::GatewayUnavailable {
                Next::AfterFailure(failure.message)
            } else {
                Next::Later
            }
        });
        let (at, failure) = match next {
            Next::Never => return Examined::Idle,
            Next::AtOnce => (Instant::now(), None),
            Next::Later => (progress.back_off(self.settings), None),
            Next::AfterFailure(why) => (progress.back_off(self.settings), Some(why)),
        };
        progress.failures = if failure.is_some() { progress.failures.saturating_add(1) } else { 0 };
        Examined::Again { at, failure }
    }

    async fn advance(
        &self,
        source: Source,
        name: &PaymentName,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        let records = self.records(name, Consistency::Stale).await?;
        let Some(records) = records.filter(|it| it.gateway_to_ask() == Some(source)) else {
            return Ok(Next::Never);
        };
        progress.see(records.open_attempt().map(|attempt| (attempt.number, attempt.sends)));
        let next = match records.phase() {
            Phase::Link(attempt) => self.follow_link(&records, attempt, progress).await,
            _ => self.pay_by_api(&records, progress).await,
        };
        match &next {
            Err(failure) if failure.reason == Reason::GatewayUnavailable => {
                self.count_failed_look_up(&records, &failure.message, progress).await?;
            }
            _ => progress.failed_look_ups = 0,
        }
        next
    }

    async fn count_failed_look_up(
        &self,
        records: &Records,
        why: &str,
        progress: &mut Progress,
    ) -> Result<(), Failure> {
        progress.failed_look_ups = progress.failed_look_ups.saturating_add(1);
        if progress.failed_look_ups == limits::FAILED_LOOK_UPS_BEFORE_OBSTACLE {
            let payment = &records.payment.name;
            tracing::warn!(event = "refund_look_up_failing", %payment, "{why}");
        }
        if progress.failed_look_ups >= limits::FAILED_LOOK_UPS_BEFORE_OBSTACLE {
            self.update_ledger(records, machine::after_failed_look_ups(records), progress).await?;
        }
        Ok(())
    }

    async fn pay_by_api(
        &self,
        records: &Records,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        // Evaluate `is_overdue` before the look-up. A look-up that starts too early can miss a
        // request, however late it ends.
        let mut is_overdue = progress.is_overdue(self.settings);
        let mut found = self.look_up(&records.payment).await?;
        planted::ignore_look_up(records, &mut found, &mut is_overdue);
        let action = machine::after_look_up(records, found.shown(), is_overdue);
        let action = self.check_before_paying(records, action).await?;
        match (action, &found) {
            (Action::Send(request), LookUp::Found(statement, route)) => {
                self.send(records, request, statement, route, progress).await
            }
            (action, _) => self.update_ledger(records, action, progress).await,
        }
    }

    /// Gets a permit, sends the request, and records the response.
    async fn send(
        &self,
        records: &Records,
        request: Request,
        statement: &Statement,
        route: &Route,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        let payment = &records.payment.name;
        let command = request.permitting_step().into_command(payment.clone());
        let Ok(Permit { deadline }) = self.permit(records, command).await? else {
            return Ok(Next::Later);
        };
        let Request { number, sends, amount, .. } = request;
        progress.see(Some((number, sends)));

        let call = RefundRequest { payment, number, amount, deadline };
        let response = match route {
            Route::Midtrans(route) => self.midtrans()?.refund(route, call).await,
            Route::Xendit(route) => self.xendit()?.refund(route, call).await,
        };
        if let Sent::Rejected(obstacle, code) = &response {
            let obstacle = obstacle.name();
            tracing::info!(event = "refund_rejected", %payment, code, obstacle, "it paid nothing");
        }
        if let Sent::Duplicate(code) = &response {
            tracing::warn!(event = "refund_duplicate", %payment, code, "it may have been paid");
        }

        let mut next = Next::Later;
        for step in machine::responses::after_response(records, statement, request, &response) {
            next = self.record(records, step, progress).await?;
        }
        Ok(gateway_wide_failure(response).map_or(next, Next::AfterFailure))
    }

    /// Records the state of an open link. If the refund is held or in doubt, or the link's amount
    /// is no longer owed, this first tries to void the link, unless the buyer has claimed it.
    async fn follow_link(
        &self,
        records: &Records,
        attempt: &Attempt,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        let found = self.link_by_number(records, attempt.channel.link(), None).await?;
        let Some(mut link) = found else {
            let action = machine::links::when_not_shown(records, attempt);
            return self.update_ledger(records, action, progress).await;
        };
        let is_held = records.payment.is_disputed() || records.doubt.is_some();
        let is_owed = !is_held && records.refund.owed() >= attempt.amount;
        if !is_owed && link.is_unclaimed {
            let sent = self.xendit()?.void_link(&link, self.deadline()).await;
            if matches!(sent, Sent::Accepted(voided) if voided.state == TransferState::Failed) {
                link.state = TransferState::Failed;
            } else if attempt.reference.is_some() {
                self.explain(records, Obstacle::LinkCallFailed).await?;
                return Ok(Next::Later);
            }
        }
        let action = machine::links::when_shown(records, &link);
        self.update_ledger(records, action, progress).await
    }

    /// Carries out an action that sends nothing.
    async fn update_ledger(
        &self,
        records: &Records,
        action: Action,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        match action {
            Action::Record(step) => return self.record(records, step, progress).await,
            Action::Explain(cause) => self.explain(records, cause).await?,
            Action::Wait | Action::Send(_) => {}
        }
        Ok(Next::Later)
    }

    async fn record(
        &self,
        records: &Records,
        step: RefundStep,
        progress: &mut Progress,
    ) -> Result<Next, Failure> {
        let is_payout = matches!(step, RefundStep::RecordPayout { .. });
        let is_failure = matches!(step, RefundStep::Fail { .. });
        let is_link = matches!(records.phase(), Phase::Link(_));
        match self.commit(records, step).await? {
            Committed::Done if is_payout || is_link => return Ok(Next::AtOnce),
            Committed::Done | Committed::Replayed if is_failure => progress.see(None),
            // The gateway has paid the buyer, but the ledger refuses to record the payout.
            Committed::Refused(
                refusal @ (Refusal::ReversalTooLarge
                | Refusal::ReversalsFull
                | Refusal::ReversalReused { .. }
                | Refusal::SettlementCorrected),
            ) => {
                let payment = &records.payment.name;
                let obstacle = Obstacle::BooksDiffer.name();
                tracing::warn!(event = "refund_needs_clerk", %payment, obstacle, "{refusal}");
                self.explain(records, Obstacle::BooksDiffer).await?;
            }
            _ => {}
        }
        Ok(Next::Later)
    }
}

/// Returns the cause of a failure, if the other refunds at this gateway are likely to fail too.
fn gateway_wide_failure(response: Sent<Transfer>) -> Option<String> {
    match response {
        Sent::Unknown(why) => Some(why),
        // One wallet's closing hours must not hold up the other methods.
        Sent::Rejected(Obstacle::TemporarilyRefused, _) => None,
        Sent::Rejected(obstacle, code) if obstacle.remedy() == Remedy::Retry => Some(code),
        Sent::Rejected(..) | Sent::Duplicate(_) | Sent::Accepted(_) => None,
    }
}
