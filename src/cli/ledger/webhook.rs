//! `webhook replay`: resends payment gateway notifications that were saved during an outage.
//!
//! The command is safe to interrupt and repeat: an already recorded notification returns `replayed`
//! and changes nothing.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{self, HeaderValue};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use stampede_base::exit::{Code, Failure};
use stampede_gateways::limits::{MIDTRANS_STATUS_TIMEOUT, WEBHOOK_BODY_BYTES_MAX};
use stampede_input as input;
use stampede_input::notifications::{self, Notification};
use stampede_transport::security::Dialer;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::Global;
use crate::connection::addresses::WEBHOOK;
use crate::connection::announce_write;
use crate::connection::credentials::{host_of, without_scheme};
use crate::limits::{
    CLI_ATTEMPT_TIMEOUT, CLI_CONNECT_TIMEOUT, CLI_RETRY_DELAY, REPLAY_FILE_BYTES_MAX,
};
use crate::output::{self, Record, counted, note};

/// The output has a row for every line, so an error names only the first ones.
const LINES_NAMED_MAX: usize = 10;
const FORM: &str = r#"nothing was sent; save each notification as {"gateway":"xendit","headers":{"x-callback-token":"…"},"body":"…"}"#;

#[derive(Debug, Subcommand)]
pub(crate) enum WebhookCommand {
    /// Send the notifications in a file in order, as the gateways would; duplicates change nothing
    ///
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
    let dialer = global.credentials.dialer()?;
    announce_write(global.context_of(&webhook).as_deref(), "replaying the notifications");

    let mut records = Vec::new();
    let mut left = Vec::new();
    let mut rejected = 0;
    let mut last_error = None;
    let mut retry_for = global.timeout;
    for notification in &notifications {
        let sent = send(&webhook, dialer, notification, retry_for).await;
        // If no node took this notification, the next one is sent without retries. Otherwise every
        // line would wait for the whole timeout. Retries resume once a node takes a notification.
        retry_for = if sent.is_ok() { global.timeout } else { Duration::ZERO };
        match sent {
            Ok(answer) => {
                rejected += usize::from(!answer.0.is_success());
                records.push(describe(notification, &answer));
            }
            Err(Stuck { answer, why }) => {
                last_error = Some(why);
                let Some(answer) = answer else { break };
                left.push(notification.line.to_string());
                records.push(describe(notification, &answer));
            }
        }
    }
    let sent = records.len();
    let unsent = notifications.get(records.len());
    output::print_records(
        global.output,
        &["line", "gateway", "status", "outcome", "payment", "message"],
        records,
    );
    note!("{} sent, {rejected} rejected", counted(sent, "notification"));
    let again = "run the command again: it is safe to repeat";
    match (last_error, unsent) {
        (Some(why), Some(first)) => {
            let message = format!(
                "no node responded, so line {} and those after it are left: {why}",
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

/// Sends the notification to each node in turn, until one returns a status other than 503. Further
/// rounds follow until `retry_for` has passed.
async fn send(
    addresses: &[String],
    dialer: &Dialer,
    notice: &Notification,
    retry_for: Duration,
) -> Result<Answer, Stuck> {
    let deadline = Instant::now() + retry_for;
    let mut stuck = Stuck::default();
    let within = CLI_ATTEMPT_TIMEOUT + MIDTRANS_STATUS_TIMEOUT;
    loop {
        for address in addresses {
            match timeout(within, post(address, dialer, notice)).await {
                Ok(Ok(answer @ (StatusCode::SERVICE_UNAVAILABLE, _))) => {
                    stuck = Stuck { why: format!("{address}: {}", answer.1), answer: Some(answer) };
                }
                Ok(Ok(answer)) => return Ok(answer),
                _ if stuck.answer.is_some() => {}
                Ok(Err(error)) => stuck.why = format!("{address}: {error}"),
                Err(_) => stuck.why = format!("{address}: no response within {within:?}"),
            }
        }
        if Instant::now() + CLI_RETRY_DELAY >= deadline {
            return Err(stuck);
        }
        sleep(CLI_RETRY_DELAY).await;
    }
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

async fn post(address: &str, dialer: &Dialer, notice: &Notification) -> Result<Answer, AnyError> {
    // A notification may carry the gateway's token, so an https:// address is never called in
    // plaintext.
    let address =
        if matches!(dialer, Dialer::Plaintext) { address } else { without_scheme(address) };
    let stream = timeout(CLI_CONNECT_TIMEOUT, TcpStream::connect(address)).await??;
    let stream = dialer.secure(stream, host_of(address), false).await?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    let mut request = Request::builder()
        .method(Method::POST)
        .uri(notice.path.as_str())
        .body(Full::new(notice.body.clone()))?;
    *request.headers_mut() = notice.headers.clone();
    request.headers_mut().insert(header::HOST, HeaderValue::from_str(address)?);
    let answer = sender.send_request(request).await?;
    let status = answer.status();
    let body = Limited::new(answer.into_body(), WEBHOOK_BODY_BYTES_MAX).collect().await?.to_bytes();
    Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_past_the_limit_is_not_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(REPLAY_FILE_BYTES_MAX + 1).unwrap();
        assert!(read(file.path()).unwrap_err().next.contains("split it"));
    }
}
