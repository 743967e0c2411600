//! `generate cluster`: the secrets of a new cluster, a context, and a folder for each machine.
//!
//! Repeating the command creates only what is missing. `shared.toml` is written after the CA and
//! the serial key. So if that file exists, a missing secret must have been lost, and the command
//! does not generate a new one. The tokens of `/metrics` are the exception.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use stampede_base::exit::{Code, Failure};
use stampede_client::terminal::print_line;
use stampede_client::values::parse_name;
use stampede_client::{contexts, note};
use stampede_config::tls_dir::authority::Authority;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_config::tls_dir::{self, AUTHORITIES, CERTIFICATE};
use stampede_config::{Config, https_url};
use stampede_consensus::limits::MEMBERS_MAX;
use stampede_domain::{Caller, Credential, Role};
use stampede_input as input;
use stampede_net::limits::{SAMPLE_ACCOUNT_STAMPS_MAX, SAMPLE_PORTAL_STAMPS_MAX};
use stampede_net::security::{Certificate, Holder};
use stampede_sealer as sealer;

use super::backups::{self, BackupArgs};
use super::balancer::Balancer;
use super::folder::{SERIAL_KEY, SHARED, load, read, was_initialized};
use super::hosts::{self, Hosts};
use super::machine::{self, CERTS, MACHINES, Machines, SharedArgs, at_port, parse_machine};
use super::{
    backup_host, installer, private_folder, prometheus, restore, secrets, settings, shell_word,
};
use crate::limits::{GENERATED_CA_LIFETIME, GENERATED_CERTIFICATE_LIFETIME};

const TEMPLATE: &str = carried!("systemd/shared.toml");

#[derive(Debug, Args)]
pub struct ClusterArgs {
    /// Name of the cluster, in its configuration, its certificates and your context
    #[arg(value_parser = parse_name)]
    name: String,
    /// DNS names or IP addresses at which the machines reach each other, and clients reach them
    #[arg(long, value_name = "HOST", value_delimiter = ',', value_parser = parse_machine)]
    hosts: Vec<String>,
    /// Address that publishes /verify/; every QR code leads there, and cannot be changed later
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    public_url: Option<String>,
    /// Name in the admin's certificate, and so in the audit trail
    #[arg(long, value_name = "NAME", default_value = "ops", value_parser = parse_name)]
    admin_name: String,
    /// Folder to create; its secrets go beside it, into DIR.secrets [default: the cluster's name]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Prepare the saved folder of a lost cluster for a restore: choose a new backup target, renew
    /// the certificates, and take new machines from --hosts
    #[arg(long)]
    restore: bool,
    /// With --restore: a machine whose node's data survives; may be repeated
    #[arg(long, requires = "restore", value_name = "HOST", value_delimiter = ',', value_parser = parse_machine)]
    survivor: Vec<String>,
    #[command(flatten)]
    backups: BackupArgs,
    #[command(flatten)]
    shared: SharedArgs,
}

/// Parses a public URL, which must be valid for both the nodes and the sealers.
fn parse_url(text: &str) -> Result<String, String> {
    sealer::public_url(&https_url(input::unquote(text))?)
}

pub fn run(args: &ClusterArgs) -> Result<(), Failure> {
    let dir = args.dir.clone().unwrap_or_else(|| PathBuf::from(&args.name));
    check_hosts(&args.hosts)?;
    let program = args.shared.program()?;

    let is_converted_now = dir.join(SHARED).exists() && secrets::place(&dir) == dir;
    // A conversion may have been interrupted.
    secrets::move_out(&dir)?;
    let certs = secrets::place(&dir).join(CERTS);
    let is_new = !dir.join(SHARED).exists() && !secrets::place(&dir).join(MACHINES).exists();
    if !is_new {
        secrets::require(&dir, "this command")?;
    }
    contexts::check_free(&args.name, &certs)?;
    if !is_new || certs.join(AUTHORITIES).exists() {
        check_authority(&certs, &args.name)?;
    }

    if !args.restore {
        restore::check_none_pending(&dir)?;
        if is_new {
            create(&dir, args)?;
        }
    }
    let saved = load(dir.join(SHARED))?;
    let hosts = choose_hosts(&dir, &saved, args)?;
    // Nothing changes unless the later steps have what they need.
    if args.restore {
        Authority::open(&certs)?;
    }
    Balancer::open(&dir, Some(&saved))?;

    let target = choose_target(&dir, &saved, args)?;
    configure(&dir, &saved, &target, &hosts.nodes, args)?;
    args.backups.save_choice(&dir, &target)?;
    backups::require_target(&dir, &target)?;

    // Only the cluster knows which machines of a folder without a list are still members.
    if args.restore || hosts::is_saved(&dir) || !was_initialized(&dir) {
        hosts.save(&dir)?;
    }
    prometheus::create_tokens(&dir, &saved)?;
    select_context(&dir, &hosts.nodes, args)?;
    secrets::move_out(&dir)?;
    write_machines(&dir, &program, &hosts, args)?;
    write_derived(&dir, &hosts, args)?;

    if !target.is_empty() {
        warn_of_backup_host(&hosts);
    }
    if args.restore {
        return print_restore_steps(&dir, &target, &args.survivor);
    }
    if !is_new {
        note!("if this cluster has sold and then lost its disks, add --restore instead");
    }
    print_steps(&dir, is_converted_now);
    Ok(())
}

fn write_machines(
    dir: &Path,
    program: &Path,
    hosts: &Hosts,
    args: &ClusterArgs,
) -> Result<(), Failure> {
    // A repeat that only adds backups must not upgrade the cluster.
    let sets_program = args.restore || !args.hosts.is_empty() || args.shared.program.is_some();
    if sets_program {
        installer::set_program(program, dir)?;
        installer::set_own_program(&secrets::place(dir).join(backup_host::FOLDER), None)?;
    }
    let machines = Machines::open(dir, &args.shared.also)?;

    for host in hosts.nodes.iter().filter(|host| machines.has_identity(host)) {
        if args.restore {
            machines.reset(host)?;
        }
        if sets_program {
            installer::set_own_program(&machines.folder(host), None)?;
        }
        machines.write(host, None)?;
    }
    if let Some(host) = &hosts.backup {
        backup_host::write(&machines, host)?;
    }

    note!("wrote {}", dir.display());
    machines.write_rehearsal(hosts)
}

/// Writes the files for the load balancer and Prometheus.
fn write_derived(dir: &Path, hosts: &Hosts, args: &ClusterArgs) -> Result<(), Failure> {
    let config = load(dir.join(SHARED))?;
    secrets::publish_authorities(dir)?;
    prometheus::write(dir, &config, hosts)?;

    let mut balancer = Balancer::open(dir, Some(&config))?;
    // No call may reach a machine of the lost cluster, should it come back.
    if args.restore {
        balancer.set_nodes(&[]);
    }
    balancer.write(None)
}

/// Returns the backup target that the nodes will have, which is empty if they take no backups.
fn choose_target(dir: &Path, saved: &Config, args: &ClusterArgs) -> Result<String, Failure> {
    let given = args.backups.backup_target.as_deref();
    let current = saved.backup.target.as_str();
    if args.restore {
        return restore::new_target(&restore::old_target(dir)?, current, given);
    }
    if current.is_empty() && given.is_some() != args.backups.backup_host.is_some() {
        let message = "backups need both --backup-target and --backup-host";
        let next =
            "name the target, and the machine that verifies and prunes it, which may be a node's";
        return Err(Failure::new(Code::Usage, message, next));
    }
    let asks_for_another = args.backups.no_backups || given.is_some_and(|target| target != current);
    if !current.is_empty() && asks_for_another {
        let message = format!("{} already has the backup target {current}", dir.display());
        let next = "if the cluster is lost, add --restore; to move or end a running cluster's \
                    backups, see docs/operate/backup.md#changing-the-target";
        return Err(Failure::new(Code::RefusedForSafety, message, next));
    }
    Ok(given.unwrap_or(current).to_owned())
}

/// Saves the backups' secrets, and writes a new target and a restore's machines to `shared.toml`.
fn configure(
    dir: &Path,
    saved: &Config,
    target: &str,
    nodes: &[String],
    args: &ClusterArgs,
) -> Result<(), Failure> {
    args.backups.save_secrets(dir)?;
    if args.restore || args.backups.backup_host.is_some() {
        backups::check_secrets(dir, target, &saved.backup)?;
    }
    if !args.restore && target == saved.backup.target {
        return Ok(());
    }
    let mut shared = read(&dir.join(SHARED))?;
    shared = settings::set(&shared, "backup", "target", &settings::quoted(target));
    if saved.backup.target.is_empty() && saved.backup.recipients.is_empty() {
        shared = backups::with_recipient(dir, &shared)?;
    }
    if args.restore {
        restore::begin(dir, saved)?;
        if nodes != machine::member_hosts(saved) {
            shared = with_members(&shared, nodes, member_ports(saved));
        }
    }
    write_file(&dir.join(SHARED), &shared, PRIVATE, true)
}

fn member_ports(Config { listen, .. }: &Config) -> [u16; 3] {
    [listen.client.port(), listen.peer.port(), listen.admin.port()]
}

/// Makes the listed nodes the founding members of a cluster that has not been formed.
pub(crate) fn set_founders(dir: &Path, saved: &Config, nodes: &[String]) -> Result<(), Failure> {
    let shared = with_members(&read(&dir.join(SHARED))?, nodes, member_ports(saved));
    write_file(&dir.join(SHARED), &shared, PRIVATE, true)
}

/// Points the context at the admin's certificate in the folder of secrets, which it names first.
fn select_context(dir: &Path, hosts: &[String], args: &ClusterArgs) -> Result<(), Failure> {
    let name = format!("admin-{}", args.admin_name);
    let certs = secrets::place(dir).join(CERTS);
    let admin = certs.join(&name);
    if args.restore || !admin.join(CERTIFICATE).exists() {
        let caller = Caller::new(Role::Admin, &args.admin_name, Credential::Certificate)
            .expect("the name was parsed");
        let authority = Authority::open(&certs)?;
        authority.issue(&admin, Holder::Client(caller), &[], GENERATED_CERTIFICATE_LIFETIME)?;
    }

    // A context keeps its addresses only while its certificate exists, so it changes before a
    // conversion moves that.
    secrets::prepare(dir)?;
    contexts::select(&args.name, hosts, &secrets::place(dir).join(CERTS).join(name))?;
    if args.restore {
        contexts::set_hosts(&args.name, hosts)?;
    }
    note!("context {} is now the current one", args.name);
    Ok(())
}

fn warn_of_backup_host(hosts: &Hosts) {
    match &hosts.backup {
        None => note!("warning: no machine verifies or prunes the backups: add --backup-host"),
        Some(host) if hosts.nodes.contains(host) => {
            note!("warning: the node of {host} can read the backups' private key");
        }
        Some(_) => {}
    }
}

fn print_steps(dir: &Path, is_converted_now: bool) {
    let place = secrets::place(dir);
    note!("after these commands, save {} away from the nodes: it holds all keys", place.display());
    let shown = dir.display();
    let foreign = secrets::foreign_entries(dir).join(", ");
    if foreign.is_empty() {
        note!("save {shown} too: it holds none, so you can share it and keep it in Git");
    } else {
        note!("warning: before you share {shown}, check that these hold no secret: {foreign}");
    }

    // The folder's own program is an earlier release, which cannot read it any more.
    if is_converted_now {
        print_line(&format!(
            "stampede install --dir '{shown}' --program \"$(command -v stampede)\""
        ));
    } else {
        print_line(&installer::command(dir));
    }
    if !was_initialized(dir) {
        print_line(&format!(
            "stampede init --wait --portal-limit {SAMPLE_PORTAL_STAMPS_MAX} --account-limit \
             {SAMPLE_ACCOUNT_STAMPS_MAX}"
        ));
    }
    print_line("stampede health --wait");
}

fn print_restore_steps(dir: &Path, new_target: &str, survivors: &[String]) -> Result<(), Failure> {
    note!("the restored cluster will back up to {new_target}");
    note!(
        "after these commands, save {} and {} again: no older copy names that target, or has the \
         new certificates",
        dir.display(),
        secrets::place(dir).display()
    );
    note!(
        "if the machines have changed, give the load balancer {}",
        dir.join("balancer").display()
    );

    let mut install = format!("{} --restore", installer::command(dir));
    let source = restore::old_target(dir)?;
    if !source.is_empty() {
        install.extend([" ", &shell_word(&source)]);
    } else if survivors.is_empty() {
        note!("the folder names no old target: write the place of your backups for TARGET");
        install.push_str(" TARGET");
    }
    for host in survivors {
        install.extend([" --survivor ", host]);
    }

    print_line(&install);
    print_line("stampede init --wait");
    print_line("stampede health --wait --timeout 10m");
    print_line("stampede recover status");
    Ok(())
}

fn check_hosts(hosts: &[String]) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    if let Some(twice) = hosts.iter().find(|host| !seen.insert(*host)) {
        return Err(Failure::new(
            Code::Usage,
            format!("--hosts lists {twice} twice"),
            "give each node a machine of its own",
        ));
    }
    if hosts.len() > MEMBERS_MAX {
        let message = format!(
            "--hosts lists {} machines, but a cluster has at most {MEMBERS_MAX}",
            hosts.len()
        );
        return Err(Failure::new(Code::Usage, message, "list three or five"));
    }
    if matches!(hosts.len(), 1 | 2) {
        note!("warning: {}", hosts::TOO_FEW);
    }
    Ok(())
}

fn check_authority(certs: &Path, name: &str) -> Result<(), Failure> {
    let refused = |problem| {
        Failure::new(
            Code::RefusedForSafety,
            problem,
            "check the name, or choose another folder with --dir",
        )
    };
    let file = certs.join(AUTHORITIES);
    let uri = format!("spiffe://{name}");
    let all = tls_dir::certificates(&file).map_err(refused)?;
    if all
        .iter()
        .any(|der| Certificate::parse(der).is_ok_and(|authority| authority.uris.contains(&uri)))
    {
        return Ok(());
    }
    Err(refused(format!("{} is not the CA of a cluster named {name}", file.display())))
}

/// Creates the CA, the serial key and `shared.toml`. Secrets from an interrupted run are kept.
fn create(dir: &Path, args: &ClusterArgs) -> Result<(), Failure> {
    let Some(public_url) = args.public_url.as_deref().filter(|_| !args.hosts.is_empty()) else {
        let message = "a new cluster needs --hosts and --public-url";
        let next = "add them, or pass the folder of an existing cluster to --dir";
        return Err(Failure::new(Code::Usage, message, next));
    };
    if !args.backups.no_backups {
        backups::require_target(dir, args.backups.backup_target.as_deref().unwrap_or_default())?;
    }

    private_folder(dir)?;
    secrets::prepare(dir)?;
    secrets::move_out(dir)?;

    let place = secrets::place(dir);
    if !place.join(CERTS).join(AUTHORITIES).exists() {
        Authority::create(&place.join(CERTS), &args.name, GENERATED_CA_LIFETIME)?;
    }
    secrets::create_random(&place.join(SERIAL_KEY))?;
    write_file(&dir.join(SHARED), &shared_toml(args, public_url), PRIVATE, false)
}

/// Returns the sample `shared.toml` with this cluster's name, public URL and members.
fn shared_toml(args: &ClusterArgs, public_url: &str) -> String {
    let shared = settings::set(TEMPLATE, "cluster", "name", &settings::quoted(&args.name));
    let shared = settings::set(&shared, "serials", "public_url", &settings::quoted(public_url));
    with_members(&shared, &args.hosts, [7700, 7701, 7703])
}

/// Makes `hosts` the founding members, with these client, peer and admin ports.
fn with_members(shared: &str, hosts: &[String], ports: [u16; 3]) -> String {
    let mut members = String::new();
    for (id, host) in (1_u64..).zip(hosts) {
        let [client, peer, admin] = ports.map(|port| at_port(host, port));
        members.push_str(&format!(
            "    {{ id = {id}, client = \"{client}\", peer = \"{peer}\", admin = \"{admin}\" }},\n"
        ));
    }
    let shared = settings::set(shared, "cluster", "members", &format!("[\n{members}]"));
    let has_ipv6 = hosts.iter().any(|host| host.contains(':'));
    if has_ipv6 { shared.replace("\"0.0.0.0:", "\"[::]:") } else { shared }
}

/// Returns the cluster's machines, if the arguments agree with the existing files. Those are never
/// regenerated, because the operator may have edited them.
fn choose_hosts(dir: &Path, config: &Config, args: &ClusterArgs) -> Result<Hosts, Failure> {
    let mut hosts = Hosts::read(dir, config)?;
    hosts.backup = args.backups.backup_host.clone().or(hosts.backup);
    let founders = machine::member_hosts(config);

    let names_founders = hosts::are_same(&args.hosts, &founders);
    let names_members = if hosts::is_saved(dir) {
        hosts::are_same(&args.hosts, &hosts.nodes)
    } else {
        args.hosts.iter().all(|host| hosts.nodes.contains(host))
    };
    let hosts_agree = args.hosts.is_empty() || args.restore || names_founders || names_members;

    let refused = |found: String| {
        let next = "repeat those values, or edit shared.toml and hosts.toml; if the cluster is \
                    lost, add --restore";
        let message = format!("{} already has {found}", dir.display());
        Err(Failure::new(Code::RefusedForSafety, message, next))
    };
    if config.cluster.name != args.name {
        return refused(format!("the name {}", config.cluster.name));
    }
    if args.public_url.as_ref().is_some_and(|url| *url != config.serials.public_url) {
        return refused(format!("the public URL {:?}", config.serials.public_url));
    }
    if !hosts_agree {
        return refused(format!("the members {}", hosts.nodes.join(", ")));
    }

    let is_unformed = !was_initialized(dir);
    if (args.restore && !args.hosts.is_empty()) || (names_founders && is_unformed) {
        hosts.nodes.clone_from(&args.hosts);
    } else if args.restore && !hosts::is_saved(dir) {
        hosts.nodes = founders;
    }
    hosts.check_survivors(&args.survivor)?;
    Ok(hosts)
}
