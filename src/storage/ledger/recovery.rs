//! Gap check of the ledger's write-ahead log (WAL), before RocksDB replays it. Only release 0.1.0
//! and its predecessors write one, so this runs at the first start after an upgrade.
//!
//! The WAL is not synced, so a power cut can keep later applies and lose earlier ones. RocksDB
//! stops at a damaged record, but replays across a gap that leaves no damaged record: a file that
//! ends early at a record boundary, an empty or missing file, or zeros up to the end of a block.
//! The ledger would then lack records, although its applied position and stored digest were the
//! latest.
//!
//! Every applied entry writes an audit record under its log index. So the WAL is cut at the first
//! batch that does not continue from the tables and the batches before it, and the Raft log
//! supplies the rest. The log still has those entries: it is purged only up to a snapshot, and a
//! snapshot flushes the ledger to its tables.

use std::path::Path;

use rocksdb::{DB, Options, WriteBatch, WriteBatchIterator};

use crate::codec::decode_meta;
use crate::files::rocks;
use crate::keys::{self, Table};
use crate::{StorageError, limits, wal};

/// Cuts the WAL of the closed database in `dir` back to an unbroken sequence of applies. After a
/// crash, the next call finishes the work. `without_wal` is any directory that has no WAL files.
pub(super) fn cut_wal_at_first_gap(
    dir: &Path,
    without_wal: &Path,
    options: Options,
) -> Result<(), StorageError> {
    let files = wal::files(dir)?;
    if files.iter().all(|file| file.metadata().is_ok_and(|file| file.len() == 0)) {
        return Ok(());
    }
    let mut next_index = first_unflushed_index(dir, without_wal, options)?;
    for file in files {
        let bytes = wal::read(&file)?;
        let mut batches = wal::Batches::new(&bytes);
        let mut kept = 0;
        while let Some(batch) = batches.next() {
            let mut indexes = AppliedIndexes(None);
            WriteBatch::from_data(&batch).iterate(&mut indexes);
            match indexes.0 {
                Some((first, _)) if first > next_index => break,
                // Never lower `next_index`: a WAL file that was flushed but not yet deleted repeats
                // earlier indexes.
                Some((_, last)) => next_index = next_index.max(last + 1),
                None => {}
            }
            kept = batches.end();
        }
        if kept < bytes.len() {
            wal::truncate(&file, kept)?;
            tracing::info!(
                event = "ledger_tail_dropped",
                file = %file.display(),
                bytes = bytes.len() - kept,
                "the ledger's write-ahead log is incomplete; its last applies are replayed from the Raft log"
            );
        }
    }
    Ok(())
}

/// Returns the index of the first entry that the tables lack.
fn first_unflushed_index(
    dir: &Path,
    without_wal: &Path,
    mut options: Options,
) -> Result<u64, StorageError> {
    options.set_wal_dir(without_wal);
    options.set_max_open_files(limits::SNAPSHOT_OPEN_FILES_MAX);
    let tables = DB::open_for_read_only(&options, dir, false).map_err(rocks("open the ledger"))?;
    let meta = tables
        .get(keys::META)
        .map_err(rocks("read the ledger"))?
        .map(|bytes| decode_meta(&bytes))
        .transpose()?;
    Ok(meta.and_then(|meta| meta.applied).map_or(0, |applied| applied.index + 1))
}

/// The first and last log index that a batch applies.
struct AppliedIndexes(Option<(u64, u64)>);

impl WriteBatchIterator for AppliedIndexes {
    fn put(&mut self, key: &[u8], _value: &[u8]) {
        if let Some(Ok(index)) = key.strip_prefix(&Table::Audit.start()).map(<[u8; 8]>::try_from) {
            let index = u64::from_be_bytes(index);
            self.0 = Some((self.0.map_or(index, |(first, _)| first), index));
        }
    }

    fn delete(&mut self, _key: &[u8]) {}
}
