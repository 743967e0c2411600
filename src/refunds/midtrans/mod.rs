//! Client for Midtrans' refunds. `docs/reference/gateway-refunds.md` has its sources.
//!
//! [`look_up`] finds a payment's transaction, [`status`] reads it, and [`codes`] classifies the
//! answer to a refund. One `order_id` can have several transactions, so a payment is always
//! refunded by its transaction's id.

mod codes;
mod look_up;
mod status;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use reqwest::RequestBuilder;
use serde_json::json;
use stampede_domain::PaymentId;
use stampede_domain::refund::key::refund_key;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_gateways::endpoint::{Endpoint, escape};
use stampede_gateways::{Secret, SharedSecrets};
use stampede_input::gateway::Source;

use crate::metrics::{RefundMetrics, RequestResult};
use crate::statement::{RefundRequest, Sent, Transfer, TransferState, call, read_object};

/// The reason for the refund, which a wallet shows to the buyer.
const REASON: &str = "Pengembalian dana e-Meterai";

pub(crate) struct Midtrans {
    pub(crate) endpoint: Endpoint,
    pub(crate) secrets: SharedSecrets,
    pub(crate) metrics: Arc<RefundMetrics>,
}

/// The address of a transaction at Midtrans.
#[derive(Debug, Clone)]
pub(crate) struct Route {
    id: PaymentId,
    /// The server key that found the transaction. Another key may belong to a different merchant.
    key: Secret,
    /// Calls about DANA and about Bank Indonesia's SNAP API need a header.
    is_snap: bool,
}

impl Route {
    fn path(&self, action: &str) -> String {
        format!("/v2/{}/{action}", escape(self.id.as_str()))
    }

    fn add_header(&self, request: RequestBuilder) -> RequestBuilder {
        if self.is_snap { request.header("transaction-source", "SNAP_API") } else { request }
    }
}

impl Midtrans {
    /// Sends one request for a refund. An accepted refund is pending until the bank confirms it.
    pub(crate) async fn refund(&self, route: &Route, request: RefundRequest<'_>) -> Sent<Transfer> {
        let key = refund_key(request.payment, request.number);
        let body = json!({
            "refund_key": key.as_str(),
            "amount": request.amount.as_idr(),
            "reason": REASON,
        });
        let transfer = Transfer {
            number: request.number,
            reference: key,
            amount: request.amount,
            total: None,
            state: TransferState::Pending,
            cause: Obstacle::TransferFailed,
        };
        let post = self.endpoint.post(&route.path("refund"), &route.key, &body);
        let sent = match call(route.add_header(post), request.deadline).await {
            Ok((http, response)) => codes::classify(http, &read_object(&response), transfer),
            Err(error) => Sent::Unknown(error.to_string()),
        };
        self.count(sent.result());
        sent
    }

    fn count(&self, result: RequestResult) {
        self.metrics.requests(Source::Midtrans, result).add(1);
    }
}
