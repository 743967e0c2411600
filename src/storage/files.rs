//! File operations that survive a power cut. A file is synced before it is renamed into place, and
//! its directory is synced afterwards.

use std::fmt::Display;
use std::fs::{self, DirBuilder, File};
use std::io::Write;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use rocksdb::ErrorKind;

use super::StorageError;

/// Returns a `map_err` adapter that names the failed operation.
pub(super) fn io<E: Display>(operation: &'static str) -> impl FnOnce(E) -> StorageError {
    move |cause| StorageError::Io { operation, cause: cause.to_string() }
}

/// Like [`io`], for RocksDB errors. A checksum failure is reported as corruption, because a restart
/// would find it again even on a healthy disk.
pub(super) fn rocks(operation: &'static str) -> impl FnOnce(rocksdb::Error) -> StorageError {
    move |error| match error.kind() {
        ErrorKind::Corruption => StorageError::Corrupt {
            what: "a database".to_owned(),
            cause: format!("{operation}: {error}"),
        },
        _ => io(operation)(error),
    }
}

/// A directory's entries are durable once the directory itself is synced.
pub(super) fn sync_dir(dir: &Path) -> Result<(), StorageError> {
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(io("sync a directory"))
}

/// A new directory is private, because it holds orders. One that exists keeps its mode, and missing
/// ancestors get the usual one.
pub(super) fn create_dir(dir: &Path) -> Result<(), StorageError> {
    let ancestors = dir.parent().map_or(Ok(()), fs::create_dir_all);
    ancestors
        .and_then(|()| DirBuilder::new().recursive(true).mode(0o700).create(dir))
        .map_err(io("create a directory"))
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
    let mut file = File::create(&written).map_err(io("create a file"))?;
    file.write_all(bytes).and_then(|()| file.sync_all()).map_err(io("write a file"))?;
    before_rename();
    fs::rename(&written, dir.join(name)).map_err(io("rename a file"))?;
    sync_dir(dir)
}

/// Returns `None` if the file does not exist. Any other failure is an error.
pub(super) fn read_file(path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io("read a file")(format!("{}: {error}", path.display()))),
    }
}

/// Returns the sorted names of the entries in `dir`.
pub(super) fn list_dir(dir: &Path) -> Result<Vec<String>, StorageError> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir).map_err(io("list a directory"))? {
        let entry = entry.map_err(io("list a directory"))?;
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
