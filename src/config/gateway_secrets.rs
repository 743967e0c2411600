//! Loader for the files of payment gateways: their secrets, and the CAs of their APIs.

use std::collections::BTreeMap;
use std::path::Path;

use stampede_gateways::endpoint::Endpoint;
use stampede_gateways::limits::GATEWAY_SECRETS_MAX;
use stampede_gateways::{Secret, Secrets, SnapKey, StatusClient};
use stampede_input as input;
use strum::{EnumIter, IntoEnumIterator};

use crate::{GatewayApi, Gateways};

/// A file that must be the same on all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter)]
pub enum SecretFile {
    MidtransKeys,
    MidtransSnapKeys,
    XenditTokens,
    XenditApiKey,
}

impl SecretFile {
    /// The configuration key that names the file.
    pub const fn key(self) -> &'static str {
        match self {
            Self::MidtransKeys => "gateways.midtrans_keys_file",
            Self::MidtransSnapKeys => "gateways.midtrans_snap_key_file",
            Self::XenditTokens => "gateways.xendit_tokens_file",
            Self::XenditApiKey => "gateways.xendit_api_key_file",
        }
    }

    pub const fn gateway(self) -> &'static str {
        match self {
            Self::MidtransKeys | Self::MidtransSnapKeys => "Midtrans",
            Self::XenditTokens | Self::XenditApiKey => "Xendit",
        }
    }

    pub fn path(self, gateways: &Gateways) -> Option<&Path> {
        match self {
            Self::MidtransKeys => gateways.midtrans_keys_file.as_deref(),
            Self::MidtransSnapKeys => gateways.midtrans_snap_key_file.as_deref(),
            Self::XenditTokens => gateways.xendit_tokens_file.as_deref(),
            Self::XenditApiKey => gateways.xendit_api_key_file.as_deref(),
        }
    }
}

/// A hash of each secret. It would confirm a guess, so it never leaves the process.
pub type Digests = BTreeMap<SecretFile, Vec<blake3::Hash>>;

/// Hashes the secrets, without checking them. Call it before loading them: a file that changes in
/// between is then hashed again by the reload that follows.
pub fn digests(gateways: &Gateways) -> Result<Digests, String> {
    let mut digests = Digests::new();
    for file in SecretFile::iter() {
        let text = match file.path(gateways) {
            Some(path) => read_text(file.key(), path)?,
            // A node without an API key leaves refunds to others, and has a problem of its own.
            None if file == SecretFile::XenditApiKey => continue,
            None => String::new(),
        };
        let hashes = if file == SecretFile::MidtransSnapKeys {
            let pem = input::pem::tidy(&text).replace(char::is_whitespace, "");
            let bodies = pem.split("-----").skip(2).step_by(4);
            bodies.map(|body| blake3::hash(body.as_bytes())).collect()
        } else {
            input::content_lines(&text).map(|line| blake3::hash(line.as_bytes())).collect()
        };
        digests.insert(file, hashes);
    }
    Ok(digests)
}

/// # Errors
/// The error names the key and the file, but never shows the file's contents.
pub fn read(gateways: &Gateways) -> Result<Secrets, String> {
    let read_optional = |file: SecretFile| {
        file.path(gateways).map_or(Ok(Vec::new()), |path| read_file(file.key(), path))
    };
    let midtrans = read_optional(SecretFile::MidtransKeys)?;
    if !gateways.midtrans_api().is_set() && !midtrans.iter().all(Secret::is_midtrans_sandbox_key) {
        return Err("gateways.midtrans_keys_file has a production key, but nothing confirms its \
                    notifications: set gateways.midtrans_status_url = \"https://api.midtrans.com\". \
                    Only a test key that starts with SB- works without it"
            .to_owned());
    }
    Ok(Secrets { midtrans, xendit: read_optional(SecretFile::XenditTokens)? })
}

/// Builds the client of Midtrans' status check, if one is configured. It sends nothing yet.
///
/// # Errors
/// There is no usable CA.
pub fn midtrans_status(gateways: &Gateways) -> Result<Option<StatusClient>, String> {
    Ok(endpoint(gateways.midtrans_api())?.map(|endpoint| StatusClient { endpoint }))
}

/// Builds the client of a gateway's API, if one is configured.
pub fn endpoint(api: GatewayApi<'_>) -> Result<Option<Endpoint>, String> {
    let GatewayApi {
        url: (url_key, url), address: (_, address), ca_file: (ca_key, ca_file), ..
    } = api;
    if url.is_empty() {
        return Ok((!address.is_empty()).then(|| Endpoint::through_proxy(address)));
    }
    let Some(path) = ca_file else {
        let no_cas = |why| format!("{url_key}: cannot use the system's CA certificates: {why}");
        return Endpoint::over_https(url, None).map(Some).map_err(no_cas);
    };
    let unusable =
        |why: &dyn std::fmt::Display| format!("{ca_key}: cannot use {}: {why}", path.display());
    let text = input::read_file(path).map_err(|error| unusable(&error))?;
    let pem = input::pem::tidy_certificates(&text)
        .map_err(|problem| unusable(&format_args!("it {problem}")))?;
    Endpoint::over_https(url, Some(pem.as_bytes())).map(Some).map_err(|why| unusable(&why))
}

/// Reads Xendit's API key. The file holds exactly one key even during a rotation, because Xendit
/// accepts the old and the new key at the same time.
pub fn xendit_api_key(gateways: &Gateways) -> Result<Option<Secret>, String> {
    let (key, Some(path)) = gateways.xendit_api().key_file else { return Ok(None) };
    match input::content_lines(&read_text(key, path)?).collect::<Vec<_>>()[..] {
        [secret] => Ok(Some(Secret::new(secret))),
        ref lines => {
            Err(format!("{key}: {} must contain 1 secret, but has {}", path.display(), lines.len()))
        }
    }
}

pub fn snap_keys(gateways: &Gateways) -> Result<Vec<SnapKey>, String> {
    let (key, Some(path)) = ("gateways.midtrans_snap_key_file", &gateways.midtrans_snap_key_file)
    else {
        return Ok(Vec::new());
    };
    SnapKey::from_pem(&input::pem::tidy(&read_text(key, path)?))
        .map_err(|why| format!("{key}: cannot use {}: {why}", path.display()))
}

fn read_text(key: &str, path: &Path) -> Result<String, String> {
    input::read_file(path)
        .map_err(|error| format!("{key}: cannot read {}: {error}", path.display()))
}

fn read_file(key: &str, path: &Path) -> Result<Vec<Secret>, String> {
    let shown = path.display();
    let text = read_text(key, path)?;
    let secrets: Vec<Secret> = input::content_lines(&text).map(Secret::new).collect();
    if secrets.is_empty() || secrets.len() > GATEWAY_SECRETS_MAX {
        let count = secrets.len();
        return Err(format!(
            "{key}: {shown} must contain 1 to {GATEWAY_SECRETS_MAX} secrets, one per line, but \
             has {count}"
        ));
    }
    Ok(secrets)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn none() -> Gateways {
        Gateways {
            midtrans_keys_file: None,
            midtrans_status_url: String::new(),
            midtrans_ca_file: None,
            midtrans_status_address: String::new(),
            midtrans_fee_max_idr: 0,
            midtrans_polls_per_second: 0,
            midtrans_snap_key_file: None,
            xendit_tokens_file: None,
            xendit_api_url: String::new(),
            xendit_api_key_file: None,
            xendit_ca_file: None,
            xendit_api_address: String::new(),
            tls: true,
            tls_dir: None,
        }
    }

    fn read_text(text: &str) -> Result<Secrets, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        std::fs::write(&path, text).unwrap();
        let midtrans_status_address = "127.0.0.1:1".to_owned();
        read(&Gateways { midtrans_keys_file: Some(path), midtrans_status_address, ..none() })
    }

    #[test]
    fn only_a_sandbox_key_works_without_the_status_api() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        let gateways = Gateways { midtrans_keys_file: Some(path.clone()), ..none() };

        std::fs::write(&path, "SB-Mid-server-1").unwrap();
        assert_eq!(read(&gateways).unwrap().midtrans.len(), 1);

        std::fs::write(&path, "SB-Mid-server-1\nMid-server-2").unwrap();
        let error = read(&gateways).unwrap_err();
        assert!(error.contains("midtrans_status_url") && !error.contains("server-2"), "{error}");
    }

    #[test]
    fn reads_one_or_two_secrets_and_skips_comments() {
        assert_eq!(read_text("# since May\n one \n\n").unwrap().midtrans.len(), 1);
        assert_eq!(read_text("one\ntwo").unwrap().midtrans.len(), 2);
        assert_eq!(
            read_text("\u{feff}# saved on Windows\r\none\r\ntwo\r\n").unwrap().midtrans.len(),
            2
        );
        assert!(read(&none()).unwrap().is_empty());
    }

    #[test]
    fn digests_ignore_comments_and_line_breaks() {
        let directory = tempfile::tempdir().unwrap();
        let of = |token: &str, key: &str| {
            let tokens = directory.path().join("tokens");
            let snap = directory.path().join("snap");
            let pem = format!("-----BEGIN PUBLIC KEY-----\n{key}\n-----END PUBLIC KEY-----\n");
            std::fs::write(&tokens, token).unwrap();
            std::fs::write(&snap, pem).unwrap();

            let xendit_tokens_file = Some(tokens);
            digests(&Gateways { xendit_tokens_file, midtrans_snap_key_file: Some(snap), ..none() })
        };
        assert_eq!(of("one", "AAAABBBB"), of("# since May\r\n one \r\n", "AAAA\r\nBBBB"));
        assert_ne!(of("one", "AAAABBBB"), of("two", "AAAABBBB"));
        assert_ne!(of("one", "AAAABBBB"), of("one", "AAAACCCC"));
    }

    #[test]
    fn xendit_has_exactly_one_api_key() {
        let directory = tempfile::tempdir().unwrap();
        let gateways =
            Gateways { xendit_api_key_file: Some(directory.path().join("key")), ..none() };
        for (text, is_valid) in [("# live\nhush\n", true), ("", false), ("hush\nhush2", false)] {
            std::fs::write(directory.path().join("key"), text).unwrap();
            let read = xendit_api_key(&gateways);
            assert!(
                matches!(read, Ok(Some(_))) == is_valid && !format!("{read:?}").contains("hush"),
                "{read:?}"
            );
        }
    }

    #[test]
    fn wrong_secret_count_is_rejected_without_leaking_contents() {
        for text in ["", "# nothing", "hush\nhush2\nhush3"] {
            let error = read_text(text).unwrap_err();
            assert!(
                error.starts_with("gateways.midtrans_keys_file") && error.contains("1 to 2"),
                "{error}"
            );
            assert!(!error.contains("hush"), "{error}");
        }
        let missing = Gateways { xendit_tokens_file: Some("/nowhere/tokens".into()), ..none() };
        assert!(read(&missing).unwrap_err().contains("/nowhere/tokens"));
    }
}
