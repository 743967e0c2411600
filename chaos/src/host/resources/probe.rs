//! Capability probes for resource limits: each limits a process and waits for the limit to take
//! effect.

use std::io::{Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use stampede_chaos_scenario::Share;

use super::ControlGroup;
use super::descriptors::limit_to_spare;
use crate::undo::{Journal, ProcessIdentity, Undo};
use crate::{limits, probe};

/// Interval between checks of whether a limit has taken effect.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A busy loop.
const BUSY_LOOP: &str = "while :; do :; done";
/// Buffers one line of four times [`MEMORY_BYTES`].
const MEMORY_HOG: &str = "head -c 67108864 /dev/zero | tail -n 1 > /dev/null";
const MEMORY_BYTES: u64 = 16 << 20;
/// Opens one more file, and waits if that succeeds.
const OPEN_ONE_FILE: &str = "exec 3</dev/null; read gone";

/// Probes the CPU and memory limits in a temporary run folder below `runs`. `tool` is this program,
/// for the watchdog.
///
/// # Errors
/// A limit cannot be set or has no effect, or the probe left something behind.
pub fn groups(runs: &Path, tool: &Path) -> anyhow::Result<()> {
    probe::within(runs, tool, |folder, journal, _| {
        let group = ControlGroup::make(folder, 1, None, journal.clone())
            .context("creating a control group")?;
        let mut busy = WaitingProcess::start(BUSY_LOOP, folder, journal)?;
        group.take_in(busy.pid())?;
        group.limit_cpu(Some(Share::from_percent(10))).context("limiting the CPU")?;
        busy.go()?;
        wait_for_effect("a process that exceeded its CPU limit was not throttled", || {
            Ok(group.times_throttled()? > 0)
        })?;
        drop(busy);
        group.lift()?;
        let mut greedy = WaitingProcess::start(MEMORY_HOG, folder, journal)?;
        group.take_in(greedy.pid())?;
        group.limit_memory(Some(MEMORY_BYTES)).context("limiting memory")?;
        greedy.go()?;
        wait_for_effect("a process that exceeded its memory limit was not killed", || {
            Ok(group.killed_for_memory()? > 0)
        })
    })
}

/// Probes the file descriptor limit.
///
/// # Errors
/// The limit cannot be set or has no effect, or the probe left something behind.
pub fn descriptors(runs: &Path, tool: &Path) -> anyhow::Result<()> {
    probe::within(runs, tool, |folder, journal, _| {
        let mut opener = WaitingProcess::start(OPEN_ONE_FILE, folder, journal)?;
        limit_to_spare(opener.pid(), 0)?;
        opener.go()?;
        // The shell exits when a redirection fails.
        wait_for_effect("a process opened more descriptors than its limit allows", || {
            Ok(opener.0.try_wait()?.is_some())
        })
    })
}

fn wait_for_effect(
    failure_message: &str,
    has_effect: impl FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    wait_for_effect_within(limits::PROBE_LIMIT_TIMEOUT, failure_message, has_effect)
}

fn wait_for_effect_within(
    timeout: Duration,
    failure_message: &str,
    mut has_effect: impl FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let end = Instant::now() + timeout;
    while !has_effect()? {
        ensure!(Instant::now() < end, "{failure_message}");
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// A process that waits for a signal to begin, and is killed on drop.
struct WaitingProcess(Child);

impl WaitingProcess {
    fn start(script: &str, folder: &Path, journal: &Journal) -> anyhow::Result<Self> {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("echo; read go; {script}")]).current_dir(folder);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut gated = Self(command.spawn().context("starting sh")?);
        journal
            .will(&Undo::Kill(ProcessIdentity::of(gated.pid())?))
            .context("writing the undo journal")?;
        // Wait for the shell's first output, by which time its dynamic loader has closed its files.
        // A descriptor limit that counted those files as open would be too high.
        gated
            .0
            .stdout
            .as_mut()
            .expect("stdout is piped")
            .read_exact(&mut [0])
            .context("sh has exited")?;
        Ok(gated)
    }

    fn pid(&self) -> u32 {
        self.0.id()
    }

    fn go(&mut self) -> anyhow::Result<()> {
        let gate = self.0.stdin.as_mut().expect("stdin is piped");
        gate.write_all(b"go\n").context("sh has exited")
    }
}

impl Drop for WaitingProcess {
    fn drop(&mut self) {
        // Errors are ignored, because the process may already have exited and been reaped.
        let _ended = self.0.kill();
        let _reaped = self.0.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ineffective_limit_is_reported() {
        let looks = std::cell::Cell::new(0);
        let nth = |nth: u32| {
            looks.set(looks.get() + 1);
            Ok(looks.get() == nth)
        };
        assert!(wait_for_effect("never", || nth(3)).is_ok());
        let error = wait_for_effect_within(
            Duration::ZERO,
            "a process that exceeded its CPU limit was not throttled",
            || Ok(false),
        )
        .unwrap_err();
        assert!(error.to_string().contains("was not throttled"), "{error}");
    }
}
