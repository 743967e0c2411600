//! Sparse index from log positions to byte offsets, interpolated between sampled entries.

use std::collections::VecDeque;
use std::ops::Range;

use crate::limits;

/// The offset at which an entry starts. Only differences between offsets have a meaning.
#[derive(Clone, Copy)]
struct EntryOffset {
    index: u64,
    offset: u64,
}

/// The approximate sizes of the log's entries. Entries outside the known range count as empty.
pub(crate) struct LogSizes {
    /// Sampled entries in ascending order. All of them come before `end`.
    samples: VecDeque<EntryOffset>,
    end: EntryOffset,
}

impl LogSizes {
    pub(crate) fn starting_at(index: u64) -> Self {
        // Offsets start in the middle of their range, so that `prepend` can subtract from them.
        Self { samples: VecDeque::new(), end: EntryOffset { index, offset: u64::MAX / 2 } }
    }

    fn sample(&self, at: usize) -> EntryOffset {
        self.samples.get(at).copied().unwrap_or(self.end)
    }

    /// The first entry whose size is known.
    pub(crate) fn known_from(&self) -> u64 {
        self.sample(0).index
    }

    /// Extends the known range back to `index`, with entries of `entry_bytes` each.
    pub(crate) fn prepend(&mut self, index: u64, entry_bytes: u64) {
        let first = self.sample(0);
        if index < first.index {
            self.samples.push_front(EntryOffset {
                index,
                offset: first.offset - (first.index - index) * entry_bytes,
            });
        }
    }

    pub(crate) fn append(&mut self, entry_bytes: u64) {
        if self.samples.back().is_none_or(|last| {
            self.end.offset + entry_bytes - last.offset > limits::LOG_SIZE_MARK_BYTES
        }) {
            self.samples.push_back(self.end);
        }
        self.end = EntryOffset { index: self.end.index + 1, offset: self.end.offset + entry_bytes };
    }

    pub(crate) fn truncate_from(&mut self, index: u64) {
        self.end = EntryOffset { index, offset: self.offset(index) };
        self.samples.truncate(self.samples.partition_point(|sample| sample.index < index));
    }

    pub(crate) fn purge_before(&mut self, index: u64) {
        while !self.samples.is_empty() && self.sample(1).index <= index {
            self.samples.pop_front();
        }
        self.end.index = self.end.index.max(index);
    }

    pub(crate) fn bytes(&self, entries: Range<u64>) -> u64 {
        self.offset(entries.end).saturating_sub(self.offset(entries.start))
    }

    /// Returns the index that lies `bytes` bytes of log before index `end`, or 0 if the known log
    /// is shorter than that.
    pub(crate) fn index_before(&self, end: u64, bytes: u64) -> u64 {
        if bytes == 0 {
            return end;
        }
        self.interpolate(self.offset(end).saturating_sub(bytes), |sample| {
            (sample.offset, sample.index)
        })
        .unwrap_or(0)
    }

    fn offset(&self, index: u64) -> u64 {
        self.interpolate(index, |sample| (sample.index, sample.offset))
            .unwrap_or(self.sample(0).offset)
    }

    /// Interpolates linearly between the two samples around `x`. `point` maps a sample to its (x,
    /// y) pair. Returns `None` if `x` lies before the first sample.
    fn interpolate(&self, x: u64, point: fn(EntryOffset) -> (u64, u64)) -> Option<u64> {
        let after = self.samples.partition_point(|sample| point(*sample).0 <= x);
        let (x0, y0) = point(self.sample(after.checked_sub(1)?));
        let (x1, y1) = point(self.sample(after));
        Some(if x >= x1 { y1 } else { y0 + (x - x0).saturating_mul(y1 - y0) / (x1 - x0) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a log whose entries 100 to 1,099 have 100 bytes each. The next ten entries have
    /// 100,000 bytes each.
    fn mixed() -> LogSizes {
        let mut sizes = LogSizes::starting_at(100);
        [100; 1_000].into_iter().chain([100_000; 10]).for_each(|bytes| sizes.append(bytes));
        sizes
    }

    #[test]
    fn converts_between_entries_and_bytes() {
        let sizes = mixed();
        assert_eq!(
            [0..u64::MAX, 200..900, 1_099..1_101].map(|range| sizes.bytes(range)),
            [1_100_000, 70_000, 100_100]
        );
        assert_eq!(
            [0, 1, 1_000_500, 2_000_000].map(|bytes| sizes.index_before(1_110, bytes)),
            [1_110, 1_109, 1_095, 0]
        );
    }

    #[test]
    fn follows_truncations_and_purges_beyond_the_known_range() {
        let mut sizes = mixed();
        sizes.purge_before(900);
        sizes.truncate_from(1_000);
        assert_eq!(sizes.bytes(900..u64::MAX), 10_000);
        sizes.purge_before(5_000);
        sizes.append(7);
        assert_eq!((sizes.known_from(), sizes.bytes(0..u64::MAX)), (5_000, 7));

        let mut sizes = mixed();
        sizes.truncate_from(50);
        sizes.prepend(60, 1_000);
        sizes.prepend(40, 3);
        assert_eq!((sizes.known_from(), sizes.bytes(0..u64::MAX)), (40, 30));
    }
}
