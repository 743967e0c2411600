//! Flush of a write buffer: one sorted file for each table, which RocksDB ingests together.
//!
//! The files are synced, and one synced manifest record adds them all, so the database always
//! holds the ledger as of some log index (`tests/storage/crash.rs`, and the `power-cut` drill). A
//! file that overlaps no stored key goes straight to the last level, where compaction leaves it
//! alone. That is always so for the audit trail.
//!
//! A file that goes to the last level is therefore compressed here, if the feature level allows
//! compression. The other files hold the records that are read most often. They are compressed only
//! when a compaction moves them to the last level.

pub(super) mod merge;

use std::fs::{self, File};
use std::io::{BufReader, ErrorKind};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use rocksdb::{DB, IngestExternalFileOptions, LiveFile, SstFileWriter};
use stampede_base::return_if_planted;

use super::buffer::WriteBuffer;
use super::generation::{Generation, file_options};
use crate::files::{io, rocks};
use crate::keys::{self, Table};
use crate::{StorageError, StoreStats, crash_point, limits, planted};

/// Adds the buffer's changes to the database. Blocks until they are on disk.
pub(super) fn flush(generation: &Generation, buffer: &WriteBuffer) -> Result<(), StorageError> {
    // The first tables are tiny and change in every flush, so they share a file.
    let others = (Table::Orders as u8..=Table::LAST as u8).map(|table| table..=table);
    let stored = generation.live_files().map_err(rocks("list the ledger's files"))?;
    let compresses = |first_key: &[u8]| {
        generation.may_compress() && !stored.iter().any(|file| spans(file, first_key))
    };
    let mut paths = Vec::new();
    for tables in [Table::Meta as u8..=Table::Series as u8].into_iter().chain(others) {
        let path = DB::path(generation).join(format!("flush-{}.tmp", tables.start()));
        if write_file(&path, buffer, tables, compresses)? {
            paths.push(path);
        }
    }
    if paths.is_empty() {
        return Ok(());
    }
    wait_for_compaction(generation, buffer.size_bytes())?;
    let mut options = IngestExternalFileOptions::default();
    options.set_move_files(true);
    crash_point::reach("ledger.flush.before_ingest");
    generation.ingest_external_file_opts(&options, paths).map_err(rocks("write the ledger"))?;
    crash_point::reach("ledger.flush.after_ingest");
    Ok(())
}

fn spans(file: &LiveFile, key: &[u8]) -> bool {
    (file.start_key.as_deref()..=file.end_key.as_deref()).contains(&Some(key))
}

/// Returns false, and writes no file, if the tables have no changes. `compresses` is given the
/// file's first key, and decides whether to compress the file.
fn write_file(
    path: &Path,
    buffer: &WriteBuffer,
    tables: RangeInclusive<u8>,
    compresses: impl Fn(&[u8]) -> bool,
) -> Result<bool, StorageError> {
    // Remove any old file instead of overwriting it. After a crash, this path may be a hard link to
    // a file that the database uses.
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            return Err(io("write the ledger")(error));
        }
        Ok(()) | Err(_) => {}
    }
    let has_look_ups = keys::has_look_ups(*tables.start());
    let mut opened = None::<SstFileWriter<'_>>;
    for table in tables {
        let mut drops_entry = planted::flush_drops_entry(table);
        let written = buffer.for_each_change(table, |key, value| {
            return_if_planted!(std::mem::take(&mut drops_entry), Ok(()));
            let is_first = opened.is_none();
            let writer = opened.get_or_insert_with(|| {
                SstFileWriter::create(file_options(has_look_ups, compresses(key)))
            });
            if is_first {
                writer.open(path)?;
            }
            match value {
                Some(value) => writer.put(key, value),
                None => writer.delete(key),
            }
        });
        written.map_err(rocks("write the ledger"))?;
    }
    let Some(mut writer) = opened else { return Ok(false) };
    writer.finish().map_err(rocks("write the ledger"))?;
    if has_look_ups {
        warm_page_cache(path).map_err(io("read the ledger"))?;
    }
    Ok(true)
}

/// Reads a new file back into the page cache. RocksDB evicts the file as it writes it, but payments
/// will soon look up the orders in it.
fn warm_page_cache(path: &Path) -> std::io::Result<()> {
    let mut file = BufReader::with_capacity(limits::LEDGER_READ_BACK_BYTES, File::open(path)?);
    std::io::copy(&mut file, &mut std::io::sink()).map(drop)
}

/// Waits while RocksDB stalls or throttles writes. RocksDB does not apply these limits to ingested
/// files.
fn wait_for_compaction(generation: &Generation, bytes: usize) -> Result<(), StorageError> {
    let mut stats = StoreStats::read(generation)?;
    while stats.is_write_stopped {
        generation.check_compactions()?;
        std::thread::sleep(limits::LEDGER_STALL_POLL_INTERVAL);
        stats = StoreStats::read(generation)?;
    }
    if let Some(delay_ms) = (bytes as u64 * 1_000).checked_div(stats.delayed_write_rate_bytes) {
        std::thread::sleep(Duration::from_millis(delay_ms).min(limits::LEDGER_FLUSH_DELAY_MAX));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rocksdb::WaitForCompactOptions;

    use super::*;
    use crate::MemoryBudget;

    #[test]
    fn tables_with_random_keys_are_compacted_in_turn() {
        let dir = tempfile::tempdir().unwrap();
        let db = Generation::open_current(dir.path(), MemoryBudget::default()).unwrap();
        let tables = [Table::Payments, Table::UnappliedPayments, Table::AccountRows]
            .map(|table| table as u8);
        let trigger = usize::try_from(limits::LEDGER_COMPACTION_FILES).unwrap();
        for _ in 0..2 * trigger {
            let buffer = WriteBuffer::default();
            for table in tables {
                buffer.put(&[table, 0], b"first");
                buffer.put(&[table, u8::MAX], b"last");
            }
            flush(&db, &buffer).unwrap();
            db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
            let files = db.live_files().unwrap();
            let in_level_0 = |table| {
                files
                    .iter()
                    .filter(|it| it.level == 0 && it.start_key == Some(vec![table, 0]))
                    .count()
            };
            let counts = tables.map(in_level_0);
            assert!(counts.iter().all(|count| *count <= trigger * 2 / 3), "{counts:?}");
        }
        assert!(db.live_files().unwrap().iter().any(|file| file.level == 0), "the flushes overlap");
    }
}
