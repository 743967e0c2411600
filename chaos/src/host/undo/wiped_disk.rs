//! Disk wipe: renames a node's data directory, which empties it atomically, and then removes it.
//!
//! A wipe cannot be reverted. An interrupted removal leaves the renamed directory behind.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, ensure};

use super::{Journal, Undo};

/// Name of a data directory during its removal. It stays on the same disk.
const NAME: &str = "lost-data";

/// Wipes a data directory, if it exists. Its node must have exited.
///
/// # Errors
/// The directory cannot be removed, or the journal cannot be written.
pub fn wipe(data: &Path, journal: &Journal) -> anyhow::Result<()> {
    let at = data.with_file_name(NAME);
    let undo = Undo::Discard { at: at.clone() };
    journal.will(&undo).context("writing the undo journal")?;
    match fs::rename(data, &at) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        renamed => {
            renamed
                .and_then(|()| fs::remove_dir_all(&at))
                .with_context(|| format!("wiping {}", data.display()))?;
        }
    }
    journal.done(&undo).context("writing the undo journal")
}

/// Completes an interrupted wipe. Returns whether anything was left.
///
/// # Errors
/// The directory cannot be removed, or is not a wiped disk of the run in `folder`.
pub(super) fn discard(folder: &Path, at: &Path) -> anyhow::Result<bool> {
    let found = match at.canonicalize() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        found => found?,
    };
    // A symbolic link could point outside the run.
    let is_wiped_disk =
        found == at && at.starts_with(folder) && at.file_name().is_some_and(|name| name == NAME);
    ensure!(is_wiped_disk, "it is not a lost disk in {}", folder.display());
    fs::remove_dir_all(at)?;
    Ok(true)
}

/// Finds interrupted wipes next to the nodes' data directories, in their folders or on their disks.
///
/// # Errors
/// A folder cannot be read.
pub(super) fn interrupted_wipes(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let nodes = match fs::read_dir(folder.join("nodes")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        nodes => nodes?,
    };
    let mut remains = Vec::new();
    for node in nodes {
        let node = node?.path();
        remains.extend(
            [node.join(NAME), node.join("disk").join(NAME)].into_iter().filter(|at| at.is_dir()),
        );
    }
    Ok(remains)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::undo::{ConfirmedCommands, heal, pending, scan};

    /// A node's data directory with something in it, and the run's folder.
    fn run() -> (tempfile::TempDir, PathBuf, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        let data = root.join("nodes/node-2/data");
        fs::create_dir_all(data.join("log")).unwrap();
        fs::write(data.join("log/000004.log"), "a vote").unwrap();
        (folder, root, data)
    }

    #[test]
    fn completed_wipe_leaves_nothing_to_undo() {
        let (_folder, root, data) = run();
        let journal = Journal::create(&root).unwrap();
        wipe(&data, &journal).unwrap();
        assert!(
            !data.exists() && pending(&root).unwrap().is_empty() && scan(&root).unwrap().is_empty()
        );
        wipe(&data, &journal).unwrap();
        assert!(pending(&root).unwrap().is_empty(), "what is lost can be lost again");
    }

    /// The tool was killed during the wipe.
    #[test]
    fn interrupted_wipe_is_found_and_healed() {
        let (_folder, root, data) = run();
        let at = data.with_file_name(NAME);
        let journal = Journal::create(&root).unwrap();
        journal.will(&Undo::Discard { at: at.clone() }).unwrap();
        assert_eq!(scan(&root).unwrap(), Vec::<String>::new(), "it was not begun");
        fs::rename(&data, &at).unwrap();
        assert_eq!(scan(&root).unwrap(), [format!("the remains of a lost disk, {}", at.display())]);
        let healed = heal(&root, Duration::ZERO, &ConfirmedCommands::default()).unwrap();
        assert_eq!((healed.undone.len(), healed.left.len()), (1, 0), "{healed:?}");
        assert!(!at.exists() && scan(&root).unwrap().is_empty());
    }

    #[test]
    fn discard_rejects_paths_that_are_not_wiped_disks_of_the_run() {
        let (_folder, root, data) = run();
        let (_other_folder, _, foreign) = run();
        let foreign = foreign.with_file_name(NAME);
        fs::create_dir(&foreign).unwrap();
        let link = data.with_file_name(NAME);
        std::os::unix::fs::symlink(&data, &link).unwrap();
        for at in [&data, &foreign, &link] {
            let error = discard(&root, at).unwrap_err();
            assert!(error.to_string().contains("it is not a lost disk in"), "{error}");
        }
        assert!(data.join("log/000004.log").is_file() && foreign.is_dir());
    }
}
