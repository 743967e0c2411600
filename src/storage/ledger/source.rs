//! Sources of ledger reads: the live database or a RocksDB snapshot, and one ledger within either.

use rocksdb::{DB, DBPinnableSlice, DBRawIterator, ReadOptions, Snapshot};

use crate::domain::DrillId;
use crate::planted::Bug;
use crate::storage::files::rocks;
use crate::storage::{StorageError, keys};

/// A source of reads: the live database or a RocksDB snapshot.
pub(super) trait ReadSource {
    fn find(&self, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, StorageError>;
    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_>;
}

impl ReadSource for DB {
    fn find(&self, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, StorageError> {
        self.get_pinned_opt(key, &read_options()).map_err(rocks("read the ledger"))
    }

    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_> {
        self.raw_iterator_opt(options)
    }
}

impl ReadSource for Snapshot<'_> {
    fn find(&self, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, StorageError> {
        self.get_pinned_opt(key, read_options()).map_err(rocks("read the ledger"))
    }

    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_> {
        self.raw_iterator_opt(options)
    }
}

/// The real ledger or a drill's within a source. Its keys are those within that ledger.
pub(super) struct Records<'a, S> {
    pub(super) source: &'a S,
    pub(super) drill: Option<DrillId>,
}

impl<'a, S: ReadSource> Records<'a, S> {
    pub(super) const fn real(source: &'a S) -> Self {
        Self { source, drill: None }
    }

    pub(super) fn find(&self, key: Vec<u8>) -> Result<Option<DBPinnableSlice<'a>>, StorageError> {
        self.source.find(&keys::in_ledger(self.drill, key))
    }

    /// Returns a cursor over a half-open range, which has no position yet.
    pub(super) fn range(&self, start: impl Into<Vec<u8>>, end: impl Into<Vec<u8>>) -> Cursor<'a> {
        self.cursor(start.into(), end.into(), true)
    }

    /// Like [`Self::range`], for a long read, which must not evict the blocks that look-ups need.
    pub(super) fn scan(&self, start: impl Into<Vec<u8>>, end: impl Into<Vec<u8>>) -> Cursor<'a> {
        self.cursor(start.into(), end.into(), false)
    }

    fn cursor(&self, start: Vec<u8>, end: Vec<u8>, fills_cache: bool) -> Cursor<'a> {
        let mut options = range_options(keys::in_ledger(self.drill, start), keys::in_ledger(self.drill, end));
        options.fill_cache(fills_cache);
        Cursor { raw: self.source.cursor(options), drill: self.drill }
    }
}

/// A cursor over [`Records`].
pub(super) struct Cursor<'a> {
    raw: DBRawIterator<'a>,
    drill: Option<DrillId>,
}

impl Cursor<'_> {
    pub(super) fn seek_to_first(&mut self) {
        self.raw.seek_to_first();
    }

    pub(super) fn seek_to_last(&mut self) {
        self.raw.seek_to_last();
    }

    pub(super) fn seek_for_prev(&mut self, key: Vec<u8>) {
        self.raw.seek_for_prev(keys::in_ledger(self.drill, key));
    }

    pub(super) fn next(&mut self) {
        self.raw.next();
    }

    pub(super) fn item(&self) -> Option<(&[u8], &[u8])> {
        let prefix = if self.drill.is_some() { keys::DRILL_PREFIX_BYTES } else { 0 };
        self.raw.item().map(|(key, value)| (&key[prefix..], value))
    }

    pub(super) fn key(&self) -> Option<&[u8]> {
        self.item().map(|(key, _)| key)
    }

    pub(super) fn value(&self) -> Option<&[u8]> {
        self.raw.value()
    }

    pub(super) fn status(&self) -> Result<(), rocksdb::Error> {
        self.raw.status()
    }
}

/// Read options that verify the checksum of every block.
fn read_options() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_verify_checksums(!Bug::SkipReadChecksums.is_active());
    options
}

pub(super) fn range_options(start: impl Into<Vec<u8>>, end: impl Into<Vec<u8>>) -> ReadOptions {
    let mut options = read_options();
    options.set_iterate_lower_bound(start);
    options.set_iterate_upper_bound(end);
    options
}
