//! Merging of small table files. RocksDB compacts a file in the last level only if another file
//! overlaps it. Without merging, the number of files would grow with every flush.

use rocksdb::{BottommostLevelCompaction, CompactOptions, DB, LiveFile};

use crate::limits;

/// Merges one run of small adjacent files, if the database has more than `files_max` files. Blocks.
/// As with any compaction, a failure changes nothing and is reported to the next flush.
pub(in crate::ledger) fn merge_small_files(db: &DB, files_max: usize) {
    let Some(mut files) = db.live_files().ok().filter(|files| files.len() > files_max) else {
        return;
    };
    let last_level = files.iter().map(|file| file.level).max();
    files.retain(|file| Some(file.level) == last_level);
    files.sort_by(|one, other| one.start_key.cmp(&other.start_key));
    if let Some([first, .., last]) = longest_run(&files) {
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        db.compact_range_opt(first.start_key.as_ref(), last.end_key.as_ref(), &options);
    }
}

/// Returns the longest run of small adjacent files that can be merged: they must belong to one
/// table, and together fit into one file. A run qualifies only if it has many files, or if the
/// merged file would no longer be small. Otherwise the same data would be rewritten for each new
/// file.
fn longest_run(files: &[LiveFile]) -> Option<&[LiveFile]> {
    let is_small = |file: &LiveFile| (file.size as u64) < limits::LEDGER_TABLE_BYTES / 4;
    let table = |file: &LiveFile| file.start_key.as_ref().and_then(|key| key.first().copied());
    let runs =
        files.chunk_by(|one, next| is_small(one) && is_small(next) && table(one) == table(next));
    let worthwhile = runs.filter_map(|run| {
        let sums = run.iter().scan(0, |bytes, file| {
            *bytes += file.size as u64;
            Some(*bytes)
        });
        let (bytes, count) =
            sums.take_while(|bytes| *bytes <= limits::LEDGER_TABLE_BYTES).zip(1..).last()?;
        let is_worthwhile =
            count >= limits::LEDGER_MERGE_FILES_MIN || bytes >= limits::LEDGER_TABLE_BYTES / 2;
        is_worthwhile.then(|| &run[..count])
    });
    worthwhile.max_by_key(|run| run.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::buffer::WriteBuffer;
    use crate::ledger::flush::flush;
    use crate::ledger::generation::Generation;
    use crate::{MemoryBudget, keys};

    #[test]
    fn audit_files_skip_compaction_until_there_are_too_many() {
        let dir = tempfile::tempdir().unwrap();
        let db = Generation::open_current(dir.path(), MemoryBudget::default()).unwrap();
        let count = limits::LEDGER_MERGE_FILES_MIN;
        for index in 0..count as u64 {
            let buffer = WriteBuffer::default();
            buffer.put(&keys::audit(index), b"record");
            flush(&db, &buffer).unwrap();
        }
        let files = || {
            db.live_files()
                .unwrap()
                .iter()
                .map(|file| (file.level, file.num_entries))
                .collect::<Vec<_>>()
        };
        merge_small_files(&db, count);
        assert_eq!(files().iter().filter(|(level, _)| *level == 6).count(), count);
        merge_small_files(&db, count - 1);
        assert_eq!(files(), [(6, count as u64)]);
    }
}
