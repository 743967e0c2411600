//! Counting and logging of notifications, by the portal of their order.
//!
//! A notification that fails authentication is a stranger's, or a real one that this node has the
//! wrong secret for. Real ones name orders that await payment, of many accounts. The ledger is read
//! for that after the response, so neither the response nor its timing shows whether an order
//! exists.

use std::sync::Arc;
use std::time::Instant;

use serde_json::Value;
use stampede_api::ledger_node::LedgerNode;
use stampede_domain::portal::PortalName;
use stampede_domain::{Order, OrderId, OrderState};
use stampede_input::gateway::{parse_extended_order, parse_own_order};
use stampede_net::connection::request_log::{WEBHOOK, log_refusal};
use stampede_net::crowd::Crowd;
use stampede_net::methods::by_portal::Verdict;
use stampede_net::subject::{AccountDigest, Notes, Subject};
use tokio::sync::Semaphore;

use super::http::WebhookServer;
use super::metrics::Row;
use super::response::WebhookResponse;
use super::{OTHER_GATEWAY, Outcome, Source};
use crate::limits;

/// Where the formats of all gateways have the merchant's id.
const ORDER_POINTERS: [&str; 7] = [
    "/order_id",
    "/originalPartnerReferenceNo",
    "/trxId",
    "/external_id",
    "/qr_code/external_id",
    "/data/reference_id",
    "/data/data/reference_id",
];

/// The refunds due that one buyer can cause at will.
const MISTAKES: [&str; 4] = ["ALREADY_PAID", "ORDER_CANCELLED", "ORDER_VOIDED", "WRONG_AMOUNT"];

/// The state for telling one buyer's or a stranger's notifications from a fault.
#[derive(Debug)]
pub(crate) struct Suspects {
    unauthenticated: Crowd,
    mistaken: Crowd,
    look_ups: Arc<Semaphore>,
}

impl Default for Suspects {
    fn default() -> Self {
        let look_ups = Arc::new(Semaphore::new(limits::UNAUTHENTICATED_LOOK_UPS_MAX));
        Self { unauthenticated: Crowd::default(), mistaken: Crowd::default(), look_ups }
    }
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Counts and logs an authentic notification.
    pub(super) async fn report(&self, source: Source, response: &WebhookResponse, notes: &Notes) {
        let (_, reason) = response.verdict();
        response.name_in(&mut notes.subject());
        notes.subject().reason = reason;
        // Operators must not take a drill's notification for a real one.
        if self.handler.drill().is_some() {
            return;
        }

        response.log(source.name());
        let portal = self.count(source, response, Some(response.outcome)).await;
        notes.subject().portal = portal;
    }

    /// Counts an authentic notification with its `outcome`, or a polled payment without one.
    /// Returns the portal of its order.
    pub(super) async fn count(
        &self,
        source: Source,
        response: &WebhookResponse,
        outcome: Option<Outcome>,
    ) -> Option<PortalName> {
        let order = match response.order() {
            Some(order) => self.handler.peek_order(order, limits::PORTAL_LOOK_UP_TIMEOUT).await,
            None => None,
        };

        let (mut verdict, reason) = response.verdict();
        if let Some(order) = &order
            && verdict == Verdict::RefundDue
            && reason.is_some_and(|reason| MISTAKES.contains(&reason))
        {
            let account = AccountDigest::of(order.account.as_str());
            if !self.metrics.suspects.mistaken.is_widespread(account, Instant::now()) {
                verdict = Verdict::BuyerMistake;
            }
        }
        let row = Row { gateway: source.name(), outcome, verdict, reason };
        self.metrics.add(order.and_then(|order| order.portal), row)
    }

    /// Counts and logs a request that was rejected before it was authenticated.
    pub(super) fn report_unauthenticated(
        self: &Arc<Self>,
        source: Option<Source>,
        response: &WebhookResponse,
        body: &[u8],
        notes: &Notes,
    ) {
        let reason = match response.outcome {
            Outcome::Forged => "UNAUTHENTICATED",
            Outcome::NotConfigured => "NOT_CONFIGURED",
            Outcome::Oversized => "OVERSIZED",
            Outcome::Unavailable => "INCOMPLETE",
            _ => "MALFORMED",
        };
        let order = claimed_order(body);
        let mut subject = notes.subject();
        subject.order = order;
        subject.is_unverified = true;
        subject.reason = Some(reason);
        if self.handler.drill().is_some() {
            return;
        }

        let gateway = source.map_or(OTHER_GATEWAY, Source::name);
        response.log(gateway);
        let outcome = Some(response.outcome);
        let row = Row { gateway, outcome, verdict: Verdict::Forged, reason: Some(reason) };
        let permit = self.metrics.suspects.look_ups.clone().try_acquire_owned();
        let (Some(order), Ok(permit)) = (order, permit) else {
            self.metrics.add(None, row);
            return;
        };

        let server = Arc::clone(self);
        let subject = subject.clone();
        tokio::spawn(async move {
            let order = server.handler.peek_order(order, limits::WEBHOOK_RESPONSE_TIMEOUT).await;
            drop(permit);
            server.judge(order, row, subject);
        });
    }

    /// Counts an unauthenticated notification of `order` as refused if it seems to be real.
    fn judge(&self, order: Option<Order>, forged: Row, mut subject: Subject) {
        let crowd = &self.metrics.suspects.unauthenticated;
        let now = Instant::now();
        let unpaid = order.filter(|order| order.state == OrderState::AwaitingPayment);
        let Some(order) = unpaid.filter(|order| crowd.is_first_of(order.id, now)) else {
            self.metrics.add(None, forged);
            return;
        };

        let is_real = crowd.is_widespread(AccountDigest::of(order.account.as_str()), now);
        let row = if is_real { Row { verdict: Verdict::Refused, ..forged } } else { forged };
        subject.portal = self.metrics.add(order.portal, row);
        subject.is_unverified = false;
        if let Some(reason) = row.reason {
            log_refusal(WEBHOOK, reason, &subject);
        }
    }
}

/// Returns the order that an untrusted body names.
fn claimed_order(body: &[u8]) -> Option<OrderId> {
    let json: Value = serde_json::from_slice(body).ok()?;
    ORDER_POINTERS.into_iter().find_map(|pointer| {
        let id = json.pointer(pointer)?.as_str()?;
        parse_own_order(id).or_else(|| parse_extended_order(id))
    })
}
