//! `install`: makes the machines match a cluster's folder, while the cluster keeps selling.
//!
//! A run inspects every machine and asks the cluster for its state ([`site`], [`cluster`]). It
//! decides what must change ([`changes`], [`members`]) and when a node may restart ([`survey`]).
//! It validates the new files on all machines, and then changes one at a time ([`rollout`]). It
//! undoes a change that leaves the cluster less healthy ([`nodes`], [`regression`]).
//! On a machine, `cluster-config/systemd/steps.sh` only reports, copies and restarts.
//!
//! Without the folder of secrets, a run changes everything else, and each machine keeps its own.
//!
//! No run keeps a record of its progress. Each plans from what it finds, so an interrupted run can
//! be repeated.

mod bundle;
mod changes;
mod cluster;
mod derived;
mod local;
mod machine;
mod members;
mod nodes;
mod reach;
mod regression;
mod remote;
mod report;
mod restore;
mod retire;
mod rollout;
mod sealers;
mod site;
mod survey;

use std::fs::{File, TryLockError};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_client::confirmation::Confirmation;
use stampede_client::interrupt::Interrupt;
use stampede_client::values::parse_duration;

use self::changes::{Rules, refuse};
use crate::generate::folder::invalid_folder;
use crate::generate::machine::parse_machine;
use crate::generate::restore::check_none_pending;

#[derive(Debug, Args)]
#[command(mut_arg("dry_run", |arg| arg.help("Show what differs, without changing a machine")))]
pub struct InstallArgs {
    /// Install only these machines, and leave the voters as they are [default: all in hosts.toml]
    #[arg(value_name = "HOST", value_parser = parse_machine)]
    hosts: Vec<String>,
    /// Folder from `stampede generate cluster`; or, on a machine, the folder of that machine
    #[arg(long, value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    /// Put this stampede program into the folder, and install it
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// How long a node may take to start, to catch up, or to serve
    #[arg(long, default_value = "10m", value_parser = parse_duration)]
    wait: Duration,
    /// Discard edits on the machines, and changes from a newer copy of the folder or its secrets
    #[arg(long)]
    replace: bool,
    /// Keep a change even if the cluster is less healthy after it
    #[arg(long)]
    allow_degraded: bool,
    /// Accept a machine that does not have its host's address, as behind NAT
    #[arg(long)]
    any_host: bool,
    #[command(flatten)]
    confirmation: Confirmation,
    /// With a machine's folder: start an empty node of a cluster that is restored on another one
    #[arg(long, conflicts_with = "restore")]
    empty: bool,
    /// Restore a lost cluster. This takes the rest of the line: the old backup target, `--survivor
    /// HOST` for each machine whose data survives, and the options of the restore
    #[arg(long, value_name = "TARGET", num_args = 1.., allow_hyphen_values = true, conflicts_with_all = ["hosts", "dry_run"])]
    restore: Vec<String>,
}

impl InstallArgs {
    fn rules(&self) -> Rules {
        Rules { replace: self.replace, names_program: self.program.is_some(), ..Rules::default() }
    }
}

pub async fn run(global: &Global, args: &InstallArgs) -> Result<(), Failure> {
    let name = args.dir.display();
    let folder =
        File::open(&args.dir).map_err(|error| invalid_folder(format!("{name}: {error}")))?;
    // A file system without locks is left to the revisions on the machines.
    if let Err(TryLockError::WouldBlock) = folder.try_lock() {
        return refuse(format!("another installer is using {name}"), "wait until it has finished");
    }

    if args.dir.join("host").exists() {
        return until_interrupted(local::run(args)).await;
    }
    if args.empty {
        let message = "--empty applies only to the folder of one machine";
        return Err(Failure::new(Code::Usage, message, "see docs/operate/lost-everything.md"));
    }

    if !args.restore.is_empty() {
        restore::run(global, args).await?;
    }
    check_none_pending(&args.dir)?;
    rollout::run(global, args).await
}

/// Turns Ctrl-C, SIGTERM and a hangup into an error, so that a drain is ended, and the copies of
/// the secrets are removed from the machines.
async fn until_interrupted(work: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    let mut interrupt = Interrupt::listen().map_err(|error| {
        Failure::new(Code::Failed, format!("cannot listen for signals: {error}"), "run it again")
    })?;
    tokio::select! {
        biased;
        () = interrupt.wait() => {}
        result = work => return result,
    }

    let next = "run it again soon, because only some machines may have the new files";
    Err(Failure::new(Code::Failed, "the installer was interrupted", next))
}
