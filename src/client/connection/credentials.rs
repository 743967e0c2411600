//! Credentials of the command line, and the connections that it opens with them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use hyper_util::client::legacy::connect::HttpConnector;
use parking_lot::Mutex;
use reqwest::{Certificate, Method, RequestBuilder, Url, redirect};
use rustls::pki_types::CertificateDer;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_config::tls_dir;
use stampede_config::tls_dir::client::{is_loopback, read_dialer, read_key};
use stampede_domain::access::KeyId;
use stampede_input as input;
use stampede_net::limits::{
    HTTP2_KEEP_ALIVE_INTERVAL, HTTP2_KEEP_ALIVE_TIMEOUT, TLS_HANDSHAKE_TIMEOUT,
};
use stampede_net::security::api_key::SecretKey;
use stampede_net::security::{self, Connector, Dialer, install_provider};
use stampede_peers::{Cause, Fault};
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout_at};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Channel, Endpoint};

use super::expiry::Expiry;
use crate::limits::CLI_CONNECT_TIMEOUT;

const LOCAL_SOCKET: &str = "unix:";
const HTTPS: &str = "https://";

/// The result of opening a connection, for which concurrent calls wait together.
type Connection = Arc<OnceCell<Result<Channel, Fault>>>;
/// Connections by address.
type Connections = Arc<Mutex<BTreeMap<String, Connection>>>;

/// The TLS settings and the API key of a command. The default is plaintext without a key.
#[derive(Debug, Clone, Default)]
pub struct Credentials {
    dialer: Dialer,
    /// The CAs of `--tls-dir`, if that is given.
    authorities: Option<Vec<CertificateDer<'static>>>,
    key: Option<SecretKey>,
    certificate: Option<security::Certificate>,
    expiry: Option<Expiry>,
    /// The error from reading the credential files. It is reported only when a call needs them.
    unusable: Option<Failure>,
    /// The connections that calls share. Without them, each call opens its own.
    kept: Option<Connections>,
}

impl Credentials {
    pub fn read(tls_dir: Option<&Path>, api_key_file: Option<&Path>) -> Self {
        let expiry = tls_dir.and_then(Expiry::read);
        let read = || {
            Ok::<_, String>(Self {
                dialer: tls_dir.map(read_dialer).transpose()?.unwrap_or_default(),
                authorities: tls_dir
                    .map(|folder| tls_dir::certificates(&folder.join(tls_dir::AUTHORITIES)))
                    .transpose()?,
                key: api_key_file.map(read_key).transpose()?,
                certificate: tls_dir
                    .and_then(|folder| tls_dir::key_pair(folder).ok()?.certificate().ok()),
                expiry: expiry.clone(),
                unusable: None,
                kept: None,
            })
        };
        match read() {
            Ok(credentials) => credentials,
            Err(problem) => {
                let next = match &expiry {
                    Some(expiry) if expiry.has_passed(clock::unix_ms() / 1_000) => &expiry.renewal,
                    _ => {
                        "check --tls-dir and --api-key-file, or the context in `stampede context \
                         list`"
                    }
                };
                Self {
                    unusable: Some(Failure::new(Code::Denied, problem, next)),
                    ..Self::default()
                }
            }
        }
    }

    /// # Errors
    /// Fails if the credential files could not be read or are invalid.
    pub fn dialer(&self) -> Result<&Dialer, Failure> {
        self.unusable.clone().map_or(Ok(&self.dialer), Err)
    }

    /// Returns a warning if the client certificate expires soon.
    pub fn expiry_warning(&self) -> Option<String> {
        self.expiry.as_ref()?.warning(clock::unix_ms() / 1_000)
    }

    pub fn key_id(&self) -> Option<KeyId> {
        self.key.as_ref().map(|key| key.id)
    }

    /// Returns the certificate that identifies the caller. Returns `None` if there is an API key,
    /// because the key then identifies the caller.
    pub fn certificate(&self) -> Option<&security::Certificate> {
        self.certificate.as_ref().filter(|_| self.key.is_none())
    }

    /// Whether `--tls-dir` has this CA.
    pub fn trusts(&self, authority: &CertificateDer<'static>) -> bool {
        self.authorities.as_ref().is_some_and(|trusted| trusted.contains(authority))
    }

    /// Checks that the credentials are usable, and may be sent to `address`.
    pub fn check(&self, address: &str) -> Result<(), Failure> {
        if address.starts_with(LOCAL_SOCKET) || !matches!(self.dialer()?, Dialer::Plaintext) {
            return Ok(());
        }
        let message = match &self.key {
            _ if address.starts_with(HTTPS) => format!("{address} needs a CA to trust"),
            Some(_) if !is_loopback(host_of(address)) => {
                format!("the API key would be sent to {address} in plaintext")
            }
            _ => return Ok(()),
        };
        Err(Failure::new(
            Code::Denied,
            message,
            "pass --tls-dir with a folder that holds the cluster's ca.crt",
        ))
    }

    pub(crate) fn authorization(&self) -> Option<MetadataValue<Ascii>> {
        let mut value =
            MetadataValue::try_from(format!("Bearer {}", self.key.as_ref()?.reveal())).ok()?;
        value.set_sensitive(true);
        Some(value)
    }

    /// Returns the URL of an HTTP server. An address without a scheme uses HTTPS if `--tls-dir` is
    /// set, and HTTP otherwise.
    pub fn url_of(&self, address: &str) -> Result<Url, Failure> {
        self.dialer()?;
        let scheme = if self.authorities.is_some() { "https" } else { "http" };
        let text = if address.contains("://") {
            Ok(address.to_owned())
        } else {
            input::host_port(address).map(|it| format!("{scheme}://{it}"))
        };
        let is_plain = |url: &Url| {
            ["http", "https"].contains(&url.scheme())
                && !url.authority().contains('@')
                && url.query().or(url.fragment()).is_none()
        };
        text.ok().and_then(|text| Url::parse(&text).ok()).filter(is_plain).ok_or_else(|| {
            let message =
                "a sealer's address must be host:port, or a URL without a user or a query";
            Failure::new(
                Code::Usage,
                message,
                "correct --sealer, as in sealer-1:7705 or https://sealer.example",
            )
        })
    }

    /// Begins an HTTP request with the API key. It trusts the system's CAs besides the cluster's,
    /// presents no certificate, follows no redirect and ignores the proxy variables.
    pub fn request(&self, method: Method, url: Url) -> Result<RequestBuilder, Failure> {
        let is_plaintext = url.scheme() == "http";
        if is_plaintext && self.key.is_some() && !url.host_str().is_some_and(is_loopback) {
            let message = format!("the API key would be sent to {} in plaintext", url.authority());
            return Err(Failure::new(
                Code::Denied,
                message,
                "start the address in --sealer with https://",
            ));
        }
        install_provider();
        let build = || {
            let builder = reqwest::Client::builder().no_proxy().redirect(redirect::Policy::none());
            let builder = builder.connect_timeout(CLI_CONNECT_TIMEOUT + TLS_HANDSHAKE_TIMEOUT);
            let own = self
                .authorities
                .iter()
                .flatten()
                .map(|der| Certificate::from_der(der))
                .collect::<Result<Vec<_>, _>>()?;
            // Do not load the system's CAs for plaintext, which must work on a machine that has
            // none.
            if is_plaintext { builder.tls_certs_only([]) } else { builder.tls_certs_merge(own) }
                .build()
        };
        let client = build().map_err(|error| {
            let message =
                format!("{} needs a CA to trust: {}", url.authority(), Fault::of_error(&error));
            Failure::new(
                Code::Denied,
                message,
                "pass --tls-dir with a folder that holds its ca.crt",
            )
        })?;
        let request = client.request(method, url);
        Ok(match &self.key {
            Some(key) => request.bearer_auth(key.reveal()),
            None => request,
        })
    }

    /// Makes calls share one connection to each address. Use it only for calls that follow each
    /// other closely: a write on a connection that broke while idle has an unknown outcome.
    pub(crate) fn keep_connections(&mut self) {
        self.kept = Some(Connections::default());
    }

    /// Makes the next call to `address` open a new connection.
    pub(super) fn forget_connection(&self, address: &str) {
        if let Some(kept) = &self.kept {
            kept.lock().remove(address);
        }
    }

    pub async fn connect(&self, address: &str, deadline: Instant) -> Result<Channel, Fault> {
        let Some(kept) = &self.kept else { return self.dial(address, deadline).await };
        let connection: Connection = kept.lock().entry(address.to_owned()).or_default().clone();
        let opened = connection.get_or_init(|| self.dial(address, deadline)).await;
        opened.clone().inspect_err(|_| self.forget_connection(address))
    }

    async fn dial(&self, address: &str, deadline: Instant) -> Result<Channel, Fault> {
        let (authority, connector) = if let Some(path) = address.strip_prefix(LOCAL_SOCKET) {
            ("localhost:0", Connector::Local(path.strip_prefix("//").unwrap_or(path).into()))
        } else {
            let mut tcp = HttpConnector::new();
            tcp.set_nodelay(true);
            tcp.set_connect_timeout(Some(CLI_CONNECT_TIMEOUT));
            (without_scheme(address), Connector::Tcp(tcp, self.dialer.clone()))
        };
        // Keep-alives detect a server that disappears silently, even while a long stream is idle.
        let endpoint = Endpoint::from_shared(format!("http://{authority}"))
            .map_err(|_| Fault::new(Cause::Network, "it is not a valid host:port"))?
            .http2_keep_alive_interval(HTTP2_KEEP_ALIVE_INTERVAL)
            .keep_alive_timeout(HTTP2_KEEP_ALIVE_TIMEOUT);
        let connected = timeout_at(deadline, endpoint.connect_with_connector(connector)).await;
        connected.map_err(|_| Fault::new(Cause::Timeout, "connection timed out"))?.map_err(
            |error| match endpoint.uri().port() {
                Some(_) => Fault::of_error(&error),
                None => Fault::new(Cause::Network, "the address has no port"),
            },
        )
    }
}

pub fn without_scheme(address: &str) -> &str {
    address.strip_prefix(HTTPS).map_or(address, |rest| rest.trim_end_matches('/'))
}

pub fn host_of(address: &str) -> &str {
    let address = without_scheme(address);
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_key_file(text: &str) -> Credentials {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        Credentials::read(None, Some(file.path()))
    }

    #[test]
    fn key_is_found_however_it_was_saved() {
        let key = SecretKey::generate().unwrap().reveal();
        for saved in [
            "KEY",
            "\u{feff}KEY\r\n",
            "# the shop\n 'KEY' ",
            "{\"role\":\"clerk\",\"key\":\"KEY\"}",
            "Bearer KEY",
        ] {
            let sent = with_key_file(&saved.replace("KEY", &key)).authorization().unwrap();
            assert_eq!(sent.to_str().unwrap(), format!("Bearer {key}"), "{saved}");
        }
        for (saved, cause) in [
            (&key[..key.len() - 1], "no complete API key"),
            (&format!("{key}\n{key}"), "2 API keys"),
        ] {
            let message = with_key_file(saved).check("127.0.0.1:1").unwrap_err().message;
            assert!(message.contains(cause) && !message.contains(&key[30..40]), "{message}");
        }
    }

    #[test]
    fn key_goes_to_a_sealer_elsewhere_only_over_tls() {
        let credentials = with_key_file(&SecretKey::generate().unwrap().reveal());
        let refusal = |address| {
            credentials.url_of(address).and_then(|url| credentials.request(Method::POST, url)).err()
        };
        for (address, expected) in [
            ("127.0.0.1:1", None),
            ("http://[::1]:1/sealer", None),
            ("sealer.invalid:1", Some(Code::Denied)),
            ("http://sealer.invalid", Some(Code::Denied)),
            ("sealer.invalid", Some(Code::Usage)),
            ("localhost:1@sealer.invalid:1", Some(Code::Usage)),
            ("ftp://localhost:1", Some(Code::Usage)),
        ] {
            assert_eq!(refusal(address).map(|failure| failure.code), expected, "{address}");
        }
    }

    #[test]
    fn key_leaves_the_machine_only_over_tls() {
        let credentials = with_key_file(&SecretKey::generate().unwrap().reveal());
        for here in ["127.0.0.1:1", "[::1]:1", "localhost:1", "unix:/run/admin.sock"] {
            assert_eq!(credentials.check(here), Ok(()));
        }
        for elsewhere in ["node-1.invalid:7700", "192.0.2.1:7700", "https://localhost:1"] {
            assert_eq!(credentials.check(elsewhere).unwrap_err().code, Code::Denied);
        }
    }
}
