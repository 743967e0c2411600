//! `check hash`, `check invariants`: a running cluster, held to its rules.

mod hash;
mod invariants;

use clap::Subcommand;

use super::Global;
use super::exit::Failure;

#[derive(Debug, Subcommand)]
pub(super) enum CheckCommand {
    /// Whether the nodes hold the same ledger
    ///
    /// Compares their state digests as of one log index. Name all of them with --admin. Exit code 12 if one differs.
    Hash,
    /// Whether money, serial numbers, refunds and stamps of a running node add up
    ///
    /// Reads its whole ledger and its whole history, and needs as much memory here as the ledger has records. Exit code 12 if
    /// something does not hold. It checks the first node of --admin that answers: run it once for each.
    Invariants,
}

pub(super) async fn run(global: &Global, command: &CheckCommand) -> Result<(), Failure> {
    match command {
        CheckCommand::Hash => hash::run(global).await,
        CheckCommand::Invariants => invariants::run(global).await,
    }
}
