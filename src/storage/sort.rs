//! Stable external sort of byte strings, in unnamed temporary files.

use std::borrow::Cow;
use std::fs::File;
use std::iter::{from_fn, once};
use std::path::Path;

use grenad::{ChunkCreator, MergeFunction, SorterBuilder};
use stampede_domain::ledger::Rows;

use crate::files::io;
use crate::{StorageError, limits};

const SORT: &str = "sort records";

/// Takes a sort key and its value. No key may be a prefix of a longer one.
pub(super) type Insert<'a> = &'a mut dyn FnMut(Vec<u8>, &[u8]) -> Result<(), StorageError>;

/// Returns what `fill` inserts, in key order. `decode` is given each key and value.
pub(super) fn sorted<'a, T: 'a>(
    dir: &'a Path,
    fill: impl FnOnce(Insert<'_>) -> Result<(), StorageError>,
    mut decode: impl FnMut(&[u8], &[u8]) -> Result<T, StorageError> + 'a,
) -> Rows<'a, T, StorageError> {
    let mut builder = SorterBuilder::new(NoEqualKeys);
    builder
        .dump_threshold(limits::VERIFY_SORT_BYTES)
        .allow_realloc(false)
        .max_nb_chunks(limits::VERIFY_SORT_RUNS_MAX);
    let mut sorter = builder.chunk_creator(FilesIn(dir)).build();
    let mut inserted = 0_u64;
    let filled = fill(&mut |mut key, value| {
        // Append a counter to make each key unique. The sorter would merge equal keys, but the
        // invariants must see duplicates.
        key.extend(inserted.to_be_bytes());
        inserted += 1;
        sorter.insert(key, value).map_err(io(SORT))
    });
    match filled.and_then(|()| sorter.into_stream_merger_iter().map_err(io(SORT))) {
        Err(error) => Box::new(once(Err(error))),
        Ok(mut merged) => Box::new(from_fn(move || {
            let row = merged.next().map_err(io(SORT)).transpose()?;
            Some(row.and_then(|(key, value)| decode(&key[..key.len() - size_of::<u64>()], value)))
        })),
    }
}

struct FilesIn<'a>(&'a Path);

impl ChunkCreator for FilesIn<'_> {
    type Chunk = File;
    type Error = std::io::Error;

    fn create(&self) -> std::io::Result<File> {
        tempfile::tempfile_in(self.0)
    }
}

struct NoEqualKeys;

impl MergeFunction for NoEqualKeys {
    type Error = &'static str;

    fn merge<'a>(
        &self,
        _key: &[u8],
        values: &[Cow<'a, [u8]>],
    ) -> Result<Cow<'a, [u8]>, Self::Error> {
        if let [only] = values { Ok(only.clone()) } else { Err("two rows have the same key") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_keys_keep_their_order_across_runs_on_disk() {
        let dir = tempfile::tempdir().unwrap();
        let mut rows: Vec<(u8, u8)> = (0..100).map(|value| (value % 7, value)).collect();
        let size = limits::VERIFY_SORT_BYTES / 64;
        let fill = |insert: Insert<'_>| {
            rows.iter().try_for_each(|(key, value)| insert(vec![*key], &vec![*value; size]))
        };
        let found: Result<Vec<_>, _> =
            sorted(dir.path(), fill, |key, value| Ok((key[0], value[0]))).collect();
        rows.sort_unstable();
        assert_eq!(found, Ok(rows));
        assert_eq!(dir.path().read_dir().unwrap().count(), 0);
    }

    #[test]
    fn unwritable_folder_is_an_error_and_not_an_empty_table() {
        let missing = tempfile::tempdir().unwrap().path().to_owned();
        let mut rows = sorted(&missing, |insert| insert(vec![1], &[]), |_, _| Ok(()));
        assert!(matches!(rows.next(), Some(Err(StorageError::Io { .. }))));
    }
}
