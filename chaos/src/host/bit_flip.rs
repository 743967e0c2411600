//! Disk corruption: flips bits in one file of a stopped node, and flips them back to repair it.
//!
//! The bytes are chosen at random. Regions where corruption is indistinguishable from a power cut
//! are excluded:
//!
//! - the tail of a journal (a write-ahead log or a manifest), where a torn record looks like one
//!   that was never synced (see the node's Raft log store);
//! - a write-ahead log that is not synced, and so may end anywhere.
//!
//! The node must detect any other corruption when it reads it. A repair touches only the corrupted
//! bytes, so it keeps everything that the node wrote in the meantime.
//!
//! [`tear`] simulates what a power cut does leave at the end of a journal: a partial record.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rand::SeedableRng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::journal_tail::{self, BLOCK_BYTES, HEADER_BYTES};

/// Possible numbers of corrupted bytes, one bit in each. They are small so that the result still
/// looks like valid data.
const FLIP_COUNTS: [u64; 3] = [1, 2, 4];
/// Length of a journal's tail that is never corrupted: two blocks.
const TAIL_BYTES: u64 = 64 << 10;
/// A file with fewer eligible bytes is skipped.
const ELIGIBLE_BYTES_MIN: u64 = 1 << 10;
const FLIP_MASK: u8 = 0x01;

/// A set of bit flips in one file, planned or applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BitFlips {
    file: PathBuf,
    at: Vec<u64>,
}

impl BitFlips {
    /// Uses `choice` to pick bytes among the files of a database, including its write-ahead logs if
    /// they are synced. A file's chance is proportional to its size, because a ledger has many tiny
    /// files that hold little but metadata. Returns `None` if no file is large enough yet.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn draw(database: &Path, wal_is_synced: bool, choice: u32) -> io::Result<Option<Self>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(database)? {
            let entry = entry?;
            let name = entry.file_name().into_string().unwrap_or_default();
            let is_journal =
                name.starts_with("MANIFEST-") || (wal_is_synced && name.ends_with(".log"));
            if is_journal || name.ends_with(".sst") || name.ends_with(".blob") {
                let tail = if is_journal { TAIL_BYTES } else { 0 };
                files.push((name, entry.metadata()?.len().saturating_sub(tail)));
            }
        }
        // Directory order is arbitrary.
        files.sort();
        files.retain(|(_, bytes)| *bytes >= ELIGIBLE_BYTES_MIN);
        let mut rng = ChaCha8Rng::seed_from_u64(choice.into());
        Ok(files.choose_weighted(&mut rng, |(_, bytes)| *bytes).ok().map(|(name, bytes)| {
            let spots = FLIP_COUNTS[choice as usize % FLIP_COUNTS.len()];
            let step = bytes / spots;
            let at = (0..spots).map(|spot| spot * step + u64::from(choice) % step).collect();
            Self { file: database.join(name), at }
        }))
    }

    #[must_use]
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// Opens the file to corrupt. Keep the handle for the repair: the database may delete the file
    /// meanwhile, while a snapshot still has a hard link to it.
    pub fn open(&self) -> io::Result<File> {
        File::options().read(true).write(true).open(&self.file)
    }

    /// Flips the bits through a handle from [`Self::open`]. A second call restores them.
    pub fn turn_over(&self, file: &File) -> anyhow::Result<()> {
        let path = || self.file.display().to_string();
        for at in &self.at {
            let mut byte = [0];
            file.read_exact_at(&mut byte, *at).with_context(path)?;
            file.write_all_at(&[byte[0] ^ FLIP_MASK], *at).with_context(path)?;
        }
        file.sync_all().with_context(path)
    }
}

/// Appends a partial record, whose length depends on `choice`, to the newest write-ahead log of a
/// database. Existing bytes are unchanged.
///
/// # Errors
/// There is no write-ahead log, or it cannot be read or written.
pub fn tear(database: &Path, choice: u32) -> anyhow::Result<()> {
    let newest = journal_tail::newest(database)?;
    let journal = fs::read(&newest)?;
    let file = File::options().write(true).open(&newest)?;
    file.write_all_at(&torn_end(&journal, choice), journal.len() as u64)?;
    Ok(file.sync_all()?)
}

/// Returns the bytes to append; none if the journal is already torn.
fn torn_end(journal: &[u8], choice: u32) -> Vec<u8> {
    let block = &journal[journal.len() / BLOCK_BYTES * BLOCK_BYTES..];
    let mut records_end = 0;
    while let Some(header) = block.get(records_end..records_end + HEADER_BYTES) {
        records_end += HEADER_BYTES + usize::from(u16::from_le_bytes([header[4], header[5]]));
    }
    if records_end != block.len() {
        return Vec::new();
    }
    let left = BLOCK_BYTES - records_end;
    // If no header fits, pad the block.
    let (filler, bytes) = if left < HEADER_BYTES { (left, BLOCK_BYTES) } else { (0, left) };
    let [low, high, ..] = (bytes - HEADER_BYTES).to_le_bytes();
    let mut record = vec![0x5a; bytes];
    record[4..HEADER_BYTES].copy_from_slice(&[low, high, 1]);
    record.truncate(1 + choice as usize % (bytes - 1));
    [vec![0; filler], record].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(files: &[(&str, usize)]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        for (name, bytes) in files {
            fs::write(folder.path().join(name), vec![7; *bytes]).unwrap();
        }
        folder
    }

    #[test]
    fn journal_is_torn_once_at_any_block_offset() {
        for (left, choice) in [0, 3, 7, 8, 500]
            .into_iter()
            .flat_map(|left| [0, 6, 498, u32::MAX].map(|choice| (left, choice)))
        {
            let mut journal = vec![1; BLOCK_BYTES - left];
            journal[4..6].copy_from_slice(&(BLOCK_BYTES - left - HEADER_BYTES).to_le_bytes()[..2]);
            let end = torn_end(&journal, choice);
            assert!(
                !end.is_empty() && torn_end(&[journal, end].concat(), choice).is_empty(),
                "{left} {choice}"
            );
        }
    }

    #[test]
    fn repair_reaches_hard_link_of_deleted_file() {
        let folder = folder(&[("000012.sst", 50_000)]);
        let damage = BitFlips::draw(folder.path(), false, 1).unwrap().unwrap();
        let file = damage.open().unwrap();
        let link = folder.path().join("link");
        fs::hard_link(damage.file(), &link).unwrap();
        damage.turn_over(&file).unwrap();
        fs::remove_file(damage.file()).unwrap();
        damage.turn_over(&file).unwrap();
        assert!(fs::read(link).unwrap().iter().all(|byte| *byte == 7));
    }

    #[test]
    fn tables_and_blobs_are_chosen_by_size() {
        let folder = folder(&[("000011.sst", 2_000), ("000012.blob", 18_000), ("000013.log", 0)]);
        let draws =
            (0..1_000).map(|choice| BitFlips::draw(folder.path(), true, choice).unwrap().unwrap());
        let blobs = draws.filter(|damage| damage.file().ends_with("000012.blob")).count();
        assert!((850..950).contains(&blobs), "{blobs}");
    }

    #[test]
    fn tail_of_write_ahead_log_is_skipped() {
        let wal = usize::try_from(TAIL_BYTES + 2 * ELIGIBLE_BYTES_MIN).unwrap();
        let folder = folder(&[("000010.log", wal)]);
        for choice in 0..2_000 {
            let damage = BitFlips::draw(folder.path(), true, choice).unwrap().unwrap();
            assert!(damage.at.iter().all(|at| *at < 2 * ELIGIBLE_BYTES_MIN), "{damage:?}");
        }
    }

    #[test]
    fn unsynced_write_ahead_log_is_skipped() {
        let folder = folder(&[("000010.log", 300_000)]);
        assert!(BitFlips::draw(folder.path(), true, 5).unwrap().is_some());
        assert_eq!(BitFlips::draw(folder.path(), false, 5).unwrap(), None);
    }

    #[test]
    fn small_and_non_data_files_are_skipped() {
        let folder = folder(&[
            ("LOG", 90_000),
            ("CURRENT", 16),
            ("000003.sst", 100),
            ("000004.log", 60_000),
        ]);
        assert_eq!(BitFlips::draw(folder.path(), true, 3).unwrap(), None);
    }
}
