//! Certificates and private keys from PEM text, and the rustls configurations that present them.

use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, ParsedCertificate};
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use rustls::{ClientConfig, ServerConfig};
use stampede_input::pem;

use super::certificate::Certificate;
use super::diagnosis;
use super::verifier::{Servers, provider};

/// Reads every certificate of a PEM file.
///
/// # Errors
/// The file has no certificate, or an incomplete one. The message is meant to follow the file's
/// name.
pub fn read_certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    // Discard the parser's own error, because it quotes the file, which may hold a private key.
    let certificates: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(pem::tidy_certificates(pem)?.as_bytes()).collect();
    let certificates = certificates.map_err(|_| "is incomplete, or is not in PEM format")?;
    certificates.iter().try_for_each(|der| Certificate::parse(der).map(drop))?;
    if certificates.is_empty() {
        Err("contains no certificate in PEM format".to_owned())
    } else {
        Ok(certificates)
    }
}

/// Sorts certificates into the order in which TLS sends them. The certificate at index `own` comes
/// first, then its issuer, and so on up the chain. Unrelated certificates come last.
pub fn order_chain(
    mut rest: Vec<CertificateDer<'static>>,
    own: usize,
) -> Vec<CertificateDer<'static>> {
    let mut chain = Vec::new();
    let mut next = Some(own);
    while let Some(der) = next.map(|index| rest.remove(index)) {
        let issuer = Certificate::parse(&der).map(|certificate| certificate.issuer);
        next = rest
            .iter()
            .position(|other| Certificate::parse(other).map(|other| other.subject) == issuer);
        chain.push(der);
    }
    chain.extend(rest);
    chain
}

/// A certificate chain, and the private key of its first certificate.
#[derive(Clone)]
pub struct KeyPair(Arc<CertifiedKey>);

impl KeyPair {
    /// Parses the contents of `tls.crt` and `tls.key`. The certificates in `tls.crt` may be in any
    /// order.
    ///
    /// # Errors
    /// A file is invalid, the two do not belong together, or the certificate is not valid now.
    pub fn from_pem(certificate: &str, key: &str) -> Result<Self, String> {
        let chain =
            read_certificates(certificate).map_err(|problem| format!("tls.crt {problem}"))?;
        let parsed =
            chain.iter().map(|der| Certificate::parse(der)).collect::<Result<Vec<_>, _>>()?;
        let keys = read_keys(key, &chain)?;
        let now = UnixTime::now().as_secs();
        let key_of = |certificate: &Certificate| {
            keys.iter().find(|key| {
                key.public_key()
                    .is_some_and(|public| blake3::hash(&public) == certificate.public_key)
            })
        };
        let pairs =
            parsed.iter().enumerate().filter_map(|(index, own)| Some((index, own, key_of(own)?)));
        let (index, &Certificate { not_before, not_after, .. }, key) = pairs
            .min_by_key(|(_, own, _)| !own.is_valid_at(now))
            .ok_or("tls.key is not the key of tls.crt")?;
        if now > not_after {
            return Err(format!("tls.crt expired {} s ago", now - not_after));
        }
        if now < not_before {
            return Err(format!(
                "tls.crt becomes valid only in {} s: check this machine's clock",
                not_before - now
            ));
        }
        let chain = order_chain(chain, index);
        ParsedCertificate::try_from(&chain[0])
            .map_err(|error| diagnosis::explain_own_certificate(&chain[0], &error))?;
        Ok(Self(Arc::new(CertifiedKey::new(chain, key.clone()))))
    }

    /// # Errors
    /// Never for a pair that [`Self::from_pem`] returned.
    pub fn certificate(&self) -> Result<Certificate, String> {
        Certificate::parse(&self.0.cert[0])
    }

    pub(super) fn chain(&self) -> &[CertificateDer<'static>] {
        &self.0.cert
    }

    fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(self.0.clone().into())
    }

    pub(super) fn server(
        &self,
        clients: Arc<dyn ClientCertVerifier>,
        protocols: &[&[u8]],
    ) -> Arc<ServerConfig> {
        let builder =
            ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let builder =
            builder.expect("ring supports the default versions").with_client_cert_verifier(clients);
        let mut config = builder.with_cert_resolver(self.resolver());
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        // Disable session resumption. A resumed session would skip the check of a certificate that
        // has expired meanwhile.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Arc::new(config)
    }
}

/// Returns the configuration of a client that identifies itself with `pair`.
pub(super) fn client(servers: Servers, pair: Option<&KeyPair>) -> Arc<ClientConfig> {
    let builder =
        ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let builder = builder.expect("ring supports the default versions").dangerous();
    let builder = builder.with_custom_certificate_verifier(Arc::new(servers));
    Arc::new(match pair {
        Some(pair) => builder.with_client_cert_resolver(pair.resolver()),
        None => builder.with_no_client_auth(),
    })
}

/// Returns the usable keys of `tls.key`. `chain` is used only for the error message.
fn read_keys(text: &str, chain: &[CertificateDer<'_>]) -> Result<Vec<Arc<dyn SigningKey>>, String> {
    let text = pem::tidy(text);
    let encoded: Vec<_> =
        PrivateKeyDer::pem_slice_iter(text.as_bytes()).map_while(Result::ok).collect();
    if encoded.is_empty() {
        return Err(match text.contains("ENCRYPTED") {
            true => {
                "tls.key is encrypted: write an unencrypted private key with `openssl pkey -in \
                 tls.key -out NEW`"
            }
            false => "tls.key contains no complete, unencrypted private key in PEM format",
        }
        .to_owned());
    }
    let keys: Vec<_> = encoded
        .into_iter()
        .filter_map(|key| provider().key_provider.load_private_key(key).ok())
        .collect();
    if keys.is_empty() { Err(diagnosis::explain_unusable_key(chain)) } else { Ok(keys) }
}
