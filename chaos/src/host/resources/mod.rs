//! Resource limits for a node: CPU and memory through its own control group, and file descriptors
//! through a process limit ([`descriptors`]).
//!
//! Control groups need root on Linux. A node's process joins its group right after it starts, so
//! that all of its memory is counted. Each group is recorded in the run's undo journal before it is
//! created, and removed after the process exits. A process limit ends with the process.

mod cgroup;
pub mod descriptors;
pub mod footprint;
pub mod probe;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use nix::errno::Errno;
use stampede_chaos_scenario::Share;
use stampede_chaos_util::text_file::read;

use crate::undo::cgroup::remove;
use crate::undo::{Journal, Undo, name_of};
use cgroup::Version;

/// Accounting period of a CPU quota, in microseconds: the default of the kernel and of containers.
const PERIOD_US: u64 = 100_000;
/// Quota per period of a node with a permanent CPU share, in microseconds. It is short so that the
/// node looks like a slow machine, not one that pauses. The kernel's minimum is 1,000.
const SLOW_QUOTA_US: u64 = 2_000;

/// The control group of one node.
pub struct ControlGroup {
    version: Version,
    cpu: PathBuf,
    memory: PathBuf,
    /// The node's share of one core when no fault is active.
    cpu_share: Option<Share>,
    journal: Journal,
}

impl ControlGroup {
    /// Creates an empty group, limited only by `cpu_share`. `run` must be the canonical path of the
    /// run's folder, because the scan for leftovers derives the group's name from that path.
    ///
    /// # Errors
    /// The process is not root, or the CPU and memory controllers are unavailable.
    pub fn make(
        run: &Path,
        node: u16,
        cpu_share: Option<Share>,
        journal: Journal,
    ) -> anyhow::Result<Self> {
        let places = cgroup::parents()?;
        let name = format!("{}-{node}", name_of(run));
        let cpu = places.cpu.join(&name);
        let memory = places.memory.join(&name);
        let group = Self { version: places.version, cpu, memory, cpu_share, journal };
        for at in group.directories() {
            group.journal.will(&undo(at)).context("writing the undo journal")?;
            fs::create_dir(at)
                .with_context(|| format!("creating the control group {}", at.display()))?;
        }
        group.limit_cpu(None)?;
        Ok(group)
    }

    /// Returns the group's directories. Version 2 has only one.
    fn directories(&self) -> BTreeSet<&Path> {
        [self.cpu.as_path(), self.memory.as_path()].into()
    }

    /// Moves a process into the group. Its future children inherit the group.
    ///
    /// # Errors
    /// The process has exited.
    pub fn take_in(&self, pid: u32) -> anyhow::Result<()> {
        self.directories()
            .into_iter()
            .try_for_each(|at| write(&at.join("cgroup.procs"), &pid.to_string()))
    }

    /// Limits the CPU to a share of one core. `None` restores the node's normal share.
    ///
    /// # Errors
    /// The system refuses.
    pub fn limit_cpu(&self, share_of_a_core: Option<Share>) -> anyhow::Result<()> {
        let (quota_us, period_us) = match (share_of_a_core, self.cpu_share) {
            (Some(limit), _) => {
                (Some(PERIOD_US * u64::from(limit.ppm()) / u64::from(Share::WHOLE)), PERIOD_US)
            }
            (None, Some(slow)) => (
                Some(SLOW_QUOTA_US),
                SLOW_QUOTA_US * u64::from(Share::WHOLE) / u64::from(slow.ppm()),
            ),
            (None, None) => (None, PERIOD_US),
        };
        match (self.version, quota_us) {
            (Version::One, None) => write(&self.cpu.join("cpu.cfs_quota_us"), "-1"),
            (Version::One, Some(quota_us)) => {
                write(&self.cpu.join("cpu.cfs_period_us"), &period_us.to_string())?;
                write(&self.cpu.join("cpu.cfs_quota_us"), &quota_us.to_string())
            }
            (Version::Two, None) => write(&self.cpu.join("cpu.max"), &format!("max {period_us}")),
            (Version::Two, Some(quota_us)) => {
                write(&self.cpu.join("cpu.max"), &format!("{quota_us} {period_us}"))
            }
        }
    }

    /// Returns how often the group was throttled.
    ///
    /// # Errors
    /// The counter cannot be read.
    pub fn times_throttled(&self) -> anyhow::Result<u64> {
        count(&self.cpu.join("cpu.stat"), "nr_throttled")
    }

    /// Limits the memory. `None` removes the limit. Version 1 rejects a limit below the
    /// unreclaimable usage. The limit is then set to the current usage, so that any growth exceeds
    /// it, and the caller may retry.
    ///
    /// # Errors
    /// The system refuses.
    pub fn limit_memory(&self, bytes: Option<u64>) -> anyhow::Result<()> {
        let at = match self.version {
            Version::One => self.memory.join("memory.limit_in_bytes"),
            Version::Two => self.memory.join("memory.max"),
        };
        let Some(bytes) = bytes else {
            return write(&at, if self.version == Version::One { "-1" } else { "max" });
        };
        match fs::write(&at, bytes.to_string()) {
            Err(error) if error.raw_os_error() == Some(Errno::EBUSY as i32) => {
                self.limit_to_current_usage(&at)
            }
            written => written.with_context(|| format!("writing {bytes} to {}", at.display())),
        }
    }

    fn limit_to_current_usage(&self, at: &Path) -> anyhow::Result<()> {
        const TRIES_MAX: u32 = 100;
        for _ in 0..TRIES_MAX {
            // Read the usage again for each try, because it may grow between the read and the
            // write. It falls to zero if the process exits.
            let in_use = read(&self.memory.join("memory.usage_in_bytes"))?;
            match fs::write(at, in_use.trim()) {
                Err(error) if error.raw_os_error() == Some(Errno::EBUSY as i32) => {}
                written => return written.with_context(|| format!("writing to {}", at.display())),
            }
        }
        bail!("cannot set the limit in {}: the kernel keeps returning EBUSY", at.display())
    }

    /// Returns how often the group hit its memory limit, causing reclaim or an OOM kill.
    ///
    /// # Errors
    /// The counter cannot be read.
    pub fn times_short_of_memory(&self) -> anyhow::Result<u64> {
        match self.version {
            Version::One => {
                let at = self.memory.join("memory.failcnt");
                read(&at)?.trim().parse().with_context(|| format!("reading {}", at.display()))
            }
            Version::Two => count(&self.memory.join("memory.events"), "max"),
        }
    }

    /// Returns the number of OOM kills in the group.
    ///
    /// # Errors
    /// The counter cannot be read.
    pub fn killed_for_memory(&self) -> anyhow::Result<u64> {
        let file =
            if self.version == Version::One { "memory.oom_control" } else { "memory.events" };
        count(&self.memory.join(file), "oom_kill")
    }

    /// Removes the CPU and memory limits that faults have set.
    ///
    /// # Errors
    /// The system refuses.
    pub fn lift(&self) -> anyhow::Result<()> {
        self.limit_cpu(None)?;
        self.limit_memory(None)
    }

    /// Removes the group.
    ///
    /// # Errors
    /// A process is still in it.
    pub fn release(&self) -> anyhow::Result<()> {
        for at in self.directories() {
            remove(at)?;
            self.journal.done(&undo(at)).context("writing the undo journal")?;
        }
        Ok(())
    }
}

fn undo(at: &Path) -> Undo {
    Undo::Group { at: at.to_owned() }
}

fn write(at: &Path, text: &str) -> anyhow::Result<()> {
    fs::write(at, text).with_context(|| format!("writing {text} to {}", at.display()))
}

/// Reads a counter from a file with one name and number per line.
fn count(at: &Path, name: &str) -> anyhow::Result<u64> {
    let text = read(at)?;
    let number = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok());
    number.with_context(|| format!("{} has no {name} counter", at.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A group backed by ordinary files instead of the kernel.
    fn group(version: Version, files: &[(&str, &str)]) -> (tempfile::TempDir, ControlGroup) {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(folder.path().join(name), text).unwrap();
        }
        let run = tempfile::tempdir().unwrap();
        let at = folder.path().to_owned();
        (
            folder,
            ControlGroup {
                version,
                cpu: at.clone(),
                memory: at,
                cpu_share: None,
                journal: Journal::create(run.path()).unwrap(),
            },
        )
    }

    #[test]
    fn version_2_writes_cpu_max_and_memory_max() {
        let events = "low 0\nhigh 0\nmax 17\noom 3\noom_kill 2\noom_group_kill 0\n";
        let (folder, group) = group(
            Version::Two,
            &[("memory.events", events), ("cpu.stat", "usage_usec 5\nnr_throttled 4\n")],
        );
        let said = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
        group.limit_cpu(Some(Share::from_percent(10))).unwrap();
        group.limit_memory(Some(32 << 20)).unwrap();
        group.take_in(7).unwrap();
        assert_eq!(
            (said("cpu.max"), said("memory.max")),
            ("10000 100000".into(), "33554432".into())
        );
        assert_eq!(said("cgroup.procs"), "7");
        group.lift().unwrap();
        assert_eq!((said("cpu.max"), said("memory.max")), ("max 100000".into(), "max".into()));
        let counts =
            (group.times_throttled(), group.times_short_of_memory(), group.killed_for_memory());
        assert_eq!((counts.0.unwrap(), counts.1.unwrap(), counts.2.unwrap()), (4, 17, 2));
    }

    #[test]
    fn lifting_restores_permanent_cpu_share() {
        let (folder, mut group) = group(Version::Two, &[]);
        group.cpu_share = Some(Share::from_percent(20));
        group.limit_cpu(Some(Share::from_percent(10))).unwrap();
        group.lift().unwrap();
        assert_eq!(fs::read_to_string(folder.path().join("cpu.max")).unwrap(), "2000 10000");
    }

    #[test]
    fn version_1_writes_quota_and_byte_limit() {
        let control = "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n";
        let (folder, group) =
            group(Version::One, &[("memory.failcnt", "17\n"), ("memory.oom_control", control)]);
        let said = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
        group.limit_cpu(Some(Share::from_percent(10))).unwrap();
        group.limit_memory(Some(32 << 20)).unwrap();
        assert_eq!(
            (said("cpu.cfs_period_us"), said("cpu.cfs_quota_us")),
            ("100000".into(), "10000".into())
        );
        assert_eq!(said("memory.limit_in_bytes"), "33554432");
        group.lift().unwrap();
        assert_eq!(
            (said("cpu.cfs_quota_us"), said("memory.limit_in_bytes")),
            ("-1".into(), "-1".into())
        );
        assert_eq!(
            (group.times_short_of_memory().unwrap(), group.killed_for_memory().unwrap()),
            (17, 2)
        );
        assert!(group.times_throttled().is_err(), "there is no cpu.stat");
    }
}
