//! HTTP client of the sealers: sends a PDF to each in turn until one responds or the timeout
//! expires.
//!
//! The same request always gets the same stamp, so one with an unknown outcome is sent again.

use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{CONTENT_TYPE, HeaderMap};
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use stampede_base::exit::{Code, Failure};
use stampede_peers::Fault;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code as GrpcCode;
use uuid::Uuid;

use super::advice::{about_sealing, advice, after_restore};
use super::credentials::Credentials;
use super::{announce_write, hides_earlier_attempt, is_transient_refusal};
use crate::limits::{
    CLI_PDF_GROWTH_BYTES_MAX, CLI_RETRY_DELAY, CLI_RETRY_TIME_MIN, CLI_SEALER_RETRY_DELAY_MAX,
    CLI_SEALER_TIMEOUT, CLI_UPLOAD_BYTES_PER_SECOND_MIN,
};
use crate::note;

const CHECK_THE_ADDRESS: &str =
    "check that --sealer is the address of `stampede sealer`, and any proxy before it";
const SAFE_TO_REPEAT: &str =
    "repeat the same command, with a longer --timeout on a slow link: it never uses a second stamp";
/// Refusals that another sealer, or the same sealer under less load, might not have given. The
/// empty reason stands for a response from a proxy.
const REFUSALS_OF_ONE_SEALER: [&str; 5] =
    ["", "UNSUPPORTED", "FILE_TOO_LARGE", "RESULT_TOO_LARGE", "PDF_TOO_COMPLEX"];

pub struct Sealers {
    pub addresses: Vec<String>,
    /// The context that the addresses come from, if any.
    pub context: Option<String>,
    /// If this is `None`, the timeout is computed from the file's size.
    pub timeout: Option<Duration>,
    pub credentials: Credentials,
}

/// Holder of the stamp that is to be used.
pub enum Source {
    Order(Uuid),
    Account(String),
}

pub struct Upload {
    pub source: Source,
    pub query: Vec<(&'static str, String)>,
    pub original: Bytes,
    pub is_preview: bool,
}

impl Upload {
    const fn action(&self) -> &'static str {
        if self.is_preview { "previewing the stamp" } else { "stamping the PDF" }
    }

    fn is_additional(&self) -> bool {
        self.query.iter().any(|(name, _)| *name == "additional")
    }

    fn url(&self, mut sealer: Url) -> Url {
        let (collection, id) = match &self.source {
            Source::Order(id) => ("orders", id.to_string()),
            // URL normalisation removes the segments `.` and `..`, so they are escaped with `~`.
            Source::Account(id) if id == "." || id == ".." => ("accounts", format!("~{id}")),
            Source::Account(id) => ("accounts", id.clone()),
        };
        sealer.path_segments_mut().expect("an HTTP URL has a path").pop_if_empty().extend([
            "v1",
            collection,
            &id,
            "documents",
        ]);
        sealer
            .query_pairs_mut()
            .extend_pairs(&self.query)
            .extend_pairs(self.is_preview.then_some(("preview", "true")));
        sealer
    }
}

/// A file that begins with the original, and has the digest that the sealer states.
pub struct Sealed {
    pub file: Vec<u8>,
    headers: HeaderMap,
}

impl Sealed {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    fn is_result_of(&self, upload: &Upload) -> bool {
        self.file.strip_prefix(&upload.original[..]).is_some_and(|update| !update.is_empty())
            && self.header("stampede-sha256")
                == Some(hex::encode(Sha256::digest(&self.file)).as_str())
            && self.header("stampede-code").is_none() == upload.is_preview
    }
}

/// The part of a problem document that decides what happens next.
#[derive(Deserialize)]
struct Problem {
    detail: String,
    reason: String,
    effect: String,
    #[serde(default)]
    retry_after_ms: u64,
    request_id: Option<String>,
}

impl Problem {
    /// Builds the problem for a failure that came without a problem document, such as a timeout.
    fn unexplained(detail: impl Into<String>, effect: &str) -> Self {
        Self {
            detail: detail.into(),
            reason: String::new(),
            effect: effect.to_owned(),
            retry_after_ms: 0,
            request_id: None,
        }
    }

    fn quoted_id(&self) -> String {
        self.request_id.as_ref().map(|id| format!(" (request id {id})")).unwrap_or_default()
    }

    fn text(&self) -> String {
        if self.reason.is_empty() {
            self.detail.clone()
        } else {
            format!("{} ({})", self.detail, self.reason)
        }
    }

    fn advice(&self) -> (Code, &'static str) {
        match self.reason.as_str() {
            "" | "UNSUPPORTED" => (Code::Failed, CHECK_THE_ADDRESS),
            "INVALID_FIELD" => advice(&self.reason, GrpcCode::InvalidArgument),
            reason => about_sealing(reason).unwrap_or_else(|| advice(reason, GrpcCode::Unknown)),
        }
    }
}

enum Reply {
    Sealed(Sealed),
    Problem(Problem),
    /// Nothing was sent.
    Unreachable(Fault),
}

impl Sealers {
    /// # Errors
    /// Fails if a sealer refuses the file or none responds. The exit code says whether a stamp may
    /// have been used.
    pub async fn send(&self, upload: &Upload) -> Result<Sealed, Failure> {
        let request = |address: &String| {
            let request = self
                .credentials
                .request(Method::POST, upload.url(self.credentials.url_of(address)?))?;
            Ok(request.header(CONTENT_TYPE, "application/pdf").body(upload.original.clone()))
        };
        let requests = self.addresses.iter().map(request).collect::<Result<Vec<_>, Failure>>()?;
        if !upload.is_preview {
            announce_write(self.context.as_deref(), upload.action());
        }

        let transfer =
            Duration::from_secs(upload.original.len() as u64 / CLI_UPLOAD_BYTES_PER_SECOND_MIN);
        let within = self.timeout.unwrap_or(CLI_SEALER_TIMEOUT + transfer);
        let deadline = Instant::now() + within;
        // With several sealers, one that hangs must leave time to try another.
        let attempt_timeout = if requests.len() > 1 { within / 2 } else { within };
        let mut attempts = Attempts::default();
        let mut delay = CLI_RETRY_DELAY;
        loop {
            for (address, request) in self.addresses.iter().zip(&requests) {
                let request = request.try_clone().expect("the body is in memory");
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    break;
                }
                let reply = timeout(attempt_timeout.min(left), exchange(request, upload)).await;
                match reply.unwrap_or_else(|_| {
                    Reply::Problem(Problem::unexplained("no response in time", "unknown"))
                }) {
                    Reply::Sealed(sealed) if sealed.is_result_of(upload) => return Ok(sealed),
                    Reply::Sealed(_) => return Err(wrong_response(address, upload)),
                    Reply::Unreachable(fault) => {
                        attempts.unreachable.push(format!("{address} ({fault})"))
                    }
                    Reply::Problem(problem) => {
                        delay = delay.max(Duration::from_millis(problem.retry_after_ms));
                        attempts.record(address, problem, upload)?;
                    }
                }
            }
            delay = delay.min(CLI_SEALER_RETRY_DELAY_MAX);
            if attempts.last.is_none() || Instant::now() + delay + CLI_RETRY_TIME_MIN >= deadline {
                return Err(attempts.give_up(upload, within));
            }
            sleep(delay).await;
            delay *= 2;
        }
    }
}

/// Summary of the failed attempts so far.
#[derive(Default)]
struct Attempts {
    may_have_stamped: bool,
    /// The last problem, and the address that it came from.
    last: Option<(String, Problem)>,
    unreachable: Vec<String>,
}

impl Attempts {
    /// # Errors
    /// Fails if the problem is a refusal, which no further attempt would change.
    fn record(&mut self, address: &str, problem: Problem, upload: &Upload) -> Result<(), Failure> {
        if problem.effect == "none" {
            let message = format!("{}: {}", upload.action(), problem.text());
            let reason = &problem.reason;
            let (mut code, next) = problem.advice();
            // Without --additional, a file that is already stamped always gets the same exit code,
            // even if its stamp is broken or it has too many stamps.
            let is_stamped = ["EARLIER_STAMP_BROKEN", "TOO_MANY_STAMPS"].contains(&reason.as_str());
            if is_stamped && !upload.is_additional() {
                code = Code::RefusedForSafety;
            }
            let leaves_doubt = REFUSALS_OF_ONE_SEALER.contains(&reason.as_str())
                || is_transient_refusal(reason)
                || hides_earlier_attempt(reason);
            if self.may_have_stamped && leaves_doubt {
                let message = format!("{message}; the outcome of an earlier attempt is unknown");
                return Err(Failure::new(Code::OutcomeUnknown, message, SAFE_TO_REPEAT));
            }
            return Err(Failure::new(code, message, format!("{next}{}", problem.quoted_id())));
        }
        self.may_have_stamped |= problem.effect != "retry" && !upload.is_preview;
        if self.last.is_none() {
            note!("{address}: {}; retrying", problem.text());
        }
        // A broken connection must not overwrite a reason that a sealer gave.
        if !problem.reason.is_empty()
            || self.last.as_ref().is_none_or(|(_, last)| last.reason.is_empty())
        {
            self.last = Some((address.to_owned(), problem));
        }
        Ok(())
    }

    fn give_up(self, upload: &Upload, within: Duration) -> Failure {
        let action = upload.action();
        let within = humantime::format_duration(within);
        let Some((address, problem)) = self.last else {
            let message =
                format!("{action}: cannot connect to a sealer at {}", self.unreachable.join(", "));
            let next = "start `stampede sealer`, or name one with --sealer; for HTTPS, --tls-dir \
                        needs the ca.crt of its certificate, unless that is from a public CA";
            return Failure::new(Code::Unreachable, message, next);
        };
        let last = format!("{address}: {}{}", problem.text(), problem.quoted_id());
        if self.may_have_stamped {
            let message = format!("{action}: outcome unknown after {within} ({last})");
            return Failure::new(Code::OutcomeUnknown, message, SAFE_TO_REPEAT);
        }
        let next = after_restore(&problem.reason).map_or(
            "no stamp was used: see the sealer's log and `stampede health`, or increase --timeout",
            |(_, next)| next,
        );
        Failure::new(
            Code::TimedOut,
            format!("{action}: not done within {within}; last response from {last}"),
            next,
        )
    }
}

fn wrong_response(address: &str, upload: &Upload) -> Failure {
    let message = format!(
        "{}: the response from {address} is not the stamped original, and was not saved",
        upload.action()
    );
    let code = if upload.is_preview { Code::Failed } else { Code::OutcomeUnknown };
    Failure::new(
        code,
        message,
        format!("{CHECK_THE_ADDRESS}; then repeat the command, which never uses a second stamp"),
    )
}

async fn exchange(request: RequestBuilder, upload: &Upload) -> Reply {
    let receive = async {
        let mut response = request.send().await?;
        let body =
            read_body(&mut response, upload.original.len() + CLI_PDF_GROWTH_BYTES_MAX).await?;
        Ok::<_, reqwest::Error>((response, body))
    };
    let (response, body) = match receive.await {
        Ok(received) => received,
        Err(error) if error.is_connect() => return Reply::Unreachable(Fault::of_error(&error)),
        Err(error) => {
            return Reply::Problem(Problem::unexplained(
                Fault::of_error(&error).to_string(),
                "unknown",
            ));
        }
    };
    let status = response.status();
    if status == StatusCode::OK {
        return Reply::Sealed(Sealed { file: body, headers: response.headers().clone() });
    }
    // Without a problem document, the response is from a proxy or from another service.
    let effect = match status {
        StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT => "retry",
        _ if status.is_client_error() || status.is_redirection() => "none",
        _ => "unknown",
    };
    let foreign =
        |_| Problem::unexplained(format!("the server responded with HTTP {status}"), effect);
    Reply::Problem(serde_json::from_slice(&body).unwrap_or_else(foreign))
}

/// Reads the body, but stops once it exceeds `bytes_max`. A body that was cut short then fails the
/// check of its digest.
async fn read_body(response: &mut Response, bytes_max: usize) -> reqwest::Result<Vec<u8>> {
    let mut body = Vec::new();
    while body.len() <= bytes_max
        && let Some(chunk) = response.chunk().await?
    {
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}
