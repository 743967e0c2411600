//! Limits, timeouts and intervals of a run.

use std::time::Duration;

/// Open files of a run with REST: the connections to `NODES_MAX` nodes, and the run's own files.
pub(crate) const OPEN_FILES_WANTED: u64 = 10_000;

/// Interval of the fsync probe on the machine's disk.
pub(crate) const MACHINE_SYNC_INTERVAL: Duration = Duration::from_millis(200);
/// How long the tool waits for a signal after an error. The error may be the death of a child from
/// a signal to the process group, which the tool itself has not handled yet.
pub(crate) const INTERRUPT_WAIT: Duration = Duration::from_secs(2);
/// Time for buyers and notifications to finish, beyond the longest stay that the scenario allows.
pub(crate) const FINISH_DEADLINE: Duration = Duration::from_secs(60);
/// Time for all replicas to reach the same applied index in the drain phase.
pub(crate) const CONVERGE_DEADLINE: Duration = Duration::from_secs(60);
/// Interval at which the disk guard measures the run's folder.
pub(crate) const GUARD_INTERVAL: Duration = Duration::from_secs(2);
/// Concurrent scrapes of the tool's own metrics.
pub(crate) const CONCURRENT_SCRAPES_MAX: usize = 8;
/// Time for a scraper to send its request headers.
pub(crate) const SCRAPE_DEADLINE: Duration = Duration::from_secs(10);

/// Time from the end of the old cluster until the new cluster may start. The checker tells their
/// responses apart by time, so all responses of the old cluster must be recorded by then.
pub(crate) const RESTORE_QUIET: Duration = Duration::from_secs(1);
/// Sales that the third cluster of a disaster makes. They are enough to show where its serials
/// begin.
pub(crate) const SPARE_SALES: usize = 10;
/// Time for the third cluster to make [`SPARE_SALES`] sales, or to halt. A healthy cluster needs a
/// second or two.
pub(crate) const SPARE_DEADLINE: Duration = Duration::from_secs(30);
/// Time for which a revived old cluster stays cut off from its backup target, and so may sell.
pub(crate) const SPARE_CUT_OFF: Duration = Duration::from_secs(3);
/// Pause between orders to the third cluster. With [`SPARE_DEADLINE`], it bounds their number.
pub(crate) const SPARE_ORDER_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum number of open orders of the old cluster that the tool pays on the third cluster.
pub(crate) const SPARE_OPEN_ORDERS_MAX: u32 = 20;

/// Deadline of a call to Prometheus or a Pushgateway.
pub(crate) const MONITORING_DEADLINE: Duration = Duration::from_secs(5);
/// The largest accepted response from Prometheus or a Pushgateway. The rules of a large Prometheus
/// take a few megabytes.
pub(crate) const MONITORING_BYTES_MAX: usize = 64 << 20;
/// How often Prometheus is asked for its alerts.
pub(crate) const ALERT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A fault that waits this long for an earlier one is noted as late. Shorter waits are common,
/// because a node takes time to start.
pub(crate) const FAULT_DELAY_NOTED_MS_MIN: f64 = 1_000.0;
/// Restarts of one node after unexpected exits.
pub(crate) const SUPERVISED_RESTARTS_MAX: usize = 3;
/// A cluster that does not serve for this long, with no fault active, counts as lost. The time
/// allows for many elections, or for the slowest start of a node.
pub(crate) const OUTAGE_DEADLINE: Duration = Duration::from_secs(30);
/// Interval at which the nodes are asked whether they serve.
pub(crate) const OUTAGE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Writes count as stalled if a client still sends one this long after the last definite response.
pub(crate) const WRITE_STALL_MIN: Duration = Duration::from_secs(2);
/// Clients that have sent no write for this long are idle. A lack of responses then does not prove
/// a stall.
pub(crate) const WRITE_IDLE_MIN: Duration = Duration::from_secs(10);

/// Pause between two readiness probes of a node. It is small compared with a grace of some seconds.
pub(crate) const READINESS_PAUSE: Duration = Duration::from_millis(500);

/// Threads that send a surge. The kernel shares the cores among threads, and local nodes have about
/// this many busy ones. With fewer, the surge would queue in the tool, and never reach the nodes.
pub(crate) const SURGE_THREADS_MIN: usize = 8;

/// The first rate of a capacity search, in purchases a second. A small cluster serves it.
pub(crate) const FIRST_RATE: u32 = 250;
/// A search gives up if this rate misses the goal. A lower one has too few purchases for a p99.
pub const RATE_MIN: u32 = 10;
/// A search ends when the rates around the limit differ by at most one part in this many.
pub(crate) const RATE_RESOLUTION: u32 = 16;
/// Time for the leader to report a node as down: several of the longest election timeouts.
pub(crate) const DOWN_DEADLINE: Duration = Duration::from_secs(15);
/// Time for the last purchases of a step to end. It allows for several retries of a notification.
pub const STEP_DRAIN_DEADLINE: Duration = Duration::from_secs(30);
/// A delay explains a missed p99 if this many such delays would use it up. A purchase has three
/// calls, of which two wait for the disks of the leader and of a follower.
pub(crate) const NOTABLE_DELAYS_IN_P99: f64 = 5.0;
/// A CPU counts as used up from this share on, because threads also wait for each other.
pub(crate) const CPU_FULL_PERCENT: u64 = 90;
/// The disk space of a paid order on a node, in its ledger and its log.
pub const PURCHASE_BYTES: u64 = 620;
/// The same during compactions and snapshots. `docs/reference/performance.md` gives both figures.
pub const PURCHASE_PEAK_BYTES: u64 = 3 * PURCHASE_BYTES;
