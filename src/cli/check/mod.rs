//! `check hash|invariants`: consistency checks on a running cluster.

mod hash;
mod invariants;
mod scan;

use clap::Subcommand;
use stampede_base::exit::Failure;
use stampede_client::Global;

use super::audit::replay_args::ReplayArgs;

#[derive(Debug, Subcommand)]
pub(super) enum CheckCommand {
    /// Check that all nodes have the same ledger
    ///
    /// Compares the nodes' state digests at one log index. Pass all nodes to --admin. Exits with 12
    /// if one differs.
    Hash,
    /// Check that money, serial numbers, refunds and stamps add up on a running node
    ///
    /// Reads the node's whole ledger and history, and needs local disk space for a copy of the
    /// ledger. Exits with 12 if an invariant is violated, or an index differs from the records.
    /// Checks only the first node of --admin that responds, so run it once for each node.
    Invariants(ReplayArgs),
}

pub(super) async fn run(global: &Global, command: &CheckCommand) -> Result<(), Failure> {
    match command {
        CheckCommand::Hash => hash::run(global).await,
        CheckCommand::Invariants(replay) => invariants::run(global, replay).await,
    }
}
