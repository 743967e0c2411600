//! Reuse of unchanged tables: incremental builds, the scrub, and resumed transfers.

use std::time::Instant;

use stampede_storage::{
    LedgerStore, MemoryBudget, RocksLedger, RocksSnapshot, SnapshotReceiver, limits,
};
use tokio_stream::StreamExt;

use crate::snapshot::{apply_until, ledger_with, names, wait_until};
use crate::support::{assert_corrupt, assert_sound, flip, next_index, open_ledger};

/// Applies ten more entries, and builds a snapshot.
async fn next_snapshot(ledger: &RocksLedger) -> RocksSnapshot {
    apply_until(ledger, next_index(ledger) + 10).await;
    ledger.build_snapshot().await.unwrap().1
}

fn tables(snapshot: &RocksSnapshot) -> Vec<String> {
    snapshot
        .manifest()
        .files
        .iter()
        .map(|file| file.name.clone())
        .filter(|name| name.ends_with(".sst"))
        .collect()
}

fn missing(receiver: &SnapshotReceiver) -> Vec<String> {
    receiver.missing_files().map(|file| file.name.clone()).collect()
}

async fn missing_tables(snapshot: &RocksSnapshot, target: &RocksLedger) -> Vec<String> {
    let receiver = target.resume_snapshot(snapshot.manifest().clone()).await.unwrap();
    missing(&receiver).into_iter().filter(|name| name.ends_with(".sst")).collect()
}

async fn send(snapshot: &RocksSnapshot, files: &[String], receiver: &mut SnapshotReceiver) {
    let mut chunks = snapshot.chunks_of(files);
    while let Some(chunk) = chunks.next().await {
        receiver.write(chunk.unwrap()).await.unwrap();
    }
}

/// Sends the tables, and breaks off before the other files.
async fn interrupt(snapshot: &RocksSnapshot, target: &RocksLedger) {
    let mut receiver = target.resume_snapshot(snapshot.manifest().clone()).await.unwrap();
    send(snapshot, &tables(snapshot), &mut receiver).await;
}

async fn install(snapshot: &RocksSnapshot, target: &RocksLedger) {
    let mut receiver = target.resume_snapshot(snapshot.manifest().clone()).await.unwrap();
    send(snapshot, &missing(&receiver), &mut receiver).await;
    assert_eq!(
        target.install_snapshot(receiver.finish().await.unwrap()).await.unwrap(),
        *snapshot.meta()
    );
    assert_sound(target);
}

#[tokio::test]
async fn build_does_not_read_an_unchanged_table_and_the_scrub_does() {
    let (dir, ledger) = ledger_with(50).await;
    let first = next_snapshot(&ledger).await;
    drop(ledger);
    let ledger = open_ledger(dir.path()).unwrap();
    apply_until(&ledger, 70).await;
    let mut scrubber = ledger.scrubber();
    let mut scrub = |now| (0..1_000).try_for_each(|_| scrubber.step(1, now));
    let begun = Instant::now() + limits::SCRUB_START_DELAY;
    assert_eq!(scrub(begun), Ok(()));

    let table = first.manifest().files.iter().rfind(|file| file.name.ends_with(".sst")).unwrap();
    // In place, so that every hard link sees it.
    flip(&dir.path().join("snapshots").join(first.name()).join(&table.name), 0, 1);
    let (_, second) = ledger.build_snapshot().await.unwrap();
    assert!(second.manifest().files.contains(table), "it keeps the hash of the intact table");
    assert_eq!(scrub(begun), Ok(()), "the next pass is not due");
    let error = scrub(begun + limits::SCRUB_PASS_INTERVAL).unwrap_err();
    let expected = format!(
        "{} of snapshot {} is corrupt: it differs from the manifest",
        table.name,
        second.name()
    );
    assert_eq!(error.to_string(), expected);
}

#[tokio::test]
async fn build_hashes_another_table_of_the_same_name() {
    let (dir, ledger) = ledger_with(20).await;
    let (other_dir, other) = ledger_with(50).await;
    let ours = tables(&next_snapshot(&ledger).await);
    let theirs = tables(&next_snapshot(&other).await);
    assert_eq!(ours[0], theirs[0]);
    drop((ledger, other));
    // As after a crash between the switch to an installed snapshot and its adoption.
    let mixed = RocksLedger::open(
        &other_dir.path().join("ledger"),
        &dir.path().join("snapshots"),
        MemoryBudget::default(),
    )
    .unwrap();
    assert_eq!(next_snapshot(&mixed).await.verify(), Ok(()));
}

#[tokio::test]
async fn newer_snapshot_needs_only_its_new_tables() {
    for is_installed in [false, true] {
        let (_source_dir, source) = ledger_with(50).await;
        let (dir, target) = ledger_with(5).await;
        let first = next_snapshot(&source).await;
        let second = next_snapshot(&source).await;
        if is_installed {
            install(&first, &target).await
        } else {
            interrupt(&first, &target).await
        }
        let (shared, new): (Vec<_>, Vec<_>) =
            tables(&second).into_iter().partition(|name| tables(&first).contains(name));
        assert!(!shared.is_empty());
        assert_eq!(missing_tables(&second, &target).await, new);
        install(&second, &target).await;
        wait_until(|| names(&dir.path().join("snapshots")) == [second.name()]).await;
    }
}

#[tokio::test]
async fn restarted_receiver_reuses_all_but_a_damaged_table() {
    let (_source_dir, source) = ledger_with(50).await;
    let (dir, target) = ledger_with(5).await;
    next_snapshot(&source).await;
    let snapshot = next_snapshot(&source).await;
    assert!(tables(&snapshot).len() > 1);
    interrupt(&snapshot, &target).await;
    wait_until(|| names(&dir.path().join("snapshots")) == ["incoming-tables"]).await;
    drop(target);
    let cache = dir.path().join("snapshots/incoming-tables");
    flip(&cache.join(&names(&cache)[0]), 0, 1);
    let target = open_ledger(dir.path()).unwrap();
    assert_eq!(missing_tables(&snapshot, &target).await.len(), 1);
    install(&snapshot, &target).await;
}

#[tokio::test]
async fn received_tables_are_dropped_for_another_snapshot_or_when_abandoned() {
    let (_source_dir, source) = ledger_with(50).await;
    let (dir, target) = ledger_with(5).await;
    let (_other_dir, other) = ledger_with(70).await;
    interrupt(&next_snapshot(&other).await, &target).await;
    let snapshot = next_snapshot(&source).await;
    interrupt(&snapshot, &target).await;
    target.scrubber().step(1, Instant::now()).unwrap();
    assert_eq!(names(&dir.path().join("snapshots/incoming-tables")).len(), tables(&snapshot).len());
    target.scrubber().step(1, Instant::now() + 2 * limits::SNAPSHOT_RESUME_TIMEOUT).unwrap();
    wait_until(|| names(&dir.path().join("snapshots")).is_empty()).await;
}

#[tokio::test]
async fn wrong_digest_is_found_before_the_install_and_nothing_is_reused() {
    let (_source_dir, source) = ledger_with(50).await;
    let (_dir, target) = ledger_with(5).await;
    let snapshot = next_snapshot(&source).await;
    let mut manifest = snapshot.manifest().clone();
    manifest.meta.as_mut().unwrap().digest = vec![7; 32].into();
    let mut receiver = target.resume_snapshot(manifest).await.unwrap();
    send(&snapshot, &missing(&receiver), &mut receiver).await;
    assert_corrupt(target.verify_received(receiver.finish().await.unwrap()).await);
    assert_eq!(missing_tables(&snapshot, &target).await, tables(&snapshot));
}

#[tokio::test]
async fn snapshot_larger_than_the_disk_is_refused_before_its_first_byte() {
    let (_dir, ledger) = ledger_with(20).await;
    let mut manifest = next_snapshot(&ledger).await.manifest().clone();
    manifest.files[0].size_bytes = u64::MAX;
    let error = ledger.resume_snapshot(manifest).await.err().unwrap().to_string();
    assert!(error.contains("of disk space") && error.contains("enlarge the disk"), "{error}");
}
