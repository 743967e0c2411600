//! Cluster administration: `leader` here, and the other commands in submodules.

pub(super) mod drain;
pub(super) mod init;
pub(super) mod member;
pub(super) mod quotas;
pub(super) mod status;
pub(super) mod upgrade;

use clap::Subcommand;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{GetStatusRequest, NodeRole, TransferLeaderRequest};
use status::status_of;
use tonic::Status;

use super::Global;
use super::connection::{self, Call, Servers};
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
        LeaderCommand::Show => {
            let call = Call::read("finding the leader");
            let answer = global
                .admins()
                .call(&call, async |to| {
                    let answer = Client::new(to.channel())
                        .get_status(to.request(GetStatusRequest {}))
                        .await?;
                    if answer.get_ref().hears_leader {
                        Ok(answer)
                    } else {
                        Err(Status::unavailable("not in contact with a leader"))
                    }
                })
                .await?;
            answer.leader_id
        }
        LeaderCommand::Transfer { to } => transfer(global, to).await?,
    };
    output::print_record(global.output, vec![("leader", json!(leader_id))]);
    Ok(())
}

/// Only the leader can transfer leadership, so this first finds it among the `--admin` addresses.
async fn transfer(global: &Global, to: Option<u64>) -> Result<u64, Failure> {
    let mut leader = None;
    for address in &global.admin {
        let status = status_of(global, address).await;
        connection::fail_if_denied(status.as_ref().err())?;
        if status.is_ok_and(|status| status.role() == NodeRole::Leader) {
            leader = Some(address.clone());
        }
    }
    let Some(leader) = leader else {
        return Err(Failure::new(
            Code::Failed,
            "none of the nodes in --admin is the leader",
            "pass all nodes to --admin",
        ));
    };
    let servers = Servers { addresses: vec![leader], ..global.admins() };
    let again = to.map_or("stampede leader transfer".to_owned(), |to| {
        format!("stampede leader transfer --to {to}")
    });
    let call = Call::write("transferring leadership", "stampede leader show", again);
    let message = TransferLeaderRequest { to_node_id: to.unwrap_or(0) };
    let moved = servers.send(&call, Client::transfer_leader, &message).await?;
    Ok(moved.leader_id)
}
