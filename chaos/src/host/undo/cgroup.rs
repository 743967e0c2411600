//! Search for, and removal of, the control groups of a run.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, ensure};

use super::{mount_table, name_of};

/// Removes a group. Returns whether it existed.
pub(crate) fn remove(at: &Path) -> anyhow::Result<bool> {
    match fs::remove_dir(at) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error).with_context(|| format!("removing {}", at.display())),
    }
}

/// Removes an empty group of the run in `folder`. Returns whether it existed.
///
/// # Errors
/// The group does not belong to that run, or a process is still in it.
pub(crate) fn remove_of(folder: &Path, at: &Path) -> anyhow::Result<bool> {
    let name = at.file_name().unwrap_or_default().as_encoded_bytes();
    let is_ours = name.starts_with(prefix(folder).as_bytes()) && is_in_a_tree(at)?;
    ensure!(is_ours, "it does not belong to {}", folder.display());
    remove(at)
}

/// Returns the remaining groups of the run in `folder`.
///
/// # Errors
/// The mount table cannot be read.
pub(crate) fn groups_of(folder: &Path) -> io::Result<BTreeSet<PathBuf>> {
    groups_named(&prefix(folder))
}

/// Returns whether the process is in a group of the run in `folder`.
#[must_use]
pub(crate) fn is_in_a_group_of(folder: &Path, pid: u32) -> bool {
    // The file is unreadable once the process has exited.
    let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
    names_a_group(&groups, &prefix(folder))
}

/// Parses `/proc/PID/cgroup` (cgroups(7)), where the third field of each line is a group's path.
fn names_a_group(groups: &str, prefix: &str) -> bool {
    let path = |line: &str| line.splitn(3, ':').nth(2).unwrap_or_default().to_owned();
    groups.lines().any(|line| path(line).split('/').any(|name| name.starts_with(prefix)))
}

fn prefix(folder: &Path) -> String {
    format!("{}-", name_of(folder))
}

/// Finds the groups whose names start with `prefix`, in every hierarchy.
///
/// # Errors
/// The mount table cannot be read.
fn groups_named(prefix: &str) -> io::Result<BTreeSet<PathBuf>> {
    let mut found = BTreeSet::new();
    for tree in trees()? {
        collect(&tree, prefix, &mut found);
    }
    Ok(found)
}

/// Skips directories that vanish or are unreadable: they contain none of the tool's groups.
fn collect(group: &Path, prefix: &str, found: &mut BTreeSet<PathBuf>) {
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            continue;
        }
        if entry.file_name().as_encoded_bytes().starts_with(prefix.as_bytes()) {
            found.insert(entry.path());
        }
        collect(&entry.path(), prefix, found);
    }
}

/// Returns whether the path lies inside a cgroup hierarchy.
///
/// # Errors
/// The mount table cannot be read.
fn is_in_a_tree(group: &Path) -> io::Result<bool> {
    Ok(trees()?.iter().any(|tree| group.starts_with(tree) && group != tree))
}

/// Returns the mount points of all cgroup hierarchies, of either version.
fn trees() -> io::Result<Vec<PathBuf>> {
    let trees = mount_table()?
        .into_iter()
        .filter(|mount| matches!(mount.kind.as_str(), "cgroup" | "cgroup2"));
    Ok(trees.map(|mount| mount.at).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_file_systems_have_no_groups() {
        assert!(
            !is_in_a_tree(Path::new("/tmp/drill-1")).unwrap()
                && !is_in_a_tree(Path::new("/")).unwrap()
        );
        assert_eq!(groups_named("no group is named so").unwrap(), BTreeSet::new());
    }

    #[test]
    fn process_belongs_only_to_the_run_of_its_group() {
        let groups = |group: &str| format!("4:memory:/jobs/{group}\n1:cpu:/\n0::/\n");
        assert!(names_a_group(&groups("drill-0123456789-2"), "drill-0123456789-"));
        assert!(names_a_group("0::/user.slice/drill-0123456789-2/below\n", "drill-0123456789-"));
        assert!(
            !names_a_group(&groups("drill-9876543210-2"), "drill-0123456789-")
                && !names_a_group("", "drill-")
        );
        assert!(!is_in_a_group_of(Path::new("/runs/none"), std::process::id()));
    }

    #[test]
    fn groups_of_others_are_not_removed() {
        let folder = tempfile::tempdir().unwrap();
        let other = folder.path().join("other");
        fs::create_dir(&other).unwrap();
        let named_alike = folder.path().join(format!("{}-1", name_of(folder.path())));
        fs::create_dir(&named_alike).unwrap();
        for at in [&other, &named_alike] {
            assert!(
                remove_of(folder.path(), at)
                    .unwrap_err()
                    .to_string()
                    .contains("it does not belong to"),
                "{}",
                at.display()
            );
            assert!(at.is_dir());
        }
    }
}
