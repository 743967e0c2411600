//! Reader of RocksDB's write-ahead log (WAL) files, for the checks that precede recovery.
//!
//! RocksDB's own reader is not exposed. It also skips a zeroed header, and the rest of its block,
//! without an error, and does not say where it found damage.
//!
//! The format is that of RocksDB's `db/log_format.h`, without compression or recycling. A file is a
//! sequence of 32 KiB blocks, and each write batch is stored as one or more fragments, none of
//! which crosses a block boundary:
//!
//! ```text
//! checksum(4) length(2) type(1) payload(length)
//! ```

use std::borrow::Cow;
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};

use super::StorageError;
use super::files::{exists, io, list_dir};

const BLOCK_BYTES: usize = 32 * 1024;
const HEADER_BYTES: usize = 7;

// The types of fragment: a whole batch, or a part of one.
const FULL: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;

/// Returns the WAL files of a database, oldest first. A database that does not exist has none.
pub(super) fn files(database: &Path) -> Result<Vec<PathBuf>, StorageError> {
    if !exists(database)? {
        return Ok(Vec::new());
    }
    let numbered =
        |name: String| Some((name.strip_suffix(".log")?.parse::<u64>().ok()?, database.join(name)));
    let mut files: Vec<_> = list_dir(database)?.into_iter().filter_map(numbered).collect();
    files.sort_unstable();
    Ok(files.into_iter().map(|(_, path)| path).collect())
}

/// Reads a whole file, which is about as large as one memtable.
pub(super) fn read(file: &Path) -> Result<Vec<u8>, StorageError> {
    fs::read(file)
        .map_err(|error| io("read a write-ahead log")(format!("{}: {error}", file.display())))
}

/// Durably shortens a file to `length` bytes.
pub(super) fn truncate(file: &Path, length: usize) -> Result<(), StorageError> {
    let shorten = || {
        let file = OpenOptions::new().write(true).open(file)?;
        file.set_len(length as u64)?;
        file.sync_all()
    };
    shorten()
        .map_err(|error| io("truncate a write-ahead log")(format!("{}: {error}", file.display())))
}

/// The bytes that follow the intact batches at the start of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tail {
    Empty,
    /// The beginning of a batch: the file ends before the batch does.
    Short,
    /// Only zeros: the file's new size reached the disk, and none of the new data did.
    Zeros,
    /// A damaged batch, with no sign of a later one.
    DamagedLast,
    /// A damaged batch, and at least one more.
    DamagedEarlier,
}

/// Iterates over the batches of a file, up to the first that is not intact.
pub(super) struct Batches<'a> {
    file: &'a [u8],
    /// The offset after the last batch returned.
    end: usize,
    /// The offset of the last fragment examined.
    fragment: usize,
}

impl<'a> Batches<'a> {
    pub(super) fn new(file: &'a [u8]) -> Self {
        Self { file, end: 0, fragment: 0 }
    }

    /// The offset after the last batch returned.
    pub(super) fn end(&self) -> usize {
        self.end
    }

    /// Skips the remaining intact batches. Returns the offset at which they end, and what follows.
    pub(super) fn into_tail(mut self) -> (usize, Tail) {
        self.by_ref().for_each(drop);
        let tail = match &self.file[self.end..] {
            [] => Tail::Empty,
            rest if rest.iter().all(|byte| *byte == 0) => Tail::Zeros,
            _ => classify(self.file, self.fragment),
        };
        (self.end, tail)
    }
}

impl<'a> Iterator for Batches<'a> {
    type Item = Cow<'a, [u8]>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut parts: Option<Vec<u8>> = None;
        let mut at = self.end;
        loop {
            // If the rest of the block is too short for a header, it is padding, so skip to the
            // next block.
            self.fragment = if block_end(at) - at < HEADER_BYTES { block_end(at) } else { at };
            let header = Header::at(self.file, self.fragment)?;
            let payload = header.verified_payload(self.file)?;
            at = header.end;
            match (header.kind, &mut parts) {
                (FULL, None) => {
                    self.end = at;
                    return Some(Cow::Borrowed(payload));
                }
                (FIRST, None) => parts = Some(payload.to_vec()),
                (MIDDLE, Some(batch)) => batch.extend_from_slice(payload),
                (LAST, Some(batch)) => {
                    batch.extend_from_slice(payload);
                    self.end = at;
                    return parts.map(Cow::Owned);
                }
                _ => return None,
            }
        }
    }
}

/// Classifies the tail of a file whose first unusable fragment is at `bad`.
fn classify(file: &[u8], bad: usize) -> Tail {
    let Some(header) = Header::at(file, bad) else { return Tail::Short };
    // The damage may have destroyed a length, so a later batch can start at any offset.
    let starts_batch = |header: Header| {
        matches!(header.kind, FULL | FIRST) && header.verified_payload(file).is_some()
    };
    if (bad..file.len()).filter_map(|at| Header::at(file, at)).any(starts_batch) {
        return Tail::DamagedEarlier;
    }
    // If the checksum matches the rest of the file, the fragment is complete and only its length
    // field is damaged.
    if (Header { end: file.len(), ..header }).verified_payload(file).is_some() {
        return Tail::DamagedLast;
    }
    if header.end > file.len() && header.is_plausible() {
        return Tail::Short;
    }
    // Each later fragment of a batch starts at a block boundary. Any bytes after the batch's last
    // fragment belong to another batch.
    let fragments = std::iter::once(bad).chain((block_end(bad)..file.len()).step_by(BLOCK_BYTES));
    // Ignore a header whose checksum is zero. It may begin in a page that never reached the disk,
    // so its length cannot be trusted.
    let ends_early = |header: Header| {
        matches!(header.kind, FULL | LAST) && header.checksum != 0 && header.end < file.len()
    };
    if fragments.filter_map(|at| Header::at(file, at)).any(ends_early) {
        Tail::DamagedEarlier
    } else {
        Tail::DamagedLast
    }
}

fn block_end(at: usize) -> usize {
    (at / BLOCK_BYTES + 1) * BLOCK_BYTES
}

/// A fragment's header as it is stored, which may be damaged.
#[derive(Clone, Copy)]
struct Header {
    checksum: u32,
    kind: u8,
    /// The offsets of the header and of the end of its payload.
    start: usize,
    end: usize,
}

impl Header {
    /// Returns `None` if the file ends before the header does.
    fn at(file: &[u8], start: usize) -> Option<Self> {
        let [c0, c1, c2, c3, low, high, kind] =
            *file.get(start..)?.first_chunk::<HEADER_BYTES>()?;
        let end = start + HEADER_BYTES + usize::from(u16::from_le_bytes([low, high]));
        Some(Self { checksum: u32::from_le_bytes([c0, c1, c2, c3]), kind, start, end })
    }

    fn is_plausible(self) -> bool {
        (FULL..=LAST).contains(&self.kind) && self.end <= block_end(self.start)
    }

    fn verified_payload(self, file: &[u8]) -> Option<&[u8]> {
        /// RocksDB rotates a checksum and adds this constant before it stores the checksum
        /// (`util/crc32c.h`).
        const MASK: u32 = 0xa282_ead8;
        let type_and_payload =
            file.get(self.start + HEADER_BYTES - 1..self.end).filter(|_| self.is_plausible())?;
        let checksum = crc32c::crc32c(type_and_payload).rotate_right(15).wrapping_add(MASK);
        (checksum == self.checksum).then(|| &type_and_payload[1..])
    }
}
