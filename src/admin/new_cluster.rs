//! Guard that keeps a new cluster from replacing a lost one whose backups are in its target.
//!
//! It applies to `Init` on an empty ledger, and again to the first series, because the target may
//! have been configured or mounted in between. It never applies to a ledger that has a series or
//! was restored, so a target that is away cannot stop a cluster that sells.

use std::time::{Duration, Instant};

use stampede_domain::LedgerView as _;
use stampede_storage::{RocksView, StorageError};
use stampede_transport::errors::{Failure, Reason};

use super::Admin;
use crate::limits::LEASE_TICK;

/// The result of a new node's latest read of its backup target.
#[derive(Debug, Clone, Default)]
pub enum TargetState {
    /// The target is empty or this cluster's own, or the node has none.
    #[default]
    Usable,
    Unread,
    Unreadable(String),
    /// The text names the target and the other cluster.
    InUse(String),
}

/// Whether the ledger has no series and was never restored.
pub fn is_new(view: &RocksView) -> Result<bool, StorageError> {
    Ok(!view.totals()?.is_restored() && view.all_series()?.is_empty())
}

impl Admin {
    /// Checks that this node has read its target, and has found no other cluster there. It waits
    /// for a read for up to half of `within`.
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
