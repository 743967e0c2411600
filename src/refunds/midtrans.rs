//! Client for Midtrans' refunds (docs.midtrans.com, "Refund Transactions" and "GET Status").
//!
//! One `order_id` can have several transactions, so a payment is looked up by its transaction's id
//! where the ledger has that, and is always refunded by it. A refund is paid once it has
//! `bank_confirmed_at`. Midtrans puts its result in the body, and the HTTP status may still be 200.

use std::sync::Arc;

use reqwest::{RequestBuilder, StatusCode};
use serde_json::{Value, json};
use stampede_domain::refund::failure::FailedTransfer;
use stampede_domain::refund::key::{attempt_of_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{Payment, PaymentId, PaymentName, Rupiah, limits};
use stampede_gateways::endpoint::{Endpoint, escape};
use stampede_gateways::midtrans::returns::refund_reference;
use stampede_gateways::{Secret, SharedSecrets};
use stampede_input::gateway::{Source, midtrans_method};
use tokio::time::Instant;

use super::metrics::{RefundMetrics, RequestResult};
use super::statement::{
    Sent, Statement, Transfer, TransferState, call, code, id, is_in_rupiah, rupiah,
};

/// A wallet shows it to the buyer.
const REASON: &str = "Pengembalian dana e-Meterai";

pub(super) struct Midtrans {
    pub(super) endpoint: Endpoint,
    pub(super) secrets: SharedSecrets,
    pub(super) metrics: Arc<RefundMetrics>,
}

/// The way in which a transaction was found, which its refund must take too.
pub(super) struct Route {
    /// Two keys may be of different merchants.
    key: Secret,
    /// A charge that was made with Bank Indonesia's SNAP API needs a header.
    is_snap: bool,
}

impl Route {
    fn mark(&self, request: RequestBuilder) -> RequestBuilder {
        if self.is_snap { request.header("transaction-source", "SNAP_API") } else { request }
    }
}

impl Midtrans {
    /// # Errors
    /// It is unknown whether Midtrans has the payment.
    pub(super) async fn inspect(
        &self,
        payment: &Payment,
        deadline: Instant,
    ) -> Result<Option<(Statement, Route)>, String> {
        let secrets = self.secrets.load_full();
        let own = &payment.name.payment_id;
        let is_known_there = |id: &&PaymentId| {
            !["foreign-", "sha256-", "."].iter().any(|it| id.as_str().starts_with(it))
        };
        let mut not_found = Ok(None);
        let ids = payment.aliases.iter().chain([own]).filter(is_known_there);
        let tries: Vec<_> =
            ids.clone().map(|id| (id, false)).chain(ids.map(|id| (id, true))).collect();
        for (asked, is_snap) in tries {
            for key in &secrets.midtrans {
                let route = Route { key: key.clone(), is_snap };
                let request = route.mark(
                    self.endpoint.get(&format!("/v2/{}/status", escape(asked.as_str())), key),
                );
                let response = call(request, deadline).await;
                let is_key_rejected = response
                    .as_ref()
                    .is_ok_and(|(status, body)| *status == 401 || body["status_code"] == "401");
                let found = response.and_then(|(status, body)| {
                    parse_status(&payment.name, &payment.failures, status, &body)
                });
                self.count(if found.is_ok() { RequestResult::Ok } else { RequestResult::Failed });
                let is_its = |id: &PaymentId| {
                    payment.aliases.is_empty() || id == own || payment.aliases.contains(id)
                };
                match found {
                    Ok(Some(statement)) if is_its(&statement.id) => {
                        return Ok(Some((statement, route)));
                    }
                    Ok(_) => {}
                    Err(_) if is_key_rejected => {
                        not_found = Err("a server key was not accepted".to_owned())
                    }
                    Err(why) => return Err(why),
                }
            }
        }
        not_found
    }

    pub(super) async fn refund(
        &self,
        (transaction, route): (&PaymentId, &Route),
        payment: &PaymentName,
        (number, amount): (u32, Rupiah),
        deadline: Instant,
    ) -> Sent<Transfer> {
        let reference = refund_key(payment, number);
        let body =
            json!({"refund_key": reference.as_str(), "amount": amount.as_idr(), "reason": REASON});
        let request = route.mark(self.endpoint.post(
            &format!("/v2/{}/refund", escape(transaction.as_str())),
            &route.key,
            &body,
        ));
        let transfer =
            Transfer { number, reference, amount, total: None, state: TransferState::Pending };
        let sent = call(request, deadline)
            .await
            .map_or_else(Sent::Unknown, |(status, body)| parse_refund(transfer, status, &body));
        self.count(sent.result());
        sent
    }

    fn count(&self, result: RequestResult) {
        self.metrics.requests(Source::Midtrans, result).increment(1);
    }
}

fn parse_status(
    payment: &PaymentName,
    failures: &[FailedTransfer],
    http: StatusCode,
    body: &Value,
) -> Result<Option<Statement>, String> {
    match (http.as_u16(), code(&body["status_code"])) {
        (200 | 404, Some("404")) => return Ok(None),
        (200, Some("200" | "201" | "202" | "407")) => {}
        (_, code) => {
            return Err(format!("HTTP {http} with status_code {}", code.unwrap_or("missing")));
        }
    }
    let transaction = id(&body["transaction_id"]).ok_or("the status has no transaction_id")?;
    let order_id = body["order_id"].as_str().ok_or("the status has no order_id")?;
    let status =
        body["transaction_status"].as_str().ok_or("the status has no transaction_status")?;
    let gross = rupiah(&body["gross_amount"]).filter(|_| is_in_rupiah(body));
    let is_returned = ["refund", "chargeback"].contains(&status.trim_start_matches("partial_"));
    let is_accepted = body["fraud_status"].as_str().is_none_or(|fraud| fraud == "accept");
    let is_paid = is_returned || (["settlement", "capture"].contains(&status) && is_accepted);

    let mut listed = Rupiah::ZERO;
    let mut confirmed = Rupiah::ZERO;
    let mut transfers = Vec::new();
    for refund in body["refunds"].as_array().into_iter().flatten() {
        let amount = rupiah(&refund["refund_amount"]).ok_or("a refund has no refund_amount")?;
        let is_confirmed = refund["bank_confirmed_at"].as_str().is_some_and(|at| !at.is_empty());
        let key = refund["refund_key"].as_str().unwrap_or_default();
        listed = listed.plus(amount);
        // The ledger's total has no refund that came back.
        if is_confirmed
            && failures
                .iter()
                .all(|failure| Some(&failure.reference) != refund_reference(payment, key).as_ref())
        {
            confirmed = confirmed.plus(amount);
        }
        let Some(number) = attempt_of_key(payment, key).filter(|_| amount > Rupiah::ZERO) else {
            continue;
        };
        let (state, total) = if is_confirmed {
            (TransferState::Paid, confirmed)
        } else {
            (TransferState::Pending, listed)
        };
        transfers.push(Transfer {
            number,
            reference: refund_key(payment, number),
            amount,
            total: Some(total),
            state,
        });
    }
    if listed.as_idr() > limits::PAYMENT_AMOUNT_IDR_MAX {
        return Err("the sum of the refunds is too large".to_owned());
    }
    let stated = listed.max(rupiah(&body["refund_amount"]).unwrap_or_default());
    // Without an amount, any part of the payment may have gone back.
    let is_whole = is_returned && (stated == Rupiah::ZERO || !status.starts_with("partial_"));
    Ok(Some(Statement {
        // For some methods (DANA), the transaction's id takes the place of the merchant's.
        merchant_id: (order_id != transaction.as_str() || payment.payment_id == transaction)
            .then(|| order_id.to_owned()),
        id: transaction,
        other_id: None,
        received: gross.filter(|_| is_paid),
        method: body["payment_type"].as_str().and_then(midtrans_method),
        obstacle: (status == "capture").then_some(Obstacle::NotSettled),
        returned: if is_whole { stated.max(gross.unwrap_or_default()) } else { stated },
        transfers,
    }))
}

fn parse_refund(transfer: Transfer, http: StatusCode, body: &Value) -> Sent<Transfer> {
    let code = code(&body["status_code"]).unwrap_or("missing");
    let words = format!("status_code {code}");
    let is_denied = body["status_message"]
        .as_str()
        .is_some_and(|message| message.to_lowercase().contains("denied"));
    match code.parse::<u16>() {
        _ if http.is_server_error() || http == StatusCode::ACCEPTED => {
            Sent::Unknown(format!("HTTP {http}"))
        }
        Ok(200) if http.is_success() => Sent::Accepted(transfer),
        Ok(202) if is_denied => Sent::Rejected(Obstacle::GatewayRejected, words),
        // The code also stands for a wrong amount, which the look-up has ruled out.
        Ok(414) => Sent::Rejected(Obstacle::LowBalance, words),
        Ok(401 | 403 | 429) => Sent::Rejected(Obstacle::NotReceived, words),
        // 406 is a key that Midtrans has seen before.
        Ok(code @ 400..500) if ![406, 408, 409].contains(&code) => {
            Sent::Rejected(Obstacle::GatewayRejected, words)
        }
        _ => Sent::Unknown(words),
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::Gateway;

    use super::*;

    fn name() -> PaymentName {
        PaymentName {
            gateway: Gateway::new("midtrans").unwrap(),
            payment_id: PaymentId::new("order-1").unwrap(),
        }
    }

    fn status(status: &str, more: &Value) -> Statement {
        let mut body = json!({
            "status_code": "200", "transaction_id": "T1", "order_id": "order-1", "gross_amount": "20000.00",
            "transaction_status": status,
        });
        body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        parse_status(&name(), &[], StatusCode::OK, &body).unwrap().unwrap()
    }

    #[test]
    fn only_received_rupiah_confirm_a_payment() {
        let received = |state, more| status(state, &more).received.map(Rupiah::as_idr);
        for paid in ["settlement", "capture", "refund", "partial_refund", "chargeback"] {
            assert_eq!(received(paid, json!({})), Some(20_000), "{paid}");
        }
        for unpaid in ["pending", "authorize", "deny", "cancel", "expire", "new-status"] {
            assert_eq!(received(unpaid, json!({})), None, "{unpaid}");
        }
        assert_eq!(received("capture", json!({"fraud_status": "challenge"})), None);
        assert_eq!(received("settlement", json!({"currency": "USD"})), None);
        assert_eq!(status("capture", &json!({})).obstacle, Some(Obstacle::NotSettled));
    }

    #[test]
    fn only_404_in_the_body_says_that_there_is_no_payment() {
        let parsed =
            |http, body| parse_status(&name(), &[], StatusCode::from_u16(http).unwrap(), &body);
        assert_eq!(parsed(200, json!({"status_code": "404"})), Ok(None));
        for (http, body) in [
            (404, json!({})),
            (200, json!({"status_code": "401"})),
            (503, json!({"status_code": "404"})),
        ] {
            assert!(parsed(http, body).is_err(), "{http}");
        }
    }

    #[test]
    fn refunds_have_running_totals_and_wait_for_the_bank() {
        let refunds = json!({"refund_amount": "9000.00", "refunds": [
            {"refund_key": "by-hand", "refund_amount": "2000.00", "bank_confirmed_at": "2026-01-01 10:00:00"},
            {"refund_key": refund_key(&name(), 2).as_str(), "refund_amount": "3000.00", "bank_confirmed_at": "2026-01-02 10:00:00"},
            {"refund_key": refund_key(&name(), 3).as_str(), "refund_amount": "4000.00"},
        ]});
        let statement = status("partial_refund", &refunds);
        let seen: Vec<_> = statement
            .transfers
            .iter()
            .map(|it| (it.number, it.total.unwrap().as_idr(), it.state))
            .collect();
        assert_eq!(seen, [(2, 5_000, TransferState::Paid), (3, 9_000, TransferState::Pending)]);
        assert_eq!(statement.returned.as_idr(), 9_000);
        for without_amount in ["refund", "partial_refund", "chargeback"] {
            assert_eq!(
                status(without_amount, &json!({})).returned.as_idr(),
                20_000,
                "{without_amount}"
            );
        }
    }

    #[test]
    fn only_a_definite_answer_rejects_a_request() {
        let reference = refund_key(&name(), 1);
        let amount = Rupiah::from_idr(1);
        let transfer =
            Transfer { number: 1, reference, amount, total: None, state: TransferState::Pending };
        for (http, code, message, expected) in [
            (200, "200", "", "accepted"),
            (200, "414", "", "low_balance"),
            (200, "412", "", "gateway_rejected"),
            (200, "202", "Refund denied by the bank", "gateway_rejected"),
            (401, "401", "", "not_received"),
            (200, "202", "", "unknown"),
            (202, "200", "", "unknown"),
            (200, "406", "", "unknown"),
            (200, "500", "", "unknown"),
            (502, "412", "", "unknown"),
            (404, "", "", "unknown"),
        ] {
            let body = json!({"status_code": code, "status_message": message});
            let meaning =
                match parse_refund(transfer.clone(), StatusCode::from_u16(http).unwrap(), &body) {
                    Sent::Accepted(_) => "accepted",
                    Sent::Rejected(obstacle, _) => obstacle.name(),
                    Sent::Unknown(_) => "unknown",
                };
            assert_eq!(meaning, expected, "{http} {code}");
        }
    }
}
