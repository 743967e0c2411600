//! Start of the lease keeper and the history guard.
//!
//! They have a thread and a runtime of their own, so that neither a backup nor a hung target delays
//! a renewal or a client. They run without a target too, because the ledger may still have a lease.

use stampede_admin::Admin;
use stampede_backup::leases::{Settings, Task};
use stampede_backup::limits::{LEASE_POLL_MAX, LEASE_POLL_MIN};
use stampede_base::exit::Failure;
use stampede_config::Config;
use stampede_peers::ClusterNode;
use tokio::sync::watch;

use super::{RunningNode, new_cluster, threads};

/// Keeps a node that has a target from proposing, until the guard has compared its history.
pub(super) fn hold(config: &Config, node: &ClusterNode) {
    node.replica().hold_proposals(!config.backup.target.is_empty());
}

/// Runs the lease keeper and the history guard until `closed`. Returns `admin` with access to their
/// state.
pub(super) fn start(
    config: &Config,
    running: &RunningNode,
    admin: Admin,
    closed: watch::Receiver<bool>,
) -> Result<Admin, Failure> {
    let backup = &config.backup;
    let archive_interval = Some(backup.archive_interval).filter(|interval| !interval.is_zero());
    let settings = Settings {
        // The configuration is validated, so parsing fails only if no target is set.
        location: backup.target.parse().ok(),
        data_dir: config.node.data_dir.clone(),
        has_leases: backup.serial_leases,
        lease_ahead: backup.lease_ahead,
        lease_stamps_min: backup.lease_stamps_min,
        poll_interval: archive_interval
            .unwrap_or(LEASE_POLL_MAX)
            .clamp(LEASE_POLL_MIN, LEASE_POLL_MAX),
        check_interval: backup.check_interval,
    };
    let task = Task {
        node: running.node.clone(),
        source: admin.backup_source(),
        settings,
        stats: running.lifecycle.leases(),
    };
    let admin = admin.with_leases(task.stats.hints.clone());
    task.prepare();
    new_cluster::prepare(&task);
    threads::spawn("leases", closed, async move || {
        futures_util::future::join(task.run(), new_cluster::watch_target(&task)).await;
    })?;
    Ok(admin)
}
