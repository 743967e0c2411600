//! Temporary folders of a verification. Each is removed on drop or, if its process was killed, when
//! the next one is created beside it.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::StorageError;
use crate::data_dir::lock;
use crate::files::io;

const PREFIX: &str = "stampede-verify-";
/// This file is created only after the folder is locked. An unlocked folder that contains it is
/// therefore abandoned.
const MARKER: &str = "STAMPEDE-TEMPORARY";
const CREATE: &str = "create a temporary folder";

pub struct ScratchDir {
    // This field is dropped first, so the folder is removed before the lock is released.
    dir: TempDir,
    _lock: File,
}

impl ScratchDir {
    /// Creates a folder in `parent` that only this user can read.
    ///
    /// # Errors
    /// `parent` is missing or not writable.
    pub fn create(parent: &Path) -> Result<Self, StorageError> {
        let private = Permissions::from_mode(0o700);
        let dir = tempfile::Builder::new()
            .prefix(PREFIX)
            .permissions(private)
            .tempdir_in(parent)
            .map_err(io(CREATE))?;
        let lock = lock(dir.path())?;
        let marker = File::create_new(dir.path().join(MARKER))
            .and_then(|file| file.metadata())
            .map_err(io(CREATE))?;
        remove_abandoned(parent, marker.uid());
        Ok(Self { dir, _lock: lock })
    }

    /// Returns the system's temporary folder or else `/var/tmp`, if one is writable and on a disk.
    #[must_use]
    pub fn default_parent() -> Option<PathBuf> {
        [std::env::temp_dir(), "/var/tmp".into()]
            .into_iter()
            .find(|dir| !is_tmpfs(dir) && tempfile::tempfile_in(dir).is_ok())
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

fn is_tmpfs(dir: &Path) -> bool {
    // The value is `TMPFS_MAGIC` of Linux.
    rustix::fs::statfs(dir).is_ok_and(|volume| volume.f_type == 0x0102_1994)
}

fn remove_abandoned(parent: &Path, user: u32) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        // `DirEntry::metadata` does not follow symbolic links, so a link to a folder is never
        // removed.
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.metadata().is_ok_and(|found| found.is_dir() && found.uid() == user)
            && entry.path().join(MARKER).exists()
            && let Ok(_lock) = lock(&entry.path())
        {
            let _left_for_the_next_run = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::list_dir;

    #[test]
    fn only_abandoned_folders_are_removed() {
        let parent = tempfile::tempdir().unwrap();
        let at = |name: &str| parent.path().join(name);
        let in_use = ScratchDir::create(parent.path()).unwrap();
        for (folder, file) in [
            ("stampede-verify-killed", MARKER),
            ("stampede-verify-notes", "notes"),
            ("saved", MARKER),
        ] {
            fs::create_dir(at(folder)).unwrap();
            fs::write(at(folder).join(file), "").unwrap();
        }
        std::os::unix::fs::symlink(at("saved"), at("stampede-verify-link")).unwrap();
        drop(ScratchDir::create(parent.path()).unwrap());
        assert!(in_use.path().exists());
        drop(in_use);
        assert_eq!(
            list_dir(parent.path()).unwrap(),
            ["saved", "stampede-verify-link", "stampede-verify-notes"]
        );
    }
}
