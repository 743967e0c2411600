//! Successful reads, sorted by read index, so that the model can be queried at that index.

use std::io;

use super::call::Op;
use super::spill::{Scratch, Sorted, Sorter};
use crate::history::coded::{Coded, Decoded, coded_struct};
use crate::history::{Read, Request};

/// So many parts of the log, each with its own bucket; the last has what is beyond.
const BUCKETS: u64 = 192;
/// Log indexes of a shelf, at least: narrower ones would have next to nothing.
const WIDTH_MIN: u64 = 4_096;

/// A read that names an index.
#[derive(Debug)]
pub struct ReadAt {
    pub index: u64,
    pub op: u64,
    pub request: Request,
    pub read: Read,
}

coded_struct! {
    ReadAt { index, op, request, read }
}

/// Where they are put.
pub struct IndexBuckets {
    sorter: Sorter<ReadAt>,
    /// Log indexes of a shelf.
    width: u64,
    /// The first shelf also has the reads below it.
    first_index: u64,
}

impl IndexBuckets {
    /// For reads up to the log's `last_index`, the same part of the log on each shelf: one at a
    /// time is in memory.
    ///
    /// # Errors
    /// The file cannot be made.
    pub fn create(scratch: &Scratch, last_index: u64) -> io::Result<Self> {
        Self::spanning(scratch, 0, last_index)
    }

    /// As [`Self::create`], for a log that begins at `first_index`.
    pub(super) fn spanning(scratch: &Scratch, first_index: u64, last_index: u64) -> io::Result<Self> {
        let shelves = usize::try_from(BUCKETS).expect("few");
        let width = (last_index.saturating_sub(first_index) / BUCKETS + 1).max(WIDTH_MIN);
        Ok(Self { sorter: Sorter::create(scratch, shelves)?, width, first_index })
    }

    pub(super) fn put(&mut self, op: &Op, read: &Read) {
        let Some(index) = read.read_index else { return };
        self.put_at(&ReadAt { index, op: op.id(), request: op.invoke.request.clone(), read: read.clone() });
    }

    fn put_at(&mut self, read: &ReadAt) {
        let shelf = usize::try_from((read.index.saturating_sub(self.first_index) / self.width).min(BUCKETS - 1)).expect("few");
        self.sorter.put(shelf, read);
    }

    /// # Errors
    /// The file cannot be written.
    pub fn finish(self) -> io::Result<Reads> {
        Ok(Reads {
            shelves: self.sorter.finish()?,
            width: self.width,
            first_index: self.first_index,
            next_shelf: 0,
            sorted: Vec::new(),
        })
    }
}

/// Hands the reads out, lowest index first.
pub struct Reads {
    shelves: Sorted<ReadAt>,
    width: u64,
    first_index: u64,
    next_shelf: u64,
    /// Of the last shelf that was read, the highest index first.
    sorted: Vec<ReadAt>,
}

impl Reads {
    /// The next one of an index below `index`.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn next_below(&mut self, index: u64) -> io::Result<Option<ReadAt>> {
        let last_shelf = index.saturating_sub(self.first_index + 1) / self.width;
        while self.sorted.is_empty() && self.next_shelf < BUCKETS && self.next_shelf <= last_shelf {
            self.open_next()?;
        }
        Ok(self.sorted.pop_if(|read| read.index < index))
    }

    /// The next one, whatever its index.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn next_of_all(&mut self) -> io::Result<Option<ReadAt>> {
        while self.sorted.is_empty() && self.next_shelf < BUCKETS {
            self.open_next()?;
        }
        Ok(self.sorted.pop())
    }

    fn open_next(&mut self) -> io::Result<()> {
        let shelf = usize::try_from(self.next_shelf).expect("few");
        self.shelves.load(&(shelf..shelf + 1))?.read(shelf, |read| self.sorted.push(read))?;
        self.sorted.sort_unstable_by_key(|read| std::cmp::Reverse((read.index, read.op)));
        self.next_shelf += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::ReadAnswer;

    #[test]
    fn reads_of_a_long_log_are_loaded_in_small_parts() {
        const LAST_INDEX: u64 = 10_000_000;
        const READS: u64 = 10_000;
        let folder = tempfile::tempdir().unwrap();
        let scratch = Scratch::create(folder.path().join("judging")).unwrap();
        let mut shelves = IndexBuckets::create(&scratch, LAST_INDEX).unwrap();
        let step = LAST_INDEX / READS;
        for index in (0..=READS).rev().map(|nth| nth * step) {
            let read = Read { read_index: Some(index), ledger_time_ms: 0, answer: ReadAnswer::Absent };
            shelves.put_at(&ReadAt { index, op: 1, request: Request::GetPolicy, read });
        }
        let mut reads = shelves.finish().unwrap();
        let (mut expected, mut held_max) = (0, 0);
        while let Some(read) = reads.next_below(LAST_INDEX).unwrap() {
            assert_eq!(read.index, expected);
            expected += step;
            held_max = held_max.max(reads.sorted.len());
        }
        assert_eq!(expected, LAST_INDEX, "in the order of the log, but for the last");
        assert!(held_max < 2 * (READS / BUCKETS) as usize, "{held_max} at once");
        assert_eq!(reads.next_of_all().unwrap().map(|read| read.index), Some(LAST_INDEX));
    }
}
