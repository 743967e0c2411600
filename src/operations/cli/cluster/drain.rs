//! `drain` and `undrain`: a node is taken out of service before work on its machine, and put back.
//!
//! When `drain` ends with 0 the node may be stopped: it does not lead, and the other voters are a sound majority.

use clap::Args;
use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::status::{sound_voters, status_within, voters};
use crate::limits::{DRAIN_LOOK_INTERVAL, HEALTH_LOOK_WITHIN};
use crate::operations::cli::connection::{Call, Servers};
use crate::operations::cli::exit::{Code, Failure};
use crate::operations::cli::{Global, output};
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::{GetStatusResponse, SetDrainedRequest};

#[derive(Debug, Args)]
pub(crate) struct NodeArg {
    /// Its id, as `stampede status` shows it; --admin names all nodes
    pub(crate) node: u64,
}

pub(crate) async fn drain(global: &Global, node: u64) -> Result<(), Failure> {
    let deadline = Instant::now() + global.timeout;
    let (address, all) = find(global, node).await?;
    can_do_without(node, &all)?;
    set(global, address, true, format!("stampede drain {node}")).await?;
    loop {
        // Again and again: another may have been drained at the same moment, or have died since.
        let all = find(global, node).await.map(|(_, all)| all).unwrap_or_default();
        // 0: an election is under way, which it may win.
        let leader = all.iter().find(|status| status.node_id == node && status.draining).map_or(0, |status| status.leader_id);
        if ![0, node].contains(&leader) && can_do_without(node, &all).is_ok() {
            let told = vec![("node", json!(node)), ("drained", json!(true)), ("leader", json!(leader))];
            output::print_record(global.output, told);
            return Ok(());
        }
        if Instant::now() >= deadline {
            let message =
                format!("node {node} was drained, but is not to be stopped: it was not seen to follow a sound majority");
            return Err(Failure::new(
                Code::Failed,
                message,
                format!("see `stampede status`; then the same again, or `stampede undrain {node}`"),
            ));
        }
        sleep(DRAIN_LOOK_INTERVAL).await;
    }
}

pub(crate) async fn undrain(global: &Global, node: u64) -> Result<(), Failure> {
    let (address, _) = find(global, node).await?;
    set(global, address, false, format!("stampede undrain {node}")).await?;
    output::print_record(global.output, vec![("node", json!(node)), ("drained", json!(false))]);
    Ok(())
}

/// Its operators' address, and what all say that answer.
async fn find(global: &Global, node: u64) -> Result<(&str, Vec<GetStatusResponse>), Failure> {
    let within = global.timeout.min(HEALTH_LOOK_WITHIN);
    let told = join_all(global.admin.iter().map(|address| status_within(global, address, within))).await;
    let Some(at) = told.iter().position(|status| status.as_ref().is_ok_and(|status| status.node_id == node)) else {
        let code = if told.iter().all(Result::is_ok) { Code::NotFound } else { Code::Unreachable };
        let next = "see `stampede status`, and name all nodes with --admin";
        return Err(Failure::new(code, format!("node {node} is not among those that answer"), next));
    };
    Ok((&global.admin[at], told.into_iter().flatten().collect()))
}

fn can_do_without(node: u64, all: &[GetStatusResponse]) -> Result<(), Failure> {
    let voters = voters(all).len();
    let (left, quorum) = (sound_voters(all).into_iter().filter(|voter| *voter != node).count(), voters / 2 + 1);
    if left >= quorum {
        return Ok(());
    }
    Err(Failure::new(
        Code::RefusedForSafety,
        format!("without node {node}, {left} of {voters} voters are known to be sound, and the quorum is {quorum}"),
        "`stampede status`, with all nodes in --admin, says who is not: undrain them or bring them back first",
    ))
}

async fn set(global: &Global, address: &str, drained: bool, again: String) -> Result<(), Failure> {
    let call = Call::write("telling the node", "stampede status", again);
    let servers = Servers { addresses: vec![address.to_owned()], ..global.admins() };
    let message = SetDrainedRequest { drained };
    servers.call(&call, async |to| Client::new(to.channel()).set_drained(to.request(message)).await).await.map(drop)
}
