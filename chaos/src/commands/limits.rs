//! Limits of the commands.

use std::time::Duration;

use stampede_chaos_scenario::{RealTraffic, Share, Span};

/// Concurrent drills in a suite. The port blocks would allow far more.
pub const JOBS_MAX: u16 = 32;

/// An explored scenario gets faults until its fault phase is this long. Many short runs try more
/// combinations than a few long ones, and shrink faster.
pub(crate) const EXPLORED_FAULTS_MS: u64 = 14_000;
/// As [`EXPLORED_FAULTS_MS`], for a scenario with a disaster, which needs most of the run.
pub(crate) const FAULTS_BEFORE_DISASTER_MS: u64 = 5_000;
/// Duration of the traffic from a disaster until the heal. It covers the lag, the restore and the
/// operator's steps.
pub(crate) const AFTER_DISASTER_MS: u64 = 16_000;
/// Longest duration of an explored fault that has no sample in `parts.toml`. It is long enough for
/// an election.
pub(crate) const EXPLORED_FAULT_MS_MAX: u64 = 1_500;
/// Time between two explored faults, for a restart and an election.
pub(crate) const RECOVERY_MS: u64 = 2_500;
/// Time between two explored faults if a node must be repaired or replaced, or if the first fault
/// takes time to set up.
pub(crate) const REPAIR_MS: u64 = 5_000;
/// Time after a lasting fault. It is long enough to show an outage that the node's return causes.
pub(crate) const RETURN_MS: u64 = 12_000;
/// Time for the replacement of a member before a lasting fault, even if the leader crashes in it.
pub(crate) const REPLACEMENT_MS: u64 = 12_000;
/// A slower purchase has failed. This is the deadline that the manual suggests for a call.
pub(crate) const PURCHASE_MS_MAX: u64 = 2_000;
/// The payment window of a scenario with purchases. A notification that the load balancer retries
/// twice must still find its order open.
pub(crate) const PURCHASE_WINDOW_MS: u64 = 6_000;
/// The order rate on a busy machine. It is the lowest rate of a scenario with brief faults.
pub(crate) const BUSY_ORDER_RATE: &str = "60/s";
/// Time for shrinking one failure of an exploration, which is enough for ten to twenty runs.
pub(crate) const SHRINK_TIME_MAX: Duration = Duration::from_secs(10 * 60);
/// After this many failures of the tool in a row, the cause is the machine and not the seed.
pub(crate) const TOOL_FAILURES_MAX: usize = 3;
/// An exploration stops when this many runs have not held, because each such run keeps its nodes'
/// data on disk.
pub(crate) const KEPT_RUNS_MAX: usize = 50;
/// Width of the lists in a summary, which fits a terminal.
pub(crate) const SUMMARY_COLUMNS: usize = 80;
/// Runs on each side of `diff` from which it judges a difference. Two give no usable spread.
pub(crate) const DIFF_RUNS_MIN: usize = 3;
/// The smallest change that `diff` reports, as a share of the first side's median. A few runs may
/// agree almost exactly by chance.
pub(crate) const DIFF_CHANGE_MIN: f64 = 0.1;

/// Steps that the wall time of a capacity search allows for. A search needs about fifteen.
pub(crate) const CAPACITY_STEPS_MAX: u32 = 40;
/// Time for the start of a capacity search, and for scanning its orders afterwards.
pub(crate) const CAPACITY_SETTLING_MAX: Duration = Duration::from_secs(20 * 60);
/// The longest step. With it, the wall time of a search is the longest that a scenario allows.
pub const CAPACITY_STEP_MAX: Duration = Duration::from_secs(5 * 60);
/// The highest goal for the p99. A call times out after this long.
pub const CAPACITY_P99_MAX: Duration = Duration::from_secs(5);
/// The most orders of a search. The checker keeps a few hundred bytes of each in memory.
pub const CAPACITY_PURCHASES_MAX: i64 = 20_000_000;
/// The space that a purchase may take in the run's folder, which holds the data of local nodes.
pub(crate) const PURCHASE_FOLDER_KIB: u64 = 16;
/// The guard of a capacity search on a live cluster, which trips at the second bad reading. The
/// default guard waits as long as a step lasts, so every pause between steps would reset it.
pub const CAPACITY_REAL_TRAFFIC: RealTraffic =
    RealTraffic { failing: Share::from_percent(5), lasts: Span::from_millis(1_000) };
