//! Damaged files that automatic repairs keep, in `repairs/<number>/`.
//!
//! The bytes that were cut from the log are kept for the last few repairs, and whole stores only
//! for the last one. The copies that `stampede repair log` makes belong to the operator, and are
//! never removed.

use std::fs;
use std::path::{Path, PathBuf};

use crate::data_dir::REPAIRS;
use crate::files::{
    create_dir_durably, exists, io, list_dir, read_file, remove_dir, replace_file, sync_dir,
};
use crate::identity_file::NODE;
use crate::log::integrity::INTEGRITY;
use crate::log::mark::MARK;
use crate::log::recovery::BadTail;
use crate::{DiskStats, StorageError, limits};

const STORES: [&str; 3] = ["log", "ledger", "snapshots"];

/// The folder of one repair.
pub(super) struct KeptFiles {
    data_dir: PathBuf,
    dir: PathBuf,
}

impl KeptFiles {
    pub(super) fn create(data_dir: &Path, number: u64) -> Result<Self, StorageError> {
        let kept = Self {
            data_dir: data_dir.to_owned(),
            dir: data_dir.join(REPAIRS).join(number.to_string()),
        };
        create_dir_durably(&kept.dir)?;
        for earlier in kept.earlier()?.iter().rev().skip(limits::REPAIRS_KEPT_MAX - 1) {
            remove_dir(earlier)?;
        }
        Ok(kept)
    }

    /// Whether the repair with this number has a folder. The folder is created first, so a repair
    /// without one has not changed the stores.
    pub(super) fn exist(data_dir: &Path, number: u64) -> Result<bool, StorageError> {
        exists(&data_dir.join(REPAIRS).join(number.to_string()))
    }

    /// The folders of other repairs, oldest first.
    fn earlier(&self) -> Result<Vec<PathBuf>, StorageError> {
        let parent = self.data_dir.join(REPAIRS);
        let mut numbers: Vec<u64> =
            list_dir(&parent)?.iter().filter_map(|name| name.parse().ok()).collect();
        numbers.sort_unstable();
        Ok(numbers
            .into_iter()
            .map(|number| parent.join(number.to_string()))
            .filter(|dir| *dir != self.dir)
            .collect())
    }

    pub(super) fn save_tail(&self, tail: &BadTail) -> Result<(), StorageError> {
        let name =
            format!("{}-{}.cut", tail.file.file_name().unwrap_or_default().display(), tail.offset);
        replace_file(&self.dir, &name, &tail.bytes, || ())
    }

    /// Moves the stores into the repair's folder. It also copies `INTEGRITY`, `MARK` and `NODE`, so
    /// that offline commands can read the folder. After a crash, the next call finishes the work.
    pub(super) fn move_stores(&self) -> Result<(), StorageError> {
        for earlier in self.earlier()? {
            STORES.iter().try_for_each(|store| remove_dir(&earlier.join(store)))?;
        }
        for name in [INTEGRITY, MARK, NODE] {
            if !exists(&self.dir.join(name))?
                && let Some(bytes) = read_file(&self.data_dir.join(name))?
            {
                replace_file(&self.dir, name, &bytes, || ())?;
            }
        }
        for store in STORES {
            let from = self.data_dir.join(store);
            let to = self.dir.join(store);
            if exists(&to)? {
                // An interrupted attempt has already moved this store, so `from` can only be the
                // empty store that replaced it.
                remove_dir(&from)?;
            } else if exists(&from)? {
                fs::rename(from, to).map_err(io("move a damaged store"))?;
            }
        }
        sync_dir(&self.dir)?;
        sync_dir(&self.data_dir)
    }

    /// Deletes the damaged stores, unless the disk has enough free space for a new ledger plus
    /// `spare_bytes`.
    pub(super) fn make_room(&self, spare_bytes: u64) -> Result<(), StorageError> {
        let needed_bytes = size_bytes(&self.dir.join("ledger")).saturating_add(spare_bytes);
        if DiskStats::read(&self.data_dir)?.free_bytes >= needed_bytes {
            return Ok(());
        }
        tracing::warn!(
            event = "repair_files_dropped",
            needed_bytes,
            "the disk has no room for the damaged stores and new ones"
        );
        STORES.iter().try_for_each(|store| remove_dir(&self.dir.join(store)))
    }
}

/// Returns the total size of the files below `path`, ignoring any that cannot be examined.
fn size_bytes(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size_bytes(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}
