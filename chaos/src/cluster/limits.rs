//! Limits, timeouts and intervals of the control of nodes.

use std::time::Duration;

/// Time for one run of `stampede reconcile`, which lists every payment.
pub const RECONCILE_DEADLINE: Duration = Duration::from_secs(120);

/// Timeout of a status call. The call fails at once for a dead node, and hangs for a paused one.
pub const STATUS_DEADLINE: Duration = Duration::from_millis(150);
/// Timeout of a drill-control call. A node that has just lost an election responds in time too.
pub const CONTROL_DEADLINE: Duration = Duration::from_secs(2);

/// Time for one `stampede cert` command, which syncs a few small files.
pub const CERT_COMMAND_DEADLINE: Duration = Duration::from_secs(30);
/// Size of a node's own disk, which is a sparse file. The longest drill writes a few hundred
/// megabytes.
pub const DISK_BYTES: u64 = 2 << 30;
/// Free space that a node on such a disk needs to accept new orders, in the syntax of its
/// configuration. It is far more than a drill writes while the disk is low.
pub const DISK_FLOOR: &str = "256MiB";
/// Time for a new member to catch up, from a snapshot and the entries after it.
pub const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(30);
/// Timeout of a membership command. It waits for the new member to catch up, and each of its calls
/// takes at most ten seconds.
pub const MEMBER_COMMAND_DEADLINE: Duration = Duration::from_secs(60);
/// Consecutive missed polls after which a node that a command killed counts as down. One response
/// may just be late.
pub const MISSED_POLLS_UNTIL_DOWN: u32 = 3;
/// Time for a started node to answer its first status call. Replaying a long log takes seconds.
pub const READY_DEADLINE: Duration = Duration::from_secs(30);
/// The same after a fault on a live cluster. A new pod must be scheduled, and DNS caches its old
/// address for half a minute.
pub const LIVE_RESTART_DEADLINE: Duration = Duration::from_secs(120);
/// Interval at which the guards poll the nodes.
pub const GUARD_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Pause before a call that prepares or concludes a live drill is sent again.
pub const LIVE_RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The most recent drills of a cluster, from which a live drill picks some to retry: more than a
/// year of weekly drills.
pub const EARLIER_RUNS_LISTED_MAX: usize = 64;
/// Payments of an earlier drill that are retried, each with its order.
pub const EARLIER_PAYMENTS_MAX: usize = 50;

/// Timeout of a command that backs up, restores or forms a cluster.
pub const RESTORE_COMMAND_DEADLINE: Duration = Duration::from_secs(120);

/// A node that is this many entries behind is not healthy. The alert on lag has the same bound.
pub const HEALTHY_LAG_ENTRIES_MAX: u64 = 5_000;
/// Time for a live cluster to become healthy before a run: an election, and a round of the nodes'
/// probes of each other.
pub const HEALTH_WAIT: Duration = Duration::from_secs(10);

/// Time after its last renewal at which a lease expires. It outlasts an election and several failed
/// attempts. Clusters store it with the lease's series, so it cannot change.
pub(crate) const LEASE_DURATION: Duration = Duration::from_secs(20);
/// Interval between renewals. Each adds one order to the cluster's disks.
pub(crate) const LEASE_RENEW_INTERVAL: Duration = Duration::from_secs(4);
/// Timeout of a call about the lease, which may go to a node that a fault has paused or isolated.
pub(crate) const LEASE_CALL_DEADLINE: Duration = Duration::from_secs(3);
/// Characters of the host name in a lease. With the process id, they fit in an account id.
pub(crate) const LEASE_HOST_CHARS_MAX: usize = 40;
/// Time for an ephemeral container to start or exit. It is below `COMMAND_DEADLINE`, so that the
/// cause of a timeout is reported.
pub(crate) const SIDECAR_DEADLINE: Duration = Duration::from_secs(25);
/// Interval between checks of an ephemeral container, each of which runs kubectl.
pub(crate) const SIDECAR_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Set by the product: the default of `node.shutdown_timeout`.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The most to which a busy machine stretches it. A node may wait three quarters of it for a silent
/// peer, and must still exit within `STOP_DEADLINE` if the machine has become quiet.
pub(crate) const SHUTDOWN_TIMEOUT_MAX: Duration = Duration::from_secs(24);
/// Time for `stampede check invariants`, which replays millions of orders after a bulk load.
pub(crate) const SELF_CHECK_DEADLINE: Duration = Duration::from_secs(1_200);
/// Interval between calls to a node that refuses them until it has caught up.
pub(crate) const CATCH_UP_POLL_INTERVAL: Duration = Duration::from_millis(100);
