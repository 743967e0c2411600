//! Search for another cluster in the backup target, for as long as the node's ledger is new.
//!
//! The search runs on the lease keeper's thread, so that a hung target blocks no call. The admin
//! service acts on the result: see [`stampede_admin::new_cluster`].

use stampede_admin::new_cluster::{TargetState, is_new};
use stampede_backup::catalog;
use stampede_backup::leases::Task;
use stampede_backup::location::Location;
use stampede_backup::volume::Volume;
use stampede_storage::LedgerStore as _;

use crate::limits::{NEW_TARGET_POLL_INTERVAL, NEW_TARGET_RETRY_DELAY};

/// Makes `init` wait until the target has been read once. Call it before the admin port is served.
pub(super) fn prepare(task: &Task) {
    if task.settings.location.is_some() {
        *task.stats.hints.target_state.lock() = TargetState::Unread;
    }
}

pub(super) async fn watch_target(task: &Task) {
    let Some(location) = &task.settings.location else { return };
    // Keep watching after a storage error. The admin call that needs the result reports the error.
    while is_new(&task.node.ledger().view()).unwrap_or(true) {
        let (state, pause) = match find_other_cluster(task, location).await {
            Ok(None) => (TargetState::Usable, NEW_TARGET_POLL_INTERVAL),
            Ok(Some(other)) => {
                let message = format!("the backup target {location} holds {other}");
                (TargetState::InUse(message), NEW_TARGET_POLL_INTERVAL)
            }
            Err(cause) => (TargetState::Unreadable(cause), NEW_TARGET_RETRY_DELAY),
        };
        *task.stats.hints.target_state.lock() = state;
        tokio::time::sleep(pause).await;
    }
}

async fn find_other_cluster(task: &Task, location: &Location) -> Result<Option<String>, String> {
    let volume = Volume::new(location.clone(), Some(task.settings.data_dir.clone()));
    let opening = tokio::task::spawn_blocking(move || volume.open_or_create());
    let opened = opening.await.map_err(|error| error.to_string())?;
    let target = opened.map_err(|failure| failure.message)?;
    let own_id = || task.source.identity().cluster_id;
    catalog::other_cluster(&target, own_id).await.map_err(|failure| failure.message)
}
