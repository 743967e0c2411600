//! Limits and RocksDB settings of the log, the ledger and snapshots.

use std::time::Duration;

// Log

/// Writes queued for the log writer. A full queue blocks, so this is far above what consensus keeps
/// in flight.
pub const LOG_QUEUE_WRITES_MAX: usize = 8_192;
/// Approximate size of one group commit. It keeps the wait of the group's first write short.
pub const LOG_GROUP_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The longest damaged end of the log that counts as one torn write: a full group commit, and a
/// last append of the same size. Anything longer is corruption.
pub const LOG_TORN_BYTES_MAX: usize = 2 * LOG_GROUP_BYTES_MAX;
/// Size and number of the log's memtables.
pub const LOG_WRITE_BUFFER_BYTES: usize = 32 * 1024 * 1024;
pub const LOG_WRITE_BUFFERS: i32 = 3;
/// The log's block cache. It is small because consensus keeps the tail in memory and reads are
/// rare.
pub const LOG_BLOCK_CACHE_BYTES: usize = 16 * 1024 * 1024;
/// One flush and two compactions. The stores share their background threads, and shutdown waits for
/// a log compaction to end, so that must never queue behind a ledger compaction.
pub const LOG_BACKGROUND_JOBS: i32 = 3;

// Ledger

/// Jobs queued for the ledger thread. Each caller waits for its result, so there are never more
/// jobs than callers.
pub const LEDGER_QUEUE_JOBS_MAX: usize = 64;
/// Size and number of the memtables of one ledger generation. Two generations are open during a
/// snapshot install. All nodes flush at the same entry, and a CPU-starved node would take longer to
/// flush a larger memtable than its clients can wait.
pub const LEDGER_WRITE_BUFFER_BYTES: usize = 32 * 1024 * 1024;
pub const LEDGER_WRITE_BUFFERS: i32 = 3;
/// The block cache of one ledger generation, which also holds index blocks and Bloom filters.
pub const LEDGER_BLOCK_CACHE_BYTES: usize = 128 * 1024 * 1024;
/// Level-0 files that trigger a compaction. RocksDB also compacts when they total 256 MiB. Each
/// compaction rewrites a whole level, which favours a high value, but each look-up of an uncached
/// id probes every file's filter. Full memtables reach both triggers at about the same time, and
/// this one keeps the small files that snapshots flush from piling up.
pub const LEDGER_COMPACTION_FILES: i32 = 8;
/// Level-0 files at which RocksDB throttles the ledger's writes until compaction catches up.
pub const LEDGER_LEVEL0_FILES_SLOWDOWN: i32 = 4 * LEDGER_COMPACTION_FILES;
/// Level-0 files at which RocksDB stops the ledger's writes.
pub const LEDGER_LEVEL0_FILES_MAX: i32 = 6 * LEDGER_COMPACTION_FILES;
/// Target size of a compacted table file. It is large because each file stays open and a ledger
/// never shrinks.
pub const LEDGER_TABLE_BYTES: u64 = 128 * 1024 * 1024;
/// Age at which a bottommost file is compacted just to drop the old versions that readers pinned
/// when it was written. Without a delay, that compaction runs in the middle of a rush and takes a
/// CPU-starved node longer than the preceding flush. With a delay of a full day it could hit the
/// next day's rush.
pub const LEDGER_BOTTOMMOST_COMPACTION_DELAY: Duration = Duration::from_secs(12 * 60 * 60);
/// Fraction of a memtable used for its Bloom filter. Most look-ups are for new ids.
pub const LEDGER_WRITE_BUFFER_BLOOM_SHARE: f64 = 0.05;
/// Gives a false-positive rate of about 1 %, each of which costs a block read.
pub const LEDGER_BLOOM_BITS_PER_KEY: f64 = 10.0;
/// Orders with the highest ids that the ledger thread caches: a few seconds of full load, which is
/// more than the clock skew between portals. At 500 bytes each, 16 MiB.
pub const RECENT_ORDERS_MAX: usize = 32_768;
/// Payment ids cached per gateway, likewise. At 150 bytes each, 5 MiB.
pub const RECENT_PAYMENTS_MAX: usize = 32_768;
/// Gateways whose payment ids are cached. The payments of any others are read from the database.
pub const RECENT_GATEWAYS_MAX: usize = 8;
/// Refunds read per page when a ledger totals its refunds due, as it opens and before it serves.
/// Each takes under 300 bytes.
pub const REFUNDS_COUNT_PAGE_SIZE: usize = 1_000;
/// Digests kept of the most recently applied entries, at 40 bytes each.
pub const RECENT_DIGESTS_MAX: usize = 4_096;

// Both stores

/// Bytes after which RocksDB starts writeback of a file. Otherwise a log sync could wait behind a
/// whole flushed memtable that is still dirty in the page cache.
pub const WRITE_BACK_BYTES: u64 = 1024 * 1024;
/// Table files that each store keeps open, which covers 256 GiB of ledger. Others are opened on
/// demand.
pub const ROCKSDB_OPEN_FILES_MAX: i32 = 2_048;
/// Number and size of RocksDB's info logs, per store.
pub const ROCKSDB_INFO_LOGS: usize = 3;
pub const ROCKSDB_INFO_LOG_BYTES: usize = 4 * 1024 * 1024;

// Snapshots

/// Snapshots retained: the newest, and the previous one for a follower that is still receiving it.
pub const SNAPSHOTS_KEPT: usize = 2;
/// Bytes of a snapshot in one message.
pub const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;
/// Chunks read ahead of the network.
pub const SNAPSHOT_CHUNKS_AHEAD: usize = 4;
/// A receiver needs the space of the missing files, plus that divided by this for the entries that
/// follow the snapshot.
pub const SNAPSHOT_HEADROOM_DIVISOR: u64 = 8;
/// How long the tables of an interrupted transfer are kept. It covers a reboot of either node.
pub const SNAPSHOT_RESUME_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Chunks in one step of the scrub, and the pause between steps: 4 MiB/s, which is 3 % of a slow
/// network volume and covers 14 GiB an hour.
pub const SCRUB_STEP_CHUNKS: usize = 16;
pub const SCRUB_STEP_INTERVAL: Duration = Duration::from_secs(1);
/// Delay of the first pass, which leaves the disk to the recovery after a start.
pub const SCRUB_START_DELAY: Duration = Duration::from_secs(5 * 60);
/// Least time between the starts of two passes, so that a small ledger is not read continuously.
pub const SCRUB_PASS_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Files that are open while a snapshot or a closed ledger is verified. This is RocksDB's minimum.
pub const SNAPSHOT_OPEN_FILES_MAX: i32 = 20;
/// Files in one snapshot. At 128 MiB each, this is far more than any ledger needs.
pub const SNAPSHOT_FILES_MAX: usize = 10_000;
/// Drill ledgers whose series and newest records the ledger thread keeps in memory: the running
/// drill, and the earlier ones whose requests it retries.
pub const RESIDENT_DRILLS_MAX: usize = 4;
