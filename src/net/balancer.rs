//! The contract with a load balancer that repeats calls at other nodes.
//!
//! A balancer gives up on a *short* call after a few seconds of silence. It may then repeat a read
//! or a gateway's notification, but not a caller's write: the ledger might refuse the repeat, and
//! execute the abandoned attempt later.
//!
//! The balancer sends [`ATTEMPT_TIMEOUT_HEADER`] with these calls. A node then changes two things:
//!
//! - It ends a REST call within that time. The balancer's own timeout therefore finds failed nodes,
//!   and not a cluster that is merely slow.
//! - It sheds a notification with 429 instead of 503, which the balancer would repeat.

use hyper::HeaderMap;

use crate::methods::{self, CallKind, Method, Output};

/// The longest deadline of one attempt, in milliseconds.
pub const ATTEMPT_TIMEOUT_HEADER: &str = "Stampede-Attempt-Timeout-Ms";

/// Whether a load balancer may have sent this request to another node before.
#[must_use]
pub fn may_be_repeat(headers: &HeaderMap) -> bool {
    headers.contains_key(ATTEMPT_TIMEOUT_HEADER)
}

/// Whether a call fits a proxy's buffer, and waits for nothing but the ledger.
fn is_short(method: &Method) -> bool {
    match method.kind {
        // The event feed waits for new events.
        Some(CallKind::Read) => method.name != "ListEvents",
        Some(
            CallKind::Confirmation
            | CallKind::Stamping
            | CallKind::NewOrder
            | CallKind::Webhook
            | CallKind::Public
            | CallKind::SealingCheck,
        ) => true,
        Some(CallKind::Batch | CallKind::Stream | CallKind::PayoutLink) | None => false,
    }
}

/// Returns a regular expression for the path of each short REST call.
#[must_use]
pub fn short_routes() -> Vec<String> {
    let mut patterns = Vec::new();
    for (_, method) in methods::all().filter(|(_, method)| is_short(method)) {
        let Some(route) = method.route else { continue };

        let segments = route.path.split('/');
        let segments = segments.map(|part| if part.starts_with('{') { "[^/]+" } else { part });
        let mut pattern = segments.collect::<Vec<_>>().join("/");
        if route.output == Output::Image {
            pattern.push_str("([.]json)?");
        }
        patterns.push(pattern);
    }

    patterns.sort();
    patterns.dedup();
    patterns
}

/// Returns the names of the gRPC methods behind [`short_routes`].
#[must_use]
pub fn short_methods() -> Vec<&'static str> {
    let short = methods::all().filter(|(_, method)| is_short(method));
    short.map(|(_, method)| method.name).collect()
}
