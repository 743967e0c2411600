//! A node's role and members, as admin API messages.

use stampede_consensus::{MemberStatus, NodeStatus, Role};
use stampede_proto::admin;

pub fn role(status: &NodeStatus) -> admin::NodeRole {
    match status.role {
        Role::Uninitialized => admin::NodeRole::Uninitialized,
        Role::Learner => admin::NodeRole::Learner,
        Role::Follower => admin::NodeRole::Follower,
        Role::Candidate => admin::NodeRole::Candidate,
        Role::Leader => admin::NodeRole::Leader,
        Role::Shutdown => admin::NodeRole::Shutdown,
    }
}

pub fn members(status: &NodeStatus) -> Vec<admin::Member> {
    let next = status.last_log_index.map_or(0, |last| last + 1);
    let lag = |member: &MemberStatus| {
        next.saturating_sub(member.matched.map_or(0, |matched| matched + 1))
    };
    let member = |member: &MemberStatus| admin::Member {
        node_id: member.node_id,
        client_address: member.client_address.clone(),
        peer_address: member.peer_address.clone(),
        voter: member.voter,
        matched_index: member.matched.unwrap_or(0),
        // Only the leader knows the lag.
        lag_entries: if status.leads() { lag(member) } else { 0 },
        heard: member.heard.unwrap_or(false),
        disk_low: member.disk_low.unwrap_or(false),
    };
    status.members.iter().map(member).collect()
}
