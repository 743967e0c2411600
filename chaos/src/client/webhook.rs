//! Webhook notifications as payment gateways post them, and classification of the responses.
//!
//! As with gRPC, a response carries the log position of a recorded payment, or the reason why the
//! payment was refused or not done. The checker verifies both. A real gateway looks only at the
//! status, so any 2xx is recorded as an acknowledgement, even if it has no position.

use std::fmt::Display;
use std::sync::Arc;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::{Method, StatusCode};
use hyper_util::client::legacy;
use serde::Deserialize;
use stampede_chaos_history::{
    Outcome, PaymentOutcome, Place, Purpose, Receipt, ReversalEffect, ReversalKind, WriteAnswer,
    Written, wire,
};
use stampede_chaos_network::{Connector, Dialer};
use stampede_chaos_proto::v1;
use strum::{IntoStaticStr, VariantArray};

use super::classify::{outcome_of_info, was_never_sent};
use super::pool::pool_builder;
use super::{Call, notices};
use crate::limits;

/// The secrets that the gateways share with the nodes.
#[derive(Debug, Clone)]
pub struct GatewaySecrets {
    pub midtrans_server_key: String,
    pub xendit_callback_token: String,
}

/// The drill's merchant accounts. These secrets protect nothing, because the cluster sells nothing.
impl Default for GatewaySecrets {
    fn default() -> Self {
        Self {
            midtrans_server_key: "SB-drill-server-key".into(),
            xendit_callback_token: "drill-callback-token".into(),
        }
    }
}

/// The wrong secret that forged notifications use.
const FORGED_SECRET: &str = "guessed";

#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(const_into_str)]
pub enum Gateway {
    #[strum(serialize = "midtrans")]
    Midtrans,
    #[strum(serialize = "xendit")]
    Xendit,
}

impl Gateway {
    /// The name in the URL path and in the ledger's payments.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.into_str()
    }
}

/// The webhook client of one node.
#[derive(Clone)]
pub(crate) struct Webhook {
    /// The URL of the routes, up to the gateway's name.
    routes: String,
    secrets: Arc<GatewaySecrets>,
    http: legacy::Client<Connector, Full<Bytes>>,
}

impl Webhook {
    pub(crate) fn new(address: &str, dialer: &Dialer, secrets: &Arc<GatewaySecrets>) -> Self {
        let http = pool_builder()
            .pool_idle_timeout(limits::WEBHOOK_IDLE_TIMEOUT)
            .build(Connector(dialer.for_webhooks()));
        let secrets = Arc::clone(secrets);
        let ledger = dialer.drill_id().map(|id| format!("drill/{id}/")).unwrap_or_default();
        Self { routes: format!("http://{address}/v1/webhooks/{ledger}"), secrets, http }
    }

    /// Posts a `RecordPayment` or a `ReversePayment` as the gateway would.
    pub(crate) async fn post(self, gateway: Gateway, call: Call) -> Outcome {
        let unknown = |why: &dyn Display| Outcome::Unknown {
            why: format!("{} webhook: {why}", gateway.name()).into(),
        };
        let answer = match self.http.request(self.request(gateway, &call)).await {
            Ok(answer) => answer,
            Err(error) if error.is_connect() && was_never_sent(&error) => {
                return Outcome::NotDone { reason: super::CONNECTION_REFUSED.into() };
            }
            Err(error) => return unknown(&error),
        };
        let status = answer.status();
        match Limited::new(answer.into_body(), limits::WEBHOOK_RESPONSE_BYTES_MAX).collect().await {
            Ok(body) => outcome(status, &body.to_bytes()),
            // The connection broke during the response, so the gateway got no acknowledgement.
            Err(error) => unknown(&error),
        }
    }

    fn request(&self, gateway: Gateway, call: &Call) -> hyper::Request<Full<Bytes>> {
        let is_forged = call.purpose == Purpose::Forged;
        let body = match gateway {
            Gateway::Midtrans => notices::midtrans(
                call,
                if is_forged { FORGED_SECRET } else { &self.secrets.midtrans_server_key },
            ),
            Gateway::Xendit => notices::xendit(call),
        };
        let token = if is_forged { FORGED_SECRET } else { &self.secrets.xendit_callback_token };
        hyper::Request::builder()
            .method(Method::POST)
            .uri(format!("{}{}", self.routes, gateway.name()))
            .header("content-type", "application/json")
            .header("x-callback-token", token)
            .body(Full::new(Bytes::from(body.to_string())))
            .expect("the tool creates valid addresses")
    }
}

#[derive(Deserialize, Default)]
struct Body {
    #[serde(default)]
    outcome: String,
    payment: Option<Payment>,
    reversal: Option<Reversal>,
    error: Option<ErrorInfo>,
}

#[derive(Deserialize)]
struct Payment {
    outcome: String,
    log_index: u64,
    offset: u32,
    replayed: bool,
    term: u64,
}

#[derive(Deserialize)]
struct Reversal {
    kind: String,
    amount_idr: i64,
    refund_part_idr: i64,
    stamps_voided: u32,
    loss_idr: i64,
    log_index: u64,
    offset: u32,
    replayed: bool,
    term: u64,
}

#[derive(Deserialize)]
struct ErrorInfo {
    reason: String,
    metadata: std::collections::HashMap<String, String>,
}

/// 2xx counts as delivered, whatever the body says.
fn bare_acknowledgement() -> Outcome {
    let answer = WriteAnswer::Noticed { outcome: PaymentOutcome::Applied };
    Outcome::Written(Written { receipt: Receipt::default(), answer })
}

fn outcome(status: StatusCode, body: &[u8]) -> Outcome {
    let body: Body = serde_json::from_slice(body).unwrap_or_default();
    // The ledger refuses a late report of a failed transfer, but the node still sends the gateway a
    // 2xx. Such a response counts as a refusal.
    if status.is_success()
        && body.error.as_ref().is_none_or(|error| error.reason != "TRANSFER_FAILED")
    {
        let reversed = body.reversal.as_ref().and_then(reversed_outcome);
        return reversed
            .or_else(|| recorded_outcome(body.payment.as_ref()?))
            .unwrap_or_else(bare_acknowledgement);
    }
    if let Some(error) = body.error {
        return outcome_of_info(&error.reason, &error.metadata);
    }
    if status.is_client_error() {
        // A gateway does not retry after a 4xx.
        let reason = if body.outcome.is_empty() {
            status.as_str().to_owned()
        } else {
            body.outcome.to_uppercase()
        };
        return Outcome::Refused { reason: reason.into(), field: "".into(), place: None, term: 0 };
    }
    Outcome::Unknown { why: format!("{status} {}", body.outcome).into() }
}

fn recorded_outcome(payment: &Payment) -> Option<Outcome> {
    let outcome =
        wire::payment_outcome(v1::PaymentOutcome::from_str_name(&payment.outcome)?.into())?;
    let place = Place { log_index: payment.log_index, offset: payment.offset };
    let receipt = Receipt { place, replayed: payment.replayed, term: payment.term };
    Some(Outcome::Written(Written { receipt, answer: WriteAnswer::Noticed { outcome } }))
}

fn reversed_outcome(reversal: &Reversal) -> Option<Outcome> {
    let Reversal {
        amount_idr,
        refund_part_idr,
        stamps_voided,
        loss_idr,
        log_index,
        offset,
        replayed,
        term,
        ..
    } = *reversal;
    let kind = [ReversalKind::Refund, ReversalKind::Chargeback]
        .into_iter()
        .find(|kind| kind.name() == reversal.kind)?;
    let answer = WriteAnswer::ReversalNoticed(ReversalEffect {
        kind,
        amount_idr,
        refund_part_idr,
        stamps_voided,
        loss_idr,
    });
    Some(Outcome::Written(Written {
        receipt: Receipt { place: Place { log_index, offset }, replayed, term },
        answer,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classify(status: u16, body: &str) -> Outcome {
        outcome(StatusCode::from_u16(status).unwrap(), body.as_bytes())
    }

    #[test]
    fn success_is_acknowledgement_even_without_position() {
        let whole = r#"{"outcome":"refund_due","payment":{"outcome":"PAYMENT_OUTCOME_REFUND_DUE_WRONG_AMOUNT",
            "log_index":7,"offset":1,"replayed":true,"term":3}}"#;
        let Outcome::Written(written) = classify(200, whole) else { panic!("it is recorded") };
        let place = Place { log_index: 7, offset: 1 };
        assert_eq!(written.receipt, Receipt { place, replayed: true, term: 3 });
        assert_eq!(written.answer, WriteAnswer::Noticed { outcome: PaymentOutcome::WrongAmount });
        for body in ["", "{}", r#"{"outcome":"ignored"}"#, &whole.replace("WRONG", "RIGHT")] {
            let Outcome::Written(written) = classify(200, body) else {
                panic!("{body}: the gateway stops here")
            };
            assert_eq!(written.receipt, Receipt::default());
        }
    }

    #[test]
    fn error_is_known_only_if_it_states_effect() {
        let retry =
            r#"{"error":{"reason":"NO_LEADER","domain":"stampede","metadata":{"effect":"retry"}}}"#;
        assert!(matches!(classify(503, retry), Outcome::NotDone { .. }));
        assert!(matches!(
            classify(503, &retry.replace("retry", "unknown")),
            Outcome::Unknown { .. }
        ));
        assert!(matches!(classify(503, "{}"), Outcome::Unknown { .. }));
        let reused = r#"{"error":{"reason":"PAYMENT_ID_REUSED","metadata":{"effect":"none","field":"amount_idr",
            "log_index":"9","offset":"2","term":"4"}}}"#;
        let Outcome::Refused { place, field, .. } = classify(409, reused) else {
            panic!("it is refused")
        };
        assert_eq!((place, &*field), (Some(Place { log_index: 9, offset: 2 }), "amount_idr"));
        let failed = reused.replace("PAYMENT_ID_REUSED", "TRANSFER_FAILED");
        assert!(matches!(classify(200, &failed), Outcome::Refused { place: Some(_), .. }));
        assert_eq!(classify(200, reused), bare_acknowledgement());
        let forged =
            Outcome::Refused { reason: "FORGED".into(), field: "".into(), place: None, term: 0 };
        assert_eq!(classify(401, r#"{"outcome":"forged","message":"no"}"#), forged);
    }
}
