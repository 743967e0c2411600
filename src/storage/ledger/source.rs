//! Sources of ledger reads: write buffers over a database, and one ledger within them.

use std::sync::Arc;

use rocksdb::{DB, DBRawIterator, ReadOptions, ReadTier, Snapshot};
use stampede_base::planted::Bug;
use stampede_domain::DrillId;

use super::buffer::{BufferView, Item};
use super::generation::Generation;
use super::read_count::count_read;
use crate::files::{io, rocks};
use crate::keys::{Key, StoredRecord};
use crate::{StorageError, keys};

/// Returns the error for a read that needs the disk on a thread that must not block. The caller
/// must repeat the read on another thread.
pub(super) fn would_block() -> StorageError {
    io("read the ledger")("the read could wait for the disk")
}

pub(super) trait ReadSource {
    /// The writes that the database lacks, newest first.
    fn buffers(&self) -> &[BufferView];

    /// Looks up a key in the database, ignoring the write buffers.
    fn find_flushed<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, StorageError>;

    /// Returns a cursor over the database, ignoring the write buffers.
    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_>;

    /// A consistency check calls this before each row, so that the source can slow down or cancel
    /// the check.
    fn throttle(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// Passes the value at `key` to `read`, which must not use the source.
    fn find<T>(
        &self,
        key: &[u8],
        mut read: impl FnMut(&[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        match self.buffers().iter().find_map(|buffer| buffer.find(key, &mut read)) {
            Some(buffered) => Ok(buffered),
            None => self.find_flushed(key, read),
        }
    }
}

impl ReadSource for DB {
    fn buffers(&self) -> &[BufferView] {
        &[]
    }

    fn find_flushed<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        Ok(self
            .get_pinned_opt(key, &read_options())
            .map_err(rocks("read the ledger"))?
            .as_deref()
            .map(read))
    }

    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_> {
        self.raw_iterator_opt(options)
    }
}

/// A RocksDB snapshot, with the options that all look-ups in it share.
struct SnapshotReader<'a> {
    from_disk: ReadOptions,
    from_cache: ReadOptions,
    snapshot: Snapshot<'a>,
}

impl<'a> SnapshotReader<'a> {
    fn new(snapshot: Snapshot<'a>) -> Self {
        let mut from_disk = read_options();
        from_disk.set_snapshot(&snapshot);
        let mut from_cache = read_options();
        from_cache.set_snapshot(&snapshot);
        from_cache.set_read_tier(ReadTier::BlockCache);
        Self { from_disk, from_cache, snapshot }
    }
}

self_cell::self_cell!(
    /// A RocksDB snapshot together with the database that it borrows.
    struct PinnedSnapshot {
        owner: Arc<Generation>,
        #[covariant]
        dependent: SnapshotReader,
    }
);

/// One state of the database, and the buffers that have all later writes.
pub(super) struct Layers {
    pub(super) buffers: Vec<BufferView>,
    flushed: Arc<PinnedSnapshot>,
}

impl Layers {
    pub(super) fn new(buffer: BufferView, generation: &Arc<Generation>) -> Self {
        let flushed = PinnedSnapshot::new(Arc::clone(generation), |generation| {
            SnapshotReader::new(generation.snapshot())
        });
        Self { buffers: vec![buffer], flushed: Arc::new(flushed) }
    }

    pub(super) fn pinned(&self) -> Self {
        Self {
            buffers: self.buffers.iter().map(BufferView::pinned).collect(),
            flushed: Arc::clone(&self.flushed),
        }
    }

    pub(super) fn generation(&self) -> &Arc<Generation> {
        self.flushed.borrow_owner()
    }

    /// Returns whether a reader still uses this RocksDB snapshot.
    pub(super) fn is_shared(&self) -> bool {
        Arc::strong_count(&self.flushed) > 1
    }

    /// Like [`ReadSource::find_flushed`], but fails if it needs a block that is not cached, or if
    /// the database is not idle.
    ///
    /// The result is never stale. RocksDB treats an uncached Bloom filter as a possible match. It
    /// fails on an uncached index block, an uncached data block or an unopened file, instead of
    /// continuing to an older value. `MultiGet` cannot be used in this way, because it may report
    /// an uncached key as an empty value.
    pub(super) fn find_cached<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        let options = &self.flushed.borrow_dependent().from_cache;
        let generation = self.generation();
        let found = generation.idle.try_read(|| generation.get_pinned_opt(key, options));
        let found = found.ok_or_else(would_block)?;
        Ok(found.map_err(rocks("read the ledger"))?.as_deref().map(read))
    }

    /// Looks up each key in the database, ignoring the write buffers.
    pub(super) fn find_all_flushed(
        &self,
        keys: &[Key],
    ) -> Result<Vec<Option<Vec<u8>>>, StorageError> {
        let values = self.flushed.borrow_dependent().snapshot.multi_get_opt(keys, read_options());
        values.into_iter().collect::<Result<_, _>>().map_err(rocks("read the ledger"))
    }
}

impl ReadSource for Layers {
    fn buffers(&self) -> &[BufferView] {
        &self.buffers
    }

    fn find_flushed<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        let options = &self.flushed.borrow_dependent().from_disk;
        let found = self.generation().get_pinned_opt(key, options);
        Ok(found.map_err(rocks("read the ledger"))?.as_deref().map(read))
    }

    fn cursor(&self, options: ReadOptions) -> DBRawIterator<'_> {
        self.flushed.borrow_dependent().snapshot.raw_iterator_opt(options)
    }
}

/// One ledger within a source: the real ledger, or a drill's ledger. Callers pass and receive keys
/// without the drill's prefix.
pub(super) struct Records<'a, S> {
    pub(super) source: &'a S,
    pub(super) drill: Option<DrillId>,
}

impl<'a, S: ReadSource> Records<'a, S> {
    pub(super) const fn real(source: &'a S) -> Self {
        Self { source, drill: None }
    }

    pub(super) fn get<R: StoredRecord>(&self, key: &R::Key) -> Result<Option<R>, StorageError> {
        self.read(Key::of::<R>(key), R::decode)
    }

    pub(super) fn read<R>(
        &self,
        key: impl AsRef<[u8]>,
        decode: impl Fn(&[u8]) -> Result<R, StorageError>,
    ) -> Result<Option<R>, StorageError> {
        count_read();
        let found = match self.drill {
            Some(drill) => self.source.find(&Key::in_drill(drill, key.as_ref()), decode),
            None => self.source.find(key.as_ref(), decode),
        };
        found?.transpose()
    }

    /// Returns a cursor over a half-open range. The caller must seek before it reads an item.
    pub(super) fn range(&self, start: impl Into<Vec<u8>>, end: impl Into<Vec<u8>>) -> Cursor<'a> {
        self.cursor(start.into(), end.into(), true)
    }

    /// Like [`Self::range`], for a long read, which must not evict the blocks that look-ups need.
    pub(super) fn scan(&self, start: impl Into<Vec<u8>>, end: impl Into<Vec<u8>>) -> Cursor<'a> {
        self.cursor(start.into(), end.into(), false)
    }

    fn cursor(&self, start: Vec<u8>, end: Vec<u8>, fills_cache: bool) -> Cursor<'a> {
        let [start, end] = [start, end].map(|key| keys::in_ledger(self.drill, key));
        let mut options = range_options(start.clone(), end.clone());
        options.fill_cache(fills_cache);
        let prefix_bytes = if self.drill.is_some() { keys::DRILL_PREFIX_BYTES } else { 0 };
        #[cfg(test)]
        super::read_count::CURSORS_CREATED.with(|count| count.set(count.get() + 1));
        let raw = self.source.cursor(options);
        let buffers = self.source.buffers();
        Cursor { raw, buffers, heads: Vec::new(), buffered: None, start, end, prefix_bytes }
    }
}

/// A cursor over [`Records`], which merges the buffers with the database.
pub(super) struct Cursor<'a> {
    raw: DBRawIterator<'a>,
    buffers: &'a [BufferView],
    /// The next item of each buffer.
    heads: Vec<Option<Item>>,
    /// The current item, if it comes from a buffer. Otherwise `raw` is positioned at the current
    /// item.
    buffered: Option<(Vec<u8>, Vec<u8>)>,
    start: Vec<u8>,
    end: Vec<u8>,
    prefix_bytes: usize,
}

impl Cursor<'_> {
    pub(super) fn seek_to_first(&mut self) {
        self.seek_stored(&self.start.clone());
    }

    /// Moves to the first item at or after `key`, which must lie within the range.
    pub(super) fn seek(&mut self, key: &[u8]) {
        self.seek_stored(&[&self.start[..self.prefix_bytes], key].concat());
    }

    fn seek_stored(&mut self, key: &[u8]) {
        self.raw.seek(key);
        self.heads =
            self.buffers.iter().map(|buffer| buffer.first_in(key..&self.end[..])).collect();
        self.choose();
    }

    pub(super) fn read_first<T>(
        mut self,
        read: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        self.seek_to_first();
        self.status().map_err(rocks("read the ledger"))?;
        Ok(self.item().map(|(key, value)| read(key, value)))
    }

    /// Reads the last item of the range. The range must lie within one table, and that table's keys
    /// must never be deleted.
    pub(super) fn read_last<T>(
        mut self,
        read: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, StorageError> {
        self.raw.seek_to_last();
        self.status().map_err(rocks("read the ledger"))?;
        self.buffered = self.last_buffered(&self.end);
        Ok(self.item().map(|(key, value)| read(key, value)))
    }

    /// Moves to the last item before `key`. The range must meet the conditions of
    /// [`Self::read_last`]. Do not call `next` afterwards: only another seek may move the cursor.
    pub(super) fn seek_before(&mut self, key: &[u8]) {
        let key = [&self.start[..self.prefix_bytes], key].concat();
        self.raw.seek_for_prev(&key);
        if self.raw.key() == Some(&key[..]) {
            self.raw.prev();
        }
        self.buffered = self.last_buffered(&key);
    }

    /// Returns the buffers' last item before `end`, unless `raw` is at a later one.
    fn last_buffered(&self, end: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
        count_read();
        // If several buffers have the key, the newest buffer wins. `max_by` returns the last of
        // equal items, so visit the oldest buffer first.
        let last =
            self.buffers.iter().rev().filter_map(|buffer| buffer.last_in(&self.start[..]..end));
        let (key, value) = last.max_by(|(one, _), (other, _)| one.cmp(other))?;
        value.filter(|_| Some(&key[..]) >= self.raw.key()).map(|value| (key, value))
    }

    pub(super) fn next(&mut self) {
        if self.buffered.is_none() {
            self.raw.next();
        }
        self.choose();
    }

    /// Moves to the lowest remaining key that is not deleted. If several layers have that key, the
    /// newest layer wins.
    fn choose(&mut self) {
        count_read();
        self.buffered = None;
        while self.buffered.is_none()
            && let Some((lowest, _)) = self.heads.iter().flatten().min_by_key(|(key, _)| key)
        {
            match self.raw.key() {
                Some(key) if key < &lowest[..] => return,
                Some(key) if key == &lowest[..] => self.raw.next(),
                // Going on after a failed read would skip records.
                None if self.raw.status().is_err() => return,
                Some(_) | None => {}
            }
            let after = keys::successor(lowest);
            for (head, buffer) in self.heads.iter_mut().zip(self.buffers).rev() {
                if let Some((key, value)) = head.take_if(|(key, _)| *key < after) {
                    self.buffered = value.map(|value| (key, value));
                    *head = buffer.first_in(&after[..]..&self.end[..]);
                }
            }
        }
    }

    pub(super) fn item(&self) -> Option<(&[u8], &[u8])> {
        let buffered = self.buffered.as_ref().map(|(key, value)| (&key[..], &value[..]));
        buffered.or_else(|| self.raw.item()).map(|(key, value)| (&key[self.prefix_bytes..], value))
    }

    pub(super) fn key(&self) -> Option<&[u8]> {
        self.item().map(|(key, _)| key)
    }

    pub(super) fn value(&self) -> Option<&[u8]> {
        self.item().map(|(_, value)| value)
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

#[cfg(test)]
mod tests {
    use super::super::buffer::WriteBuffer;
    use super::*;
    use crate::MemoryBudget;

    /// Each key, written in base 3, has one digit for each layer. The digit says whether the layer
    /// ignores, puts or deletes the key.
    #[test]
    fn newest_layer_decides_in_every_combination() {
        let dir = tempfile::tempdir().unwrap();
        let db = Arc::new(Generation::open_current(dir.path(), MemoryBudget::default()).unwrap());
        let digit = |key: u8, layer: u8| key / 3_u8.pow(layer.into()) % 3;
        let [newer, older, flushed] = [0, 1, 2].map(|layer| {
            let buffer = WriteBuffer::default();
            (0..27)
                .filter(|key| digit(*key, layer) == 1)
                .for_each(|key| buffer.put(&[3, key], &[layer]));
            (0..27).filter(|key| digit(*key, layer) == 2).for_each(|key| buffer.delete(&[3, key]));
            BufferView::live(buffer)
        });
        super::super::flush::flush(&db, &flushed.buffer).unwrap();
        let mut layers = Layers::new(newer, &db);
        layers.buffers.push(older);
        let mut cursor = Records::real(&layers).range([3], [4]);
        cursor.seek_to_first();
        for key in 0..27 {
            let expected = (0..3)
                .find(|layer| digit(key, *layer) != 0)
                .filter(|layer| digit(key, *layer) == 1);
            assert_eq!(layers.find(&[3, key], |value| value[0]).unwrap(), expected);
            if let Some(layer) = expected {
                assert_eq!(cursor.item(), Some((&[3, key][..], &[layer][..])));
                cursor.next();
            }
            if (0..3).all(|layer| digit(key, layer) < 2) {
                let last = Records::real(&layers)
                    .range([3, key], [3, key + 1])
                    .read_last(|_, value| value[0]);
                assert_eq!(last.unwrap(), expected);
            }
        }
        assert_eq!(cursor.item(), None);
    }
}
