//! The REST client: the unary calls of the public API as JSON over HTTP.
//!
//! It is written from `docs/integrate/api.md`. `share` chooses the calls, `request` and `response`
//! convert them, and `messages` reads the JSON strictly. A response is classified as its gRPC form
//! would be, so the checks treat both alike.

mod messages;
mod request;
mod response;
mod share;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper_util::client::legacy;
use hyper_util::rt::TokioTimer;
use stampede_chaos_history::{Consistency, Outcome, Request};
use stampede_chaos_network::{Connector, External, Role};

use super::channel::DRILL_KEY;
use super::classify::was_never_sent;
use super::pool::pool_builder;
use super::{CONNECTION_REFUSED, NodeAddress, Receipts};
use crate::limits;
use response::{Malformed, Response};

pub use share::RestShare;

const JSON: &str = "application/json";
const TIMEOUT_HEADER: &str = "stampede-timeout-ms";

type Pool = legacy::Client<Connector, Full<Bytes>>;

/// The REST client of one node.
#[derive(Clone)]
pub(crate) struct Rest {
    address: String,
    portal: Pool,
    /// Records and reads payments, in the same role as over gRPC.
    clerk: Pool,
    external: Option<External>,
}

/// Whether the call uses the clerk's connections.
pub(crate) const fn is_about_payment(request: &Request) -> bool {
    matches!(request, Request::RecordPayment { .. } | Request::GetPayment { .. })
}

impl Rest {
    pub(crate) fn new(NodeAddress { client, door: dialer, .. }: &NodeAddress) -> Self {
        let pool = |role| {
            pool_builder()
                .pool_timer(TokioTimer::new())
                .pool_idle_timeout(limits::REST_IDLE_TIMEOUT)
                .pool_max_idle_per_host(limits::REST_CALLS_IN_FLIGHT_MAX as usize)
                .build(Connector(dialer.in_role(role).for_http1()))
        };
        Self {
            address: client.clone(),
            portal: pool(Role::Portal),
            clerk: pool(Role::Clerk),
            external: dialer.external.clone(),
        }
    }

    /// Sends the request once.
    ///
    /// # Errors
    /// The node's response arrived whole, but violates the protocol.
    pub(crate) async fn call(
        &self,
        request: &Request,
        deadline: Option<Duration>,
        receipts: &Receipts,
    ) -> Result<Outcome, Malformed> {
        match self.exchange(request, deadline).await {
            // A proxy in front of an external node may send errors of its own.
            Ok(response) if self.external.is_some() && response.is_foreign_error() => {
                Ok(unknown(&response.status))
            }
            Ok(response) => {
                let outcome = response.outcome(request)?;
                let outcome = receipts.with_state(response.state_of_repeat(&outcome)?, outcome);
                let is_kept = receipts.are_kept() || matches!(request, Request::Document(_));
                Ok(if is_kept {
                    receipts.keep(&response.recovery_receipt(), outcome)
                } else {
                    outcome
                })
            }
            Err(outcome) => Ok(outcome),
        }
    }

    /// Fails with the outcome of a call that got no complete response.
    async fn exchange(
        &self,
        request: &Request,
        deadline: Option<Duration>,
    ) -> Result<Response, Outcome> {
        let pool = if is_about_payment(request) { &self.clerk } else { &self.portal };
        let (head, body) = match pool.request(self.http_request(request, deadline)).await {
            Ok(response) => response.into_parts(),
            Err(error) if error.is_connect() && was_never_sent(&error) => {
                return Err(Outcome::NotDone { reason: CONNECTION_REFUSED.into() });
            }
            // Any other error leaves the outcome unknown. This includes the harmless race in which
            // the node closes an idle connection just as the call reuses it.
            Err(error) => return Err(unknown(anyhow::Error::new(error).root_cause())),
        };
        let body = Limited::new(body, limits::MESSAGE_BYTES_MAX)
            .collect()
            .await
            .map_err(|error| unknown(&error))?;
        Ok(Response::new(&head, body.to_bytes()))
    }

    fn http_request(
        &self,
        request: &Request,
        deadline: Option<Duration>,
    ) -> hyper::Request<Full<Bytes>> {
        let (path, body) = request::route(request);
        let uri = format!("http://{}{path}", self.address);
        let mut http = match body {
            Some(_) => hyper::Request::post(uri).header(CONTENT_TYPE, JSON),
            None => hyper::Request::get(uri),
        };
        if let Some(deadline) = deadline {
            http = http.header(TIMEOUT_HEADER, deadline.as_millis().to_string());
        }
        let External { drill_id, authorization, .. } = self.external.clone().unwrap_or_default();
        if let Some(drill_id) = drill_id {
            http = http.header(DRILL_KEY, drill_id);
        }
        if let Some(authorization) = authorization {
            http = http.header(AUTHORIZATION, authorization);
        }
        let body = body.map(|body| Bytes::from(body.to_string())).unwrap_or_default();
        http.body(Full::new(body))
            .expect("addresses are checked when they are read, and paths are escaped")
    }
}

fn unknown(why: &dyn Display) -> Outcome {
    Outcome::Unknown { why: format!("REST: {why}").into() }
}

/// Reads an order to find out whether the node serves REST at its client address. Returns the
/// reason if it does not. A well-formed error counts as served, so the node needs no leader.
pub async fn rest_problem(node: &NodeAddress) -> Option<String> {
    let read = Request::GetOrder { order: [0; 16], consistency: Consistency::Stale };
    let why =
        match tokio::time::timeout(limits::ADMIN_DEADLINE, Rest::new(node).exchange(&read, None))
            .await
        {
            Ok(Ok(response)) => response.outcome(&read).err()?.to_string(),
            Ok(Err(outcome)) => stampede_chaos_model::describe::outcome(&outcome),
            Err(_) => "no response".to_owned(),
        };
    Some(format!("node {} does not serve REST at {} ({why})", node.node, node.client))
}
