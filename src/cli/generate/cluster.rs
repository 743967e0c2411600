//! `generate cluster`: the secrets of a new cluster, a context, and a folder for each machine.
//!
//! A repeat creates only what is missing. `shared.toml` is written after the CA and the serial key,
//! so where it exists, a missing secret was lost and is never replaced by a new one.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use stampede_base::exit::{Code, Failure};
use stampede_consensus::limits::MEMBERS_MAX;
use stampede_domain::{Caller, Credential, Role};
use stampede_input as input;
use stampede_input::endpoint;
use stampede_operations::config::{Config, https_url};
use stampede_operations::tls_dir::authority::Authority;
use stampede_operations::tls_dir::files::{PRIVATE, write_file};
use stampede_operations::tls_dir::{self, AUTHORITIES, CERTIFICATE};
use stampede_sealer as sealer;
use stampede_transport::security::{Certificate, Holder};

use super::machine::{self, CERTS, MACHINES, Machines, SHARED, SharedArgs, at_port, parse_machine};
use super::private_folder;
use crate::cluster::quotas::SAMPLE;
use crate::limits::{GENERATED_CA_LIFETIME, GENERATED_CERTIFICATE_LIFETIME};
use crate::output::{note, print_line};
use crate::security::{context, parse_name};

const TEMPLATE: &str = carried!("systemd/shared.toml");
const SERIAL_KEY: &str = "serial.key";

#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// Name of the cluster, in its configuration, its certificates and your context
    #[arg(value_parser = parse_name)]
    name: String,
    /// DNS names or IP addresses at which the machines reach each other, and clients reach them
    #[arg(long, required = true, value_name = "HOST", value_delimiter = ',', value_parser = parse_machine)]
    hosts: Vec<String>,
    /// Address that publishes /verify/; every QR code leads there, and cannot be changed later
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    public_url: String,
    /// Name in the admin's certificate, and so in the audit trail
    #[arg(long, value_name = "NAME", default_value = "ops", value_parser = parse_name)]
    admin_name: String,
    /// Folder to create [default: the cluster's name]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    #[command(flatten)]
    shared: SharedArgs,
}

/// Accepts what suits both the nodes and the sealers.
fn parse_url(text: &str) -> Result<String, String> {
    sealer::public_url(&https_url(input::unquote(text))?)
}

pub(super) fn run(args: &ClusterArgs) -> Result<(), Failure> {
    let dir = args.dir.clone().unwrap_or_else(|| PathBuf::from(&args.name));
    let certs = dir.join(CERTS);
    check_hosts(&args.hosts)?;
    let program = args.shared.program()?;
    context::check_free(&args.name, &certs)?;
    if certs.join(AUTHORITIES).exists() {
        check_authority(&certs, &args.name)?;
    }
    if !dir.join(SHARED).exists() && !dir.join(MACHINES).exists() {
        create(&dir, args)?;
    }
    let machines = Machines::open(&dir, program, &args.shared.also)?;
    check_agreement(&dir, &machines.config, args)?;
    let authority = Authority::open(&certs)?;
    args.hosts.iter().try_for_each(|host| machines.write(host, None))?;
    let admin = certs.join(format!("admin-{}", args.admin_name));
    if !admin.join(CERTIFICATE).exists() {
        let caller = Caller::new(Role::Admin, &args.admin_name, Credential::Certificate)
            .expect("the name was parsed");
        authority.issue(&admin, Holder::Client(caller), &[], GENERATED_CERTIFICATE_LIFETIME)?;
    }
    context::select(&args.name, &args.hosts, &admin)?;
    note!("context {} is now the current one", args.name);
    note!(
        "back up {}, and keep it off the nodes: it holds the CA's key and the serial key",
        dir.display()
    );
    let steps: Vec<_> = args.hosts.iter().map(|host| machine::steps(&dir, host)).collect();
    print_line(&format!(
        "{}\nstampede init --wait {}\nstampede health --wait",
        steps.join("\n"),
        SAMPLE.flags()
    ));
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
    if hosts.len() < 3 {
        note!("warning: a cluster of fewer than three machines stops when one of them fails");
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

/// Also completes a run that was interrupted.
fn create(dir: &Path, args: &ClusterArgs) -> Result<(), Failure> {
    private_folder(dir)?;
    if !dir.join(CERTS).join(AUTHORITIES).exists() {
        Authority::create(&dir.join(CERTS), &args.name, GENERATED_CA_LIFETIME)?;
    }
    if !dir.join(SERIAL_KEY).exists() {
        let mut key = [0; 32];
        getrandom::fill(&mut key).map_err(|error| {
            Failure::new(
                Code::Failed,
                format!("cannot get random bytes: {error}"),
                "check the system's random source",
            )
        })?;
        write_file(&dir.join(SERIAL_KEY), &format!("{}\n", hex::encode(key)), PRIVATE, false)?;
    }
    write_file(&dir.join(SHARED), &shared_toml(args), PRIVATE, false)
}

/// Fills in the sample.
fn shared_toml(args: &ClusterArgs) -> String {
    let member = |(id, host): (u64, &String)| {
        let [client, peer, admin] = [7700, 7701, 7703].map(|port| at_port(host, port));
        format!(
            "    {{ id = {id}, client = \"{client}\", peer = \"{peer}\", admin = \"{admin}\" }},"
        )
    };
    let has_ipv6 = args.hosts.iter().any(|host| host.contains(':'));
    let fill_in = |line: &str| match line.trim_start_matches([' ', '#']).split(' ').next() {
        Some("{") => Vec::new(),
        Some("name") => vec![format!("name = \"{}\"", args.name)],
        Some("members") => {
            std::iter::once(line.to_owned()).chain((1..).zip(&args.hosts).map(member)).collect()
        }
        Some("public_url") => {
            vec![format!("public_url = {}", toml::Value::from(args.public_url.as_str()))]
        }
        _ if has_ipv6 => vec![line.replace("0.0.0.0", "[::]")],
        _ => vec![line.to_owned()],
    };
    TEMPLATE.lines().flat_map(fill_in).collect::<Vec<_>>().join("\n") + "\n"
}

/// An existing `shared.toml` may have been edited, so it is kept, and the arguments must fit it.
fn check_agreement(dir: &Path, config: &Config, args: &ClusterArgs) -> Result<(), Failure> {
    let peers: Vec<_> = config.cluster.members.iter().map(|member| member.peer.as_str()).collect();
    let is_listed =
        |host: &String| peers.iter().any(|peer| endpoint::is_same(peer, &at_port(host, 7701)));
    let found = if config.cluster.name != args.name {
        format!("the name {}", config.cluster.name)
    } else if config.serials.public_url != args.public_url {
        format!("the public URL {:?}", config.serials.public_url)
    } else if peers.len() != args.hosts.len() || !args.hosts.iter().all(is_listed) {
        format!("the members {}", peers.join(", "))
    } else {
        return Ok(());
    };
    Err(Failure::new(
        Code::RefusedForSafety,
        format!("{} already has {found}", dir.join(SHARED).display()),
        "repeat those values, or edit that file; for a further machine, see `stampede generate \
         machine --help`",
    ))
}
