//! The signing key and its certificates, and the CMS signature of PAdES baseline B-B
//! (ETSI EN 319 142-1).
//!
//! Both algorithms are deterministic: RSA PKCS#1 v1.5, and ECDSA as in RFC 6979. There is no
//! timestamp from an authority, which would make each signature differ.

use std::fmt;
use std::ops::Range;

use cms::cert::{CertificateChoices, IssuerAndSerialNumber};
use cms::content_info::{CmsVersion, ContentInfo};
use cms::signed_data::{
    EncapsulatedContentInfo, SignedAttributes, SignedData, SignerIdentifier, SignerInfo,
};
use der::asn1::{ObjectIdentifier, OctetString};
use der::{Any, Decode, Encode};
use p256::ecdsa::signature::Signer as _;
use p256::pkcs8::DecodePrivateKey;
use ring::digest::{SHA256, digest};
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_cert::Certificate;
use x509_cert::attr::Attribute;
use x509_cert::spki::AlgorithmIdentifierOwned;
use x509_parser::certificate::X509Certificate;
use x509_parser::error::X509Error;

use crate::limits::{SIGNATURE_BYTES_MAX, UPDATE_BYTES_MAX};

const DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.1");
const SIGNED_DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.2");
const CONTENT_TYPE: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.9.3");
const MESSAGE_DIGEST: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.9.4");
const SIGNING_CERTIFICATE_V2: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.113549.1.9.16.2.47");
const SHA_256: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.1");
const SHA_256_WITH_RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.11");
const ECDSA_WITH_SHA_256: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.4.3.2");
/// The extended key usages for documents: RFC 9336's, Microsoft's and Adobe's.
const DOCUMENT_SIGNING: [&str; 3] =
    ["1.3.6.1.5.5.7.3.36", "1.3.6.1.4.1.311.10.3.12", "1.2.840.113583.1.1.5"];
/// The longest DER form of a P-256 signature.
const ECDSA_SIGNATURE_BYTES_MAX: usize = 72;

/// A key with a certificate chain that has passed every check, so that signing cannot fail.
pub struct Signer {
    key: Key,
    /// From the key's own certificate towards the root.
    chain: Vec<Certificate>,
    subject: String,
    name: String,
    valid_ms: Range<u64>,
    signature_bytes_max: usize,
}

impl Signer {
    /// Reads a key, and its certificate with those of the issuers in any order.
    ///
    /// # Errors
    /// The cause and the remedy, if readers would reject the signatures or they would be too large.
    pub fn from_pem(chain: &[u8], key: &[u8]) -> Result<Self, String> {
        let key = Key::from_pem(key)?;
        let encoded: Vec<_> = CertificateDer::pem_slice_iter(tidy_pem(chain).as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|_| {
                "the certificate file is not valid PEM: copy it again, with its BEGIN and END lines"
            })?;
        let path = path_from(&key, &encoded)?;
        check_usage(&path[0].1)?;
        let in_ms = |time: x509_parser::time::ASN1Time| {
            u64::try_from(time.timestamp()).unwrap_or(0) * 1_000
        };
        let valid_ms = path.iter().fold(0..u64::MAX, |valid, (_, certificate)| {
            let validity = certificate.validity();
            valid.start.max(in_ms(validity.not_before))..valid.end.min(in_ms(validity.not_after))
        });
        if valid_ms.is_empty() {
            return Err("the certificates are never all valid at once: use the issuer's current \
                        chain"
                .to_owned());
        }
        // Each certificate is encoded again when it is put into the signature. Accept it only if
        // that gives the same bytes.
        let decode = |der: &[u8]| {
            Certificate::from_der(der)
                .ok()
                .filter(|decoded| decoded.to_der().is_ok_and(|again| again == der))
        };
        let chain = path.iter().map(|(der, _)| decode(der)).collect::<Option<_>>();
        let chain = chain.ok_or(
            "a certificate is not encoded as RFC 5280 requires: ask the issuer for another",
        )?;
        let own = &path[0].1;
        let subject = name_of(own);
        let common_name = own.subject().iter_common_name().find_map(|name| name.as_str().ok());
        let name = common_name.unwrap_or(&subject).to_owned();
        let mut signer = Self { key, chain, subject, name, valid_ms, signature_bytes_max: 0 };
        signer.key.sign(b"").ok_or("the RSA key is inconsistent: export it again")?;
        // If the chain is too large, leave out the root. A reader needs its own copy of the root
        // anyway in order to trust it.
        let has_root = path.len() > 1 && path.last().is_some_and(|(_, last)| is_issuer(last, last));
        if has_root && signer.measure()? > SIGNATURE_BYTES_MAX {
            signer.chain.pop();
        }
        signer.signature_bytes_max = signer.measure()?;
        if signer.signature_bytes_max > SIGNATURE_BYTES_MAX {
            return Err(format!(
                "the certificate chain makes a signature of {} bytes, and at most \
                 {SIGNATURE_BYTES_MAX} fit the {UPDATE_BYTES_MAX} bytes that a stamp may add: \
                 leave out the issuers nearest to the root, or use shorter keys",
                signer.signature_bytes_max
            ));
        }
        Ok(signer)
    }

    /// The time in which every certificate of the chain is valid.
    pub fn valid_ms(&self) -> Range<u64> {
        self.valid_ms.clone()
    }

    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// The issuer's human-readable name.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn signature_bytes_max(&self) -> usize {
        self.signature_bytes_max
    }

    /// The detached signature of the bytes that have the digest `sha256`.
    pub(super) fn sign(&self, sha256: &[u8; 32]) -> Vec<u8> {
        let sign = |attributes: &[u8]| {
            self.key.sign(attributes).expect("the key signed when it was loaded")
        };
        self.encode(sha256, sign).expect("the same structure was encoded when it was loaded")
    }

    fn measure(&self) -> Result<usize, String> {
        let longest = self.encode(&[0; 32], |_| vec![0; self.key.signature_bytes_max()]);
        longest.map(|der| der.len()).map_err(|error| {
            format!("the certificates do not fit a signature ({error}): ask for others")
        })
    }

    fn encode(&self, sha256: &[u8; 32], sign: impl Fn(&[u8]) -> Vec<u8>) -> der::Result<Vec<u8>> {
        let own = &self.chain[0];
        let attribute =
            |oid, value: Any| Ok::<_, der::Error>(Attribute { oid, values: [value].try_into()? });
        // SigningCertificateV2 (RFC 5035) holds a list of identifiers, each of which holds a hash.
        let certificate_hash = OctetString::new(digest(&SHA256, &own.to_der()?).as_ref())?;
        let attributes = SignedAttributes::try_from([
            attribute(CONTENT_TYPE, Any::encode_from(&DATA)?)?,
            attribute(MESSAGE_DIGEST, Any::encode_from(&OctetString::new(*sha256)?)?)?,
            attribute(SIGNING_CERTIFICATE_V2, Any::encode_from(&[[[certificate_hash]]])?)?,
        ])?;
        let digest_alg = AlgorithmIdentifierOwned { oid: SHA_256, parameters: None };
        let signer = SignerInfo {
            version: CmsVersion::V1,
            sid: SignerIdentifier::IssuerAndSerialNumber(IssuerAndSerialNumber {
                issuer: own.tbs_certificate.issuer.clone(),
                serial_number: own.tbs_certificate.serial_number.clone(),
            }),
            digest_alg: digest_alg.clone(),
            signature: OctetString::new(sign(&attributes.to_der()?))?,
            signed_attrs: Some(attributes),
            signature_algorithm: self.key.algorithm(),
            unsigned_attrs: None,
        };
        let certificates: Vec<_> =
            self.chain.iter().cloned().map(CertificateChoices::Certificate).collect();
        let signed = SignedData {
            version: CmsVersion::V1,
            digest_algorithms: [digest_alg].try_into()?,
            encap_content_info: EncapsulatedContentInfo { econtent_type: DATA, econtent: None },
            certificates: Some(certificates.try_into()?),
            crls: None,
            signer_infos: vec![signer].try_into()?,
        };
        ContentInfo { content_type: SIGNED_DATA, content: Any::encode_from(&signed)? }.to_der()
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Signer").field("subject", &self.subject).finish_non_exhaustive()
    }
}

enum Key {
    Ecdsa(p256::ecdsa::SigningKey),
    Rsa(RsaKeyPair),
}

impl Key {
    fn from_pem(pem: &[u8]) -> Result<Self, String> {
        let pem = tidy_pem(pem);
        if pem.contains("BEGIN ENCRYPTED") || pem.contains("4,ENCRYPTED") {
            return Err("the key is encrypted: remove its passphrase with `openssl pkey -in KEY \
                        -out NEW`"
                .to_owned());
        }
        let key = match PrivateKeyDer::from_pem_slice(pem.as_bytes()) {
            Ok(PrivateKeyDer::Pkcs1(key)) => {
                RsaKeyPair::from_der(key.secret_pkcs1_der()).ok().map(Self::Rsa)
            }
            Ok(PrivateKeyDer::Sec1(key)) => p256::SecretKey::from_sec1_der(key.secret_sec1_der())
                .ok()
                .map(|key| Self::Ecdsa(key.into())),
            Ok(key) => {
                let ecdsa =
                    p256::ecdsa::SigningKey::from_pkcs8_der(key.secret_der()).ok().map(Self::Ecdsa);
                ecdsa.or_else(|| RsaKeyPair::from_pkcs8(key.secret_der()).ok().map(Self::Rsa))
            }
            Err(_) => {
                return Err("the key file has no private key in PEM: convert a .p12 or .pfx with \
                            `openssl pkcs12 -nodes`"
                    .to_owned());
            }
        };
        key.ok_or_else(|| {
            "the key is neither ECDSA P-256 nor RSA of 2048, 3072 or 4096 bits: get a certificate \
             for such a key"
                .to_owned()
        })
    }

    fn belongs_to(&self, certificate: &X509Certificate<'_>) -> bool {
        let public = &*certificate.public_key().subject_public_key.data;
        match self {
            Self::Ecdsa(key) => p256::ecdsa::VerifyingKey::from_sec1_bytes(public)
                .is_ok_and(|public| public == *key.verifying_key()),
            Self::Rsa(key) => key.public().as_ref() == public,
        }
    }

    fn algorithm(&self) -> AlgorithmIdentifierOwned {
        match self {
            Self::Ecdsa(_) => {
                AlgorithmIdentifierOwned { oid: ECDSA_WITH_SHA_256, parameters: None }
            }
            Self::Rsa(_) => {
                AlgorithmIdentifierOwned { oid: SHA_256_WITH_RSA, parameters: Some(Any::null()) }
            }
        }
    }

    fn signature_bytes_max(&self) -> usize {
        match self {
            Self::Ecdsa(_) => ECDSA_SIGNATURE_BYTES_MAX,
            Self::Rsa(key) => key.public().modulus_len(),
        }
    }

    fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::Ecdsa(key) => {
                let signature: p256::ecdsa::Signature = key.try_sign(message).ok()?;
                Some(signature.to_der().as_bytes().to_vec())
            }
            Self::Rsa(key) => {
                let mut signature = vec![0; self.signature_bytes_max()];
                // ring requires a random generator, but PKCS#1 v1.5 padding does not use it.
                key.sign(
                    &RSA_PKCS1_SHA256,
                    &ring::rand::SystemRandom::new(),
                    message,
                    &mut signature,
                )
                .ok()?;
                Some(signature)
            }
        }
    }
}

/// Removes what editors and `cat` do to PEM: byte order marks, indentation and joined lines.
fn tidy_pem(pem: &[u8]) -> String {
    let text =
        String::from_utf8_lossy(pem).replace('\u{feff}', "").replace("-----BEGIN", "\n-----BEGIN");
    text.lines().flat_map(|line| [line.trim(), "\n"]).collect()
}

/// The key's certificate and then each issuer, as far as the file has them.
fn path_from<'a>(
    key: &Key,
    encoded: &'a [CertificateDer<'_>],
) -> Result<Vec<(&'a [u8], X509Certificate<'a>)>, String> {
    let mut rest: Vec<(&[u8], X509Certificate<'_>)> = Vec::new();
    for der in encoded {
        let (_, certificate) = x509_parser::parse_x509_certificate(der)
            .map_err(|_| "a certificate is damaged: copy the file again")?;
        if rest.iter().all(|(known, _)| *known != der.as_ref()) {
            rest.push((der, certificate));
        }
    }
    if rest.is_empty() {
        return Err("the certificate file has no certificate in PEM: convert it with `openssl \
                    x509 -inform der`"
            .to_owned());
    }
    let own = rest.iter().position(|(_, certificate)| key.belongs_to(certificate));
    let mut path = vec![rest.remove(own.ok_or(
        "the key belongs to none of the certificates: use the key of the certificate request",
    )?)];
    while let Some((_, last)) = path.last().filter(|(_, last)| !is_issuer(last, last)) {
        match (rest.iter().position(|(_, issuer)| is_issuer(issuer, last)), rest.first()) {
            (Some(issuer), _) => path.push(rest.remove(issuer)),
            (None, None) => break,
            (None, Some((_, other))) => {
                let other = name_of(other);
                let last = name_of(last);
                return Err(format!(
                    "the certificate of {other} did not issue that of {last}: use the issuer's \
                     own chain"
                ));
            }
        }
    }
    Ok(path)
}

/// Whether `issuer` issued `certificate`. If ring does not support the signature's algorithm, only
/// the names are compared.
fn is_issuer(issuer: &X509Certificate<'_>, certificate: &X509Certificate<'_>) -> bool {
    issuer.subject().to_string() == certificate.issuer().to_string()
        && certificate.verify_signature(Some(issuer.public_key()))
            != Err(X509Error::SignatureVerificationError)
}

fn name_of(certificate: &X509Certificate<'_>) -> String {
    certificate.subject().to_string().replace(char::is_control, " ")
}

/// Refuses a certificate whose usages make PDF readers reject it, such as one for TLS.
fn check_usage(certificate: &X509Certificate<'_>) -> Result<(), String> {
    let may_sign = certificate.key_usage().is_ok_and(|usage| {
        usage.is_none_or(|usage| usage.value.digital_signature() || usage.value.non_repudiation())
    });
    if !may_sign {
        return Err("the certificate's key usage allows no signatures: get one with \
                    digitalSignature and nonRepudiation"
            .to_owned());
    }
    let is_for_documents = |usage: &x509_parser::extensions::ExtendedKeyUsage<'_>| {
        let is_listed =
            usage.other.iter().any(|oid| DOCUMENT_SIGNING.contains(&oid.to_id_string().as_str()));
        is_listed || usage.any || usage.email_protection || usage.code_signing
    };
    if !certificate
        .extended_key_usage()
        .is_ok_and(|usage| usage.is_none_or(|usage| is_for_documents(usage.value)))
    {
        return Err("the certificate's extended key usage excludes documents, as for TLS: get \
                    one for document signing"
            .to_owned());
    }
    Ok(())
}
