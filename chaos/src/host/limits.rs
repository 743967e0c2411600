//! Limits and timeouts of the changes to this machine.

use std::time::Duration;

/// Time for a resource limit that `doctor` tests to take effect.
pub(crate) const PROBE_LIMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// Size of the disk that tests whether disks can be created. It is less than ext4 needs for a
/// journal.
pub(crate) const PROBE_DISK_BYTES: u64 = 16 << 20;
/// The watchdog thaws a frozen disk this long after its fault should have ended.
pub(crate) const FREEZE_SLACK: Duration = Duration::from_secs(5);
/// Time for which clean-up is retried, for example while a file is open or a process does not die.
pub(crate) const HEAL_DEADLINE: Duration = Duration::from_secs(20);
/// Time for processes that a killed tool had just started to become visible. Between fork and exec
/// a process does not name the run's folder.
pub const ORPHAN_WAIT: Duration = Duration::from_secs(2);
/// Timeout of one command of a cluster file. Starting a pod takes a while.
pub const COMMAND_DEADLINE: Duration = Duration::from_secs(30);
/// Delay between attempts of an undo command, which may cross a network to a busy machine.
pub(crate) const UNDO_COMMAND_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Time for a killed process to exit. A graceful stop has `STOP_DEADLINE`.
pub const KILL_DEADLINE: Duration = Duration::from_secs(5);
pub const STOP_DEADLINE: Duration = Duration::from_secs(20);
/// Time for a process that has released its memory to close its files, however busy the machine's
/// disks are.
pub(crate) const EXITING_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval at which contention for the CPU is measured. It is well below the timeouts that end a
/// run, and spans 50 of each core's ticks.
pub(crate) const CONTENTION_INTERVAL: Duration = Duration::from_millis(500);
/// Length of the first measurement, for which the run waits.
pub(crate) const FIRST_CONTENTION_INTERVAL: Duration = Duration::from_millis(100);
