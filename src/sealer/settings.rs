//! Settings of a sealer, and the check that API keys cross no network in plaintext.

use std::net::SocketAddr;
use std::path::PathBuf;

use stampede_base::exit::{Code, Failure};
use stampede_config::metrics_token::MetricsToken;
use stampede_config::tls_dir::client::is_loopback;
use stampede_config::{Size, https_url};
use stampede_pdf::limits::PUBLIC_URL_CHARS_MAX;

#[derive(Debug, Clone)]
pub struct Settings {
    pub signing: PairFiles,
    pub https: Option<PairFiles>,
    /// The public URL, as normalised by [`public_url`].
    pub public_url: String,
    pub listen: SocketAddr,
    pub metrics_listen: SocketAddr,
    pub metrics_token_file: Option<PathBuf>,
    pub allows_plaintext: bool,
    pub workers: usize,
    pub file_size_max: Size,
    /// Client ports of the nodes, as `host:port`. There is at least one.
    pub servers: Vec<String>,
    pub tls_dir: Option<PathBuf>,
    pub api_key_file: Option<PathBuf>,
}

/// PEM files of a certificate chain and its key.
#[derive(Debug, Clone)]
pub struct PairFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl Settings {
    /// Returns the token that a scrape needs, if any. The rule is that of a node. A sealer has
    /// credentials if its cluster enforces roles.
    pub(super) fn metrics_token(&self) -> Option<MetricsToken> {
        let file = self.metrics_token_file.clone();
        let has_credentials = self.tls_dir.is_some() || self.api_key_file.is_some();
        let is_local = self.listen.ip().is_loopback() && self.metrics_listen.ip().is_loopback();
        let is_needed = file.is_some() || (has_credentials && !is_local);
        is_needed.then_some(MetricsToken { setting: "--metrics-token-file", file })
    }

    /// Returns a warning for each setting that sends API keys over the network in plaintext.
    ///
    /// # Errors
    /// There is such a setting, and `--allow-plaintext` was not given.
    pub(super) fn check_exposure(&self) -> Result<Vec<String>, Failure> {
        let listener = (self.https.is_none() && !self.listen.ip().is_loopback()).then(|| {
            let next = "pass --https-cert and --https-key, listen on 127.0.0.1, or add \
                        --allow-plaintext if a proxy ends TLS";
            (format!("--listen is {}", self.listen), next)
        });
        let is_remote =
            |server: &&String| !server.rsplit_once(':').is_some_and(|(host, _)| is_loopback(host));
        let server =
            self.servers.iter().find(is_remote).filter(|_| self.tls_dir.is_none()).map(|server| {
                let next = "pass --tls-dir with the cluster's ca.crt, or add --allow-plaintext \
                            and keep the network private";
                (format!("--server has {server}"), next)
            });
        let warning = |(setting, next)| {
            let message = format!(
                "{setting}, which is not a loopback address, so API keys would cross the network \
                 in plaintext"
            );
            if self.allows_plaintext {
                Ok(message)
            } else {
                Err(Failure::new(Code::Configuration, message, next))
            }
        };
        listener.into_iter().chain(server).map(warning).collect()
    }
}

/// Parses the address of the verification page as a node parses `serials.public_url`. A loopback
/// address may also use plain HTTP, for trying the sealer out.
///
/// # Errors
/// Says what is expected.
pub fn public_url(text: &str) -> Result<String, String> {
    let url = match reqwest::Url::parse(text) {
        Ok(url) if url.scheme() == "http" && url.host_str().is_some_and(is_loopback) => {
            https_url(&url.as_str().replacen("http", "https", 1))?;
            url.as_str().trim_end_matches('/').to_owned()
        }
        _ => https_url(text)?,
    };
    if url.ends_with("/verify") {
        return Err("must not end in /verify, which the sealer adds".to_owned());
    }
    if url.len() > PUBLIC_URL_CHARS_MAX {
        return Err(format!(
            "has {} characters, but the label's QR code has room for {PUBLIC_URL_CHARS_MAX}",
            url.len()
        ));
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_url_is_https_or_local_and_fits_the_label() {
        let longest = format!("https://a.example/{}", "a".repeat(PUBLIC_URL_CHARS_MAX - 18));
        for (text, expected) in [
            ("HTTPS://Meterai.Example/id/", Some("https://meterai.example/id")),
            ("http://127.0.0.1:7700/", Some("http://127.0.0.1:7700")),
            ("http://[::1]:7700", Some("http://[::1]:7700")),
            (&longest, Some(longest.as_str())),
            (&format!("{longest}a"), None),
            ("http://meterai.example", None),
            ("http://user@localhost", None),
            ("meterai.example", None),
            ("https://meterai.example/verify/", None),
            ("https://meterai.example/?a", None),
        ] {
            assert_eq!(public_url(text).ok().as_deref(), expected, "{text}");
        }
    }

    fn pair() -> PairFiles {
        PairFiles { certificate: PathBuf::new(), key: PathBuf::new() }
    }

    /// Only its metrics port is open to other machines.
    fn local() -> Settings {
        Settings {
            signing: pair(),
            https: None,
            public_url: String::new(),
            listen: ([127, 0, 0, 1], 1).into(),
            metrics_listen: ([0, 0, 0, 0], 2).into(),
            metrics_token_file: None,
            allows_plaintext: false,
            workers: 1,
            file_size_max: Size::of(1),
            servers: vec!["localhost:1".to_owned(), "[::1]:1".to_owned()],
            tls_dir: None,
            api_key_file: None,
        }
    }

    #[test]
    fn scrape_needs_a_token_if_the_sealer_has_credentials_beyond_loopback() {
        let secure = Settings { tls_dir: Some(PathBuf::new()), ..local() };
        assert!(secure.metrics_token().is_some());
        assert!(local().metrics_token().is_none());

        let on_loopback = Settings { metrics_listen: ([127, 0, 0, 1], 2).into(), ..secure };
        assert!(on_loopback.metrics_token().is_none());
    }

    #[test]
    fn plaintext_beyond_loopback_must_be_allowed() {
        let local = local();
        let open = Settings { listen: ([0, 0, 0, 0], 1).into(), ..local.clone() };
        let remote = Settings {
            servers: vec!["localhost:1".to_owned(), "node.invalid:1".to_owned()],
            ..local.clone()
        };
        for exposed in [&open, &remote] {
            assert_eq!(exposed.check_exposure().unwrap_err().code, Code::Configuration);
            assert_eq!(
                Settings { allows_plaintext: true, ..exposed.clone() }
                    .check_exposure()
                    .unwrap()
                    .len(),
                1
            );
        }
        for safe in [
            local,
            Settings { https: Some(pair()), ..open },
            Settings { tls_dir: Some(PathBuf::new()), ..remote },
        ] {
            assert_eq!(safe.check_exposure(), Ok(Vec::new()));
        }
    }
}
