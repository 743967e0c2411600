//! HTTP calls to a monitoring service whose URL the user gave.

use std::fmt;
use std::str::FromStr;

use anyhow::{Context, ensure};
use reqwest::{Client, RequestBuilder, Url};
use stampede_chaos_network::crypto_provider;

use crate::limits;

/// The base URL of a service. A user and password in it are sent as basic authentication, and are
/// never shown.
#[derive(Clone)]
pub struct Endpoint(Url);

impl FromStr for Endpoint {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let text = text.trim();
        let url = Url::parse(&if text.contains("://") {
            text.to_owned()
        } else {
            format!("http://{text}")
        })?;
        ensure!(matches!(url.scheme(), "http" | "https"), "it must start with http:// or https://");
        Ok(Self(url))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}",
            self.0.origin().ascii_serialization(),
            self.0.path().trim_end_matches('/')
        )
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Endpoint {
    pub(super) fn url(&self, segments: &[&str]) -> Url {
        let mut url = self.0.clone();
        url.path_segments_mut().expect("an HTTP URL has a path").pop_if_empty().extend(segments);
        url.set_query(None);
        url
    }

    /// Returns a client for the service. The client keeps no idle connection, so that several
    /// runtimes can use it.
    pub(super) fn client(&self) -> anyhow::Result<Client> {
        // An error means that a crypto provider is already installed.
        let _installed = crypto_provider().install_default();
        let builder = Client::builder()
            .no_proxy()
            .timeout(limits::MONITORING_DEADLINE)
            .pool_max_idle_per_host(0);
        // An image without the system's CA certificates can still use plain HTTP.
        let builder = if self.0.scheme() == "http" { builder.tls_certs_only([]) } else { builder };
        builder.build().with_context(|| format!("creating a client for {self}"))
    }

    /// Sends a request to the service, and returns the body of a successful response.
    pub(super) async fn send(&self, request: RequestBuilder) -> anyhow::Result<Vec<u8>> {
        let exchange = async {
            let mut response = request
                .send()
                .await
                .and_then(reqwest::Response::error_for_status)
                .map_err(reqwest::Error::without_url)?;
            let mut body = Vec::new();
            while let Some(chunk) = response.chunk().await.map_err(reqwest::Error::without_url)? {
                body.extend_from_slice(&chunk);
                ensure!(
                    body.len() <= limits::MONITORING_BYTES_MAX,
                    "the response is over {} MiB",
                    limits::MONITORING_BYTES_MAX >> 20
                );
            }
            Ok(body)
        };
        exchange.await.with_context(|| format!("calling {self}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_is_read_as_people_type_it_and_hides_its_password() {
        for (text, shown, url) in [
            ("localhost:9090", "http://localhost:9090", "http://localhost:9090/api/a%2Fb"),
            (" http://host/prom/ ", "http://host/prom", "http://host/prom/api/a%2Fb"),
            ("https://sre:secret@host?g0=1", "https://host", "https://sre:secret@host/api/a%2Fb"),
        ] {
            let endpoint: Endpoint = text.parse().unwrap();
            assert_eq!(
                (format!("{endpoint:?}").as_str(), endpoint.url(&["api", "a/b"]).as_str()),
                (shown, url)
            );
        }
        assert!("ftp://host".parse::<Endpoint>().is_err());
    }
}
