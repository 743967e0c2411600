//! A node's certificates, and the rustls configurations made from them. They can be replaced while
//! the node runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, ServerConfig};
use stampede_domain::access::PublicKeyHash;

use super::certificate::{Certificate, Holder};
use super::check::{Findings, any_host, first_host, handshake, hosts_of};
use super::diagnosis::{self, Purpose};
use super::key_pair::{self, KeyPair};
use super::verifier::{Authorities, Clients, Servers, provider};

pub(super) const HTTP2: &[u8] = b"h2";
const HTTP1: &[u8] = b"http/1.1";
/// The end of the error message for a certificate whose key the cluster refuses.
pub const KEY_REFUSED: &str = "belonged to a removed node, or was revoked";

/// Stages through which a running cluster moves to TLS. Nodes in adjacent stages can work together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsMode {
    /// The node accepts TLS and plaintext, and calls its peers in plaintext.
    Accept,
    /// The node accepts TLS and plaintext, and calls its peers with TLS.
    Prefer,
    Require,
}

/// The kind of port, which decides the protocol and whether a client needs a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    Peer,
    /// The client and admin ports, where an API key can stand in for a certificate.
    Grpc,
    Http,
}

/// The period in which a certificate is valid, in Unix seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Validity {
    pub not_before: u64,
    pub not_after: u64,
}

/// Installs our cryptography provider as the process's default, so that HTTP clients use it too.
pub fn install_provider() {
    // This fails only if a provider is already installed.
    let _ = Arc::unwrap_or_clone(provider()).install_default();
}

/// Returns the validity of the certificate that expires first.
fn first_to_expire(certificates: &[CertificateDer<'_>]) -> Validity {
    let parsed = certificates.iter().filter_map(|der| Certificate::parse(der).ok());
    let first = parsed.min_by_key(|certificate| certificate.not_after);
    first
        .map(|first| Validity { not_before: first.not_before, not_after: first.not_after })
        .unwrap_or_default()
}

/// The certificate of an HTTPS port. Such a port does not ask for client certificates.
pub struct HttpsCertificate {
    pub(super) config: Arc<ServerConfig>,
    pub validity: Validity,
    pub hosts: Vec<String>,
}

impl From<&KeyPair> for HttpsCertificate {
    fn from(pair: &KeyPair) -> Self {
        let config = pair.server(WebPkiClientVerifier::no_client_auth(), &[HTTP1]);
        Self { config, validity: first_to_expire(pair.chain()), hosts: hosts_of(pair) }
    }
}

/// One version of a node's certificate and of the CAs that it trusts.
pub struct NodeCertificates {
    /// The cluster that the node's certificate names.
    pub cluster: String,
    pub validity: Validity,
    pub ca_validity: Validity,
    pub own: Certificate,
    /// Unix seconds.
    pub(super) loaded_at: u64,
    peer: Arc<ServerConfig>,
    grpc: Arc<ServerConfig>,
    https: HttpsCertificate,
    pub(super) dial: Arc<ClientConfig>,
    pair: KeyPair,
    authorities: Arc<Authorities>,
}

impl NodeCertificates {
    /// # Errors
    /// The pair is not that of a node, or peers and clients that trust `authorities` would refuse
    /// it.
    pub fn new(pair: &KeyPair, authorities: &[CertificateDer<'static>]) -> Result<Self, String> {
        let own = pair.certificate()?;
        let identity = own.identity.clone().filter(|identity| identity.holder == Holder::Node);
        let cluster = identity
            .ok_or("tls.crt is not a node's: it needs exactly one URI name, spiffe://CLUSTER/node")?
            .cluster;
        let trusted = Authorities::new(authorities)?;
        let clients =
            |need_certificate| Arc::new(Clients { authorities: trusted.clone(), need_certificate });
        let certificates = Self {
            validity: first_to_expire(pair.chain()),
            ca_validity: first_to_expire(authorities),
            own,
            loaded_at: UnixTime::now().as_secs(),
            peer: pair.server(clients(true), &[HTTP2]),
            grpc: pair.server(clients(false), &[HTTP2, HTTP1]),
            https: pair.into(),
            dial: key_pair::client(Servers::NodeOf(trusted.clone(), cluster.clone()), Some(pair)),
            cluster,
            pair: pair.clone(),
            authorities: trusted,
        };
        let explain = |error| {
            diagnosis::explain_refusal(
                &error,
                pair.chain(),
                authorities,
                &[Purpose::Server, Purpose::Client],
            )
        };
        certificates.call_itself().map_err(explain)?;
        Ok(certificates)
    }

    /// Tests the certificates with two handshakes in memory: as a peer, with mutual verification,
    /// and as a client.
    fn call_itself(&self) -> Result<(), rustls::Error> {
        handshake(self.dial.clone(), self.peer.clone(), any_host())?;
        let client = key_pair::client(Servers::Host(self.authorities.clone()), None);
        first_host(&self.pair).map_or(Ok(()), |host| handshake(client, self.grpc.clone(), host))
    }

    /// Checks the node's certificate. `hosts` are the names at which clients call the node.
    pub fn findings(&self, hosts: &[String]) -> Findings {
        Findings::for_server(&self.pair, &self.authorities.encoded, hosts)
    }

    pub(super) fn server(&self, port: Port) -> Arc<ServerConfig> {
        match port {
            Port::Peer => self.peer.clone(),
            Port::Grpc => self.grpc.clone(),
            Port::Http => self.https.config.clone(),
        }
    }

    /// Whether a client's or a node's certificate chains to one of these CAs.
    pub fn trusts(&self, chain: &[CertificateDer<'_>]) -> bool {
        chain.split_first().is_some_and(|(own, rest)| {
            self.authorities.verify_client(own, rest, UnixTime::now()).is_ok()
        })
    }

    /// Returns the first time, at or after `since`, at which a CA or a certificate in `chain`
    /// expires. Times are Unix seconds.
    pub fn next_expiry(&self, chain: &[CertificateDer<'_>], since: u64) -> u64 {
        let chain_expiries =
            chain.iter().filter_map(|der| Some(Certificate::parse(der).ok()?.not_after));
        let expiries = chain_expiries.chain(self.authorities.parsed.iter().map(|ca| ca.not_after));
        expiries.filter(|expiry| *expiry >= since).min().unwrap_or(u64::MAX)
    }
}

/// Handle to a node's current certificates. Clones share them.
#[derive(Clone)]
pub struct Tls {
    pub mode: TlsMode,
    current: Arc<ArcSwap<NodeCertificates>>,
    /// The keys of other nodes that the cluster refuses, each with the Unix second at which this
    /// node learned of the refusal.
    refused: Arc<ArcSwap<BTreeMap<PublicKeyHash, u64>>>,
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls").field("mode", &self.mode).finish_non_exhaustive()
    }
}

impl Tls {
    #[must_use]
    pub fn new(certificates: NodeCertificates, mode: TlsMode) -> Self {
        Self {
            mode,
            current: Arc::new(ArcSwap::from_pointee(certificates)),
            refused: Arc::default(),
        }
    }

    #[must_use]
    pub fn current(&self) -> Arc<NodeCertificates> {
        self.current.load_full()
    }

    pub fn is_current(&self, certificates: &Arc<NodeCertificates>) -> bool {
        Arc::ptr_eq(&self.current.load(), certificates)
    }

    /// Uses `certificates` for all new connections.
    ///
    /// # Errors
    /// They are of another cluster, or the other nodes would refuse them.
    pub fn replace(&self, certificates: NodeCertificates) -> Result<(), String> {
        let cluster = &self.current.load().cluster;
        if certificates.cluster != *cluster {
            return Err(format!("tls.crt is of cluster {}, not {cluster}", certificates.cluster));
        }
        if self.refused_since(&certificates.own.public_key).is_some() {
            return Err(format!("tls.crt {KEY_REFUSED}: issue one with a new key"));
        }
        self.current.store(Arc::new(certificates));
        Ok(())
    }

    /// Whether this is the node's own key. A node never refuses its own key, so nodes that all
    /// start with the same refused key can still form a cluster.
    pub fn is_own(&self, public_key: &PublicKeyHash) -> bool {
        self.current.load().own.public_key == *public_key
    }

    /// Ends the connections with nodes that present one of `keys`, and opens no more to them.
    pub fn refuse(&self, keys: impl Iterator<Item = PublicKeyHash>) {
        let known = self.refused.load();
        let now = UnixTime::now().as_secs();
        let others = keys.filter(|key| !self.is_own(key));
        self.refused.store(Arc::new(
            others.map(|key| (key, known.get(&key).copied().unwrap_or(now))).collect(),
        ));
    }

    pub(super) fn refused_since(&self, public_key: &PublicKeyHash) -> Option<u64> {
        self.refused.load().get(public_key).copied()
    }
}
