//! RocksDB and disk statistics, for monitoring. Reading them takes RocksDB's locks, so they are
//! polled at intervals on a blocking thread and never during a request.

use std::path::Path;

use rocksdb::DB;
use rocksdb::properties::{self, PropName};

use super::StorageError;
use super::files::{io, rocks};

/// Point-in-time statistics of the log store or the ledger store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StoreStats {
    /// Bytes of all table and blob files, including those that only old readers still pin.
    pub tables_bytes: u64,
    /// Bytes in memtables that are not yet flushed.
    pub memtables_bytes: u64,
    /// Immutable memtables that are waiting to be flushed.
    pub memtables_waiting: u64,
    /// Bytes that compaction must rewrite to bring the levels to their target sizes. RocksDB
    /// throttles writes when this is high.
    pub pending_compaction_bytes: u64,
    pub flushes_running: u64,
    pub compactions_running: u64,
    /// Table files in level 0. RocksDB throttles writes when there are many.
    pub level0_files: u64,
    /// RocksDB has stopped all writes.
    pub is_write_stopped: bool,
    /// The throttled write rate in bytes per second, or 0 if writes are not throttled.
    pub delayed_write_rate_bytes: u64,
    /// Failed flushes and compactions since the store was opened.
    pub background_errors: u64,
    pub block_cache_bytes: u64,
    /// The estimated number of keys.
    pub keys: u64,
    /// RocksDB snapshots that readers hold.
    pub open_snapshots: u64,
}

impl StoreStats {
    pub(super) fn read(db: &DB) -> Result<Self, StorageError> {
        let get = |name: &PropName| {
            let value = db.property_int_value(name).map_err(rocks("read storage statistics"))?;
            // RocksDB omits a property that has no value, such as the rate while it is not
            // throttling.
            Ok::<_, StorageError>(value.unwrap_or_default())
        };
        let blobs_bytes = db
            .property_int_value("rocksdb.total-blob-file-size")
            .map_err(rocks("read storage statistics"))?;
        Ok(Self {
            tables_bytes: get(properties::TOTAL_SST_FILES_SIZE)? + blobs_bytes.unwrap_or_default(),
            memtables_bytes: get(properties::CUR_SIZE_ALL_MEM_TABLES)?,
            memtables_waiting: get(properties::NUM_IMMUTABLE_MEM_TABLE)?,
            pending_compaction_bytes: get(properties::ESTIMATE_PENDING_COMPACTION_BYTES)?,
            flushes_running: get(properties::NUM_RUNNING_FLUSHES)?,
            compactions_running: get(properties::NUM_RUNNING_COMPACTIONS)?,
            level0_files: get(&properties::num_files_at_level(0))?,
            is_write_stopped: get(properties::IS_WRITE_STOPPED)? != 0,
            delayed_write_rate_bytes: get(properties::ACTUAL_DELAYED_WRITE_RATE)?,
            background_errors: get(properties::BACKGROUND_ERRORS)?,
            block_cache_bytes: get(properties::BLOCK_CACHE_USAGE)?,
            keys: get(properties::ESTIMATE_NUM_KEYS)?,
            open_snapshots: get(properties::NUM_SNAPSHOTS)?,
        })
    }
}

/// The size and free space of the file system that contains a directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskStats {
    pub size_bytes: u64,
    /// The space available to this process, which excludes the blocks reserved for root.
    pub free_bytes: u64,
}

impl DiskStats {
    pub(super) fn read(dir: &Path) -> Result<Self, StorageError> {
        let stat = rustix::fs::statvfs(dir).map_err(io("read the free disk space"))?;
        Ok(Self {
            size_bytes: stat.f_blocks * stat.f_frsize,
            free_bytes: stat.f_bavail * stat.f_frsize,
        })
    }
}
