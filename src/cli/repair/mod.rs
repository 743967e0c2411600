//! `repair log|indexes`: offline repairs of a stopped node's data directory.

mod indexes;
mod log;

use clap::Subcommand;
use stampede_base::exit::{Code, Failure};
use stampede_client::Format;
use stampede_storage::StorageError;

#[derive(Debug, Subcommand)]
pub(super) enum RepairCommand {
    /// Cut a damaged last write from the Raft log, as a power cut can leave; a dry run without
    /// --confirm
    #[command(after_long_help = log::RISK)]
    Log(log::LogArgs),
    /// Rebuild the ledger's faulty indexes from its records; a dry run without --confirm
    ///
    /// Use it when `stampede check invariants` or a node's log names an index. It refuses records
    /// that do not match their digest. If a snapshot has a faulty index, it removes the snapshots,
    /// and the node builds a new one. An interrupted repair can be repeated.
    Indexes(indexes::IndexesArgs),
}

pub(super) fn run(format: Format, command: &RepairCommand) -> Result<(), Failure> {
    match command {
        RepairCommand::Log(args) => log::run(format, args),
        RepairCommand::Indexes(args) => indexes::run(format, args),
    }
}

/// Checks that `--confirm`, if it was given, names the directory's cluster.
fn check_cluster(cluster: &str, confirmed: Option<&str>) -> Result<(), Failure> {
    let Some(given) = confirmed.filter(|given| *given != cluster) else { return Ok(()) };
    let message =
        format!("the directory belongs to cluster {cluster:?}, not {given:?}: nothing was changed");
    let next = "check that --data-dir is the intended directory";
    Err(Failure::new(Code::RefusedForSafety, message, next))
}

/// Converts an error of the data directory. `if_corrupt` is the advice for damage that the repair
/// cannot undo.
fn storage_failure(error: &StorageError, if_corrupt: &str) -> Failure {
    let (code, next) = match error {
        StorageError::Io { .. } => (
            Code::Failed,
            "check the disk and the directory's permissions, then run the command again",
        ),
        StorageError::Corrupt { .. } => (Code::RefusedForSafety, if_corrupt),
        StorageError::Unusable(_) => {
            (Code::RefusedForSafety, "stop the node, and pass its `node.data_dir` as --data-dir")
        }
    };
    Failure::new(code, error.to_string(), next)
}
