//! Checks that the log and the ledger fit together, before openraft starts on them.

use crate::consensus::raft::log_store::RaftLog;
use crate::storage::{LedgerMeta, LedgerStore, LogStore, StorageError};

/// Fails if the log was purged past the ledger. openraft would silently skip the gap.
pub(super) fn check_no_gap<L: LogStore, S: LedgerStore>(log: &RaftLog<L>, ledger: &S) -> Result<(), StorageError> {
    let next = applied_end_of(&ledger.meta()).max(snapshot_end(ledger));
    let first = log.first_index();
    if next < first {
        return Err(StorageError::Unusable(format!("the ledger needs log entry {next}, the log starts at {first}")));
    }
    Ok(())
}

/// Builds a snapshot if the newest one ends before the log begins.
///
/// Otherwise a follower that needs purged entries would be sent that stale snapshot endlessly. A
/// crash causes this when the ledger kept entries that the log lost (applies may run ahead of the
/// local log sync), or when it falls between switching to an installed snapshot and adopting it.
/// openraft then restarts the log after the ledger's position, but accepts any snapshot.
pub(super) async fn ensure_snapshot_covers_purged_log<L: LogStore, S: LedgerStore>(
    log: &RaftLog<L>,
    ledger: &S,
) -> Result<(), StorageError> {
    let applied = applied_end_of(&ledger.meta());
    let log_will_begin = if applied > log.next_index() { applied } else { log.first_index() };
    if snapshot_end(ledger) < log_will_begin {
        ledger.build_snapshot().await?;
    }
    Ok(())
}

/// The index after the last applied entry.
fn applied_end_of(meta: &LedgerMeta) -> u64 {
    meta.applied.map_or(0, |applied| applied.index + 1)
}

fn snapshot_end<S: LedgerStore>(ledger: &S) -> u64 {
    ledger.current_snapshot().map_or(0, |(meta, _)| applied_end_of(&meta))
}
