//! The machine: its description, its free ports, and the bytes written to its disks.

use std::fs;

use serde::Serialize;
use stampede_test_support::harness::free_port;

#[derive(Serialize)]
pub struct Machine {
    pub cpu: String,
    pub cores: usize,
    /// The file system that holds the servers' data.
    pub file_system: String,
}

impl Machine {
    pub fn this() -> Self {
        Self {
            cpu: field("/proc/cpuinfo", "model name").unwrap_or_else(|| "unknown".into()),
            cores: std::thread::available_parallelism().map_or(0, usize::from),
            file_system: file_system().unwrap_or_else(|| "unknown".into()),
        }
    }
}

/// A journal doubles the device flushes of a synced append, so ext4 is named with or without one.
fn file_system() -> Option<String> {
    let folder = std::env::temp_dir().canonicalize().ok()?;
    let mounts = fs::read_to_string("/proc/self/mounts").ok()?;
    let holding = mounts.lines().filter_map(|line| match line.split(' ').collect::<Vec<_>>()[..] {
        [device, path, kind, ..] if folder.starts_with(path) => Some((device, path, kind)),
        _ => None,
    });
    let (device, _, kind) = holding.max_by_key(|(_, path, _)| path.len())?;
    let journal_task = fs::canonicalize(device).ok().and_then(|device| {
        fs::read_to_string(format!("/sys/fs/ext4/{}/journal_task", device.file_name()?.display()))
            .ok()
    });
    Some(match journal_task.as_deref().map(str::trim) {
        Some("<none>") => format!("{kind} without a journal"),
        Some(_) => format!("{kind} with a journal"),
        None => kind.to_owned(),
    })
}

fn field(file: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(file).ok()?;
    Some(
        text.lines()
            .find_map(|line| line.strip_prefix(name))?
            .trim_start_matches([' ', '\t', ':'])
            .to_owned(),
    )
}

/// Flushes the page cache, and returns the bytes written to all block devices since boot. The
/// counters of a process would miss the file system's journal.
pub fn bytes_written() -> u64 {
    rustix::fs::sync();
    field("/proc/vmstat", "pgpgout").and_then(|kib| kib.parse::<u64>().ok()).unwrap_or(0) * 1024
}

pub fn free_ports(count: usize) -> Vec<u16> {
    std::iter::repeat_with(free_port).take(count).collect()
}
