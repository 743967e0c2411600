//! Damage to the end of a stopped node's write-ahead log: a lost tail, or a torn last write.
//!
//! The format is that of RocksDB's `db/log_format.h`. A file is a sequence of blocks, and a write
//! batch is stored as fragments, none of which crosses a block boundary:
//!
//! ```text
//! checksum(4) length(2) type(1) payload(length)
//! ```

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

pub(crate) const BLOCK_BYTES: usize = 32 << 10;
pub(crate) const HEADER_BYTES: usize = 7;
/// The unit that a disk writes or loses.
const PAGE_BYTES: usize = 4 << 10;
/// The largest torn write, which spans two or three blocks.
const TORN_BYTES_MAX: usize = 10 * PAGE_BYTES;

// The types of fragment: a whole batch, or a part of one.
const FULL: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;

/// The newest write-ahead log of a database.
pub fn newest(database: &Path) -> anyhow::Result<PathBuf> {
    let files = fs::read_dir(database)?.flatten().map(|entry| entry.path());
    let logs = files.filter(|path| path.extension().is_some_and(|kind| kind == "log"));
    logs.max().with_context(|| format!("{} has no write-ahead log", database.display()))
}

/// The end of a write-ahead log at one moment. The database may be open.
pub struct JournalEnd {
    file: PathBuf,
    offset: usize,
}

impl JournalEnd {
    pub fn read(database: &Path) -> anyhow::Result<Self> {
        let file = newest(database)?;
        let offset = usize::try_from(fs::metadata(&file)?.len())?;
        Ok(Self { file, offset })
    }

    /// Whether the file is still the database's newest write-ahead log. If it is not, cutting its
    /// tail would not remove all later writes.
    pub fn is_in_newest(&self, database: &Path) -> anyhow::Result<bool> {
        Ok(newest(database)? == self.file)
    }

    /// Destroys every batch that was written after this end was read. `choice` decides whether the
    /// tail is zeroed, cut in the middle of a batch, or removed.
    pub fn lose_later_writes(&self, choice: u32) -> anyhow::Result<()> {
        let journal = fs::read(&self.file)?;
        let ends = batch_ends(&journal);
        let kept = ends.partition_point(|end| *end <= self.offset);
        ensure!(
            kept < ends.len(),
            "{} has no write after offset {}",
            self.file.display(),
            self.offset
        );
        let from = kept.checked_sub(1).map_or(0, |last| ends[last]);
        let mut rng = ChaCha8Rng::seed_from_u64(choice.into());
        // Draw the kind of damage from `rng`. `choice % 3` would tie the damage to the target node,
        // which is also selected by a remainder of `choice`.
        let tail = match rng.random_range(0..3) {
            0 => vec![0; journal.len() - from],
            1 => journal[from..rng.random_range(fragment_start(from) + 1..ends[kept])].to_vec(),
            _ => Vec::new(),
        };
        replace_tail(&self.file, from, &tail)
    }
}

/// Appends a batch as a power cut leaves it: one of its pages did not reach the disk. `choice`
/// decides the size of the batch and which page is lost. Earlier batches are unchanged, even if
/// they share that page.
pub fn tear_page(database: &Path, choice: u32) -> anyhow::Result<()> {
    let file = newest(database)?;
    let journal = fs::read(&file)?;
    let end = batch_ends(&journal).last().copied().unwrap_or(0);
    let mut rng = ChaCha8Rng::seed_from_u64(choice.into());
    let batch = write_batch(next_sequence(&journal), rng.random_range(PAGE_BYTES..=TORN_BYTES_MAX));
    let mut tail = fragments(end, &batch);
    let first = fragment_start(end) / PAGE_BYTES;
    let last = (end + tail.len() - 1) / PAGE_BYTES;
    // The first and the last page are chosen more often, because they hold the headers that say
    // where the batch starts and ends.
    let candidates = [first, last, rng.random_range(first..=last)];
    let page = candidates[rng.random_range(0..3)];
    let lost_from = (page * PAGE_BYTES).saturating_sub(end);
    let lost_to = ((page + 1) * PAGE_BYTES - end).min(tail.len());
    tail[lost_from..lost_to].fill(0);
    replace_tail(&file, end, &tail)
}

fn replace_tail(path: &Path, from: usize, tail: &[u8]) -> anyhow::Result<()> {
    let replace = || {
        let file = File::options().write(true).open(path)?;
        file.set_len(from as u64)?;
        file.write_all_at(tail, from as u64)?;
        file.sync_all()
    };
    replace().with_context(|| format!("damaging {}", path.display()))
}

/// The offset at which a fragment after `offset` starts. If no header fits into the rest of the
/// block, that rest is padding.
const fn fragment_start(offset: usize) -> usize {
    let left = BLOCK_BYTES - offset % BLOCK_BYTES;
    if left < HEADER_BYTES { offset + left } else { offset }
}

/// RocksDB stores a checksum rotated, and with a constant added (`util/crc32c.h`).
fn checksum(kind: u8, payload: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(&[kind]), payload)
        .rotate_right(15)
        .wrapping_add(0xa282_ead8)
        .to_le_bytes()
}

/// Yields each batch with the offset of its end. Stops at the first batch that is not intact.
fn batches(journal: &[u8]) -> impl Iterator<Item = (Vec<u8>, usize)> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let mut batch = Vec::new();
        loop {
            let start = fragment_start(end);
            let [sum @ .., low, high, kind] =
                *journal.get(start..)?.first_chunk::<HEADER_BYTES>()?;
            end = start + HEADER_BYTES + usize::from(u16::from_le_bytes([low, high]));
            batch.extend(
                journal
                    .get(start + HEADER_BYTES..end)
                    .filter(|payload| checksum(kind, payload) == sum)?,
            );
            if matches!(kind, FULL | LAST) {
                return Some((batch, end));
            }
        }
    })
}

fn batch_ends(journal: &[u8]) -> Vec<usize> {
    batches(journal).map(|(_, end)| end).collect()
}

/// A batch starts with its sequence number and the number of its records (`db/write_batch.cc`).
fn next_sequence(journal: &[u8]) -> u64 {
    let after = |(batch, _): (Vec<u8>, usize)| {
        let (sequence, rest) = batch.split_first_chunk()?;
        Some(u64::from_le_bytes(*sequence) + u64::from(u32::from_le_bytes(*rest.first_chunk()?)))
    };
    batches(journal).last().and_then(after).unwrap_or(1)
}

/// Builds a batch of at least `bytes` bytes. Each of its records has "torn" as key and value.
fn write_batch(sequence: u64, bytes: usize) -> Vec<u8> {
    const PUT: &[u8] = b"\x01\x04torn\x04torn";
    let count = bytes.div_ceil(PUT.len());
    let header = [&sequence.to_le_bytes()[..], &(count as u64).to_le_bytes()[..4]].concat();
    [header, PUT.repeat(count)].concat()
}

/// The bytes that store `batch` at this offset of a file.
fn fragments(offset: usize, batch: &[u8]) -> Vec<u8> {
    let mut stored = Vec::new();
    let mut rest = batch;
    let mut is_first = true;
    while !rest.is_empty() {
        let start = fragment_start(offset + stored.len());
        stored.resize(start - offset, 0);
        let room = BLOCK_BYTES - start % BLOCK_BYTES - HEADER_BYTES;
        let (payload, behind) = rest.split_at(room.min(rest.len()));
        let kind = match (is_first, behind.is_empty()) {
            (true, true) => FULL,
            (true, false) => FIRST,
            (false, false) => MIDDLE,
            (false, true) => LAST,
        };
        stored.extend(
            [&checksum(kind, payload), &payload.len().to_le_bytes()[..2], &[kind], payload]
                .concat(),
        );
        rest = behind;
        is_first = false;
    }
    stored
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn journal(sizes: &[usize]) -> Vec<u8> {
        sizes.iter().fold(Vec::new(), |journal, bytes| {
            let stored = fragments(journal.len(), &write_batch(next_sequence(&journal), *bytes));
            [journal, stored].concat()
        })
    }

    /// Returns the newest file of a database after `damage`.
    fn damaged(journal: &[u8], damage: impl FnOnce(&Path)) -> Vec<u8> {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("000004.log"), b"older").unwrap();
        fs::write(folder.path().join("000010.log"), journal).unwrap();
        damage(folder.path());
        fs::read(folder.path().join("000010.log")).unwrap()
    }

    #[test]
    fn batch_is_read_back_from_any_block_offset() {
        let batch = write_batch(7, 2 * BLOCK_BYTES);
        for left in [0, 3, 7, 8, 500] {
            let filler = fragments(0, &vec![1; BLOCK_BYTES - HEADER_BYTES - left]);
            let journal = [filler.clone(), fragments(filler.len(), &batch)].concat();
            assert_eq!(batches(&journal).nth(1), Some((batch.clone(), journal.len())), "{left}");
        }
    }

    #[test]
    fn tail_is_zeroed_or_cut_inside_or_between_batches() {
        let whole = journal(&[100, 200, 300, 40_000]);
        let kept = journal(&[100, 200]);
        let shape = |choice| {
            // The end of the log was read in the middle of a write.
            let end = |database: &Path| JournalEnd {
                file: newest(database).unwrap(),
                offset: kept.len() + 9,
            };
            let left = damaged(&whole, |database| end(database).lose_later_writes(choice).unwrap());
            assert!(left.starts_with(&kept) && batch_ends(&left).len() == 2, "{choice}");
            (left.len() == kept.len(), left.len() == whole.len())
        };
        assert_eq!(
            (0..20).map(shape).collect::<BTreeSet<_>>(),
            [(false, false), (false, true), (true, false)].into()
        );
    }

    #[test]
    fn journal_without_later_writes_is_left_alone() {
        let whole = journal(&[100]);
        let left = damaged(&whole, |database| {
            assert!(JournalEnd::read(database).unwrap().lose_later_writes(1).is_err())
        });
        assert_eq!(left, whole);
    }

    #[test]
    fn first_last_or_inner_page_is_lost_and_no_earlier_byte() {
        let whole = journal(&[100, 30_000]);
        let lost_page = |choice| {
            let torn = damaged(&whole, |database| tear_page(database, choice).unwrap());
            assert!(torn.starts_with(&whole) && batch_ends(&torn).len() == 2, "{choice}");
            let (first, rest) = torn[whole.len()..].split_at(PAGE_BYTES - whole.len() % PAGE_BYTES);
            let are_zero: Vec<bool> = [first]
                .into_iter()
                .chain(rest.chunks(PAGE_BYTES))
                .map(|page| page.iter().all(|byte| *byte == 0))
                .collect();
            assert_eq!(are_zero.iter().filter(|is_zero| **is_zero).count(), 1, "{choice}");
            (are_zero[0], are_zero[are_zero.len() - 1])
        };
        assert_eq!(
            (0..30).map(lost_page).collect::<BTreeSet<_>>(),
            [(false, false), (false, true), (true, false)].into()
        );
    }
}
