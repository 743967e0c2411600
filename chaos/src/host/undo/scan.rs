//! Scan of the machine for a run's leftovers: mounts, loop devices, processes, partly wiped disks,
//! control groups and occupied network namespaces.
//!
//! An empty network namespace cannot be observed, and the kernel removes it.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use super::{cgroup, name_of, namespace, wiped_disk};

/// Lists the leftovers of the run in `folder`. The watchdog, which exits by itself, is not counted.
///
/// # Errors
/// The machine cannot be inspected, so leftovers cannot be ruled out.
pub fn scan(folder: &Path) -> io::Result<Vec<String>> {
    let folder = match folder.canonicalize() {
        // Nothing can be mounted in a folder that does not exist.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        found => found?,
    };
    let mounts = mounts()?
        .into_iter()
        .filter(|at| at.starts_with(&folder))
        .map(|at| format!("the mount {}", at.display()));
    let loops = loop_files()?.into_iter().filter(|file| file.starts_with(&folder));
    let loops = loops.map(|file| format!("the loop device of {}", file.display()));
    let processes = processes_of(&folder)?.into_iter().map(|pid| format!("process {pid}"));
    let namespaces = namespace::processes_with_interface(&name_of(&folder))?;
    let namespaces =
        namespaces.into_iter().map(|pid| format!("the network namespace of process {pid}"));
    let groups = cgroup::groups_of(&folder)?
        .into_iter()
        .map(|at| format!("the control group {}", at.display()));
    let emptied = wiped_disk::interrupted_wipes(&folder)?
        .into_iter()
        .map(|at| format!("the remains of a lost disk, {}", at.display()));
    Ok(mounts
        .chain(loops)
        .chain(processes)
        .chain(emptied)
        .chain(namespaces)
        .chain(groups)
        .collect())
}

/// # Errors
/// The mount table cannot be read.
pub fn is_mounted(at: &Path) -> io::Result<bool> {
    Ok(mounts()?.iter().any(|mount| mount == at))
}

/// Returns `found` on Linux. Other systems get the empty value `nothing`, because the tool makes no
/// mounts there.
fn linux_only<T>(found: io::Result<T>, nothing: T) -> io::Result<T> {
    if cfg!(target_os = "linux") { found } else { Ok(nothing) }
}

fn mounts() -> io::Result<Vec<PathBuf>> {
    Ok(mount_table()?.into_iter().map(|mount| mount.at).collect())
}

/// One entry in the mount table of this process.
pub(crate) struct Mount {
    pub(crate) at: PathBuf,
    /// The part of the file system that is mounted.
    pub(crate) root: PathBuf,
    pub(crate) kind: String,
    /// Options of the file system, not of the mount.
    pub(crate) options: String,
}

/// # Errors
/// The mount table cannot be read.
pub(crate) fn mount_table() -> io::Result<Vec<Mount>> {
    let table = linux_only(fs::read("/proc/self/mountinfo"), Vec::new())?;
    Ok(table.split(|byte| *byte == b'\n').filter_map(mount).collect())
}

/// Parses a line of proc_pid_mountinfo(5). The root and the mount point are fields 4 and 5. The
/// type and the options follow a hyphen.
fn mount(line: &[u8]) -> Option<Mount> {
    let mut words = line.split(|byte| *byte == b' ').map(unescaped);
    let root = path(words.nth(3)?);
    let at = path(words.next()?);
    let mut behind = words.skip_while(|word| word != b"-").skip(1);
    let mut text = |nth| behind.nth(nth).map(|word| String::from_utf8_lossy(&word).into_owned());
    Some(Mount { at, root, kind: text(0)?, options: text(1)? })
}

fn path(bytes: Vec<u8>) -> PathBuf {
    PathBuf::from(OsString::from_vec(bytes))
}

/// Decodes the octal escapes that the mount table uses for spaces, tabs, newlines and backslashes.
fn unescaped(mut field: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Some((first, rest)) = field.split_first() {
        let escaped = match (first, rest) {
            (b'\\', [a @ b'0'..=b'3', b @ b'0'..=b'7', c @ b'0'..=b'7', ..]) => {
                Some((a - b'0') << 6 | (b - b'0') << 3 | (c - b'0'))
            }
            _ => None,
        };
        bytes.push(escaped.unwrap_or(*first));
        field = if escaped.is_some() { &rest[3..] } else { rest };
    }
    bytes
}

/// The backing files of the loop devices.
fn loop_files() -> io::Result<Vec<PathBuf>> {
    let devices = match fs::read_dir("/sys/block") {
        // A container that hides `/sys/block` has no loop devices.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        devices => devices?,
    };
    let file = |device: fs::DirEntry| fs::read(device.path().join("loop/backing_file")).ok();
    Ok(devices
        .flatten()
        .filter_map(file)
        .map(|file| path(file.strip_suffix(b"\n").unwrap_or(&file).to_vec()))
        .collect())
}

pub(super) fn pids() -> io::Result<impl Iterator<Item = u32>> {
    let processes = match fs::read_dir("/proc") {
        Err(_) if !cfg!(target_os = "linux") => None,
        processes => Some(processes?),
    };
    Ok(processes
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok()))
}

/// Returns the processes that the tool started for the run in `folder`, except the watchdog.
pub(super) fn processes_of(folder: &Path) -> io::Result<Vec<u32>> {
    let is_from_run =
        |pid: &u32| is_started_for(folder, &command_line(*pid)) || is_a_command_in(folder, *pid);
    Ok(pids()?.filter(is_from_run).collect())
}

/// Returns the command line, which is empty once the process has released its memory.
pub(super) fn command_line(pid: u32) -> Vec<u8> {
    fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default()
}

/// Whether this is the command line of a node, `mkfs.ext4` or `mount` for the run in `folder`.
/// Naming the folder is not enough, because an unrelated process such as a pager may name it too.
fn is_started_for(folder: &Path, command_line: &[u8]) -> bool {
    let mut words = command_line.split(|byte| *byte == 0);
    let is_ours = matches!(
        (words.next(), words.next()),
        (Some(b"mount" | b"mkfs.ext4"), _) | (_, Some(b"node"))
    );
    is_ours && names(folder, command_line)
}

/// Matches a sealer, its workers, and a `member` command that the tool runs as an operator would.
/// They name no file of the run, but run in its folder.
fn is_a_command_in(folder: &Path, pid: u32) -> bool {
    matches!(
        command_line(pid).split(|byte| *byte == 0).nth(1),
        Some(b"member" | b"sealer" | b"sealer-worker")
    ) && works_in(folder, pid)
}

fn works_in(folder: &Path, pid: u32) -> bool {
    fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|at| at.starts_with(folder))
}

fn names(folder: &Path, command_line: &[u8]) -> bool {
    command_line
        .split(|byte| *byte == 0)
        .any(|word| Path::new(OsStr::from_bytes(word)).starts_with(folder))
}

/// Whether the process names the run's folder in its command line, has its working directory there,
/// or is in one of the run's network namespaces or control groups.
pub(super) fn belongs_to_run(folder: &Path, pid: u32) -> bool {
    names(folder, &command_line(pid))
        || cgroup::is_in_a_group_of(folder, pid)
        || works_in(folder, pid)
        || namespace::has_interface(pid, &name_of(folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn octal_escapes_are_decoded() {
        assert_eq!(unescaped(br"/a\040b\011c\012d\134e/\377\09"), b"/a b\tc\nd\\e/\xff\\09");
    }

    #[test]
    fn mount_table_line_is_parsed() {
        let line = br"36 35 98:0 /mnt1 /mnt\0402 rw,noatime master:1 shared:3 - cgroup cgroup rw,cpu,cpuacct";
        let Mount { at, root, kind, options } = mount(line).unwrap();
        assert_eq!((at, root), (PathBuf::from("/mnt 2"), PathBuf::from("/mnt1")));
        assert_eq!((kind.as_str(), options.as_str()), ("cgroup", "rw,cpu,cpuacct"));
        assert!(mount(b"").is_none() && mount(b"36 35 98:0 / / rw").is_none());
    }

    #[test]
    fn run_is_not_confused_with_one_that_shares_its_prefix() {
        let line = b"/bin/stampede\0node\0--config\0/drills/run2/nodes/node-1/node.toml\0";
        assert!(is_started_for(Path::new("/drills/run2"), line));
        assert!(!is_started_for(Path::new("/drills/run"), line));
        assert!(
            !is_started_for(
                Path::new("/drills/run2"),
                b"less\0/drills/run2/nodes/node-1/stderr.log\0"
            ),
            "a pager is not a process of the run"
        );
    }

    #[test]
    fn idle_folder_has_no_leftovers() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(scan(folder.path()).unwrap(), Vec::<String>::new());
        assert!(!is_mounted(folder.path()).unwrap());
        assert_eq!(is_mounted(Path::new("/")).unwrap(), cfg!(target_os = "linux"));
    }
}
