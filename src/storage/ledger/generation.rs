//! Ledger generation: one RocksDB instance, whose directory exists as long as it has readers.

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, CompactionPri, DB, DBCompressionType,
    DBRecoveryMode, ErrorKind, IteratorMode, Options, WriteBatch, WriteOptions, properties,
};
use stampede_base::descriptors::Share;
use stampede_domain::FeatureLevel;

use super::idle_lease::IdleLease;
use super::recovery;
use crate::codec::{corrupt, decode_meta};
use crate::files::{
    create_dir, exists, io, list_dir, read_file, remove_dir, remove_file, replace_file, rocks,
    spawn_blocking_or_run, sync_dir,
};
use crate::format::FIRST_COMPRESSED_LEVEL;
use crate::{MemoryBudget, StorageError, crash_point, keys, limits};

const CURRENT: &str = "CURRENT";

/// Evicts the blocks of deleted tables from the block cache. Otherwise a node's memory grows for
/// hours with blocks that can never be read. The value is RocksDB's for "always" (`options.h`).
const UNCACHE_COMPACTED_TABLES: &str = "uncache_aggressiveness=10000";
/// Keeps each table in separate files. A file that spanned two tables would overlap every key that
/// is appended to the first table, and so would be compacted again and again.
const ONE_TABLE_PER_FILE: &str =
    "sst_partitioner_factory={id=SstPartitionerFixedPrefixFactory;length=1}";

/// The generation number of a new ledger.
const FIRST: u64 = 1;

pub(crate) struct Generation {
    pub(super) number: u64,
    pub(super) memory: MemoryBudget,
    pub(super) idle: IdleLease,
    dir: PathBuf,
    /// `None` only during drop.
    db: Option<DB>,
    /// A newer generation is in use, so the files are deleted when the last reader finishes.
    retired: AtomicBool,
    /// The feature level on disk allows compressed tables.
    may_compress: AtomicBool,
}

impl Generation {
    /// Opens the generation that `CURRENT` names, or creates the first one. Removes other
    /// generations that a crash left behind.
    pub(super) fn open_current(
        ledger_dir: &Path,
        memory: MemoryBudget,
    ) -> Result<Self, StorageError> {
        create_dir(ledger_dir)?;
        let Some(number) = current_number(ledger_dir)? else {
            return Self::create(ledger_dir, memory);
        };
        recovery::cut_wal_at_first_gap(
            &Self::existing_path(ledger_dir, number)?,
            ledger_dir,
            options(),
        )?;
        let named = Self::open(ledger_dir, number, memory)?;
        remove_others(ledger_dir, number)?;
        Ok(named)
    }

    /// Creates the first generation, or resumes a creation that a crash interrupted. Nothing is
    /// removed while `CURRENT` is missing, because the files may be all that remains of a ledger.
    fn create(ledger_dir: &Path, memory: MemoryBudget) -> Result<Self, StorageError> {
        let missing =
            |cause: String| Err(corrupt("ledger", format_args!("CURRENT is missing, but {cause}")));
        let numbers = list_generations(ledger_dir)?;
        if let Some(other) = numbers.iter().find(|number| **number != FIRST) {
            return missing(format!("generation {other} exists"));
        }
        let dir = Self::path(ledger_dir, FIRST);
        create_dir(&dir)?;
        reject_leftover_files(&dir)?;
        let first = Self::open_with(ledger_dir, FIRST, true, memory)?;
        // No entry is applied before `CURRENT` exists. So if the generation has a row, `CURRENT`
        // was lost, and this is not an interrupted creation.
        let first_row = first.iterator(IteratorMode::Start).next().transpose();
        if first_row.map_err(rocks("read the ledger"))?.is_some() {
            return missing(format!("generation {FIRST} contains records"));
        }
        first.make_current(ledger_dir, || crash_point::reach("ledger.create.before_current"))?;
        Ok(first)
    }

    pub(super) fn path(ledger_dir: &Path, number: u64) -> PathBuf {
        ledger_dir.join(number.to_string())
    }

    /// Returns the directory of the generation that `CURRENT` names, and changes nothing.
    pub(super) fn current_path(ledger_dir: &Path) -> Result<PathBuf, StorageError> {
        Self::existing_path(
            ledger_dir,
            current_number(ledger_dir)?.ok_or_else(|| corrupt("ledger", "CURRENT is missing"))?,
        )
    }

    /// Opens an existing generation. It never creates one, because an empty database here would be
    /// a ledger that lost all its data.
    pub(super) fn open(
        ledger_dir: &Path,
        number: u64,
        memory: MemoryBudget,
    ) -> Result<Self, StorageError> {
        Self::existing_path(ledger_dir, number)?;
        Self::open_with(ledger_dir, number, false, memory)
    }

    fn existing_path(ledger_dir: &Path, number: u64) -> Result<PathBuf, StorageError> {
        let dir = Self::path(ledger_dir, number);
        if !exists(&dir.join(CURRENT))? {
            return Err(corrupt(
                "ledger",
                format_args!("{} is missing", dir.join(CURRENT).display()),
            ));
        }
        Ok(dir)
    }

    fn open_with(
        ledger_dir: &Path,
        number: u64,
        create: bool,
        memory: MemoryBudget,
    ) -> Result<Self, StorageError> {
        let dir = Self::path(ledger_dir, number);
        let mut options = options_with_cache(memory.ledger_cache_bytes());
        options.create_if_missing(create);
        // The ledger has no blob files, so this option compresses nothing. It makes a RocksDB build
        // that lacks LZ4 fail now, instead of later when the feature level turns on compression.
        options.set_blob_compression_type(DBCompressionType::Lz4);
        // Hold back compactions until the feature level is known. Otherwise they could write
        // uncompressed files that are never rewritten.
        options.set_disable_auto_compactions(true);
        let db = DB::open(&options, &dir).map_err(open_error)?;
        sync_dir(&dir)?;
        sync_dir(ledger_dir)?;
        let level = stored_level(&db)?;
        let generation = Self {
            number,
            memory,
            idle: IdleLease::default(),
            dir,
            db: Some(db),
            retired: AtomicBool::new(false),
            may_compress: AtomicBool::new(false),
        };
        generation.note_stored_level(level)?;
        generation.set_option("disable_auto_compactions", "false")?;
        Ok(generation)
    }

    /// Turns on compression if `level` allows it. That feature level must already be on disk, so
    /// that a checkpoint of a lower level never has a compressed file
    /// (`tests/storage/compression.rs`).
    pub(super) fn note_stored_level(&self, level: FeatureLevel) -> Result<(), StorageError> {
        if level >= FIRST_COMPRESSED_LEVEL && !self.may_compress() {
            self.set_option("bottommost_compression", "kLZ4Compression")?;
            self.may_compress.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    pub(super) fn may_compress(&self) -> bool {
        self.may_compress.load(Ordering::Relaxed)
    }

    fn set_option(&self, name: &str, value: &str) -> Result<(), StorageError> {
        self.set_options(&[(name, value)]).map_err(rocks("configure the ledger"))
    }

    /// Points `CURRENT` at this generation. Any start after the rename uses it.
    pub(super) fn make_current(
        &self,
        ledger_dir: &Path,
        before_rename: impl FnOnce(),
    ) -> Result<(), StorageError> {
        replace_file(ledger_dir, CURRENT, format!("{}\n", self.number).as_bytes(), before_rename)
    }

    /// Fails if a compaction has failed in a way that stops RocksDB. RocksDB reports the cause only
    /// to a write, so this tries an empty write.
    pub(super) fn check_compactions(&self) -> Result<(), StorageError> {
        let errors = self.property_int_value(properties::BACKGROUND_ERRORS);
        if errors.map_err(rocks("read storage statistics"))? == Some(0) {
            return Ok(());
        }
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        options.set_no_slowdown(true);
        match self.write_opt(WriteBatch::default(), &options) {
            Err(stalled) if stalled.kind() == ErrorKind::Incomplete => Ok(()),
            written => written.map_err(rocks("compact the ledger")),
        }
    }

    /// Returns whether a compaction is running or due.
    pub(super) fn is_compacting(&self) -> Result<bool, StorageError> {
        let running = properties::NUM_RUNNING_COMPACTIONS;
        // Read `running` twice, because a pending compaction may start between the first two reads,
        // and both would miss it.
        for property in [running, properties::COMPACTION_PENDING, running] {
            let count =
                self.property_int_value(property).map_err(rocks("read storage statistics"))?;
            if count != Some(0) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn retire(&self) {
        self.retired.store(true, Ordering::Relaxed);
    }
}

impl Deref for Generation {
    type Target = DB;

    fn deref(&self) -> &DB {
        self.db.as_ref().expect("open until dropped")
    }
}

impl Drop for Generation {
    fn drop(&mut self) {
        let db = self.db.take();
        if !self.retired.load(Ordering::Relaxed) {
            return;
        }
        let dir = std::mem::take(&mut self.dir);
        spawn_blocking_or_run(move || {
            // Close RocksDB before deleting its files.
            drop(db);
            if let Err(error) = remove_dir(&dir) {
                // A warning is enough, because the next start removes the directory.
                tracing::warn!(event = "files_left", dir = %dir.display(), %error, "failed to remove a retired ledger generation");
            }
        });
    }
}

/// The feature level as of the last flush.
fn stored_level(db: &DB) -> Result<FeatureLevel, StorageError> {
    let stored = db.get(keys::META).map_err(rocks("read the ledger"))?;
    let meta = stored.as_deref().map(decode_meta).transpose()?;
    Ok(meta.unwrap_or_default().cluster.level)
}

fn open_error(error: rocksdb::Error) -> StorageError {
    if error.kind() == ErrorKind::InvalidArgument && error.to_string().contains("compression type")
    {
        let message = "this program is linked to a RocksDB without LZ4: install a release, or \
                       build it with `make release`";
        return StorageError::Unusable(message.to_owned());
    }
    rocks("open the ledger")(error)
}

/// Moves a checkpoint into `ledger_dir`, which must hold no ledger, as its first generation.
pub(super) fn adopt(checkpoint: &Path, ledger_dir: &Path) -> Result<(), StorageError> {
    create_dir(ledger_dir)?;
    let dir = Generation::path(ledger_dir, FIRST);
    std::fs::rename(checkpoint, &dir).map_err(io("move a checkpoint"))?;
    for name in list_dir(&dir)? {
        std::fs::File::open(dir.join(name))
            .and_then(|file| file.sync_all())
            .map_err(io("sync a checkpoint's file"))?;
    }
    sync_dir(&dir)?;
    replace_file(ledger_dir, CURRENT, format!("{FIRST}\n").as_bytes(), || ())
}

/// Rejects a database directory that has data files but no `CURRENT`. A new database writes
/// `CURRENT` before any table or write-ahead log, so such files remain from an old database, which
/// RocksDB would overwrite.
pub(crate) fn reject_leftover_files(database: &Path) -> Result<(), StorageError> {
    let is_data = |name: &String| {
        Path::new(name).extension().is_some_and(|kind| kind == "sst" || kind == "log")
    };
    if !exists(&database.join(CURRENT))?
        && let Some(name) = list_dir(database)?.into_iter().find(is_data)
    {
        return Err(corrupt(
            "a database",
            format_args!("{} has {name}, but no {CURRENT}", database.display()),
        ));
    }
    Ok(())
}

fn current_number(ledger_dir: &Path) -> Result<Option<u64>, StorageError> {
    let Some(bytes) = read_file(&ledger_dir.join(CURRENT))? else { return Ok(None) };
    let text = String::from_utf8_lossy(&bytes);
    text.trim_end()
        .parse()
        .map(Some)
        .map_err(|error| corrupt("ledger/CURRENT", format_args!("{text:?}: {error}")))
}

fn list_generations(ledger_dir: &Path) -> Result<Vec<u64>, StorageError> {
    Ok(list_dir(ledger_dir)?.iter().filter_map(|name| name.parse().ok()).collect())
}

/// Removes every generation except `kept`, and a temporary `CURRENT` that was never renamed.
fn remove_others(ledger_dir: &Path, kept: u64) -> Result<(), StorageError> {
    for other in list_generations(ledger_dir)?.into_iter().filter(|number| *number != kept) {
        remove_dir(&Generation::path(ledger_dir, other))?;
    }
    remove_file(&ledger_dir.join(format!("{CURRENT}.tmp")))
}

/// Options for reading a database once.
pub(super) fn options() -> Options {
    options_with_cache(limits::LEDGER_SCAN_CACHE_BYTES)
}

fn options_with_cache(cache_bytes: usize) -> Options {
    // The `rocksdb` crate has no setters for these options.
    let delay_s = limits::LEDGER_BOTTOMMOST_COMPACTION_DELAY.as_secs();
    let text = format!(
        "{UNCACHE_COMPACTED_TABLES};{ONE_TABLE_PER_FILE};\
         bottommost_file_compaction_delay={delay_s}"
    );
    let mut options = Options::default()
        .get_options_from_string(text)
        .expect("the linked RocksDB has these options");
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    options.set_compression_type(DBCompressionType::None);
    options.set_bytes_per_sync(limits::WRITE_BACK_BYTES);
    options.set_level_zero_file_num_compaction_trigger(limits::LEDGER_COMPACTION_FILES);
    options.set_max_bytes_for_level_base(limits::LEDGER_BASE_LEVEL_BYTES);
    options.set_max_bytes_for_level_multiplier(limits::LEDGER_LEVEL_SIZE_RATIO);
    // Compact the oldest file first, so that every table gets its turn. By default RocksDB starts
    // with the lowest keys. The last table's files would then pile up in level 0, while the other
    // tables were rewritten after every flush.
    options.set_compaction_pri(CompactionPri::OldestSmallestSeqFirst);
    // Turn off compactions by file age. They could start at any time, even while the idle lease
    // promises that the database is idle.
    options.set_ttl(0);
    options.set_periodic_compaction_seconds(0);
    options.set_target_file_size_base(limits::LEDGER_TABLE_BYTES);
    options.set_level_zero_slowdown_writes_trigger(limits::LEDGER_LEVEL0_FILES_SLOWDOWN);
    options.set_level_zero_stop_writes_trigger(limits::LEDGER_LEVEL0_FILES_MAX);
    options.set_max_open_files(limits::open_files_max(Share::LEDGER));
    options.set_keep_log_file_num(limits::ROCKSDB_INFO_LOGS);
    options.set_max_log_file_size(limits::ROCKSDB_INFO_LOG_BYTES);
    let mut table = table_options(true);
    // Partition the filters, so that a cache miss reads only one small block of a large file's
    // filter.
    table.set_partition_filters(true);
    table.set_block_cache(&Cache::new_lru_cache(cache_bytes));
    // Keep index and filter blocks in the block cache, so that the cache's size also limits their
    // memory.
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    options.set_block_based_table_factory(&table);
    options
}

/// Options for a file that a flush writes. Its filter is in one piece, which is quicker to probe.
pub(super) fn file_options(has_filter: bool, is_compressed: bool) -> &'static Options {
    static OPTIONS: LazyLock<[[Options; 2]; 2]> = LazyLock::new(|| {
        [false, true].map(|has_filter| {
            [DBCompressionType::None, DBCompressionType::Lz4].map(|compression| {
                let mut options = Options::default();
                options.set_compression_type(compression);
                options.set_block_based_table_factory(&table_options(has_filter));
                options
            })
        })
    });
    &OPTIONS[usize::from(has_filter)][usize::from(is_compressed)]
}

/// Returns the options for table files. A file's index is partitioned, so that a cache miss reads
/// only one small block of the index.
fn table_options(has_filter: bool) -> BlockBasedOptions {
    let mut table = BlockBasedOptions::default();
    table.set_format_version(crate::format::TABLE_FORMAT_VERSION);
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    if has_filter {
        table.set_bloom_filter(limits::LEDGER_BLOOM_BITS_PER_KEY, false);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_compaction_starts_by_the_age_of_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let db = Generation::open_current(dir.path(), MemoryBudget::default()).unwrap();
        let names = list_dir(&db.dir).unwrap();
        let newest = names.iter().filter(|name| name.starts_with("OPTIONS-")).max().unwrap();
        let stored = std::fs::read_to_string(db.dir.join(newest)).unwrap();
        for option in ["ttl=0", "periodic_compaction_seconds=0"] {
            assert!(stored.lines().any(|line| line.trim() == option), "{option}");
        }
    }
}
