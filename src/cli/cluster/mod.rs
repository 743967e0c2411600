//! Cluster administration: `leader` here, and the other commands in submodules.

pub(super) mod drain;
pub(super) mod init;
pub(super) mod member;
pub(super) mod quotas;
pub(super) mod status;
pub(super) mod upgrade;

use clap::Subcommand;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::{Global, leader};

use super::output;
use crate::help::examples;

#[derive(Debug, Subcommand)]
pub(super) enum LeaderCommand {
    /// Show which node is the leader
    Show,
    /// Transfer leadership to another node, and wait until the transfer is complete
    #[command(after_help = examples!(
        "stampede leader transfer",
        "stampede leader transfer --to 2",
    ))]
    Transfer {
        /// Id of the new leader; defaults to the most up-to-date member. Naming the leader changes
        /// nothing
        #[arg(long)]
        to: Option<u64>,
    },
}

pub(super) async fn leader(global: &Global, command: LeaderCommand) -> Result<(), Failure> {
    let leader_id = match command {
        LeaderCommand::Show => leader::find(global).await?,
        LeaderCommand::Transfer { to } => leader::transfer(global, to).await?,
    };
    output::print_record(global.output, vec![("leader", json!(leader_id))]);
    Ok(())
}
