//! Client for Midtrans' GET Status (docs.midtrans.com, "GET Status API Requests").
//!
//! It fetches a charge's current status from Midtrans before the payment is recorded. A
//! notification's signature covers neither its status nor when it was sent, whereas this response
//! is authoritative and current.
//!
//! A node has no TLS yet, so it sends plain HTTP to a local proxy that speaks TLS to
//! `api.midtrans.com`.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::header::{ACCEPT, AUTHORIZATION, HOST, HeaderValue};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::midtrans::{Charge, ChargeStatus};
use super::{Secret, midtrans};
use crate::limits::{MIDTRANS_STATUS_TIMEOUT, WEBHOOK_BODY_BYTES_MAX};

/// Every character except those that are unreserved in a URL path.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Client of one GET Status endpoint.
pub(super) struct StatusClient {
    /// `host:port`.
    address: String,
}

impl StatusClient {
    pub(super) fn new(address: String) -> Self {
        Self { address }
    }

    /// Tries each server key until Midtrans finds the charge. During a key rotation Midtrans may
    /// accept only one key, and the keys may belong to different merchant accounts.
    ///
    /// # Errors
    /// The status is unknown: retry later.
    pub(super) async fn query(
        &self,
        charge: &Charge,
        server_keys: &[Secret],
        deadline: Instant,
    ) -> Result<ChargeStatus, String> {
        let deadline = deadline.min(Instant::now() + MIDTRANS_STATUS_TIMEOUT);
        let unknown = |why: &dyn std::fmt::Display| format!("Midtrans GET Status at {}: {why}", self.address);
        let mut told = Err(unknown(&"no server key was accepted"));
        for server_key in server_keys {
            let now = match timeout_at(deadline, self.get(charge, server_key)).await {
                Ok(Ok((StatusCode::UNAUTHORIZED, _))) => None,
                Ok(Ok((StatusCode::OK | StatusCode::NOT_FOUND, body))) => {
                    midtrans::parse_status(charge, &body).map_err(|why| unknown(&why))?
                }
                Ok(Ok((status, _))) => return Err(unknown(&status)),
                Ok(Err(error)) => return Err(unknown(&error)),
                Err(_) => return Err(unknown(&format_args!("no response within {MIDTRANS_STATUS_TIMEOUT:?}"))),
            };
            match now {
                None => {}
                Some(ChargeStatus::NotFound) => told = Ok(ChargeStatus::NotFound),
                Some(now) => return Ok(now),
            }
        }
        told
    }

    async fn get(&self, charge: &Charge, server_key: &Secret) -> Result<(StatusCode, Bytes), AnyError> {
        let stream = TcpStream::connect(&self.address).await?;
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let credentials = BASE64_STANDARD.encode(format!("{}:", server_key.as_str()));
        let mut credentials = HeaderValue::from_str(&format!("Basic {credentials}"))?;
        credentials.set_sensitive(true);
        let request = Request::get(format!("/v2/{}/status", utf8_percent_encode(&charge.order_id, ESCAPED)))
            .header(HOST, &self.address)
            .header(ACCEPT, "application/json")
            .header(AUTHORIZATION, credentials)
            .body(Empty::<Bytes>::new())?;
        let (head, body) = sender.send_request(request).await?.into_parts();
        Ok((head.status, Limited::new(body, WEBHOOK_BODY_BYTES_MAX).collect().await?.to_bytes()))
    }
}
