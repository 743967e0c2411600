//! Limits, timeouts and intervals of faults.

use std::time::Duration;

pub use stampede_chaos_scenario::limits::{DRAINED_WITHIN, LOW_DISK_REACTION_TIMEOUT};

/// Polling interval of fault conditions. It is short compared with an election timeout.
pub(crate) const CONDITION_INTERVAL: Duration = Duration::from_millis(50);

/// Longest life of a process in a crash loop: about its start-up time.
pub(crate) const CRASH_LOOP_LIFE_MAX: Duration = Duration::from_millis(100);
/// Time for which a slow disk works between two stalls: enough for a few syncs.
pub(crate) const SLOW_DISK_WORKS_FOR: Duration = Duration::from_millis(5);
/// Time for which a starved node runs between two pauses: enough to send its heartbeats.
pub(crate) const STARVED_NODE_RUNS_FOR: Duration = Duration::from_millis(15);
/// Time for a node to take one step of a certificate rotation. It reloads within about a second,
/// but an overlapping fault may pause it.
pub(crate) const ROTATION_STEP_DEADLINE: Duration = Duration::from_secs(20);
/// After a CA is removed, a node serves open connections with that CA's certificates for at most
/// this long. The node's grace period is two seconds, counted in whole seconds, and the rest is
/// slack.
pub(crate) const DISTRUSTED_WITHIN: Duration = Duration::from_millis(3_500);
/// Pause before each probe of a rotation, which costs the node a handshake.
pub(crate) const ROTATION_PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Time for a damaged node to rejoin. It may need an election, and then a snapshot.
pub(crate) const REPAIRED_WITHIN: Duration = Duration::from_secs(60);
/// Polling interval of a node that is rejoining. Each status goes into the history.
pub(crate) const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time for followers to write what a paused leader has sent. It is below an election timeout.
pub(crate) const APPENDS_DRAIN_WITHIN: Duration = Duration::from_millis(50);
/// Time for which a node keeps writing before a fault sets it back to an earlier log or disk. The
/// node acknowledges many writes in that time, and the fault destroys them.
pub(crate) const BACKUP_AGE: Duration = Duration::from_millis(500);
/// A strobing clock alternates between wrong and right at this interval.
pub(crate) const STROBE_INTERVAL: Duration = Duration::from_millis(200);
/// Idle connections that the tool opens in each round, as long as the node has descriptors left.
pub(crate) const IDLE_CONNECTIONS_PER_ROUND: usize = 16;
/// Idle connections that the tool opens in total to exhaust a node's descriptors.
pub(crate) const IDLE_CONNECTIONS_MAX: usize = 1_024;
/// A flapping link alternates between cut and connected at this interval.
pub(crate) const FLAP_INTERVAL: Duration = Duration::from_millis(250);
/// Free space that a low-disk fault leaves.
pub(crate) const LOW_DISK_BYTES: u64 = 128 << 20;
/// Time for a node to exit after its disk fails. It writes constantly, so it notices soon.
pub(crate) const DISK_FAILURE_EXIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which a fault waits for the state that it needs, such as a leader.
pub(crate) const TARGET_WAIT_MAX: Duration = Duration::from_secs(5);
/// Time for a node to react to corruption, counted from when the tool made it read all its data.
pub(crate) const CORRUPTION_EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for a leader to begin a requested leadership transfer. It first waits for a follower to
/// catch up.
pub(crate) const HANDOVER_START_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for a process to reach its crash point. For a crash during an install, the snapshot must be
/// sent first.
pub(crate) const CRASH_POINT_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for the logs to be purged past the position of a node that is down. The tool requests
/// snapshots until then.
pub(crate) const PURGED_WITHIN: Duration = Duration::from_secs(10);
/// Time for a member with a wiped disk to be contacted by its peers and to log why it does not take
/// part.
pub(crate) const REFUSAL_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for a node with a join token to become a learner.
pub(crate) const JOINED_WITHIN: Duration = Duration::from_secs(20);
/// Time for which a failed `member` command is repeated in a run with network faults. It outlasts
/// an overlapping fault and the election after it.
pub(crate) const MEMBER_COMMAND_REPEATED_FOR: Duration = Duration::from_secs(15);
/// Pause before a `member` command is repeated.
pub(crate) const MEMBER_COMMAND_PAUSE: Duration = Duration::from_millis(500);
/// Lag at which the tool promotes a learner. It is well below the lag that a leader accepts.
pub(crate) const PROMOTE_LAG_ENTRIES_MAX: u64 = 100;
/// Time for a cluster to finish an interrupted membership change: enough for several elections.
pub(crate) const CHANGE_FINISHED_WITHIN: Duration = Duration::from_secs(10);
/// Time for a promoted member to learn that it is a voter.
pub(crate) const VOTE_KNOWN_WITHIN: Duration = Duration::from_secs(5);

/// Time for a restarted node to exit or to say what it waits for. It may replay its log first.
pub(crate) const MISTAKE_NOTICED_WITHIN: Duration = Duration::from_secs(15);
/// How many processes a node may need to rejoin after a mistake is corrected. The process that ran
/// into the mistake may still exit, but the next process must not.
pub(crate) const STARTS_AFTER_MISTAKE_MAX: usize = 2;
/// Time for a snapshot to reach its first write on a full disk.
pub(crate) const FULL_DISK_SNAPSHOT_WAIT: Duration = Duration::from_millis(500);

/// Time for an upload to notice that its sealer has been killed.
pub(crate) const BROKEN_UPLOAD_WAIT: Duration = Duration::from_secs(1);
