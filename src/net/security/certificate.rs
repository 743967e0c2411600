//! Identity in a certificate: one URI among its alternative names, in the form of a SPIFFE ID.
//!
//! ```text
//! spiffe://CLUSTER/node        a member of the cluster
//! spiffe://CLUSTER/ROLE/NAME   a client
//! ```
//! Any CA can issue such a name. A node trusts only the cluster that its own certificate names, so
//! several clusters can share a CA.

use std::fmt;
use std::net::IpAddr;

use stampede_domain::access::PublicKeyHash;
use stampede_domain::{Caller, Credential, Role};
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

const SCHEME: &str = "spiffe://";
const NODE: &str = "node";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    Node,
    Client(Caller),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub cluster: String,
    pub holder: Holder,
}

impl Identity {
    fn parse(uri: &str) -> Option<Self> {
        let (cluster, path) = uri.strip_prefix(SCHEME)?.split_once('/')?;
        let holder = match path.split_once('/') {
            None if path == NODE => Holder::Node,
            None => return None,
            Some((role, name)) => Holder::Client(
                Caller::new(Role::named(role).ok()?, name, Credential::Certificate).ok()?,
            ),
        };
        // Allow only plain characters, because the cluster's name appears in log lines and errors.
        let is_plain = !cluster.is_empty()
            && cluster.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
        is_plain.then(|| Self { cluster: cluster.to_owned(), holder })
    }
}

/// The URI.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.holder {
            Holder::Node => write!(f, "{SCHEME}{}/{NODE}", self.cluster),
            Holder::Client(caller) => {
                write!(f, "{SCHEME}{}/{}/{}", self.cluster, caller.role.name(), caller.name())
            }
        }
    }
}

/// The contents of a certificate. Parsing does not verify them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// `None` unless the certificate has exactly one SPIFFE ID, and that ID is valid.
    pub identity: Option<Identity>,
    pub subject: String,
    pub issuer: String,
    /// The URIs among the alternative names. `hosts` has the DNS names and IP addresses.
    pub uris: Vec<String>,
    pub hosts: Vec<String>,
    pub is_ca: bool,
    /// Unix seconds.
    pub not_before: u64,
    pub not_after: u64,
    pub public_key: PublicKeyHash,
}

impl Certificate {
    /// # Errors
    /// `der` is not an X.509 certificate.
    pub fn parse(der: &[u8]) -> Result<Self, String> {
        let (_, parsed) = X509Certificate::from_der(der)
            .map_err(|error| format!("is not an X.509 certificate: {error}"))?;
        let names = parsed
            .subject_alternative_name()
            .map_err(|error| format!("has invalid alternative names: {error}"))?;
        let mut uris = Vec::new();
        let mut hosts = Vec::new();
        for name in names.iter().flat_map(|names| &names.value.general_names) {
            match *name {
                GeneralName::URI(uri) => uris.push(uri.to_owned()),
                GeneralName::DNSName(host) => hosts.push(host.to_owned()),
                GeneralName::IPAddress(bytes) => {
                    let address = <[u8; 4]>::try_from(bytes)
                        .map(IpAddr::from)
                        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
                    hosts.extend(address.map(|address| address.to_string()));
                }
                _ => {}
            }
        }
        let mut ids = uris.iter().filter(|uri| uri.starts_with(SCHEME));
        let only_id = ids.next().filter(|_| ids.next().is_none());
        let seconds =
            |time: x509_parser::time::ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0);
        Ok(Self {
            identity: only_id.and_then(|uri| Identity::parse(uri)),
            subject: parsed.subject().to_string(),
            issuer: parsed.issuer().to_string(),
            is_ca: parsed.is_ca(),
            not_before: seconds(parsed.validity().not_before),
            not_after: seconds(parsed.validity().not_after),
            public_key: *blake3::hash(parsed.public_key().raw).as_bytes(),
            uris,
            hosts,
        })
    }

    /// `now` is in Unix seconds. The validity period includes both of its ends.
    pub(crate) fn is_valid_at(&self, now: u64) -> bool {
        (self.not_before..=self.not_after).contains(&now)
    }

    /// Returns the holder, if the certificate is of `cluster`.
    ///
    /// # Errors
    /// Says what the certificate names instead.
    pub(crate) fn holder_in(&self, cluster: &str) -> Result<Holder, String> {
        match &self.identity {
            Some(identity) if identity.cluster == cluster => Ok(identity.holder),
            Some(identity) => {
                Err(format!("the certificate is of cluster {}, not {cluster}", identity.cluster))
            }
            None => Err(format!(
                "the certificate has no identity: it needs exactly one URI name such as \
                 {SCHEME}{cluster}/ROLE/NAME"
            )),
        }
    }

    /// # Errors
    /// The certificate is not that of a node of `cluster`.
    pub(crate) fn check_node_of(&self, cluster: &str) -> Result<(), String> {
        match self.holder_in(cluster)? {
            Holder::Node => Ok(()),
            Holder::Client(caller) => {
                Err(format!("the certificate is that of a client, {caller}, not of a node"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_two_forms_are_identities() {
        for uri in ["spiffe://prod/node", "spiffe://stamps.example/portal/shop-1"] {
            assert_eq!(
                Identity::parse(uri).map(|identity| identity.to_string()).as_deref(),
                Some(uri)
            );
        }
        let others = [
            "prod/node/1",
            "prod/admin",
            "prod/admin/",
            "prod/root/a",
            "prod/admin/a/b",
            "/node",
            "a\nb/node",
            "prod/portal/a.b",
        ];
        for other in others {
            assert_eq!(Identity::parse(&format!("spiffe://{other}")), None, "{other}");
        }
    }
}
