//! Cluster administration: `init` and `leader` here, and the other commands in submodules.

pub(super) mod drain;
pub(super) mod member;
pub(super) mod quotas;
pub(super) mod status;
pub(super) mod upgrade;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{
    GetStatusRequest, GetStatusResponse, InitRequest, NodeRole, TransferLeaderRequest,
};
use status::status_of;
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::Global;
use super::connection::{self, Call, Servers};
use super::output::{self, note};
use crate::help::examples;
use crate::limits::HEALTH_POLL_INTERVAL;

#[derive(Debug, Args)]
pub(super) struct InitArgs {
    /// Cluster name, 1 to 64 characters of a-z, 0-9 and -; defaults to cluster.name in the node's
    /// configuration
    #[arg(long)]
    name: Option<String>,
    /// Wait up to --timeout until every member is running
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    quotas: quotas::FirstQuotas,
}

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

pub(super) async fn init(global: &Global, args: InitArgs) -> Result<(), Failure> {
    // Init needs all members, so if it fails at one node it would fail at the others too.
    let first = global.admin.iter().take(1).cloned().collect();
    let servers = Servers { addresses: first, ..global.admins() };
    let again = args
        .name
        .as_ref()
        .map_or("stampede init".to_owned(), |name| format!("stampede init --name {name}"));
    let again = format!("{again} {}", args.quotas.flags());
    let call = Call::write("initialising the cluster", "stampede status", again.trim_end());
    let message = InitRequest { cluster_name: args.name.clone().unwrap_or_default() };
    let deadline = Instant::now() + global.timeout;
    let made = loop {
        let made = servers.send(&call, Client::init, &message).await;
        // These failures had no effect, and may only mean that a member is not running yet.
        let may_pass = made
            .as_ref()
            .is_err_and(|failure| matches!(failure.code, Code::Unreachable | Code::Failed));
        if !args.wait || !may_pass || Instant::now() + HEALTH_POLL_INTERVAL >= deadline {
            break made;
        }
        sleep(HEALTH_POLL_INTERVAL).await;
    };
    let cluster_id = match made {
        Ok(made) => {
            if made.level < made.supported_level {
                note!(
                    "the cluster is at feature level {}, below this node's: see `stampede upgrade \
                     status`",
                    made.level
                );
            }
            made.cluster_id
        }
        // Resolve an unknown outcome from the node's status.
        Err(failure) if failure.code == Code::OutcomeUnknown => {
            match status_of(global, &servers.addresses[0]).await {
                Ok(status) if is_initialized_as(&status, args.name.as_deref()) => status.cluster_id,
                _ => return Err(failure),
            }
        }
        Err(failure) if failure.code == Code::RefusedForSafety => {
            return Err(args.quotas.explain_repeat(&global.admins(), failure).await);
        }
        Err(failure) => return Err(failure),
    };
    output::print_record(global.output, vec![("cluster_id", json!(cluster_id))]);
    note!(
        "keep a copy of the serial key (serials.key_file) away from these machines: without it no \
         stamp can be verified"
    );
    args.quotas.set(&global.admins()).await
}

fn is_initialized_as(status: &GetStatusResponse, name: Option<&str>) -> bool {
    status.role() != NodeRole::Uninitialized
        && name.is_none_or(|name| status.cluster_name == name)
        && !status.cluster_id.is_empty()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn init_is_confirmed_by_role_and_cluster_name() {
        let made = GetStatusResponse {
            cluster_name: "rush".to_owned(),
            cluster_id: "a".to_owned(),
            role: NodeRole::Follower.into(),
            ..GetStatusResponse::default()
        };
        assert!(is_initialized_as(&made, Some("rush")) && !is_initialized_as(&made, Some("other")));
        let bound = GetStatusResponse { role: NodeRole::Uninitialized.into(), ..made };
        assert!(
            !is_initialized_as(&bound, Some("rush")),
            "the directory is bound, but the cluster is not initialised"
        );
    }
}
