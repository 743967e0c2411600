//! Search for processes in the network namespaces of a run. Each namespace is unnamed and
//! disappears with its last process.

use std::fs;
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::bail;

use super::scan::pids;

/// Interval between checks of whether the namespaces are empty.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Processes that see the interface `link`.
///
/// # Errors
/// `/proc` cannot be read.
pub(super) fn processes_with_interface(link: &str) -> io::Result<Vec<u32>> {
    Ok(pids()?.filter(|pid| has_interface(*pid, link)).collect())
}

/// Whether the process sees the interface `link`.
pub(super) fn has_interface(pid: u32, link: &str) -> bool {
    // proc_pid_net(5): each interface has a line that starts with its name. The file is unreadable
    // once the process has exited.
    let is_link =
        |line: &str| line.trim_start().strip_prefix(link).is_some_and(|rest| rest.starts_with(':'));
    fs::read_to_string(format!("/proc/{pid}/net/dev")).is_ok_and(|table| table.lines().any(is_link))
}

/// Waits until no process is in the namespaces. Waiting is enough: the processes in the journal are
/// already killed, and a process that started too late to be recorded exits by itself.
///
/// # Errors
/// A process is still in one of the namespaces after `deadline`.
pub(super) fn wait_empty(link: &str, deadline: Duration) -> anyhow::Result<()> {
    let end = Instant::now() + deadline;
    loop {
        let within = processes_with_interface(link)?;
        if within.is_empty() {
            return Ok(());
        }
        if Instant::now() >= end {
            bail!("processes are still in them: {within:?}");
        }
        sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interface_is_matched_by_its_full_name() {
        let me = std::process::id();
        assert_eq!(
            processes_with_interface("lo").unwrap().contains(&me),
            cfg!(target_os = "linux")
        );
        assert!(!processes_with_interface("l").unwrap().contains(&me));
        assert!(wait_empty("l", Duration::ZERO).is_ok());
    }
}
