//! The provider's HTTP server, and the ways in which requests and responses get lost.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use rand::RngExt;
use serde_json::{Value, json};
use stampede_chaos_client::Gateway;
use stampede_chaos_client::limits::WEBHOOK_RESPONSE_BYTES_MAX;
use stampede_chaos_history::ProviderStep;
use stampede_chaos_scenario::Mishap;
use stampede_chaos_scenario::arrivals::draw;
use tokio::net::TcpListener;
use tokio::time::sleep;

use super::accounts::{Account, SharedAccount, Transfer};
use super::transfers::{Instruction, Refusal};
use super::{RefundProvider, midtrans, xendit};
use crate::limits;

pub(super) type Reply = (StatusCode, Value);

/// Renders the result of an instruction as its API does.
type Render = fn(&Account, Result<Transfer, Refusal>) -> Reply;

/// The end of an exchange, as the node sees it.
#[derive(Debug, PartialEq)]
pub(super) enum Ending {
    Reply(Reply),
    Close,
    /// Nothing comes until the node has given up.
    Silence,
}

impl RefundProvider {
    pub(super) async fn serve(self: Arc<Self>, listener: TcpListener) {
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                // An error such as too many open files would recur at once.
                sleep(limits::SCRAPE_ACCEPT_PAUSE).await;
                continue;
            };
            let provider = Arc::clone(&self);
            let service = service_fn(move |request| Arc::clone(&provider).respond(request));
            // An error means that the node disconnected, or that the provider did on purpose.
            self.spawn(async move {
                drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await)
            });
        }
    }

    async fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> io::Result<Response<Full<Bytes>>> {
        let (head, body) = request.into_parts();
        let body = Limited::new(body, WEBHOOK_RESPONSE_BYTES_MAX)
            .collect()
            .await
            .map_err(io::Error::other)?;
        let body = serde_json::from_slice(&body.to_bytes()).unwrap_or_default();
        let ending = match head.headers.contains_key(AUTHORIZATION) {
            true => self.route(
                &head.method,
                head.uri.path(),
                head.uri.query().unwrap_or_default(),
                &body,
            ),
            false => Ending::Reply((
                StatusCode::UNAUTHORIZED,
                json!({ "error_code": "INVALID_API_KEY" }),
            )),
        };
        if ending == Ending::Silence {
            sleep(2 * self.request_timeout).await;
        }
        let Ending::Reply((status, body)) = ending else {
            return Err(io::ErrorKind::ConnectionAborted.into());
        };
        let response = Response::builder().status(status).header(CONTENT_TYPE, "application/json");
        response.body(Full::from(body.to_string())).map_err(io::Error::other)
    }

    pub(super) fn route(
        self: &Arc<Self>,
        method: &Method,
        path: &str,
        query: &str,
        body: &Value,
    ) -> Ending {
        let find = |id: &str, gateway| {
            self.accounts().find(id).filter(|account| account.lock().charge.is_of(gateway))
        };
        let text = |field: &str| body[field].as_str().unwrap_or_default();
        let instruct =
            |account: SharedAccount, key: &str, is_link, render: Render| match body["amount"]
                .as_i64()
            {
                Some(amount_idr @ 1..) => self.receive(
                    Instruction { account, key: text(key).into(), is_link, amount_idr },
                    render,
                ),
                _ => Ending::Reply((
                    StatusCode::BAD_REQUEST,
                    json!({ "status_code": "400", "error_code": "API_VALIDATION_ERROR" }),
                )),
            };
        let segments: Vec<&str> = path.split('/').skip(1).collect();
        let ending = match (method.as_str(), segments.as_slice()) {
            ("GET", ["v2", id, "status"]) => find(id, Gateway::Midtrans).map(|account| {
                self.look_up(&account, |it| midtrans::status(it, &self.secrets.midtrans_server_key))
            }),
            ("POST", ["v2", id, "refund"]) => find(id, Gateway::Midtrans)
                .map(|it| instruct(it, "refund_key", false, midtrans::refunded)),
            ("GET", ["v3", "payments", id]) => {
                find(id, Gateway::Xendit).map(|it| self.look_up(&it, xendit::payment))
            }
            ("GET", ["v3", "refunds"]) => {
                let id = query.split('&').find_map(|pair| pair.strip_prefix("payment_id="));
                id.and_then(|id| find(id, Gateway::Xendit))
                    .map(|it| self.look_up(&it, xendit::refunds))
            }
            ("POST", ["v3", "refunds"]) => find(text("payment_id"), Gateway::Xendit)
                .map(|it| instruct(it, "reference_id", false, xendit::refunded)),
            // A link goes to the buyer with that address, whatever its key says.
            ("POST", ["payouts"]) => {
                let buyer =
                    text("email").split_once('@').and_then(|(id, _)| self.accounts().find(id));
                buyer.map(|it| instruct(it, "external_id", true, xendit::linked))
            }
            ("GET", ["payouts", id]) => self
                .accounts()
                .find(id)
                .map(|it| self.look_up(&it, |it| xendit::link_named(it, id))),
            _ => None,
        };
        let not_found = || {
            (StatusCode::NOT_FOUND, json!({ "status_code": "404", "error_code": "DATA_NOT_FOUND" }))
        };
        ending.unwrap_or_else(|| Ending::Reply(not_found()))
    }

    /// A look-up gets lost like any request, which must not be taken for an absent refund.
    fn look_up(&self, account: &SharedAccount, describe: impl FnOnce(&Account) -> Value) -> Ending {
        let mut account = account.lock();
        if draw(&mut account.next_random(self.seed), self.terms.share_of(Mishap::LostRequest)) {
            return Ending::Reply((StatusCode::SERVICE_UNAVAILABLE, Value::Null));
        }
        Ending::Reply((StatusCode::OK, describe(&account)))
    }

    /// A node cannot tell a lost request from a lost response, because both end in the same ways.
    fn receive(self: &Arc<Self>, instruction: Instruction, render: Render) -> Ending {
        let mut account = instruction.account.lock();
        self.book(
            &account,
            instruction.amount_idr,
            ProviderStep::TransferAsked { key: instruction.key.clone() },
        );
        let mut random = account.next_random(self.seed);
        let unanswered = match random.random_range(0..3) {
            0 => Ending::Close,
            1 => Ending::Silence,
            _ => Ending::Reply((StatusCode::GATEWAY_TIMEOUT, Value::Null)),
        };
        if self.befalls(&account, Mishap::LostRequest, &mut random) {
            return unanswered;
        }
        let is_slow = self.befalls(&account, Mishap::SlowRequest, &mut random);
        drop(account);
        if is_slow {
            let provider = Arc::clone(self);
            let arrived = Instant::now();
            let timeout = self.request_timeout;
            let delay = timeout.mul_f64(random.random_range(0.0..0.9));
            self.begin(async move {
                sleep(delay).await;
                // The nodes may rely on this bound, so a tool that wakes up late loses the request.
                if arrived.elapsed() < timeout {
                    drop(provider.carry_out(&instruction));
                }
            });
            return Ending::Close;
        }
        let result = self.carry_out(&instruction);
        let account = instruction.account.lock();
        if result.is_ok() && self.befalls(&account, Mishap::LostResponse, &mut random) {
            return unanswered;
        }
        Ending::Reply(render(&account, result))
    }
}
