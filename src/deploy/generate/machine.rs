//! `generate machine`: the folder that installs one node, made from the cluster's own folder.
//!
//! It lies among the cluster's secrets, but never contains the CA's key or the backups' private
//! key. Without the secrets, it is temporary and has none, so the machine keeps its own.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_client::terminal::print_line;
use stampede_client::values::parse_host;
use stampede_config::Config;
use stampede_config::tls_dir::authority::Authority;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_config::tls_dir::{self, CERTIFICATE, LOOPBACK};
use stampede_input as input;
use stampede_input::endpoint;
use stampede_net::security::Holder;
use stampede_peers::token;
use tempfile::TempDir;
use toml::Value;

use super::balancer::Balancer;
use super::folder::{
    FileSetting, SHARED, file_settings, load, own_webhook_certificate, read, subfolders, variable,
};
use super::history::{History, checksum};
use super::hosts::{self, Hosts};
use super::installer::{self, Installer};
use super::{
    backup_host, backups, cannot_write, private_folder, restore, sealer, secrets, settings,
};
use crate::limits::GENERATED_CERTIFICATE_LIFETIME;

pub(crate) const CERTS: &str = "certs";
pub(crate) const MACHINES: &str = "machines";
/// Only the folder of a machine that joins has this file, with its token.
pub(crate) const JOIN: &str = "join.env";
pub(crate) const JOIN_VARIABLE: &str = "STAMPEDE_JOIN";
const INSTALLER: Installer = Installer {
    service_files: &[
        "stampede.service",
        "stampede.sysusers.conf",
        "stampede.tmpfiles.conf",
        "node.env",
    ],
};
const REHEARSAL: &str = carried!("systemd/rehearsal.toml");

#[derive(Debug, Args)]
pub struct MachineArgs {
    /// DNS name or IP address of the machine
    #[arg(value_parser = parse_machine)]
    host: String,
    /// For a new member: the token from `stampede member add` or `stampede member replace`
    #[arg(long, value_name = "TOKEN")]
    join: Option<String>,
    /// Folder from `stampede generate cluster`
    #[arg(long, value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    #[command(flatten)]
    shared: SharedArgs,
}

#[derive(Debug, Args)]
pub(crate) struct SharedArgs {
    /// Further names in the certificate of each node, such as a load balancer's
    #[arg(long, value_name = "HOST", value_delimiter = ',', value_parser = parse_host)]
    pub(crate) also: Vec<String>,
    /// The stampede program to install, if the machines need another build [default: this one]
    #[arg(long, value_name = "FILE")]
    pub(super) program: Option<PathBuf>,
}

impl SharedArgs {
    pub(crate) fn program(&self) -> Result<PathBuf, Failure> {
        let unusable = |cause: &dyn std::fmt::Display| {
            Failure::new(
                Code::Usage,
                format!("cannot read the program: {cause}"),
                "pass its file to --program",
            )
        };
        let path = self
            .program
            .clone()
            .map_or_else(std::env::current_exe, Ok)
            .map_err(|error| unusable(&error))?;
        if path.is_file() {
            Ok(path)
        } else {
            Err(unusable(&format_args!("{} is not a file", path.display())))
        }
    }
}

pub(crate) fn parse_machine(text: &str) -> Result<String, String> {
    let host = parse_host(text)?;
    if host.starts_with('*') {
        Err("must name one machine, without a wildcard".to_owned())
    } else {
        Ok(host)
    }
}

pub(crate) fn at_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Returns the hosts of the founding members.
pub(crate) fn member_hosts(config: &Config) -> Vec<String> {
    config.cluster.members.iter().map(|member| host_of(&member.peer)).collect()
}

pub(crate) fn host_of(address: &str) -> String {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']']).to_ascii_lowercase()
}

pub fn run(args: &MachineArgs) -> Result<(), Failure> {
    restore::check_none_pending(&args.dir)?;
    secrets::require(&args.dir, "a machine's folder")?;
    let program = args.shared.program()?;
    let machines = Machines::open(&args.dir, &args.shared.also)?;
    let mut hosts = Hosts::read(&args.dir, &machines.config)?;
    let balancer = Balancer::open(&args.dir, Some(&machines.config))?;
    let join = args.join.as_deref().map(input::unquote);
    if let Some(text) = join {
        let refused = |problem| {
            Failure::new(Code::Usage, problem, "create a token with `stampede member add`")
        };
        let theirs = token::parse(text).map_err(refused)?.cluster_name;
        let ours = &machines.config.cluster.name;
        if theirs != *ours {
            return Err(refused(format!(
                "the token is for cluster {theirs:?}, but this folder is that of {ours}"
            )));
        }
    }

    let host = &args.host;
    let is_new = join.is_some() && !hosts.nodes.contains(host);
    if is_new {
        hosts.nodes.push(host.clone());
    }
    let write_folders = || {
        let mut folders = Vec::new();
        if hosts.backup.as_ref() == Some(host) {
            folders.push(backup_host::write(&machines, host)?);
        }
        if hosts.sealers.contains(host) {
            folders.push(sealer::write(&machines, host, &hosts.nodes)?);
        }
        if hosts.nodes.contains(host) || folders.is_empty() {
            folders.push(machines.write(host, join)?);
        }
        Ok::<_, Failure>(folders)
    };

    // The program changes only once the host has been accepted.
    for folder in write_folders()? {
        installer::set_own_program(&folder, args.shared.program.as_deref())?;
        note!("wrote {}", folder.display());
    }
    if args.shared.program.is_none() {
        installer::set_program(&program, &args.dir)?;
        write_folders()?;
    }

    if is_new && hosts::is_saved(&args.dir) {
        hosts.save(&args.dir)?;
    }
    machines.write_rehearsal(&hosts)?;
    secrets::publish_authorities(&args.dir)?;
    balancer.write(None)?;
    print_line(&format!("{} {}", installer::command(&args.dir), args.host));
    Ok(())
}

/// The parts that the folders of all machines share.
pub(crate) struct Machines<'a> {
    pub(crate) config: Config,
    pub(crate) dir: &'a Path,
    /// The folder of secrets, or else the path of `scratch`. It holds the machines' folders.
    pub(crate) place: PathBuf,
    scratch: Option<TempDir>,
    also: &'a [String],
    /// Names and contents of the files for `/etc/stampede`.
    files: Vec<(String, String)>,
    /// The names of the serial key files among `files`, one on each line.
    pub(crate) serial_keys: String,
}

impl<'a> Machines<'a> {
    pub(crate) fn open(dir: &'a Path, also: &'a [String]) -> Result<Self, Failure> {
        secrets::check_none_misplaced(dir)?;
        let config = load(dir.join(SHARED))?;
        backups::require_target(dir, &config.backup.target)?;

        // Within `dir`, the machines' folders can link to its program.
        let scratch = secrets::are_absent(dir).then(|| tempfile::tempdir_in(dir));
        let scratch = scratch.transpose().map_err(|error| cannot_write(dir, &error))?;
        let place = scratch.as_ref().map_or_else(|| secrets::place(dir), |it| it.path().to_owned());

        let shared = read(&dir.join(SHARED))?;
        let mut files = Vec::new();
        let mut serial_keys = String::new();
        for setting in file_settings(&shared)? {
            for name in setting.own_names() {
                if setting.section == "serials" {
                    serial_keys.extend([name.as_str(), "\n"]);
                }
                if scratch.is_none() {
                    files.push((name.clone(), read(&place.join(name))?));
                }
            }
        }
        if let Some(name) = own_webhook_certificate(&place, &config) {
            for file in tls_dir::FILES.map(|file| format!("{name}/{file}")) {
                if place.join(&file).exists() {
                    files.push((file.clone(), read(&place.join(file))?));
                }
            }
        }
        files.extend(backups::credential_files(dir, "/etc/stampede")?);
        files.push((SHARED.to_owned(), shared));

        installer::adopt_program(dir)?;
        remember_configurations(dir)?;
        Ok(Self { config, dir, place, scratch, also, files, serial_keys })
    }

    pub(crate) const fn has_secrets(&self) -> bool {
        self.scratch.is_none()
    }

    pub(crate) fn folder(&self, host: &str) -> PathBuf {
        self.place.join(MACHINES).join(host)
    }

    /// Returns the token with which `host` joins or has joined.
    pub(crate) fn token(&self, host: &str) -> Option<String> {
        let text = input::read_file(&self.folder(host).join(JOIN)).ok()?;
        variable(&text, JOIN_VARIABLE).map(str::to_owned)
    }

    /// Whether `host` is a founding member, or has a token.
    pub(crate) fn has_identity(&self, host: &str) -> bool {
        self.token(host).is_some() || self.founding_node(host).is_ok()
    }

    /// Writes or refreshes the folder of `host`. If no `token` is given, the folder keeps any join
    /// token that it already has.
    pub(crate) fn write(&self, host: &str, token: Option<&str>) -> Result<PathBuf, Failure> {
        let folder = self.folder(host);
        let saved = input::read_file(&folder.join(JOIN)).ok();
        let given = token.map(|token| format!("{JOIN_VARIABLE}={token}\n"));
        let is_new_member = given.is_some() && given != saved;
        let join = given.or(saved);
        let node = if join.is_some() { self.joining_node(host) } else { self.founding_node(host)? };
        let tls = self.has_secrets().then(|| self.certificate(host, is_new_member)).transpose()?;

        private_folder(&folder)?;
        let write = |name: &str, text: &str| write_file(&folder.join(name), text, PRIVATE, true);
        join.iter().try_for_each(|line| write(JOIN, line))?;
        for (name, text) in &self.files {
            write(&format!("etc/{name}"), text)?;
        }
        if let Some(tls) = tls {
            for name in tls_dir::FILES {
                let text = tls_dir::read_pem(&tls.join(name)).map_err(unusable_certificate)?;
                write(&format!("etc/tls/{name}"), &text)?;
            }
        }
        write(
            "etc/node.toml",
            &format!(
                "# /etc/stampede/node.toml: settings of {host}. Read after shared.toml.\n\n{node}"
            ),
        )?;
        write("serial-keys", &self.serial_keys)?;
        INSTALLER.write(&folder, host, &self.config.backup.target, self.dir)?;
        Ok(folder)
    }

    /// Makes `host` a founding member of a restored cluster. It gets a new certificate, because the
    /// old one may have expired or be locked out.
    pub(crate) fn reset(&self, host: &str) -> Result<(), Failure> {
        let token = self.folder(host).join(JOIN);
        if token.exists() {
            fs::remove_file(&token).map_err(|error| cannot_write(&token, &error))?;
        }
        self.certificate(host, true).map(drop)
    }

    /// Writes the configuration for a rehearsal, which names each file in the folder of secrets.
    pub(crate) fn write_rehearsal(&self, hosts: &Hosts) -> Result<(), Failure> {
        let Some(first) = hosts.nodes.iter().find(|host| self.has_identity(host)) else {
            return Ok(());
        };
        let path = |name: &String| Value::from(secrets::path_from(self.dir, name));

        let tls = path(&format!("{CERTS}/{first}"));
        let mut text = settings::set(REHEARSAL, "security", "tls_dir", &tls.to_string());
        for FileSetting { section, key, names } in file_settings(&read(&self.dir.join(SHARED))?)? {
            let value = match &names[..] {
                [] => continue,
                [name] if key.ends_with("_file") => path(name),
                all => Value::Array(all.iter().map(path).collect()),
            };
            text = settings::set(&text, &section, &key, &value.to_string());
        }
        write_file(&self.dir.join("rehearsal.toml"), &text, PRIVATE, true)
    }

    fn joining_node(&self, host: &str) -> String {
        let [client, peer] = [self.config.listen.client, self.config.listen.peer]
            .map(|address| at_port(host, address.port()));
        format!("[advertise]\nclient = \"{client}\"\npeer = \"{peer}\"\n")
    }

    fn founding_node(&self, host: &str) -> Result<String, Failure> {
        let peer = at_port(host, self.config.listen.peer.port());
        let member = self
            .config
            .cluster
            .members
            .iter()
            .find(|member| endpoint::is_same(&member.peer, &peer));
        member.map(|member| format!("[node]\nid = {}\n", member.id)).ok_or_else(|| {
            let message = format!("{} lists no member at {peer}", self.dir.join(SHARED).display());
            Failure::new(
                Code::Usage,
                message,
                "for a new member, pass the token from `stampede member add` to --join",
            )
        })
    }

    /// Returns the names that all nodes' certificates share, such as a load balancer's.
    fn common_names(&self) -> Vec<String> {
        let hosts = subfolders(&self.place.join(MACHINES));
        let certificates = hosts
            .iter()
            .flat_map(|host| tls_dir::key_pair(&self.place.join(CERTS).join(host))?.certificate());
        let lists: Vec<_> = certificates.map(|certificate| certificate.hosts).collect();

        let mut names = lists.first().cloned().unwrap_or_default();
        names.retain(|name| !hosts.contains(name) && lists.iter().all(|list| list.contains(name)));
        names
    }

    /// Returns the folder of the host's certificate, and issues the certificate if there is none. A
    /// new member always gets a new key, because the cluster refuses the key of a removed member.
    fn certificate(&self, host: &str, is_new_member: bool) -> Result<PathBuf, Failure> {
        let certs = self.place.join(CERTS);
        let folder = certs.join(host);
        let read = || tls_dir::key_pair(&folder)?.certificate();
        let existing = folder
            .join(CERTIFICATE)
            .exists()
            .then(read)
            .transpose()
            .map_err(unusable_certificate)?;
        let is_kept = existing.is_some() && !is_new_member;
        let mut hosts = existing.map(|certificate| certificate.hosts).unwrap_or_default();
        if !is_kept {
            hosts.extend(
                LOOPBACK
                    .into_iter()
                    .chain([host])
                    .map(str::to_owned)
                    .chain(self.also.iter().cloned()),
            );
            hosts.extend(self.common_names());
            hosts.sort();
            hosts.dedup();
            Authority::open(&certs)?.issue(
                &folder,
                Holder::Node,
                &hosts,
                GENERATED_CERTIFICATE_LIFETIME,
            )?;
        } else if let Some(missing) = self.also.iter().find(|name| !hosts.contains(name)) {
            return Err(Failure::new(
                Code::RefusedForSafety,
                format!(
                    "the certificate in {} already exists, and lacks the name {missing}",
                    folder.display()
                ),
                format!(
                    "run `stampede cert create-node {host} --also {missing} --overwrite` beside \
                     {CERTS}, and repeat this"
                ),
            ));
        }
        tls_dir::of_node(&folder).map_err(unusable_certificate)?;
        Ok(folder)
    }
}

/// Records each `shared.toml` that a machine may have got from this folder, before it is replaced.
fn remember_configurations(dir: &Path) -> Result<(), Failure> {
    let machines = secrets::place(dir).join(MACHINES);
    let hosts = subfolders(&machines);
    let texts =
        hosts.iter().flat_map(|host| fs::read(machines.join(host).join("etc").join(SHARED)));
    let checksums: Vec<_> =
        texts.map(checksum).chain([checksum(read(&dir.join(SHARED))?)]).collect();
    History::update(dir, |history| history.revisions.extend(checksums))
}

pub(super) fn unusable_certificate(problem: String) -> Failure {
    Failure::new(
        Code::VerificationFailed,
        problem,
        "renew it with `stampede cert create-node HOST --overwrite`",
    )
}
