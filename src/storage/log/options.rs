//! RocksDB options of the Raft log.

use rocksdb::{BlockBasedOptions, Cache, DBCompressionType, DBRecoveryMode, Options};
use stampede_base::descriptors::Share;

use crate::{MemoryBudget, limits};

pub(super) fn options(memory: MemoryBudget) -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_compression_type(DBCompressionType::None);
    options.set_write_buffer_size(memory.log_buffer_bytes());
    options.set_max_write_buffer_number(limits::LOG_WRITE_BUFFERS);
    options.set_max_background_jobs(limits::LOG_BACKGROUND_JOBS);
    options.set_bytes_per_sync(limits::WRITE_BACK_BYTES);
    options.set_max_open_files(limits::open_files_max(Share::LOG));
    options.set_keep_log_file_num(limits::ROCKSDB_INFO_LOGS);
    options.set_max_log_file_size(limits::ROCKSDB_INFO_LOG_BYTES);
    // Store the entries in blob files, so that compaction rewrites only their keys and a purge
    // frees whole files. Compaction cannot be avoided: every flushed table file contains the key of
    // the commit position, so all table files overlap.
    options.set_enable_blob_files(true);
    options.set_min_blob_size(limits::LOG_BLOB_BYTES_MIN);
    let mut table = BlockBasedOptions::default();
    table.set_format_version(crate::format::TABLE_FORMAT_VERSION);
    table.set_block_cache(&Cache::new_lru_cache(memory.log_cache_bytes()));
    options.set_block_based_table_factory(&table);
    options
}
