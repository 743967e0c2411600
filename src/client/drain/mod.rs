//! Drain of a node for maintenance.
//!
//! A drained node is safe to stop once it is not the leader, and the other healthy voters form a
//! majority.

pub mod before_stop;

use futures_util::future::join_all;
use stampede_base::exit::{Code, Failure};
use stampede_consensus::limits::DRAIN_POLL_INTERVAL;
use stampede_health::assessment::check_quorum_without;
use stampede_health::fitness::NO_SUCCESSOR;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{GetStatusResponse, SetDrainedRequest};
use tokio::time::{Instant, sleep};

use crate::Global;
use crate::connection::{self, Call};
use crate::limits::HEALTH_POLL_TIMEOUT;
use crate::status::status_within;

/// Drains the node, and returns the leader once the node is safe to stop.
pub async fn until_drained(global: &Global, node: u64) -> Result<u64, Failure> {
    let deadline = Instant::now() + global.timeout;
    let (address, all) = find_node(global, node).await?;
    check_quorum_without(node, &all)?;
    set_drained(global, address, true, format!("stampede drain {node}")).await?;
    loop {
        // Check the quorum again on every poll, because another node may have been drained or have
        // died meanwhile.
        let all = find_node(global, node).await.map(|(_, all)| all).unwrap_or_default();
        // Leader 0 means that an election is in progress, which this node may win.
        let leader = all
            .iter()
            .find(|status| status.node_id == node && status.draining)
            .map_or(0, |status| status.leader_id);
        if ![0, node].contains(&leader) && check_quorum_without(node, &all).is_ok() {
            return Ok(leader);
        }
        if Instant::now() >= deadline {
            let mut problems = all.iter().flat_map(|status| &status.problems);
            let why = problems
                .find(|problem| problem.cause == NO_SUCCESSOR)
                .map_or("it was not seen following a leader with a healthy majority", |problem| {
                    &problem.description
                });
            let message = format!("node {node} is drained but not safe to stop: {why}");
            return Err(Failure::new(
                Code::Failed,
                message,
                format!("check `stampede status`, then retry or run `stampede undrain {node}`"),
            ));
        }
        sleep(DRAIN_POLL_INTERVAL).await;
    }
}

pub async fn end_drain(global: &Global, node: u64) -> Result<(), Failure> {
    let (address, _) = find_node(global, node).await?;
    set_drained(global, address, false, format!("stampede undrain {node}")).await
}

/// Returns the node's admin address, and the status of every node that responds.
async fn find_node(global: &Global, node: u64) -> Result<(&str, Vec<GetStatusResponse>), Failure> {
    let within = global.timeout.min(HEALTH_POLL_TIMEOUT);
    let responses =
        join_all(global.admin.iter().map(|address| status_within(global, address, within))).await;
    let Some(at) = responses
        .iter()
        .position(|status| status.as_ref().is_ok_and(|status| status.node_id == node))
    else {
        connection::fail_if_denied(responses.iter().filter_map(|status| status.as_ref().err()))?;
        let code =
            if responses.iter().all(Result::is_ok) { Code::NotFound } else { Code::Unreachable };
        let next = "check `stampede status`, and pass all nodes to --admin";
        return Err(Failure::new(
            code,
            format!("node {node} is not among the nodes that responded"),
            next,
        ));
    };
    Ok((&global.admin[at], responses.into_iter().flatten().collect()))
}

async fn set_drained(
    global: &Global,
    address: &str,
    drained: bool,
    again: String,
) -> Result<(), Failure> {
    let call = Call::write("setting the drain state", "stampede status", again);
    let servers = global.admin_at(address);
    let message = SetDrainedRequest { drained };
    servers.send(&call, Client::set_drained, &message).await.map(drop)
}
