//! Search for processes in the network namespaces of a run. Each namespace is unnamed and
//! disappears with its last process.

use std::fs;
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::bail;

use super::scan::pids;

/// Interval between checks of whether the namespaces are empty.
const LOOK_PAUSE: Duration = Duration::from_millis(10);

/// Processes that see the interface `link`.
///
/// # Errors
/// `/proc` cannot be read.
pub(super) fn within(link: &str) -> io::Result<Vec<u32>> {
    Ok(pids()?.filter(|pid| sees(*pid, link)).collect())
}

/// The process sees the interface `link`.
pub(super) fn sees(pid: u32, link: &str) -> bool {
    // proc_pid_net(5): each interface has a line that starts with its name. The file is unreadable
    // once the process has exited.
    let is_link = |line: &str| line.trim_start().strip_prefix(link).is_some_and(|rest| rest.starts_with(':'));
    fs::read_to_string(format!("/proc/{pid}/net/dev")).is_ok_and(|table| table.lines().any(is_link))
}

/// Waits until no process is in the namespaces. Recorded processes are already killed, and a
/// process that started too late to be recorded exits by itself.
///
/// # Errors
/// A process is still in one after `deadline`.
pub(super) fn wait_empty(link: &str, deadline: Duration) -> anyhow::Result<()> {
    let end = Instant::now() + deadline;
    loop {
        let within = within(link)?;
        if within.is_empty() {
            return Ok(());
        }
        if Instant::now() >= end {
            bail!("processes are still in them: {within:?}");
        }
        sleep(LOOK_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interface_is_matched_by_its_full_name() {
        let me = std::process::id();
        assert_eq!(within("lo").unwrap().contains(&me), cfg!(target_os = "linux"));
        assert!(!within("l").unwrap().contains(&me));
        assert!(wait_empty("l", Duration::ZERO).is_ok());
    }
}
