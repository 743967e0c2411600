//! Checks that the log and the ledger fit together, before openraft starts on them.

use std::sync::Arc;

use openraft::AsyncRuntime;
use stampede_storage::proto::RepairCause;
use stampede_storage::{LedgerMeta, LedgerStore, LogStore, StorageError};

use crate::raft::log_store::RaftLog;
use crate::raft::replay::Replay;
use crate::repair::start::begin_run;
use crate::replica::gate::Gate;

/// Opens the log, checks it against `ledger`, and records this start of the node.
pub(super) async fn prepare<RT: AsyncRuntime, L: LogStore, S: LedgerStore>(
    node_id: u64,
    log: L,
    ledger: &S,
    now_ms: u64,
) -> Result<(RaftLog<L>, Arc<Gate>), StorageError> {
    let (log, _) = RaftLog::open(log).await?;
    check_no_gap(&log, ledger)?;
    let gate = begin_run::<RT, L, S>(node_id, &log, ledger, now_ms).await?;
    ensure_snapshot_covers_purged_log(&log, ledger).await?;
    Ok((log, gate))
}

/// Returns the entries to replay in the background. There are none if the node has evidence of a
/// loss, because it cannot vote anyway. There are also none if openraft first has to install a
/// snapshot.
pub(super) fn background_replay<L: LogStore, S: LedgerStore>(
    log: &RaftLog<L>,
    ledger: &S,
    gate: &Gate,
) -> Replay {
    let applied = applied_end_of(&ledger.meta());
    let committed = log.committed_and_last().0.map_or(0, |at| at.index + 1);
    let is_intact = gate.repair.as_ref().is_none_or(|it| it.cause() == RepairCause::Restart);
    let is_deferred = is_intact && (snapshot_end(ledger)..committed).contains(&applied);
    Replay::until(if is_deferred { committed } else { 0 })
}

/// Fails if the log was purged past the ledger. openraft would silently skip the gap.
fn check_no_gap<L: LogStore, S: LedgerStore>(
    log: &RaftLog<L>,
    ledger: &S,
) -> Result<(), StorageError> {
    let next = applied_end_of(&ledger.meta()).max(snapshot_end(ledger));
    let first = log.first_index();
    if next < first {
        return Err(StorageError::Unusable(format!(
            "the ledger needs log entry {next}, the log starts at {first}"
        )));
    }
    Ok(())
}

/// Builds a snapshot if the newest one ends before the log begins.
///
/// Otherwise a follower that needs purged entries would be sent the stale snapshot endlessly.
///
/// Two kinds of crash leave such a snapshot. In the first, the ledger keeps entries that the log
/// loses, because applies may run ahead of the local log sync. The second falls between switching
/// to an installed snapshot and adopting it. In both cases, openraft restarts the log after the
/// ledger's position, and does not check that the snapshot reaches that far.
async fn ensure_snapshot_covers_purged_log<L: LogStore, S: LedgerStore>(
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
