//! Building, transferring and installing snapshots. An incomplete or corrupt snapshot is rejected.

use std::fs;
use std::path::Path;

use prost::Message;
use stampede_domain::{FeatureLevel, LedgerView, Order};
use stampede_storage::data_dir::format_of;
use stampede_storage::proto::SnapshotManifest;
use stampede_storage::{
    LedgerMeta, LedgerStore, RocksLedger, RocksSnapshot, StorageError, keys, limits,
};
use tempfile::TempDir;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;

use crate::support::{
    Twin, assert_corrupt, assert_sound, entries, files_with, new_ledger, next_index, open_database,
    open_ledger, order_id, raise_level,
};

pub(crate) async fn ledger_with(count: u64) -> (TempDir, RocksLedger) {
    let (dir, ledger) = new_ledger();
    ledger.apply(entries(5, count)).await.unwrap();
    (dir, ledger)
}

/// Continues the history of `ledger_with` until it has `count` entries.
pub(crate) async fn apply_until(ledger: &RocksLedger, count: u64) {
    ledger.apply(entries(5, count).split_off(next_index(ledger) as usize)).await.unwrap();
}

/// As a peer would send it; `alter` sees each chunk.
async fn transfer(
    from: &RocksSnapshot,
    to: &RocksLedger,
    mut alter: impl FnMut(usize, Vec<u8>) -> Vec<u8>,
) -> Result<RocksSnapshot, StorageError> {
    let mut receiver = to.resume_snapshot(from.manifest().clone()).await?;
    let missing: Vec<_> = receiver.missing_files().map(|file| file.name.clone()).collect();
    let mut chunks = from.chunks_of(&missing);
    let mut number = 0;
    while let Some(chunk) = chunks.next().await {
        receiver.write(alter(number, chunk?.to_vec()).into()).await?;
        number += 1;
    }
    receiver.finish().await
}

pub(crate) async fn receive(from: &RocksSnapshot, to: &RocksLedger) -> RocksSnapshot {
    transfer(from, to, |_, chunk| chunk).await.unwrap()
}

pub(crate) fn all_chunks(
    snapshot: &RocksSnapshot,
) -> ReceiverStream<Result<bytes::Bytes, StorageError>> {
    let files: Vec<_> = snapshot.manifest().files.iter().map(|file| file.name.clone()).collect();
    snapshot.chunks_of(&files)
}

/// Waits until the ledger in `dir` keeps nothing of a transfer but the cache of complete tables.
async fn until_transfer_is_removed(dir: &Path) {
    wait_until(|| names(&dir.join("snapshots")) == ["incoming-tables"]).await;
}

/// Replaces a file with a changed copy. Not in place: the ledger itself has a link to the file.
fn rewrite(file: &Path, change: fn(&mut Vec<u8>)) {
    let mut bytes = fs::read(file).unwrap();
    change(&mut bytes);
    fs::remove_file(file).unwrap();
    fs::write(file, bytes).unwrap();
}

pub(crate) fn names(dir: &Path) -> Vec<String> {
    let mut names: Vec<_> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[tokio::test]
async fn installed_snapshot_replaces_ledger_and_applies_continue() {
    let (_source_dir, source) = ledger_with(100).await;
    let (target_dir, target) = ledger_with(20).await;
    let (meta, snapshot) = source.build_snapshot().await.unwrap();
    let before = target.view();
    let received = receive(&snapshot, &target).await;
    assert_eq!(target.install_snapshot(received).await.unwrap(), meta);
    assert_eq!(target.meta(), Twin::of(&entries(5, 100)).meta);
    assert_sound(&target);
    assert_eq!(target.current_snapshot().unwrap().0, meta);

    // An existing reader keeps the old ledger, whose files are removed when it is dropped.
    let order = Twin::of(&entries(5, 20)).ledger.get::<Order>(&order_id(1)).unwrap();
    assert_eq!((before.index(), before.get::<Order>(&order_id(1)).unwrap()), (Some(19), order));
    assert_eq!(names(&target_dir.path().join("ledger")), ["1", "2", "CURRENT"]);
    drop(before);
    wait_until(|| names(&target_dir.path().join("ledger")) == ["2", "CURRENT"]).await;

    let rest = entries(5, 130)[100..].to_vec();
    assert_eq!(target.apply(rest.clone()).await.unwrap(), source.apply(rest).await.unwrap());
    drop(target);
    let target = open_ledger(target_dir.path()).unwrap();
    assert_eq!(target.meta(), source.meta());
    assert_sound(&target);
}

#[tokio::test]
async fn snapshot_captures_state_at_call() {
    let (_dir, ledger) = ledger_with(50).await;
    let building = ledger.build_snapshot();
    apply_until(&ledger, 60).await;
    let (meta, _) = building.await.unwrap();
    assert_eq!(meta, Twin::of(&entries(5, 50)).meta);
}

#[tokio::test]
async fn newest_snapshot_survives_restart() {
    let (dir, ledger) = ledger_with(50).await;
    let (meta, _) = ledger.build_snapshot().await.unwrap();
    assert_eq!(ledger.build_snapshot().await.unwrap().0, meta, "nothing new: the same one again");
    drop(ledger);
    assert_eq!(open_ledger(dir.path()).unwrap().current_snapshot().unwrap().0, meta);
}

#[tokio::test]
async fn bit_flip_in_transit_is_rejected_and_cleaned_up() {
    let (_source_dir, source) = ledger_with(100).await;
    let (_, snapshot) = source.build_snapshot().await.unwrap();
    // Each is smaller than a chunk here; an empty one has none.
    let chunks = snapshot.manifest().files.iter().filter(|file| file.size_bytes > 0).count();
    for damaged in 0..chunks {
        let (target_dir, target) = ledger_with(20).await;
        let flip = |number, mut chunk: Vec<u8>| {
            if number == damaged {
                let middle = chunk.len() / 2;
                chunk[middle] ^= 1;
            }
            chunk
        };
        assert_corrupt(transfer(&snapshot, &target, flip).await);
        until_transfer_is_removed(target_dir.path()).await;
    }
}

#[tokio::test]
async fn bit_flip_on_disk_is_rejected_and_old_ledger_remains() {
    let (source_dir, source) = ledger_with(100).await;
    let (target_dir, target) = ledger_with(20).await;
    let (_, snapshot) = source.build_snapshot().await.unwrap();
    let dir = source_dir.path().join("snapshots").join(snapshot.name());
    let table = snapshot.manifest().files.iter().find(|file| file.name.ends_with(".sst")).unwrap();
    rewrite(&dir.join(&table.name), |bytes| {
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
    });
    assert_corrupt(target.install_snapshot(snapshot).await);
    assert_eq!(target.meta(), Twin::of(&entries(5, 20)).meta);
    assert_eq!(names(&target_dir.path().join("ledger")), ["1", "CURRENT"]);
    target.apply(entries(5, 30)[20..].to_vec()).await.unwrap();
}

#[tokio::test]
async fn sender_detects_corrupt_files() {
    let damages: [fn(&Path); 3] = [
        |file| fs::remove_file(file).unwrap(),
        |file| rewrite(file, |bytes| bytes.truncate(bytes.len() / 2)),
        |file| rewrite(file, |bytes| bytes[0] ^= 1),
    ];
    for damage in damages {
        let (dir, source) = ledger_with(100).await;
        let (_, snapshot) = source.build_snapshot().await.unwrap();
        let snapshot_dir = dir.path().join("snapshots").join(snapshot.name());
        damage(&files_with(&snapshot_dir, "sst")[0]);
        let chunks: Vec<_> = all_chunks(&snapshot).collect().await;
        assert!(
            matches!(chunks.last(), Some(Err(StorageError::Corrupt { .. }))),
            "{:?}",
            chunks.last()
        );
    }
}

#[tokio::test]
async fn verification_detects_a_lost_record() {
    let (dir, source) = ledger_with(100).await;
    drop(source);
    let db = open_database(dir.path());
    let (first_order, _) = db.prefix_iterator(keys::Table::Orders.start()).next().unwrap().unwrap();
    db.delete(first_order).unwrap();
    drop(db);
    let (_, snapshot) = open_ledger(dir.path()).unwrap().build_snapshot().await.unwrap();
    let files = || names(&dir.path().join("snapshots").join(snapshot.name()));
    let before = files();
    let verified = snapshot.verify();
    assert!(
        matches!(&verified, Err(StorageError::Corrupt { cause, .. }) if cause.contains("the records hash to")),
        "{verified:?}"
    );
    assert_eq!(files(), before, "verifying the digest writes nothing");
}

#[tokio::test]
async fn snapshot_with_wrong_digest_is_rejected() {
    let (_source_dir, source) = ledger_with(100).await;
    let (_target_dir, target) = ledger_with(20).await;
    let (_, snapshot) = source.build_snapshot().await.unwrap();
    let mut manifest: SnapshotManifest = snapshot.manifest().clone();
    manifest.meta.as_mut().unwrap().digest = vec![7; 32].into();
    let mut receiver = target.resume_snapshot(manifest).await.unwrap();
    let mut chunks = all_chunks(&snapshot);
    while let Some(chunk) = chunks.next().await {
        receiver.write(chunk.unwrap()).await.unwrap();
    }
    let received = receiver.finish().await.unwrap();
    assert_corrupt(target.install_snapshot(received).await);
    assert_eq!(target.meta(), Twin::of(&entries(5, 20)).meta);
}

#[tokio::test]
async fn manifest_path_traversal_is_rejected() {
    let (_source_dir, source) = ledger_with(30).await;
    let (_, snapshot) = source.build_snapshot().await.unwrap();
    for name in ["../CURRENT", "/etc/passwd", "", "stampede-manifest", ".."] {
        let mut manifest = snapshot.manifest().clone();
        manifest.files.truncate(1);
        manifest.files[0].name = name.to_owned();
        assert!(source.resume_snapshot(manifest).await.is_err(), "{name}");
    }
}

#[tokio::test]
async fn aborted_transfer_leaves_only_the_cache() {
    let (_source_dir, source) = ledger_with(30).await;
    let (target_dir, target) = ledger_with(5).await;
    let (_, snapshot) = source.build_snapshot().await.unwrap();
    let mut receiver = target.resume_snapshot(snapshot.manifest().clone()).await.unwrap();
    receiver.write(all_chunks(&snapshot).next().await.unwrap().unwrap()).await.unwrap();
    assert!(receiver.finish().await.is_err());
    drop(target.resume_snapshot(snapshot.manifest().clone()).await.unwrap());
    until_transfer_is_removed(target_dir.path()).await;
}

#[tokio::test]
async fn newest_snapshot_and_those_in_use_are_kept() {
    let (dir, ledger) = ledger_with(10).await;
    let (_, oldest) = ledger.build_snapshot().await.unwrap();
    let mut metas: Vec<LedgerMeta> = Vec::new();
    for count in 11..14 {
        apply_until(&ledger, count).await;
        metas.push(ledger.build_snapshot().await.unwrap().0);
    }
    wait_until(|| names(&dir.path().join("snapshots")) == ["12-1", "9-1"]).await;
    let bytes: u64 = oldest.manifest().files.iter().map(|file| file.size_bytes).sum();
    let mut sent = 0;
    let mut chunks = all_chunks(&oldest);
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.unwrap();
        assert!(chunk.len() <= limits::SNAPSHOT_CHUNK_BYTES);
        sent += chunk.len() as u64;
    }
    assert_eq!(sent, bytes);
    drop((oldest, chunks));
    wait_until(|| names(&dir.path().join("snapshots")) == ["12-1"]).await;
    assert_eq!(ledger.current_snapshot().unwrap().0, metas[2]);
}

#[tokio::test]
async fn slow_build_does_not_replace_newer_install() {
    let (_source_dir, source) = ledger_with(100).await;
    let (target_dir, target) = ledger_with(50).await;
    let (meta, snapshot) = source.build_snapshot().await.unwrap();
    let building = target.build_snapshot();
    let received = receive(&snapshot, &target).await;
    target.install_snapshot(received).await.unwrap();
    assert_eq!(building.await.unwrap().0, Twin::of(&entries(5, 50)).meta);
    assert_eq!(target.current_snapshot().unwrap().0, meta);
    drop(target);
    assert_eq!(open_ledger(target_dir.path()).unwrap().current_snapshot().unwrap().0, meta);
}

#[tokio::test]
async fn install_keeps_old_generation_for_readers() {
    let (_source_dir, source) = ledger_with(100).await;
    let (target_dir, target) = ledger_with(20).await;
    let before = target.view();
    for count in [100, 110] {
        apply_until(&source, count).await;
        let (_, snapshot) = source.build_snapshot().await.unwrap();
        let received = receive(&snapshot, &target).await;
        target.install_snapshot(received).await.unwrap();
    }
    wait_until(|| names(&target_dir.path().join("ledger")) == ["1", "3", "CURRENT"]).await;
    let order = Twin::of(&entries(5, 20)).ledger.get::<Order>(&order_id(1)).unwrap();
    assert_eq!((before.index(), before.get::<Order>(&order_id(1)).unwrap()), (Some(19), order));
    drop(before);
    wait_until(|| names(&target_dir.path().join("ledger")) == ["3", "CURRENT"]).await;
}

#[tokio::test]
async fn snapshot_in_unsupported_format_is_rejected() {
    let (dir, ledger) = ledger_with(30).await;
    let (_, snapshot) = ledger.build_snapshot().await.unwrap();
    let newer = SnapshotManifest {
        format_version: format_of(FeatureLevel::LATEST) + 1,
        ..snapshot.manifest().clone()
    };
    let expected = StorageError::Unusable(
        "the snapshot has format 11, but this program supports only formats 3 to 10".to_owned(),
    );
    assert_eq!(
        ledger.resume_snapshot(newer.clone()).await.err(),
        Some(expected.clone()),
        "from a peer"
    );
    drop(ledger);
    let manifest = dir.path().join("snapshots").join(snapshot.name()).join("stampede-manifest");
    fs::write(manifest, newer.encode_to_vec()).unwrap();
    assert_eq!(open_ledger(dir.path()).err(), Some(expected), "on the disk");
}

/// Files are removed on another thread, and a transfer's thread drops its handle shortly after the
/// stream ends.
pub(crate) async fn wait_until(condition: impl Fn() -> bool) {
    let deadline = tokio::time::Instant::now() + std::time::Duration::from_secs(60);
    while !condition() {
        assert!(tokio::time::Instant::now() < deadline, "timed out");
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn snapshot_has_the_format_of_its_level_and_the_released_table_format() {
    let (dir, ledger) = ledger_with(30).await;
    let (_, snapshot) = ledger.build_snapshot().await.unwrap();
    assert_eq!(snapshot.manifest().format_version, 4);
    let tables = files_with(&dir.path().join("snapshots").join(snapshot.name()), "sst");
    assert!(!tables.is_empty());
    for table in tables {
        // A table ends with its format version and an eight-byte magic number.
        let bytes = fs::read(table).unwrap();
        assert_eq!(bytes[bytes.len() - 12..][..4], 7_u32.to_le_bytes());
    }
    ledger.apply(vec![raise_level(30, FeatureLevel::ONE)]).await.unwrap();
    let (meta, snapshot) = ledger.build_snapshot().await.unwrap();
    assert_eq!((snapshot.manifest().format_version, meta.cluster.level), (5, FeatureLevel::ONE));
}

#[tokio::test]
async fn overtaken_build_leaves_a_snapshot_in_use_alone() {
    let (dir, ledger) = ledger_with(10).await;
    let (_, in_use) = ledger.build_snapshot().await.unwrap();
    let slow = ledger.build_snapshot();
    apply_until(&ledger, 11).await;
    let (newest, _) = ledger.build_snapshot().await.unwrap();
    assert_eq!(slow.await.unwrap().1.verify(), Ok(()));
    wait_until(|| names(&dir.path().join("snapshots")) == ["10-1", "9-1"]).await;
    assert_eq!(in_use.verify(), Ok(()));
    assert_eq!(ledger.current_snapshot().unwrap().0, newest);
}
