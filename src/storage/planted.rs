//! Planted bugs of the storage layer; see [`stampede_base::planted`].
//!
//! Those that need the ledger's private types are in `src/storage/ledger/planted.rs`.

use std::fs;
use std::path::Path;

use prost::Message;
use rocksdb::{DB, WriteOptions};
use stampede_base::planted::{Bug, FilterBug, ReadBackBug};

use crate::StorageError;
use crate::files::{io, rocks};
use crate::keys::{self, Table};

/// Bug 3 leaves index rows without their payment, and makes a forgotten payment fall due twice. The
/// node must not detect that before the drill does.
pub(crate) fn hides_lost_payments() -> bool {
    Bug::ForgetPaymentsOnRestart.is_active()
}

/// Bug 6: writes the vote without the write-ahead log. Returns whether it did so.
pub(crate) fn keep_vote_in_memory(db: &DB, vote: &impl Message) -> Result<bool, StorageError> {
    if !Bug::SkipVoteFsync.is_active() {
        return Ok(false);
    }

    let mut in_memory = WriteOptions::default();
    in_memory.disable_wal(true);
    db.put_opt(keys::LOG_VOTE, vote.encode_to_vec(), &in_memory).map_err(rocks("write the log"))?;
    Ok(true)
}

/// Bug 6: a compaction would flush the vote that is kept in memory.
pub(crate) fn skips_log_compaction() -> bool {
    Bug::SkipVoteFsync.is_active()
}

/// Bug 14: writes the manifest without a sync. RocksDB syncs every other file of a snapshot.
pub(crate) fn write_unsynced(dir: &Path, name: &str, bytes: &[u8]) -> Result<bool, StorageError> {
    if !Bug::PurgeBeforeSnapshotDurable.is_active() {
        return Ok(false);
    }

    fs::write(dir.join(name), bytes).map_err(io("write a file"))?;
    Ok(true)
}

/// Bug 55: a flush drops its first change to the index of orders by account.
pub(crate) fn flush_drops_entry(table: u8) -> bool {
    ReadBackBug::FlushDropsIndexEntry.is_active() && table == Table::OrderPages as u8
}

/// Bug 57: flushed payments do not reach the key filter.
pub(crate) fn filter_omits(table: Table) -> bool {
    FilterBug::FlushOmitsPayments.is_active() && table == Table::Payments
}
