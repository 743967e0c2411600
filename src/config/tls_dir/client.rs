//! Credentials of a client: its `--tls-dir` and its `--api-key-file`.

use std::net::IpAddr;
use std::path::Path;

use stampede_net::security::api_key::{self, SecretKey};
use stampede_net::security::{Dialer, KeyPair};

use crate::tls_dir::{self, AUTHORITIES, CERTIFICATE, KEY};

/// Whether traffic to this host stays on the machine, so that a key may be sent in plaintext.
pub fn is_loopback(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']);
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Returns a dialer that presents the folder's certificate, if it has one.
pub fn read_dialer(folder: &Path) -> Result<Dialer, String> {
    dialer(folder, read_pair(folder)?.as_ref())
}

pub fn read_pair(folder: &Path) -> Result<Option<KeyPair>, String> {
    let has_pair = [CERTIFICATE, KEY].iter().any(|name| folder.join(name).exists());
    has_pair.then(|| tls_dir::key_pair(folder)).transpose()
}

/// Returns a dialer that trusts the folder's CAs, and presents `pair`.
pub fn dialer(folder: &Path, pair: Option<&KeyPair>) -> Result<Dialer, String> {
    let authorities = tls_dir::certificates(&folder.join(AUTHORITIES))?;
    Dialer::of_client(&authorities, pair).map_err(|problem| tls_dir::within(folder, &problem))
}

/// Finds the key among other text, so the saved output of `key create` works in any format.
pub fn read_key(file: &Path) -> Result<SecretKey, String> {
    let text = tls_dir::read_pem(file)?;
    let words = text
        .lines()
        .filter(|line| !line.starts_with('#'))
        .flat_map(|line| line.split(|c: char| c != '_' && !c.is_alphanumeric()));
    let mut keys: Vec<_> = words
        .filter(|word| word.starts_with(api_key::PREFIX))
        .filter_map(SecretKey::parse)
        .collect();
    match (keys.pop(), keys.len()) {
        (Some(key), 0) => Ok(key),
        (Some(_), others) => {
            Err(format!("{} contains {} API keys: keep one", file.display(), others + 1))
        }
        (None, _) => Err(format!(
            "{} contains no complete API key, which starts with {}",
            file.display(),
            api_key::PREFIX
        )),
    }
}
