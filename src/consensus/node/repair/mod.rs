//! A node's part in repairs: its own start and finish, inspections of its peers, and the checks of
//! a leader's history. `consensus::repair` has the rules.

mod fork;
mod give_up;
mod inspect;
mod progress;
pub mod rebuild;
mod respond;
pub mod testing;

use std::sync::Arc;

pub(super) use inspect::{inspect_all, watch_peers};
use openraft::AsyncRuntime;
use openraft::storage::RaftLogStorage;
pub(super) use progress::record_progress;
use stampede_base::planted::DiskBug;
use stampede_storage::proto::{Repair, RepairCause};
use stampede_storage::{LedgerStore, LogStore, StorageError};

use crate::raft::log_store::RaftLog;
use crate::repair::gate::{Gate, Run};
use crate::types::TypeConfig;

/// Records this start durably, and returns the gate of the new run.
pub(super) async fn begin_run<RT: AsyncRuntime, L: LogStore, S: LedgerStore>(
    node_id: u64,
    log: &RaftLog<L>,
    ledger: &S,
    now_ms: u64,
) -> Result<Arc<Gate>, StorageError> {
    let store = log.store();
    let before = log.store().integrity();
    store.update_integrity(move |record| record.add_start(now_ms)).await?;
    let run =
        Run { node_id, nonce: random_nonce(RT::thread_rng()), starts: store.integrity().starts };
    let distrusts = store.repair_policy().distrust_restarts && !DiskBug::TrustRestarts.is_active();
    let restart =
        || Repair::new(RepairCause::Restart, "repair.distrust_restarts is set".to_owned(), now_ms);
    let repair = before.unfinished().cloned().or_else(|| distrusts.then(restart));
    if let Some(repair) = &repair {
        let cause = repair.cause().name();
        let detail = &repair.detail;
        tracing::warn!(
            event = "repair_started",
            cause,
            detail,
            "this node may have lost data: it does not vote until that is safe"
        );
        drop_replaced_entries::<RT, L, S>(log, ledger).await?;
    }
    let log = log.clone();
    let ledger = ledger.clone();
    let has_entries = move |entries| {
        log.next_index() >= entries
            || ledger.meta().applied.is_some_and(|at| at.index + 1 >= entries)
    };
    let records = store.member_marks();
    Ok(Arc::new(Gate::new(
        run,
        repair,
        before.fork,
        before.given_up,
        records,
        Box::new(has_entries),
    )))
}

fn random_nonce(mut source: impl rand::Rng) -> u64 {
    source.next_u64()
}

/// Empties the log if it lacks the ledger's last applied entry.
///
/// For example, a disk that loses a truncation brings back entries that a later leader had
/// replaced. openraft continues the emptied log after the ledger's last entry.
async fn drop_replaced_entries<RT: AsyncRuntime, L: LogStore, S: LedgerStore>(
    log: &RaftLog<L>,
    ledger: &S,
) -> Result<(), StorageError> {
    let Some(applied) = ledger.meta().applied else { return Ok(()) };
    if log.may_contain(applied).await? {
        return Ok(());
    }
    let truncated =
        RaftLogStorage::<TypeConfig<RT>>::truncate_after(&mut log.clone(), log.purged()).await;
    truncated.map_err(|error| StorageError::Io {
        operation: "truncate the log",
        cause: error.to_string(),
    })
}
