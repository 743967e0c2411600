//! The leader: finding it, and transferring its leadership.

use std::sync::atomic::{AtomicU64, Ordering};

use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{GetStatusRequest, GetStatusResponse, NodeRole, TransferLeaderRequest};
use tonic::{Response, Status};

use crate::Global;
use crate::connection::{self, Attempt, Call, Servers};
use crate::status::status_of;

/// Returns the leader's id, from the first node that is in contact with it.
pub async fn find(global: &Global) -> Result<u64, Failure> {
    let call = Call::read("finding the leader");
    let ask = async |to: Attempt| {
        let mut client = Client::new(to.channel());
        known_leader(client.get_status(to.request(GetStatusRequest {})).await?)
    };
    global.admins().call(&call, ask).await
}

/// Only the leader can transfer leadership, so this first finds it among the `--admin` addresses.
pub async fn transfer(global: &Global, to: Option<u64>) -> Result<u64, Failure> {
    let mut leader = None;
    for address in &global.admin {
        let status = status_of(global, address).await;
        connection::fail_if_denied(status.as_ref().err())?;
        if let Ok(status) = status
            && status.role() == NodeRole::Leader
        {
            leader = Some((address.clone(), status));
        }
    }
    let Some((address, before)) = leader else {
        return Err(Failure::new(
            Code::Failed,
            "none of the nodes in --admin is the leader",
            "pass all nodes to --admin",
        ));
    };

    let servers = Servers { addresses: vec![address], ..global.admins() };
    // Only a transfer that names its target is safe to repeat.
    let target = to.map_or("ID".to_owned(), |to| to.to_string());
    let again = format!("stampede leader transfer --to {target}");
    let call = Call::write("transferring leadership", "stampede leader show", &again);
    let term = AtomicU64::new(before.term);
    let leader_id = servers.call(&call, async |at| transfer_once(at, &term, to).await).await?;

    let problem = match to {
        Some(to) if leader_id != to => format!("node {leader_id} now leads, and not node {to}"),
        None if leader_id == before.node_id => format!("node {leader_id} was elected again"),
        Some(_) | None => return Ok(leader_id),
    };
    Err(Failure::new(
        Code::Failed,
        format!("{}: {problem}", call.action),
        format!("check the nodes with `stampede status`, then run `{again}`"),
    ))
}

/// Makes one attempt at a transfer, and returns the next leader. `term` is the latest term in which
/// the node led.
///
/// If another node may have led since then, an earlier attempt may have succeeded, even if
/// leadership has returned. This attempt then only reports who leads.
async fn transfer_once(
    attempt: Attempt,
    term: &AtomicU64,
    to: Option<u64>,
) -> Result<Response<u64>, Status> {
    let mut client = Client::new(attempt.channel());
    let status = client.get_status(attempt.request(GetStatusRequest {})).await?;
    if may_have_lost_lead(status.get_ref(), term.load(Ordering::Relaxed)) {
        return known_leader(status);
    }
    term.store(status.get_ref().term, Ordering::Relaxed);

    let message = TransferLeaderRequest { to_node_id: to.unwrap_or(0) };
    let moved = client.transfer_leader(attempt.request(message)).await?;
    Ok(moved.map(|moved| moved.leader_id))
}

/// Whether another node may have led since this node led in `term`. A term has only one leader, so
/// no other node has if this one has won the very next term.
fn may_have_lost_lead(status: &GetStatusResponse, term: u64) -> bool {
    let has_won_next_term = status.term == term + 1 && status.role() == NodeRole::Leader;
    status.term > term && !has_won_next_term
}

fn known_leader(status: Response<GetStatusResponse>) -> Result<Response<u64>, Status> {
    if !status.get_ref().hears_leader {
        return Err(Status::unavailable("not in contact with a leader"));
    }
    Ok(status.map(|status| status.leader_id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfer_is_sent_again_only_if_no_other_node_can_have_led() {
        for (term, role, may_have_lost) in [
            (7, NodeRole::Leader, false),
            (8, NodeRole::Leader, false),
            (8, NodeRole::Follower, true),
            (9, NodeRole::Leader, true),
        ] {
            let status = GetStatusResponse { term, role: role.into(), ..Default::default() };
            assert_eq!(may_have_lost_lead(&status, 7), may_have_lost, "{role:?} in term {term}");
        }
    }
}
