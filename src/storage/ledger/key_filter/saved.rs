//! File with a saved key filter, in the directory of its database.
//!
//! It has the tags of two states of the ledger, the filter's words, and a checksum of those. The
//! file is only a cache, so it is not synced, and any doubt about it leads to a scan.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use blake3::{Hash, Hasher, OUT_LEN};

use super::{TABLES, bloom_filter};
use crate::StorageError;
use crate::files::{remove_file, sync_dir};

pub(super) const FILE: &str = "KEYS";
const TAGS_BYTES: usize = 2 * OUT_LEN;
const WRITE_BYTES: usize = 64 * 1024;

/// Identifies a state, together with this program's choice of tables and bits. It takes the latter
/// from a small filter, so that it also notices a change in the library.
fn tag(state: &[u8]) -> Hash {
    let sample = bloom_filter(vec![0; 64]);
    for table in TABLES {
        sample.insert(&[table as u8][..]);
    }

    let mut hasher = Hasher::new();
    for word in sample.iter() {
        hasher.update(&word.to_le_bytes());
    }
    hasher.update(state).finalize()
}

/// Saves a filter that has all keys of both `states`.
pub(super) fn write(
    dir: &Path,
    states: [&[u8]; 2],
    words: impl Iterator<Item = u64>,
) -> io::Result<()> {
    let partial = dir.join(format!("{FILE}.tmp"));
    let written = write_content(&partial, states, words);
    let renamed = written.and_then(|()| fs::rename(&partial, dir.join(FILE)));

    if renamed.is_err() {
        let _may_not_exist = fs::remove_file(&partial);
    }
    renamed
}

fn write_content(
    path: &Path,
    states: [&[u8]; 2],
    words: impl Iterator<Item = u64>,
) -> io::Result<()> {
    let mut file = File::create(path)?;
    let mut checksum = Hasher::new();
    let mut piece = states.map(|state| *tag(state).as_bytes()).concat();

    for word in words {
        piece.extend_from_slice(&word.to_le_bytes());
        if piece.len() >= WRITE_BYTES {
            checksum.update(&piece);
            file.write_all(&piece)?;
            piece.clear();
        }
    }

    checksum.update(&piece);
    piece.extend_from_slice(checksum.finalize().as_bytes());
    file.write_all(&piece)
}

/// Returns the words of the saved filter, if it is intact, has this size, and fits `state`.
pub(super) fn read(dir: &Path, state: &[u8], word_count: usize) -> Option<Vec<u64>> {
    let bytes = fs::read(dir.join(FILE)).ok()?;
    let (content, checksum) = bytes.split_last_chunk::<OUT_LEN>()?;
    let (tags, words) = content.split_at_checked(TAGS_BYTES)?;

    let is_intact = blake3::hash(content) == *checksum;
    let has_size = words.len() == word_count * size_of::<u64>();
    let fits_state = tags.as_chunks::<OUT_LEN>().0.contains(tag(state).as_bytes());

    let words = words.as_chunks().0.iter().copied().map(u64::from_le_bytes);
    (is_intact && has_size && fits_state).then(|| words.collect())
}

pub(super) fn remove(dir: &Path) -> Result<(), StorageError> {
    remove_file(&dir.join(FILE))?;
    sync_dir(dir)
}
