//! `webhook replay`: resends payment gateway notifications that were saved during an outage.
//!
//! The command is safe to interrupt and repeat: an already recorded notification returns `replayed`
//! and changes nothing.
//!
//! Notifications start in the file's order, because expired orders compete for the free stock.
//! Several are in flight at once, but never two of one order. A notification that names no order
//! may concern any of them, so it is sent alone.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use http_body_util::{BodyExt, Limited};
use reqwest::{Body, Client, StatusCode, redirect};
use rustls::ClientConfig;
use serde_json::{Value, json};
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::addresses::WEBHOOK;
use stampede_client::connection::announce_write;
use stampede_client::connection::credentials::without_scheme;
use stampede_client::limits::{CLI_ATTEMPT_TIMEOUT, CLI_CONNECT_TIMEOUT, CLI_RETRY_DELAY};
use stampede_client::{Global, note};
use stampede_domain::OrderId;
use stampede_gateways::limits::{MIDTRANS_STATUS_TIMEOUT, WEBHOOK_BODY_BYTES_MAX};
use stampede_input as input;
use stampede_input::notifications::{self, Notification};
use stampede_net::limits::TLS_HANDSHAKE_TIMEOUT;
use stampede_net::security::{Dialer, install_provider};
use stampede_peers::Fault;
use tokio::time::{Instant, sleep, timeout};

use crate::limits::{REPLAY_FILE_BYTES_MAX, ROWS_IN_FLIGHT};
use crate::output::progress::Progress;
use crate::output::{self, Record, counted};

/// The output has a row for every line, so an error names only the first ones.
const LINES_NAMED_MAX: usize = 10;
const FORM: &str = r#"nothing was sent; save each notification as {"gateway":"xendit","headers":{"x-callback-token":"…"},"body":"…"}"#;

#[derive(Debug, Subcommand)]
pub(crate) enum WebhookCommand {
    /// Send the notifications in a file, as the gateways would; duplicates change nothing
    ///
    /// Notifications start in the file's order, and those of different orders may overlap.
    /// Prints each line's outcome and the name of its payment in the ledger. Exits with 12 if any
    /// notification was rejected, or is left because its gateway or the cluster was unavailable.
    Replay {
        /// File with a JSON object for each notification, in lines or in an array, such as
        /// `{"gateway":"midtrans","headers":{},"body":"<original body>"}`
        file: PathBuf,
        /// Webhook addresses of the nodes, as comma-separated host:port; tried in order [default:
        /// the context's, or 127.0.0.1:7702]
        #[arg(long, env = WEBHOOK.variable, value_delimiter = ',')]
        webhook: Vec<String>,
    },
}

/// A node's last response to a notification.
type Answer = (StatusCode, Value);

pub(crate) async fn run(global: &Global, command: WebhookCommand) -> Result<(), Failure> {
    let WebhookCommand::Replay { file, webhook } = command;
    let webhook = Some(WEBHOOK.resolve(&webhook)?)
        .filter(|given| !given.is_empty())
        .unwrap_or_else(|| global.webhook.clone());
    let notifications = read(&file)?;
    let nodes = Nodes::new(&webhook, global.credentials.dialer()?)?;
    announce_write(global.context_of(&webhook).as_deref(), "replaying the notifications");
    let results = nodes.send_all(&notifications, global.timeout).await;

    let mut records = Vec::new();
    let mut left = Vec::new();
    let mut rejected = 0;
    let mut last_error = None;
    let mut unsent = None;
    let mut silence = None;
    for (index, notification) in notifications.iter().enumerate() {
        match results.get(&index) {
            Some(Ok(answer)) => {
                rejected += usize::from(!answer.0.is_success());
                records.push(describe(notification, answer));
            }
            Some(Err(Stuck { answer: Some(answer), why })) => {
                last_error = Some(why);
                left.push(notification.line.to_string());
                records.push(describe(notification, answer));
            }
            Some(Err(Stuck { answer: None, why })) => {
                silence = Some(why);
                unsent = unsent.or(Some(notification));
            }
            None => unsent = unsent.or(Some(notification)),
        }
    }
    let sent = records.len();
    output::print_records(
        global.output,
        &["line", "gateway", "status", "outcome", "payment", "message"],
        records,
    );
    note!("{} sent, {rejected} rejected", counted(sent, "notification"));
    let again = "run the command again: it is safe to repeat";
    match (silence.or(last_error), unsent) {
        (Some(why), Some(first)) => {
            let message = format!(
                "no node responded, so line {} and the later ones without a row are left: {why}",
                first.line
            );
            Err(Failure::new(
                Code::Unreachable,
                message,
                format!("specify the nodes with --webhook and {again}"),
            ))
        }
        (Some(why), None) => {
            let code =
                if left.len() == sent { Code::Unreachable } else { Code::VerificationFailed };
            left.truncate(LINES_NAMED_MAX);
            let message = format!(
                "the notifications with status 503 are left (first lines: {}): {why}",
                left.join(", ")
            );
            Err(Failure::new(code, message, format!("when the cause is gone, {again}")))
        }
        (None, _) if rejected > 0 => {
            let message =
                format!("the nodes rejected {rejected} of {}", counted(sent, "notification"));
            Err(Failure::new(
                Code::VerificationFailed,
                message,
                "check their messages, fix the cause, and run the command again",
            ))
        }
        (None, _) => Ok(()),
    }
}

fn read(file: &Path) -> Result<Vec<Notification>, Failure> {
    let text = input::read_file_up_to(file, REPLAY_FILE_BYTES_MAX).map_err(|error| match error
        .kind()
    {
        ErrorKind::FileTooLarge => {
            let message = format!("{} has more than {REPLAY_FILE_BYTES_MAX} bytes", file.display());
            Failure::new(Code::Usage, message, "nothing was sent; split it into smaller files")
        }
        _ => Failure::new(
            Code::Failed,
            format!("cannot read {}: {error}", file.display()),
            "specify a readable file",
        ),
    })?;
    notifications::parse(&text).map_err(|(line, why)| {
        Failure::new(Code::Usage, format!("line {line} is not a valid notification: {why}"), FORM)
    })
}

fn describe(notification: &Notification, (status, answer): &Answer) -> Record {
    vec![
        ("line", json!(notification.line)),
        ("gateway", json!(notification.gateway)),
        ("status", json!(status.as_u16())),
        ("outcome", answer.get("outcome").cloned().unwrap_or_default()),
        ("payment", answer.pointer("/about/payment").cloned().unwrap_or_default()),
        ("message", answer.get("message").cloned().unwrap_or_default()),
    ]
}

/// A notification that no node took.
#[derive(Default)]
struct Stuck {
    /// The last 503, if any node responded.
    answer: Option<Answer>,
    why: String,
}

/// Calls `send` for each index of `orders`, in sequence. `orders` has each notification's order.
async fn send_in_file_order(orders: &[Option<OrderId>], send: impl AsyncFn(usize)) {
    let send = &send;
    let mut sends = FuturesUnordered::new();
    let mut in_flight = Vec::new();
    for (index, &order) in orders.iter().enumerate() {
        while in_flight.len() == ROWS_IN_FLIGHT
            || in_flight.iter().any(|&other| may_share_order(order, other))
        {
            let answered = sends.next().await;
            in_flight.retain(|&other| Some(other) != answered);
        }
        in_flight.push(order);
        sends.push(async move {
            send(index).await;
            order
        });
    }
    while sends.next().await.is_some() {}
}

fn may_share_order(a: Option<OrderId>, b: Option<OrderId>) -> bool {
    a.is_none() || b.is_none() || a == b
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// The nodes' webhook ports, with a pool of connections to them.
struct Nodes<'a> {
    addresses: &'a [String],
    client: Client,
    has_tls: bool,
}

impl<'a> Nodes<'a> {
    fn new(addresses: &'a [String], dialer: &Dialer) -> Result<Self, Failure> {
        install_provider();
        let builder = Client::builder().no_proxy().redirect(redirect::Policy::none());
        let builder = match dialer {
            Dialer::Client(config) => builder
                .connect_timeout(CLI_CONNECT_TIMEOUT + TLS_HANDSHAKE_TIMEOUT)
                .tls_backend_preconfigured(ClientConfig::clone(config)),
            // Do not load the system's CAs, because a machine may have none.
            Dialer::Plaintext => builder.connect_timeout(CLI_CONNECT_TIMEOUT).tls_certs_only([]),
            Dialer::Node(_) => unreachable!("the command line does not dial as a node"),
        };
        let client = builder.build().map_err(|error| {
            let message = format!("cannot create an HTTP client: {}", Fault::of_error(&error));
            Failure::new(Code::Failed, message, "nothing was sent; check --tls-dir")
        })?;
        Ok(Self { addresses, client, has_tls: !matches!(dialer, Dialer::Plaintext) })
    }

    /// Returns the results by the notifications' indexes. Once no node has responded to a
    /// notification, no further one is sent.
    async fn send_all(
        &self,
        notifications: &[Notification],
        retry_for: Duration,
    ) -> BTreeMap<usize, Result<Answer, Stuck>> {
        let progress = Progress::for_items("sending", "notifications", notifications.len() as u64);
        let results = RefCell::new(BTreeMap::new());
        let is_stuck = Cell::new(false);
        let is_silent = Cell::new(false);
        let send = async |index: usize| {
            if is_silent.get() {
                return;
            }

            // After a notification that no node took, the next ones are sent without retries.
            // Otherwise every line would wait for the whole timeout. Retries resume once a node
            // takes a notification.
            let retry_for = if is_stuck.get() { Duration::ZERO } else { retry_for };
            let sent = self.send(&notifications[index], retry_for).await;
            is_stuck.set(sent.is_err());
            if matches!(sent, Err(Stuck { answer: None, .. })) {
                is_silent.set(true);
            }
            results.borrow_mut().insert(index, sent);
            progress.advance(1);
        };

        let orders: Vec<_> = notifications.iter().map(Notification::order).collect();
        send_in_file_order(&orders, send).await;
        results.take()
    }

    /// Sends the notification to each node in turn, until one returns a status other than 503. It
    /// starts again with the first node until `retry_for` has passed.
    async fn send(&self, notice: &Notification, retry_for: Duration) -> Result<Answer, Stuck> {
        let deadline = Instant::now() + retry_for;
        let mut stuck = Stuck::default();
        let within = CLI_ATTEMPT_TIMEOUT + MIDTRANS_STATUS_TIMEOUT;
        loop {
            for address in self.addresses {
                match timeout(within, self.post(address, notice)).await {
                    Ok(Ok(answer @ (StatusCode::SERVICE_UNAVAILABLE, _))) => {
                        stuck =
                            Stuck { why: format!("{address}: {}", answer.1), answer: Some(answer) };
                    }
                    Ok(Ok(answer)) => return Ok(answer),
                    _ if stuck.answer.is_some() => {}
                    Ok(Err(error)) => {
                        stuck.why = format!("{address}: {}", Fault::of_error(&*error))
                    }
                    Err(_) => stuck.why = format!("{address}: no response within {within:?}"),
                }
            }
            if Instant::now() + CLI_RETRY_DELAY >= deadline {
                return Err(stuck);
            }
            sleep(CLI_RETRY_DELAY).await;
        }
    }

    async fn post(&self, address: &str, notice: &Notification) -> Result<Answer, AnyError> {
        // A notification may carry the gateway's token, so an https:// address is never called in
        // plaintext: it keeps its scheme, which `host_port` refuses.
        let origin = if self.has_tls {
            format!("https://{}", input::host_port(without_scheme(address))?)
        } else {
            format!("http://{}", input::host_port(address)?)
        };
        let request = self.client.post(format!("{origin}{}", notice.path));
        let answer =
            request.headers(notice.headers.clone()).body(notice.body.clone()).send().await?;
        let status = answer.status();
        let body =
            Limited::new(Body::from(answer), WEBHOOK_BODY_BYTES_MAX).collect().await?.to_bytes();
        Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn lines_start_in_file_order_and_wait_for_their_own_order() {
        let order = |byte| Some(OrderId::from_bytes([byte; 16]));
        let mut orders = vec![order(1), order(2), order(1), order(3), None, None, order(2)];
        orders.extend((10..50).map(order));

        let started = RefCell::new(Vec::new());
        let in_flight = RefCell::new(Vec::<usize>::new());
        let most_in_flight = Cell::new(0);
        let send = async |index: usize| {
            for &other in &*in_flight.borrow() {
                let (a, b) = (orders[index], orders[other]);
                assert!(a.is_some() && b.is_some() && a != b, "{index} overlaps {other}");
            }
            started.borrow_mut().push(index);
            in_flight.borrow_mut().push(index);
            most_in_flight.set(most_in_flight.get().max(in_flight.borrow().len()));
            sleep(Duration::from_millis(5)).await;
            in_flight.borrow_mut().retain(|&other| other != index);
        };
        send_in_file_order(&orders, send).await;

        assert_eq!(started.take(), (0..orders.len()).collect::<Vec<_>>());
        assert_eq!((most_in_flight.get(), in_flight.take().len()), (ROWS_IN_FLIGHT, 0));
    }

    #[test]
    fn file_past_the_limit_is_not_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(REPLAY_FILE_BYTES_MAX + 1).unwrap();
        assert!(read(file.path()).unwrap_err().next.contains("split it"));
    }
}
