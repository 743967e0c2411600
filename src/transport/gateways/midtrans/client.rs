//! Client for Midtrans' GET Status (docs.midtrans.com, "GET Status API Requests").
//!
//! It fetches a charge's current status from Midtrans before the payment is recorded. A
//! notification's signature covers neither its status nor when it was sent, whereas this response
//! is authoritative and current.
//!
//! Each request carries the server key. So the client follows no redirect and ignores the proxy
//! variables of the environment.

use std::error::Error;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::ACCEPT;
use reqwest::{Certificate, Client, ClientBuilder, StatusCode, redirect};
use tokio::time::{Instant, timeout_at};

use super::Charge;
use super::status::{AskedBy, ChargeStatus, is_of_another_attempt, parse_status};
use crate::domain::PaymentId;
use crate::limits::{MIDTRANS_IDLE_TIMEOUT, MIDTRANS_STATUS_TIMEOUT, WEBHOOK_BODY_BYTES_MAX};
use crate::transport::gateways::Secret;

/// Every character except those that are unreserved in a URL path.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Client of one GET Status endpoint.
pub struct StatusClient {
    client: Client,
    /// URL without a final slash.
    base: String,
}

impl StatusClient {
    /// Calls a proxy at `host:port` over plain HTTP.
    #[must_use]
    pub fn through_proxy(address: &str) -> Self {
        let client = builder().tls_certs_only([]).build().expect("a client without CAs loads nothing");
        Self { client, base: format!("http://{address}") }
    }

    /// Calls `url` over HTTPS. Trusts only the CAs in `ca_pem` if given, and otherwise the
    /// system's.
    ///
    /// # Errors
    /// There is no CA, or one is invalid.
    pub fn over_https(url: &str, ca_pem: Option<&[u8]>) -> Result<Self, String> {
        let mut builder = builder().https_only(true);
        if let Some(pem) = ca_pem {
            let cas = Certificate::from_pem_bundle(pem).map_err(describe)?;
            if cas.is_empty() {
                return Err("it contains no PEM certificate".to_owned());
            }
            builder = builder.tls_certs_only(cas);
        }
        Ok(Self { client: builder.build().map_err(describe)?, base: url.trim_end_matches('/').to_owned() })
    }

    /// Asks by the merchant's id, and then by the transaction's: Midtrans finds DANA and BI-SNAP
    /// charges only by that, and by the merchant's id may find an earlier attempt instead.
    ///
    /// # Errors
    /// The status is unknown: retry later.
    pub(in crate::transport::gateways) async fn query(
        &self,
        charge: &Charge,
        server_keys: &[Secret],
        deadline: Instant,
    ) -> Result<ChargeStatus, String> {
        let (by_order, is_other) = self.query_by(charge, &AskedBy::Order, server_keys, deadline).await?;
        // An id of dots would change the path of the URL.
        let transaction =
            charge.transaction_id.as_deref().filter(|id| !id.starts_with('.')).and_then(|id| PaymentId::new(id).ok());
        let is_open = by_order == ChargeStatus::NotFound || (is_other && !matches!(by_order, ChargeStatus::Paid(_)));
        let Some(id) = transaction.filter(|_| is_open) else { return Ok(by_order) };
        Ok(self.query_by(charge, &AskedBy::Transaction(id), server_keys, deadline).await?.0)
    }

    /// Tries each server key until Midtrans finds the charge. During a key rotation Midtrans may
    /// accept only one key, and the keys may belong to different merchant accounts. Also returns
    /// whether the response is about another attempt than the notification.
    async fn query_by(
        &self,
        charge: &Charge,
        asked: &AskedBy,
        server_keys: &[Secret],
        deadline: Instant,
    ) -> Result<(ChargeStatus, bool), String> {
        let id = match asked {
            AskedBy::Order => &charge.order_id,
            AskedBy::Transaction(id) => id.as_str(),
        };
        let unknown = |why: &dyn std::fmt::Display| format!("Midtrans GET Status at {}: {why}", self.base);
        let mut result = Err(unknown(&"no server key was accepted"));
        for server_key in server_keys {
            let now = match timeout_at(deadline, self.get(id, server_key)).await {
                Ok(Ok((StatusCode::UNAUTHORIZED, _))) => None,
                Ok(Ok((StatusCode::OK | StatusCode::NOT_FOUND, body))) => parse_status(charge, asked, &body)
                    .map_err(|why| unknown(&why))?
                    .map(|status| (status, is_of_another_attempt(charge, &body))),
                Ok(Ok((status, _))) => return Err(unknown(&status)),
                Ok(Err(error)) => return Err(unknown(&error)),
                Err(_) => return Err(unknown(&format_args!("no response within {MIDTRANS_STATUS_TIMEOUT:?}"))),
            };
            match now {
                None => {}
                Some(not_found @ (ChargeStatus::NotFound, _)) => result = Ok(not_found),
                Some(now) => return Ok(now),
            }
        }
        result
    }

    async fn get(&self, id: &str, server_key: &Secret) -> Result<(StatusCode, Vec<u8>), String> {
        let url = format!("{}/v2/{}/status", self.base, utf8_percent_encode(id, ESCAPED));
        let request = self.client.get(url).header(ACCEPT, "application/json").basic_auth(server_key.as_str(), Some(""));
        let mut response = request.send().await.map_err(describe)?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(describe)? {
            if body.len() + chunk.len() > WEBHOOK_BODY_BYTES_MAX {
                return Err(format!("the response exceeds {WEBHOOK_BODY_BYTES_MAX} bytes"));
            }
            body.extend_from_slice(&chunk);
        }
        Ok((response.status(), body))
    }
}

fn builder() -> ClientBuilder {
    crate::transport::security::install_provider();
    Client::builder().no_proxy().redirect(redirect::Policy::none()).pool_idle_timeout(MIDTRANS_IDLE_TIMEOUT)
}

/// Joins an error's causes. The URL is left out, because a foreign order id may be personal data.
fn describe(error: reqwest::Error) -> String {
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
