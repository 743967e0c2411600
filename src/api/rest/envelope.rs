//! The headers that every HTTP response has besides its content: request id, date and HSTS.

use std::net::IpAddr;
use std::time::{Duration, UNIX_EPOCH};

use hyper::header::{DATE, HOST, HeaderValue, STRICT_TRANSPORT_SECURITY};
use hyper::http::uri::Authority;
use hyper::{Request, Response, Version};
use stampede_net::connection::request_log::{OK, REQUEST_ID, Trace, UNKNOWN_METHOD};
use stampede_net::errors::Failure;
use stampede_net::security::Remote;
use tonic::body::Body;

use super::problem::Problem;

/// HSTS for one year. Subdomains are not included, because they may belong to other systems.
const HSTS: HeaderValue = HeaderValue::from_static("max-age=31536000");

/// An HTTP request that has no response yet.
pub struct Envelope {
    pub trace: Trace,
    sends_hsts: bool,
}

impl Envelope {
    /// `requires_tls` says that the port serves nothing in plaintext.
    pub fn new<B>(request: &Request<B>, remote: &Remote, requires_tls: bool) -> Self {
        let sends_hsts = requires_tls
            && remote.uses_tls()
            && authority(request).is_some_and(|it| is_domain_name(it.host()));
        Self { trace: Trace::new(UNKNOWN_METHOD, request.headers(), remote), sends_hsts }
    }

    /// Sets the method in the request's log line.
    pub const fn name(&mut self, method: &'static str) {
        self.trace.method = method;
    }

    pub fn close(self, responded: Result<Response<Body>, Problem>) -> Response<Body> {
        let (id, mut response) = match responded {
            Ok(response) => {
                let status = response.status();
                let outcome = if status.as_u16() < 400 {
                    OK
                } else {
                    status.canonical_reason().unwrap_or_default()
                };
                (self.trace.end(outcome, response.extensions().get().copied()), response)
            }
            Err(problem) => {
                let id = self.trace.end(problem.reason(), None);
                let response = problem.into_response(id.to_str().unwrap_or_default());
                (id, response)
            }
        };
        let date = httpdate::fmt_http_date(
            UNIX_EPOCH + Duration::from_millis(stampede_base::clock::unix_ms()),
        );
        let headers = response.headers_mut();
        headers.insert(REQUEST_ID, id);
        headers.insert(DATE, date.parse().expect("a date is ASCII"));
        headers.extend(self.sends_hsts.then_some((STRICT_TRANSPORT_SECURITY, HSTS)));
        response
    }
}

/// Whether `host` is a domain name other than `localhost`. HSTS covers every port of a host, so on
/// `localhost` it would lock browsers out of other local servers.
fn is_domain_name(host: &str) -> bool {
    !host.eq_ignore_ascii_case("localhost")
        && host.trim_matches(['[', ']']).parse::<IpAddr>().is_err()
}

/// Returns the host and port to which a request was sent.
pub(crate) fn authority<B>(request: &Request<B>) -> Option<Authority> {
    let host = || Authority::try_from(request.headers().get(HOST)?.as_bytes()).ok();
    request.uri().authority().cloned().or_else(host)
}

/// Checks that the request has one `Host` header (RFC 9112, section 3.2). A proxy and a node might
/// otherwise act on different hosts.
pub fn check_host<B>(request: &Request<B>) -> Result<(), Problem> {
    match (request.headers().get_all(HOST).iter().count(), request.version()) {
        (0, Version::HTTP_11) | (2.., _) => {
            Err(Failure::invalid("Host", "must be given exactly once").into())
        }
        _ => Ok(()),
    }
}
