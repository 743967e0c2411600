//! Successful reads, sorted by read index, so that the model can be queried at that index.

use std::io;

use stampede_chaos_history::coded::{Coded, Decoded, coded_struct};
use stampede_chaos_history::{EventSeen, Place, Query, Read, ReadAnswer, Report, Request};
use stampede_chaos_proto::admin::GetBooksResponse;
use stampede_chaos_proto::v1::PresentState;

use super::call::Op;
use super::spill::{Scratch, Sorted, Sorter};

/// The log is divided into this many ranges, one per bucket. The last bucket also holds the reads
/// beyond the log's end.
const BUCKETS: u64 = 192;
/// The fewest log indexes per bucket. Narrower buckets would be nearly empty.
const WIDTH_MIN: u64 = 4_096;

/// Placeholder index for a read that reports none, and whose response must still be true at the end
/// of the log.
pub(crate) const AT_THE_END: u64 = u64::MAX;

/// A read with its read index.
#[derive(Debug)]
pub(crate) struct ReadAt {
    pub index: u64,
    pub op: u64,
    pub request: Request,
    pub read: Read,
}

coded_struct! {
    ReadAt { index, op, request, read }
}

/// A response of the event feed, which has no read index.
pub(crate) struct FeedPage {
    pub(crate) op: u64,
    pub(crate) invoked_ns: u64,
    pub(crate) start_time_ms: i64,
    pub(crate) events: Vec<EventSeen>,
    pub(crate) has_more: bool,
}

/// Sorter of reads into buckets by read index.
pub(crate) struct IndexBuckets {
    sorter: Sorter<ReadAt>,
    /// Log indexes per bucket.
    width: u64,
    /// The first bucket also holds the reads below this index.
    first_index: u64,
    /// The present states in responses, each with the position of its write's first execution. Only
    /// repeated writes have one, so the list fits in memory.
    pub(super) present_states: Vec<(Place, PresentState)>,
    feed_pages: Vec<FeedPage>,
}

impl IndexBuckets {
    /// Divides the log's indexes evenly among the buckets. Only one bucket is loaded at a time.
    ///
    /// # Errors
    /// The file cannot be created.
    pub(crate) fn create(scratch: &Scratch, first_index: u64, last_index: u64) -> io::Result<Self> {
        let buckets = usize::try_from(BUCKETS).expect("few");
        let width = (last_index.saturating_sub(first_index) / BUCKETS + 1).max(WIDTH_MIN);
        Ok(Self {
            sorter: Sorter::create(scratch, buckets)?,
            width,
            first_index,
            present_states: Vec::new(),
            feed_pages: Vec::new(),
        })
    }

    pub(super) fn put(&mut self, op: &Op, read: &Read) {
        if let (Request::Query(query), ReadAnswer::Report(report)) =
            (&op.invoke.request, &read.answer)
            && let (&Query::ListEvents { start_time_ms, .. }, Report::Events { events, has_more }) =
                (&**query, &**report)
        {
            self.feed_pages.push(FeedPage {
                op: op.id(),
                invoked_ns: op.invoke.at_ns,
                start_time_ms,
                events: events.clone(),
                has_more: *has_more,
            });
        }
        let is_final = matches!(
            &op.invoke.request,
            Request::Query(query) if matches!(**query, Query::CheckStamp { .. })
        );
        let Some(index) = read.read_index.or(is_final.then_some(AT_THE_END)) else { return };
        self.put_at(&ReadAt {
            index,
            op: op.id(),
            request: op.invoke.request.clone(),
            read: read.clone(),
        });
    }

    fn put_at(&mut self, read: &ReadAt) {
        let bucket = usize::try_from(
            (read.index.saturating_sub(self.first_index) / self.width).min(BUCKETS - 1),
        )
        .expect("few");
        self.sorter.put(bucket, read);
    }

    /// # Errors
    /// The file cannot be written.
    pub(crate) fn finish(self) -> io::Result<Reads> {
        Ok(Reads {
            buckets: self.sorter.finish()?,
            width: self.width,
            first_index: self.first_index,
            next_bucket: 0,
            sorted: Vec::new(),
            present_states: self.present_states,
            feed_pages: self.feed_pages,
            books: Vec::new(),
        })
    }
}

/// Yields the reads, lowest index first.
pub struct Reads {
    buckets: Sorted<ReadAt>,
    width: u64,
    first_index: u64,
    next_bucket: u64,
    /// The rest of the current bucket, highest index first.
    sorted: Vec<ReadAt>,
    pub(crate) present_states: Vec<(Place, PresentState)>,
    pub(crate) feed_pages: Vec<FeedPage>,
    /// The final reports of the books, each with its node.
    pub(crate) books: Vec<(u16, GetBooksResponse)>,
}

impl Reads {
    /// The next read, if its index is below `index`.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(crate) fn next_below(&mut self, index: u64) -> io::Result<Option<ReadAt>> {
        let last_bucket = index.saturating_sub(self.first_index + 1) / self.width;
        while self.sorted.is_empty()
            && self.next_bucket < BUCKETS
            && self.next_bucket <= last_bucket
        {
            self.open_next()?;
        }
        Ok(self.sorted.pop_if(|read| read.index < index))
    }

    /// The next read, whatever its index.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(crate) fn next_of_all(&mut self) -> io::Result<Option<ReadAt>> {
        while self.sorted.is_empty() && self.next_bucket < BUCKETS {
            self.open_next()?;
        }
        Ok(self.sorted.pop())
    }

    fn open_next(&mut self) -> io::Result<()> {
        let bucket = usize::try_from(self.next_bucket).expect("few");
        self.buckets.load(&(bucket..bucket + 1))?.read(bucket, |read| self.sorted.push(read))?;
        self.sorted.sort_unstable_by_key(|read| std::cmp::Reverse((read.index, read.op)));
        self.next_bucket += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::ReadAnswer;

    use super::*;

    #[test]
    fn reads_of_a_long_log_are_loaded_in_small_parts() {
        const LAST_INDEX: u64 = 10_000_000;
        const READS: u64 = 10_000;
        let folder = tempfile::tempdir().unwrap();
        let scratch = Scratch::create(folder.path().join("scratch")).unwrap();
        let mut buckets = IndexBuckets::create(&scratch, 0, LAST_INDEX).unwrap();
        let step = LAST_INDEX / READS;
        for index in (0..=READS).rev().map(|nth| nth * step) {
            let read =
                Read { read_index: Some(index), ledger_time_ms: 0, answer: ReadAnswer::Absent };
            buckets.put_at(&ReadAt { index, op: 1, request: Request::GetPolicy, read });
        }
        let mut reads = buckets.finish().unwrap();
        let mut expected = 0;
        let mut held_max = 0;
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
