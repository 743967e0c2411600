//! Verification of the other side's certificate. It differs from WebPKI in two ways:
//!
//! - A CA is trusted only while its own certificate is valid. WebPKI ignores a trust anchor's
//!   dates.
//! - A peer is known by its identity instead of its host name, so a node's certificate stays valid
//!   when its address changes.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};

use super::certificate::Certificate;

#[expect(deprecated, reason = "ring has no post-quantum key exchange; the threat model says so")]
pub(super) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

fn algorithms() -> WebPkiSupportedAlgorithms {
    provider().signature_verification_algorithms
}

/// The CAs of a `ca.crt`.
#[derive(Debug)]
pub(super) struct Authorities {
    pub(super) encoded: Vec<CertificateDer<'static>>,
    /// In the order of `roots`.
    pub(super) parsed: Vec<Certificate>,
    roots: RootCertStore,
    subjects: Vec<DistinguishedName>,
}

impl Authorities {
    pub(super) fn new(encoded: &[CertificateDer<'static>]) -> Result<Arc<Self>, String> {
        let mut roots = RootCertStore::empty();
        let mut parsed = Vec::new();
        for der in encoded {
            parsed.push(Certificate::parse(der).map_err(|problem| format!("ca.crt {problem}"))?);
            roots.add(der.clone()).map_err(|error| format!("ca.crt is unusable: {error}"))?;
        }
        Ok(Arc::new(Self { encoded: encoded.to_vec(), parsed, subjects: roots.subjects(), roots }))
    }

    /// Runs `verify` with the CAs that are valid at `now`.
    fn verify_at<T>(
        &self,
        now: UnixTime,
        verify: impl Fn(RootCertStore) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let valid = self
            .roots
            .roots
            .iter()
            .zip(&self.parsed)
            .filter(|(_, ca)| ca.is_valid_at(now.as_secs()));
        let valid: RootCertStore = valid.map(|(root, _)| root.clone()).collect();
        let has_others = valid.len() < self.roots.len();
        verify(valid).map_err(|error| match has_others && verify(self.roots.clone()).is_ok() {
            true => CertificateError::Expired.into(),
            false => error,
        })
    }

    /// Verifies a client's chain. A node's chain passes too, because a node's certificate is also
    /// valid for client authentication.
    pub(super) fn verify_client(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify_at(now, |roots| {
            // Building the verifier fails only if there is no CA.
            let verifier =
                WebPkiClientVerifier::builder_with_provider(roots.into(), provider()).build();
            verifier.map_err(|_| CertificateError::UnknownIssuer)?.verify_client_cert(
                own,
                intermediates,
                now,
            )
        })
    }
}

/// A server's verifier of client certificates.
#[derive(Debug)]
pub(super) struct Clients {
    pub(super) authorities: Arc<Authorities>,
    pub(super) need_certificate: bool,
}

/// The server certificates that a client accepts.
#[derive(Debug)]
pub(super) enum Servers {
    /// A certificate for the host that the client called.
    Host(Arc<Authorities>),
    /// Any node of this cluster.
    NodeOf(Arc<Authorities>, String),
    /// Exactly this certificate. It is used to test a key pair in a handshake with itself.
    Itself(CertificateDer<'static>),
}

/// The methods that both kinds of verifier share.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12_signature(message, certificate, signature, &algorithms())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, certificate, signature, &algorithms())
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            algorithms().supported_schemes()
        }
    };
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.need_certificate
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.authorities.subjects
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.authorities.verify_client(own, intermediates, now)
    }

    verify_signatures!();
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(own)?;
        let verify_chain = |authorities: &Authorities| {
            let all = algorithms().all;
            authorities.verify_at(now, |roots| {
                verify_server_cert_signed_by_trust_anchor(&parsed, &roots, intermediates, now, all)
            })
        };
        match self {
            Self::Host(authorities) => {
                verify_chain(authorities).and_then(|()| verify_server_name(&parsed, host))?
            }
            Self::NodeOf(authorities, cluster) => {
                verify_chain(authorities)?;
                Certificate::parse(own)
                    .and_then(|peer| peer.check_node_of(cluster))
                    .map_err(Error::General)?;
            }
            Self::Itself(expected) if expected.as_ref() == own.as_ref() => {}
            Self::Itself(_) => return Err(CertificateError::UnknownIssuer.into()),
        }
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}
