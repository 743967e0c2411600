//! Changes to the folders of a node's data directory that leave its log and its ledger intact.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::fs::{CWD, RenameFlags, renameat_with};

const MANIFEST: &str = "stampede-manifest";

/// A folder whose permissions were all removed.
pub struct DeniedFolder {
    path: PathBuf,
    permissions: Permissions,
}

impl DeniedFolder {
    pub fn deny(path: &Path) -> anyhow::Result<Self> {
        let context = || format!("denying access to {}", path.display());
        let permissions = fs::metadata(path).with_context(context)?.permissions();
        fs::set_permissions(path, Permissions::from_mode(0o000)).with_context(context)?;
        Ok(Self { path: path.to_owned(), permissions })
    }

    pub fn allow(&self) -> anyhow::Result<()> {
        fs::set_permissions(&self.path, self.permissions.clone())
            .with_context(|| format!("allowing access to {}", self.path.display()))
    }
}

/// A folder that was moved to another place on its file system.
pub struct HiddenFolder {
    path: PathBuf,
    aside: PathBuf,
}

impl HiddenFolder {
    pub fn hide(path: &Path, aside: PathBuf) -> anyhow::Result<Self> {
        fs::rename(path, &aside).with_context(|| format!("moving {} aside", path.display()))?;
        Ok(Self { path: path.to_owned(), aside })
    }

    /// Moves the folder back. If another folder has appeared at the path, the two are swapped
    /// atomically. Open files in the displaced folder stay usable, as they do under a mount.
    pub fn put_back(&self) -> anyhow::Result<()> {
        let flags =
            if self.path.try_exists()? { RenameFlags::EXCHANGE } else { RenameFlags::empty() };
        renameat_with(CWD, self.aside.as_path(), CWD, self.path.as_path(), flags)
            .with_context(|| format!("putting {} back", self.path.display()))
    }

    /// Removes the displaced folder, or the hidden one if it was never put back.
    pub fn remove_leftover(&self) -> anyhow::Result<()> {
        if !self.aside.try_exists()? {
            return Ok(());
        }
        fs::remove_dir_all(&self.aside)
            .with_context(|| format!("removing {}", self.aside.display()))
    }
}

/// Destroys the snapshots of a stopped node, and returns whether it had any. `choice` decides how.
pub fn destroy_snapshots(data: &Path, choice: u32) -> std::io::Result<bool> {
    let folder = data.join("snapshots");
    let mut snapshots = Vec::new();
    for entry in fs::read_dir(&folder)? {
        let entry = entry?;
        // Only the name of a complete snapshot starts with its index.
        if entry.file_name().as_encoded_bytes().first().is_some_and(u8::is_ascii_digit) {
            snapshots.push(entry.path());
        }
    }
    match choice % 3 {
        0 => snapshots.iter().try_for_each(fs::remove_dir_all)?,
        1 => snapshots.iter().try_for_each(|snapshot| fs::write(snapshot.join(MANIFEST), ""))?,
        _ => fs::remove_dir_all(&folder)?,
    }
    Ok(!snapshots.is_empty())
}

/// Replaces a stopped node's `MARK` file with a copy. As after a real reboot, the node then cannot
/// tell whether all writes to its log mark have survived (`docs/contributing/repair-protocol.md`).
pub fn simulate_reboot(data: &Path) -> anyhow::Result<()> {
    let mark = data.join("MARK");
    let copy = data.join("MARK.copy");
    let replace = || {
        fs::copy(&mark, &copy)?;
        File::open(&copy)?.sync_all()?;
        fs::rename(&copy, &mark)?;
        File::open(data)?.sync_all()
    };
    replace().with_context(|| format!("replacing {}", mark.display()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn denied_folder_gets_its_own_mode_back() {
        let folder = tempfile::tempdir().unwrap();
        let mode = || fs::metadata(folder.path()).unwrap().mode() & 0o777;
        fs::set_permissions(folder.path(), Permissions::from_mode(0o710)).unwrap();
        let denied = DeniedFolder::deny(folder.path()).unwrap();
        assert_eq!(mode(), 0);
        denied.allow().unwrap();
        assert_eq!(mode(), 0o710);
    }

    #[test]
    fn hidden_folder_displaces_one_that_took_its_place() {
        for is_replaced in [false, true] {
            let disk = tempfile::tempdir().unwrap();
            let data = disk.path().join("data");
            fs::create_dir_all(data.join("own")).unwrap();
            let hidden = HiddenFolder::hide(&data, disk.path().join("aside")).unwrap();
            assert!(!data.exists());
            if is_replaced {
                fs::create_dir_all(data.join("other")).unwrap();
            }
            hidden.put_back().unwrap();
            hidden.remove_leftover().unwrap();
            assert!(data.join("own").exists() && !data.join("other").exists());
            assert_eq!(fs::read_dir(disk.path()).unwrap().count(), 1);
        }
    }

    #[test]
    fn only_a_complete_snapshot_counts_as_destroyed() {
        for choice in 0..3 {
            let data = tempfile::tempdir().unwrap();
            fs::create_dir_all(data.path().join("snapshots/building-1")).unwrap();
            assert!(!destroy_snapshots(data.path(), choice).unwrap());
            let snapshot = data.path().join("snapshots/7-1");
            fs::create_dir_all(&snapshot).unwrap();
            fs::write(snapshot.join(MANIFEST), "files").unwrap();
            assert!(destroy_snapshots(data.path(), choice).unwrap());
            assert!(fs::read(snapshot.join(MANIFEST)).unwrap_or_default().is_empty());
        }
    }

    #[test]
    fn reboot_keeps_the_mark_in_another_file() {
        let data = tempfile::tempdir().unwrap();
        let mark = data.path().join("MARK");
        fs::write(&mark, "mark").unwrap();
        let inode = fs::metadata(&mark).unwrap().ino();
        simulate_reboot(data.path()).unwrap();
        assert_ne!(fs::metadata(&mark).unwrap().ino(), inode);
        assert_eq!(fs::read_to_string(&mark).unwrap(), "mark");
    }
}
