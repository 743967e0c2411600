//! A certificate authority in a folder, and the certificates that it issues.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose as Purpose, IsCa, Issuer, KeyPair, KeyUsagePurpose as Usage,
    PublicKeyData as _, SanType,
};
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_net::security::{Certificate, Holder, Identity, read_certificates};

use super::files::{PRIVATE, PUBLIC, exists, write_file};
use crate::limits::CERTIFICATE_BACKDATE;
use crate::tls_dir::{self, AUTHORITIES, CERTIFICATE, KEY};

const AUTHORITY_KEY: &str = "ca.key";
const SCHEME: &str = "spiffe://";

pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    cluster: String,
    not_after: u64,
    /// The text of `ca.crt`, which may also hold other CAs.
    trusted: String,
}

pub(super) fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::new(Code::Failed, format!("cannot create the certificate: {error}"), "check its names")
}

pub(super) fn now() -> u64 {
    clock::unix_ms() / 1_000
}

pub(super) fn params(
    common_name: &str,
    hosts: &[String],
    not_after: u64,
) -> Result<CertificateParams, Failure> {
    let at = |seconds| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds);
    let mut params = CertificateParams::new(hosts).map_err(failed)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = at(now().saturating_sub(CERTIFICATE_BACKDATE.as_secs()));
    params.not_after = at(not_after);
    Ok(params)
}

fn uri(text: String) -> Result<SanType, Failure> {
    text.try_into().map(SanType::URI).map_err(failed)
}

/// Reads a CA's key, and finds its certificate among those of a file.
pub(super) fn open_issuer(
    folder: &Path,
    file: &str,
    key_file: &str,
) -> Result<(Issuer<'static, KeyPair>, Certificate), String> {
    let key = KeyPair::from_pem(&tls_dir::read_pem(&folder.join(key_file))?);
    let key = key.map_err(|_| {
        tls_dir::within(folder, &format!("{key_file} is not an unencrypted PKCS #8 key"))
    })?;
    let all = tls_dir::certificates(&folder.join(file))?;
    let public_key = *blake3::hash(&key.subject_public_key_info()).as_bytes();
    let own = all.iter().find_map(|der| {
        Some((der, Certificate::parse(der).ok().filter(|it| it.public_key == public_key)?))
    });
    let (der, own) = own.ok_or_else(|| {
        tls_dir::within(folder, &format!("{key_file} is not the key of a certificate in {file}"))
    })?;
    if own.not_after <= now() {
        return Err(tls_dir::within(folder, "the CA has expired"));
    }
    Ok((
        Issuer::from_ca_cert_der(der, key)
            .map_err(|error| tls_dir::within(folder, &error.to_string()))?,
        own,
    ))
}

impl Authority {
    /// Creates a CA, and returns the path of its certificate. An existing CA is never replaced.
    pub fn create(folder: &Path, cluster: &str, valid_for: Duration) -> Result<PathBuf, Failure> {
        let [certificate_file, key_file] =
            [AUTHORITIES, AUTHORITY_KEY].map(|name| folder.join(name));
        if let Some(existing) =
            [&certificate_file, &key_file].into_iter().find(|file| file.exists())
        {
            return Err(exists(existing, "create a new CA in another folder, with --dir"));
        }
        let key = KeyPair::generate().map_err(failed)?;
        // Each CA has a name of its own, because two are trusted at once during a rotation.
        let name = format!("stampede CA {}", &blake3::hash(key.der_bytes()).to_hex()[..8]);
        let mut params = params(&name, &[], now() + valid_for.as_secs())?;
        params.subject_alt_names.push(uri(format!("{SCHEME}{cluster}"))?);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![Usage::KeyCertSign, Usage::CrlSign];
        let certificate = params.self_signed(&key).map_err(failed)?;
        write_file(&key_file, &key.serialize_pem(), PRIVATE, false)?;
        write_file(&certificate_file, &certificate.pem(), PUBLIC, false)?;
        Ok(certificate_file)
    }

    pub fn open(folder: &Path) -> Result<Self, Failure> {
        let open = || {
            let (issuer, own) = open_issuer(folder, AUTHORITIES, AUTHORITY_KEY)?;
            let cluster = own.uris.iter().find_map(|uri| uri.strip_prefix(SCHEME));
            let cluster = cluster.ok_or_else(|| {
                tls_dir::within(folder, "ca.crt names no cluster: issue with its own tools")
            })?;
            let trusted = tls_dir::read_pem(&folder.join(AUTHORITIES))?;
            Ok::<_, String>(Self {
                issuer,
                cluster: cluster.to_owned(),
                not_after: own.not_after,
                trusted,
            })
        };
        open().map_err(|problem| {
            Failure::new(
                Code::Failed,
                problem,
                "pass the CA's folder in --dir, or run `stampede cert create-ca`",
            )
        })
    }

    /// Writes a folder with a new key and its certificate, which does not outlive the CA. Returns
    /// the path of a copy of the certificate that it replaces, if any.
    pub fn issue(
        &self,
        folder: &Path,
        holder: Holder,
        hosts: &[String],
        valid_for: Duration,
    ) -> Result<Option<PathBuf>, Failure> {
        let (name, purposes) = match holder {
            Holder::Node => {
                ("stampede node".to_owned(), vec![Purpose::ServerAuth, Purpose::ClientAuth])
            }
            Holder::Client(caller) if hosts.is_empty() => {
                (caller.to_string(), vec![Purpose::ClientAuth])
            }
            Holder::Client(caller) => {
                (caller.to_string(), vec![Purpose::ServerAuth, Purpose::ClientAuth])
            }
        };
        let identity = Identity { cluster: self.cluster.clone(), holder };
        let mut params = params(&name, hosts, self.not_after.min(now() + valid_for.as_secs()))?;
        params.subject_alt_names.push(uri(identity.to_string())?);
        params.key_usages = vec![Usage::DigitalSignature];
        params.extended_key_usages = purposes;
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(failed)?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(failed)?;
        let previous =
            folder.join(CERTIFICATE).exists().then(|| keep_for_revocation(folder)).transpose()?;
        write_file(&folder.join(AUTHORITIES), &self.trusted, PUBLIC, true)?;
        write_file(&folder.join(KEY), &key.serialize_pem(), PRIVATE, true)?;
        write_file(&folder.join(CERTIFICATE), &certificate.pem(), PUBLIC, true)?;
        Ok(previous)
    }

    /// Returns the unexpired CAs that [`Self::issue`] would remove from the `ca.crt` in `folder`.
    pub fn would_distrust(&self, folder: &Path) -> Vec<Certificate> {
        let kept = read_certificates(&self.trusted).unwrap_or_default();
        let trusted = tls_dir::certificates(&folder.join(AUTHORITIES)).unwrap_or_default();
        let lost = trusted
            .iter()
            .filter(|der| !kept.contains(der))
            .filter_map(|der| Certificate::parse(der).ok());
        lost.filter(|ca| ca.not_after >= now()).collect()
    }
}

/// Returns the DNS names and IP addresses of the certificate in `folder`, so that a renewed
/// certificate can keep them.
pub fn hosts_of(folder: &Path) -> Result<Vec<String>, Failure> {
    let file = folder.join(CERTIFICATE);
    if !file.exists() {
        return Ok(Vec::new());
    }
    tls_dir::chain(&file).and_then(|chain| Ok(Certificate::parse(&chain[0])?.hosts)).map_err(
        |problem| {
            Failure::new(
                Code::Failed,
                format!("cannot tell which names to keep: {problem}"),
                "remove it, and give every name again",
            )
        },
    )
}

/// Saves a copy of the certificate that is being replaced. It stays valid after the renewal, and
/// revoking it requires the file.
fn keep_for_revocation(folder: &Path) -> Result<PathBuf, Failure> {
    let previous = tls_dir::read_pem(&folder.join(CERTIFICATE))
        .map_err(|problem| Failure::new(Code::Failed, problem, "remove it"))?;
    let copy =
        folder.join(format!("previous-{}.crt", &blake3::hash(previous.as_bytes()).to_hex()[..8]));
    write_file(&copy, &previous, PUBLIC, true)?;
    Ok(copy)
}
