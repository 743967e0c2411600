//! The parts of the configuration that consensus and the peer links need, in their own types.

use stampede_config::Config;
use stampede_consensus::{LogBudget, NodeSettings};
use stampede_peers::DialOverrides;
use stampede_peers::contact::ConfiguredMembers;

pub(super) fn configured_members(config: &Config) -> ConfiguredMembers {
    let members =
        config.cluster.members.iter().map(|member| (member.id, member.peer.clone())).collect();
    ConfiguredMembers { members, dial: dial(config) }
}

/// Returns the dial overrides from `cluster.members`. They also apply to a node that replaces a
/// member at the same address under a new id.
pub(super) fn dial(config: &Config) -> DialOverrides {
    let dialled =
        || config.cluster.members.iter().filter_map(|member| Some((member, member.dial.clone()?)));
    DialOverrides {
        by_id: dialled().map(|(member, dial)| (member.id, dial)).collect(),
        by_peer_address: dialled().map(|(member, dial)| (member.peer.clone(), dial)).collect(),
    }
}

pub(super) fn settings(config: &Config, node_id: u64) -> NodeSettings {
    let raft = &config.raft;
    NodeSettings {
        node_id,
        cluster_name: config.cluster.name.clone(),
        heartbeat: raft.heartbeat,
        election_timeout_min: raft.election_timeout_min,
        election_timeout_max: raft.election_timeout_max,
        snapshot_after_entries: raft.snapshot_after_entries,
        entries_kept_after_snapshot: raft.entries_kept_after_snapshot,
        append_entries_max: raft.append_entries_max,
        // The schema's maximum fits in any `usize`.
        entries_in_flight_max: usize::try_from(raft.entries_in_flight_max).unwrap_or(usize::MAX),
    }
}

pub(super) fn log_budget(config: &Config) -> LogBudget {
    LogBudget {
        snapshot_after_bytes: config.raft.snapshot_after_log.bytes(),
        kept_bytes: config.raft.log_kept_after_snapshot.bytes(),
        catch_up_bytes: config.raft.log_kept_for_catch_up.bytes(),
    }
}
