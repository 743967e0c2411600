//! Capability probes for resource limits: each limits a process and waits for the limit to take
//! effect.

use std::io::{Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

use super::Group;
use super::descriptors::leave;
use crate::host::probe;
use crate::host::undo::{Identity, Journal, Undo};
use crate::limits;
use crate::scenario::Share;

/// Interval between checks of whether a limit has taken effect.
const LOOK_PAUSE: Duration = Duration::from_millis(10);
/// A busy loop.
const BUSY: &str = "while :; do :; done";
/// Buffers one line of four times [`MEMORY_BYTES`].
const GREEDY: &str = "head -c 67108864 /dev/zero | tail -n 1 > /dev/null";
const MEMORY_BYTES: u64 = 16 << 20;
/// Opens one more file, and waits if that succeeds.
const CURIOUS: &str = "exec 3</dev/null; read gone";

/// Probes the CPU and memory limits in a temporary run folder below `runs`. `tool` is this program,
/// for the watchdog.
///
/// # Errors
/// A limit cannot be set or has no effect, or the probe left something behind.
pub fn groups(runs: &Path, tool: &Path) -> anyhow::Result<()> {
    probe::within(runs, tool, |folder, journal, _| {
        let group = Group::make(folder, 1, None, journal.clone()).context("creating a control group")?;
        let mut busy = Gated::start(BUSY, folder, journal)?;
        group.take_in(busy.pid())?;
        group.limit_cpu(Some(Share::from_percent(10))).context("limiting the CPU")?;
        busy.go()?;
        felt("a process that exceeded its CPU limit was not throttled", || Ok(group.times_throttled()? > 0))?;
        drop(busy);
        group.lift()?;
        let mut greedy = Gated::start(GREEDY, folder, journal)?;
        group.take_in(greedy.pid())?;
        group.limit_memory(Some(MEMORY_BYTES)).context("limiting memory")?;
        greedy.go()?;
        felt("a process that exceeded its memory limit was not killed", || Ok(group.killed_for_memory()? > 0))
    })
}

/// Probes the file descriptor limit.
///
/// # Errors
/// The limit cannot be set or has no effect, or the probe left something behind.
pub fn descriptors(runs: &Path, tool: &Path) -> anyhow::Result<()> {
    probe::within(runs, tool, |folder, journal, _| {
        let mut curious = Gated::start(CURIOUS, folder, journal)?;
        leave(curious.pid(), 0)?;
        curious.go()?;
        // The shell exits when a redirection fails.
        felt("a process opened more descriptors than its limit allows", || Ok(curious.0.try_wait()?.is_some()))
    })
}

fn felt(else_why: &str, is_felt: impl FnMut() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    felt_within(limits::PROBE_LIMIT_FELT, else_why, is_felt)
}

fn felt_within(timeout: Duration, else_why: &str, mut is_felt: impl FnMut() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let end = Instant::now() + timeout;
    while !is_felt()? {
        ensure!(Instant::now() < end, "{else_why}");
        sleep(LOOK_PAUSE);
    }
    Ok(())
}

/// A process that waits for a signal to begin, and is killed on drop.
struct Gated(Child);

impl Gated {
    fn start(script: &str, folder: &Path, journal: &Journal) -> anyhow::Result<Self> {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("echo; read go; {script}")]).current_dir(folder);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut gated = Self(command.spawn().context("starting sh")?);
        journal.will(&Undo::Kill(Identity::of(gated.pid())?)).context("writing the undo journal")?;
        // Wait for its first output. Until then its loader opens and closes files, and a limit that
        // counted those would leave it spare descriptors.
        gated.0.stdout.as_mut().expect("stdout is piped").read_exact(&mut [0]).context("sh has exited")?;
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

impl Drop for Gated {
    fn drop(&mut self) {
        // Both fail if it has ended and was waited for.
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
        assert!(felt("never", || nth(3)).is_ok());
        let error =
            felt_within(Duration::ZERO, "a process that exceeded its CPU limit was not throttled", || Ok(false)).unwrap_err();
        assert!(error.to_string().contains("was not throttled"), "{error}");
    }
}
