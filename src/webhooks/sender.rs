//! HTTP client of one endpoint. It follows no redirect, ignores the proxy variables of the
//! environment, and connects only to allowed addresses.

use std::error::Error;
use std::time::{Duration, UNIX_EPOCH};

use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Certificate, Client, Url, redirect};
use serde_json::json;
use stampede_api::events;
use stampede_base::clock;
use stampede_domain::LedgerTime;
use stampede_domain::portal::{DeliveryProblem, Endpoint};
use stampede_domain::serial_keys::KeyRing;
use stampede_proto::v1;

use super::address::{self, Destination, NotAllowed, Resolver};
use super::secret::Secret;
use crate::limits;

/// An attempt that did not deliver its event.
#[derive(Debug, Clone)]
pub(super) struct Failed {
    pub(super) problem: DeliveryProblem,
    pub(super) retry_after_ms: Option<u64>,
    /// A description for the node's log. It includes neither the URL nor any text from the
    /// endpoint.
    pub(super) cause: String,
}

impl Failed {
    pub(super) const fn new(problem: DeliveryProblem, cause: String) -> Self {
        Self { problem, retry_after_ms: None, cause }
    }
}

pub(super) struct Sender {
    client: Client,
    url: Url,
    secret: Secret,
    previous_secret: Option<(Secret, LedgerTime)>,
}

/// Builds the HTTP client without connecting. The client trusts only the CAs in `ca_pem`, or the
/// system's CAs if `ca_pem` is empty.
pub(crate) fn client(destination: Destination, ca_pem: &str) -> Result<Client, String> {
    stampede_net::security::install_provider();
    let cas = Certificate::from_pem_bundle(ca_pem.as_bytes()).map_err(describe)?;
    let builder = Client::builder()
        .no_proxy()
        .redirect(redirect::Policy::none())
        .user_agent(concat!("stampede/", env!("CARGO_PKG_VERSION")))
        .timeout(limits::DELIVERY_TIMEOUT)
        .pool_idle_timeout(limits::DELIVERY_IDLE_TIMEOUT)
        .pool_max_idle_per_host(limits::DELIVERIES_IN_FLIGHT_MAX);
    let builder = if ca_pem.is_empty() && !destination.is_plain() {
        builder
    } else {
        builder.tls_certs_only(cas)
    };
    builder.dns_resolver(Resolver::with_system_dns(destination)).build().map_err(describe)
}

impl Sender {
    pub(super) fn new(endpoint: &Endpoint, keys: &KeyRing) -> Result<Self, String> {
        let destination = Destination::new(
            &endpoint.target.url,
            address::networks(&endpoint.target.allowed_networks)?,
        )?;
        let previous = |(seed, until)| Secret::derive(keys, seed).map(|secret| (secret, until));
        Ok(Self {
            url: destination.url.clone(),
            client: client(destination, &endpoint.target.ca_pem)?,
            secret: Secret::derive(keys, endpoint.secret)?,
            previous_secret: endpoint.previous_secret.map(previous).transpose()?,
        })
    }

    pub(super) async fn send(&self, event: &v1::Event) -> Result<(), Failed> {
        let body = body(event);
        let now_ms = clock::unix_ms();
        let previous = self
            .previous_secret
            .iter()
            .filter(|(_, until)| now_ms < until.0)
            .map(|(secret, _)| secret);
        let secrets = std::iter::once(&self.secret).chain(previous);
        let signatures: Vec<_> =
            secrets.map(|secret| secret.sign(&event.id, now_ms / 1_000, &body)).collect();
        let request = self
            .client
            .post(self.url.clone())
            .header(CONTENT_TYPE, "application/json")
            .header("webhook-id", &event.id)
            .header("webhook-timestamp", now_ms / 1_000)
            .header("webhook-signature", signatures.join(" "));
        let mut response = request
            .body(body)
            .send()
            .await
            .map_err(|error| Failed::new(problem_of(&error), describe(error)))?;
        let status = response.status();
        let retry_after = response.headers().get(RETRY_AFTER);
        let retry_after_ms =
            retry_after.and_then(|value| retry_after_ms(value.to_str().ok()?, clock::unix_ms()));
        // The body is read only so that the connection can be used again.
        let mut read = 0;
        while read <= limits::DELIVERY_RESPONSE_BYTES_MAX
            && let Ok(Some(chunk)) = response.chunk().await
        {
            read += chunk.len();
        }
        if status.is_success() {
            return Ok(());
        }
        Err(Failed {
            problem: DeliveryProblem::Status(status.as_u16()),
            retry_after_ms,
            cause: String::new(),
        })
    }
}

fn body(event: &v1::Event) -> String {
    // RFC 3339 cannot express a time after the year 9999.
    let time =
        UNIX_EPOCH + Duration::from_millis(event.time_ms.unsigned_abs().min(253_402_300_799_999));
    let timestamp = humantime::format_rfc3339_millis(time).to_string();

    // The keys are sorted, so every release sends the same bytes for an event.
    let mut body = json!({ "type": event.r#type, "timestamp": timestamp });
    body["data"] = events::to_json(event);
    serde_json::to_string(&body).expect("a JSON value can be written")
}

/// Reads `Retry-After`, which is a number of seconds or a date.
fn retry_after_ms(value: &str, now_ms: u64) -> Option<u64> {
    let until_date = || {
        let date_ms =
            httpdate::parse_http_date(value).ok()?.duration_since(UNIX_EPOCH).ok()?.as_millis();
        Some(u64::try_from(date_ms).ok()?.saturating_sub(now_ms))
    };
    let wait_ms = value
        .parse::<u64>()
        .ok()
        .map(|seconds| seconds.saturating_mul(1_000))
        .or_else(until_date)?;
    Some(wait_ms.min(limits::DELIVERY_RETRY_AFTER_MS_MAX))
}

fn causes(error: &reqwest::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Some(error as &(dyn Error + 'static)), |error| (*error).source())
}

fn problem_of(error: &reqwest::Error) -> DeliveryProblem {
    if causes(error).any(<dyn Error>::is::<NotAllowed>) {
        DeliveryProblem::AddressNotAllowed
    } else if error.is_timeout() {
        DeliveryProblem::TimedOut
    } else {
        DeliveryProblem::Unreachable
    }
}

fn describe(error: reqwest::Error) -> String {
    causes(&error.without_url()).map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date_and_is_bounded() {
        let now_ms = 1_725_000_000_000;
        for (value, expected) in [
            ("120", Some(120_000)),
            ("Fri, 30 Aug 2024 06:40:30 GMT", Some(30_000)),
            ("Thu, 29 Aug 2024 06:40:30 GMT", Some(0)),
            ("18446744073709551615", Some(limits::DELIVERY_RETRY_AFTER_MS_MAX)),
            ("-1", None),
            ("soon", None),
        ] {
            assert_eq!(retry_after_ms(value, now_ms), expected, "{value}");
        }
    }
}
