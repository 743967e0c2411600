//! Loading of keys and certificate chains. `tests/documents` covers OpenSSL's key formats.

use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, date_time_ymd,
};

use crate::Signer;
use crate::limits::SIGNATURE_BYTES_MAX;

/// A certificate that is valid from 2020, with its key.
pub(super) struct Issued {
    params: CertificateParams,
    key: KeyPair,
    pem: String,
}

impl Issued {
    pub(super) fn root(name: &str) -> Self {
        Self::new(name, None, |params| params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained))
    }

    pub(super) fn issue(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) -> Self {
        Self::new(name, Some(self), change)
    }

    fn new(name: &str, issuer: Option<&Self>, change: impl FnOnce(&mut CertificateParams)) -> Self {
        let mut params = CertificateParams::default();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = date_time_ymd(2020, 1, 1);
        change(&mut params);
        let certificate = match issuer {
            Some(issuer) => {
                params.signed_by(&key, &Issuer::from_params(&issuer.params, &issuer.key))
            }
            None => params.self_signed(&key),
        };
        Self { params, key, pem: certificate.unwrap().pem() }
    }

    pub(super) fn pad(params: &mut CertificateParams, bytes: usize) {
        params
            .custom_extensions
            .push(CustomExtension::from_oid_content(&[1, 3, 6, 1, 4, 1, 32473, 1], vec![0; bytes]));
    }

    /// Loads this key, with a file that has `others` before its own certificate.
    pub(super) fn signer(&self, others: &[&Self]) -> Result<Signer, String> {
        let chain: String =
            others.iter().chain([&self]).map(|issued| issued.pem.as_str()).collect();
        Signer::from_pem(chain.as_bytes(), self.key.serialize_pem().as_bytes())
    }
}

#[track_caller]
fn assert_refused(signer: Result<Signer, String>, cause: &str) {
    let message = signer.unwrap_err();
    assert!(message.contains(cause) && message.contains(": "), "{message}");
}

#[test]
fn chain_is_read_in_any_order_and_as_editors_leave_it() {
    let root = Issued::root("Root");
    let middle = root.issue("Middle", |params| params.not_after = date_time_ymd(2030, 1, 1));
    let own =
        middle.issue("Penerbit\nmeterai", |params| params.not_before = date_time_ymd(2025, 1, 1));
    let signer = own.signer(&[&middle, &root]).unwrap();
    assert_eq!(
        (signer.subject(), signer.valid_ms()),
        ("CN=Penerbit meterai", 1_735_689_600_000..1_893_456_000_000)
    );
    let signature = signer.sign(&[7; 32]);
    assert!(
        signature.len() > own.signer(&[&middle]).unwrap().sign(&[7; 32]).len() + 200,
        "the root is embedded"
    );
    assert_eq!(
        own.signer(&[&root, &own, &Issued::root("Other"), &middle]).unwrap().sign(&[7; 32]),
        signature
    );

    let key = own.key.serialize_pem();
    let bag = "Bag Attributes\n    localKeyID: 01\nsubject=CN = x\n";
    let joined =
        format!("\u{feff}{}{}\u{feff}{bag}{}{key}", root.pem.trim_end(), own.pem, middle.pem);
    let saved = joined.replace('\n', " \r\n  ");
    assert_eq!(
        Signer::from_pem(saved.as_bytes(), saved.as_bytes()).unwrap().sign(&[7; 32]),
        signature
    );
}

#[test]
fn files_that_do_not_fit_together_are_refused() {
    let root = Issued::root("Root");
    let own = root.issue("Issuer", |_| {});
    let pem = own.pem.as_str();
    let key = own.key.serialize_pem();
    let load = |chain: &str, key: &str| Signer::from_pem(chain.as_bytes(), key.as_bytes());
    assert_refused(load(&root.pem, &key), "belongs to none");
    assert_refused(load(pem, pem), "no private key");
    assert_refused(load(&key, &key), "no certificate");
    assert_refused(load(&pem[..pem.len() / 2], &key), "not valid PEM");
    assert_refused(load(&key.replace("PRIVATE KEY", "CERTIFICATE"), &key), "damaged");
    assert_refused(load(pem, &key.replace("PRIVATE", "ENCRYPTED PRIVATE")), "encrypted");
    for algorithm in [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519] {
        assert_refused(
            load(pem, &KeyPair::generate_for(algorithm).unwrap().serialize_pem()),
            "neither ECDSA P-256 nor RSA",
        );
    }
    assert_refused(own.signer(&[&Issued::root("Root")]), "did not issue");
    let expired = root.issue("Expired", |params| params.not_after = date_time_ymd(2021, 1, 1));
    assert_refused(
        expired
            .issue("Issuer", |params| params.not_before = date_time_ymd(2022, 1, 1))
            .signer(&[&expired]),
        "at once",
    );
}

#[test]
fn usages_must_allow_signing_documents() {
    use ExtendedKeyUsagePurpose::{ClientAuth, EmailProtection, Other, ServerAuth};
    use KeyUsagePurpose::{ContentCommitment, DigitalSignature, KeyCertSign};
    let root = Issued::root("Root");
    let with = |usages: &[KeyUsagePurpose], extended: &[ExtendedKeyUsagePurpose]| {
        let change = |params: &mut CertificateParams| {
            (params.key_usages, params.extended_key_usages) = (usages.into(), extended.into())
        };
        root.issue("Issuer", change).signer(&[])
    };
    with(&[ContentCommitment], &[ClientAuth, EmailProtection]).unwrap();
    with(&[DigitalSignature], &[Other(vec![1, 3, 6, 1, 5, 5, 7, 3, 36])]).unwrap();
    assert_refused(with(&[KeyCertSign], &[]), "allows no signatures");
    assert_refused(with(&[DigitalSignature], &[ServerAuth, ClientAuth]), "excludes documents");
}

#[test]
fn long_chain_loses_its_root_and_is_then_refused() {
    let padded = |params: &mut CertificateParams| Issued::pad(params, SIGNATURE_BYTES_MAX / 2);
    let root = Issued::new("Root", None, padded);
    let middle = root.issue("Middle", padded);
    assert_eq!(
        middle.signer(&[&root]).unwrap().sign(&[7; 32]),
        middle.signer(&[]).unwrap().sign(&[7; 32])
    );
    assert_refused(
        middle.issue("Issuer", padded).signer(&[&middle, &root]),
        "leave out the issuers",
    );
}
