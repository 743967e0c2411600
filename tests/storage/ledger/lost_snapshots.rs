//! Snapshots that are deleted or damaged: the ledger drops them, and builds others.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use stampede_storage::ledger::is_lost_copy;
use stampede_storage::{DataDir, LedgerStore, LogWrite, MemoryBudget, RocksLedger, limits};
use tokio_stream::StreamExt;

use crate::snapshot::{ledger_with, wait_until};
use crate::start::assert_starts_behind_a_snapshot;
use crate::support::{entries, files_with, flip, open_ledger, position, write};

/// Each gets the directory of a snapshot.
const LOSSES: [fn(&Path); 6] = [
    |dir| fs::remove_dir_all(dir.parent().unwrap()).unwrap(),
    |dir| fs::remove_dir_all(dir).unwrap(),
    |dir| fs::remove_file(dir.join("stampede-manifest")).unwrap(),
    |dir| fs::write(dir.join("stampede-manifest"), "").unwrap(),
    |dir| fs::remove_file(&files_with(dir, "sst")[0]).unwrap(),
    |dir| fs::write(dir.join("CURRENT"), "").unwrap(),
];

pub(super) async fn until_snapshot_is_intact(ledger: &RocksLedger) {
    wait_until(|| ledger.current_snapshot().unwrap().1.verify().is_ok()).await;
}

#[tokio::test]
async fn node_with_a_purged_log_starts_without_its_snapshot() {
    let flipped: fn(&Path) = |dir| flip(&dir.join("stampede-manifest"), 3, 4);
    for lose in LOSSES.into_iter().chain([flipped]) {
        let dir = tempfile::tempdir().unwrap();
        let data = DataDir::open(dir.path(), 1).unwrap();
        let (log, ledger) = data.open_stores(MemoryBudget::default()).unwrap();
        ledger.apply(entries(1, 20)).await.unwrap();
        ledger.build_snapshot().await.unwrap();
        write(&log, LogWrite::Purge { through: position(19) }).unwrap();
        drop((log, ledger, data));
        lose(&dir.path().join("snapshots/19-1"));
        assert!(open_ledger(dir.path()).unwrap().current_snapshot().is_none());
        assert_starts_behind_a_snapshot(dir.path(), position(19)).await;
    }
}

#[tokio::test]
async fn scrub_has_a_lost_snapshot_replaced_at_the_same_position() {
    for lose in LOSSES {
        let (dir, ledger) = ledger_with(20).await;
        let (meta, lost) = ledger.build_snapshot().await.unwrap();
        lose(&dir.path().join("snapshots/19-1"));
        let mut scrubber = ledger.scrubber();
        assert_eq!(scrubber.step(1_000, Instant::now() + limits::SCRUB_START_DELAY), Ok(()));
        assert!(is_lost_copy(&lost.verify().unwrap_err()));
        until_snapshot_is_intact(&ledger).await;
        // The old handle must not take the new files with it.
        drop((lost, scrubber, ledger));
        let (found, snapshot) = open_ledger(dir.path()).unwrap().current_snapshot().unwrap();
        assert_eq!(found, meta);
        assert_eq!(snapshot.verify(), Ok(()));
    }
}

#[tokio::test]
async fn transfer_and_backup_fail_alone_when_the_folder_is_deleted() {
    let (dir, ledger) = ledger_with(20).await;
    let (_, snapshot) = ledger.build_snapshot().await.unwrap();
    let pin = || tokio::task::spawn_blocking(ledger.pinner(Arc::default()));
    let pinned = pin().await.unwrap().unwrap();
    fs::remove_dir_all(dir.path().join("snapshots")).unwrap();
    assert!(is_lost_copy(&pinned.read("CURRENT", 0, 1).unwrap_err()));
    assert!(pin().await.unwrap().unwrap().read("CURRENT", 0, 1).unwrap().is_some());

    ledger.apply(entries(5, 30).split_off(20)).await.unwrap();
    assert!(is_lost_copy(
        &crate::snapshot::all_chunks(&snapshot).next().await.unwrap().unwrap_err()
    ));
    until_snapshot_is_intact(&ledger).await;
    assert_eq!(ledger.current_snapshot().unwrap().0, ledger.meta());
}

#[tokio::test]
async fn foreign_files_among_the_snapshots_are_left_alone() {
    let (dir, ledger) = ledger_with(5).await;
    drop(ledger);
    let note = dir.path().join("snapshots/notes.txt");
    fs::write(&note, "mine").unwrap();
    assert!(open_ledger(dir.path()).unwrap().current_snapshot().is_none());
    assert!(note.exists());
}
