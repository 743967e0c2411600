//! Retry policy for sending snapshots to one peer.
//!
//! openraft retries after a short, fixed backoff. That is cheap if the peer is down, because the
//! snapshot is not even read. But a peer that refuses a snapshot keeps refusing for a while, and
//! each attempt may cost a whole transfer. So this policy adds a longer backoff.

use std::time::Duration;

use stampede_storage::StorageError;
use stampede_storage::ledger::is_lost_copy;

use crate::limits;
use crate::peer_link::{LinkError, SnapshotSendError};

#[derive(Default)]
pub(super) struct SnapshotRetry {
    backoff: Duration,
    /// Consecutive attempts that failed with a local I/O error.
    read_failures: u32,
}

impl SnapshotRetry {
    /// Returns the additional backoff after `error`, if any.
    ///
    /// # Errors
    /// This node's ledger is corrupt, or its snapshot stays unreadable, which is fatal.
    pub(super) fn after(
        &mut self,
        error: &SnapshotSendError,
    ) -> Result<Option<Duration>, StorageError> {
        let is_io = matches!(error, SnapshotSendError::Unread(StorageError::Io { .. }));
        self.read_failures = if is_io { self.read_failures + 1 } else { 0 };
        match error {
            SnapshotSendError::Link(LinkError::Unreachable(_) | LinkError::NoAnswer(_)) => {
                return Ok(None);
            }
            SnapshotSendError::Link(LinkError::Refused(_)) => {}
            SnapshotSendError::Unread(StorageError::Io { .. })
                if self.read_failures < limits::SNAPSHOT_READ_ATTEMPTS => {}
            // The ledger is building a new snapshot to replace the lost one. If that build fails,
            // the ledger reports the failure itself.
            SnapshotSendError::Unread(error) if is_lost_copy(error) => {}
            SnapshotSendError::Unread(error) => return Err(error.clone()),
        }
        self.backoff =
            (2 * self.backoff.max(limits::PEER_BACKOFF)).min(limits::SNAPSHOT_BACKOFF_MAX);
        Ok(Some(self.backoff))
    }
}

#[cfg(test)]
mod tests {
    use stampede_storage::codec::corrupt;

    use super::*;

    #[test]
    fn only_refusals_back_off_and_up_to_a_limit() {
        let mut retry = SnapshotRetry::default();
        let refused = LinkError::Refused("no space".into()).into();
        let backoffs_ms = [(); 9].map(|()| retry.after(&refused).unwrap().unwrap().as_millis());
        assert_eq!(backoffs_ms, [100, 200, 400, 800, 1_600, 3_200, 6_400, 10_000, 10_000]);
        assert_eq!(retry.after(&LinkError::Unreachable("down".into()).into()), Ok(None));
    }

    #[test]
    fn corruption_is_fatal_at_once_and_an_io_error_when_it_persists() {
        assert!(SnapshotRetry::default().after(&corrupt("table", "it differs").into()).is_err());
        let mut retry = SnapshotRetry::default();
        let unread =
            StorageError::Io { operation: "read", cause: "too many open files".into() }.into();
        assert!(
            retry.after(&unread).is_ok()
                && retry.after(&LinkError::NoAnswer("reset".into()).into()).is_ok()
        );
        assert_eq!(
            (1..100).find(|_| retry.after(&unread).is_err()),
            Some(limits::SNAPSHOT_READ_ATTEMPTS)
        );
    }
}
