//! Compression of the ledger's tables, which releases below feature level 3 cannot read.
//!
//! The RocksDB of the tests reads every kind of file, so these tests look at the bytes.

use std::fs;
use std::path::Path;

use stampede_domain::FeatureLevel;
use stampede_storage::data_dir::format_of;
use stampede_storage::keys::Table;
use stampede_storage::{LedgerStore, RocksLedger, RocksSnapshot, limits};

use crate::support::{
    Dice, assert_sound, entries, entry, next_index, open_ledger, raise_level, random_command,
};

/// A table's property `rocksdb.compression` has this name if its writer had a compressor.
const COMPRESSOR: &[u8] = b"BuiltinV2;";
/// Only the files of a flush have this property.
const INGESTED: &[u8] = b"external_sst_file";

struct TableFile {
    table: u8,
    is_compressed: bool,
    is_compacted: bool,
}

fn table_files(dir: &Path, snapshot: &RocksSnapshot) -> Vec<TableFile> {
    let dir = dir.join("snapshots").join(snapshot.name());
    let db = rocksdb::DB::open_for_read_only(&rocksdb::Options::default(), &dir, false).unwrap();
    let describe = |file: rocksdb::LiveFile| {
        let bytes = fs::read(dir.join(file.name.trim_start_matches('/'))).unwrap();
        let has = |text: &[u8]| bytes.windows(text.len()).any(|window| window == text);
        TableFile {
            table: file.start_key.unwrap()[0],
            is_compressed: has(COMPRESSOR),
            is_compacted: !has(INGESTED),
        }
    };
    db.live_files().unwrap().into_iter().map(describe).collect()
}

async fn open_at(dir: &Path, level: FeatureLevel) -> RocksLedger {
    let ledger = open_ledger(dir).unwrap();
    ledger.apply(entries(1, 3)).await.unwrap();
    ledger.apply(vec![raise_level(3, level)]).await.unwrap();
    ledger
}

async fn trade_and_snapshot(ledger: &RocksLedger) -> RocksSnapshot {
    let index = next_index(ledger);
    let mut dice = Dice::new(index);
    let commands = (0..20).map(|_| random_command(&mut dice)).collect();
    ledger.apply(vec![entry(index, 1_000_000 + index, commands)]).await.unwrap();
    ledger.build_snapshot().await.unwrap().1
}

/// Returns the files of the first snapshot that has a `wanted` one.
async fn trade_until(
    dir: &Path,
    ledger: &RocksLedger,
    wanted: fn(&TableFile) -> bool,
) -> Vec<TableFile> {
    // A flush waits for compaction before level 0 has more files.
    for _ in 0..2 * limits::LEDGER_LEVEL0_FILES_MAX {
        let files = table_files(dir, &trade_and_snapshot(ledger).await);
        if files.iter().any(wanted) {
            return files;
        }
    }
    panic!("no such file was written");
}

#[tokio::test]
async fn nothing_is_compressed_until_level_three_is_on_disk() {
    let dir = tempfile::tempdir().unwrap();
    drop(open_at(dir.path(), FeatureLevel::TWO).await);
    let ledger = open_ledger(dir.path()).unwrap();
    let files = trade_until(dir.path(), &ledger, |file| file.is_compacted).await;
    assert!(files.iter().all(|file| !file.is_compressed));

    ledger.apply(vec![raise_level(next_index(&ledger), FeatureLevel::THREE)]).await.unwrap();
    let (_, raised) = ledger.build_snapshot().await.unwrap();
    assert!(raised.manifest().format_version > format_of(FeatureLevel::TWO));
    let files = table_files(dir.path(), &raised);
    assert!(
        files.iter().all(|file| file.is_compacted || !file.is_compressed),
        "the flush that stores the level is uncompressed"
    );

    trade_until(dir.path(), &ledger, |file| file.is_compacted && file.is_compressed).await;
    assert_sound(&ledger);
}

#[tokio::test]
async fn audit_files_are_compressed_at_once_after_a_raise_a_restart_and_an_install() {
    let dir = tempfile::tempdir().unwrap();
    let compressed = |snapshot: &RocksSnapshot| {
        let files = table_files(dir.path(), snapshot);
        files.iter().filter(|file| file.table == Table::Audit as u8 && file.is_compressed).count()
    };
    let ledger = open_at(dir.path(), FeatureLevel::THREE).await;
    let first = trade_and_snapshot(&ledger).await;
    assert_eq!(compressed(&first), 1);

    drop(first);
    drop(ledger);
    let ledger = open_ledger(dir.path()).unwrap();
    let second = trade_and_snapshot(&ledger).await;
    assert_eq!(compressed(&second), 2);

    ledger.install_snapshot(second).await.unwrap();
    assert_eq!(compressed(&trade_and_snapshot(&ledger).await), 3);
    assert_sound(&ledger);
}
