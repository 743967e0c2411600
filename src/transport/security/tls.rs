//! A node's certificates, and the rustls configurations made from them. They can be replaced while
//! the node runs.

use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme};

use super::certificate::{Certificate, Holder};

pub(super) const HTTP2: &[u8] = b"h2";
const HTTP1: &[u8] = b"http/1.1";

/// Stages through which a running cluster moves to TLS. Neighbouring ones work together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsMode {
    /// Accepts both, and calls its peers in plaintext.
    Accept,
    /// Accepts both, and calls its peers with TLS.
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

#[expect(deprecated, reason = "ring has no post-quantum key exchange; the threat model says so")]
pub(super) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// Makes HTTP clients use the same cryptography.
pub(crate) fn install_provider() {
    // This fails only if a provider is already installed.
    let _ = Arc::unwrap_or_clone(provider()).install_default();
}

/// Reads every certificate of a PEM file.
///
/// # Errors
/// There is none, or one is incomplete. The text continues a sentence about the file.
pub fn read_certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    // The parser's own errors quote the file, which may hold a key.
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let certificates = certificates.map_err(|_| "is incomplete, or is not in PEM format")?;
    certificates.iter().try_for_each(|der| Certificate::parse(der).map(drop))?;
    if certificates.is_empty() { Err("contains no certificate in PEM format".to_owned()) } else { Ok(certificates) }
}

/// Returns the validity of the certificate that expires first.
fn first_to_expire(certificates: &[CertificateDer<'_>]) -> Validity {
    let parsed = certificates.iter().filter_map(|der| Certificate::parse(der).ok());
    let first = parsed.min_by_key(|certificate| certificate.not_after);
    first.map(|first| Validity { not_before: first.not_before, not_after: first.not_after }).unwrap_or_default()
}

pub(super) fn roots_of(authorities: &[CertificateDer<'static>]) -> Result<Arc<RootCertStore>, String> {
    let mut roots = RootCertStore::empty();
    authorities.iter().try_for_each(|der| roots.add(der.clone())).map_err(|error| format!("ca.crt is unusable: {error}"))?;
    Ok(Arc::new(roots))
}

/// Checks that nodes with these CAs accept a client's certificate chain.
///
/// # Errors
/// Says why they do not.
pub fn trusts(authorities: &[CertificateDer<'static>], chain: &[CertificateDer<'_>]) -> Result<(), String> {
    let verifier = WebPkiClientVerifier::builder_with_provider(roots_of(authorities)?, provider()).build();
    let (verifier, (own, rest)) =
        (verifier.map_err(|error| error.to_string())?, chain.split_first().ok_or("tls.crt is empty")?);
    let verified = verifier.verify_client_cert(own, rest, UnixTime::now());
    verified.map(drop).map_err(|error| format!("the CAs in ca.crt do not accept tls.crt for a client: {error}"))
}

/// A certificate chain, and the private key of its first certificate.
#[derive(Clone)]
pub struct KeyPair(Arc<CertifiedKey>);

impl KeyPair {
    /// Takes the contents of `tls.crt` and `tls.key`.
    ///
    /// # Errors
    /// A file is invalid, the two do not belong together, or the certificate is not valid now.
    pub fn from_pem(certificate: &str, key: &str) -> Result<Self, String> {
        let chain = read_certificates(certificate).map_err(|problem| format!("tls.crt {problem}"))?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes());
        let key = key.map_err(|_| "tls.key contains no complete, unencrypted private key in PEM format")?;
        let pair = CertifiedKey::from_der(chain, key, &provider()).map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => "tls.key is not the key of tls.crt".to_owned(),
            error => format!("tls.key is unusable: {error}"),
        })?;
        let pair = Self(Arc::new(pair));
        let (Certificate { not_before, not_after, .. }, now) = (pair.certificate()?, UnixTime::now().as_secs());
        if now > not_after {
            return Err(format!("tls.crt expired {} s ago", now - not_after));
        }
        if now < not_before {
            return Err(format!("tls.crt becomes valid only in {} s: check this machine's clock", not_before - now));
        }
        Ok(pair)
    }

    /// # Errors
    /// Never for a pair that [`Self::from_pem`] returned.
    pub fn certificate(&self) -> Result<Certificate, String> {
        Certificate::parse(&self.0.cert[0])
    }

    pub(super) fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(self.0.clone().into())
    }

    fn server(&self, clients: Arc<dyn ClientCertVerifier>, protocols: &[&[u8]]) -> Arc<ServerConfig> {
        let builder = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let builder = builder.expect("ring supports the default versions").with_client_cert_verifier(clients);
        let mut config = builder.with_cert_resolver(self.resolver());
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        // A resumed session would skip the check of a certificate that has expired meanwhile.
        (config.session_storage, config.send_tls13_tickets) = (Arc::new(NoServerSessionStorage {}), 0);
        Arc::new(config)
    }
}

/// The certificate of an HTTPS port, which asks clients for none.
pub struct HttpsCertificate {
    pub(super) config: Arc<ServerConfig>,
    pub validity: Validity,
}

impl From<&KeyPair> for HttpsCertificate {
    fn from(pair: &KeyPair) -> Self {
        Self { config: pair.server(WebPkiClientVerifier::no_client_auth(), &[HTTP1]), validity: first_to_expire(&pair.0.cert) }
    }
}

/// One version of a node's certificate and of the CAs that it trusts.
pub struct NodeCertificates {
    /// The cluster that the node's certificate names.
    pub cluster: String,
    pub validity: Validity,
    pub ca_validity: Validity,
    /// Unix seconds.
    pub(super) loaded_at: u64,
    peer: Arc<ServerConfig>,
    grpc: Arc<ServerConfig>,
    https: HttpsCertificate,
    pub(super) dial: Arc<ClientConfig>,
    clients: Arc<dyn ClientCertVerifier>,
}

impl NodeCertificates {
    /// # Errors
    /// The pair is not that of a node, or peers that trust `authorities` would refuse it.
    pub fn new(pair: &KeyPair, authorities: &[CertificateDer<'static>]) -> Result<Self, String> {
        let identity = pair.certificate()?.identity.filter(|identity| identity.holder == Holder::Node);
        let cluster = identity.ok_or("tls.crt is not a node's: it needs exactly one URI name, spiffe://CLUSTER/node")?.cluster;
        let roots = roots_of(authorities)?;
        let unusable = |error| format!("ca.crt is unusable: {error}");
        let verifier = || WebPkiClientVerifier::builder_with_provider(roots.clone(), provider());
        let (clients, optional) =
            (verifier().build().map_err(unusable)?, verifier().allow_unauthenticated().build().map_err(unusable)?);
        let signatures = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider()).build().map_err(unusable)?;
        let peers = PeerVerifier { cluster: cluster.clone(), roots: roots.clone(), signatures };
        let (own, intermediates, now) = (&pair.0.cert[0], &pair.0.cert[1..], UnixTime::now());
        let verified = clients.verify_client_cert(own, intermediates, now).and_then(|_| peers.verify(own, intermediates, now));
        verified.map_err(|error| match error {
            rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
                "tls.crt was not issued by a CA in ca.crt; intermediate certificates belong in tls.crt".to_owned()
            }
            error => format!("tls.crt must be valid both for servers and for clients: {error}"),
        })?;
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let builder = builder.expect("ring supports the default versions").dangerous();
        let mut dial = builder.with_custom_certificate_verifier(Arc::new(peers)).with_client_cert_resolver(pair.resolver());
        dial.alpn_protocols = vec![HTTP2.to_vec()];
        Ok(Self {
            cluster,
            validity: first_to_expire(&pair.0.cert),
            ca_validity: first_to_expire(authorities),
            loaded_at: now.as_secs(),
            peer: pair.server(clients.clone(), &[HTTP2]),
            grpc: pair.server(optional, &[HTTP2, HTTP1]),
            https: pair.into(),
            dial: Arc::new(dial),
            clients,
        })
    }

    pub(super) fn server(&self, port: Port) -> Arc<ServerConfig> {
        match port {
            Port::Peer => self.peer.clone(),
            Port::Grpc => self.grpc.clone(),
            Port::Http => self.https.config.clone(),
        }
    }

    /// Whether a client's or a node's certificate chains to one of these CAs.
    pub(super) fn trusts(&self, chain: &[CertificateDer<'_>]) -> bool {
        chain.split_first().is_some_and(|(own, rest)| self.clients.verify_client_cert(own, rest, UnixTime::now()).is_ok())
    }
}

/// Verifies a peer as WebPKI does, but by its identity instead of its host name. A node's
/// certificate thus stays valid when its address changes.
#[derive(Debug)]
struct PeerVerifier {
    cluster: String,
    roots: Arc<RootCertStore>,
    signatures: Arc<WebPkiServerVerifier>,
}

impl PeerVerifier {
    fn verify(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let algorithms = provider().signature_verification_algorithms.all;
        verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(own)?,
            &self.roots,
            intermediates,
            now,
            algorithms,
        )?;
        Certificate::parse(own).and_then(|peer| peer.check_node_of(&self.cluster)).map_err(rustls::Error::General)
    }
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.verify(own, intermediates, now).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signatures.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signatures.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.signatures.supported_verify_schemes()
    }
}

/// Handle to a node's current certificates. Clones share them.
#[derive(Clone)]
pub struct Tls {
    pub mode: TlsMode,
    current: Arc<ArcSwap<NodeCertificates>>,
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls").field("mode", &self.mode).finish_non_exhaustive()
    }
}

impl Tls {
    #[must_use]
    pub fn new(certificates: NodeCertificates, mode: TlsMode) -> Self {
        Self { mode, current: Arc::new(ArcSwap::from_pointee(certificates)) }
    }

    #[must_use]
    pub fn current(&self) -> Arc<NodeCertificates> {
        self.current.load_full()
    }

    pub(crate) fn is_current(&self, certificates: &Arc<NodeCertificates>) -> bool {
        Arc::ptr_eq(&self.current.load(), certificates)
    }

    /// Uses `certificates` for all new connections.
    ///
    /// # Errors
    /// They are of another cluster.
    pub fn replace(&self, certificates: NodeCertificates) -> Result<(), String> {
        let cluster = &self.current.load().cluster;
        if certificates.cluster != *cluster {
            return Err(format!("tls.crt is of cluster {}, not {cluster}", certificates.cluster));
        }
        self.current.store(Arc::new(certificates));
        Ok(())
    }
}
