//! Measurement of the CPU time that other programs take from a drill, which sets the [`slowdown`].
//!
//! The CPU time of the tool and its descendants does not count as contention. A node that spins or
//! hangs on a quiet machine therefore does not earn longer timeouts. Waits for the disk do not
//! count either: the nodes' own writes cause such waits, and the kernel does not say which process
//! caused them.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use anyhow::{Context, anyhow, bail};
use procfs_core::FromRead;
use procfs_core::process::Stat;
use stampede_chaos_util::limits::{SLOWDOWN_MAX, SLOWDOWN_MIN};
use stampede_chaos_util::slowdown::{self, Summary};

use crate::limits;

/// A thread that keeps the slowdown current, until the meter is finished or dropped.
pub struct Meter {
    stop: Sender<()>,
    thread: JoinHandle<anyhow::Result<Summary>>,
}

impl Meter {
    /// Starts measuring. Returns only after the first measurement, because each node's shutdown
    /// timeout is derived from the slowdown when the node starts.
    ///
    /// # Errors
    /// `/proc` cannot be read, or the thread cannot be started.
    pub fn start() -> anyhow::Result<Self> {
        let mut sampler = Sampler { last: Sample::take()?, peak: 1.0 };
        thread::sleep(limits::FIRST_CONTENTION_INTERVAL);
        sampler.update()?;

        // A brief burst can fill the first measurement, so a longer one replaces a high result.
        if slowdown::is_busy(sampler.peak) {
            sampler.peak = 1.0;
            thread::sleep(limits::CONTENTION_INTERVAL);
            sampler.update()?;
        }

        let (stop, stopped) = mpsc::channel();
        let thread = thread::Builder::new().name("contention".to_owned()).spawn(move || {
            let summary = sampler.run(&stopped);
            slowdown::set(1.0);
            summary
        })?;
        Ok(Self { stop, thread })
    }

    /// # Errors
    /// A measurement failed, so timeouts were not stretched from then on.
    pub fn finish(self) -> anyhow::Result<Summary> {
        drop(self.stop);
        self.thread.join().map_err(|_| anyhow!("the measuring thread panicked"))?
    }
}

struct Sampler {
    last: Option<Sample>,
    peak: f64,
}

impl Sampler {
    fn run(&mut self, stopped: &Receiver<()>) -> anyhow::Result<Summary> {
        let start = Instant::now();
        let lost_at_start = slowdown::time_lost();
        while stopped.recv_timeout(limits::CONTENTION_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            self.update()?;
        }
        let lost = slowdown::time_lost().saturating_sub(lost_at_start);
        let elapsed = start.elapsed();
        let mean = elapsed.div_duration_f64(elapsed.saturating_sub(lost));
        Ok(Summary { mean: mean.min(self.peak), peak: self.peak })
    }

    fn update(&mut self) -> anyhow::Result<()> {
        let Some(sample) = Sample::take()? else { return Ok(()) };
        if let Some(before) = self.last.replace(sample) {
            let factor = sample.slowdown_since(&before);
            slowdown::set(factor);
            self.peak = self.peak.max(factor);
        }
        Ok(())
    }
}

/// The machine's CPU counters. Ticks are summed over all cores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Sample {
    /// All CPU time except `stolen_ticks`.
    available_ticks: u64,
    /// The time that the hypervisor gave to other guests.
    stolen_ticks: u64,
    /// The time of all processes.
    busy_ticks: u64,
    /// The time of the tool and its descendants.
    own_ticks: u64,
    cores: usize,
    /// Threads that run or wait for a core, except the one that takes the sample.
    runnable: u64,
}

impl Sample {
    /// Returns `None` if the tool reaped a child during the sampling, because the sample may then
    /// lack that child's time.
    fn take() -> anyhow::Result<Option<Self>> {
        let read_tool = || Stat::from_file("/proc/self/stat").context("reading /proc/self/stat");
        let before = read_tool()?;
        let own_ticks = family_ticks(&before, &processes().context("listing /proc")?);
        let text = std::fs::read_to_string("/proc/stat").context("reading /proc/stat")?;
        let sample = Self::parse(&text, own_ticks).context("parsing /proc/stat")?;
        let after = read_tool()?;
        Ok((reaped_ticks(&before) == reaped_ticks(&after)).then_some(sample))
    }

    fn parse(text: &str, own_ticks: u64) -> anyhow::Result<Self> {
        let line = |name: &str| {
            let values = text.lines().find_map(|line| line.strip_prefix(name));
            values.with_context(|| format!("no line starts with `{name}`"))
        };
        let ticks: Vec<u64> =
            line("cpu ")?.split_whitespace().map(str::parse).collect::<Result<_, _>>()?;
        let [user, nice, system, idle, iowait, irq, softirq, stolen_ticks, ..] = ticks[..] else {
            bail!("the line `cpu` has only {} values", ticks.len());
        };
        let running: u64 = line("procs_running ")?.trim().parse()?;
        let busy_ticks = user + nice + system;
        let is_core = |line: &&str| line.starts_with("cpu") && !line.starts_with("cpu ");
        Ok(Self {
            available_ticks: busy_ticks + idle + iowait + irq + softirq,
            stolen_ticks,
            busy_ticks,
            own_ticks,
            cores: text.lines().filter(is_core).count(),
            runnable: running.saturating_sub(1),
        })
    }

    fn slowdown_since(&self, before: &Self) -> f64 {
        let available = self.available_ticks.saturating_sub(before.available_ticks).max(1);
        let stolen = self.stolen_ticks.saturating_sub(before.stolen_ticks);
        let busy = self.busy_ticks.saturating_sub(before.busy_ticks);
        let own = self.own_ticks.saturating_sub(before.own_ticks);
        let taken_by_others = busy.saturating_sub(own);
        let left_by_others = available.saturating_sub(taken_by_others).max(1);

        let by_share = available as f64 / left_by_others as f64;
        // `by_share` overstates the slowdown of an idle drill, because other programs also use the
        // time that the drill does not need. The run queue gives an upper bound: a thread that
        // wakes shares its core only with the threads that are queued there.
        let by_queue = 1.0 + self.runnable as f64 / self.cores.max(1) as f64;
        let by_hypervisor = (available + stolen) as f64 / available as f64;
        let factor = by_share.min(by_queue) * by_hypervisor;
        if factor < SLOWDOWN_MIN { 1.0 } else { factor.min(f64::from(SLOWDOWN_MAX)) }
    }
}

fn processes() -> std::io::Result<Vec<Stat>> {
    let mut processes = Vec::new();
    for entry in std::fs::read_dir("/proc")? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().parse::<u32>().is_ok() {
            // The process may have exited since it was listed.
            processes.extend(Stat::from_file(entry.path().join("stat")).ok());
        }
    }
    Ok(processes)
}

/// The time of a process and of its descendants, including those that have exited.
fn family_ticks(parent: &Stat, processes: &[Stat]) -> u64 {
    let children = processes.iter().filter(|process| process.ppid == parent.pid);
    let living: u64 = children.map(|child| family_ticks(child, processes)).sum();
    parent.utime + parent.stime + reaped_ticks(parent) + living
}

fn reaped_ticks(parent: &Stat) -> u64 {
    (parent.cutime + parent.cstime).unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_programs_cause_a_slowdown() {
        for (case, busy_ticks, own_ticks, stolen_ticks, runnable, expected) in [
            ("nodes that hang", 0, 0, 0, 0, 1.0),
            ("nodes that spin", 100, 100, 0, 40, 1.0),
            ("the kernel's work for the nodes", 100, 80, 0, 40, 1.0),
            ("a compiler beside a busy drill", 100, 25, 0, 12, 4.0),
            ("a compiler beside an idle drill", 100, 0, 0, 2, 2.0),
            ("other guests", 100, 100, 200, 4, 3.0),
            ("an overloaded machine", 100, 1, 0, 200, f64::from(SLOWDOWN_MAX)),
        ] {
            let sample = Sample {
                available_ticks: 100,
                stolen_ticks,
                busy_ticks,
                own_ticks,
                cores: 2,
                runnable,
            };
            assert_eq!(sample.slowdown_since(&Sample::default()), expected, "{case}");
        }
    }

    #[test]
    fn kernel_counters_are_parsed() {
        let text = "cpu  1 2 4 8 16 32 64 128 0 0\ncpu0 1\ncpu1 0\nprocs_running 5\n";
        let expected = Sample {
            available_ticks: 127,
            stolen_ticks: 128,
            busy_ticks: 7,
            own_ticks: 3,
            cores: 2,
            runnable: 4,
        };
        assert_eq!(Sample::parse(text, 3).unwrap(), expected);
        assert!(Sample::parse("cpu  1 2\nprocs_running 5\n", 0).is_err());
    }

    #[test]
    fn own_time_includes_all_descendants_and_no_other_process() {
        let process = |pid, ppid, ticks| {
            let mut process = Stat::from_file("/proc/self/stat").unwrap();
            process.pid = pid;
            process.ppid = ppid;
            process.utime = ticks;
            process.stime = 0;
            process.cutime = 1;
            process.cstime = 0;
            process
        };
        let all = [process(2, 1, 10), process(3, 2, 20), process(4, 3, 40), process(5, 1, 80)];
        assert_eq!(family_ticks(&all[0], &all), 73);
    }
}
