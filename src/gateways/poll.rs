//! Status requests to Midtrans about unpaid orders that are about to expire, so that a payment
//! whose notification was lost still issues its stamps.
//!
//! Only the leader polls. It asks once for each order, starting with the order that expires first.
//! If the rate limit leaves an order out, the order expires as usual, and reconciliation finds its
//! payment.

use std::collections::BTreeSet;
use std::num::NonZero;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use stampede_consensus::Consistency;
use stampede_domain::{
    Command, Gateway, LedgerTime, LedgerView, Order, OrderId, PaymentDetails, PaymentId,
    PaymentName,
};
use stampede_transport::ledger_node::LedgerNode;
use tokio::time::{Instant, MissedTickBehavior};

use super::deadline::Deadline;
use super::http::WebhookServer;
use super::midtrans::{Charge, ChargeStatus, StatusClient};
use super::{Notification, NotificationIds, Outcome, ReportedStatus, Source};
use crate::limits::{MIDTRANS_POLL_INTERVAL, MIDTRANS_POLL_LEAD_MS, MIDTRANS_STATUS_TIMEOUT};

pub struct Polling {
    pub per_second: NonZero<usize>,
    pub is_leader: Box<dyn Fn() -> bool + Send + Sync>,
}

/// Whether the order is in the last quarter of its payment window. This keeps an order with a short
/// window from being polled too early.
fn is_due(order: &Order, now: LedgerTime) -> bool {
    order.expires_at.0.saturating_sub(now.0) <= (order.expires_at.0 - order.placed_at.0) / 4
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Polls Midtrans whenever this node leads and polling is configured. Never returns.
    pub async fn poll(&self) {
        let Some((polling, client)) =
            self.midtrans.polling.as_ref().zip(self.midtrans.status.as_ref())
        else {
            return std::future::pending().await;
        };
        let per_round = polling.per_second.get();
        let mut asked = BTreeSet::new();
        let mut rounds = tokio::time::interval(MIDTRANS_POLL_INTERVAL);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            rounds.tick().await;
            if !(polling.is_leader)() || !self.handler.node().level().sells() {
                continue;
            }
            let now = LedgerTime(stampede_base::clock::unix_ms());
            let until = LedgerTime(now.0.saturating_add(MIDTRANS_POLL_LEAD_MS));
            let limit = asked.len() + per_round;
            let look_up = move |view: &N::View| view.expiring(until, limit);
            let Ok((_, expiring)) =
                self.handler.read(Consistency::Stale, Duration::from_secs(1), look_up).await
            else {
                continue;
            };
            asked = expiring.iter().map(|order| order.id).filter(|id| asked.contains(id)).collect();
            let due =
                expiring.iter().filter(|order| is_due(order, now) && !asked.contains(&order.id));
            let due: Vec<OrderId> = due.map(|order| order.id).take(per_round).collect();
            let answered =
                stream::iter(due).map(|order| self.ask(client, order)).buffer_unordered(per_round);
            asked.extend(answered.collect::<Vec<_>>().await.into_iter().flatten());
        }
    }

    /// Polls one order, and records its payment if it is paid. Returns the order's id if the order
    /// need not be polled again.
    async fn ask(&self, client: &StatusClient, order: OrderId) -> Option<OrderId> {
        let secrets = self.secrets.load_full();
        let deadline = Instant::now() + MIDTRANS_STATUS_TIMEOUT;
        let charge = Charge::for_order(order);
        let confirmed = match client.query(&charge, &secrets.midtrans, deadline).await {
            Ok(ChargeStatus::Paid(confirmed)) if confirmed.returned.is_none() => confirmed,
            Ok(_) => {
                self.metrics.polled_unpaid.add(1);
                return Some(order);
            }
            Err(why) => {
                self.metrics.polls_failed.add(1);
                self.handler.node().suspect_gateway(Source::Midtrans.name());
                tracing::debug!(event = "midtrans_polled", %order, "no status: {why}");
                return None;
            }
        };
        let payment = PaymentName {
            gateway: Gateway::new(Source::Midtrans.name()).expect("gateway names are valid"),
            payment_id: PaymentId::new(&order.to_string()).expect("a UUID is a valid id"),
        };
        let about = NotificationIds {
            payment: Some(payment.clone()),
            order: Some(order),
            transaction: None,
        };
        let paid = ReportedStatus::Paid(Command::RecordPayment {
            payment,
            order,
            amount: confirmed.amount,
        });
        let details = PaymentDetails::default();
        let polled = Notification {
            about,
            told: paid,
            charge: Some(charge),
            extends: None,
            details,
            reversal: None,
        };
        let (Ok(response) | Err(response)) =
            self.follow("polled as paid", &polled, confirmed, &mut Deadline::start()).await;
        let outcome = response.outcome;
        if outcome == Outcome::Unavailable {
            self.metrics.polls_failed.add(1);
            return None;
        }
        self.metrics.polled_paid.add(1);
        tracing::info!(event = "midtrans_polled", %order, outcome = outcome.name(), "Midtrans reports an unpaid order as paid");
        Some(order)
    }
}
