//! Classification of a complete REST response: a result, or RFC 9457 problem details.

use std::collections::HashMap;

use hyper::StatusCode;
use hyper::body::Bytes;
use hyper::header::CONTENT_TYPE;
use hyper::http::response::Parts;
use serde::Deserialize;
use serde_json::Value;
use stampede_chaos_history::{DocumentCall, Outcome, Query, Request};
use stampede_chaos_proto::v1::PresentState;

use super::JSON;
use super::messages::{self, Object};
use crate::classify::outcome_of_error;
use crate::{accounts, convert};

const PROBLEM_JSON: &str = "application/problem+json";

/// The way in which a response violates the protocol.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Malformed(pub(super) String);

pub(super) struct Response {
    pub(super) status: StatusCode,
    /// The content type without its parameters.
    media_type: String,
    body: Bytes,
}

#[derive(Deserialize)]
struct Problem {
    status: u16,
    reason: String,
    effect: String,
    field: Option<String>,
    metadata: HashMap<String, String>,
}

impl Response {
    pub(super) fn new(head: &Parts, body: Bytes) -> Self {
        let content_type = head
            .headers
            .get(CONTENT_TYPE)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default();
        let media_type =
            content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        Self { status: head.status, media_type, body }
    }

    /// Whether the response is an error without problem details. Nodes always send the details, so
    /// such an error may come from a proxy.
    pub(super) fn is_foreign_error(&self) -> bool {
        self.status != StatusCode::OK && self.media_type != PROBLEM_JSON
    }

    pub(super) fn outcome(&self, request: &Request) -> Result<Outcome, Malformed> {
        let outcome = match (self.status == StatusCode::OK, self.media_type.as_str()) {
            (true, JSON) => result(request, &self.body),
            (false, PROBLEM_JSON) => self.problem(!request.is_write()),
            (_, other) => Err(format!("the content type is {other:?}")),
        };
        outcome.map_err(|why| Malformed(format!("status {}: {why}", self.status.as_u16())))
    }

    /// Empty if the response has none.
    pub(super) fn recovery_receipt(&self) -> String {
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        json["recovery_receipt"].as_str().unwrap_or_default().to_owned()
    }

    /// The present state, if this response's `outcome` is a replay.
    pub(super) fn state_of_repeat(
        &self,
        outcome: &Outcome,
    ) -> Result<Option<PresentState>, Malformed> {
        if !matches!(outcome, Outcome::Written(written) if written.receipt.replayed) {
            return Ok(None);
        }
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        Object::from_value(&json).and_then(messages::present_in).map_err(Malformed)
    }

    fn problem(&self, is_read: bool) -> Result<Outcome, String> {
        let Problem { status, reason, effect, field, mut metadata } =
            serde_json::from_slice(&self.body).map_err(|error| error.to_string())?;
        if status != self.status.as_u16() {
            return Err(format!("the problem has the status {status}"));
        }
        if !["none", "retry", "unknown"].contains(&effect.as_str()) {
            return Err(format!("the effect is {effect:?}"));
        }
        for group in [&["log_index", "offset", "term"][..], &["read_index"]] {
            let is_number =
                |key: &&str| metadata.get(*key).is_some_and(|text| text.parse::<u64>().is_ok());
            if group.iter().any(|key| metadata.contains_key(*key)) && !group.iter().all(is_number) {
                return Err(format!("the metadata lacks a number for one of {group:?}"));
            }
        }
        metadata.insert("effect".to_owned(), effect);
        metadata.extend(field.map(|field| ("field".to_owned(), field)));
        Ok(outcome_of_error(&reason, &metadata, is_read))
    }
}

fn result(request: &Request, body: &[u8]) -> Result<Outcome, String> {
    let json: Value = serde_json::from_slice(body).map_err(|error| error.to_string())?;
    let json = Object::from_value(&json)?;
    let outcome = match request {
        Request::PlaceOrder { .. } => convert::placed(messages::placed(json)?),
        Request::RecordPayment { .. } => convert::recorded(messages::recorded(json)?),
        Request::CancelOrder { .. } => convert::cancelled(messages::cancelled(json)?),
        Request::VoidOrder { .. } => convert::voided(messages::voided(json)?),
        Request::StampDocument { .. } => convert::stamped(messages::stamped(json)?),
        Request::GetOrder { .. } => convert::order_read(messages::order_read(json)?),
        Request::GetPayment { .. } => convert::payment_read(messages::payment_read(json)?),
        Request::VerifySerial { .. } => convert::serial_read(messages::serial_read(json)?),
        Request::Document(call) => accounts::stamp_used(match **call {
            DocumentCall::StampDocument { order, .. } => {
                accounts::with_order(order, messages::stamped(json)?)
            }
            DocumentCall::StampFromAccount { .. } | DocumentCall::RecordSeal { .. } => {
                messages::stamped_from_account(json)?
            }
        }),
        Request::Query(query) if matches!(**query, Query::GetBalance { .. }) => {
            accounts::balance_read(messages::balance(json)?)
        }
        Request::Query(_) => accounts::stock_read(messages::stock(json)?),
        other => {
            unreachable!("only calls of the public API go through REST: {other:?}")
        }
    };
    // The conversion gives `Unknown` only if a required message is missing. Report such a response
    // as malformed.
    if let Outcome::Unknown { why } = outcome { Err(why.into()) } else { Ok(outcome) }
}
