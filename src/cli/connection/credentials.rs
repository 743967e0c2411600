//! Credentials of the command line, and the connections that it opens with them.

use std::net::IpAddr;
use std::path::Path;

use hyper_util::client::legacy::connect::HttpConnector;
use tokio::time::{Instant, timeout_at};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Channel, Endpoint};

use crate::limits::{CLI_CONNECT_TIMEOUT, HTTP2_KEEP_ALIVE_INTERVAL, HTTP2_KEEP_ALIVE_TIMEOUT};
use crate::operations::exit::{Code, Failure};
use crate::operations::tls_dir;
use crate::transport::peers::{Cause, Fault};
use crate::transport::security::api_key::{self, SecretKey};
use crate::transport::security::{Connector, Dialer};

const LOCAL_SOCKET: &str = "unix:";
const HTTPS: &str = "https://";

/// The default is plaintext without a key.
#[derive(Debug, Clone, Default)]
pub(crate) struct Credentials {
    dialer: Dialer,
    key: Option<SecretKey>,
    /// Reported only by a call that needs the files.
    unusable: Option<Failure>,
}

impl Credentials {
    pub(crate) fn read(tls_dir: Option<&Path>, api_key_file: Option<&Path>) -> Self {
        let read = || {
            Ok::<_, String>((
                tls_dir.map(read_dialer).transpose()?.unwrap_or_default(),
                api_key_file.map(read_key).transpose()?,
            ))
        };
        match read() {
            Ok((dialer, key)) => Self { dialer, key, unusable: None },
            Err(problem) => {
                let next = "check --tls-dir and --api-key-file, or the context in `stampede context list`";
                Self { unusable: Some(Failure::new(Code::Denied, problem, next)), ..Self::default() }
            }
        }
    }

    /// # Errors
    /// The files are unusable.
    pub(crate) fn dialer(&self) -> Result<&Dialer, Failure> {
        self.unusable.clone().map_or(Ok(&self.dialer), Err)
    }

    /// Checks that the credentials are usable, and may be sent to `address`.
    pub(crate) fn check(&self, address: &str) -> Result<(), Failure> {
        if address.starts_with(LOCAL_SOCKET) || !matches!(self.dialer()?, Dialer::Plaintext) {
            return Ok(());
        }
        let host = host_of(address);
        let is_here = host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        let message = match &self.key {
            _ if address.starts_with(HTTPS) => format!("{address} needs a CA to trust"),
            Some(_) if !is_here => format!("the API key would be sent to {address} in plaintext"),
            _ => return Ok(()),
        };
        Err(Failure::new(Code::Denied, message, "pass --tls-dir with a folder that holds the cluster's ca.crt"))
    }

    pub(crate) fn authorization(&self) -> Option<MetadataValue<Ascii>> {
        let mut value = MetadataValue::try_from(format!("Bearer {}", self.key.as_ref()?.reveal())).ok()?;
        value.set_sensitive(true);
        Some(value)
    }

    pub(crate) async fn connect(&self, address: &str, deadline: Instant) -> Result<Channel, Fault> {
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
        connected.map_err(|_| Fault::new(Cause::Timeout, "connection timed out"))?.map_err(|error| {
            match endpoint.uri().port() {
                Some(_) => Fault::of_error(&error),
                None => Fault::new(Cause::Network, "the address has no port"),
            }
        })
    }
}

pub(crate) fn without_scheme(address: &str) -> &str {
    address.strip_prefix(HTTPS).map_or(address, |rest| rest.trim_end_matches('/'))
}

pub(crate) fn host_of(address: &str) -> &str {
    let address = without_scheme(address);
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

fn read_dialer(folder: &Path) -> Result<Dialer, String> {
    let authorities = tls_dir::certificates(&folder.join(tls_dir::AUTHORITIES))?;
    let has_pair = [tls_dir::CERTIFICATE, tls_dir::KEY].iter().any(|name| folder.join(name).exists());
    let pair = has_pair.then(|| tls_dir::key_pair(folder)).transpose()?;
    Dialer::of_client(&authorities, pair.as_ref()).map_err(|problem| tls_dir::within(folder, &problem))
}

/// Finds the key among other text, so the saved output of `key create` works in any format.
fn read_key(file: &Path) -> Result<SecretKey, String> {
    let text = tls_dir::read_pem(file)?;
    let words = text
        .lines()
        .filter(|line| !line.starts_with('#'))
        .flat_map(|line| line.split(|c: char| c != '_' && !c.is_alphanumeric()));
    let mut keys: Vec<_> = words.filter(|word| word.starts_with(api_key::PREFIX)).filter_map(SecretKey::parse).collect();
    match (keys.pop(), keys.len()) {
        (Some(key), 0) => Ok(key),
        (Some(_), others) => Err(format!("{} contains {} API keys: keep one", file.display(), others + 1)),
        (None, _) => Err(format!("{} contains no complete API key, which starts with {}", file.display(), api_key::PREFIX)),
    }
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
        for saved in ["KEY", "\u{feff}KEY\r\n", "# the shop\n 'KEY' ", "{\"role\":\"clerk\",\"key\":\"KEY\"}", "Bearer KEY"] {
            let sent = with_key_file(&saved.replace("KEY", &key)).authorization().unwrap();
            assert_eq!(sent.to_str().unwrap(), format!("Bearer {key}"), "{saved}");
        }
        for (saved, cause) in [(&key[..key.len() - 1], "no complete API key"), (&format!("{key}\n{key}"), "2 API keys")] {
            let message = with_key_file(saved).check("127.0.0.1:1").unwrap_err().message;
            assert!(message.contains(cause) && !message.contains(&key[30..40]), "{message}");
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
