//! Causes of a refused certificate, in words that name the file and the remedy.
//!
//! rustls decides what is refused, but its errors name neither the certificate nor the feature.
//! This module also finds problems that rustls tolerates but other TLS libraries refuse.

use std::time::{Duration, UNIX_EPOCH};

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error};
use x509_parser::der_parser::oid::Oid;
use x509_parser::extensions::GeneralName;
use x509_parser::objects::{oid_registry, oid2sn};
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Version};

const ECDSA: &str = "1.2.840.10045.2.1";
const RSA: &str = "1.2.840.113549.1.1.1";
const ED25519: &str = "1.3.101.112";
/// P-256 and P-384.
const CURVES: [&str; 2] = ["1.2.840.10045.3.1.7", "1.3.132.0.34"];
const P521: &str = "1.3.132.0.35";
/// ECDSA with SHA-256 and SHA-384, RSA-PSS, RSA with SHA-256 to SHA-512, and Ed25519.
const SIGNATURES: [&str; 7] = [
    "1.2.840.10045.4.3.2",
    "1.2.840.10045.4.3.3",
    "1.2.840.113549.1.1.10",
    "1.2.840.113549.1.1.11",
    "1.2.840.113549.1.1.12",
    "1.2.840.113549.1.1.13",
    ED25519,
];
/// Key usage, alternative names, basic and name constraints, CRL distribution points, and extended
/// key usage.
const CRITICAL_EXTENSIONS: [&str; 6] =
    ["2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.30", "2.5.29.31", "2.5.29.37"];
const NOT_ISSUED: &str = "tls.crt was not issued by a CA in ca.crt";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Server,
    Client,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Own,
    Intermediate,
    Authority,
}

/// A certificate on the path from the holder to its CA.
struct Link<'a> {
    place: Place,
    certificate: X509Certificate<'a>,
}

fn parse<'a>(place: Place, encoded: &'a [CertificateDer<'_>]) -> impl Iterator<Item = Link<'a>> {
    encoded.iter().filter_map(move |der| {
        Some(Link { place, certificate: X509Certificate::from_der(der).ok()?.1 })
    })
}

/// Builds the path from the first certificate of `chain` to a CA, by following the issuers' names.
/// The path ends early if an issuer is missing.
fn path<'a>(
    chain: &'a [CertificateDer<'_>],
    authorities: &'a [CertificateDer<'_>],
) -> Vec<Link<'a>> {
    let (own, intermediates) = chain.split_at(chain.len().min(1));
    let mut path: Vec<_> = parse(Place::Own, own).collect();
    let mut rest: Vec<_> = parse(Place::Authority, authorities)
        .chain(parse(Place::Intermediate, intermediates))
        .collect();
    rest.sort_by_key(|link| link.validity_problem().is_some());
    while let Some(last) = path.last().filter(|last| last.place != Place::Authority) {
        let issuer = last.certificate.issuer().as_raw();
        let Some(index) =
            rest.iter().position(|link| link.certificate.subject().as_raw() == issuer)
        else {
            break;
        };
        path.push(rest.remove(index));
    }
    path
}

fn name_of(oid: &Oid<'_>) -> String {
    oid2sn(oid, oid_registry()).map_or_else(|_| oid.to_id_string(), str::to_owned)
}

fn is_among(oid: &Oid<'_>, known: &[&str]) -> bool {
    known.contains(&oid.to_id_string().as_str())
}

/// Formats Unix seconds.
pub fn format_time(seconds: u64) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(seconds)).to_string()
}

impl Link<'_> {
    /// Prefixes `problem` with the name of this certificate. The certificate's subject is untrusted
    /// text, so it is quoted and escaped.
    fn describe(&self, problem: &str) -> String {
        let subject = self.certificate.subject().to_string();
        match self.place {
            Place::Own => format!("tls.crt {problem}"),
            Place::Intermediate => format!("the intermediate {subject:?} in tls.crt {problem}"),
            Place::Authority => format!("the CA {subject:?} in ca.crt {problem}"),
        }
    }

    fn validity_problem(&self) -> Option<String> {
        let validity = self.certificate.validity();
        let now = UnixTime::now().as_secs();
        let [from, until] = [validity.not_before, validity.not_after]
            .map(|time| u64::try_from(time.timestamp()).unwrap_or(0));
        let expired = (now > until).then(|| format!("expired at {}", format_time(until)));
        expired.or_else(|| {
            (now < from).then(|| format!("becomes valid only at {}", format_time(from)))
        })
    }

    fn key_problem(&self) -> Option<String> {
        let key = self.certificate.public_key();
        let curve =
            key.algorithm.parameters.as_ref().and_then(|parameters| parameters.as_oid().ok());
        let bits = key.parsed().map_or(0, |key| key.key_size());
        let is_supported_size = if self.place == Place::Own {
            [2048, 3072, 4096].contains(&bits)
        } else {
            (2048..=8192).contains(&bits)
        };
        let kind = match (key.algorithm.algorithm.to_id_string().as_str(), curve) {
            (ED25519, _) => return None,
            (RSA, _) if is_supported_size => return None,
            (RSA, _) => format!("RSA of {bits} bits"),
            (ECDSA, Some(curve)) if is_among(&curve, &CURVES) => return None,
            (ECDSA, Some(curve)) if is_among(&curve, &[P521]) => "ECDSA P-521".to_owned(),
            (ECDSA, Some(curve)) => format!("ECDSA {}", name_of(&curve)),
            (ECDSA, None) => "ECDSA without a named curve".to_owned(),
            _ => name_of(&key.algorithm.algorithm),
        };
        Some(format!(
            "has an unsupported key, {kind}: use ECDSA P-256 or P-384, or RSA of 2048, 3072 or \
             4096 bits"
        ))
    }

    fn constraint_problem(&self) -> Option<String> {
        let constraints = self.certificate.name_constraints().ok()??.value;
        let mut subtrees =
            constraints.permitted_subtrees.iter().chain(&constraints.excluded_subtrees).flatten();
        let kind = subtrees.find_map(|subtree| match subtree.base {
            GeneralName::URI(_) => Some("URIs"),
            GeneralName::DirectoryName(_) => Some("directory names"),
            _ => None,
        })?;
        Some(format!(
            "has a name constraint on {kind}, which is not supported: remove it, and use a CA \
             that issues only for this cluster, or restrict the names in the CA's own policy"
        ))
    }

    /// Finds an unsupported X.509 version or critical extension. A CA is exempt, because its own
    /// extensions are not verified.
    fn encoding_problem(&self) -> Option<String> {
        let certificate = Some(&self.certificate).filter(|_| self.place != Place::Authority)?;
        if certificate.version() != X509Version::V3 {
            return Some(
                "has no extensions (X.509 version 1): issue it with its alternative names and key \
                 usages"
                    .to_owned(),
            );
        }
        let unknown = certificate
            .extensions()
            .iter()
            .find(|it| it.critical && !is_among(&it.oid, &CRITICAL_EXTENSIONS))?;
        Some(format!(
            "has the unsupported critical extension {}: issue it without the critical flag",
            name_of(&unknown.oid)
        ))
    }

    fn signature_problem(&self) -> Option<String> {
        let algorithm = &self.certificate.signature_algorithm.algorithm;
        (self.place != Place::Authority && !is_among(algorithm, &SIGNATURES)).then(|| {
            format!(
                "is signed with {}, which is not supported: have it signed with SHA-256 or SHA-384",
                name_of(algorithm)
            )
        })
    }

    fn usage_problem(&self, purpose: Purpose) -> Option<String> {
        let usages =
            self.certificate.extended_key_usage().ok().flatten().map(|usages| usages.value);
        let (is_allowed, name) = match purpose {
            Purpose::Server => (usages.is_none_or(|usages| usages.server_auth), "server"),
            Purpose::Client => (usages.is_none_or(|usages| usages.client_auth), "client"),
        };
        match (self.place, self.certificate.is_ca()) {
            (Place::Authority, _) => None,
            (Place::Own, true) => Some("is a CA's certificate: issue one with CA:FALSE".to_owned()),
            (Place::Intermediate, false) => {
                Some("is not a CA's certificate: it lacks CA:TRUE".to_owned())
            }
            _ => (!is_allowed)
                .then(|| format!("lacks the extended key usage for {name} authentication")),
        }
    }

    /// Finds a problem with the key usages or with a CA's basic constraints. rustls ignores both,
    /// but OpenSSL and BoringSSL check them.
    fn problem_for_other_libraries(&self) -> Option<String> {
        let usage = self.certificate.key_usage().ok().flatten().map(|usage| usage.value);
        let lacks = match self.place {
            Place::Own => usage
                .is_some_and(|usage| !usage.digital_signature())
                .then_some("the key usage digitalSignature"),
            _ if usage.is_some_and(|usage| !usage.key_cert_sign()) => {
                Some("the key usage keyCertSign")
            }
            _ => (self.certificate.version() == X509Version::V3 && !self.certificate.is_ca())
                .then_some("CA:TRUE"),
        };
        lacks.map(|what| format!("lacks {what}, so most clients refuse it: issue it again"))
    }
}

/// Explains why a handshake refused `chain`.
pub(super) fn explain_refusal(
    error: &Error,
    chain: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
    purposes: &[Purpose],
) -> String {
    let path = path(chain, authorities);
    // Search from the CA down, to report the root cause. A CA's unsupported key would otherwise be
    // reported as an unsupported signature on the certificate below it.
    let found = path.iter().rev().find_map(|link| {
        let problem = link
            .validity_problem()
            .or_else(|| link.key_problem())
            .or_else(|| link.constraint_problem());
        let problem =
            problem.or_else(|| link.encoding_problem()).or_else(|| link.signature_problem());
        let usage_problem = || purposes.iter().find_map(|purpose| link.usage_problem(*purpose));
        let problem = problem.or_else(usage_problem)?;
        Some(link.describe(&problem))
    });
    if let Some(last) = path.last().filter(|last| last.place != Place::Authority) {
        let issuer = last.certificate.issuer().to_string();
        return format!(
            "{NOT_ISSUED}: add the issuer {issuer:?} to ca.crt, or to tls.crt if it is an \
             intermediate"
        );
    }
    found.unwrap_or_else(|| match error {
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => {
            format!("{NOT_ISSUED}, but by another of the same name")
        }
        // Match the text, because rustls does not export the type of these errors.
        error if format!("{error:?}").contains("NameConstraintViolation") => {
            "tls.crt has a DNS name or an IP address that its CA's name constraints forbid"
                .to_owned()
        }
        error if format!("{error:?}").contains("PathLenConstraintViolated") => {
            "tls.crt has more intermediates than its CA's path length allows".to_owned()
        }
        error => format!("tls.crt is refused in a TLS handshake: {error}"),
    })
}

/// Explains why rustls cannot read the holder's own certificate.
pub(super) fn explain_own_certificate(own: &CertificateDer<'_>, error: &Error) -> String {
    let problem =
        parse(Place::Own, std::slice::from_ref(own)).find_map(|link| link.encoding_problem());
    format!("tls.crt {}", problem.unwrap_or_else(|| format!("is unusable: {error}")))
}

/// Explains why rustls cannot use the private key that belongs to `chain`.
pub(super) fn explain_unusable_key(chain: &[CertificateDer<'_>]) -> String {
    let own = parse(Place::Own, chain).min_by_key(|link| link.certificate.is_ca());
    let is_ecdsa = own
        .as_ref()
        .is_some_and(|own| is_among(&own.certificate.public_key().algorithm.algorithm, &[ECDSA]));
    match own.and_then(|own| own.key_problem()) {
        Some(problem) => format!("the pair of tls.key and tls.crt {problem}"),
        None if is_ecdsa => "tls.key lacks its public key, as when Java's keytool made it, or is \
                             another certificate's: add that with `openssl ec -in tls.key \
                             -param_enc named_curve -out NEW`"
            .to_owned(),
        None => "tls.key is damaged, or is not the key of tls.crt".to_owned(),
    }
}

/// Returns the problems for which TLS libraries other than rustls would refuse a server's chain.
pub(super) fn for_other_libraries(
    chain: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
) -> Vec<String> {
    let path = path(chain, authorities);
    let is_own_ca =
        |link: &Link<'_>| link.place != Place::Own && link.certificate == path[0].certificate;
    path.iter()
        .filter(|link| !is_own_ca(link))
        .filter_map(|link| Some(link.describe(&link.problem_for_other_libraries()?)))
        .collect()
}

/// Returns the problems for which clients would refuse a server's chain, as far as they can be
/// found without knowing the CA.
pub(super) fn public_server_problems(chain: &[CertificateDer<'_>]) -> Vec<String> {
    let own = parse(Place::Own, chain).next().filter(|own| !own.certificate.is_ca());
    let unfit = own.and_then(|own| Some(own.describe(&own.usage_problem(Purpose::Server)?)));
    // Check only the direct issuer, and only if it is not a root. Clients have their own copy of
    // the root, and may build a different path to it.
    let issuer = path(chain, &[])
        .into_iter()
        .nth(1)
        .filter(|link| link.certificate.subject() != link.certificate.issuer());
    unfit
        .into_iter()
        .chain(issuer.and_then(|issuer| Some(issuer.describe(&issuer.validity_problem()?))))
        .collect()
}

/// Warns of an Ed25519 key on the path of a server's certificate.
pub(super) fn ed25519_warning(
    chain: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
) -> Option<String> {
    let has_ed25519 =
        |link: &&Link<'_>| is_among(&link.certificate.public_key().algorithm.algorithm, &[ED25519]);
    let problem =
        "has an Ed25519 key, which browsers and some gRPC libraries refuse: prefer ECDSA P-256";
    path(chain, authorities).iter().find(has_ed25519).map(|link| link.describe(problem))
}

/// Returns a warning for each CA that cannot be trusted, for example because it has expired.
pub(super) fn authority_warnings(authorities: &[CertificateDer<'_>]) -> Vec<String> {
    let unusable = parse(Place::Authority, authorities).filter_map(|link| {
        let problem = link
            .validity_problem()
            .or_else(|| link.key_problem())
            .or_else(|| link.constraint_problem())?;
        Some(link.describe(&format!("is not trusted, because it {problem}")))
    });
    unusable.collect()
}
