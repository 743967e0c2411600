//! Limits, timeouts and intervals of the control of nodes.

use std::time::Duration;

/// Time for one run of `stampede reconcile`, which lists every payment.
pub(crate) const RECONCILE_DEADLINE: Duration = Duration::from_secs(120);

/// Timeout of a status call. The call fails at once for a dead node, and hangs for a paused one.
pub const STATUS_DEADLINE: Duration = Duration::from_millis(150);
/// Timeout of a drill-control call. It is long enough even for a node that has just lost an
/// election.
pub const CONTROL_DEADLINE: Duration = Duration::from_secs(2);

/// Time for one `stampede cert` command, which syncs a few small files.
pub(crate) const CERT_COMMAND_DEADLINE: Duration = Duration::from_secs(30);
/// Size of a node's own disk, which is a sparse file. The longest drill writes a few hundred
/// megabytes.
pub(crate) const DISK_BYTES: u64 = 2 << 30;
/// The minimum free space that a node needs to accept new orders, as the value of
/// `node.disk_floor`. It is far more than a drill writes while the disk is low on space.
pub(crate) const DISK_FLOOR: &str = "256MiB";
/// Time for a new member to catch up, from a snapshot and the entries after it.
pub const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(30);
/// Timeout of a membership command. The command waits for the new member to catch up, and each of
/// its calls takes at most ten seconds.
pub(crate) const MEMBER_COMMAND_DEADLINE: Duration = Duration::from_secs(60);
/// After a kill command, a node counts as down once it has missed this many polls in a row. A
/// single missed poll could be just a late response.
pub(crate) const MISSED_POLLS_UNTIL_DOWN: u32 = 3;
/// Time for a started node to answer its first status call. Replaying a long log takes seconds.
pub const READY_DEADLINE: Duration = Duration::from_secs(30);
/// Time for a node of a live cluster to answer again after a fault. A new pod must be scheduled,
/// and DNS caches the old pod's address for half a minute.
pub(crate) const LIVE_RESTART_DEADLINE: Duration = Duration::from_secs(120);
/// Interval at which the guards poll the nodes.
pub const GUARD_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Pause before a call that prepares or concludes a live drill is sent again.
pub(crate) const LIVE_RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How many of a cluster's most recent drills a live drill chooses from when it retries earlier
/// requests. The number covers more than a year of weekly drills.
pub(crate) const EARLIER_RUNS_LISTED_MAX: usize = 64;
/// Payments of an earlier drill that are retried, each with its order.
pub(crate) const EARLIER_PAYMENTS_MAX: usize = 50;

/// Timeout of a command that backs up, restores or forms a cluster.
pub(crate) const RESTORE_COMMAND_DEADLINE: Duration = Duration::from_secs(120);

/// A node that is this many entries behind is not healthy. The alert on lag has the same bound.
pub(crate) const HEALTHY_LAG_ENTRIES_MAX: u64 = 5_000;
/// Time for a live cluster to become healthy before a run: an election, and a round of the nodes'
/// probes of each other.
pub(crate) const HEALTH_WAIT: Duration = Duration::from_secs(10);
/// Time for a node to give its status before the tool asks the leader whether the node is down. It
/// allows for a TLS handshake with a distant node.
pub(crate) const SILENCE_UNTIL_DOWN: Duration = Duration::from_secs(2);

/// Time from the last renewal of a lease to its expiry. It is longer than an election and several
/// failed renewals. The value must not change, because clusters store it in the lease's series.
pub(crate) const LEASE_DURATION: Duration = Duration::from_secs(20);
/// Interval between renewals. Each adds one order to the cluster's disks.
pub(crate) const LEASE_RENEW_INTERVAL: Duration = Duration::from_secs(4);
/// Timeout of a call about the lease, which may go to a node that a fault has paused or isolated.
pub(crate) const LEASE_CALL_DEADLINE: Duration = Duration::from_secs(3);
/// Maximum number of characters of the host name that a lease records. The host name and the
/// process id together must fit in an account id.
pub(crate) const LEASE_HOST_CHARS_MAX: usize = 40;
/// Time for an ephemeral container to start or exit. It is below `COMMAND_DEADLINE`, so that the
/// cause of a timeout is reported.
pub(crate) const SIDECAR_DEADLINE: Duration = Duration::from_secs(25);
/// Interval between checks of an ephemeral container, each of which runs kubectl.
pub(crate) const SIDECAR_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The product's default for `node.shutdown_timeout`.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest shutdown timeout that a node gets on a busy machine. A stopping node may wait three
/// quarters of this time for a silent peer. That wait must fit into `STOP_DEADLINE` even if the
/// machine becomes quiet, when the deadline is no longer stretched.
pub(crate) const SHUTDOWN_TIMEOUT_MAX: Duration = Duration::from_secs(24);
/// Time for `stampede check invariants`, which replays millions of orders after a bulk load.
pub(crate) const SELF_CHECK_DEADLINE: Duration = Duration::from_secs(1_200);
/// Interval between calls to a node that refuses them until it has caught up.
pub(crate) const CATCH_UP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Polling interval of a load balancer that is starting.
pub(crate) const BALANCER_POLL_INTERVAL: Duration = Duration::from_millis(20);
