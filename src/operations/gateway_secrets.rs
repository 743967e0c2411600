//! Loader for the files of payment gateways: their secrets, and the CAs of Midtrans' status API.

use std::path::Path;

use super::config::Gateways;
use crate::input;
use crate::limits::GATEWAY_SECRETS_MAX;
use crate::transport::gateways::{Secret, Secrets, StatusClient};

/// # Errors
/// The error names the key and the file, but never shows the file's contents.
pub fn read(gateways: &Gateways) -> Result<Secrets, String> {
    let of = |key, file: &Option<_>| file.as_deref().map_or(Ok(Vec::new()), |path| read_file(key, path));
    Ok(Secrets {
        midtrans: of("gateways.midtrans_keys_file", &gateways.midtrans_keys_file)?,
        xendit: of("gateways.xendit_tokens_file", &gateways.xendit_tokens_file)?,
    })
}

/// Builds the client of Midtrans' status check, if one is configured. It sends nothing yet.
///
/// # Errors
/// There is no usable CA.
pub fn midtrans_status(gateways: &Gateways) -> Result<Option<StatusClient>, String> {
    let Gateways { midtrans_status_url: url, midtrans_status_address: address, .. } = gateways;
    if url.is_empty() {
        return Ok((!address.is_empty()).then(|| StatusClient::through_proxy(address)));
    }
    let Some(path) = &gateways.midtrans_ca_file else {
        let no_cas = |why| format!("gateways.midtrans_status_url: cannot use the system's CA certificates: {why}");
        return StatusClient::over_https(url, None).map(Some).map_err(no_cas);
    };
    let unusable = |why: &dyn std::fmt::Display| format!("gateways.midtrans_ca_file: cannot use {}: {why}", path.display());
    let pem = std::fs::read(path).map_err(|error| unusable(&error))?;
    StatusClient::over_https(url, Some(&pem)).map(Some).map_err(|why| unusable(&why))
}

fn read_file(key: &str, path: &Path) -> Result<Vec<Secret>, String> {
    let shown = path.display();
    let text = input::read_file(path).map_err(|error| format!("{key}: cannot read {shown}: {error}"))?;
    let secrets: Vec<Secret> = input::content_lines(&text).map(Secret::new).collect();
    if secrets.is_empty() || secrets.len() > GATEWAY_SECRETS_MAX {
        let count = secrets.len();
        return Err(format!("{key}: {shown} must contain 1 to {GATEWAY_SECRETS_MAX} secrets, one per line, but has {count}"));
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
            xendit_tokens_file: None,
            tls: true,
            tls_dir: None,
        }
    }

    fn read_text(text: &str) -> Result<Secrets, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        std::fs::write(&path, text).unwrap();
        read(&Gateways { midtrans_keys_file: Some(path), ..none() })
    }

    #[test]
    fn reads_one_or_two_secrets_and_skips_comments() {
        assert_eq!(read_text("# since May\n one \n\n").unwrap().midtrans.len(), 1);
        assert_eq!(read_text("one\ntwo").unwrap().midtrans.len(), 2);
        assert_eq!(read_text("\u{feff}# saved on Windows\r\none\r\ntwo\r\n").unwrap().midtrans.len(), 2);
        assert!(read(&none()).unwrap().is_empty());
    }

    #[test]
    fn wrong_secret_count_is_rejected_without_leaking_contents() {
        for text in ["", "# nothing", "hush\nhush2\nhush3"] {
            let error = read_text(text).unwrap_err();
            assert!(error.starts_with("gateways.midtrans_keys_file") && error.contains("1 to 2"), "{error}");
            assert!(!error.contains("hush"), "{error}");
        }
        let missing = Gateways { xendit_tokens_file: Some("/nowhere/tokens".into()), ..none() };
        assert!(read(&missing).unwrap_err().contains("/nowhere/tokens"));
    }
}
