//! The handler's write path: applies the load shedding that needs decoded commands, and submits
//! the commands to the node.

use std::time::Duration;

use stampede_consensus::admission::PriorityClass;
use stampede_consensus::{Consistency, RetryReason, StreamOrder, SubmitError, Submitted};
use stampede_domain::Command;
use stampede_net::errors::{Failure, Reason};
use stampede_net::methods::CallKind;

use super::Handler;
use crate::admission::sharer::Sharer;
use crate::ledger_node::LedgerNode;

impl<N: LedgerNode> Handler<N> {
    /// Checks that the cluster sells. The node checks this for every command, so call it only
    /// before work that has an effect without one, such as a call to a gateway.
    ///
    /// # Errors
    /// `NOT_FINALIZED`, or the error of a read if this node cannot learn the cluster's level.
    pub async fn require_sales(&self, within: Duration) -> Result<(), Failure> {
        if self.node().level().sells() {
            return Ok(());
        }

        // The level may have risen in an entry that this node has not applied yet.
        self.read(Consistency::Linearizable, within, |_| Ok(())).await?;
        if self.node().level().sells() {
            return Ok(());
        }
        Err(Failure::new(Reason::NotFinalized, RetryReason::NotFinalized.to_string()))
    }

    /// Proposes commands and waits for the ledger's replies. A new order must already hold the
    /// permit of its unary call.
    pub async fn submit(
        &self,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, Failure> {
        self.propose(None, commands, within).await
    }

    /// Submits a client's batch, within the fair share of `sharer`. If the batch arrived on a
    /// stream, `stream` keeps that stream's batches in order. The batch is enqueued when the future
    /// is first polled.
    pub async fn submit_from(
        &self,
        sharer: Sharer,
        stream: Option<&StreamOrder>,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, Failure> {
        let class = PriorityClass::for_commands(&commands);

        // Every command except a confirmation counts towards the caller's share, because a
        // cancellation or a stamping costs the log as much as an order.
        let charged = commands.iter().filter(|command| !command.is_confirmation()).count();
        let has_payments = charged < commands.len();
        let acquire = || self.inner.limiter.try_acquire_orders(sharer, charged, has_payments);
        let permit = class.is_shed_with_reads().then(acquire);

        match &permit {
            Some(None) => Err(self.shed(
                class,
                "this caller has its share of the orders, reads or batches in flight",
            )),
            _ => self.propose(stream, commands, within).await,
        }
    }

    async fn propose(
        &self,
        stream: Option<&StreamOrder>,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, Failure> {
        let commands: Vec<_> =
            commands.into_iter().map(|command| command.in_drill(self.drill)).collect();

        let class = PriorityClass::for_commands(&commands);
        if class.is_shed_with_reads() && self.inner.reads.is_full() {
            return Err(self.shed(class, "reads are being shed, so new orders are shed too"));
        }
        if class.is_shed_with_reads() && !self.inner.limiter.would_admit(CallKind::Webhook) {
            return Err(self
                .shed(class, "webhook notifications are being shed, so new orders are shed too"));
        }

        let submitted = match stream {
            Some(stream) => self.inner.node.submit_on(stream, commands, within).await,
            None => self.inner.node.submit(commands, within).await,
        };
        submitted.map_err(|error| {
            let leader = match &error {
                SubmitError::Retry { leader, .. } | SubmitError::Unknown { leader, .. } => *leader,
                SubmitError::LevelTooLow(_) | SubmitError::Stopped(_) => None,
            };
            self.with_leader(Failure::from(&error), leader)
        })
    }

    fn shed(&self, class: PriorityClass, message: &str) -> Failure {
        debug_assert!(class != PriorityClass::Confirmation, "the highest class is not shed here");

        self.inner.node.shed(class);
        Failure::new(Reason::Overloaded, message)
    }
}
