//! Client for Xendit's payments, refunds and payout links (docs.xendit.co, "API reference").
//!
//! | id | payment | its refunds | refunded by |
//! |---|---|---|---|
//! | `py-…` | `/v3/payments` | `/v3/refunds` | `/v3/refunds` |
//! | an invoice's | `/v2/invoices` | `/refunds` | `/refunds` |
//! | `ewc_…` | `/ewallets/charges` | below the charge | payout link |
//! | a fixed virtual account's | `/callback_virtual_account_payments` | none | payout link |
//!
//! The refund API has no documented idempotency, so the list is the only guard against paying
//! twice. A wallet charge's list does not show our keys, so such a charge is never sent to that
//! API. A `qrpy_` payment cannot be looked up by its id at all, and so is never confirmed.

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use arc_swap::ArcSwapOption;
use reqwest::{RequestBuilder, StatusCode};
use serde_json::{Value, json};
use stampede_domain::refund::key::{attempt_of_key, link_key, link_of_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{OrderId, Payment, PaymentId, PaymentName, Rupiah, SettlementReference};
use stampede_gateways::Secret;
use stampede_gateways::endpoint::{Endpoint, escape};
use stampede_input::gateway::{Source, xendit_method};
use tokio::time::Instant;

use super::metrics::{RefundMetrics, RequestResult};
use super::statement::{
    Sent, Statement, Transfer, TransferState, call, code, id, is_in_rupiah, rupiah,
};
use crate::limits;

const API_VERSION: &str = "2024-11-11";
const INVOICE_ID_DIGITS: usize = 24;

pub(super) struct Xendit {
    pub(super) endpoint: Endpoint,
    pub(super) key: Arc<ArcSwapOption<Secret>>,
    pub(super) metrics: Arc<RefundMetrics>,
}

/// The API that made a payment, in the order in which its ids are tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Product {
    Invoice,
    Payment,
    WalletCharge,
    VirtualAccount,
}

/// One of our payout links.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) payment: PaymentName,
    pub(super) number: u32,
    pub(super) reference: SettlementReference,
    pub(super) amount: Rupiah,
    pub(super) state: TransferState,
    /// The buyer has not entered an account yet, so it can be voided.
    pub(super) is_unclaimed: bool,
    pub(super) url: String,
    pub(super) expires_at_ms: u64,
}

impl Xendit {
    /// # Errors
    /// It is unknown whether Xendit has the payment, or which refunds it has.
    pub(super) async fn inspect(
        &self,
        payment: &Payment,
        deadline: Instant,
    ) -> Result<Option<(Statement, Product)>, String> {
        for (product, id) in
            candidates([&payment.name.payment_id].into_iter().chain(&payment.aliases))
        {
            let escaped = escape(id.as_str()).to_string();
            let (path, list) = match product {
                Product::Invoice => (
                    format!("/v2/invoices/{escaped}"),
                    Some(format!("/refunds?invoice_id={escaped}")),
                ),
                Product::Payment => (
                    format!("/v3/payments/{escaped}"),
                    Some(format!("/v3/refunds?payment_id={escaped}")),
                ),
                Product::WalletCharge => (
                    format!("/ewallets/charges/{escaped}"),
                    Some(format!("/ewallets/charges/{escaped}/refunds")),
                ),
                Product::VirtualAccount => {
                    (format!("/callback_virtual_account_payments/payment_id={escaped}"), None)
                }
            };
            let Some(body) = self.get(&path, deadline).await? else { continue };
            let mut statement = parse_payment(product, id, &body)?;
            if let Some(list) = list {
                add_refunds(
                    &mut statement,
                    product,
                    &payment.name,
                    &self.list(&list, deadline).await?,
                )?;
            }
            return Ok(Some((statement, product)));
        }
        Ok(None)
    }

    pub(super) async fn refund(
        &self,
        (id, product): (&PaymentId, Product),
        payment: &PaymentName,
        (number, amount): (u32, Rupiah),
        deadline: Instant,
    ) -> Sent<Transfer> {
        let key = refund_key(payment, number);
        let (path, field) = if product == Product::Invoice {
            ("/refunds", "invoice_id")
        } else {
            ("/v3/refunds", "payment_id")
        };
        let body = json!({field: id.as_str(), "reference_id": key.as_str(), "amount": amount.as_idr(), "reason": "CANCELLATION"});
        let request = self
            .request(path, Some(&body))
            .map(|request| request.header("idempotency-key", key.as_str()));
        self.send(request, deadline, |body| parse_transfer(number, body)).await
    }

    pub(super) async fn create_link(
        &self,
        (payment, number): (&PaymentName, u32),
        amount: Rupiah,
        email: &str,
        deadline: Instant,
    ) -> Sent<Link> {
        let body = json!({"external_id": link_key(payment, number), "amount": amount.as_idr(), "email": email});
        let is_it = |link: &Link| (&link.payment, link.number) == (payment, number);
        self.send(self.request("/payouts", Some(&body)), deadline, |body| {
            parse_link(body).filter(is_it)
        })
        .await
    }

    /// Returns `None` if Xendit has no such payout, or it is not one of our links.
    pub(super) async fn link(&self, id: &str, deadline: Instant) -> Result<Option<Link>, String> {
        Ok(self
            .get(&format!("/payouts/{}", escape(id)), deadline)
            .await?
            .as_ref()
            .and_then(parse_link))
    }

    pub(super) async fn void_link(&self, link: &Link, deadline: Instant) -> Sent<Link> {
        let path = format!("/payouts/{}/void", escape(link.reference.as_str()));
        self.send(self.request(&path, Some(&json!({}))), deadline, parse_link).await
    }

    fn request(&self, path: &str, body: Option<&Value>) -> Result<RequestBuilder, String> {
        let key = self.key.load_full().ok_or("there is no API key")?;
        let request = body.map_or_else(
            || self.endpoint.get(path, &key),
            |body| self.endpoint.post(path, &key, body),
        );
        Ok(if path.starts_with("/v3/") {
            request.header("api-version", API_VERSION)
        } else {
            request
        })
    }

    /// Returns `None` if Xendit says that there is no such object.
    async fn get(&self, path: &str, deadline: Instant) -> Result<Option<Value>, String> {
        let found = call(self.request(path, None)?, deadline).await.and_then(|(status, body)| {
            match (status.as_u16(), code(&body["error_code"])) {
                (200, None) => Ok(Some(body)),
                // A bare NOT_FOUND is about the path.
                (404, Some(code)) if code.contains("_NOT_FOUND") => Ok(None),
                (_, code) => {
                    Err(format!("HTTP {status} with error_code {}", code.unwrap_or("missing")))
                }
            }
        });
        self.count(if found.is_ok() { RequestResult::Ok } else { RequestResult::Failed });
        found
    }

    /// Reads every page of a list.
    async fn list(&self, path: &str, deadline: Instant) -> Result<Vec<Value>, String> {
        let mut all = Vec::<Value>::new();
        let mut next = path.to_owned();
        for _ in 0..limits::XENDIT_REFUND_PAGES_MAX {
            let body =
                self.get(&next, deadline).await?.ok_or("the list of refunds was not found")?;
            let page = body
                .as_array()
                .or(body["data"].as_array())
                .ok_or("the list of refunds has no data")?;
            if page
                .iter()
                .any(|refund| all.iter().any(|known| refund_id(known) == refund_id(refund)))
            {
                return Err("the list of refunds repeats itself".to_owned());
            }
            all.extend(page.iter().cloned());
            if body["has_more"] != true {
                return Ok(all);
            }
            let last =
                page.last().and_then(refund_id).ok_or("the list of refunds cannot be continued")?;
            next = format!(
                "{path}{}after_id={}",
                if path.contains('?') { '&' } else { '?' },
                escape(last)
            );
        }
        Err("the list of refunds is too long".to_owned())
    }

    async fn send<T>(
        &self,
        request: Result<RequestBuilder, String>,
        deadline: Instant,
        parse: impl FnOnce(&Value) -> Option<T>,
    ) -> Sent<T> {
        let sent = match request {
            Ok(request) => call(request, deadline)
                .await
                .map_or_else(Sent::Unknown, |(http, body)| classify(http, &body, parse)),
            Err(why) => Sent::Rejected(Obstacle::NotReceived, why),
        };
        self.count(sent.result());
        sent
    }

    fn count(&self, result: RequestResult) {
        self.metrics.requests(Source::Xendit, result).increment(1);
    }
}

/// Returns the objects that a payment with these ids may be.
fn candidates<'a>(ids: impl Iterator<Item = &'a PaymentId>) -> Vec<(Product, PaymentId)> {
    const NOT_LOOKED_UP: [&str; 8] =
        ["qrpy_", "pr-", "pymt-", "plc_", "ddpy-", "foreign-", "sha256-", "."];
    let mut found = Vec::new();
    for id in ids {
        let text = id.as_str();
        let prefixed =
            |product, prefix| Some((product, PaymentId::new(&format!("{prefix}{text}")).ok()?));
        if text.starts_with("py-") {
            found.push((Product::Payment, id.clone()));
        } else if text.starts_with("ewc_") {
            found.push((Product::WalletCharge, id.clone()));
        } else if !NOT_LOOKED_UP.iter().any(|prefix| text.starts_with(prefix)) {
            if text.len() == INVOICE_ID_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
            {
                found.push((Product::Invoice, id.clone()));
            }
            // Reports leave the prefix out.
            if OrderId::parse(text).is_ok() {
                found.extend(
                    prefixed(Product::Payment, "py-")
                        .into_iter()
                        .chain(prefixed(Product::WalletCharge, "ewc_")),
                );
            }
            found.push((Product::VirtualAccount, id.clone()));
        }
    }
    found.sort();
    found.dedup();
    found
}

fn parse_payment(product: Product, asked: PaymentId, body: &Value) -> Result<Statement, String> {
    let first = |fields: &[&str]| {
        fields
            .iter()
            .map(|field| &body[field])
            .find(|value| !value.is_null())
            .unwrap_or(&Value::Null)
    };
    let captures = body["captures"].as_array().filter(|captures| !captures.is_empty());
    let add = |sum: Rupiah, capture: &Value| Some(sum.plus(rupiah(&capture["capture_amount"])?));
    let (own_id, paid, amount): (_, &[&str], _) = match (product, captures) {
        (Product::Invoice, _) => {
            ("id", &["PAID", "SETTLED"], rupiah(first(&["paid_amount", "amount"])))
        }
        (Product::Payment, Some(captures)) => {
            ("payment_id", &["SUCCEEDED"], captures.iter().try_fold(Rupiah::ZERO, add))
        }
        (Product::Payment, None) => (
            "payment_id",
            &["SUCCEEDED"],
            rupiah(&body["request_amount"]).filter(|_| body["capture_method"] != "MANUAL"),
        ),
        (Product::WalletCharge, _) => {
            ("id", &["SUCCEEDED", "REFUNDED"], rupiah(&body["capture_amount"]))
        }
        (Product::VirtualAccount, _) => ("payment_id", &[], rupiah(&body["amount"])),
    };
    if body[own_id] != asked.as_str() {
        return Err("the response describes a different payment".to_owned());
    }
    let is_paid =
        paid.is_empty() || body["status"].as_str().is_some_and(|status| paid.contains(&status));
    let words = ["payment_method", "payment_channel", "channel_code"]
        .map(|field| body[field].as_str().unwrap_or_default());
    Ok(Statement {
        id: asked,
        other_id: id(&body[if own_id == "id" { "payment_id" } else { "id" }]),
        merchant_id: Some(
            first(&["external_id", "reference_id"]).as_str().unwrap_or_default().to_owned(),
        ),
        received: amount.filter(|_| is_paid && is_in_rupiah(body)),
        method: xendit_method(&words),
        obstacle: (product >= Product::WalletCharge).then_some(Obstacle::MethodNotRefundable),
        returned: rupiah(&body["refunded_amount"]).unwrap_or_default(),
        transfers: Vec::new(),
    })
}

fn add_refunds(
    statement: &mut Statement,
    product: Product,
    payment: &PaymentName,
    refunds: &[Value],
) -> Result<(), String> {
    let filter = if product == Product::Invoice { "invoice_id" } else { "payment_id" };
    let mut listed = Rupiah::ZERO;
    for refund in refunds {
        if refund[filter].as_str().is_some_and(|id| id != statement.id.as_str()) {
            return Err("the list has a refund of another payment".to_owned());
        }
        let number = refund["reference_id"].as_str().and_then(|key| attempt_of_key(payment, key));
        let transfer =
            parse_transfer(number.unwrap_or(0), refund).ok_or("a refund has no id or amount")?;
        if transfer.state != TransferState::Failed {
            listed = listed.plus(transfer.amount);
        }
        statement.transfers.extend(number.map(|_| transfer));
    }
    statement.returned = statement.returned.max(listed);
    Ok(())
}

fn refund_id(refund: &Value) -> Option<&str> {
    refund["refund_id"].as_str().or(refund["id"].as_str())
}

fn parse_transfer(number: u32, refund: &Value) -> Option<Transfer> {
    let state = match refund["status"].as_str() {
        Some("SUCCEEDED") => TransferState::Paid,
        Some("FAILED" | "CANCELLED" | "CANCELED") => TransferState::Failed,
        _ => TransferState::Pending,
    };
    let amount = rupiah(&refund["amount"])
        .or_else(|| rupiah(&refund["refund_amount"]))
        .filter(|amount| *amount > Rupiah::ZERO)?;
    Some(Transfer {
        number,
        reference: SettlementReference::new(refund_id(refund)?).ok()?,
        amount,
        total: None,
        state,
    })
}

fn parse_link(body: &Value) -> Option<Link> {
    let (payment, number) = link_of_key(body["external_id"].as_str()?)?;
    let state = match body["status"].as_str()? {
        "COMPLETED" => TransferState::Paid,
        "FAILED" | "VOIDED" | "EXPIRED" => TransferState::Failed,
        _ => TransferState::Pending,
    };
    let expires =
        body["expiration_timestamp"].as_str().and_then(|at| humantime::parse_rfc3339(at).ok());
    Some(Link {
        payment,
        number,
        reference: SettlementReference::new(id(&body["id"])?.as_str()).ok()?,
        amount: rupiah(&body["amount"]).filter(|amount| *amount > Rupiah::ZERO)?,
        state,
        is_unclaimed: body["status"] == "PENDING" || body["status"] == "ISSUED",
        url: body["payout_url"].as_str().unwrap_or_default().to_owned(),
        expires_at_ms: expires
            .and_then(|at| at.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok())
            .unwrap_or(0),
    })
}

fn classify<T>(http: StatusCode, body: &Value, parse: impl FnOnce(&Value) -> Option<T>) -> Sent<T> {
    if http == StatusCode::OK || http == StatusCode::CREATED {
        return parse(body).map_or_else(
            || Sent::Unknown("the response cannot be read".to_owned()),
            Sent::Accepted,
        );
    }
    let Some(code) = code(&body["error_code"]) else {
        return Sent::Unknown(format!("HTTP {http}"));
    };
    let may_be_paying = [408, 409].contains(&http.as_u16())
        || code.contains("DUPLICATE")
        || code == "REFUND_IN_PROGRESS";
    let obstacle = match code {
        _ if may_be_paying || !http.is_client_error() => return Sent::Unknown(code.to_owned()),
        _ if code.contains("INSUFFICIENT") => Obstacle::LowBalance,
        _ if [401, 429].contains(&http.as_u16()) || code.ends_with("TEMPORARILY_UNAVAILABLE") => {
            Obstacle::NotReceived
        }
        "REQUEST_FORBIDDEN_ERROR" => Obstacle::NotReceived,
        "REFUND_NOT_SUPPORTED" => Obstacle::MethodNotRefundable,
        "PARTIAL_REFUND_NOT_SUPPORTED" => Obstacle::PartialNotSupported,
        // The list showed room for this refund.
        "REFUND_AMOUNT_EXCEEDED" | "MAXIMUM_REFUND_AMOUNT_REACHED" => Obstacle::BooksDiffer,
        _ => Obstacle::GatewayRejected,
    };
    Sent::Rejected(obstacle, code.to_owned())
}

#[cfg(test)]
mod tests {
    use stampede_domain::Gateway;

    use super::*;

    const UUID: &str = "0192f8c0-0000-7000-8000-000000000001";

    fn id(text: &str) -> PaymentId {
        PaymentId::new(text).unwrap()
    }

    #[test]
    fn each_id_is_looked_up_at_its_own_api() {
        let products = |ids: &[&str]| {
            let ids: Vec<_> = ids.iter().map(|text| id(text)).collect();
            candidates(ids.iter())
                .into_iter()
                .map(|(product, id)| format!("{product:?} {id}"))
                .collect::<Vec<_>>()
        };
        assert_eq!(products(&["pr-1", "py-1"]), ["Payment py-1"]);
        assert_eq!(products(&["qrpy_1", "foreign-1", ".."]), [""; 0]);
        let invoice = "579c8d61f23fa4ca35e52da4";
        assert_eq!(
            products(&["ewc_1", invoice])[..2],
            [format!("Invoice {invoice}"), "WalletCharge ewc_1".to_owned()]
        );
        assert_eq!(
            products(&[UUID])[..2],
            [format!("Payment py-{UUID}"), format!("WalletCharge ewc_{UUID}")]
        );
    }

    #[test]
    fn payment_is_confirmed_with_what_was_received() {
        let parsed = |product, body: Value| {
            parse_payment(product, id("p"), &body)
                .map(|it| (it.received.map(Rupiah::as_idr), it.obstacle))
        };
        let payment = |status, more: &str| json!({"payment_id": "p", "status": status, "request_amount": 20_000, "capture_method": more});
        assert_eq!(
            parsed(Product::Payment, payment("SUCCEEDED", "AUTOMATIC")),
            Ok((Some(20_000), None))
        );
        assert_eq!(parsed(Product::Payment, payment("SUCCEEDED", "MANUAL")), Ok((None, None)));
        assert_eq!(parsed(Product::Payment, payment("AUTHORIZED", "AUTOMATIC")), Ok((None, None)));
        let captured = json!({"payment_id": "p", "status": "SUCCEEDED", "request_amount": 20_000, "captures": [{"capture_amount": 5_000}]});
        assert_eq!(parsed(Product::Payment, captured), Ok((Some(5_000), None)));
        let invoice =
            json!({"id": "p", "status": "SETTLED", "amount": 20_000, "paid_amount": 10_000});
        assert_eq!(parsed(Product::Invoice, invoice), Ok((Some(10_000), None)));
        let link_only = Ok((Some(20_000), Some(Obstacle::MethodNotRefundable)));
        assert_eq!(
            parsed(
                Product::WalletCharge,
                json!({"id": "p", "status": "SUCCEEDED", "capture_amount": 20_000})
            ),
            link_only
        );
        assert_eq!(
            parsed(Product::VirtualAccount, json!({"payment_id": "p", "amount": 20_000})),
            link_only
        );
        assert!(
            parsed(Product::Invoice, json!({"id": "other", "status": "PAID", "amount": 20_000}))
                .is_err()
        );
    }

    #[test]
    fn every_refund_that_has_not_failed_counts_as_returned() {
        let name = PaymentName { gateway: Gateway::new("xendit").unwrap(), payment_id: id("p") };
        let mut statement =
            parse_payment(Product::Payment, id("p"), &json!({"payment_id": "p"})).unwrap();
        let refunds = [
            json!({"refund_id": "r1", "reference_id": refund_key(&name, 1).as_str(), "amount": 1_000, "status": "FAILED"}),
            json!({"id": "r2", "reference_id": refund_key(&name, 2).as_str(), "amount": 2_000, "status": "NEW_STATUS"}),
            json!({"refund_id": "r3", "reference_id": "by-hand", "amount": 4_000, "status": "SUCCEEDED"}),
        ];
        add_refunds(&mut statement, Product::Payment, &name, &refunds).unwrap();
        let seen: Vec<_> = statement.transfers.iter().map(|it| (it.number, it.state)).collect();
        assert_eq!(
            (seen, statement.returned.as_idr()),
            (vec![(1, TransferState::Failed), (2, TransferState::Pending)], 6_000)
        );
        let of_another = [json!({"refund_id": "r4", "payment_id": "other", "amount": 1})];
        assert!(add_refunds(&mut statement, Product::Payment, &name, &of_another).is_err());
    }

    #[test]
    fn only_a_definite_answer_rejects_a_request() {
        for (http, code, expected) in [
            (400, "INSUFFICIENT_BALANCE", "low_balance"),
            (400, "REFUND_NOT_SUPPORTED", "method_not_refundable"),
            (400, "PARTIAL_REFUND_NOT_SUPPORTED", "partial_not_supported"),
            (400, "INELIGIBLE_TRANSACTION", "gateway_rejected"),
            (400, "MAXIMUM_REFUND_AMOUNT_REACHED", "books_differ"),
            (401, "INVALID_API_KEY", "not_received"),
            (403, "REQUEST_FORBIDDEN_ERROR", "not_received"),
            (400, "DUPLICATE_PAYOUT_ERROR", "unknown"),
            (400, "REFUND_IN_PROGRESS", "unknown"),
            (409, "IDEMPOTENCY_ERROR", "unknown"),
            (503, "CHANNEL_UNAVAILABLE", "unknown"),
            (400, "no buyer@example.com", "unknown"),
            (202, "", "unknown"),
            (200, "", "unknown"),
        ] {
            let meaning = match classify(
                StatusCode::from_u16(http).unwrap(),
                &json!({"error_code": code}),
                parse_link,
            ) {
                Sent::Accepted(_) => "accepted",
                Sent::Rejected(obstacle, _) => obstacle.name(),
                Sent::Unknown(why) if why.contains('@') => "leaked",
                Sent::Unknown(_) => "unknown",
            };
            assert_eq!(meaning, expected, "{http} {code}");
        }
    }
}
