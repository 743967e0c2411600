//! Changes to a node after which a load balancer's present configuration no longer reaches it.
//!
//! The installer cannot see the balancer, and the node stays healthy, so it must warn beforehand.

use std::net::SocketAddr;

use stampede_base::exit::Failure;
use stampede_client::confirmation::Confirmation;
use stampede_config::{Config, Gateways, Sources};
use stampede_net::security::{Certificate, read_certificates};

use super::bundle::Bundle;
use super::report::Report;
use crate::generate::folder::SHARED;

/// The name that a balancer expects in a node's certificate, unless it is given another.
const TLS_NAME: &str = "localhost";

/// Describes each way in which the new files cut callers off from the machine's node.
pub(super) fn cuts(bundle: &Bundle, report: &Report) -> Vec<String> {
    let after = bundle.text("etc/shared.toml");
    let mut cuts = report.text(SHARED).map_or_else(Vec::new, |before| between_files(before, after));

    let before = report.text("tls/tls.crt").and_then(own_certificate);
    if let Some((old, new)) = before.zip(own_certificate(bundle.text("etc/tls/tls.crt"))) {
        if has_tls_name(&old) && !has_tls_name(&new) {
            cuts.push(format!("the certificate loses the name {TLS_NAME}"));
        }
        if old.issuer != new.issuer {
            cuts.push(
                "the certificate is from another CA, unless the balancer trusts it".to_owned(),
            );
        }
    }
    cuts
}

/// Asks for the cluster's name before such a change.
pub(super) fn confirm(confirmation: &Confirmation, cluster_name: &str) -> Result<(), Failure> {
    confirmation.require_for("interrupts the calls through a load balancer", cluster_name)
}

/// Compares two texts of the shared configuration. A change that cannot be read may do harm.
fn between_files(old: &str, new: &str) -> Vec<String> {
    if old == new {
        return Vec::new();
    }

    match parse(old).zip(parse(new)) {
        Some((old, new)) => between(&old, &new),
        None => vec![format!("the ports may change, because {SHARED} could not be compared")],
    }
}

fn parse(shared: &str) -> Option<Config> {
    let file = tempfile::NamedTempFile::new().ok()?;
    std::fs::write(&file, shared).ok()?;

    let sources = Sources { files: vec![file.path().to_owned()], ..Sources::default() };
    Some(stampede_config::load(&sources).ok()?.config)
}

fn own_certificate(pem: &str) -> Option<Certificate> {
    let chain = read_certificates(pem).ok()?;
    chain.iter().flat_map(|der| Certificate::parse(der)).find(|certificate| !certificate.is_ca)
}

fn has_tls_name(certificate: &Certificate) -> bool {
    certificate.hosts.iter().any(|host| host == TLS_NAME)
}

/// How a port is protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protection {
    Plaintext,
    /// The node's certificate, and plaintext is accepted too.
    Either,
    NodeCertificate,
    OwnCertificate,
}

impl Protection {
    fn of_node(config: &Config) -> Self {
        match config.security.tls_dir {
            None => Self::Plaintext,
            Some(_) if config.security.requires_tls() => Self::NodeCertificate,
            Some(_) => Self::Either,
        }
    }

    fn of_webhook_port(config: &Config) -> Self {
        match config.gateways.tls_dir {
            Some(_) => Self::OwnCertificate,
            None if config.gateways.tls => Self::of_node(config),
            None => Self::Plaintext,
        }
    }

    /// Whether the port serves a balancer that was configured for `earlier`. A balancer uses TLS
    /// wherever it can.
    fn serves(self, earlier: Self) -> bool {
        match earlier {
            Self::Plaintext => matches!(self, Self::Plaintext | Self::Either),
            Self::Either | Self::NodeCertificate => {
                matches!(self, Self::Either | Self::NodeCertificate)
            }
            Self::OwnCertificate => self == Self::OwnCertificate,
        }
    }
}

fn between(old: &Config, new: &Config) -> Vec<String> {
    let [old_gateways, new_gateways] = [old, new].map(|config| notifying(&config.gateways));
    let mut cuts = Vec::new();

    let mut ports = vec![
        ("client", old.listen.client, new.listen.client),
        ("admin", old.listen.admin, new.listen.admin),
    ];
    let mut protections = vec![("client and admin ports", [old, new].map(Protection::of_node))];
    if !old_gateways.is_empty() {
        ports.push(("webhook", old.listen.webhook, new.listen.webhook));
        protections.push(("webhook port", [old, new].map(Protection::of_webhook_port)));
    }

    for (name, from, to) in ports {
        if !covers(to, from) {
            cuts.push(format!("the {name} port moves from {from} to {to}"));
        }
    }
    for (name, [earlier, later]) in protections {
        if !later.serves(earlier) {
            cuts.push(format!("TLS changes on the {name}"));
        }
    }
    for gateway in old_gateways.iter().filter(|gateway| !new_gateways.contains(gateway)) {
        cuts.push(format!("the webhook port stops taking the notifications of {gateway}"));
    }
    cuts
}

/// Whether a listener at `new` gets the connections that one at `old` got.
fn covers(new: SocketAddr, old: SocketAddr) -> bool {
    let has_every_address = new.ip().is_unspecified() && (new.is_ipv6() || old.is_ipv4());
    new.port() == old.port() && (new.ip() == old.ip() || has_every_address)
}

fn notifying(gateways: &Gateways) -> Vec<&'static str> {
    let secrets = [
        ("Midtrans", &gateways.midtrans_keys_file),
        ("Midtrans SNAP", &gateways.midtrans_snap_key_file),
        ("Xendit", &gateways.xendit_tokens_file),
    ];
    secrets.into_iter().filter(|(_, file)| file.is_some()).map(|(name, _)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const XENDIT: &str = "gateways.xendit_tokens_file = 'tokens'";

    fn cuts_between(old: &[&str], new: &[&str]) -> String {
        let [old, new] = [old, new].map(|lines| {
            let common =
                "node.data_dir = 'data'\nserials.key_file = 'key'\nsecurity.tls_dir = 'tls'";
            parse(&format!("{common}\n{}", lines.join("\n"))).unwrap()
        });
        between(&old, &new).join("; ")
    }

    #[test]
    fn change_that_a_balancer_would_notice_is_named() {
        let cases: [(&[&str], &[&str], &str); 6] = [
            (&[XENDIT, "gateways.tls = false"], &[XENDIT], "TLS changes on the webhook port"),
            (&[XENDIT], &[XENDIT, "gateways.tls = false"], "TLS changes on the webhook port"),
            (&[XENDIT], &[XENDIT, "gateways.tls_dir = 'own'"], "TLS changes on the webhook port"),
            (&[XENDIT], &[XENDIT, "listen.webhook = '0.0.0.0:1'"], "the webhook port moves"),
            (&[XENDIT], &[], "the notifications of Xendit"),
            (
                &["listen.admin = '0.0.0.0:1'"],
                &["listen.admin = '127.0.0.1:1'"],
                "admin port moves",
            ),
        ];
        for (old, new, expected) in cases {
            let found = cuts_between(old, new);
            assert!(found.contains(expected), "{old:?} to {new:?}: {found}");
        }
    }

    #[test]
    fn harmless_change_is_not() {
        let cases: [(&[&str], &[&str]); 5] = [
            (&[XENDIT], &[XENDIT, "gateways.tls = true", "log.level = 'debug'"]),
            (&[], &[XENDIT, "gateways.tls = false"]),
            (&["security.tls = 'prefer'"], &[]),
            (&["listen.admin = '127.0.0.1:1'"], &["listen.admin = '[::]:1'"]),
            (&[], &["listen.metrics = '0.0.0.0:1'"]),
        ];
        for (old, new) in cases {
            assert_eq!(cuts_between(old, new), "", "{old:?} to {new:?}");
        }
    }

    #[test]
    fn change_that_cannot_be_compared_needs_confirmation() {
        assert_eq!(between_files("[cluster", "").len(), 1);
        assert!(between_files("[cluster", "[cluster").is_empty());
    }
}
