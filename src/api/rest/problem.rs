//! Errors as problem details (RFC 9457), with the reason and the effect of the gRPC error.

use std::collections::BTreeMap;

use hyper::header::{
    ACCEPT_ENCODING, ALLOW, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use hyper::{Response, StatusCode};
use serde::Serialize;
use stampede_net::errors::{Effect, Failure, Reason};
use tonic::body::Body;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::admission::body_limit::TOO_LARGE_KEY;

pub(crate) const CONTENT_TYPE: &str = "application/problem+json";

#[derive(Debug)]
pub struct Problem(Box<Details>);

#[derive(Debug, Serialize)]
struct Details {
    #[serde(rename = "type")]
    kind: String,
    title: String,
    status: u16,
    detail: String,
    reason: &'static str,
    effect: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_after_ms: Option<u64>,
    metadata: BTreeMap<String, String>,
    request_id: String,
    /// A response header that says what the node accepts, such as `Allow`.
    #[serde(skip)]
    header: Option<(HeaderName, HeaderValue)>,
}

impl Problem {
    /// Creates a problem with a reason that is not in the table of gRPC errors. The effect and the
    /// details come from `failure`.
    pub fn new(status: StatusCode, reason: &'static str, failure: Failure) -> Self {
        let mut problem = Self::from(failure);
        (problem.0.kind, problem.0.title) = type_and_title(reason);
        problem.0.status = status.as_u16();
        problem.0.reason = reason;
        problem
    }

    pub fn reason(&self) -> &'static str {
        self.0.reason
    }

    /// Creates the problem for a request that cannot be turned into a gRPC call.
    pub fn unsupported(status: StatusCode, message: impl Into<String>) -> Self {
        let mut problem = Self::from(Failure::new(Reason::Unsupported, message));
        problem.0.status = status.as_u16();
        problem
    }

    pub fn wrong_method(allowed: &[&str]) -> Self {
        let message = format!("this route needs the method {}", allowed.join(" or "));
        let mut problem = Self::unsupported(StatusCode::METHOD_NOT_ALLOWED, message);
        problem.0.header = allowed
            .join(", ")
            .replace("GET", "GET, HEAD")
            .parse()
            .ok()
            .map(|methods| (ALLOW, methods));
        problem
    }

    /// Creates the problem for a compressed body. A 415 response may have `Accept-Encoding` only
    /// for this cause (RFC 9110, section 12.5.3).
    pub fn compressed() -> Self {
        let message =
            "the body must not be compressed or encoded: send it without Content-Encoding";
        let mut problem = Self::unsupported(StatusCode::UNSUPPORTED_MEDIA_TYPE, message);
        problem.0.header = Some((ACCEPT_ENCODING, HeaderValue::from_static("identity")));
        problem
    }

    pub(super) fn is_refusal(&self) -> bool {
        self.0.effect == Effect::None.name()
    }

    pub(super) fn into_response(mut self, request_id: &str) -> Response<Body> {
        request_id.clone_into(&mut self.0.request_id);
        let mut json = serde_json::to_vec(&self.0).expect("strings and numbers serialize");
        json.push(b'\n');
        let mut response = super::response(CONTENT_TYPE, json.into());
        let status = StatusCode::from_u16(self.0.status).expect("it was made from a status");
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.extend(self.0.retry_after_ms.map(|ms| (RETRY_AFTER, ms.div_ceil(1_000).into())));
        headers.extend(self.0.header);
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        failure.status().into()
    }
}

impl From<Status> for Problem {
    fn from(status: Status) -> Self {
        let details = status.get_error_details();
        let info = details.error_info();
        // A status without a reason says nothing about the effect, so the outcome is unknown.
        let reason = info.and_then(|info| Reason::from_name(&info.reason));
        let reason = reason.unwrap_or(Reason::OutcomeUnknown);
        let mut metadata: BTreeMap<_, _> =
            info.into_iter().flat_map(|info| info.metadata.clone()).collect();
        metadata.remove("effect");
        let retry_after_ms =
            details.retry_info().and_then(|retry| retry.retry_delay?.as_millis().try_into().ok());
        let http_status = match reason {
            _ if metadata.contains_key(TOO_LARGE_KEY) => StatusCode::PAYLOAD_TOO_LARGE,
            // The order alone is above the quota, so waiting does not help.
            Reason::AccountQuotaExceeded | Reason::PortalQuotaExceeded
                if retry_after_ms.is_none() =>
            {
                StatusCode::CONFLICT
            }
            _ => http_status(reason),
        };
        let (kind, title) = type_and_title(reason.name());
        Self(Box::new(Details {
            kind,
            title,
            status: http_status.as_u16(),
            detail: status.message().to_owned(),
            reason: reason.name(),
            effect: reason.effect().name(),
            field: metadata.remove("field"),
            retry_after_ms,
            metadata,
            request_id: String::new(),
            header: None,
        }))
    }
}

fn type_and_title(reason: &str) -> (String, String) {
    let words = reason.replace('_', " ");
    (
        format!("urn:stampede:reason:{reason}"),
        format!("{}{}", &words[..1], words[1..].to_ascii_lowercase()),
    )
}

/// Chooses the HTTP status so that a client can act on the status alone: 429 and 5xx mean "send it
/// again", and any other status is a refusal. Among the statuses to retry, only 429 and 503 promise
/// that nothing was done.
pub(crate) fn http_status(reason: Reason) -> StatusCode {
    match (reason.effect(), reason.code()) {
        _ if matches!(
            reason,
            Reason::Overloaded | Reason::AccountQuotaExceeded | Reason::PortalQuotaExceeded
        ) =>
        {
            StatusCode::TOO_MANY_REQUESTS
        }
        // Use 403 instead of 401. A 401 must have a challenge, which would ask the client to send
        // its key in plaintext.
        _ if reason == Reason::TlsRequired => StatusCode::FORBIDDEN,
        (Effect::Retry, _) => StatusCode::SERVICE_UNAVAILABLE,
        (Effect::Unknown, Code::Internal) => StatusCode::INTERNAL_SERVER_ERROR,
        (Effect::Unknown, _) => StatusCode::GATEWAY_TIMEOUT,
        (Effect::None, Code::Unauthenticated) => StatusCode::UNAUTHORIZED,
        (Effect::None, Code::PermissionDenied) => StatusCode::FORBIDDEN,
        (Effect::None, Code::NotFound | Code::Unimplemented) => StatusCode::NOT_FOUND,
        (
            Effect::None,
            Code::AlreadyExists
            | Code::FailedPrecondition
            | Code::ResourceExhausted
            | Code::Aborted,
        ) => StatusCode::CONFLICT,
        (Effect::None, _) => StatusCode::BAD_REQUEST,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn status_alone_tells_the_effect() {
        for reason in Reason::ALL {
            let response = Problem::from(Failure::new(*reason, "cause")).into_response("");
            let effect = match response.status().as_u16() {
                429 | 503 => Effect::Retry,
                500.. => Effect::Unknown,
                _ => Effect::None,
            };
            assert_eq!(effect, reason.effect(), "{reason:?}");
            let has_delay = response.headers().contains_key(RETRY_AFTER);
            assert_eq!(has_delay, effect == Effect::Retry, "{reason:?}");
        }
    }

    #[test]
    fn retry_after_is_rounded_up_to_seconds() {
        for (ms, seconds) in [(20, "1"), (1_000, "1"), (1_001, "2")] {
            let problem = Problem::from(
                Failure::new(Reason::Overloaded, "").with_retry_delay(Duration::from_millis(ms)),
            );
            assert_eq!(problem.0.retry_after_ms, Some(ms));
            assert_eq!(problem.into_response("").headers()[RETRY_AFTER], seconds);
        }
    }

    #[test]
    fn quota_is_429_only_if_waiting_can_help() {
        let refusal = Failure::new(Reason::PortalQuotaExceeded, "");
        let waiting = Problem::from(refusal.clone().with_retry_delay(Duration::from_secs(10)))
            .into_response("");
        assert_eq!(waiting.status().as_u16(), 429);
        assert_eq!(waiting.headers()[RETRY_AFTER], "10");
        assert_eq!(Problem::from(refusal).0.status, 409);
    }

    #[test]
    fn status_without_a_reason_has_an_unknown_effect() {
        let problem = Problem::from(Status::invalid_argument("from a library"));
        assert_eq!((problem.0.status, problem.0.effect), (504, "unknown"));
    }
}
