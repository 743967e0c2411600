//! `generate`: shell completions, manual pages and deployment files. They are derived from this
//! binary or embedded in it, so they always match its version.
//!
//! Output goes to standard output or, with `--dir`, into an existing folder. `cluster`,
//! `machine` and `balancer` write a cluster's folder, which is the work of `deploy`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use clap_complete::Shell;
use clap_mangen::Man;
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_client::terminal::print;
use stampede_deploy::carried::{ALERTMANAGER, COMPOSE, DASHBOARDS, Files, SYSTEMD, rules};
use stampede_deploy::generate::{balancer, cannot_write, cluster, machine};

use crate::help::{self, examples};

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
