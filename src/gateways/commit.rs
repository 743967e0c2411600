//! Submission of a notification's commands, and conversion of the ledger's replies into a response.

use stampede_api::ledger_node::LedgerNode;
use stampede_api::wire;
use stampede_base::return_if_planted;
use stampede_consensus::Consistency;
use stampede_consensus::admission::PriorityClass;
use stampede_domain as domain;
use stampede_domain::refund::command::RefundOutcome;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{
    Action, Caller, Command, Credential, LedgerView as _, Payment, PaymentName, Refund, Refusal,
    Reply, ReversedPayment, Role, Rupiah, doubt,
};
use stampede_net::errors::{Failure, Reason};
use stampede_net::methods::CallKind;

use super::confirm::unavailable;
use super::deadline::Deadline;
use super::http::WebhookServer;
use super::response::WebhookResponse;
use super::{Outcome, Source, planted};

fn payment_of(command: &Command) -> Option<&PaymentName> {
    match &command.action {
        Action::RecordPayment(report) => Some(&report.name),
        Action::ReversePayment { payment, .. } => Some(payment),
        Action::Refund(command) => Some(&command.payment),
        _ => None,
    }
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Commits the commands of one notification in one log entry.
    pub async fn record(&self, commands: Vec<Command>, deadline: &Deadline) -> WebhookResponse {
        self.admit(commands.into_iter().map(|command| self.signed(command)).collect(), deadline)
            .await
    }

    /// Like [`Self::record`], for commands that may be about another gateway's payment. A gateway
    /// has no right to change such a payment, so the node submits those commands in its own name.
    pub(super) async fn record_from(
        &self,
        source: Source,
        commands: Vec<Command>,
        deadline: &Deadline,
    ) -> WebhookResponse {
        let is_own = commands
            .iter()
            .filter_map(payment_of)
            .all(|payment| payment.gateway.as_str() == source.name());
        if is_own {
            self.record(commands, deadline).await
        } else {
            self.admit(commands, deadline).await
        }
    }

    async fn admit(&self, commands: Vec<Command>, deadline: &Deadline) -> WebhookResponse {
        let Some(_permit) = self.handler.limiter().try_acquire(CallKind::Webhook) else {
            return self.shed();
        };
        let committed = self.commit(commands, deadline);
        return_if_planted!(planted::skips_commit(), planted::acknowledge_early(committed).await);
        committed.await
    }

    /// Sheds a notification. While notifications are shed, the handler admits no new orders.
    fn shed(&self) -> WebhookResponse {
        self.metrics.turned_away.add(1);
        self.handler.node().shed(PriorityClass::Confirmation);
        unavailable(Failure::new(
            Reason::Overloaded,
            self.handler.limiter().shed_message(CallKind::Webhook),
        ))
    }

    /// Attributes a command to the gateway that signed the notification.
    fn signed(&self, command: Command) -> Command {
        let role = if self.handler.drill().is_some() { Role::Drill } else { Role::Gateway };
        match payment_of(&command)
            .map(|payment| Caller::new(role, payment.gateway.as_str(), Credential::SignedNotice))
        {
            Some(Ok(gateway)) => command.given_by(gateway),
            _ => command,
        }
    }

    /// Commits the commands, and builds the response from one reply. It prefers the first refusal,
    /// then the last reply that is not a replay, and then the last reply.
    pub(super) async fn commit(
        &self,
        commands: Vec<Command>,
        deadline: &Deadline,
    ) -> WebhookResponse {
        if let Err(response) = self.check_not_early(&commands, deadline).await {
            return response;
        }

        let (replies, term) = match self.handler.submit(commands, deadline.left()).await {
            Ok(submitted) => (submitted.replies, submitted.term),
            Err(failure) => return unavailable(failure),
        };
        let is_refused = |reply: &Reply| matches!(reply.outcome, domain::Outcome::Refused(_));
        if !replies.iter().all(is_refused) {
            deadline.mark_written();
        }
        let refused = replies.iter().find(|reply| is_refused(reply));
        let reply =
            refused.or_else(|| replies.iter().rfind(|reply| !reply.replayed)).or(replies.last());
        let response = reply.and_then(|reply| respond(reply, term)).unwrap_or_else(|| {
            WebhookResponse::new(
                Outcome::Unavailable,
                Some("the ledger's reply does not match the command".to_owned()),
            )
        });

        for reply in &replies {
            if let domain::Outcome::PaymentReversed(reversed) = &reply.outcome
                && self.may_be_paid_twice(reversed, deadline).await
            {
                return response
                    .needing_review("the refund may have been paid twice, or not be owed");
            }
        }
        response
    }

    /// Whether the ledger took this reversal for a payout that was already settled, or for the
    /// payout of a refund in doubt. If the ledger cannot be read, the answer is yes, because a
    /// needless review costs less than a hidden loss.
    async fn may_be_paid_twice(&self, reversed: &ReversedPayment, deadline: &Deadline) -> bool {
        let reversal = &reversed.reversal;
        if reversal.refund_part == Rupiah::ZERO {
            return false;
        }

        let name = reversed.payment.clone();
        let place = reversal.place;
        let look_up = move |view: &N::View| {
            let Some(payment) = view.get::<Payment>(&name)? else { return Ok(false) };
            let Some(refund) = view.get::<Refund>(&name)? else { return Ok(false) };
            let duplicates = refund.assumed_duplicates(&payment);
            if duplicates.iter().any(|duplicate| duplicate.settlement.place == place) {
                return Ok(true);
            }

            let unpaid = Refund { settled: None, ..refund };
            let doubt = doubt::from_order(view, view.feature_level()?, &unpaid, &payment)?;
            // Another system may refund its own sale.
            Ok(doubt.is_some_and(|doubt| doubt != Obstacle::OrderUnknown))
        };
        let read = self.handler.read(Consistency::Linearizable, deadline.left(), look_up).await;
        read.ok().is_none_or(|(_, needs_review)| needs_review)
    }
}

fn respond(reply: &Reply, term: u64) -> Option<WebhookResponse> {
    Some(match &reply.outcome {
        domain::Outcome::PaymentRecorded(payment) => {
            WebhookResponse::from_payment(payment, reply, term)
        }
        domain::Outcome::PaymentReversed(reversed) => {
            WebhookResponse::from_reversal(reversed, reply, term)
        }
        domain::Outcome::Refund(outcome) => match &**outcome {
            RefundOutcome::Done => WebhookResponse::from_hold(reply, term),
            RefundOutcome::TransferFailed(failed) => {
                WebhookResponse::from_failed_transfer(failed, reply, term)
            }
        },
        domain::Outcome::Refused(refusal) => {
            let commit_info = wire::receipt(reply.place, reply.replayed, term);
            // These refusals are caused by the cluster's state rather than by the notification, so
            // the gateway must send it again.
            let is_not_now = matches!(
                refusal,
                Refusal::TrafficHeld | Refusal::LeaseExhausted | Refusal::Rehearsal
            );
            let outcome = if is_not_now { Outcome::Unavailable } else { Outcome::Conflict };
            WebhookResponse::from_failure(outcome, Failure::refused(*refusal, Some(commit_info)))
        }
        _ => return None,
    })
}
