//! Guard against a folder target whose volume is not mounted.
//!
//! A bare mount point looks like a new or an emptied target. Two things tell them apart: the mount
//! table, which also works at a first start, and a node's memory of the folder that it last used.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use stampede_base::exit::{Code, Failure};

use super::catalog::OWNER;
use super::location::Location;
use super::target::Target;

/// The file in a data directory that records which backup folder the node last used.
const MEMORY: &str = "BACKUP_FOLDER";

/// Identity of a folder. It has no device number, because a remount may change that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FolderId {
    inode: u64,
    /// The birth time since the Unix epoch, if the file system reports it.
    birth: Option<Duration>,
}

impl FolderId {
    pub(crate) fn read(folder: &Path) -> io::Result<Self> {
        let found = fs::metadata(folder)?;
        Ok(Self {
            inode: found.ino(),
            birth: found.created().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok()),
        })
    }
}

#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct Memory {
    path: PathBuf,
    id: FolderId,
}

/// A target's location, with the data directory of the node that uses it.
pub struct Volume {
    location: Location,
    data_dir: Option<PathBuf>,
}

impl Volume {
    pub const fn new(location: Location, data_dir: Option<PathBuf>) -> Self {
        Self { location, data_dir }
    }

    pub fn open(&self) -> Result<Target, Failure> {
        self.check_mounted()?;
        Target::open(&self.location)
    }

    pub fn open_or_create(&self) -> Result<Target, Failure> {
        self.check_mounted()?;
        Target::open_or_create(&self.location)
    }

    fn check_mounted(&self) -> Result<(), Failure> {
        let Location::Folder(folder) = &self.location else { return Ok(()) };
        if let Some(point) = missing_mount(folder) {
            let message = format!(
                "the volume of {} is not mounted at {}, as fstab says",
                folder.display(),
                point.display()
            );
            return Err(Failure::new(
                Code::Failed,
                message,
                "mount it, or remove its line from /etc/fstab",
            ));
        }
        if folder.join(OWNER).exists() {
            return Ok(());
        }
        let remembered = self.memory()?.filter(|memory| memory.path == *folder);
        if remembered.is_none_or(|memory| FolderId::read(folder).is_ok_and(|id| id == memory.id)) {
            return Ok(());
        }
        let folder = folder.display();
        let message = format!(
            "{folder} is not the folder that held the backups, so its volume may not be mounted"
        );
        let next = format!(
            "mount the volume; if the old folder is gone for good, run `stampede backup create \
             {folder}`"
        );
        Err(Failure::new(Code::Failed, message, next))
    }

    /// Reads which folder this node last used. A damaged file is an error, because a bare mount
    /// point could otherwise be taken for a new target.
    fn memory(&self) -> Result<Option<Memory>, Failure> {
        let Some(data_dir) = &self.data_dir else { return Ok(None) };
        let file = data_dir.join(MEMORY);
        let bytes = match fs::read(&file) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => {
                let message = format!("cannot read {MEMORY} in node.data_dir: {error}");
                let next = "check the file's permissions, and the disk";
                return Err(Failure::new(Code::Failed, message, next));
            }
        };
        serde_json::from_slice::<Memory>(&bytes).map(Some).map_err(|error| {
            let message = format!(
                "backup.target has no owner and {MEMORY} is damaged ({error}), so the target's \
                 volume may not be mounted"
            );
            let next = format!(
                "mount the volume; if the folder is meant to be a new target, delete {}",
                file.display()
            );
            Failure::new(Code::Failed, message, next)
        })
    }

    /// Saves the folder's identity in the data directory. The caller must just have checked that
    /// the folder is this cluster's target.
    pub(super) fn remember(&self) -> Result<(), Failure> {
        let (Location::Folder(folder), Some(data_dir)) = (&self.location, &self.data_dir) else {
            return Ok(());
        };
        let write = || {
            let memory = Memory { path: folder.clone(), id: FolderId::read(folder)? };
            let is_known = self.memory().is_ok_and(|known| known.as_ref() == Some(&memory));
            // Look for the owner file again, because the volume may have been unmounted meanwhile.
            if is_known || !folder.join(OWNER).exists() {
                return Ok(());
            }
            if fs::metadata(folder)?.dev() == fs::metadata(data_dir)?.dev() {
                tracing::warn!(
                    event = "backup_target_local",
                    "backup.target is on the file system of node.data_dir, and would be lost with \
                     it"
                );
            }
            replace_file(data_dir, MEMORY, &serde_json::to_vec(&memory)?)
        };
        write().map_err(|error: io::Error| {
            let message = format!(
                "cannot record the backup folder in {}: {error}",
                data_dir.join(MEMORY).display()
            );
            Failure::new(
                Code::Failed,
                message,
                "check the free space and permissions of node.data_dir",
            )
        })
    }
}

/// Replaces a file in a data directory, so that a crash leaves its old or its new content.
pub(super) fn replace_file(data_dir: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let temporary = data_dir.join(format!("{name}.tmp"));
    let mut file = File::create(&temporary)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(temporary, data_dir.join(name))?;
    File::open(data_dir)?.sync_all()
}

/// Returns a mount point of fstab, at or above `folder`, on which nothing is mounted.
pub fn missing_mount(folder: &Path) -> Option<PathBuf> {
    // mount(8) reads the same variable.
    let fstab =
        fs::read(std::env::var_os("LIBMOUNT_FSTAB").unwrap_or_else(|| "/etc/fstab".into())).ok()?;
    let mounted = mount_points(&fs::read("/proc/self/mounts").ok()?);
    let folder = resolve(folder);
    let expected = mount_points(&fstab)
        .into_iter()
        .filter(|point| point.is_absolute() && point.parent().is_some());
    // Resolve only the mount points at or above `folder`, because an unrelated mount may hang.
    let mut above = expected.filter(|point| folder.iter().any(|path| path.starts_with(point)));
    above.find(|point| !resolve(point).iter().any(|point| mounted.contains(point)))
}

/// Returns the absolute path in two forms: with symbolic links resolved, and as written. The last
/// components of the path need not exist.
fn resolve(path: &Path) -> Vec<PathBuf> {
    let Ok(path) = std::path::absolute(path) else { return Vec::new() };
    let real = path
        .ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?)));
    real.into_iter().chain([path]).collect()
}

/// Returns the second column of a table in the format of fstab(5).
fn mount_points(table: &[u8]) -> Vec<PathBuf> {
    let table = String::from_utf8_lossy(table);
    let rows = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    rows.filter_map(|row| row.split_whitespace().nth(1))
        .map(|point| point.replace("\\040", " ").into())
        .collect()
}
