//! openraft configuration, built from the node's settings. The values fixed here are required for
//! safety or need no tuning.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use crate::api::{NodeSettings, StartError};
use crate::limits;

fn millis(name: &str, duration: Duration) -> Result<u64, StartError> {
    match u64::try_from(duration.as_millis()) {
        Ok(millis) if millis > 0 => Ok(millis),
        _ => {
            Err(StartError::Settings(format!("{name} must be at least 1 ms, but is {duration:?}")))
        }
    }
}

pub(crate) fn raft_config(settings: &NodeSettings) -> Result<Config, StartError> {
    if settings.node_id == 0 {
        return Err(StartError::Settings("node_id must not be 0, which means \"no node\"".into()));
    }
    if settings.entries_in_flight_max == 0 {
        return Err(StartError::Settings("entries_in_flight_max must be at least 1".into()));
    }
    let election_timeout_max = millis("election_timeout_max", settings.election_timeout_max)?;
    let election_timeout_min = millis("election_timeout_min", settings.election_timeout_min)?;

    let config = Config {
        cluster_name: settings.cluster_name.clone(),
        heartbeat_interval: millis("heartbeat", settings.heartbeat)?,
        election_timeout_min,
        election_timeout_max,
        // A former leader would campaign as it starts, before it knows whether it has lost data.
        enable_leader_restore: Some(false),
        enable_pre_vote: Some(true),
        // A leader without a quorum sends nothing for this long. Followers that still hear it can
        // then elect another leader. The value is openraft's minimum: a lease plus an election
        // timeout.
        quorum_loss_probe_interval: Some(2 * election_timeout_max),
        // Allowing reversion is safe, because only a follower in repair reports that it lost
        // acknowledged entries. Any other follower stops instead (`repair::log_reversion`).
        allow_log_reversion: Some(true),
        // The node turns elections on once it has inspected its peers.
        enable_elect: false,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(settings.snapshot_after_entries),
        // Keep openraft from purging by itself. The compaction task triggers all purges, and any
        // snapshot that is due before `snapshot_policy` asks for one.
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: settings.append_entries_max,
        max_append_entries: Some(limits::APPEND_ENTRIES_MERGED_MAX),
        state_machine_channel_size: Some(limits::APPLY_QUEUE_COMMITS_MAX),
        install_snapshot_timeout: millis("snapshot timeout", limits::SNAPSHOT_INSTALL_TIMEOUT)?,
        ..Config::default()
    };
    config.validate().map_err(|error| StartError::Settings(error.to_string()))
}

/// How long a call to a peer may wait for a response.
///
/// openraft suggests three quarters of the heartbeat interval for an append, and three quarters of
/// the minimum election timeout for a vote. Both are too short for a call that waits for a sync. It
/// accepts a late response, and needs only that every call ends.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CallTimeouts {
    /// A sync on a slow disk can take many heartbeats, and resending would not help.
    pub(crate) append: Duration,
    /// A round trip may take longer than the interval between heartbeats. But the next heartbeat
    /// waits for this call, and must still arrive before the follower's election timeout.
    pub(crate) heartbeat: Duration,
    /// A voter that syncs within the minimum election timeout needs a round trip on top.
    pub(crate) vote: Duration,
}

impl NodeSettings {
    pub(crate) fn call_timeouts(&self) -> CallTimeouts {
        CallTimeouts {
            append: self.scaled(limits::APPEND_TIMEOUT),
            heartbeat: self.heartbeat.max(self.election_timeout_min / 3 * 2),
            vote: self.election_timeout_max,
        }
    }

    /// Scales the timeout of an exchange between peers to this node's timing.
    pub fn scaled(&self, timeout: Duration) -> Duration {
        limits::scaled_timeout(timeout, self.heartbeat)
    }
}

/// Turns off a [`Safeguard`](crate::api::Safeguard). For tests only.
#[cfg(debug_assertions)]
pub(crate) fn without(safeguard: crate::api::Safeguard, config: Config) -> Config {
    use crate::api::Safeguard;
    match safeguard {
        Safeguard::PreVote => Config { enable_pre_vote: Some(false), ..config },
        Safeguard::QuorumLossProbe => Config { quorum_loss_probe_interval: None, ..config },
    }
}
