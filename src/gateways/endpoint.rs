//! HTTP client for a gateway's API.
//!
//! Each request carries a secret key. So the client follows no redirect and ignores the proxy
//! variables of the environment.

use std::error::Error;
use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{
    Certificate, Client, ClientBuilder, Method, RequestBuilder, StatusCode, Url, redirect,
};
use stampede_net::security::any_accepts_connections;
use tokio::net::lookup_host;

use super::Secret;
use crate::limits::{MIDTRANS_IDLE_TIMEOUT, WEBHOOK_BODY_BYTES_MAX};

/// Every character except those that are unreserved in a URL.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const JSON: &str = "application/json";

/// One gateway's API. Clones share their connections.
#[derive(Clone)]
pub struct Endpoint {
    client: Client,
    /// URL without a final slash.
    base: String,
}

impl Endpoint {
    /// Calls a proxy at `host:port` over plain HTTP.
    pub fn through_proxy(address: &str) -> Self {
        let client =
            builder().tls_certs_only([]).build().expect("a client without CAs loads nothing");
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
        Ok(Self {
            client: builder.build().map_err(describe)?,
            base: url.trim_end_matches('/').to_owned(),
        })
    }

    /// Whether the API, or its proxy, accepts a connection. The caller sets the time limit.
    pub async fn accepts_connections(&self) -> bool {
        let Ok(url) = Url::parse(&self.base) else { return false };
        let host = url.host_str().unwrap_or_default();
        let port = url.port_or_known_default().unwrap_or_default();
        let Ok(addresses) = lookup_host(format!("{host}:{port}")).await else { return false };
        any_accepts_connections(addresses).await
    }

    pub fn get(&self, path: &str, key: &Secret) -> RequestBuilder {
        self.request(Method::GET, path, key)
    }

    pub fn post(&self, path: &str, key: &Secret, body: &serde_json::Value) -> RequestBuilder {
        self.request(Method::POST, path, key).header(CONTENT_TYPE, JSON).body(body.to_string())
    }

    fn request(&self, method: Method, path: &str, key: &Secret) -> RequestBuilder {
        self.client
            .request(method, format!("{}{path}", self.base))
            .header(ACCEPT, JSON)
            .basic_auth(key.as_str(), Some(""))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.base)
    }
}

/// Escapes an id for a path or a query.
pub fn escape(id: &str) -> impl fmt::Display {
    utf8_percent_encode(id, ESCAPED)
}

/// Sends a request and reads its response. The caller sets the time limit.
pub async fn exchange(request: RequestBuilder) -> Result<(StatusCode, Vec<u8>), String> {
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

fn builder() -> ClientBuilder {
    stampede_net::security::install_provider();
    Client::builder()
        .no_proxy()
        .redirect(redirect::Policy::none())
        .pool_idle_timeout(MIDTRANS_IDLE_TIMEOUT)
}

/// Joins an error's causes. The URL is left out, because a foreign order id may be personal data.
fn describe(error: reqwest::Error) -> String {
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
