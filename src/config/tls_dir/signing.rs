//! Certificate with which a sealer signs documents, and the root that PDF readers trust for it.
//!
//! The root is separate from the cluster's CA: the public trusts it, for as long as documents are
//! kept, and it gives no access to a node.

use std::path::Path;
use std::time::Duration;

use rcgen::{
    BasicConstraints, DnType, IsCa, KeyPair, KeyUsagePurpose as Usage, PublicKeyData as _,
};
use stampede_base::exit::{Code, Failure};

use super::authority::{failed, now, open_issuer, params};
use super::files::{PRIVATE, PUBLIC, exists, write_file};
use crate::limits::SIGNING_ROOT_LIFETIME;
use crate::tls_dir;

pub(crate) const ROOT: &str = "root.crt";
const ROOT_KEY: &str = "root.key";
/// The signing certificate, followed by the root.
pub const CERTIFICATE: &str = "signing.crt";
pub const KEY: &str = "signing.key";

/// Writes a new key and its certificate, which does not outlive the root. An existing root in
/// `root_folder` is used and never replaced.
pub fn create(
    folder: &Path,
    root_folder: &Path,
    name: &str,
    valid_for: Duration,
    may_replace: bool,
) -> Result<(), Failure> {
    if let Some(existing) = [CERTIFICATE, KEY]
        .map(|file| folder.join(file))
        .iter()
        .find(|file| file.exists() && !may_replace)
    {
        return Err(exists(existing, "add --overwrite to renew it under the same root"));
    }
    if !root_folder.join(ROOT).exists() {
        // Refuse to create a root for a renewal, because PDF readers trust only the original root.
        if folder.join(CERTIFICATE).exists() {
            let message =
                format!("{} has no {ROOT} to renew the certificate with", root_folder.display());
            return Err(Failure::new(
                Code::Failed,
                message,
                "pass the root's folder in --root-dir, or a new folder in --out",
            ));
        }
        create_root(root_folder, name, valid_for.max(SIGNING_ROOT_LIFETIME))?;
    }
    let unusable = |problem| {
        Failure::new(
            Code::Failed,
            problem,
            "put the root's files back, or pass another folder in --out",
        )
    };
    let (issuer, root) = open_issuer(root_folder, ROOT, ROOT_KEY).map_err(unusable)?;
    let mut params = params(name, &[], root.not_after.min(now() + valid_for.as_secs()))?;
    // Validators of signed documents ask for content commitment, also called non-repudiation.
    params.key_usages = vec![Usage::DigitalSignature, Usage::ContentCommitment];
    params.is_ca = IsCa::ExplicitNoCa;
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(failed)?;
    let certificate = params.signed_by(&key, &issuer).map_err(failed)?;
    let chain =
        certificate.pem() + &tls_dir::read_pem(&root_folder.join(ROOT)).map_err(unusable)?;
    write_file(&folder.join(KEY), &key.serialize_pem(), PRIVATE, may_replace)?;
    write_file(&folder.join(CERTIFICATE), &chain, PUBLIC, may_replace)
}

fn create_root(folder: &Path, name: &str, valid_for: Duration) -> Result<(), Failure> {
    let key = KeyPair::generate().map_err(failed)?;
    // A reader may trust several roots of one issuer, and tells them apart by name.
    let own_name =
        format!("Document signing root {}", &blake3::hash(key.der_bytes()).to_hex()[..8]);
    let mut params = params(&own_name, &[], now() + valid_for.as_secs())?;
    params.distinguished_name.push(DnType::OrganizationName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![Usage::KeyCertSign, Usage::CrlSign];
    let certificate = params.self_signed(&key).map_err(failed)?;
    write_file(&folder.join(ROOT_KEY), &key.serialize_pem(), PRIVATE, false)?;
    write_file(&folder.join(ROOT), &certificate.pem(), PUBLIC, false)
}
