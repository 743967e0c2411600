//! Child processes, and the resources that Linux reports for them.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use procfs_core::FromRead;
use procfs_core::process::{Stat, Status};
use serde_json::Value;

use super::failed::BenchError;

/// The unit of CPU times in `/proc` (`USER_HZ`).
const TICK_MS: u64 = 10;
const MEMORY_POLL: Duration = Duration::from_millis(20);
const LOG_TAIL_LINES: usize = 10;

pub struct Finished {
    pub stdout: String,
    pub took: Duration,
    /// The kernel's high-water mark, last read at most [`MEMORY_POLL`] before the exit.
    pub resident_mib_max: u64,
}

impl Finished {
    pub fn json(&self) -> Result<Value, BenchError> {
        serde_json::from_str(&self.stdout)
            .map_err(|error| BenchError::failed("reading a command's output", error))
    }
}

/// Runs a command, which must succeed.
pub async fn run(command: Command) -> Result<Finished, BenchError> {
    let program = command.get_program().display().to_string();
    let failed = |cause: String| BenchError::Program { program: program.clone(), cause };
    let mut command = tokio::process::Command::from(command);
    let begun = Instant::now();
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let child = command.spawn().map_err(|error| failed(error.to_string()))?;
    let pid = child.id().unwrap_or_default();
    let mut resident_mib_max = 0;
    let mut exit = std::pin::pin!(child.wait_with_output());
    let output = loop {
        match tokio::time::timeout(MEMORY_POLL, &mut exit).await {
            Ok(output) => break output?,
            Err(_) => resident_mib_max = resident_mib_max.max(memory(pid).resident_mib_max),
        }
    };
    if !output.status.success() {
        return Err(failed(format!(
            "{}: {}",
            output.status,
            String::from_utf8_lossy(&output.stderr).trim()
        )));
    }
    Ok(Finished {
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        took: begun.elapsed(),
        resident_mib_max,
    })
}

/// Returns the first line of a program's `--version`. `setting` is the variable that locates it.
pub async fn version(mut command: Command, setting: &'static str) -> Result<String, BenchError> {
    command.arg("--version");
    let finished = run(command)
        .await
        .map_err(|error| BenchError::Setting { name: setting, cause: error.to_string() })?;
    Ok(finished.stdout.lines().next().unwrap_or_default().to_owned())
}

pub fn signal(pid: u32, name: &str) -> bool {
    Command::new("kill")
        .args(["-s", name, &pid.to_string()])
        .status()
        .is_ok_and(|status| status.success())
}

/// Confines all threads of a process, and its later children, to these cores.
pub fn pin(pid: u32, cores: &str) -> bool {
    Command::new("taskset")
        .args(["-acp", cores, &pid.to_string()])
        .output()
        .is_ok_and(|output| output.status.success())
}

pub fn log_tail(path: impl AsRef<Path>) -> String {
    let log = fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<_> = log.lines().collect();
    lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n")
}

pub struct Memory {
    pub resident_mib: u64,
    pub resident_mib_max: u64,
}

/// Returns zeros for a process that has exited.
pub fn memory(pid: u32) -> Memory {
    let (now, peak) = Status::from_file(format!("/proc/{pid}/status"))
        .map_or((None, None), |status| (status.vmrss, status.vmhwm));
    Memory { resident_mib: now.unwrap_or(0) / 1024, resident_mib_max: peak.unwrap_or(0) / 1024 }
}

fn stat(pid: u32) -> Option<Stat> {
    Stat::from_file(format!("/proc/{pid}/stat")).ok()
}

/// Returns whether a child that has not been waited for has exited.
pub fn has_exited(pid: u32) -> bool {
    stat(pid).is_some_and(|stat| stat.state == 'Z')
}

/// Returns the user and system time of a process, and of its children that have exited.
pub fn cpu_time(pid: u32) -> Duration {
    let ticks = stat(pid)
        .map_or(0, |stat| stat.utime + stat.stime + (stat.cutime + stat.cstime).unsigned_abs());
    Duration::from_millis(ticks * TICK_MS)
}

/// Returns the user and system time of the commands that the driver has run to their end.
pub fn cpu_time_of_commands() -> Duration {
    let ticks = stat(std::process::id()).map_or(0, |stat| stat.cutime + stat.cstime);
    Duration::from_millis(ticks.unsigned_abs() * TICK_MS)
}

/// Like [`cpu_time`], for several processes and with their running children.
pub fn cpu_time_with_children(pids: &[u32]) -> Duration {
    with_children(pids).into_iter().map(cpu_time).sum()
}

/// Returns the processes, and then their running children.
pub fn with_children(pids: &[u32]) -> Vec<u32> {
    let all = fs::read_dir("/proc")
        .into_iter()
        .flatten()
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let children =
        all.filter(|pid| stat(*pid).is_some_and(|stat| pids.contains(&stat.ppid.unsigned_abs())));
    pids.iter().copied().chain(children).collect()
}
