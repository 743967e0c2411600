//! Bloom filter over the random keys that the database holds.
//!
//! Every sale asks for payment ids and accounts that are usually new. RocksDB has a filter for each
//! file, so such a look-up gets slower as the ledger grows. This filter answers it with one probe.
//!
//! A false "absent" would accept a payment twice. So the filter belongs to one writer, and gives no
//! answer until a scan has added the keys that were stored before it. Each flush adds its keys
//! before the writer stops reading them from the buffer. Keys are never removed. A start
//! needs no scan if it finds a filter that was [`saved`] for exactly the stored state.

mod saved;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;

use fastbloom::AtomicBloomFilter;
use rocksdb::DB;

use super::buffer::WriteBuffer;
use super::generation::Generation;
use super::source::Records;
use super::threads::spawn;
use crate::files::rocks;
use crate::keys::{self, Table};
use crate::{StorageError, StoreStats, limits, planted};

const TABLES: [Table; 5] =
    [Table::Payments, Table::Aliases, Table::Approvals, Table::Quotas, Table::AccountRows];

/// Whether this build compares a sample of the filter's answers with the database.
const IS_CHECKED: bool = cfg!(any(test, feature = "drill-controls"));

pub(super) struct KeyFilter {
    keys: AtomicBloomFilter,
    is_complete: AtomicBool,
}

/// The seed is fixed, so that saved bits mean the same after a restart.
fn bloom_filter(words: Vec<u64>) -> AtomicBloomFilter {
    AtomicBloomFilter::from_vec(words).seed(&0).hashes(limits::KEY_FILTER_HASHES)
}

fn word_count(bytes: usize) -> usize {
    bytes.div_ceil(size_of::<u64>()).max(1)
}

impl KeyFilter {
    fn new(bytes: usize) -> Self {
        Self { keys: bloom_filter(vec![0; word_count(bytes)]), is_complete: AtomicBool::new(false) }
    }

    /// Returns the saved filter if it fits the database, and otherwise one that needs a scan.
    pub(super) fn open(db: &Generation) -> Result<Self, StorageError> {
        let bytes = db.memory.key_filter_bytes();
        let words = saved::read(DB::path(db), &stored_state(db)?, word_count(bytes));

        Ok(match words {
            Some(words) => Self { keys: bloom_filter(words), is_complete: AtomicBool::new(true) },
            None => Self::new(bytes),
        })
    }

    /// Saves the filter before a flush, whose keys it must have. `next_state` is the encoded
    /// metadata that the flush stores. The file fits the database before and after the flush, so a
    /// crash between the two costs no scan.
    pub(super) fn save(&self, db: &DB, next_state: &[u8]) -> Result<(), StorageError> {
        let is_worth_saving = StoreStats::read(db)?.tables_bytes
            >= self.size_bytes() as u64 * limits::KEY_FILTER_SAVE_LEDGER_FACTOR;
        if !is_worth_saving || !self.is_complete.load(Ordering::Acquire) {
            return Ok(());
        }

        let states = [&stored_state(db)?, next_state];
        if let Err(error) = saved::write(db.path(), states, self.keys.iter()) {
            tracing::warn!(event = "key_filter_not_saved", %error, "failed to save the key filter, so a restart will be slower");
        }
        Ok(())
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.keys.num_bits() / 8
    }

    /// Returns true only if the database does not have `key`.
    pub(super) fn excludes(&self, key: &[u8]) -> bool {
        TABLES.iter().any(|table| *table as u8 == key[0])
            && self.is_complete.load(Ordering::Acquire)
            && !self.keys.contains(key)
    }

    /// Returns whether the caller should read `key` even if it is excluded, to check the filter.
    pub(super) fn is_sampled(&self, key: &[u8]) -> bool {
        IS_CHECKED && self.keys.source_hash(key).is_multiple_of(limits::KEY_FILTER_KEYS_PER_SAMPLE)
    }

    /// Fails if the filter excludes a key that was found in the database.
    pub(super) fn check_found(&self, key: &[u8]) -> Result<(), StorageError> {
        if IS_CHECKED && self.excludes(key) {
            let table = key[0];
            let cause = format!("the key filter lacks a stored key of table {table:02x}");
            return Err(StorageError::Unusable(cause));
        }
        Ok(())
    }

    /// Adds the keys that a flush of `buffer` stores.
    pub(super) fn add_flushed(&self, buffer: &WriteBuffer) {
        for table in TABLES.into_iter().filter(|table| !planted::filter_omits(*table)) {
            buffer.for_each_live_key(table as u8, |key| {
                self.keys.insert(key);
            });
        }
    }

    /// Adds the keys of `db`, and then puts the filter to use. Gives up if `cancel` is closed, and
    /// fails if there are too many keys for the filter to be of use.
    fn add_stored(&self, db: &DB, cancel: &Receiver<()>) -> Result<(), StorageError> {
        let is_cancelled_in = |pause| cancel.recv_timeout(pause) != Err(RecvTimeoutError::Timeout);

        let is_large = StoreStats::read(db)?.keys > limits::KEY_SCAN_AT_ONCE_KEYS_MAX;
        if is_large && is_cancelled_in(limits::KEY_SCAN_START_DELAY) {
            return Ok(());
        }

        let keys_max = self.keys.num_bits() / limits::KEY_FILTER_BITS_PER_KEY_MIN;
        let mut added = 0_usize;
        for table in TABLES {
            let mut cursor = Records::real(db).scan(table.start(), table.end());
            cursor.seek_to_first();
            while let Some(key) = cursor.key() {
                self.keys.insert(key);
                cursor.next();

                added += 1;
                if added > keys_max {
                    let cause = "the key filter is too small: raise node.storage_memory";
                    return Err(StorageError::Unusable(cause.to_owned()));
                }
                if added.is_multiple_of(limits::KEY_SCAN_STEP_KEYS)
                    && is_cancelled_in(limits::KEY_SCAN_STEP_INTERVAL)
                {
                    return Ok(());
                }
            }
            cursor.status().map_err(rocks("read the ledger"))?;
        }

        self.is_complete.store(true, Ordering::Release);
        Ok(())
    }
}

/// Returns the ledger's encoded metadata. It has the state digest and the hash of the whole
/// history, so it determines the stored keys.
fn stored_state(db: &DB) -> Result<Vec<u8>, StorageError> {
    Ok(db.get(keys::META).map_err(rocks("read the ledger"))?.unwrap_or_default())
}

/// Removes the saved filter, before the keys change without a change of the metadata.
pub(super) fn discard_saved(db: &DB) -> Result<(), StorageError> {
    saved::remove(db.path())
}

/// The thread that adds the stored keys to a filter. Dropping this handle ends the thread, which
/// would otherwise keep the database open.
pub(super) struct KeyScan(Option<(Sender<()>, JoinHandle<()>)>);

impl KeyScan {
    pub(super) fn start(filter: Arc<KeyFilter>, db: Arc<Generation>) -> Result<Self, StorageError> {
        if filter.is_complete.load(Ordering::Acquire) {
            return Ok(Self(None));
        }

        let (cancel, cancelled) = channel();
        let thread = spawn("ledger-keys", move || {
            // Look-ups then go on reading the database, and report any damage that they meet.
            if let Err(error) = filter.add_stored(&db, &cancelled) {
                tracing::warn!(event = "key_scan_failed", %error, "the key filter stays off, so sales need more CPU");
            }
        })?;
        Ok(Self(Some((cancel, thread))))
    }
}

impl Drop for KeyScan {
    fn drop(&mut self) {
        if let Some((cancel, thread)) = self.0.take() {
            drop(cancel);
            let _reported_by_its_thread = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::path::Path;
    use std::time::Duration;

    use super::*;
    use crate::keys::Key;
    use crate::ledger::flush::flush;
    use crate::ledger::source::ReadSource;
    use crate::ledger::write_behind::{Tier, WriteBehind};
    use crate::{LedgerMeta, LogPosition, MemoryBudget};

    fn open(dir: &Path) -> Arc<Generation> {
        Arc::new(Generation::open_current(dir, MemoryBudget::default()).unwrap())
    }

    fn keys(numbers: Range<u16>) -> impl Iterator<Item = [u8; 3]> {
        numbers
            .map(u16::to_le_bytes)
            .flat_map(|[low, high]| TABLES.map(|table| [table as u8, low, high]))
    }

    fn write(store: &mut WriteBehind, numbers: Range<u16>) {
        keys(numbers).for_each(|key| store.buffer().put(&key, b"record"));
        store.start_flush(&LedgerMeta::default(), |_, flushed| flushed).unwrap();
        store.finish_flush().unwrap();
    }

    fn write_past_the_filter(db: &Generation, numbers: Range<u16>) {
        let buffer = WriteBuffer::default();
        keys(numbers).for_each(|key| buffer.put(&key, b"record"));
        flush(db, &buffer).unwrap();
    }

    /// Waits until the store can tell, without the database, that a key is absent.
    fn wait_for_scan(store: &WriteBehind) {
        store.tier.set(Tier::Buffers);
        let has_answered = (0..6_000).any(|_| {
            std::thread::sleep(Duration::from_millis(10));
            store.find(&[Table::Payments as u8, 0], |_| ()) == Ok(None)
        });
        assert!(has_answered);
        store.tier.set(Tier::Disk);
    }

    #[test]
    fn keys_stored_before_during_and_after_the_scan_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let db = open(dir.path());
        write_past_the_filter(&db, 0..10_000);

        let mut store = WriteBehind::new(&db).unwrap();
        write(&mut store, 10_000..12_000);
        wait_for_scan(&store);
        write(&mut store, 12_000..14_000);

        let count =
            |numbers| keys(numbers).filter_map(|key| store.find(&key, |_| ()).unwrap()).count();
        assert_eq!(count(14_000..16_000), 0);
        assert_eq!(count(0..14_000), 14_000 * TABLES.len());
    }

    #[test]
    fn key_that_an_inline_apply_found_absent_is_not_read_again() {
        let dir = tempfile::tempdir().unwrap();
        let store = WriteBehind::new(&open(dir.path())).unwrap();
        wait_for_scan(&store);
        let key = [Table::AccountRows as u8, 1];
        assert!(store.needs_database(&key));

        store.tier.set(Tier::Buffers);
        assert_eq!(store.find(&key, |_| ()), Ok(None));

        store.tier.set(Tier::Disk);
        assert!(!store.needs_database(&key));
    }

    #[test]
    fn sample_reveals_keys_that_the_filter_lacks() {
        let dir = tempfile::tempdir().unwrap();
        let db = open(dir.path());
        let mut store = WriteBehind::new(&db).unwrap();
        wait_for_scan(&store);
        write_past_the_filter(&db, 0..1_000);
        write(&mut store, 1_000..1_001);
        // The first misses after a flush bypass the filter.
        assert!(keys(2_000..2_100).all(|key| store.find(&key, |_| ()) == Ok(None)));
        assert!(keys(0..1_000).any(|key| !store.needs_database(&key)));

        let single = keys(0..1_000).find_map(|key| store.find(&key, |_| ()).err());
        let wanted = keys(0..1_000).filter(|key| store.needs_database(key));
        let prefetched =
            store.read_into_cache(&mut wanted.map(|key| Key::from_slice(&key)).collect());

        for error in [single, prefetched.err()] {
            assert!(error.unwrap().to_string().contains("the key filter lacks a stored key"));
        }
    }

    /// Its filter has 4 KiB, so a few thousand keys make the ledger large enough for saving.
    fn open_small(dir: &Path) -> Arc<Generation> {
        Arc::new(Generation::open_current(dir, MemoryBudget(24 << 12)).unwrap())
    }

    fn meta_at(term: u64, index: u64) -> LedgerMeta {
        LedgerMeta { applied: Some(LogPosition { term, index }), ..LedgerMeta::default() }
    }

    /// Flushes two buffers of keys, as entries 1 and 2 of this term, and returns the saved filter.
    fn ledger_with_saved_filter(dir: &Path, term: u64) -> std::path::PathBuf {
        let db = open_small(dir);
        let mut store = WriteBehind::new(&db).unwrap();
        wait_for_scan(&store);

        for (index, numbers) in [(1, 0..500), (2, 500..600)] {
            keys(numbers).for_each(|key| store.buffer().put(&key, b"record"));
            store.start_flush(&meta_at(term, index), |_, flushed| flushed).unwrap();
            store.finish_flush().unwrap();
        }
        DB::path(&db).join(saved::FILE)
    }

    fn starts_with_filter(dir: &Path) -> bool {
        KeyFilter::open(&open_small(dir)).unwrap().is_complete.into_inner()
    }

    #[test]
    fn saved_filter_answers_at_once_and_has_every_stored_key() {
        let dir = tempfile::tempdir().unwrap();
        ledger_with_saved_filter(dir.path(), 1);

        let filter = KeyFilter::open(&open_small(dir.path())).unwrap();

        assert!(!keys(0..600).any(|key| filter.excludes(&key)));
        assert!(keys(600..700).any(|key| filter.excludes(&key)));
    }

    #[test]
    fn filter_that_was_saved_for_a_flush_that_never_ended_is_used() {
        let dir = tempfile::tempdir().unwrap();
        ledger_with_saved_filter(dir.path(), 1);
        let db = open_small(dir.path());

        KeyFilter::open(&db).unwrap().save(&db, b"the next state").unwrap();
        drop(db);

        assert!(starts_with_filter(dir.path()));
    }

    #[test]
    fn damaged_filter_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        let file = ledger_with_saved_filter(dir.path(), 1);
        let whole = std::fs::read(&file).unwrap();
        let flipped = |at: usize| {
            let mut bytes = whole.clone();
            bytes[at] ^= 1;
            bytes
        };
        let mut with_hole = whole.clone();
        with_hole[512..1_024].fill(0);

        for (case, bytes) in [
            ("a bit of the header", flipped(0)),
            ("a bit of the filter", flipped(whole.len() / 2)),
            ("a bit of the checksum", flipped(whole.len() - 1)),
            ("a sector that a power cut lost", with_hole),
            ("an end that a power cut lost", whole[..whole.len() / 2].to_vec()),
            ("nothing written", Vec::new()),
        ] {
            std::fs::write(&file, bytes).unwrap();
            assert!(!starts_with_filter(dir.path()), "{case}");
        }

        std::fs::write(&file, whole).unwrap();
        assert!(starts_with_filter(dir.path()));
    }

    #[test]
    fn stale_filter_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        ledger_with_saved_filter(dir.path(), 1);

        // An earlier release flushes like this, and a power cut can lose the newer file.
        let buffer = WriteBuffer::default();
        keys(600..700).for_each(|key| buffer.put(&key, b"record"));
        buffer.put(&keys::META, &crate::codec::encode_meta(&meta_at(1, 3)));
        flush(&open_small(dir.path()), &buffer).unwrap();

        assert!(!starts_with_filter(dir.path()));
    }

    #[test]
    fn filter_of_another_ledger_or_size_is_not_used() {
        let [ours, theirs] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let file = ledger_with_saved_filter(ours.path(), 1);
        assert!(!KeyFilter::open(&open(ours.path())).unwrap().is_complete.into_inner());

        std::fs::copy(ledger_with_saved_filter(theirs.path(), 2), file).unwrap();
        assert!(!starts_with_filter(ours.path()));
    }

    #[test]
    fn checkpoint_for_a_snapshot_or_a_rebuild_starts_without_a_filter() {
        let dir = tempfile::tempdir().unwrap();
        ledger_with_saved_filter(dir.path(), 1);
        let old = open_small(dir.path());

        let checkpoint = rocksdb::checkpoint::Checkpoint::new(&old).unwrap();
        checkpoint.create_checkpoint(Generation::path(dir.path(), 2)).unwrap();
        let new = Generation::open(dir.path(), 2, old.memory).unwrap();

        assert!(!KeyFilter::open(&new).unwrap().is_complete.into_inner());
    }

    #[test]
    fn scan_that_ends_early_leaves_the_filter_off() {
        let dir = tempfile::tempdir().unwrap();
        let db = open(dir.path());
        write_past_the_filter(&db, 0..10_000);
        let (_cancel, never_cancelled) = channel();
        let (_, cancelled) = channel();

        for (bytes, cancel, fails) in
            [(1 << 20, cancelled, false), (1 << 13, never_cancelled, true)]
        {
            let filter = KeyFilter::new(bytes);
            assert_eq!(filter.add_stored(&db, &cancel).is_err(), fails);
            assert!(!keys(0..20_000).any(|key| filter.excludes(&key)));
        }
    }
}
