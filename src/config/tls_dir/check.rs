//! Check of a TLS folder for each of its uses. A node, `config validate` and `cert inspect` all
//! load a folder through these functions.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use stampede_input::pem;
use stampede_net::security::{Findings, KeyPair, NodeCertificates};

use crate::tls_dir::{self, AUTHORITIES, CERTIFICATE, KEY, client};

/// A key counts as exposed only if all users can read it. Group access is normal, because
/// Kubernetes shares a secret through its group.
const READ_BY_OTHERS: u32 = 0o004;

/// Loads and checks a node's folder. `hosts` are the names by which clients call the node.
pub fn node(folder: &Path, hosts: &[String]) -> Result<(NodeCertificates, Findings), String> {
    let certificates = tls_dir::of_node(folder)?;
    let findings = complete(folder, Ok(certificates.findings(hosts)))?;
    Ok((certificates, findings))
}

pub fn https(folder: &Path) -> Result<(KeyPair, Findings), String> {
    let pair = tls_dir::key_pair(folder)?;
    let findings = complete(folder, Findings::for_https(&pair))?;
    Ok((pair, findings))
}

pub fn client(folder: &Path) -> Result<Findings, String> {
    let pair = client::read_pair(folder)?;
    let authorities = tls_dir::certificates(&folder.join(AUTHORITIES))?;
    complete(folder, Findings::for_client(pair.as_ref(), &authorities))
}

/// Adds warnings about the files themselves, such as a key that every user can read. If `checked`
/// is an error, adds the folder's path to its message.
fn complete(folder: &Path, checked: Result<Findings, String>) -> Result<Findings, String> {
    let mut findings = checked.map_err(|problem| tls_dir::within(folder, &problem))?;
    if folder.join(KEY).metadata().is_ok_and(|stat| stat.permissions().mode() & READ_BY_OTHERS != 0)
    {
        let next = "run `chmod o-r` on it, or give its Kubernetes secret the defaultMode 0440";
        findings.warnings.push(format!("{KEY} can be read by every user of the machine: {next}"));
    }
    for file in [AUTHORITIES, CERTIFICATE] {
        let text = tls_dir::read_pem(&folder.join(file)).unwrap_or_default();
        let ignored = pem::labels(&text).filter(|label| *label != "CERTIFICATE");
        findings.warnings.extend(
            ignored.map(|label| {
                format!("{file} contains a block {label:?}, which has no effect there")
            }),
        );
    }
    Ok(findings.map(|problem| tls_dir::within(folder, problem)))
}
