//! Folder of TLS files, with the names that Kubernetes and cert-manager use.

pub mod authority;
pub mod check;
pub mod client;
pub mod files;
pub mod signing;

use std::path::Path;

use rustls::pki_types::CertificateDer;
use stampede_input as input;
use stampede_input::limits::TEXT_FILE_BYTES_MAX;
use stampede_input::pem;
use stampede_net::security::{
    Certificate, KeyPair, NodeCertificates, order_chain, read_certificates,
};

/// The trusted CAs. During a CA rotation, the file holds both the old and the new CA.
pub const AUTHORITIES: &str = "ca.crt";
/// The holder's certificate and any intermediate ones, in any order.
pub const CERTIFICATE: &str = "tls.crt";
pub const KEY: &str = "tls.key";
pub const FILES: [&str; 3] = [AUTHORITIES, CERTIFICATE, KEY];
/// Names in every node's certificate, for probes and commands on its own machine.
pub const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// # Errors
/// The file is missing, too large or not text. The error names it.
pub fn read_pem(path: &Path) -> Result<String, String> {
    let unreadable =
        |cause: &dyn std::fmt::Display| format!("cannot read {}: {cause}", path.display());
    let stat = path.metadata().map_err(|error| unreadable(&error))?;
    if !stat.is_file() || stat.len() > TEXT_FILE_BYTES_MAX {
        return Err(unreadable(&format_args!(
            "it is not a file of at most {TEXT_FILE_BYTES_MAX} bytes"
        )));
    }
    let text = input::read_file(path).map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => {
            unreadable(&"it is not in PEM format: convert DER or PKCS #12 with openssl")
        }
        _ => unreadable(&error),
    })?;
    Ok(pem::tidy(&text))
}

/// # Errors
/// The file cannot be read, or holds no certificate.
pub fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    read_certificates(&read_pem(path)?).map_err(|problem| format!("{} {problem}", path.display()))
}

/// Like [`certificates`], with the holder's own first.
pub(crate) fn chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all = certificates(path)?;
    let own = all
        .iter()
        .position(|der| Certificate::parse(der).is_ok_and(|certificate| !certificate.is_ca));
    Ok(order_chain(all, own.unwrap_or(0)))
}

/// # Errors
/// A file cannot be read, or the two are no valid pair.
pub fn key_pair(folder: &Path) -> Result<KeyPair, String> {
    let certificate = read_pem(&folder.join(CERTIFICATE))?;
    let key = read_pem(&folder.join(KEY))?;
    KeyPair::from_pem(&certificate, &key).map_err(|problem| within(folder, &problem))
}

/// # Errors
/// The folder is not that of a node, or its files do not belong together.
pub fn of_node(folder: &Path) -> Result<NodeCertificates, String> {
    let pair = key_pair(folder)?;
    let authorities = certificates(&folder.join(AUTHORITIES))?;
    NodeCertificates::new(&pair, &authorities).map_err(|problem| within(folder, &problem))
}

/// Adds the folder to a problem that names only its file.
#[must_use]
pub fn within(folder: &Path, problem: &str) -> String {
    format!("in {}, {problem}", folder.display())
}
