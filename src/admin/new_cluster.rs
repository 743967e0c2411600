//! Guard against starting a new cluster on a backup target that holds a lost cluster's backups.
//!
//! The guard runs at `Init` on an empty ledger. It runs again when the first series is opened,
//! because the target may have been configured or mounted in between. The guard is skipped once the
//! ledger has a series or was restored. So it never blocks a cluster that already sells, even if
//! the target is unreachable.

use std::time::{Duration, Instant};

use stampede_domain::LedgerView as _;
use stampede_net::errors::{Failure, Reason};
use stampede_storage::{RocksView, StorageError};

use super::Admin;
use crate::limits::LEASE_TICK;

/// The result of a new node's latest read of its backup target.
#[derive(Debug, Clone, Default)]
pub enum TargetState {
    /// The target is empty or belongs to this cluster, or no target is configured.
    #[default]
    Usable,
    Unread,
    Unreadable(String),
    /// Another cluster uses the target. The text names the target and that cluster.
    InUse(String),
}

/// Whether the ledger has no series and was never restored.
pub fn is_new(view: &RocksView) -> Result<bool, StorageError> {
    Ok(!view.totals()?.is_restored() && view.all_series()?.is_empty())
}

impl Admin {
    /// Checks that this node has read its backup target, and has found no other cluster there. It
    /// waits up to half of `within` for the target to be read.
    pub(super) async fn check_target_is_usable(&self, within: Duration) -> Result<(), Failure> {
        let deadline = Instant::now() + within / 2;
        loop {
            let state = self.leases.target_state.lock().clone();
            let failure = match state {
                TargetState::Usable => return Ok(()),
                TargetState::InUse(message) => {
                    return Err(Failure::new(Reason::TargetInUse, message));
                }
                TargetState::Unread => {
                    Failure::new(Reason::NotInTime, "backup.target has not responded yet")
                }
                TargetState::Unreadable(cause) => {
                    let message = format!("a new cluster must first read backup.target: {cause}");
                    Failure::new(Reason::TargetUnreadable, message)
                }
            };
            if Instant::now() + LEASE_TICK >= deadline {
                return Err(failure);
            }
            tokio::time::sleep(LEASE_TICK).await;
        }
    }
}
