//! The provider's HTTP server, which serves both gateways at one address.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::CONTENT_TYPE;
use hyper::http::request::Parts;
use hyper::{Response, StatusCode};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::time::sleep;

use super::{RefundProvider, midtrans, xendit};
use crate::http_server::{self, Handled};

/// A node's request.
pub(super) struct Call {
    pub(super) head: Parts,
    pub(super) body: Value,
    pub(super) arrived: Instant,
}

impl Call {
    pub(super) fn path(&self) -> Vec<&str> {
        self.head.uri.path().trim_matches('/').split('/').collect()
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    /// Both gateways use HTTP's basic authentication. The key itself is not checked.
    pub(super) fn is_authenticated(&self) -> bool {
        self.header("authorization").is_some_and(|value| value.starts_with("Basic "))
    }

    /// A parameter of the query. No id of a drill needs percent-encoding.
    pub(super) fn parameter(&self, name: &str) -> Option<&str> {
        let mut pairs = self.head.uri.query()?.split('&');
        pairs.find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
    }

    pub(super) fn field(&self, name: &str) -> Option<&str> {
        self.body[name].as_str()
    }

    /// The real refund APIs refund the whole payment if the amount is missing. The simulated
    /// provider requires an amount, because V30 compares it with the amount of the node's attempt.
    pub(super) fn amount_idr(&self) -> Option<i64> {
        self.body["amount"].as_i64().filter(|amount_idr| *amount_idr > 0)
    }
}

pub(super) type Reply = (StatusCode, Value);

/// The end of an exchange, as the node sees it.
#[derive(Debug, PartialEq)]
pub(super) enum Ending {
    Reply(Reply),
    Close,
    /// The provider sends no response, so the node times out.
    Silence,
}

/// The result of a route. The error is the reply to an invalid call or an unknown id.
pub(super) type Routed = Result<Ending, Reply>;

impl RefundProvider {
    pub(super) async fn serve(self: Arc<Self>, listener: TcpListener) {
        let provider = Arc::clone(&self);
        http_server::serve(listener, &self.tasks, move |head, body| provider.respond(head, body))
            .await;
    }

    async fn respond(self: Arc<Self>, head: Parts, body: Bytes) -> Handled {
        let body = serde_json::from_slice(&body).unwrap_or_default();
        let ending = self.route(&Call { head, body, arrived: Instant::now() });
        if ending == Ending::Silence {
            sleep(2 * self.times.request_timeout).await;
        }
        let Ending::Reply((status, body)) = ending else {
            return Err(io::ErrorKind::ConnectionAborted.into());
        };
        let response = Response::builder().status(status).header(CONTENT_TYPE, "application/json");
        response.body(Full::from(body.to_string())).map_err(io::Error::other)
    }

    pub(super) fn route(self: &Arc<Self>, call: &Call) -> Ending {
        let routed = match call.path().as_slice() {
            ["v2", id, action @ ("status" | "refund")] => midtrans::route(self, call, id, action),
            _ => xendit::route(self, call),
        };
        routed.unwrap_or_else(Ending::Reply)
    }
}
