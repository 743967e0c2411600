//! The start of a run: it is recorded durably, and decides whether the node begins in repair.

use std::sync::Arc;

use openraft::AsyncRuntime;
use openraft::storage::RaftLogStorage;
use stampede_base::planted::DiskBug;
use stampede_storage::proto::{Integrity, Repair, RepairCause};
use stampede_storage::{LedgerStore, LogStore, StorageError};

use crate::raft::log_store::RaftLog;
use crate::replica::gate::{Gate, Run};
use crate::types::{ConfigOf, NodeTypes};

/// Records this start durably, and returns the gate of the new run.
pub(crate) async fn begin_run<T: NodeTypes>(
    node_id: u64,
    log: &RaftLog<T::Log>,
    ledger: &T::Ledger,
    now_ms: u64,
) -> Result<Arc<Gate>, StorageError> {
    let store = log.store();
    let before = store.integrity();

    let repair = before.unfinished().cloned().or_else(|| repair_after_restart(&before, now_ms));

    let is_trusted = repair.is_none();
    let has_target = store.repair_policy().has_target;
    let begin = move |record: &mut Integrity| {
        record.add_start(now_ms);
        record.is_history_doubted &= has_target;
        // The process was down while its machine was up, so the others may have gone on without it.
        if is_trusted {
            record.heartbeat_ms = 0;
        }
    };
    store.update_integrity(begin).await?;
    let nonce = random_nonce(T::Runtime::thread_rng());
    let run = Run { node_id, nonce, starts: store.integrity().starts };

    if let Some(repair) = &repair {
        let cause = repair.cause().name();
        let detail = &repair.detail;
        tracing::warn!(
            event = "repair_started",
            cause,
            detail,
            "this node may have lost data: it does not vote until that is safe"
        );
        drop_replaced_entries::<T>(log, ledger).await?;
    }

    let log = log.clone();
    let ledger = ledger.clone();
    let has_entries = Box::new(move |entries: u64| has_entries(&log, &ledger, entries));

    let marks = store.progress_records();
    let gate = Gate::new(run, repair, before.fork, before.given_up, marks, has_entries);
    Ok(Arc::new(gate))
}

/// Returns the repair that a distrusted start needs.
fn repair_after_restart(record: &Integrity, now_ms: u64) -> Option<Repair> {
    if !record.is_start_distrusted || DiskBug::TrustRestarts.is_active() {
        return None;
    }

    let detail = "nothing proves that the disk is the one that this node last wrote, as after a \
                  reboot or a new mount"
        .to_owned();
    Some(Repair::new(RepairCause::Restart, detail, now_ms))
}

/// Whether the log has reached a length of `entries`, or the ledger has applied that many.
fn has_entries<L: LogStore>(log: &RaftLog<L>, ledger: &impl LedgerStore, entries: u64) -> bool {
    log.next_index() >= entries
        || ledger.meta().applied.is_some_and(|applied| applied.index + 1 >= entries)
}

fn random_nonce(mut source: impl rand::Rng) -> u64 {
    source.next_u64()
}

/// Empties the log if it lacks the ledger's last applied entry.
///
/// For example, a disk that loses a truncation brings back entries that a later leader had
/// replaced. openraft continues the emptied log after the ledger's last entry.
async fn drop_replaced_entries<T: NodeTypes>(
    log: &RaftLog<T::Log>,
    ledger: &T::Ledger,
) -> Result<(), StorageError> {
    let Some(applied) = ledger.meta().applied else { return Ok(()) };
    if log.may_contain(applied).await? {
        return Ok(());
    }
    let truncated =
        RaftLogStorage::<ConfigOf<T>>::truncate_after(&mut log.clone(), log.purged()).await;
    truncated.map_err(|error| StorageError::Io {
        operation: "truncate the log",
        cause: error.to_string(),
    })
}
