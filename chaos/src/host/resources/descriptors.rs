//! File descriptor limit of a running process, set with `prlimit(2)` on Linux.
//!
//! It needs no root for the user's own processes, and ends with the process.

use std::collections::BTreeSet;
use std::fs;

use anyhow::Context;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

/// Lets the process open only `spare` more descriptors; open ones are unaffected. Returns the new
/// limit, for [`are_exhausted`]. The limit bounds descriptor numbers, and the kernel always assigns
/// the lowest free one.
///
/// # Errors
/// The process does not exist, or belongs to another user.
pub fn limit_to_spare(pid: u32, spare: u32) -> anyhow::Result<u64> {
    let taken = numbers(pid)?;
    let mut free = (0..).filter(|number| !taken.contains(number));
    let limit = free.nth(spare as usize).context("no descriptor number is free")?;
    set(pid, Rlimit { current: Some(limit), ..own() })?;
    Ok(limit)
}

/// Returns whether every descriptor below `limit` is in use.
///
/// # Errors
/// The process does not exist, or belongs to another user.
pub fn are_exhausted(pid: u32, limit: u64) -> anyhow::Result<bool> {
    let taken = numbers(pid)?;
    Ok((0..limit).all(|number| taken.contains(&number)))
}

/// Resets the limit of the process to the tool's own limit, which the process inherited at its
/// start.
///
/// # Errors
/// The process does not exist, or belongs to another user.
pub fn lift(pid: u32) -> anyhow::Result<()> {
    set(pid, own())
}

fn own() -> Rlimit {
    getrlimit(Resource::Nofile)
}

fn set(pid: u32, limit: Rlimit) -> anyhow::Result<()> {
    let process = i32::try_from(pid).ok().and_then(Pid::from_raw).context("invalid process id")?;
    prlimit(Some(process), Resource::Nofile, limit)
        .with_context(|| format!("limiting the descriptors of process {pid}"))?;
    Ok(())
}

pub(super) fn numbers(pid: u32) -> anyhow::Result<BTreeSet<u64>> {
    let open = fs::read_dir(format!("/proc/{pid}/fd"))
        .with_context(|| format!("listing the descriptors of process {pid}"))?;
    Ok(open.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// Starts a process and waits for its first output, after which its loader opens and closes no
    /// more files.
    fn idle_process() -> Child {
        let mut child =
            Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        child.stdin.as_mut().unwrap().write_all(b"\n").unwrap();
        child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        child
    }

    #[test]
    fn limit_keeps_open_descriptors_and_allows_spare_ones() {
        let mut child = idle_process();
        let pid = child.id();
        let taken = numbers(pid).unwrap();
        let limit = limit_to_spare(pid, 2).unwrap();
        assert_eq!((0..limit).filter(|number| !taken.contains(number)).count(), 2);
        assert!(
            !are_exhausted(pid, limit).unwrap()
                && are_exhausted(pid, limit_to_spare(pid, 0).unwrap()).unwrap()
        );
        lift(pid).unwrap();
        let text = fs::read_to_string(format!("/proc/{pid}/limits")).unwrap();
        let soft = text.lines().find_map(|line| {
            line.strip_prefix("Max open files")?.split_whitespace().next()?.parse().ok()
        });
        assert_eq!(soft, own().current);
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(limit_to_spare(pid, 2).is_err() && lift(pid).is_err(), "it is gone");
    }
}
