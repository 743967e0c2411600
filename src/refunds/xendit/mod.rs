//! Client for Xendit's payments, refunds and payout links. `docs/reference/gateway-refunds.md` has
//! its sources and assumptions.
//!
//! | module | job |
//! |---|---|
//! | [`products`] | tells from an id which API has the payment |
//! | [`payments`] | reads a payment at one API |
//! | [`refunds`] | lists a payment's refunds, and asks for a new one |
//! | [`look_up`] | merges what all of a payment's ids show |
//! | [`links`] | makes, reads and voids payout links |
//! | [`codes`] | classifies error codes and failure codes |
//!
//! This file makes the HTTP calls.

mod codes;
mod links;
mod look_up;
mod payments;
mod products;
mod refunds;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use reqwest::{RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_gateways::Secret;
use stampede_gateways::endpoint::Endpoint;
use stampede_input::gateway::Source;
use tokio::time::Instant;

use self::codes::Read;
pub(crate) use self::links::Link;
pub(crate) use self::refunds::Route;
use crate::metrics::{RefundMetrics, RequestResult};
use crate::statement::{ErrorClass, GatewayError, Sent, call, read_object};

const API_VERSION: &str = "2024-11-11";
const NO_KEY: GatewayError = GatewayError::NoKey("API key");

pub(crate) struct Xendit {
    pub(crate) endpoint: Endpoint,
    pub(crate) key: Arc<ArcSwapOption<Secret>>,
    pub(crate) metrics: Arc<RefundMetrics>,
}

/// A request that changes something at Xendit.
struct Post<'a> {
    path: &'a str,
    body: Value,
    idempotency_key: Option<&'a str>,
    /// Returns the class of an error code of this API.
    class_of: fn(&str) -> ErrorClass,
    deadline: Instant,
}

impl Xendit {
    async fn get(&self, path: &str, deadline: Instant) -> Result<Read, GatewayError> {
        let key = self.key.load_full().ok_or(NO_KEY)?;
        let request = add_version(self.endpoint.get(path, &key), path);
        let response = call(request, deadline).await;
        let read = response.and_then(|(http, body)| codes::classify_read(http, body));
        self.count(if read.is_ok() { RequestResult::Ok } else { RequestResult::Failed });
        read
    }

    /// Reads the object whose id is in `path`. Returns `None` if Xendit does not know the id, or
    /// rejects it as malformed.
    async fn get_object<B: DeserializeOwned + Default>(
        &self,
        path: &str,
        deadline: Instant,
    ) -> Result<Option<B>, GatewayError> {
        match self.get(path, deadline).await? {
            Read::Found(body) => Ok(Some(read_object(&body))),
            Read::NotFound | Read::Invalid => Ok(None),
            Read::NotRefundable => Err(GatewayError::AboutRefund),
        }
    }

    /// Sends a request once. `parse` reads the response to one that Xendit has accepted.
    async fn post<B: DeserializeOwned + Default, T>(
        &self,
        post: Post<'_>,
        parse: impl FnOnce(&B) -> Option<T>,
    ) -> Sent<T> {
        let Some(key) = self.key.load_full() else {
            return Sent::Rejected(Obstacle::NotReceived, NO_KEY.to_string());
        };
        let mut request = add_version(self.endpoint.post(post.path, &key, &post.body), post.path);
        if let Some(idempotency_key) = post.idempotency_key {
            request = request.header("idempotency-key", idempotency_key);
        }
        let sent = match call(request, post.deadline).await {
            Ok((StatusCode::OK | StatusCode::CREATED, body)) => match parse(&read_object(&body)) {
                Some(accepted) => Sent::Accepted(accepted),
                None => Sent::Unknown("the response cannot be read".to_owned()),
            },
            Ok((http, body)) => codes::classify_error(http, &body, post.class_of),
            Err(error) => Sent::Unknown(error.to_string()),
        };
        self.count(sent.result());
        sent
    }

    fn count(&self, result: RequestResult) {
        self.metrics.requests(Source::Xendit, result).add(1);
    }
}

fn add_version(request: RequestBuilder, path: &str) -> RequestBuilder {
    if path.starts_with("/v3/") { request.header("api-version", API_VERSION) } else { request }
}
