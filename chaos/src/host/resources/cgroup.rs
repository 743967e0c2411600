//! Choice of the parent for a run's control groups. Version 1 has one hierarchy per controller, and
//! version 2 a single one (cgroups(7); the kernel's `admin-guide/cgroup-v1` and
//! `admin-guide/cgroup-v2.rst`).
//!
//! Groups are created as close to the tool's own as possible, so that the tool's limits also apply
//! to its nodes. The tool never enables a controller, so a version 2 group that does not already
//! enable them for its children cannot be the parent.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, bail};

use crate::undo::mount_table;

/// The cgroup version, from the file system type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    One,
    Two,
}

const CPU: &str = "cpu";
const MEMORY: &str = "memory";

/// Parent directories for new groups. In version 2 both are the same.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Parents {
    pub(super) version: Version,
    pub(super) cpu: PathBuf,
    pub(super) memory: PathBuf,
}

/// A mounted cgroup hierarchy.
#[derive(Debug, PartialEq, Eq)]
struct Tree {
    version: Version,
    at: PathBuf,
    /// The part of the hierarchy that is mounted there.
    root: PathBuf,
    /// Empty in version 2.
    controllers: Vec<String>,
}

/// # Errors
/// Neither the tool's own group nor an ancestor offers both controllers to its children.
pub(super) fn parents() -> anyhow::Result<Parents> {
    let own = fs::read_to_string("/proc/self/cgroup").context("reading /proc/self/cgroup")?;
    find(&trees()?, &own, |group| {
        fs::read_to_string(group.join("cgroup.subtree_control")).unwrap_or_default()
    })
}

/// `enabled_controllers` returns the controllers that a version 2 group enables for its children.
fn find(
    trees: &[Tree],
    own: &str,
    enabled_controllers: impl Fn(&Path) -> String,
) -> anyhow::Result<Parents> {
    let v1_group = |controller: &str| {
        let tree =
            trees.iter().find(|tree| tree.controllers.iter().any(|name| name == controller))?;
        Some(own_group(
            tree,
            own_path(own, |names| names.split(',').any(|name| name == controller))?,
        ))
    };
    if let Some(cpu) = v1_group(CPU)
        && let Some(memory) = v1_group(MEMORY)
    {
        return Ok(Parents { version: Version::One, cpu, memory });
    }
    let v2_tree = trees.iter().find(|tree| tree.version == Version::Two);
    let Some((tree, path)) = v2_tree.zip(own_path(own, str::is_empty)) else {
        bail!("no control groups are mounted on this machine")
    };
    let enables_both = |group: &&Path| {
        let names = enabled_controllers(group);
        [CPU, MEMORY].iter().all(|wanted| names.split_whitespace().any(|name| name == *wanted))
    };
    let own = own_group(tree, path);
    let place = own.ancestors().take_while(|group| group.starts_with(&tree.at)).find(enables_both);
    let place = place.with_context(|| {
        format!(
            "no control group from {} upwards enables both cpu and memory for its children",
            own.display()
        )
    })?;
    Ok(Parents { version: Version::Two, cpu: place.to_owned(), memory: place.to_owned() })
}

/// Parses `/proc/self/cgroup`. Each line has a number, controller names (none in version 2) and a
/// path, separated by colons.
fn own_path(own: &str, is_wanted: impl Fn(&str) -> bool) -> Option<&Path> {
    let mut lines = own.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    lines.find(|(names, _)| is_wanted(names)).map(|(_, path)| Path::new(path))
}

/// Returns the tool's own group, or the root of the mount if that group is not below it.
fn own_group(tree: &Tree, path: &Path) -> PathBuf {
    path.strip_prefix(&tree.root).map_or_else(|_| tree.at.clone(), |below| tree.at.join(below))
}

/// The mounted hierarchies. A machine may have both versions at once.
fn trees() -> io::Result<Vec<Tree>> {
    let mounts = mount_table()?.into_iter();
    Ok(mounts.filter_map(|mount| tree(mount.kind, mount.at, mount.root, &mount.options)).collect())
}

fn tree(kind: String, at: PathBuf, root: PathBuf, options: &str) -> Option<Tree> {
    let (version, controllers) = match kind.as_str() {
        "cgroup" => (Version::One, options.split(',').map(str::to_owned).collect()),
        "cgroup2" => (Version::Two, Vec::new()),
        _ => return None,
    };
    Some(Tree { version, at, root, controllers })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mounted_tree(kind: &str, at: &str, root: &str, options: &str) -> Tree {
        tree(kind.into(), at.into(), root.into(), options).unwrap()
    }

    #[test]
    fn version_1_uses_own_group_in_each_hierarchy() {
        let trees = [
            mounted_tree("cgroup2", "/sys/fs/cgroup/unified", "/", "rw"),
            mounted_tree("cgroup", "/sys/fs/cgroup/cpu,cpuacct", "/", "rw,cpu,cpuacct"),
            mounted_tree("cgroup", "/sys/fs/cgroup/memory", "/docker/7", "rw,memory"),
        ];
        let own = "9:name=systemd:/\n4:memory:/docker/7/job\n2:cpu,cpuacct:/jobs/1\n0::/user\n";
        let places = find(&trees, own, |_| "cpu memory".into()).unwrap();
        let cpu = "/sys/fs/cgroup/cpu,cpuacct/jobs/1".into();
        let memory = "/sys/fs/cgroup/memory/job".into();
        assert_eq!(places, Parents { version: Version::One, cpu, memory });
    }

    #[test]
    fn version_2_uses_nearest_ancestor_with_both_controllers() {
        let trees = [mounted_tree("cgroup2", "/sys/fs/cgroup", "/", "rw,nsdelegate")];
        let own = "0::/user.slice/user-0.slice/session-1.scope\n";
        let passed_on = |group: &Path| match group.to_str() {
            Some("/sys/fs/cgroup/user.slice/user-0.slice") => "pids memory\n".to_owned(),
            Some("/sys/fs/cgroup/user.slice") => "cpu memory pids\n".to_owned(),
            Some("/sys/fs/cgroup") => "cpuset cpu io memory pids\n".to_owned(),
            _ => "\n".to_owned(),
        };
        let places = find(&trees, own, passed_on).unwrap();
        let place = PathBuf::from("/sys/fs/cgroup/user.slice");
        assert_eq!(places, Parents { version: Version::Two, cpu: place.clone(), memory: place });
        let error = find(&trees, own, |_| "pids\n".into()).unwrap_err();
        assert!(
            error.to_string().contains("no control group from /sys/fs/cgroup/user.slice"),
            "{error}"
        );
        assert!(find(&[], own, |_| String::new()).is_err());
    }

    #[test]
    fn other_file_system_is_not_a_hierarchy() {
        assert_eq!(tree("ext4".into(), "/".into(), "/".into(), "rw,cpu,memory"), None);
    }
}
