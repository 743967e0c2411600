//! Request ids, and the log lines by which an operator finds them.
//!
//! A log line for each request would flood the log in a surge. So in each minute, only the first
//! requests with a given method and outcome get their own line. Later requests share one line, and
//! get ids of the form `LINE_ID-NUMBER`. An operator can therefore always find the part of an id
//! before the dash in the log. Because the id depends on the outcome, it is chosen when the
//! response is ready.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Instant;

use futures_util::{FutureExt, TryFutureExt};
use hyper::header::{HeaderName, HeaderValue};
use hyper::{HeaderMap, Request, Response};
use parking_lot::Mutex;
use tonic::Status;

use super::http2::CallResponse;
use crate::errors::{REASON_KEY, Reason};
use crate::security::Remote;
use crate::{limits, methods};

pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The log target of the request lines. A debug bundle leaves them out, so that they do not crowd
/// out rarer lines.
pub const LOG_TARGET: &str = module_path!();
/// The outcome of a request that succeeded.
pub(crate) const OK: &str = "OK";
/// The method that is logged for a request whose path names no known method.
pub(crate) const UNKNOWN_METHOD: &str = "Unknown";
/// The name prefixes of read-only methods. Successful reads never get their own log line.
const READS: [&str; 6] = ["Get", "List", "Search", "Check", "Verify", "ServerReflection"];

/// The budget of log lines. It is global, because all ports of a process write to one log.
static WINDOW: Mutex<Window> = Mutex::new(Window::EMPTY);

/// Extension of a response: the log index at which its write took effect.
#[derive(Clone, Copy)]
pub struct LogIndex(pub u64);

/// A request that has no response yet.
pub struct Trace {
    pub method: &'static str,
    from: Option<IpAddr>,
    callers_id: Option<HeaderValue>,
    began: Instant,
}

impl Trace {
    pub(crate) fn new(method: &'static str, headers: &HeaderMap, remote: &Remote) -> Self {
        Self {
            method,
            from: remote.address(),
            callers_id: headers.get(REQUEST_ID).cloned(),
            began: Instant::now(),
        }
    }

    pub fn for_call<B>(request: &Request<B>, remote: &Remote) -> Self {
        Self::new(
            methods::find(request.uri().path()).map_or(UNKNOWN_METHOD, |method| method.name),
            request.headers(),
            remote,
        )
    }

    /// Adds the id to the response to a gRPC call.
    pub fn end_call(self, response: CallResponse) -> CallResponse {
        match response {
            Ok(served) => Ok(served.map_ok(|response| self.end_served(response)).boxed()),
            Err(mut headers) => {
                headers.insert(REQUEST_ID, self.end(outcome_of(&headers), None));
                Err(headers)
            }
        }
    }

    pub fn end_served<B>(self, mut response: Response<B>) -> Response<B> {
        let id = self.end(outcome_of(response.headers()), response.extensions().get().copied());
        response.headers_mut().insert(REQUEST_ID, id);
        response
    }

    /// Returns the request's id, and logs it unless it shares the line of an earlier request.
    pub fn end(self, outcome: &'static str, log_index: Option<LogIndex>) -> HeaderValue {
        let method = self.method;
        let now = Instant::now();
        let turn = WINDOW.lock().next((method, outcome), now);
        let id = match turn {
            Turn::OwnLine => {
                let request_id = text_of(new_id());
                tracing::info!(
                    event = "request",
                    request_id,
                    method,
                    outcome,
                    from = self.from.map(tracing::field::display),
                    caller_request_id = self.callers_id.as_ref().and_then(well_formed),
                    elapsed_ms = u64::try_from((now - self.began).as_millis()).unwrap_or(u64::MAX),
                    log_index = log_index.map(|index| index.0),
                    "responded"
                );
                request_id
            }
            Turn::Shared { id, number } => {
                if number == 1 {
                    let request_id = text_of(id);
                    tracing::info!(
                        event = "requests",
                        request_id,
                        method,
                        outcome,
                        "these share one line for up to a minute"
                    );
                }
                format!("req_{id:016x}-{number}")
            }
        };
        let mut value = HeaderValue::try_from(id).expect("an id is ASCII");
        // Mark the id as sensitive to keep it out of the HPACK table. Unique ids would otherwise
        // evict the headers that all shed calls repeat.
        value.set_sensitive(true);
        value
    }
}

/// Only a failure has its status in the headers. A success, and any stream, has it in the trailers.
fn outcome_of(headers: &HeaderMap) -> &'static str {
    match headers.get(Status::GRPC_STATUS) {
        Some(code) if code != "0" => {
            let reason =
                headers.get(REASON_KEY).and_then(|name| Reason::from_name(name.to_str().ok()?));
            reason.map_or("FAILED", Reason::name)
        }
        _ => OK,
    }
}

/// Ids are random, because consecutive ones would tell the public how busy the seller is.
fn new_id() -> u64 {
    getrandom::u64().unwrap_or_else(|_| stampede_base::clock::unix_ms())
}

fn text_of(id: u64) -> String {
    format!("req_{id:016x}")
}

/// Returns the caller's own request id if it is safe to log. Text that looks like an API key is
/// never logged, in case the caller put its key into the wrong header.
fn well_formed(id: &HeaderValue) -> Option<&str> {
    let is_plain = |text: &&str| {
        text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._:/=+-".contains(&byte))
    };
    let text = id.to_str().ok().filter(is_plain)?;
    ((1..=limits::CALLER_REQUEST_ID_CHARS_MAX).contains(&text.len()) && !text.contains("stampede_"))
        .then_some(text)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Turn {
    OwnLine,
    /// The request shares the log line `id`. `number` counts that line's requests, starting at 1.
    Shared {
        id: u64,
        number: u64,
    },
}

/// The requests of one [`limits::REQUEST_LOG_WINDOW`].
struct Window {
    began: Option<Instant>,
    own_lines: u32,
    /// The counts by method and outcome. Clients cannot invent values for either, so the map stays
    /// small.
    kinds: BTreeMap<(&'static str, &'static str), Kind>,
}

#[derive(Default)]
struct Kind {
    own_lines: u32,
    /// The shared line's id, and the number of requests that have shared it so far.
    shared: Option<(u64, u64)>,
}

impl Window {
    const EMPTY: Self = Self { began: None, own_lines: 0, kinds: BTreeMap::new() };

    fn next(&mut self, (method, outcome): (&'static str, &'static str), now: Instant) -> Turn {
        if self
            .began
            .is_none_or(|began| now.saturating_duration_since(began) >= limits::REQUEST_LOG_WINDOW)
        {
            *self = Self { began: Some(now), ..Self::EMPTY };
        }
        let kind = self.kinds.entry((method, outcome)).or_default();
        if kind.shared.is_none()
            && kind.own_lines < limits::REQUEST_LINES_OF_KIND_MAX
            && self.own_lines < limits::REQUEST_LINES_MAX
            && !(outcome == OK && READS.iter().any(|word| method.starts_with(word)))
        {
            kind.own_lines += 1;
            self.own_lines += 1;
            return Turn::OwnLine;
        }
        let (id, number) = kind.shared.get_or_insert_with(|| (new_id(), 0));
        *number += 1;
        Turn::Shared { id: *id, number: *number }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHED: (&str, &str) = ("PlaceOrder", "OVERLOADED");

    fn lines(
        window: &mut Window,
        kind: (&'static str, &'static str),
        requests: usize,
        now: Instant,
    ) -> u32 {
        let turns = (0..requests).map(|_| window.next(kind, now));
        turns
            .map(|turn| u32::from(matches!(turn, Turn::OwnLine | Turn::Shared { number: 1, .. })))
            .sum()
    }

    #[test]
    fn surge_shares_a_line_and_leaves_room_for_other_outcomes() {
        let mut window = Window::EMPTY;
        let now = Instant::now();
        assert_eq!(lines(&mut window, SHED, 10_000, now), limits::REQUEST_LINES_OF_KIND_MAX + 1);
        assert_eq!(window.next(("PlaceOrder", "SERIES_UNKNOWN"), now), Turn::OwnLine);
        assert_eq!(lines(&mut window, ("GetOrder", OK), 100, now), 1);
        assert_eq!(window.next(SHED, now + limits::REQUEST_LOG_WINDOW), Turn::OwnLine);
    }

    #[test]
    fn many_outcomes_together_are_bounded_and_each_keeps_a_line() {
        let mut window = Window::EMPTY;
        let now = Instant::now();
        let logged: Vec<_> = Reason::ALL
            .iter()
            .map(|reason| lines(&mut window, ("PlaceOrder", reason.name()), 500, now))
            .collect();
        assert_eq!(logged.iter().map(|lines| lines - 1).sum::<u32>(), limits::REQUEST_LINES_MAX);
    }

    #[test]
    fn only_a_plain_id_of_the_caller_is_logged() {
        let is_logged = |text: &str| well_formed(&text.parse().unwrap()).is_some();
        assert!(
            ["0192f0c1-2345-7abc-8def-0123456789ab", "Root=1-67891233-abcdef", "web:7/a.b_c"]
                .into_iter()
                .all(is_logged)
        );
        assert!(
            !["", "a b", "\"quoted\"", "stampede_0123", &"a".repeat(129)]
                .into_iter()
                .any(is_logged)
        );
    }
}
