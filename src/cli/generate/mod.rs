//! `generate`: shell completions, manual pages and deployment files. They are derived from this
//! binary or embedded in it, so they always match its version.
//!
//! Output goes to standard output or, with `--dir`, into an existing folder. `cluster` and
//! `machine` also create secrets, and have modules of their own.

macro_rules! carried {
    ($path:literal) => {
        include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster-config/", $path))
    };
}

pub(crate) mod backup_host;
mod backups;
pub(crate) mod balancer;
pub(crate) mod cluster;
pub(crate) mod drill_file;
pub(crate) mod folder;
pub(crate) mod history;
pub(crate) mod hosts;
pub(crate) mod installer;
pub(crate) mod machine;
pub(crate) mod prometheus;
pub(crate) mod restore;
pub(crate) mod sealer;
pub(crate) mod secrets;
mod settings;

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use clap_complete::Shell;
use clap_mangen::Man;
use stampede_base::exit::{Code, Failure};

use super::help::{self, examples};
use super::output::{note, print};

const RULES: &str = carried!("monitoring/rules.yml");
const ALERTS: &str = carried!("monitoring/alerts.yml");
const ALERTMANAGER: &str = carried!("monitoring/alertmanager.yml");
/// Prefix of the runbook links in the alerts.
const RUNBOOK_PATH: &str = "runbook_url: runbooks/";

/// File names and their contents.
type Files = [(&'static str, &'static str)];

const DASHBOARDS: &Files = &[
    ("stampede-overview.json", carried!("monitoring/dashboards/stampede-overview.json")),
    ("stampede-raft.json", carried!("monitoring/dashboards/stampede-raft.json")),
    ("stampede-storage.json", carried!("monitoring/dashboards/stampede-storage.json")),
    ("stampede-api.json", carried!("monitoring/dashboards/stampede-api.json")),
    ("stampede-business.json", carried!("monitoring/dashboards/stampede-business.json")),
    ("stampede-portals.json", carried!("monitoring/dashboards/stampede-portals.json")),
    ("stampede-drill.json", carried!("monitoring/dashboards/stampede-drill.json")),
];

const SYSTEMD: &Files = &[
    ("stampede.service", carried!("systemd/stampede.service")),
    ("stampede.sysusers.conf", carried!("systemd/stampede.sysusers.conf")),
    ("stampede.tmpfiles.conf", carried!("systemd/stampede.tmpfiles.conf")),
    ("shared.toml", carried!("systemd/shared.toml")),
    ("node.toml", carried!("systemd/node.toml")),
    ("node.env", carried!("systemd/node.env")),
    ("stampede-verify.service", carried!("systemd/stampede-verify.service")),
    ("stampede-verify.timer", carried!("systemd/stampede-verify.timer")),
    ("stampede-sealer.service", carried!("systemd/stampede-sealer.service")),
    ("stampede-sealer.sysusers.conf", carried!("systemd/stampede-sealer.sysusers.conf")),
    ("stampede-sealer.tmpfiles.conf", carried!("systemd/stampede-sealer.tmpfiles.conf")),
    ("sealer.env", carried!("systemd/sealer.env")),
];

/// `compose.yml` and the files that it needs. The dashboards are written separately.
const COMPOSE: &Files = &[
    ("compose.yml", carried!("compose.yml")),
    ("dev-only-serial.key", carried!("dev-only-serial.key")),
    ("containers/balancer.toml", carried!("containers/balancer.toml")),
    ("containers/cluster.toml", carried!("containers/cluster.toml")),
    ("containers/dev-only-metrics.token", carried!("containers/dev-only-metrics.token")),
    ("containers/prometheus.yml", carried!("containers/prometheus.yml")),
    (
        "containers/grafana/datasources/prometheus.yml",
        carried!("containers/grafana/datasources/prometheus.yml"),
    ),
    (
        "containers/grafana/dashboards/stampede.yml",
        carried!("containers/grafana/dashboards/stampede.yml"),
    ),
    ("monitoring/rules.yml", RULES),
    ("monitoring/alerts.yml", ALERTS),
    ("monitoring/alertmanager.yml", ALERTMANAGER),
];

#[derive(Debug, Subcommand)]
pub(super) enum GenerateCommand {
    /// Create a secure cluster's folder, its secrets in DIR.secrets, and a context
    ///
    /// It prints the commands that remain. A repeat keeps the CA, the serial key, the certificates
    /// and shared.toml, and refreshes the other files from them. It also moves the secrets out of a
    /// folder of an earlier release.
    #[command(after_help = examples!(
        "stampede generate cluster prod --public-url https://meterai.example \\",
        "    --hosts node1.example,node2.example,node3.example \\",
        "    --backup-target s3://backups/prod --backup-credentials s3.env \\",
        "    --backup-host backup.example",
        "stampede generate cluster prod --restore",
    ))]
    Cluster(Box<cluster::ClusterArgs>),
    /// Create or refresh the folder of one machine, to install it without ssh
    #[command(after_help = examples!(
        "stampede generate machine node4.example --dir prod --join TOKEN",
        "stampede generate machine node1.example --dir prod",
    ))]
    Machine(machine::MachineArgs),
    /// Write the configurations of HAProxy and nginx that put one address in front of a cluster
    ///
    /// The settings are in DIR/balancer.toml, which is created if it is missing.
    #[command(after_help = examples!(
        "stampede generate balancer --dir prod",
        "stampede generate balancer --hosts node1.example,node2.example,node3.example",
    ))]
    Balancer(balancer::BalancerArgs),
    /// Print a shell completion script to source or install: `source <(stampede generate completion
    /// bash)`
    Completion {
        #[arg(ignore_case = true)]
        shell: Shell,
    },
    /// Print the main manual page; with --dir, write a page for each command
    Man(Folder),
    /// Print the Prometheus recording rules and alerts as one file
    PrometheusRules(PrometheusRulesArgs),
    /// Print an Alertmanager configuration that routes the alerts and pages once for each cause
    Alertmanager,
    /// List the Grafana dashboards or print one; with --dir, write all of them
    Dashboards(DashboardsArgs),
    /// Print a hardened systemd unit; with --dir, also write its user and folder definitions, a
    /// configuration for three machines with TLS, the same files for a sealer, and a timer that
    /// verifies and prunes backups
    Systemd(Folder),
    /// Print a Compose file for three nodes, a sealer, HAProxy, Prometheus and Grafana; with --dir,
    /// also write the files that they read
    Compose(Folder),
}

#[derive(Debug, Args)]
pub(super) struct Folder {
    /// Write to this existing folder instead of standard output, replacing files of the same name
    #[arg(long)]
    dir: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct PrometheusRulesArgs {
    /// Base URL of the runbooks that the alerts link to
    #[arg(long, value_name = "URL")]
    runbooks: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct DashboardsArgs {
    /// Dashboard to print: overview, raft, storage, api, business, portals or drill
    #[arg(conflicts_with = "dir")]
    name: Option<String>,
    #[command(flatten)]
    folder: Folder,
}

pub(super) fn run(command: &GenerateCommand) -> Result<(), Failure> {
    match command {
        GenerateCommand::Cluster(args) => cluster::run(args)?,
        GenerateCommand::Machine(args) => machine::run(args)?,
        GenerateCommand::Balancer(args) => balancer::run(args)?,
        GenerateCommand::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut help::command(), "stampede", &mut script);
            print(&String::from_utf8_lossy(&script));
        }
        GenerateCommand::Man(Folder { dir: None }) => print(&manual()?),
        GenerateCommand::Man(Folder { dir: Some(dir) }) => {
            clap_mangen::generate_to(help::command(), dir)
                .map_err(|error| cannot_write(dir, &error))?;
            note!("wrote the manual to {}", dir.display());
        }
        GenerateCommand::PrometheusRules(args) => print(&rules(args.runbooks.as_deref())),
        GenerateCommand::Alertmanager => print(ALERTMANAGER),
        GenerateCommand::Dashboards(args) => dashboards(args)?,
        GenerateCommand::Systemd(Folder { dir: None }) => print(SYSTEMD[0].1),
        GenerateCommand::Systemd(Folder { dir: Some(dir) }) => write_all(dir, SYSTEMD)?,
        GenerateCommand::Compose(Folder { dir: None }) => print(COMPOSE[0].1),
        GenerateCommand::Compose(Folder { dir: Some(dir) }) => {
            write_all(dir, COMPOSE)?;
            for (name, text) in DASHBOARDS {
                write(dir, &format!("monitoring/dashboards/{name}"), text)?;
            }
        }
    }
    Ok(())
}

fn manual() -> Result<String, Failure> {
    let mut page = Vec::new();
    let made = Man::new(help::command()).render(&mut page);
    made.map_err(|error| {
        Failure::new(
            Code::Failed,
            format!("cannot render the manual: {error}"),
            "report this as a bug",
        )
    })?;
    Ok(String::from_utf8_lossy(&page).into_owned())
}

/// Merges the recording rules and the alerts under one `groups:` key.
fn rules(runbooks: Option<&str>) -> String {
    let alerts = ALERTS.split_once("\ngroups:\n").map_or(ALERTS, |(_, groups)| groups);
    let all = format!("{RULES}{alerts}");
    match runbooks {
        Some(url) => {
            all.replace(RUNBOOK_PATH, &format!("runbook_url: {}/", url.trim_end_matches('/')))
        }
        None => all,
    }
}

fn dashboards(args: &DashboardsArgs) -> Result<(), Failure> {
    let names = || {
        DASHBOARDS
            .iter()
            .map(|(file, _)| file.trim_start_matches("stampede-").trim_end_matches(".json"))
    };
    match (&args.folder.dir, &args.name) {
        (Some(dir), _) => return write_all(dir, DASHBOARDS),
        (None, None) => names().for_each(|name| print(&format!("{name}\n"))),
        (None, Some(asked)) => {
            let found = names().zip(DASHBOARDS).find(|(name, _)| name == asked);
            let (_, (_, text)) = found.ok_or_else(|| {
                let known = names().collect::<Vec<_>>().join(", ");
                Failure::new(
                    Code::Usage,
                    format!("unknown dashboard {asked}"),
                    format!("choose one of {known}"),
                )
            })?;
            print(text);
        }
    }
    Ok(())
}

fn write_all(dir: &Path, files: &Files) -> Result<(), Failure> {
    files.iter().try_for_each(|(name, text)| write(dir, name, text))
}

/// Writes one file. Folders in `name` are created, but `dir` must exist.
fn write(dir: &Path, name: &str, text: &str) -> Result<(), Failure> {
    let path = dir.join(name);
    let folder = path.parent().filter(|_| dir.is_dir());
    let made = folder.map_or(Ok(()), std::fs::create_dir_all);
    made.and_then(|()| std::fs::write(&path, text)).map_err(|error| cannot_write(&path, &error))?;
    note!("wrote {}", path.display());
    Ok(())
}

/// Creates a folder that only its owner can open. An existing folder keeps its permissions.
fn private_folder(path: &Path) -> Result<(), Failure> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(|error| {
        Failure::new(
            Code::Failed,
            format!("cannot create {}: {error}", path.display()),
            "choose another folder with --dir",
        )
    })
}

/// Whether a shell and a systemd unit both take `path` as it is.
pub(crate) fn is_plain_path(path: &str) -> bool {
    path.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c))
}

/// Quotes a path or a target for a shell, if it needs that.
pub(crate) fn shell_word(text: &str) -> String {
    if !text.is_empty() && is_plain_path(text.trim_start_matches("s3:")) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

pub(crate) fn cannot_write(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(
        Code::Failed,
        format!("cannot write {}: {error}", path.display()),
        "pass an existing, writable folder to --dir",
    )
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_dashboard_is_embedded() {
        let folder =
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster-config/monitoring/dashboards");
        let there: BTreeSet<String> = std::fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        assert_eq!(there, DASHBOARDS.iter().map(|(name, _)| (*name).to_owned()).collect());
    }

    #[test]
    fn rules_merge_into_one_list_and_use_the_runbook_url() {
        let plain = rules(None);
        let count =
            |text: &str, line: &str| text.lines().filter(|found| found.starts_with(line)).count();
        assert_eq!(count(&plain, "groups:"), 1);
        assert_eq!(
            count(&plain, "  - name: "),
            count(RULES, "  - name: ") + count(ALERTS, "  - name: ")
        );
        let at = rules(Some("https://wiki/stampede/"));
        assert!(at.contains("runbook_url: https://wiki/stampede/StampedeNoNodeReady.md"), "{at}");
        assert!(!at.contains(RUNBOOK_PATH), "{at}");
    }
}
