//! Automatic refunds: the leader pays the refunds due through the gateways' APIs, and any node
//! makes a payout link for those that an API cannot pay.
//!
//! The ledger decides whether money may be sent, and this module only proposes. No gateway keeps an
//! idempotency key for long, so three rules keep a refund from being paid twice:
//!
//! 1. A request is sent only after a look-up of the payment and its refunds ([`plan`]).
//! 2. A request is sent only with a [`Permit`]: a `Start` or `Resend` that has just been committed.
//! 3. A request counts as lost only if a look-up misses it that began at least twice its timeout
//!    after this node saw that commit ([`examine`]).
//!
//! What a buyer is owed is decided in [`stampede_domain::refund`]. Clerks pay the remaining refunds
//! with payout files, which the crate `reconciliation` reads.
//!
//! `tests/cluster/operating/refunds` shows each against mocks of the gateways.

mod examine;
mod leader;
pub mod ledger_metrics;
pub mod limits;
mod links;
mod metrics;
mod midtrans;
mod plan;
mod schedule;
mod statement;
pub mod survey;
mod xendit;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
pub use links::PayoutLinks;
use stampede_base::clock;
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::command::{RefundCommand, RefundStep};
use stampede_domain::refund::obstacle::Remedy;
use stampede_domain::refund::payout::Channel;
use stampede_domain::{Command, LedgerView, Outcome, Payment, PaymentName, Refusal};
use stampede_gateways::endpoint::Endpoint;
use stampede_gateways::fields::{Field, charge_of, order_of};
use stampede_gateways::{ForeignIds, Secret, SharedSecrets, Source};
use stampede_input::gateway::parse_extended_order;
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::handler::Handler;
use stampede_transport::ledger_node::LedgerNode;
use stampede_transport::wire;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use self::metrics::AttemptResult;
pub use self::metrics::RefundMetrics;
use self::midtrans::{Midtrans, Route};
use self::plan::Records;
use self::statement::Statement;
use self::xendit::{Product, Xendit};

/// The section `refunds` of the configuration.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    pub request_timeout: Duration,
    pub retry_interval: Duration,
    pub per_second: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            request_timeout: Duration::from_millis(limits::REFUND_REQUEST_TIMEOUT_MS_DEFAULT),
            retry_interval: Duration::from_millis(limits::REFUND_RETRY_INTERVAL_MS_DEFAULT),
            per_second: limits::REFUNDS_PER_SECOND_DEFAULT,
        }
    }
}

/// The APIs that this node can call, with keys that can be replaced while it runs.
#[derive(Default)]
pub struct Apis {
    pub midtrans: Option<(Endpoint, SharedSecrets)>,
    pub xendit: Option<(Endpoint, Arc<ArcSwapOption<Secret>>)>,
}

/// A node's means to pay the refunds of the real ledger.
pub struct Refunder<N> {
    handler: Handler<N>,
    midtrans: Option<Midtrans>,
    xendit: Option<Xendit>,
    settings: Settings,
    metrics: Arc<RefundMetrics>,
    link_requests: Arc<Semaphore>,
}

/// Result of a look-up.
enum Found {
    Midtrans(Statement, Route),
    Xendit(Statement, Product),
}

impl Found {
    const fn statement(&self) -> &Statement {
        let (Self::Midtrans(statement, _) | Self::Xendit(statement, _)) = self;
        statement
    }
}

/// The right to send one request, which has to end by `deadline`.
struct Permit {
    deadline: Instant,
}

/// The ledger's answer to a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Taken {
    Done,
    Replayed,
    Refused(Refusal),
}

impl<N: LedgerNode> Refunder<N> {
    pub fn new(
        handler: Handler<N>,
        apis: Apis,
        settings: Settings,
        metrics: Arc<RefundMetrics>,
    ) -> Arc<Self> {
        Arc::new(Self {
            handler,
            midtrans: apis.midtrans.map(|(endpoint, secrets)| Midtrans {
                endpoint,
                secrets,
                metrics: metrics.clone(),
            }),
            xendit: apis.xendit.map(|(endpoint, key)| Xendit {
                endpoint,
                key,
                metrics: metrics.clone(),
            }),
            settings,
            metrics,
            link_requests: Arc::new(Semaphore::new(limits::LINK_REQUESTS_IN_FLIGHT_MAX)),
        })
    }

    fn midtrans(&self) -> Result<&Midtrans, Failure> {
        self.midtrans
            .as_ref()
            .ok_or_else(|| unavailable(Source::Midtrans, "gateways.midtrans_status_url is not set"))
    }

    fn xendit(&self) -> Result<&Xendit, Failure> {
        self.xendit
            .as_ref()
            .ok_or_else(|| unavailable(Source::Xendit, "gateways.xendit_api_url is not set"))
    }

    fn deadline(&self) -> Instant {
        Instant::now() + self.settings.request_timeout
    }

    async fn records(
        &self,
        name: &PaymentName,
        consistency: Consistency,
    ) -> Result<Option<Records>, Failure> {
        let name = name.clone();
        let look_up = move |view: &N::View| {
            payment_ids::find(view, &name)?.map_or(Ok(None), |payment| records_of(view, payment))
        };
        Ok(self.handler.read(consistency, CALL_DEADLINE_DEFAULT, look_up).await?.1)
    }

    /// Looks a payment up at its gateway. Returns `None` if that has no such payment.
    async fn inspect(&self, records: &Records) -> Result<Option<Found>, Failure> {
        let (Some(source), payment) = (records.source(), &records.payment) else { return Ok(None) };
        let found = match source {
            Source::Midtrans => self
                .midtrans()?
                .inspect(payment, self.deadline())
                .await
                .map(|it| it.map(|it| Found::Midtrans(it.0, it.1))),
            Source::Xendit => self
                .xendit()?
                .inspect(payment, self.deadline())
                .await
                .map(|it| it.map(|it| Found::Xendit(it.0, it.1))),
        };
        let Some(found) = found.map_err(|why| unavailable(source, &why))? else { return Ok(None) };
        Ok(self.is_money_of(payment, source, found.statement()).await?.then_some(found))
    }

    /// Whether the gateway's payment is this one and no other. Otherwise a false entry that names a
    /// real transaction would be refunded with another buyer's money.
    async fn is_money_of(
        &self,
        payment: &Payment,
        source: Source,
        statement: &Statement,
    ) -> Result<bool, Failure> {
        let foreign = ForeignIds::of(self.handler.presumed_original_key());
        let mut charge = None;
        if let Some(text) = statement.merchant_id.as_deref() {
            let field = Field { name: "order_id", text };
            if ![order_of(source, &foreign, field).ok(), parse_extended_order(text)]
                .contains(&Some(payment.order))
            {
                return Ok(false);
            }
            charge =
                charge_of(source, &foreign, "", field).ok().filter(|_| source == Source::Midtrans);
        }
        let name = payment.name.clone();
        let ids: Vec<_> = [&statement.id]
            .into_iter()
            .chain(&statement.other_id)
            .map(|id| name.with_id(id.clone()))
            .collect();
        let look_up = move |view: &N::View| {
            let mut owners =
                ids.iter().map(|id| payment_ids::find(view, id)).collect::<Result<Vec<_>, _>>()?;
            // A payment that has only the merchant's id may be any transaction of that charge.
            let by_charge = charge.map(|charge| view.payment(&charge)).transpose()?.flatten();
            owners.push(by_charge.filter(|other| other.aliases.is_empty()));
            Ok(owners.into_iter().flatten().all(|owner| owner.name == name))
        };
        Ok(self.handler.read(Consistency::Stale, CALL_DEADLINE_DEFAULT, look_up).await?.1)
    }

    /// Returns a step that has to come before any new attempt, because an earlier link has not
    /// ended as the ledger says.
    async fn check_earlier_links(&self, records: &Records) -> Result<Option<RefundStep>, Failure> {
        for id in records.earlier_links() {
            let link = self
                .xendit()?
                .link(id.as_str(), self.deadline())
                .await
                .map_err(|why| unavailable(Source::Xendit, &why))?;
            let link = link.ok_or_else(|| {
                unavailable(Source::Xendit, "an earlier payout link was not found")
            })?;
            if let Some(step) = records.adopt_link(&link) {
                return Ok(Some(step));
            }
        }
        Ok(None)
    }

    /// Commits a step of this node's own.
    async fn take(&self, records: &Records, step: RefundStep) -> Result<Taken, Failure> {
        self.submit(records, step.of(records.payment.name.clone())).await
    }

    /// Commits a `Start` or `Resend`. A node that was paused or cut off meanwhile gets no permit,
    /// because its successor may by now count the request as lost.
    async fn permit(
        &self,
        records: &Records,
        command: Command,
    ) -> Result<Result<Permit, Refusal>, Failure> {
        let proposed = Instant::now();
        let proposed_ms = clock::unix_ms();
        let timeout = self.settings.request_timeout;
        match self.submit(records, command).await? {
            Taken::Done => {}
            Taken::Replayed => return Ok(Err(Refusal::AttemptStale)),
            Taken::Refused(refusal) => return Ok(Err(refusal)),
        }
        // The monotonic clock stops while a machine is suspended.
        if proposed
            .elapsed()
            .max(Duration::from_millis(clock::unix_ms().saturating_sub(proposed_ms)))
            > timeout / 2
        {
            return Err(Failure::new(
                Reason::OutcomeUnknown,
                "the attempt was committed too slowly to be sent: try again",
            ));
        }
        Ok(Ok(Permit { deadline: proposed + timeout }))
    }

    async fn submit(&self, records: &Records, command: Command) -> Result<Taken, Failure> {
        let (receipt, outcome) =
            self.handler.execute(command.clone(), CALL_DEADLINE_DEFAULT).await?;
        let taken = if let Outcome::Refused(refusal) = outcome {
            Taken::Refused(refusal)
        } else if receipt.replayed {
            Taken::Replayed
        } else {
            Taken::Done
        };
        if let (Taken::Done, Command::Refund(command)) = (taken, command.action())
            && let RefundCommand::Of(_, step) = &**command
        {
            self.report(records, step);
        }
        Ok(taken)
    }

    /// Counts a committed step, and logs one that needs a clerk.
    fn report(&self, records: &Records, step: &RefundStep) {
        if let RefundStep::Defer { obstacle, .. } | RefundStep::Fail { obstacle, .. } = step
            && obstacle.remedy() == Remedy::Clerk
        {
            let payment = &records.payment.name;
            let why = obstacle.explanation();
            tracing::warn!(event = "refund_needs_clerk", %payment, obstacle = obstacle.name(), "{why}");
        }
        let open = records.open().map_or(Channel::Refund, |attempt| attempt.channel);
        let (result, link) = match step {
            RefundStep::Start { channel, .. } => (AttemptResult::Started, channel.link()),
            RefundStep::Resend { .. } => (AttemptResult::Resent, open.link()),
            RefundStep::RecordPayout { paid, .. } => {
                (AttemptResult::Paid, paid.link_and_amount().0)
            }
            RefundStep::Fail { .. } => (AttemptResult::Failed, open.link()),
            RefundStep::Approve(_)
            | RefundStep::Claim { .. }
            | RefundStep::Unclaim { .. }
            | RefundStep::Retry
            | RefundStep::Abandon { .. }
            | RefundStep::OpenDispute { .. }
            | RefundStep::FailTransfer { .. }
            | RefundStep::Defer { .. }
            | RefundStep::Accept { .. } => return,
        };
        if let Some(source) = if link > 0 { Some(Source::Xendit) } else { records.source() } {
            self.metrics.attempts(source, result).increment(1);
        }
    }
}

fn records_of<V: LedgerView>(view: &V, payment: Payment) -> Result<Option<Records>, V::Error> {
    let context = wire::refund_context(&view.totals()?);
    Ok(view.refund(&payment.name)?.map(|refund| Records { payment, refund, context }))
}

fn unavailable(source: Source, why: &str) -> Failure {
    Failure::new(
        Reason::GatewayUnavailable,
        format!("the API of {} gave no result: {why}", source.name()),
    )
}
