//! Simulated Midtrans for the demo: the status and refund calls that the leader makes, on loopback.
//!
//! It moves no money and has no buyers, so it confirms whatever payment the demo's ledger has for
//! the gateway `midtrans`. It keeps its own list of refunds, in memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use stampede_client::terminal::print_line;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{GetPaymentRequest, Payment};
use tokio::net::TcpListener;
use tokio::time::Instant;
use tonic::Code;

use crate::output::rupiah;

pub(super) const GATEWAY: &str = "midtrans";
/// Time until the simulated bank confirms a refund: long enough to see it in flight.
const CONFIRMATION_DELAY: Duration = Duration::from_secs(2);

struct Gateway {
    /// The nodes' client addresses.
    nodes: Vec<String>,
    /// The refunds of each payment id, oldest first, with the time of each request.
    refunds: Mutex<BTreeMap<String, Vec<(RefundRequest, Instant)>>>,
}

#[derive(Deserialize)]
struct RefundRequest {
    refund_key: String,
    amount: i64,
}

/// Serves until it is dropped.
pub(super) async fn serve(listener: TcpListener, nodes: Vec<String>) -> std::io::Result<()> {
    let router =
        Router::new().route("/v2/{id}/status", get(status)).route("/v2/{id}/refund", post(refund));
    axum::serve(listener, router.with_state(Arc::new(Gateway { nodes, refunds: Mutex::default() })))
        .await
}

async fn status(State(gateway): State<Arc<Gateway>>, Path(id): Path<String>) -> Json<Value> {
    Json(
        gateway
            .payment(&id)
            .await
            .map_or_else(|code| json!({ "status_code": code }), |payment| gateway.status(&payment)),
    )
}

async fn refund(
    State(gateway): State<Arc<Gateway>>,
    Path(id): Path<String>,
    Json(request): Json<RefundRequest>,
) -> Json<Value> {
    let code = gateway
        .payment(&id)
        .await
        .map_or_else(|code| code, |payment| gateway.refund(&payment, request));
    Json(json!({ "status_code": code }))
}

fn id_of(payment: &Payment) -> &str {
    payment.name.as_ref().map_or("", |name| &name.payment_id)
}

fn sum(refunds: &[(RefundRequest, Instant)]) -> i64 {
    refunds.iter().fold(0, |sum, (refund, _)| sum.saturating_add(refund.amount))
}

impl Gateway {
    /// # Errors
    /// Fails with Midtrans' status code for an unknown payment or an unavailable service.
    async fn payment(&self, id: &str) -> Result<Payment, &'static str> {
        let request = GetPaymentRequest {
            gateway: GATEWAY.to_owned(),
            payment_id: id.to_owned(),
            ..Default::default()
        };
        for node in &self.nodes {
            let Ok(mut client) = IssuanceServiceClient::connect(format!("http://{node}")).await
            else {
                continue;
            };
            match client.get_payment(request.clone()).await {
                Ok(response) => return response.into_inner().payment.ok_or("404"),
                Err(status) if [Code::NotFound, Code::InvalidArgument].contains(&status.code()) => {
                    return Err("404");
                }
                Err(_) => {}
            }
        }
        Err("503")
    }

    fn status(&self, payment: &Payment) -> Value {
        let all = self.refunds.lock();
        let refunds = all.get(id_of(payment)).map_or(&[][..], Vec::as_slice);
        let listed = refunds.iter().map(|(refund, at)| {
            let mut listed = json!({ "refund_key": refund.refund_key, "refund_amount": format!("{}.00", refund.amount) });
            if at.elapsed() >= CONFIRMATION_DELAY {
                listed["bank_confirmed_at"] = json!("2024-09-01 00:00:00");
            }
            listed
        });
        let transaction_status = match sum(refunds) {
            0 => "settlement",
            returned if returned < payment.amount_idr => "partial_refund",
            _ => "refund",
        };
        json!({
            "status_code": "200",
            "order_id": payment.order_id,
            "transaction_id": id_of(payment),
            "gross_amount": format!("{}.00", payment.amount_idr),
            "currency": "IDR",
            "payment_type": "gopay",
            "transaction_status": transaction_status,
            "refund_amount": format!("{}.00", sum(refunds)),
            "refunds": listed.collect::<Vec<_>>(),
        })
    }

    /// Records the refund unless its key is known or its amount is invalid. Returns Midtrans'
    /// status code.
    fn refund(&self, payment: &Payment, request: RefundRequest) -> &'static str {
        let mut all = self.refunds.lock();
        let refunds = all.entry(id_of(payment).to_owned()).or_default();
        if refunds.iter().any(|(known, _)| known.refund_key == request.refund_key) {
            return "406";
        }
        if !(1..=payment.amount_idr - sum(refunds)).contains(&request.amount) {
            return "414";
        }
        print_line(&format!(
            "  simulated Midtrans: refunding {} of {GATEWAY}/{}",
            rupiah(request.amount),
            id_of(payment)
        ));
        refunds.push((request, Instant::now()));
        "200"
    }
}

#[cfg(test)]
mod tests {
    use stampede_proto::v1::PaymentName;

    use super::*;

    #[test]
    fn key_pays_once_and_refunds_never_exceed_the_payment() {
        let gateway = Gateway { nodes: Vec::new(), refunds: Mutex::default() };
        let name = Some(PaymentName { gateway: GATEWAY.to_owned(), payment_id: "p-1".to_owned() });
        let payment = Payment { name, amount_idr: 100, ..Payment::default() };
        assert_eq!(gateway.status(&payment)["transaction_status"], "settlement");
        let refund = |(key, amount): (&str, i64)| {
            gateway.refund(&payment, RefundRequest { refund_key: key.to_owned(), amount })
        };
        assert_eq!(
            [("a", 75), ("a", 25), ("b", 26), ("b", -1), ("b", 25)].map(refund),
            ["200", "406", "414", "414", "200"]
        );
        let status = gateway.status(&payment);
        assert_eq!([&status["transaction_status"], &status["refund_amount"]], ["refund", "100.00"]);
    }
}
