//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Bytes of one file in a bundle. Only the tail of a longer file is included. This covers days of
/// RocksDB's info log.
pub const DEBUG_FILE_BYTES_MAX: usize = 2 << 20;

/// Initial capacity for encoding a receipt. It fits the receipt of a stamping whose ids have the
/// usual length.
pub(crate) const RECEIPT_BYTES_TYPICAL: usize = 256;

// Log

/// Entries in one read from disk.
pub const LOG_READ_ENTRIES_MAX: u64 = 64;
/// Writes queued for the log writer. A full queue blocks, so this is far above what consensus keeps
/// in flight.
pub(crate) const LOG_QUEUE_WRITES_MAX: usize = 8_192;
/// Approximate largest size of one group commit. Without a limit, the first write of a large group
/// would wait too long for its sync.
pub(crate) const LOG_GROUP_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The longest damaged end of the log that counts as one torn write: a full group commit, and a
/// last append of the same size. Anything longer is corruption.
pub(crate) const LOG_TORN_BYTES_MAX: usize = 2 * LOG_GROUP_BYTES_MAX;
/// Entries of this size or more are stored in blob files. For smaller ones, the reference and the
/// blob's header would cost more than compaction does.
pub(crate) const LOG_BLOB_BYTES_MIN: u64 = 256;
/// Largest size and number of the log's memtables.
pub(crate) const LOG_WRITE_BUFFER_BYTES: usize = 32 * 1024 * 1024;
pub(crate) const LOG_WRITE_BUFFERS: i32 = 3;
/// The log's largest block cache. It is small because consensus keeps the tail in memory and reads
/// are rare.
pub(crate) const LOG_BLOCK_CACHE_BYTES: usize = 16 * 1024 * 1024;
/// RocksDB's background jobs for the log: one flush and two compactions. The ledger shares these
/// threads. The second compaction thread keeps a log compaction from queuing behind a ledger
/// compaction. Such a queue would delay shutdown, which waits for the log compaction to end.
pub(crate) const LOG_BACKGROUND_JOBS: i32 = 3;

// Verification

/// Bytes of audit records that a verification replays in one apply. They hold a few thousand
/// commands, so the fixed cost of an apply is negligible.
pub const VERIFY_PAGE_BYTES: usize = 256 * 1024;
/// The buffer of an external sort. A verification uses two at a time, and a rebuild one.
pub(crate) const VERIFY_SORT_BYTES: usize = 32 * 1024 * 1024;
/// Sorted runs that an external sort keeps before it merges them into one. Each run needs an open
/// file and an index in memory.
pub(crate) const VERIFY_SORT_RUNS_MAX: usize = 128;
/// Violations that a verification on disk reports. One fault may affect every record.
pub(crate) const VERIFY_VIOLATIONS_MAX: usize = 10_000;

// Bounds of the detection and repair of disk faults.

/// Longest time for which a change to the log mark stays unsynced. A power cut can lose the changes
/// of this period. Five extra syncs a second cost little.
pub(crate) const MARK_SYNC_INTERVAL: Duration = Duration::from_millis(200);
/// Longest delay before changed progress records are written to the log mark's file. It matters
/// only while the log is idle.
pub(crate) const MARK_WRITE_INTERVAL: Duration = Duration::from_millis(40);
/// Number of repairs that a data directory remembers. It exceeds the highest allowed value of
/// `repair.max_per_day`.
pub const REPAIRS_LISTED_MAX: usize = 100;
/// Starts that a data directory remembers. A peer recognises an old copy of the directory because
/// the copy lacks a start that the peer knows. That fails only if the copy is restarted this many
/// times before a peer sees it.
pub(crate) const STARTS_LISTED_MAX: usize = 1_000;
/// The period of `repair.max_per_day`, in milliseconds.
pub const REPAIR_PERIOD_MS: u64 = 24 * 60 * 60 * 1_000;
/// Number of recent repairs for which the damaged log tail is kept. A tail is at most as large as
/// one write-ahead log. Damaged stores are as large as the ledger, so they are kept only for the
/// latest rebuild.
pub(crate) const REPAIRS_KEPT_MAX: usize = 8;

// Ledger

/// Jobs queued for the ledger thread. Each caller waits for its result, so there are never more
/// jobs than callers.
pub(crate) const LEDGER_QUEUE_JOBS_MAX: usize = 64;
/// Maximum number of commands that consensus applies inline, on its own thread. This many take a
/// fraction of a millisecond, so they do not delay heartbeats.
pub(crate) const INLINE_APPLY_COMMANDS_MAX: usize = 64;
/// Maximum number of commands in an inline apply that may read the block cache. A larger batch is
/// faster with a prefetch, and a single cache miss would waste the work on the whole batch.
pub(crate) const INLINE_CACHED_COMMANDS_MAX: usize = 8;
/// How long async threads may read a database that was found idle. It is more than twice
/// [`LEDGER_POLL_INTERVAL`], because two intervals are the longest pause between checks.
pub(crate) const IDLE_LEASE: Duration = Duration::from_millis(250);
/// Largest size of each of the ledger's two write buffers. It is twice the size that the default
/// memory budget gives them. It limits how much is replayed after a crash, and how much memory an
/// open list pins.
pub(crate) const LEDGER_WRITE_BUFFER_BYTES: usize = 192 * 1024 * 1024;
/// Maximum number of keys of a write buffer that a reader sorts in one step. The writer is blocked
/// during a step, which takes about a millisecond.
pub(crate) const LEDGER_SORT_STEP_KEYS: usize = 2_048;
/// How often the ledger thread checks for a finished flush and for a failed compaction.
pub(crate) const LEDGER_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Longest time for which an applied entry stays only in memory. If a surviving node's log is
/// damaged, `stampede recover` misses at most this period. The interval is not shorter because each
/// flush adds several files, however little it writes.
pub(crate) const LEDGER_FLUSH_INTERVAL_MAX: Duration = Duration::from_secs(120);
/// A buffer is flushed before it is full only if it has this many log entries and bytes, which take
/// some tenths of a second to replay. Batches fill a buffer with far fewer entries.
pub(crate) const EARLY_FLUSH_ENTRIES_MIN: usize = 2_000;
pub(crate) const EARLY_FLUSH_BYTES_MIN: usize = 4 * 1024 * 1024;
/// It must also have the ledger's size divided by this, which bounds the write amplification.
pub(crate) const EARLY_FLUSH_LEDGER_DIVISOR: u64 = 16;
/// On a ledger of any size, a buffer is flushed once it has this many log entries, and this share
/// of its capacity. By default that is about two seconds of applies.
pub(crate) const CALLS_FLUSH_ENTRIES_MIN: usize = 500;
pub(crate) const CALLS_FLUSH_BUFFER_DIVISOR: usize = 4;
/// How often a flush checks whether a write stall has ended.
pub(crate) const LEDGER_STALL_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The longest delay of one flush while RocksDB throttles writes. Clients may be waiting behind it.
pub(crate) const LEDGER_FLUSH_DELAY_MAX: Duration = Duration::from_secs(1);
/// Bytes per read when a flushed file is loaded into the page cache.
pub(crate) const LEDGER_READ_BACK_BYTES: usize = 256 * 1024;
/// The block cache of a database that is opened for one scan.
pub(crate) const LEDGER_SCAN_CACHE_BYTES: usize = 16 * 1024 * 1024;
/// Small table files are merged once the ledger has more files than this. Many files are costly,
/// because each stays open and is part of every snapshot.
pub(crate) const LEDGER_UNMERGED_FILES_MAX: usize = 512;
/// Replaces `LEDGER_UNMERGED_FILES_MAX` when the load is low, that is, after the flush of a buffer
/// that was neither full nor large enough for an early flush.
pub(crate) const LEDGER_QUIET_UNMERGED_FILES_MAX: usize = 32;
/// Number of adjacent small files that are worth merging even if the merged file is still small.
pub(crate) const LEDGER_MERGE_FILES_MIN: usize = 8;
/// Number of level-0 files at which RocksDB compacts the table that has the oldest file. A higher
/// value means fewer rewrites of the next level. A lower value speeds up look-ups of random ids,
/// which probe the filter of each level-0 file of their table.
pub const LEDGER_COMPACTION_FILES: i32 = 48;
/// Level-0 files at which RocksDB throttles the ledger's writes until compaction catches up.
pub(crate) const LEDGER_LEVEL0_FILES_SLOWDOWN: i32 = 2 * LEDGER_COMPACTION_FILES;
/// Level-0 files at which RocksDB stops the ledger's writes.
pub const LEDGER_LEVEL0_FILES_MAX: i32 = 3 * LEDGER_COMPACTION_FILES;
/// Maximum target size of the level into which level 0 is compacted.
pub(crate) const LEDGER_BASE_LEVEL_BYTES: u64 = 1024 * 1024 * 1024;
/// Ratio of the sizes of two neighbouring levels. It also sets the minimum target size of the base
/// level: [`LEDGER_BASE_LEVEL_BYTES`] divided by this ratio. A smaller base level would overflow
/// with each compaction of level 0, and so each would also rewrite a table in the next level.
pub(crate) const LEDGER_LEVEL_SIZE_RATIO: f64 = 4.0;
/// Target size of a compacted table file. It is large because each file stays open and a ledger
/// never shrinks.
pub(crate) const LEDGER_TABLE_BYTES: u64 = 128 * 1024 * 1024;
/// Age at which RocksDB rewrites a file of the last level just to clear its sequence numbers. The
/// value is so high that this never happens. Otherwise RocksDB would rewrite every flushed file,
/// and the next backup would have to copy the file again.
pub(crate) const LEDGER_BOTTOMMOST_COMPACTION_DELAY: Duration =
    Duration::from_secs(30 * 365 * 24 * 60 * 60);
/// Size of the Bloom filters. It gives about 1 % false positives, and each false positive costs a
/// block read.
pub(crate) const LEDGER_BLOOM_BITS_PER_KEY: f64 = 10.0;
/// Minimum number of commands in one apply for which the records are prefetched together.
pub(crate) const PREFETCH_COMMANDS_MIN: usize = 4;
/// The longest key that needs no allocation. It has room for a document and a usual account id.
pub(crate) const STACK_KEY_BYTES: usize = 96;
/// Empty key ranges remembered for each table: one for each source of time-ordered ids.
pub(crate) const EMPTY_RANGES_MAX: usize = 8;
/// Look-ups of absent keys between two searches for an empty range. A search costs about ten
/// look-ups, and gains nothing for a random id.
pub(crate) const MISSES_PER_EMPTY_RANGE: usize = 1_024;
/// Initial capacity for encoding an order or a payment.
pub(crate) const RECORD_BYTES_TYPICAL: usize = 192;
/// Refunds per page when an opening ledger adds up its refunds due. Each refund takes under 300
/// bytes.
pub const REFUNDS_COUNT_PAGE_SIZE: usize = 1_000;
/// Digests kept of the most recently applied entries, at 40 bytes each.
pub const RECENT_DIGESTS_MAX: usize = 4_096;

// Key filter (`ledger::key_filter`)

/// Bits that each key sets. Each costs a miss of the CPU's cache. With the default memory, ten
/// million keys give under 1 % false positives.
pub(crate) const KEY_FILTER_HASHES: u32 = 3;
/// With fewer bits, half of all absent keys would pass the filter, so the scan gives up.
pub(crate) const KEY_FILTER_BITS_PER_KEY_MIN: usize = 2;
/// The filter is saved once the ledger is this many times as large. A smaller ledger is soon
/// scanned, and its flushes would write less than the filter.
pub(crate) const KEY_FILTER_SAVE_LEDGER_FACTOR: u64 = 4;
/// Drill builds read one in this many excluded keys from the database, to check the filter.
pub(crate) const KEY_FILTER_KEYS_PER_SAMPLE: u64 = 32;
/// A ledger with at most this many keys is scanned as soon as it opens, in about a tenth of a
/// second of CPU time.
pub(crate) const KEY_SCAN_AT_ONCE_KEYS_MAX: u64 = 500_000;
/// Delay of the scan of a larger ledger, so that it does not compete with the replay of the log.
pub(crate) const KEY_SCAN_START_DELAY: Duration = Duration::from_secs(60);
/// Keys in one step of the scan, and the pause between steps. That takes about a fifth of a core.
pub(crate) const KEY_SCAN_STEP_KEYS: usize = 5_000;
pub(crate) const KEY_SCAN_STEP_INTERVAL: Duration = Duration::from_millis(10);

// Both stores

/// The default of `node.storage_memory`. Each of the ledger's write buffers then has 96 MiB. That
/// is large enough for most orders of a rush to be paid before they are flushed.
pub const STORAGE_MEMORY_BYTES: usize = 384 * 1024 * 1024;
/// Bytes after which RocksDB starts writeback of a file. Otherwise a log sync could wait behind a
/// whole flushed memtable that is still dirty in the page cache.
pub(crate) const WRITE_BACK_BYTES: u64 = 1024 * 1024;
/// Table files that each store keeps open, which covers 256 GiB of ledger. Others are opened on
/// demand.
pub(crate) const ROCKSDB_OPEN_FILES_MAX: i32 = 2_048;
/// The same, for a store that has only `share` of the process's descriptors.
pub(crate) fn open_files_max(share: stampede_base::descriptors::Share) -> i32 {
    i32::try_from(share.count()).unwrap_or(i32::MAX).min(ROCKSDB_OPEN_FILES_MAX)
}
/// Number and size of RocksDB's info logs, per store.
pub(crate) const ROCKSDB_INFO_LOGS: usize = 3;
pub(crate) const ROCKSDB_INFO_LOG_BYTES: usize = 4 * 1024 * 1024;

// Snapshots

/// Number of snapshots retained. Only the newest is kept, because a snapshot holds on to files that
/// compaction has since replaced. A transfer keeps its own snapshot until it ends.
pub(crate) const SNAPSHOTS_KEPT: usize = 1;
/// Bytes of a snapshot in one message.
pub const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;
/// Chunks read ahead of the network.
pub(crate) const SNAPSHOT_CHUNKS_AHEAD: usize = 4;
/// A receiver needs disk space for the missing files, plus headroom for the entries that follow the
/// snapshot. The headroom is the size of those files divided by this number.
pub(crate) const SNAPSHOT_HEADROOM_DIVISOR: u64 = 8;
/// How long the tables of an interrupted transfer are kept. It covers a reboot of either node.
pub const SNAPSHOT_RESUME_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Chunks in one step of the scrub, and the pause between steps: 4 MiB/s, which is 3 % of a slow
/// network volume and covers 14 GiB an hour.
pub const SCRUB_STEP_CHUNKS: usize = 16;
pub const SCRUB_STEP_INTERVAL: Duration = Duration::from_secs(1);
/// Delay of the scrub's first pass, so that the scrub does not compete for the disk with the node's
/// recovery after a start.
pub const SCRUB_START_DELAY: Duration = Duration::from_secs(5 * 60);
/// Least time between the starts of two passes, so that a small ledger is not read continuously.
pub const SCRUB_PASS_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Rows in one step of the scrub of the indexes and books, and the pause between steps: up to
/// 50,000 rows a second, which takes a small part of one core.
pub(crate) const INDEX_SCRUB_STEP_ROWS: u64 = 1_000;
pub(crate) const INDEX_SCRUB_STEP_INTERVAL: Duration = Duration::from_millis(20);
/// Time between the starts of two scrubs of the indexes and books. Each scrub decodes every record,
/// and pins one state of the ledger.
pub const INDEX_SCRUB_PASS_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// Pause after a rebuild that found no fault, before a reader's request can start another. A
/// rebuild delays all applies while it scans the ledger, so a read that always fails must not
/// trigger rebuilds continuously.
pub(crate) const REBUILD_FALSE_ALARM_PAUSE: Duration = Duration::from_secs(10 * 60);
/// Maximum number of attempts to build a snapshot, if the builds fail because their files are
/// deleted. A single deletion rarely spoils more than one attempt.
pub(crate) const SNAPSHOT_BUILD_ATTEMPTS: u32 = 5;
/// Files that are open while a snapshot or a closed ledger is verified. This is RocksDB's minimum.
pub(crate) const SNAPSHOT_OPEN_FILES_MAX: i32 = 20;
/// Files in one snapshot. At 32 to 128 MiB each, that is well over a terabyte, and the manifest
/// stays below 3 MiB.
pub(crate) const SNAPSHOT_FILES_MAX: usize = 50_000;

// Reads, lists and streaming responses

/// Records examined for one page, most of which a filter may skip. This takes a read thread some
/// tens of milliseconds, or more if the filter looks up each record's order or refund.
pub const LIST_RECORDS_EXAMINED_MAX: usize = 20_000;
/// Time after which a page ends early. A page that waits behind several others still meets a
/// deadline of two seconds.
pub(crate) const LIST_PAGE_TIME_MAX: Duration = Duration::from_millis(200);
/// Records that a page examines however long they take, so that every page advances and a short
/// list is never split. At 10 ms for each read from disk, they take about a second.
pub(crate) const LIST_RECORDS_EXAMINED_MIN: usize = 32;
/// Seeks of one search for other spellings of an id. They take tens of milliseconds.
pub(crate) const SPELLING_SEEKS_MAX: usize = 4_000;
/// Gateways or portals under which such a search tries an id. An account id without a dot counts as
/// a portal.
pub(crate) const SPELLING_PREFIXES_MAX: usize = 200;
/// Removed payments that such a search examines. Each costs a read of the audit trail.
pub(crate) const SPELLING_REMOVALS_MAX: usize = 100;
/// Keys that an open list keeps in order to sort an index. With usual payment ids they take about
/// 20 MiB. A longer list walks its index once for each this many keys.
pub(crate) const LIST_KEYS_SORTED_MAX: usize = 200_000;
/// Orders that an account's index row holds before they move to separate keys. The row must stay
/// small because each sale rewrites it. Most accounts never have this many orders.
pub(crate) const ACCOUNT_ROW_ORDERS_MAX: usize = 16;
/// Series whose unused stamps an account's index row counts. Each takes up to 8 bytes, so the
/// counts are never much larger than the row's orders. Few ledgers have this many series.
pub(crate) const ACCOUNT_ROW_SERIES_MAX: usize = 64;
/// How many of an account's newest orders are read to confirm that it has no unused stamps, before
/// a stamping is refused.
pub(crate) const EMPTY_BALANCE_ORDERS_CHECKED: usize = 8;
/// Maximum number of portals whose sales are summed separately. If callers have no roles, the
/// portal's name comes from the account id, so clients can create any number of portals. A change
/// needs a new layout of the indexes.
pub const SALES_PORTALS_MAX: usize = 200;
/// Payments of one order that a page for a statement holds. Such a page has whole orders, and may
/// repeat an order once for each of its payments.
pub(crate) const STATEMENT_ORDER_PAYMENTS_MAX: usize = 100;
/// Payments that a list of all payments serves for the cost of one order of a statement. It is an
/// estimate: that order takes two commands of the audit trail and three look-ups.
pub(crate) const SCANNED_PAYMENTS_PER_LOOK_UP: u64 = 4;
/// Bytes of audit records in one read. The record of a full batch is under 300 KiB.
pub(crate) const AUDIT_PAGE_BYTES: usize = 256 * 1024;

/// Commands or movements that one page of movements examines. Decoding them takes some tens of
/// milliseconds.
pub(crate) const MOVEMENTS_EXAMINED_MAX: usize = 20_000;
