//! `webhook replay`: resends payment gateway notifications that were saved during an outage.
//!
//! The command is safe to interrupt and repeat: an already recorded notification returns `replayed`
//! and changes nothing.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;

use bytes::Bytes;
use clap::Subcommand;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::http::uri::PathAndQuery;
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::limits::{CLI_ATTEMPT_TIMEOUT, CLI_CONNECT_TIMEOUT, CLI_RETRY_DELAY, WEBHOOK_BODY_BYTES_MAX};
use crate::operations::cli::Global;
use crate::operations::cli::addresses::WEBHOOK;
use crate::operations::cli::credentials::{host_of, without_scheme};
use crate::operations::cli::exit::{Code, Failure};
use crate::operations::cli::output::{self, Record};
use crate::operations::config::input;
use crate::transport::security::Dialer;

#[derive(Debug, Subcommand)]
pub(crate) enum WebhookCommand {
    /// Send the notifications in a file in order, as the gateways would; duplicates change nothing
    ///
    /// Prints each line's outcome and the name of its payment in the ledger. Exits with 12 if any
    /// notification was rejected.
    Replay {
        /// File with one JSON object per line, such as
        /// `{"gateway":"midtrans","headers":{},"body":"<original body>"}`
        file: PathBuf,
        /// Webhook addresses of the nodes, as comma-separated host:port; tried in order [default:
        /// the context's, or 127.0.0.1:7702]
        #[arg(long, env = WEBHOOK.variable, value_delimiter = ',')]
        webhook: Vec<String>,
    },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SavedNotification {
    gateway: String,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    body: String,
}

/// Headers that describe the original connection rather than the notification.
const CONNECTION_HEADERS: [HeaderName; 5] =
    [header::HOST, header::CONNECTION, header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::EXPECT];

/// Validated notification, ready to be sent to any node.
struct Notification {
    gateway: String,
    path: PathAndQuery,
    headers: HeaderMap,
    body: Bytes,
}

impl Notification {
    /// # Errors
    /// Describes the part that is not valid in an HTTP request.
    fn new(kept: SavedNotification) -> Result<Self, String> {
        let path = format!("/v1/webhooks/{}", kept.gateway).parse();
        let path = path.map_err(|_| format!("gateway {:?} is not valid in a URL path", kept.gateway))?;
        let mut headers = HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
        for (name, value) in &kept.headers {
            let known = HeaderName::from_bytes(name.as_bytes()).map_err(|_| format!("{name:?} is not a valid header name"))?;
            // Do not show the value: it may be a secret.
            let value = HeaderValue::from_str(value).map_err(|_| format!("header {name:?} has an invalid value"))?;
            if !CONNECTION_HEADERS.contains(&known) {
                headers.insert(known, value);
            }
        }
        Ok(Self { gateway: kept.gateway, path, headers, body: Bytes::from(kept.body) })
    }
}

pub(crate) async fn run(global: &Global, command: WebhookCommand) -> Result<(), Failure> {
    let WebhookCommand::Replay { file, webhook } = command;
    let webhook = Some(WEBHOOK.resolve(&webhook)?).filter(|given| !given.is_empty()).unwrap_or_else(|| global.webhook.clone());
    let unreadable = |error: std::io::Error| {
        Failure::new(Code::Failed, format!("cannot read {}: {error}", file.display()), "specify a readable file")
    };
    let mut records = Vec::new();
    let ended = replay(global, &webhook, BufReader::new(File::open(&file).map_err(unreadable)?), &mut records).await;
    // Report what was sent even if an error followed.
    let (sent, not_taken) = (records.len(), records.iter().filter(|(is_taken, _)| !is_taken).count());
    let records = records.into_iter().map(|(_, record)| record).collect();
    output::print_records(global.output, &["line", "gateway", "status", "outcome", "payment", "message"], records);
    eprintln!("{sent} notifications sent, {not_taken} rejected");
    ended?;
    if not_taken > 0 {
        let message = format!("{not_taken} of {sent} notifications were rejected");
        return Err(Failure::new(
            Code::VerificationFailed,
            message,
            "check their messages, fix the cause, and run the command again",
        ));
    }
    Ok(())
}

/// Sends each notification, and appends to `records` whether it was accepted and its output row.
async fn replay(
    global: &Global,
    webhook: &[String],
    file: impl BufRead,
    records: &mut Vec<(bool, Record)>,
) -> Result<(), Failure> {
    for (line, text) in (1..).zip(file.lines()) {
        let text = text.map_err(|error| {
            Failure::new(Code::Failed, format!("cannot read line {line}: {error}"), "specify a readable file")
        })?;
        let text = input::trim(&text);
        if text.is_empty() {
            continue;
        }
        let kept = serde_json::from_str(text).map_err(|error| error.to_string());
        let notice = kept.and_then(Notification::new).map_err(|why| {
            let message = format!("line {line} is not a valid notification: {why}");
            Failure::new(Code::Usage, message, "fix the line and run the command again: resending earlier lines has no effect")
        })?;
        let (status, answer) = send(global, webhook, &notice).await?;
        let record = vec![
            ("line", json!(line)),
            ("gateway", json!(notice.gateway)),
            ("status", json!(status.as_u16())),
            ("outcome", answer.get("outcome").cloned().unwrap_or_default()),
            ("payment", answer.pointer("/about/payment").cloned().unwrap_or_default()),
            ("message", answer.get("message").cloned().unwrap_or_default()),
        ];
        records.push((status.is_success(), record));
    }
    Ok(())
}

/// Retries until a node returns a status other than 503, or the timeout expires.
async fn send(global: &Global, addresses: &[String], notice: &Notification) -> Result<(StatusCode, Value), Failure> {
    let deadline = Instant::now() + global.timeout;
    let (dialer, mut last) = (global.credentials.dialer()?, String::new());
    loop {
        for address in addresses {
            match timeout_at(deadline, timeout(CLI_ATTEMPT_TIMEOUT, post(address, dialer, notice))).await {
                Ok(Ok(Ok((StatusCode::SERVICE_UNAVAILABLE, answer)))) => last = format!("{address}: {answer}"),
                Ok(Ok(Ok(answered))) => return Ok(answered),
                Ok(Ok(Err(error))) => last = format!("{address}: {error}"),
                Ok(Err(_)) => last = format!("{address}: no response within {CLI_ATTEMPT_TIMEOUT:?}"),
                Err(_) => break,
            }
        }
        if Instant::now() + CLI_RETRY_DELAY >= deadline {
            let message = format!("no node accepted the notification within {:?}: {last}", global.timeout);
            return Err(Failure::new(
                Code::Unreachable,
                message,
                "specify the nodes with --webhook and run the command again: it is safe to repeat",
            ));
        }
        sleep(CLI_RETRY_DELAY).await;
    }
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

async fn post(address: &str, dialer: &Dialer, notice: &Notification) -> Result<(StatusCode, Value), AnyError> {
    // A notification may carry the gateway's token, so an https:// address is never called in
    // plaintext.
    let address = if matches!(dialer, Dialer::Plaintext) { address } else { without_scheme(address) };
    let stream = timeout(CLI_CONNECT_TIMEOUT, TcpStream::connect(address)).await??;
    let stream = dialer.secure(stream, host_of(address), false).await?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    let mut request = Request::builder().method(Method::POST).uri(notice.path.as_str()).body(Full::new(notice.body.clone()))?;
    *request.headers_mut() = notice.headers.clone();
    request.headers_mut().insert(header::HOST, HeaderValue::from_str(address)?);
    let answer = sender.send_request(request).await?;
    let status = answer.status();
    let body = Limited::new(answer.into_body(), WEBHOOK_BODY_BYTES_MAX).collect().await?.to_bytes();
    Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
}
