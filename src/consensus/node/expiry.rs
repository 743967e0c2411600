//! Leader task that proposes the expiry of overdue orders, and holds them after an outage.
//!
//! The task only checks whether any order is due. Which orders expire is decided by ledger time
//! when the entry is applied. It runs on every node, so that a new leader knows for how long the
//! cluster has taken no payments.

use std::time::Duration;

use openraft::type_config::TypeConfigExt;
use stampede_domain::limits::EXPIRE_ORDERS_MAX;
use stampede_domain::{Action, Command, DrillId, FeatureLevel, LedgerView as _, Outcome, Reply};
use stampede_storage::LedgerStore as _;

use crate::api::{RetryReason, SubmitError};
use crate::limits;
use crate::node::Node;
use crate::proposer::request::RequestSource;
use crate::types::{ConfigOf, NodeTypes};

impl<T: NodeTypes> Node<T> {
    /// Runs until the node stops.
    pub(crate) async fn expire_orders(self) {
        let uptime = || self.replica().uptime();
        let last_entry_ms = self.ledger().view().totals().map_or(0, |it| it.ledger_time.0);
        let is_new = last_entry_ms == 0 && self.status().last_log_index.is_none();
        // The uptime at which the cluster last took payments, and at which it came back.
        let mut was_up_at: Option<Duration> = None;
        let mut came_back_at = None;
        let mut has_lacked_leader = false;
        let mut has_more = false;

        while self.replica().is_running() {
            if !std::mem::take(&mut has_more) {
                ConfigOf::<T>::sleep(limits::EXPIRY_POLL_INTERVAL).await;
            }
            has_lacked_leader |= !self.health().hears_leader();
            if !self.takes_payments() {
                came_back_at = None;
                continue;
            }

            // The time before this run was no outage if the node is new, or has found a leader at
            // once.
            let leads = self.replica().proposer.leads();
            if was_up_at.is_none() && (is_new || !(leads || has_lacked_leader)) {
                was_up_at = Some(uptime());
            }

            let since_last_entry = || self.replica().time.now().0.saturating_sub(last_entry_ms);
            let outage = was_up_at
                .map_or_else(|| Duration::from_millis(since_last_entry()), |at| uptime() - at);
            if outage >= limits::OUTAGE_MIN {
                // A follower may only have been away itself. It stands by briefly, in case the
                // leader fails before it has held the orders.
                let back_for = uptime().saturating_sub(*came_back_at.get_or_insert_with(uptime));
                let is_dealt_with = if leads {
                    self.hold_orders_after(outage).await
                } else {
                    back_for >= limits::OUTAGE_STANDBY
                };
                if !is_dealt_with {
                    continue;
                }
                was_up_at = Some(uptime());
            }
            came_back_at = None;

            if leads && self.has_due_orders().await {
                match self.expire(None).await {
                    Ok(count) => has_more = count == EXPIRE_ORDERS_MAX,
                    // Load is no outage.
                    Err(SubmitError::Retry { reason: RetryReason::Overloaded, .. }) => {}
                    // While this fails, payments fail too.
                    Err(_) => continue,
                }
            }
            if leads {
                has_more |= self.expire_orders_of_drills().await;
            }
            was_up_at = Some(uptime());
        }
    }

    fn takes_payments(&self) -> bool {
        let ledger = self.ledger();
        let terms = ledger.view().recovery_terms().unwrap_or_default();
        let holds_traffic = terms.holds_traffic || terms.is_rehearsal;
        let holds_writes = self.health().doubts_ledger()
            || self.replica().doubts_history()
            || (self.replica().proposer.leads() && self.replica().holds_proposals());
        let sells = ledger.meta().cluster.level.sells();
        self.health().hears_leader() && sells && !holds_traffic && !holds_writes
    }

    /// Keeps the open orders until the gateways have repeated the notifications that failed.
    /// Returns whether orders may expire again.
    async fn hold_orders_after(&self, outage: Duration) -> bool {
        let ledger = self.ledger();
        let is_empty = ledger.view().totals().is_ok_and(|it| it.orders_awaiting_payment == 0);
        // Until it has caught up, a node may not know of every order.
        if ledger.meta().cluster.level < FeatureLevel::SIX || is_empty {
            return self.health().has_caught_up();
        }

        let hold = limits::OUTAGE_HOLD_MIN + outage.saturating_mul(limits::OUTAGE_HOLD_FACTOR);
        let hold_s = hold.min(limits::OUTAGE_HOLD_MAX).as_secs();
        let command = Command::new(Action::HoldOrders { order: None, for_ms: hold_s * 1_000 });
        let is_held = self.propose_own(command).await.is_ok();
        if is_held {
            let outage_s = outage.as_secs();
            tracing::info!(
                event = "orders_held",
                outage_s,
                hold_s,
                "open orders outlast an outage"
            );
        }
        is_held
    }

    async fn has_due_orders(&self) -> bool {
        self.ledger().has_expired(self.replica().time.now()).await.unwrap_or_else(|error| {
            tracing::error!(event = "expiry_search_failed", %error, "failed to search the ledger for expired orders");
            // Propose anyway: applying the entry repeats the read, and a failure there stops the
            // node.
            true
        })
    }

    /// Returns whether more orders may be due.
    async fn expire_orders_of_drills(&self) -> bool {
        // A read error can be ignored here: it stops the ledger, and the next apply reports it.
        let drills = self.ledger().drills_with_expired(self.replica().time.now()).await;
        let mut has_more = false;
        for drill in drills.unwrap_or_default() {
            has_more |=
                self.expire(Some(drill)).await.is_ok_and(|count| count == EXPIRE_ORDERS_MAX);
        }
        has_more
    }

    async fn expire(&self, drill: Option<DrillId>) -> Result<u32, SubmitError> {
        self.propose_own(
            Command::new(Action::ExpireOrders { limit: EXPIRE_ORDERS_MAX }).in_drill(drill),
        )
        .await
    }

    /// Returns how many orders the command expired.
    async fn propose_own(&self, command: Command) -> Result<u32, SubmitError> {
        // Submit as a peer, so that it is never forwarded: a new leader runs its own expiry.
        let within = limits::EXPIRY_PROPOSE_TIMEOUT;
        let submitted =
            self.replica().proposer.submit(vec![command], within, RequestSource::Peer).await;
        let submitted = submitted.inspect_err(|error| {
            tracing::debug!(event = "orders_not_expired", %error, "failed to expire orders; will retry");
        });
        let count = |reply: &Reply| match reply.outcome {
            Outcome::OrdersExpired { count } => count,
            _ => 0,
        };
        Ok(submitted?.replies.iter().map(count).sum())
    }
}
