//! Upgrade of a ledger that release 0.1.0 left with a write-ahead log (WAL), of which a power cut
//! kept only some parts.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use stampede_storage::{CommittedEntry, LedgerStore, keys};

use crate::support::{
    Twin, assert_sound, entries, entry, files_with, open_database, open_ledger, place_order,
};

const BLOCK_BYTES: usize = 32 * 1024;
/// Entries that a snapshot has flushed to the tables, and entries in all.
const FLUSHED: usize = 5;
const ALL: usize = 20;

/// A closed ledger whose WAL the test rewrites.
struct Closed {
    dir: tempfile::TempDir,
    entries: Vec<CommittedEntry>,
    /// The WAL's record for each entry. They are small, so they can be moved within a block.
    records: Vec<Vec<u8>>,
    /// The WAL that the ledger wrote, and the name of a later one.
    wals: [PathBuf; 2],
}

impl Closed {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        drop(open_ledger(dir.path()).unwrap());
        let db = open_database(dir.path());
        let mut twin = Twin::default();
        let mut entries = entries(1, 3);
        entries
            .extend((3..ALL as u64).map(|index| entry(index, 1_000_000, vec![place_order(index)])));
        let wal = || files_with(&dir.path().join("ledger/1"), "log").pop().unwrap();
        let mut records = Vec::new();
        for (index, entry) in entries.iter().enumerate() {
            if index == FLUSHED {
                db.flush().unwrap();
            }
            let before = fs::read(wal()).unwrap().len();
            twin.apply_as_released(&db, entry);
            records.push(fs::read(wal()).unwrap().split_off(before));
        }
        assert!(records.concat().len() < BLOCK_BYTES);
        drop(db);
        let wals = [wal(), wal().with_file_name("000099.log")];
        Self { dir, entries, records, wals }
    }

    fn write_wal(&self, nth: usize, records: Range<usize>) {
        fs::write(&self.wals[nth], self.records[records].concat()).unwrap();
    }

    /// Checks that RocksDB alone would recover the last entry without the entry `lost`.
    fn assert_rocksdb_skips(&self, lost: usize) {
        let db = rocksdb::DB::open_for_read_only(
            &rocksdb::Options::default(),
            self.dir.path().join("ledger/1"),
            false,
        )
        .unwrap();
        let has = |index: usize| db.get(keys::audit(index as u64)).unwrap().is_some();
        assert!(has(ALL - 1) && !has(lost));
    }

    /// Checks that the ledger opens with exactly `count` entries, and can replay the others.
    async fn assert_recovers(&self, count: usize) {
        let ledger = open_ledger(self.dir.path()).unwrap();
        assert_eq!(ledger.meta(), Twin::of(&self.entries[..count]).meta);
        assert_sound(&ledger);
        ledger.apply(self.entries[count..].to_vec()).await.unwrap();
        drop(ledger);
        let ledger = open_ledger(self.dir.path()).unwrap();
        assert_eq!(ledger.meta(), Twin::of(&self.entries).meta);
        assert_sound(&ledger);
    }
}

#[tokio::test]
async fn wal_that_ends_early_at_a_record_boundary_is_not_continued() {
    for kept in [FLUSHED, 9, 11] {
        let closed = Closed::new();
        closed.write_wal(0, FLUSHED..kept);
        closed.write_wal(1, 12..ALL);
        closed.assert_rocksdb_skips(kept);
        closed.assert_recovers(kept).await;
    }
}

#[tokio::test]
async fn wal_after_a_missing_one_is_not_replayed() {
    let closed = Closed::new();
    fs::remove_file(&closed.wals[0]).unwrap();
    closed.write_wal(1, 12..ALL);
    closed.assert_rocksdb_skips(FLUSHED);
    closed.assert_recovers(FLUSHED).await;
}

#[tokio::test]
async fn wal_is_not_continued_after_zeroed_pages() {
    let closed = Closed::new();
    let mut bytes = closed.records[FLUSHED..9].concat();
    bytes.resize(BLOCK_BYTES, 0);
    fs::write(&closed.wals[0], [bytes, closed.records[12..].concat()].concat()).unwrap();
    closed.assert_rocksdb_skips(9);
    closed.assert_recovers(9).await;
}

#[tokio::test]
async fn consecutive_wals_are_replayed_whole() {
    let closed = Closed::new();
    closed.write_wal(0, FLUSHED..12);
    closed.write_wal(1, 12..ALL);
    // A flushed WAL that was not yet deleted, and has lost its end.
    let flushed = closed.records[..3].concat();
    fs::write(closed.wals[0].with_file_name("000001.log"), &flushed[..flushed.len() - 3]).unwrap();
    closed.assert_recovers(ALL).await;
}
