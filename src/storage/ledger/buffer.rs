//! Write buffer: the ledger's writes since its last flush, in memory.
//!
//! Writes are only appended, so a reader sees a fixed state by ignoring everything after the first
//! N writes. A hash table serves look-ups. A table's keys are sorted only when a range read or the
//! flush needs them, which makes a write much cheaper than one to a RocksDB memtable.
//!
//! One thread writes. No lock is held between calls, so a reader delays it by one call at most.

use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::Arc;

use hashbrown::hash_table::Entry;
use hashbrown::{DefaultHashBuilder, HashTable};
use parking_lot::{Mutex, RwLock};

use super::per_table::PerTable;
use crate::keys::{self, TABLE_COUNT};
use crate::limits;

/// The memory that a write takes besides its key and value, in all the lists that refer to it.
const WRITE_OVERHEAD_BYTES: usize = size_of::<Write>() + 16;

/// A key with its value, which is `None` if the key was deleted.
pub(super) type Item = (Vec<u8>, Option<Vec<u8>>);

#[derive(Default)]
pub(super) struct WriteBuffer {
    writes: RwLock<Writes>,
    /// For each table, the writes of [`Writes::by_table`] that have been sorted so far, ordered by
    /// key and then by age.
    sorted: PerTable<Mutex<Vec<u32>>>,
    hasher: DefaultHashBuilder,
}

/// The contents of a buffer. A write's number is its index in `list`.
#[derive(Default)]
struct Writes {
    bytes: Vec<u8>,
    list: Vec<Write>,
    /// The hash and the newest write of each key in the tables that have look-ups.
    newest: PerTable<HashTable<(u32, u32)>>,
    /// The write with the highest key in each table that has look-ups. A new time-ordered id sorts
    /// above that key, so its look-up can skip the hash table.
    highest: PerTable<Option<u32>>,
    by_table: PerTable<Vec<u32>>,
}

struct Write {
    key_start: u32,
    value_start: u32,
    end: u32,
    /// The number of the previous write to the same key, or this write's own number if there is
    /// none.
    previous: u32,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Put,
    Insert,
    Delete,
}

fn narrow(number: usize) -> u32 {
    u32::try_from(number).expect("a write buffer is flushed long before it has 4 GiB")
}

/// Repeats a 32-bit hash in both halves of a `u64`, because the hash table uses both the low and
/// the high bits.
fn widen(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

/// Returns the eight bytes of `key` at `offset` as a number, padded with zeros if the key is too
/// short. The numbers sort in the same order as the bytes.
fn word_at(key: &[u8], offset: usize) -> u64 {
    let rest = key.get(offset..).unwrap_or_default();
    if let Some(word) = rest.first_chunk() {
        return u64::from_be_bytes(*word);
    }
    let mut word = [0; 8];
    word[..rest.len()].copy_from_slice(rest);
    u64::from_be_bytes(word)
}

impl Write {
    fn key<'a>(&self, bytes: &'a [u8]) -> &'a [u8] {
        &bytes[self.key_start as usize..self.value_start as usize]
    }
}

impl Writes {
    fn key(&self, number: u32) -> &[u8] {
        self.list[number as usize].key(&self.bytes)
    }

    fn value(&self, number: u32) -> Option<&[u8]> {
        let write = &self.list[number as usize];
        (write.kind != Kind::Delete)
            .then(|| &self.bytes[write.value_start as usize..write.end as usize])
    }

    fn item(&self, number: u32) -> Item {
        (self.key(number).to_vec(), self.value(number).map(<[u8]>::to_vec))
    }

    /// Sorts writes by key, and then by age. All keys must have the same first `offset` bytes.
    ///
    /// Comparing the keys in place would miss the CPU cache. So this copies the next eight bytes of
    /// each key into `writes`, sorts by those, and recurses to break ties.
    fn sort_from(&self, offset: usize, writes: &mut [(u64, u32)]) {
        if writes.len() <= 2 || writes.iter().all(|(_, number)| self.key(*number).len() <= offset) {
            writes.sort_unstable_by_key(|(_, number)| (self.key(*number), *number));
            return;
        }
        for (word, number) in writes.iter_mut() {
            *word = word_at(self.key(*number), offset);
        }
        writes.sort_unstable();
        for ties in writes.chunk_by_mut(|one, next| one.0 == next.0) {
            self.sort_from(offset + size_of::<u64>(), ties);
        }
    }

    /// Merges the table's first `count` writes into `sorted`. The merge runs from the back, so
    /// nothing has to move if the keys arrived in order.
    fn sort(&self, table: usize, count: usize, sorted: &mut Vec<u32>) {
        let mut unmoved = sorted.len();
        let mut new: Vec<_> =
            self.by_table[table][unmoved..count].iter().map(|number| (0, *number)).collect();
        self.sort_from(1, &mut new);
        sorted.resize(unmoved + new.len(), 0);
        for (rank, (_, number)) in new.into_iter().enumerate().rev() {
            let old = &sorted[..unmoved];
            let is_lower = |old: &u32| self.key(*old) <= self.key(number);
            let at = if old.last().is_none_or(is_lower) {
                unmoved
            } else {
                old.partition_point(is_lower)
            };
            sorted.copy_within(at..unmoved, at + rank + 1);
            sorted[at + rank] = number;
            unmoved = at;
        }
    }
}

impl WriteBuffer {
    pub(super) fn with_capacity(bytes: usize) -> Self {
        Self {
            writes: RwLock::new(Writes { bytes: Vec::with_capacity(bytes), ..Writes::default() }),
            ..Self::default()
        }
    }

    /// Empties the buffer but keeps its memory. Reuse is cheaper than a new allocation, whose pages
    /// the kernel would have to zero.
    pub(super) fn recycled(mut self) -> Self {
        let Writes { bytes, list, newest, highest, by_table } = self.writes.get_mut();
        bytes.clear();
        list.clear();
        newest.iter_mut().for_each(HashTable::clear);
        highest.fill(None);
        by_table.iter_mut().chain(self.sorted.iter_mut().map(Mutex::get_mut)).for_each(Vec::clear);
        self
    }

    pub(super) fn size_bytes(&self) -> usize {
        let writes = self.writes.read();
        writes.bytes.len() + writes.list.len() * WRITE_OVERHEAD_BYTES
    }

    pub(super) fn count_writes(&self, table: u8) -> usize {
        self.writes.read().by_table[usize::from(table)].len()
    }

    pub(super) fn put(&self, key: &[u8], value: &[u8]) {
        self.write(Kind::Put, key, value);
    }

    /// Writes a key that must not exist in the ledger yet. If the key is deleted before the flush,
    /// neither this write nor the deletion reaches the disk.
    pub(super) fn insert(&self, key: &[u8], value: &[u8]) {
        self.write(Kind::Insert, key, value);
    }

    pub(super) fn delete(&self, key: &[u8]) {
        self.write(Kind::Delete, key, &[]);
    }

    fn hash(&self, key: &[u8]) -> u32 {
        (self.hasher.hash_one(key) >> 32) as u32
    }

    fn write(&self, kind: Kind, key: &[u8], value: &[u8]) {
        let Writes { bytes, list, newest, highest, by_table } = &mut *self.writes.write();
        let number = narrow(list.len());
        let table = usize::from(key[0]);
        let mut previous = number;
        if keys::has_look_ups(key[0]) {
            let hash = self.hash(key);
            let is_same = |&(other_hash, other): &(u32, u32)| {
                other_hash == hash && list[other as usize].key(bytes) == key
            };
            if highest[table].is_none_or(|highest| list[highest as usize].key(bytes) < key) {
                highest[table] = Some(number);
            }
            match newest[table].entry(widen(hash), is_same, |other| widen(other.0)) {
                Entry::Occupied(entry) => {
                    previous = std::mem::replace(&mut entry.into_mut().1, number)
                }
                Entry::Vacant(entry) => drop(entry.insert((hash, number))),
            }
        }
        let key_start = narrow(bytes.len());
        let value_start = narrow(bytes.len() + key.len());
        bytes.extend_from_slice(key);
        bytes.extend_from_slice(value);
        list.push(Write { key_start, value_start, end: narrow(bytes.len()), previous, kind });
        by_table[table].push(number);
    }

    fn with_sorted<T>(&self, table: usize, read: impl FnOnce(&Writes, &[u32]) -> T) -> T {
        let mut sorted = self.sorted[table].lock();
        let count = self.writes.read().by_table[table].len();
        while sorted.len() < count {
            self.writes.read().sort(
                table,
                count.min(sorted.len() + limits::LEDGER_SORT_STEP_KEYS),
                &mut sorted,
            );
        }
        read(&self.writes.read(), &sorted)
    }

    /// Visits the keys of a table with look-ups that are not deleted, in no particular order.
    pub(super) fn for_each_live_key(&self, table: u8, mut visit: impl FnMut(&[u8])) {
        assert!(keys::has_look_ups(table), "table {table} is read only by range");
        let writes = self.writes.read();
        for (_, number) in &writes.newest[usize::from(table)] {
            if writes.value(*number).is_some() {
                visit(writes.key(*number));
            }
        }
    }

    /// Visits the net change of each key in a table, in key order. Writes block meanwhile.
    pub(super) fn for_each_change<E>(
        &self,
        table: u8,
        mut visit: impl FnMut(&[u8], Option<&[u8]>) -> Result<(), E>,
    ) -> Result<(), E> {
        let table = usize::from(table);
        let mut sorted = self.sorted[table].lock().clone();
        let writes = self.writes.read();
        writes.sort(table, writes.by_table[table].len(), &mut sorted);
        for versions in sorted.chunk_by(|one, next| writes.key(*one) == writes.key(*next)) {
            let oldest = versions[0];
            let newest = versions[versions.len() - 1];
            let value = writes.value(newest);
            if value.is_some() || writes.list[oldest as usize].kind != Kind::Insert {
                visit(writes.key(newest), value)?;
            }
        }
        Ok(())
    }
}

/// A view of a buffer that shows only its first `visible` writes.
#[derive(Clone)]
pub(super) struct BufferView {
    pub(super) buffer: Arc<WriteBuffer>,
    visible: u32,
}

impl BufferView {
    /// A view that also shows all future writes.
    pub(super) fn live(buffer: WriteBuffer) -> Self {
        Self { buffer: Arc::new(buffer), visible: u32::MAX }
    }

    /// A view of the writes so far.
    pub(super) fn pinned(&self) -> Self {
        Self {
            buffer: Arc::clone(&self.buffer),
            visible: narrow(self.buffer.writes.read().list.len()),
        }
    }

    /// Returns a new buffer with the writes that this view shows.
    pub(super) fn to_buffer(&self) -> WriteBuffer {
        let copy = WriteBuffer::default();
        let writes = self.buffer.writes.read();
        for (number, write) in (0..self.visible).zip(&writes.list) {
            copy.write(write.kind, writes.key(number), writes.value(number).unwrap_or_default());
        }
        copy
    }

    /// Returns `None` if the key was not written here, and `Some(None)` if it was deleted. `read`
    /// must not use the buffer.
    pub(super) fn find<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> T) -> Option<Option<T>> {
        assert!(keys::has_look_ups(key[0]), "table {} is read only by range", key[0]);
        let table = usize::from(key[0]);
        let writes = self.buffer.writes.read();
        writes.highest[table].filter(|highest| key <= writes.key(*highest))?;
        let hash = self.buffer.hash(key);
        let is_same =
            |&(other_hash, other): &(u32, u32)| other_hash == hash && writes.key(other) == key;
        let (_, mut number) = *writes.newest[table].find(widen(hash), is_same)?;
        while number >= self.visible {
            let previous = writes.list[number as usize].previous;
            if previous >= number {
                return None;
            }
            number = previous;
        }
        Some(writes.value(number).map(read))
    }

    /// Returns the lowest key in `range` that was written here.
    pub(super) fn first_in(&self, range: Range<&[u8]>) -> Option<Item> {
        // If the range ends with a one-byte key, that key is the start of a table, and the whole
        // table is outside the range.
        let end_table = usize::from(range.end[0]) + usize::from(range.end.len() > 1);
        let tables = usize::from(range.start[0])..end_table;
        tables.filter(|table| *table < TABLE_COUNT).find_map(|table| {
            self.buffer.with_sorted(table, |writes, sorted| {
                // A cursor calls this for every key, so it makes only one full binary search.
                let start = sorted.partition_point(|number| writes.key(*number) < range.start);
                let mut in_range =
                    sorted[start..].iter().take_while(|number| writes.key(**number) < range.end);
                let first_visible = in_range.position(|number| *number < self.visible)?;

                let found = &sorted[start + first_visible..];
                let key = writes.key(found[0]);
                let versions = count_leading(found, |number| {
                    *number < self.visible && writes.key(*number) == key
                });
                Some(writes.item(found[versions - 1]))
            })
        })
    }

    /// Returns the highest key in `range` that was written to this buffer. The range must lie
    /// within one table.
    pub(super) fn last_in(&self, range: Range<&[u8]>) -> Option<Item> {
        self.buffer.with_sorted(range.start[0].into(), |writes, sorted| {
            within(writes, sorted, &range)
                .iter()
                .rfind(|number| **number < self.visible)
                .map(|number| writes.item(*number))
        })
    }
}

/// Like `partition_point`, but by exponential search, which is faster if the result is small.
fn count_leading(numbers: &[u32], is_leading: impl Fn(&u32) -> bool) -> usize {
    let mut end = 1;
    while numbers.get(end).is_some_and(&is_leading) {
        end *= 2;
    }
    numbers[..end.min(numbers.len())].partition_point(is_leading)
}

fn within<'a>(writes: &Writes, sorted: &'a [u32], range: &Range<&[u8]>) -> &'a [u32] {
    let sorted = &sorted[sorted.partition_point(|number| writes.key(*number) < range.start)..];
    &sorted[..sorted.partition_point(|number| writes.key(*number) < range.end)]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    #[test]
    fn every_view_answers_like_a_map_of_its_writes() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let live = BufferView::live(WriteBuffer::default());
        let mut model = BTreeMap::new();
        let mut views = Vec::new();
        for step in 0..1_500_u32 {
            let [key, one, other] =
                [(); 3].map(|()| vec![rng.random_range(3..6), rng.random_range(0..60)]);
            let value = rng.random_bool(0.7).then(|| step.to_be_bytes().to_vec());
            match &value {
                Some(value) => live.buffer.put(&key, value),
                None => live.buffer.delete(&key),
            }
            model.insert(key, value);
            views.push((live.pinned(), model.clone()));
            if rng.random_bool(0.7) {
                continue;
            }
            let (view, model) = &views[rng.random_range(0..views.len())];
            assert_eq!(view.find(&one, <[u8]>::to_vec), model.get(&one).cloned());
            let start = one.clone().min(other.clone());
            let end = one.max(other);
            let expected = || {
                model
                    .range(start.clone()..end.clone())
                    .map(|(key, value)| (key.clone(), value.clone()))
            };
            assert_eq!(view.first_in(&start[..]..&end[..]), expected().next());
            if start[0] == end[0] {
                assert_eq!(view.last_in(&start[..]..&end[..]), expected().next_back());
            }
        }
    }

    #[test]
    fn keys_with_shared_prefixes_and_trailing_zeros_are_flushed_in_order() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let buffer = WriteBuffer::default();
        let mut model = BTreeMap::new();
        for step in 0..3_000_u32 {
            let mut key = vec![4];
            for _ in 0..rng.random_range(0..30_u32) {
                key.push(if rng.random_bool(0.1) { u8::MAX } else { 0 });
            }
            buffer.put(&key, &step.to_be_bytes());
            model.insert(key, step.to_be_bytes().to_vec());
        }
        let mut changes = Vec::new();
        let visit = |key: &[u8], value: Option<&[u8]>| {
            changes.push((key.to_vec(), value.unwrap().to_vec()));
            Ok::<_, ()>(())
        };
        buffer.for_each_change(4, visit).unwrap();
        assert_eq!(changes, Vec::from_iter(model));
    }

    #[test]
    fn deletion_is_flushed_unless_the_key_was_new() {
        let buffer = WriteBuffer::default();
        buffer.insert(&[8, 1], b"new");
        buffer.put(&[8, 2], b"perhaps old");
        buffer.delete(&[8, 3]);
        buffer.insert(&[8, 3], b"old, and back");
        (1..=3).for_each(|key| buffer.delete(&[8, key]));
        buffer.insert(&[8, 0], b"kept");
        let mut changes = Vec::new();
        let visit = |key: &[u8], value: Option<&[u8]>| {
            changes.push((key[1], value.is_some()));
            Ok::<_, ()>(())
        };
        buffer.for_each_change(8, visit).unwrap();
        assert_eq!(changes, [(0, true), (2, false), (3, false)]);
    }
}
