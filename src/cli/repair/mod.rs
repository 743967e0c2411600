//! `repair log|indexes`: offline repairs of a stopped node's data directory.

mod indexes;
mod log;

use clap::Subcommand;
use stampede_base::exit::Failure;

use super::output::Format;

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
