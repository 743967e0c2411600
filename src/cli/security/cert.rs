//! `cert create-ca|create-node|create-client|signing|inspect`: certificates without any other tool.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_admin::limits::CERTIFICATE_LIFETIME_MAX;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::values::{parse_duration, parse_host, parse_name};
use stampede_client::{Format, Global, note};
use stampede_config::tls_dir::authority::{Authority, hosts_of};
use stampede_config::tls_dir::files::exists;
use stampede_config::tls_dir::{self, AUTHORITIES, CERTIFICATE, LOOPBACK, check, signing};
use stampede_domain::{Caller, Credential, Role};
use stampede_input as input;
use stampede_net::security::{Certificate, Findings, Holder};
use stampede_pdf::Signer;
use stampede_sealer::limits::ISSUER_NAME_CHARS_MAX;

use super::parse_role;
use crate::help::examples;
use crate::output::{self, Record};

const COLUMNS: [&str; 6] = ["file", "identity", "hosts", "issuer", "expires_at_ms", "key_hash"];

#[derive(Debug, Subcommand)]
pub(crate) enum CertCommand {
    /// Create a cluster's certificate authority: ca.crt and ca.key
    ///
    /// ca.key can issue any role, so keep it off the nodes.
    #[command(after_help = examples!("stampede cert create-ca stamps"))]
    CreateCa {
        /// Name of the cluster in all its certificates
        #[arg(value_parser = parse_name)]
        cluster: String,
        /// Folder to create it in
        #[arg(long, value_name = "DIR", default_value = "certs")]
        dir: PathBuf,
        /// Time until it expires
        #[arg(long, value_name = "DURATION", default_value = "10years", value_parser = parse_lifetime)]
        valid_for: Duration,
    },
    /// Create a folder for each node, named after its host, to use as its security.tls_dir
    #[command(after_help = examples!("stampede cert create-node node-1,node-2,node-3"))]
    CreateNode {
        /// DNS name or IP address at which clients reach a node
        #[arg(required = true, value_name = "HOST", value_delimiter = ',', value_parser = parse_host)]
        hosts: Vec<String>,
        /// Further names of each of these nodes, such as a load balancer's
        #[arg(long, value_name = "HOST", value_delimiter = ',', value_parser = parse_host)]
        also: Vec<String>,
        #[command(flatten)]
        issue: IssueArgs,
    },
    /// Create the folder ROLE-NAME for a client, to use as its --tls-dir
    #[command(after_help = examples!("stampede cert create-client operator on-call"))]
    CreateClient {
        /// portal, gateway, verifier, clerk, auditor, operator, admin, drill or sealer
        #[arg(value_parser = parse_role)]
        role: Role,
        /// Its name in the audit trail
        #[arg(value_parser = parse_name)]
        name: String,
        /// For a sealer: its DNS names or IP addresses, so that the certificate also serves HTTPS
        #[arg(long, value_name = "HOST", value_delimiter = ',', value_parser = parse_host)]
        hosts: Vec<String>,
        /// For a portal: allow accounts that overlap another portal's
        #[arg(long)]
        share_accounts: bool,
        #[command(flatten)]
        issue: IssueArgs,
    },
    /// Create the certificate with which a sealer signs documents, and a root for it
    ///
    /// PDF readers trust root.crt. A sealer needs only signing.crt and signing.key. root.key renews
    /// them, so keep it off the sealers.
    #[command(after_help = examples!("stampede cert signing --name Example --out signing"))]
    Signing {
        /// Name of the issuer, which PDF readers show as the signer
        #[arg(long, value_name = "ISSUER", value_parser = parse_issuer)]
        name: String,
        /// Folder to create the files in
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        /// Folder for root.crt and root.key, if the sealers can read --out [default: --out]
        #[arg(long, value_name = "DIR")]
        root_dir: Option<PathBuf>,
        /// Time until it expires; it ends with the root at the latest
        #[arg(long, value_name = "DURATION", default_value = "10years", value_parser = parse_lifetime)]
        valid_for: Duration,
        /// Renew: replace signing.crt and signing.key, under the same root
        #[arg(long)]
        overwrite: bool,
    },
    /// Show the certificates in PEM files or folders, and check a folder as a node or a client
    /// would
    Inspect {
        /// A file, or a folder with ca.crt, tls.crt or signing.crt
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct IssueArgs {
    /// Folder of the CA, in which the new folders are created
    #[arg(long, value_name = "DIR", default_value = "certs")]
    dir: PathBuf,
    /// Time until it expires; it ends with the CA at the latest
    #[arg(long, value_name = "DURATION", default_value = "1year", value_parser = parse_lifetime)]
    valid_for: Duration,
    /// Renew: replace the files of an existing folder, and keep the names in its certificate
    #[arg(long)]
    overwrite: bool,
    /// With --overwrite: DNS names or IP addresses that the new certificate no longer has
    #[arg(long, value_name = "HOST", value_delimiter = ',', value_parser = parse_host, requires = "overwrite")]
    drop: Vec<String>,
}

fn parse_lifetime(text: &str) -> Result<Duration, String> {
    let within = |lifetime: &Duration| {
        (Duration::from_secs(1)..=CERTIFICATE_LIFETIME_MAX).contains(lifetime)
    };
    Some(parse_duration(text)?)
        .filter(within)
        .ok_or_else(|| "must be 1 second to 100 years".to_owned())
}

fn parse_issuer(text: &str) -> Result<String, String> {
    let name = input::unquote(text);
    let is_valid = (1..=ISSUER_NAME_CHARS_MAX).contains(&name.chars().count())
        && !name.contains(char::is_control);
    is_valid
        .then(|| name.to_owned())
        .ok_or_else(|| format!("must be 1 to {ISSUER_NAME_CHARS_MAX} characters on one line"))
}

pub(crate) fn run(global: &Global, command: &CertCommand) -> Result<(), Failure> {
    let format = global.output;
    let files = match command {
        CertCommand::CreateCa { cluster, dir, valid_for } => {
            vec![Authority::create(dir, cluster, *valid_for)?]
        }
        CertCommand::CreateNode { hosts, also, issue } => {
            let names = |host: &String| {
                [host].into_iter().chain(also).cloned().chain(LOOPBACK.map(str::to_owned)).collect()
            };
            issue.write(
                Holder::Node,
                hosts.iter().map(|host| (host.replace('*', "any"), names(host))).collect(),
            )?
        }
        CertCommand::CreateClient { role, name, hosts, share_accounts, issue } => {
            // A certificate with host names lets its holder act as a server of the cluster. Among
            // the clients, only a sealer may do that.
            if !hosts.is_empty() && *role != Role::Sealer {
                return Err(Failure::new(
                    Code::Usage,
                    "only a sealer's certificate has hosts",
                    "leave out --hosts",
                ));
            }
            let folder = format!("{}-{name}", role.name());
            let caller =
                Caller::new(*role, name, Credential::Certificate).expect("the name was parsed");
            let is_renewal = issue.dir.join(&folder).join(CERTIFICATE).exists();
            if issue.overwrite || !is_renewal {
                // A renewal opens no further accounts.
                let may_share_accounts = *share_accounts || is_renewal;
                super::key::check_new_certificate(global, &issue.dir, &caller, may_share_accounts)?;
            }
            let loopback = LOOPBACK.into_iter().filter(|_| !hosts.is_empty()).map(str::to_owned);
            let hosts = hosts.iter().cloned().chain(loopback).collect();
            issue.write(Holder::Client(caller), vec![(folder, hosts)])?
        }
        CertCommand::Signing { name, out, root_dir, valid_for, overwrite } => {
            signing::create(out, root_dir.as_ref().unwrap_or(out), name, *valid_for, *overwrite)?;
            vec![out.join(signing::CERTIFICATE)]
        }
        CertCommand::Inspect { paths } => return inspect(format, paths),
    };
    print(format, &files)
}

impl IssueArgs {
    /// Issues a certificate for each of `folders`, which pairs a folder's name with its hosts.
    /// Returns the paths of the certificates.
    fn write(
        &self,
        holder: Holder,
        folders: Vec<(String, Vec<String>)>,
    ) -> Result<Vec<PathBuf>, Failure> {
        let authority = Authority::open(&self.dir)?;
        let files: Vec<_> =
            folders.iter().map(|(name, _)| self.dir.join(name).join(CERTIFICATE)).collect();
        if let Some(existing) = files.iter().find(|file| file.exists() && !self.overwrite) {
            return Err(exists(existing, "add --overwrite to renew it"));
        }
        for (folder, hosts) in self.with_kept_hosts(folders)? {
            let distrusted = authority.would_distrust(&folder);
            if let Some(copy) = authority.issue(&folder, holder, &hosts, self.valid_for)? {
                note!(
                    "the previous certificate stays valid; to end that once the new one is in \
                     use, run: stampede key revoke --certificate {}",
                    copy.display()
                );
            }
            for Certificate { subject, .. } in distrusted {
                let folder = folder.display();
                let trusted = self.dir.join(AUTHORITIES);
                note!(
                    "warning: {folder} no longer trusts the CA {subject:?}, because that is not \
                     in {}",
                    trusted.display()
                );
            }
        }
        Ok(files)
    }

    /// Returns each folder with the hosts for its new certificate. The hosts of the existing
    /// certificate are added to the given hosts, unless `--drop` names them.
    fn with_kept_hosts(
        &self,
        folders: Vec<(String, Vec<String>)>,
    ) -> Result<Vec<(PathBuf, Vec<String>)>, Failure> {
        let is_same = |one: &str, other: &str| {
            one.parse::<IpAddr>()
                .map_or(one.eq_ignore_ascii_case(other), |ip| other.parse() == Ok(ip))
        };
        let mut renewals = Vec::new();
        let mut not_found = self.drop.clone();
        for (name, mut hosts) in folders {
            if let Some(both) =
                self.drop.iter().find(|dropped| hosts.iter().any(|host| is_same(host, dropped)))
            {
                let message = format!("{both} is a name that the new certificate must have");
                return Err(Failure::new(Code::Usage, message, "leave it out of --drop"));
            }
            let folder = self.dir.join(name);
            for previous in hosts_of(&folder)? {
                not_found.retain(|dropped| !is_same(dropped, &previous));
                if !hosts.iter().chain(&self.drop).any(|host| is_same(host, &previous)) {
                    hosts.push(previous);
                }
            }
            hosts.sort();
            hosts.dedup();
            renewals.push((folder, hosts));
        }
        match not_found.first() {
            Some(host) => {
                let message = format!("no certificate to renew has the name {host}");
                Err(Failure::new(
                    Code::Usage,
                    message,
                    "see the names with `stampede cert inspect`",
                ))
            }
            None => Ok(renewals),
        }
    }
}

fn refused(problem: String) -> Failure {
    Failure::new(
        Code::VerificationFailed,
        problem,
        "docs/operate/certificates.md says what each file must contain",
    )
}

fn print(format: Format, files: &[PathBuf]) -> Result<(), Failure> {
    let mut records = Vec::new();
    for file in files {
        for der in tls_dir::certificates(file).map_err(refused)? {
            records.push(describe(file, &Certificate::parse(&der).map_err(refused)?));
        }
    }
    output::print_records(format, &COLUMNS, records);
    Ok(())
}

fn describe(file: &Path, certificate: &Certificate) -> Record {
    // The names are untrusted text.
    let shown = |text: &String| text.escape_debug().to_string();
    let names = if certificate.uris.is_empty() {
        std::slice::from_ref(&certificate.subject)
    } else {
        &certificate.uris[..]
    };
    let identity = names.iter().map(shown).collect::<Vec<_>>().join(" ");
    vec![
        ("file", json!(file.display().to_string())),
        ("identity", json!(if certificate.is_ca { format!("CA {identity}") } else { identity })),
        ("hosts", certificate.hosts.iter().map(shown).collect()),
        ("issuer", json!(shown(&certificate.issuer))),
        ("expires_at_ms", json!(certificate.not_after.saturating_mul(1_000))),
        ("key_hash", json!(hex::encode(&certificate.public_key[..8]))),
    ]
}

fn inspect(format: Format, paths: &[PathBuf]) -> Result<(), Failure> {
    let files_of = |path: &PathBuf| {
        let present: Vec<_> = [CERTIFICATE, AUTHORITIES, signing::CERTIFICATE]
            .map(|name| path.join(name))
            .into_iter()
            .filter(|file| file.exists())
            .collect();
        if present.is_empty() && path.is_dir() {
            vec![path.join(CERTIFICATE)]
        } else if present.is_empty() {
            vec![path.clone()]
        } else {
            present
        }
    };
    print(format, &paths.iter().flat_map(files_of).collect::<Vec<_>>())?;
    let mut findings = Findings::default();
    for path in paths {
        let checked = if path.is_dir() {
            check_folder(path)
        } else {
            check_expiry(path).map(|()| Findings::default())
        };
        findings.add(checked.map_err(refused)?);
    }
    for warning in &findings.warnings {
        note!("warning: {warning}");
    }
    if findings.mistakes.is_empty() { Ok(()) } else { Err(refused(findings.mistakes.join("\n"))) }
}

/// Checks a folder by loading it as the node, client or sealer that uses it would.
fn check_folder(folder: &Path) -> Result<Findings, String> {
    let has = |name| folder.join(name).exists();
    if has(signing::CERTIFICATE) {
        check_expiry(&folder.join(signing::CERTIFICATE))?;
    }
    if has(signing::CERTIFICATE) && has(signing::KEY) {
        let [chain, key] =
            [signing::CERTIFICATE, signing::KEY].map(|name| tls_dir::read_pem(&folder.join(name)));
        Signer::from_pem(chain?.as_bytes(), key?.as_bytes())
            .map_err(|problem| tls_dir::within(folder, &problem))?;
    }
    if !has(CERTIFICATE) {
        return if has(AUTHORITIES) { check::client(folder) } else { Ok(Findings::default()) };
    }
    let Certificate { identity, uris, .. } = tls_dir::key_pair(folder)?.certificate()?;
    match identity.map(|identity| identity.holder) {
        Some(Holder::Node) => Ok(check::node(folder, &[])?.1),
        Some(Holder::Client(_)) => check::client(folder),
        None if uris.iter().any(|uri| uri.starts_with("spiffe:")) => {
            let forms = "spiffe://CLUSTER/node or spiffe://CLUSTER/ROLE/NAME";
            Err(tls_dir::within(
                folder,
                &format!(
                    "tls.crt is not a node's or a client's: it needs exactly one URI name, {forms}"
                ),
            ))
        }
        None => {
            note!(
                "warning: {}",
                tls_dir::within(
                    folder,
                    "tls.crt names no node or role: it only suits gateways.tls_dir"
                )
            );
            Ok(check::https(folder)?.1)
        }
    }
}

fn check_expiry(file: &Path) -> Result<(), String> {
    for der in tls_dir::certificates(file)? {
        if Certificate::parse(&der)?.not_after < clock::unix_ms() / 1_000 {
            return Err(format!("{} contains a certificate that has expired", file.display()));
        }
    }
    Ok(())
}
