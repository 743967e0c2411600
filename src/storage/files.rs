//! File operations that survive a power cut. A file is synced before it is renamed into place, and
//! its directory is synced afterwards.

use std::fmt::Display;
use std::fs::{self, DirBuilder, File};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use rocksdb::ErrorKind;

use super::StorageError;

/// Returns a `map_err` adapter that names the failed operation.
pub(super) fn io<E: Display>(operation: &'static str) -> impl FnOnce(E) -> StorageError {
    move |cause| StorageError::Io { operation, cause: cause.to_string() }
}

/// Like [`io`], and names the path too.
fn io_at(operation: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> StorageError {
    move |error| io(operation)(format!("{}: {error}", path.display()))
}

/// Like [`io`], for RocksDB errors. A checksum failure is reported as corruption, because a restart
/// would find it again even on a healthy disk.
pub(super) fn rocks(operation: &'static str) -> impl FnOnce(rocksdb::Error) -> StorageError {
    move |error| match error.kind() {
        ErrorKind::Corruption if !wraps_failed_access(error.as_ref()) => StorageError::Corrupt {
            what: "a database".to_owned(),
            cause: format!("{operation}: {error}"),
        },
        _ => io(operation)(error),
    }
}

/// Whether RocksDB's report of corruption quotes an I/O error. A missing file does not count as an
/// I/O error here.
fn wraps_failed_access(message: &str) -> bool {
    message.contains("IO error: ") && !message.contains("No such file or directory")
}

/// Unlike [`Path::exists`], this fails on a denied permission or an I/O error, instead of reporting
/// the file as absent.
pub(super) fn exists(path: &Path) -> Result<bool, StorageError> {
    path.try_exists().map_err(io_at("look for a file", path))
}

/// A directory's path, and its identity when it was opened. A later mount can put another directory
/// at the same path. The files there must not be overwritten with data from the original directory.
#[derive(Debug, Clone)]
pub(super) struct OpenedDir {
    path: PathBuf,
    device_and_inode: (u64, u64),
}

impl OpenedDir {
    pub(super) fn open(path: &Path) -> Result<Self, StorageError> {
        let found = fs::metadata(path).map_err(io_at("open a directory", path))?;
        Ok(Self { path: path.to_owned(), device_and_inode: (found.dev(), found.ino()) })
    }

    /// Returns the path, or fails if another directory has replaced the original. A missing
    /// directory passes, because the caller's next file operation reports it.
    pub(super) fn checked_path(&self) -> Result<&Path, StorageError> {
        if Self::open(&self.path).is_ok_and(|now| now.device_and_inode != self.device_and_inode) {
            let cause = format!("{} was mounted or replaced after the start", self.path.display());
            return Err(io("use the data directory")(cause));
        }
        Ok(&self.path)
    }
}

/// A directory's entries are durable once the directory itself is synced.
pub(super) fn sync_dir(dir: &Path) -> Result<(), StorageError> {
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(io_at("sync a directory", dir))
}

/// Creates a directory that only its owner can read, because it will hold orders. An existing
/// directory keeps its mode, and missing ancestors get the default mode.
pub(super) fn create_dir(dir: &Path) -> Result<(), StorageError> {
    let ancestors = dir.parent().map_or(Ok(()), fs::create_dir_all);
    ancestors
        .and_then(|()| DirBuilder::new().recursive(true).mode(0o700).create(dir))
        .map_err(io_at("create a directory", dir))
}

/// Creates `dir` and any missing ancestors, and syncs the parent of each new directory.
pub(super) fn create_dir_durably(dir: &Path) -> Result<(), StorageError> {
    let missing: Vec<&Path> =
        dir.ancestors().take_while(|path| !path.as_os_str().is_empty() && !path.exists()).collect();
    create_dir(dir)?;
    missing.iter().filter_map(|path| path.parent()).try_for_each(|parent| {
        // The parent of a relative path's first component is the working directory.
        sync_dir(if parent.as_os_str().is_empty() { Path::new(".") } else { parent })
    })
}

/// Runs `work` on the blocking pool, or inline if there is no runtime. A drop that deletes files
/// may happen on an async worker, which must not wait for the disk. If the runtime is shutting down
/// and skips the work, the next start cleans up.
pub(super) fn spawn_blocking_or_run(work: impl FnOnce() + Send + 'static) {
    match tokio::runtime::Handle::try_current() {
        Ok(runtime) => drop(runtime.spawn_blocking(work)),
        Err(_no_runtime) => work(),
    }
}

/// Removes a file. Succeeds if it does not exist.
pub(super) fn remove_file(path: &Path) -> Result<(), StorageError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(io("remove a file")(error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Removes `dir` and its contents. Succeeds if it does not exist.
pub(super) fn remove_dir(dir: &Path) -> Result<(), StorageError> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(io("remove a directory")(error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Atomically replaces `dir/name`: after a crash the file has either all of `bytes` or its old
/// contents. `before_rename` runs once the new bytes are durable under a temporary name.
pub(super) fn replace_file(
    dir: &Path,
    name: &str,
    bytes: &[u8],
    before_rename: impl FnOnce(),
) -> Result<(), StorageError> {
    let written = dir.join(format!("{name}.tmp"));
    let mut file = File::create(&written).map_err(io_at("create a file", &written))?;
    file.write_all(bytes)
        .and_then(|()| file.sync_all())
        .map_err(io_at("write a file", &written))?;
    before_rename();
    fs::rename(&written, dir.join(name)).map_err(io("rename a file"))?;
    sync_dir(dir)
}

/// Returns `None` if the file does not exist. Any other failure is an error.
pub(super) fn read_file(path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io_at("read a file", path)(error)),
    }
}

/// Returns the sorted names of the entries in `dir`.
pub(super) fn list_dir(dir: &Path) -> Result<Vec<String>, StorageError> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir).map_err(io_at("list a directory", dir))? {
        let entry = entry.map_err(io_at("list a directory", dir))?;
        let name = entry.file_name().into_string();
        names.push(name.map_err(|name| {
            StorageError::Unusable(format!(
                "{} contains a file whose name is not UTF-8: {name:?}",
                dir.display()
            ))
        })?);
    }
    names.sort_unstable();
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_access_is_no_corruption() {
        for (message, is_failed_access) in [
            ("Corruption: block checksum mismatch in 000009.sst", false),
            ("Corruption: IO error: No such file or directory: 000009.sst", false),
            ("Corruption: IO error: 000009.sst: Permission denied", true),
        ] {
            assert_eq!(wraps_failed_access(message), is_failed_access, "{message}");
        }
    }
}
