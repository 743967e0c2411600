//! Snapshots. A snapshot is a RocksDB checkpoint of the ledger (hard links) and a manifest with the
//! name, size and BLAKE3 hash of each file.
//!
//! ```text
//! snapshots/<index>-<term>/  complete; `stampede-manifest` is written last
//! snapshots/building-<n>/    a checkpoint that is being hashed and synced
//! snapshots/incoming-<n>/    received from a peer, not yet installed
//! snapshots/incoming-tables/ tables of unfinished transfers (`resume`)
//! snapshots/removing-<n>/    being deleted, possibly incomplete
//! ```
//! - **Build:** take a checkpoint, hash and sync the files that the previous snapshot lacks, write
//!   the manifest, sync the directory, rename it into place, and sync the parent.
//! - **Install:** verify the files, the state digest and the indexes (`verify`), build the ledger's
//!   next generation from the files, switch generations (see `ledger/mod.rs`), and rename
//!   `incoming-` into place.
//! - **Remove:** rename to `removing-`, then delete, so that a directory with a final name is
//!   always complete.
//!
//! A crash at any step leaves either a complete snapshot or a temporary directory, which the next
//! start removes. A received snapshot gets its final name only after the switch, so the newest
//! snapshot is never ahead of the ledger. A crash between the two steps loses the snapshot, and
//! consensus builds a new one before it starts.
//!
//! A snapshot that is deleted or damaged is dropped, and the ledger builds another (`loss`).
//!
//! BLAKE3 detects corruption on disk or in transit. It does not authenticate the peer, which would
//! take mTLS.

pub mod backup;
mod loss;
mod manifest;
mod receive;
mod resume;
mod scrub;
mod send;
mod verify;

use std::fs::{self, DirBuilder, File};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

pub(crate) use loss::is_missing_file;
use parking_lot::{Mutex, MutexGuard};
pub use receive::SnapshotReceiver;
pub use scrub::Scrubber;
use stampede_base::planted;

use self::loss::{Condition, LiveLedger, find_file};
use self::resume::{RECEIVED_TABLES, ReceivedTables};
use super::IndexFault;
use super::derived::{DerivedData, RebuildRequests};
use crate::codec::{corrupt, meta_from_proto, meta_to_proto};
use crate::files::{create_dir, io, list_dir, remove_dir, spawn_blocking_or_run, sync_dir};
use crate::format::{check_format, format_of};
use crate::proto::{SnapshotFile, SnapshotManifest};
use crate::{LedgerMeta, StorageError, crash_point, limits};

const MANIFEST: &str = "stampede-manifest";
const BUILDING: &str = "building-";
const INCOMING: &str = "incoming-";
const REMOVING: &str = "removing-";

/// A cheap handle to a snapshot. The files exist as long as any clone does, even after newer
/// snapshots have replaced it.
#[derive(Clone)]
pub struct RocksSnapshot {
    shared: Arc<Shared>,
}

struct Shared {
    /// The snapshot's directory. It changes when a received snapshot is renamed into place, or when
    /// the replacement of a lost snapshot takes over the path.
    dir: Mutex<PathBuf>,
    manifest: SnapshotManifest,
    meta: LedgerMeta,
    /// The directory is deleted when the last clone is dropped.
    retired: AtomicBool,
    /// Whether the snapshot's files have been compared with the manifest.
    files_verified: AtomicBool,
    /// The faulty indexes, or `None` until the snapshot's records have been checked. The lock is
    /// held during the check, so that callers share one scan.
    index_faults: Mutex<Option<Vec<IndexFault>>>,
    condition: Arc<Condition>,
}

impl Drop for Shared {
    fn drop(&mut self) {
        if self.retired.load(Ordering::Relaxed) {
            remove(&lock(&self.dir));
        }
    }
}

/// Renames the directory at once, and deletes it in the background.
fn remove(dir: &Path) {
    static REMOVED: AtomicU64 = AtomicU64::new(0);
    let aside =
        dir.with_file_name(format!("{REMOVING}{}", REMOVED.fetch_add(1, Ordering::Relaxed)));
    if let Err(error) = fs::rename(dir, &aside) {
        if error.kind() == ErrorKind::NotFound {
            return;
        }
        // The snapshot is still complete, so the next start keeps it or retires it again.
        tracing::warn!(event = "files_left", dir = %dir.display(), %error, "failed to remove a retired snapshot");
        return;
    }
    spawn_blocking_or_run(move || {
        // Sync the rename first, so that a power cut cannot restore the old name on a partly
        // deleted directory.
        let renamed = aside.parent().map_or(Ok(()), sync_dir);
        crash_point::reach("snapshot.remove.after_rename");
        if let Err(error) = renamed.and_then(|()| remove_dir(&aside)) {
            tracing::warn!(event = "files_left", dir = %aside.display(), %error, "failed to delete a snapshot's files; the next start removes them");
        }
    });
}

impl RocksSnapshot {
    fn new(
        dir: PathBuf,
        manifest: SnapshotManifest,
        retired: bool,
        ledger: &LiveLedger,
    ) -> Result<Self, StorageError> {
        let meta =
            manifest.meta.clone().ok_or_else(|| corrupt("snapshot manifest", "meta is missing"))?;
        let meta = meta_from_proto(meta)?;
        let shared = Shared {
            dir: Mutex::new(dir),
            manifest,
            meta,
            retired: AtomicBool::new(retired),
            files_verified: AtomicBool::new(false),
            index_faults: Mutex::new(None),
            condition: Arc::new(Condition::intact(ledger.clone())),
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Loads the snapshot `name` in `dir`. It checks the sizes of the files, but not their hashes.
    fn load(dir: &Path, name: &str, ledger: &LiveLedger) -> Result<Self, StorageError> {
        let what = format!("snapshot {name}");
        let path = dir.join(name);
        let manifest = manifest::read(&path)?;
        validate_manifest(&manifest)?;
        for file in &manifest.files {
            let found = find_file(&path.join(&file.name))?;
            if found.is_none_or(|found| found.len() != file.size_bytes) {
                let cause = format!("{} is missing, or has the wrong size", file.name);
                return Err(corrupt(&what, cause));
            }
        }
        let snapshot = Self::new(path, manifest, false, ledger)?;
        if snapshot.name() != name {
            let cause = format!("its manifest describes snapshot {}", snapshot.name());
            return Err(corrupt(&what, cause));
        }
        Ok(snapshot)
    }

    /// The metadata of the state that the snapshot contains.
    #[must_use]
    pub fn meta(&self) -> &LedgerMeta {
        &self.shared.meta
    }

    /// The manifest, which is sent as the header of a transfer.
    #[must_use]
    pub fn manifest(&self) -> &SnapshotManifest {
        &self.shared.manifest
    }

    /// `<index>-<term>`.
    #[must_use]
    pub fn name(&self) -> String {
        name_of(self.meta())
    }

    pub(super) fn dir(&self) -> PathBuf {
        lock(&self.shared.dir).clone()
    }

    fn lose(&self, cause: &str) -> StorageError {
        self.shared.condition.lose(format!("snapshot {}: {cause}", self.name()))
    }

    fn is_lost(&self) -> bool {
        self.shared.condition.is_lost()
    }

    fn retire(&self) {
        self.shared.retired.store(true, Ordering::Relaxed);
    }

    fn file(&self, name: &str) -> Option<&SnapshotFile> {
        let files = &self.manifest().files;
        files.binary_search_by(|file| file.name.as_str().cmp(name)).ok().map(|at| &files[at])
    }

    /// Returns the manifest's entry if `path` is a hard link to this snapshot's table `name`. It
    /// compares inodes, because another generation may reuse the name. The inode cannot be reused
    /// while this snapshot links to it.
    fn linked_table(&self, name: &str, path: &Path) -> Option<SnapshotFile> {
        let table = self.file(name).filter(|file| is_table(file))?;
        let ours = fs::metadata(self.dir().join(name)).ok()?;
        let theirs = fs::metadata(path).ok()?;
        ((ours.dev(), ours.ino()) == (theirs.dev(), theirs.ino())).then(|| table.clone())
    }

    /// Builds a separate database directory at `target`, after [`Self::examine`]. Tables are
    /// hard-linked, and the other files are copied.
    pub(super) fn copy_to(&self, target: &Path) -> Result<(), StorageError> {
        let dir = self.dir();
        create_dir(target)?;
        for file in &self.manifest().files {
            let from = dir.join(&file.name);
            let to = target.join(&file.name);
            if is_table(file) {
                fs::hard_link(&from, &to).map_err(io("link a snapshot's file"))?;
            } else {
                fs::copy(&from, &to).map_err(io("copy a snapshot's file"))?;
                File::open(&to)
                    .and_then(|copy| copy.sync_all())
                    .map_err(io("sync a snapshot's file"))?;
            }
        }
        sync_dir(target)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

/// Tables are immutable, so snapshots and generations can share them.
fn is_table(file: &SnapshotFile) -> bool {
    file.name.ends_with(".sst")
}

fn is_temporary(name: &str) -> bool {
    [BUILDING, INCOMING, REMOVING].iter().any(|prefix| name.starts_with(prefix))
}

/// Returns whether `name` has the form `<index>-<term>`. Foreign files are left alone.
fn is_snapshot_name(name: &str) -> bool {
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    name.split_once('-').is_some_and(|(index, term)| is_number(index) && is_number(term))
}

fn name_of(meta: &LedgerMeta) -> String {
    let applied = meta.applied.unwrap_or_default();
    format!("{}-{}", applied.index, applied.term)
}

fn sort_key(meta: &LedgerMeta) -> Option<(u64, u64)> {
    meta.applied.map(|applied| (applied.index, applied.term))
}

/// Computes the size and hash of a file on disk.
fn hash_file(path: &Path, name: &str) -> Result<SnapshotFile, StorageError> {
    let file = File::open(path)
        .map_err(|error| io("open a snapshot's file")(format!("{name}: {error}")))?;
    let mut hasher = blake3::Hasher::new();
    hasher.update_reader(&file).map_err(io("read a snapshot's file"))?;
    let hash = bytes::Bytes::copy_from_slice(hasher.finalize().as_bytes());
    Ok(SnapshotFile { name: name.to_owned(), size_bytes: hasher.count(), blake3: hash })
}

/// The set of snapshots that a node retains.
pub(crate) struct Snapshots {
    dir: PathBuf,
    /// Oldest first.
    kept: Mutex<Vec<RocksSnapshot>>,
    /// Numbers the temporary directories of this process.
    next: AtomicU64,
    /// Serialises builds, because two builds at the same position would need the same name.
    finishing: Mutex<()>,
    received: Arc<ReceivedTables>,
    ledger: LiveLedger,
}

impl Snapshots {
    /// Loads the snapshots of the ledger in `ledger_dir`. Removes damaged ones, and the temporary
    /// directories that a crash left.
    pub(crate) fn open(dir: &Path, ledger_dir: &Path) -> Result<Self, StorageError> {
        create_dir(dir)?;
        for name in list_dir(dir)? {
            if is_temporary(&name) && name != RECEIVED_TABLES {
                remove_dir(&dir.join(name))?;
            }
        }
        let ledger =
            LiveLedger { dir: ledger_dir.to_owned(), requests: RebuildRequests::default() };
        let mut kept = Vec::new();
        for name in Self::names_in(dir)? {
            match RocksSnapshot::load(dir, &name, &ledger) {
                Ok(snapshot) => kept.push(snapshot),
                Err(error @ StorageError::Corrupt { .. }) if !planted::disables_repair() => {
                    DerivedData::Snapshot.report_discarded(&error.to_string());
                    remove_dir(&dir.join(name))?;
                }
                Err(error) => return Err(error),
            }
        }
        let snapshots = Self {
            dir: dir.to_owned(),
            kept: Mutex::default(),
            next: AtomicU64::new(0),
            finishing: Mutex::new(()),
            received: Arc::new(ReceivedTables::new(dir)),
            ledger,
        };
        snapshots.retain_newest(kept);
        Ok(snapshots)
    }

    /// Returns the names of the complete snapshots in `dir`, and changes nothing.
    pub(crate) fn names_in(dir: &Path) -> Result<Vec<String>, StorageError> {
        let names = if find_file(dir)?.is_some() { list_dir(dir)? } else { Vec::new() };
        Ok(names.into_iter().filter(|name| is_snapshot_name(name)).collect())
    }

    /// Removes the snapshots of a stopped node.
    pub(crate) fn remove_all(self) -> Result<(), StorageError> {
        for snapshot in self.kept.into_inner() {
            let aside = self.dir.join(format!("{REMOVING}{}", snapshot.name()));
            fs::rename(snapshot.dir(), &aside).map_err(io("rename a snapshot"))?;
            sync_dir(&self.dir)?;
            crash_point::reach("snapshot.remove.after_rename");
            remove_dir(&aside)?;
        }
        Ok(())
    }

    pub(crate) fn newest(&self) -> Option<RocksSnapshot> {
        lock(&self.kept).last().cloned()
    }

    pub(super) fn rebuild_requests(&self) -> RebuildRequests {
        self.ledger.requests.clone()
    }

    pub(super) fn is_newest_lost(&self) -> bool {
        lock(&self.kept).last().is_some_and(RocksSnapshot::is_lost)
    }

    /// Marks the newest snapshot as lost, so that the ledger builds a replacement. Older snapshots
    /// do not matter, because a transfer always starts with the newest.
    pub(super) fn discard_newest(&self, cause: &str) {
        if let Some(newest) = self.newest() {
            newest.lose(cause);
        }
    }

    /// Recreates the snapshots folder if it was deleted. It never recreates a missing data
    /// directory.
    pub(super) fn ensure_dir(&self) -> Result<(), StorageError> {
        match DirBuilder::new().mode(0o700).create(&self.dir) {
            Ok(()) => sync_dir(&self.dir.join("..")),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            Err(error) => Err(io("create the folder of the snapshots")(error)),
        }
    }

    /// Decides whether to retry a failed build. It returns `Ok` if the build's files were deleted
    /// while it ran, and attempts remain.
    pub(super) fn check_retry(error: StorageError, failures: u32) -> Result<(), StorageError> {
        if !is_missing_file(&error) || failures >= limits::SNAPSHOT_BUILD_ATTEMPTS {
            return Err(error);
        }
        DerivedData::Snapshot.report_discarded(&error.to_string());
        Ok(())
    }

    fn temporary_path(&self, prefix: &str) -> PathBuf {
        self.dir.join(format!("{prefix}{}", self.next.fetch_add(1, Ordering::Relaxed)))
    }

    /// Returns an unused path for the next checkpoint.
    pub(crate) fn building_path(&self) -> PathBuf {
        self.temporary_path(BUILDING)
    }

    /// Turns the checkpoint in `building` into a snapshot.
    pub(crate) fn finish_build(
        &self,
        building: &Path,
        meta: LedgerMeta,
    ) -> Result<RocksSnapshot, StorageError> {
        let _one_at_a_time = lock(&self.finishing);
        if let Some(same) = self.find(&name_of(&meta)).filter(|same| !same.is_lost()) {
            remove_dir(building)?;
            return Ok(same);
        }
        let mut files = Vec::new();
        let previous = self.newest();
        for name in list_dir(building)? {
            let path = building.join(&name);
            if let Some(unchanged) =
                previous.as_ref().and_then(|previous| previous.linked_table(&name, &path))
            {
                files.push(unchanged);
                continue;
            }
            files.push(hash_file(&path, &name)?);
            File::open(&path)
                .and_then(|file| file.sync_all())
                .map_err(io("sync a snapshot's file"))?;
        }
        sync_dir(building)?;
        crash_point::reach("snapshot.build.before_manifest");
        let format_version = format_of(meta.cluster.level);
        let manifest = SnapshotManifest { format_version, meta: Some(meta_to_proto(&meta)), files };
        manifest::write(building, &manifest)?;
        crash_point::reach("snapshot.build.before_rename");
        if self.newest().is_some_and(|newest| sort_key(newest.meta()) > sort_key(&meta)) {
            // A newer snapshot exists, so this snapshot keeps its temporary name. Renaming it could
            // collide with a retired snapshot that still has the final name.
            return RocksSnapshot::new(building.to_owned(), manifest, true, &self.ledger);
        }
        if let Some(lost) = self.find(&name_of(&meta)) {
            // Point the lost snapshot at an unused path. Otherwise dropping its last handle would
            // delete the new snapshot, which takes the same name.
            let mut dir = lock(&lost.shared.dir);
            remove(&dir);
            *dir = self.building_path();
        }
        let dir = self.dir.join(name_of(&meta));
        fs::rename(building, &dir).map_err(io("rename a snapshot"))?;
        sync_dir(&self.dir)?;
        crash_point::reach("snapshot.build.after_rename");
        let snapshot = RocksSnapshot::new(dir, manifest, false, &self.ledger)?;
        self.retain_newest([snapshot.clone()]);
        Ok(snapshot)
    }

    /// Renames an installed snapshot into place and retains it.
    pub(crate) fn adopt(&self, snapshot: &RocksSnapshot) -> Result<(), StorageError> {
        self.received.clear();
        if self.find(&snapshot.name()).is_some() {
            return Ok(());
        }
        let mut dir = lock(&snapshot.shared.dir);
        let path = self.dir.join(snapshot.name());
        fs::rename(&*dir, &path).map_err(io("rename a snapshot"))?;
        sync_dir(&self.dir)?;
        *dir = path;
        drop(dir);
        snapshot.shared.retired.store(false, Ordering::Relaxed);
        self.retain_newest([snapshot.clone()]);
        Ok(())
    }

    fn find(&self, name: &str) -> Option<RocksSnapshot> {
        lock(&self.kept).iter().find(|kept| kept.name() == name).cloned()
    }

    /// Adds `more`, retains the newest snapshot and retires the rest.
    fn retain_newest(&self, more: impl IntoIterator<Item = RocksSnapshot>) {
        let mut kept = lock(&self.kept);
        kept.extend(more);
        // Sort by position, because a slow build may finish after a newer snapshot was installed.
        // The sort is stable, so a replacement counts as newer than the lost snapshot at the same
        // position.
        kept.sort_by_key(|snapshot| sort_key(snapshot.meta()));
        let surplus = kept.len().saturating_sub(limits::SNAPSHOTS_KEPT);
        let old: Vec<_> = kept.drain(..surplus).collect();
        // Release the lock, so that a reader of the newest snapshot never waits for a removal.
        drop(kept);
        // A retired snapshot is deleted when its last handle is dropped. That happens here, unless
        // a transfer still uses the snapshot.
        old.iter().for_each(RocksSnapshot::retire);
    }
}

/// Validates a manifest. It may come from a peer, and its file names become paths.
fn validate_manifest(manifest: &SnapshotManifest) -> Result<(), StorageError> {
    check_format("the snapshot", manifest.format_version)?;
    let refuse = |cause: String| Err(corrupt("snapshot manifest", cause));
    if manifest.files.len() > limits::SNAPSHOT_FILES_MAX {
        return refuse(format!(
            "it lists {} files, the limit is {}",
            manifest.files.len(),
            limits::SNAPSHOT_FILES_MAX
        ));
    }
    // The builder sorts the names, so any other order means a duplicate or a foreign manifest.
    if !manifest.files.is_sorted_by(|a, b| a.name < b.name) {
        return refuse("its files are not sorted by name".to_owned());
    }
    let plain = |name: &str| {
        !name.starts_with('.')
            && name.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_'))
    };
    match manifest
        .files
        .iter()
        .find(|file| file.name.is_empty() || !plain(&file.name) || file.name == MANIFEST)
    {
        Some(file) => refuse(format!("{:?} is not a valid name for a ledger file", file.name)),
        None => Ok(()),
    }
}
