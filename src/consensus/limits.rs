//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

// Membership

/// Members of one cluster. Every entry is sent to each, so more would make writes slower but not
/// safer.
pub const MEMBERS_MAX: usize = 7;
/// Learners waiting to be promoted or removed: one for each voter that a cluster of five may be
/// about to replace.
pub const LEARNERS_MAX: usize = 4;
/// A learner can be promoted if it lags by at most this many entries. A leader under full load
/// sends them in under a second, so the new voter delays a commit no more than a slow disk would.
pub const PROMOTE_LAG_ENTRIES_MAX: u64 = 1_000;
/// A member that has not responded to heartbeats for this long counts as unreachable in a
/// membership change. The timeout in effect is never shorter than an election.
pub const MEMBER_CONTACT_TIMEOUT: Duration = Duration::from_secs(1);
/// Characters in a node's name.
pub const NODE_NAME_CHARS_MAX: usize = 64;
/// Replication lag, in entries, that the target of a leadership transfer may have. It catches up on
/// that many almost at once.
pub(crate) const TRANSFER_LAG_ENTRIES_MAX: u64 = 100;
/// Thresholds of apply lag in an early election. For each threshold that its lag exceeds, a voter
/// waits one more round before it campaigns. The first threshold is above the number of batches
/// that a node normally has in flight.
pub(crate) const CAMPAIGN_LAG_STEPS_ENTRIES: [u64; 3] = [16, 48, 144];

// Log and replication

/// Entries and bytes of the log's tail that stay in memory after their sync. They cover seconds of
/// load, so replication and apply rarely read from disk.
pub(crate) const LOG_TAIL_ENTRIES_MAX: usize = 4_096;
pub(crate) const LOG_TAIL_BYTES_MAX: usize = 32 << 20;
/// Entries in one append to the log.
pub(crate) const APPEND_ENTRIES_MERGED_MAX: u64 = 256;
/// Bytes of entries in one AppendEntries message, and in one step of a replay. A single entry may
/// exceed it.
pub(crate) const APPEND_BYTES_MAX: usize = 1 << 20;
/// Timeout of an AppendEntries call. It is sized for a sync on a stalled disk, not for detecting a
/// dead peer.
pub(crate) const APPEND_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node waits before it sends or saves a new commit position by itself, in case the next
/// entry can carry the position. Even a single client's next call arrives well within this time.
pub(crate) const COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(2);
/// How long frequent heartbeats share a stream. Opening a new stream picks up the peer's current
/// address and certificate.
pub(crate) const HEARTBEAT_STREAM_AGE_MAX: Duration = Duration::from_secs(1);
/// Commits that may be queued for the ledger before Raft blocks. The queue holds several seconds of
/// load, which is longer than a replay of the log takes.
pub(crate) const APPLY_QUEUE_COMMITS_MAX: u64 = 8_192;
/// Backoff before retrying an unreachable peer.
pub const PEER_BACKOFF: Duration = Duration::from_millis(50);
/// How long a peer's last clock reading is used to estimate its clock. At 50 ppm, two clocks drift
/// a fifth of a second apart in this time.
pub(crate) const PEER_CLOCK_AGE_MAX: Duration = Duration::from_secs(60 * 60);
/// Entries and commands in one atomic write to the ledger.
pub(crate) const APPLY_ENTRIES_MAX: usize = 64;
pub(crate) const APPLY_COMMANDS_MAX: usize = 4_000;
/// How long later reads queue behind a follower's ReadIndex round. A slower round continues, but
/// the next one starts beside it.
pub(crate) const READ_INDEX_TIMEOUT: Duration = Duration::from_millis(500);
/// Polling interval for changes of which openraft sends no notification.
pub(crate) const RAFT_POLL_INTERVAL: Duration = Duration::from_millis(10);

// Snapshots and log compaction

/// Default bytes of log between two snapshots, and default bytes kept behind the newest snapshot.
/// At 60,000 orders a second, the log grows by this much in 37 seconds.
pub const LOG_BYTES_DEFAULT: u64 = 256 << 20;
/// Default bytes of log kept for a node that catches up by snapshot: 20 minutes of log at 60,000
/// orders a second.
pub const CATCH_UP_LOG_BYTES_DEFAULT: u64 = 8 << 30;
/// A node that is low on disk space divides the byte limits of its log by this. It still keeps some
/// log, or it would snapshot continuously, and send the whole ledger to a follower that lags for a
/// moment.
pub(crate) const LOW_DISK_LOG_DIVISOR: u64 = 16;
/// Interval at which the log is compared with its limits. Under full load the log grows by 1 MiB in
/// this time.
pub(crate) const LOG_COMPACTION_INTERVAL: Duration = Duration::from_millis(100);
/// Resolution of the index of the log's size. It takes 256 KiB of memory for each GiB of log.
pub(crate) const LOG_SIZE_MARK_BYTES: u64 = 64 << 10;
/// Entries read after a start to estimate the size of the stored log: 30 MiB of full batches.
pub(crate) const LOG_SIZE_SAMPLES: u64 = 512;
/// The first member may take its snapshot once the log reaches this percentage of a limit. Each
/// further member's percentage is one step lower. Under full load, every member gets a turn before
/// the remaining quarter is used up.
pub(crate) const SNAPSHOT_EARLY_PERCENT: u64 = 75;
pub(crate) const SNAPSHOT_EARLY_PERCENT_STEP: u64 = 4;
/// Length of a member's turn to take a snapshot. A snapshot may start only in the first
/// `SNAPSHOT_TURN_START_MS` of the turn, which leaves time for the flush and for clock skew.
pub(crate) const SNAPSHOT_TURN_MS: u64 = 2_000;
pub(crate) const SNAPSHOT_TURN_START_MS: u64 = 500;
/// Delay before a pending snapshot request is repeated.
pub(crate) const SNAPSHOT_TRIGGER_INTERVAL: Duration = Duration::from_millis(200);
/// Default bytes per second of one snapshot transfer: half of a slow network volume.
pub const SNAPSHOT_RATE_DEFAULT: u64 = 64 << 20;
/// Minimum bytes per second of a snapshot transfer. At this rate, several chunks still arrive
/// within [`SNAPSHOT_STALL_TIMEOUT`].
pub const SNAPSHOT_RATE_MIN: u64 = 64 << 10;
/// How long a transfer, or the replication after it, may make no progress. A slow disk must be
/// able to sync one table file in this time.
pub const SNAPSHOT_STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// openraft's limit for a snapshot. Three quarters of it are the longest wait to send one chunk to
/// a peer that keeps reporting progress.
pub(crate) const SNAPSHOT_INSTALL_TIMEOUT: Duration = Duration::from_secs(800);
/// Longest backoff after a refused snapshot, which is how long freed disk space may go unnoticed.
pub(crate) const SNAPSHOT_BACKOFF_MAX: Duration = Duration::from_secs(10);
/// A node stops after this many consecutive I/O errors in reading its own snapshot for a peer. The
/// attempts span six seconds.
pub(crate) const SNAPSHOT_READ_ATTEMPTS: u32 = 7;

// Proposal queue (`consensus::admission`). Each limit is compared with the commands queued in all
// priority classes together.

/// Queued commands at which payment confirmations are shed: a few seconds of full load. A command
/// takes under 300 bytes, so this also bounds memory. An admitted call may exceed it by one full
/// batch.
pub(crate) const QUEUE_COMMANDS_MAX: usize = 50_000;
/// Queued commands at which commands on existing orders are shed. It leaves room for other
/// portals' shares below `QUEUE_COMMANDS_OVERDRAFT_MAX`.
pub(crate) const QUEUE_STAMPING_COMMANDS_MAX: usize = 20_000;
/// Queued commands at which new orders are shed: half a second of single-order calls, so that
/// admitted buyers have time to pay.
pub(crate) const QUEUE_NEW_ORDER_COMMANDS_MAX: usize = 12_000;
/// Queued commands at which batches are shed: two full streams.
pub(crate) const QUEUE_BATCH_COMMANDS_MAX: usize = 10_000;
/// Batches per priority class that a follower has in flight to the leader.
pub(crate) const FORWARDS_IN_FLIGHT_MAX: usize = 4;
/// Lower bound of the adaptive timeout after which a forwarded batch is sent again.
pub(crate) const FORWARD_TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// Delay before retrying a proposal that certainly had no effect (no quorum, no connection). An
/// election lasts many times as long.
pub(crate) const PROPOSE_RETRY_DELAY: Duration = Duration::from_millis(10);
/// The shortest time without payments that counts as an outage. A notification waits almost this
/// long for a leader, so an ordinary failover fails none.
pub(crate) const OUTAGE_MIN: Duration = Duration::from_secs(2);
/// How long a follower remembers an outage after its end. It covers one failover.
pub(crate) const OUTAGE_STANDBY: Duration = Duration::from_secs(2);
/// Open orders outlast any outage by this time. Xendit first repeats a notification after 15
/// minutes.
pub(crate) const OUTAGE_HOLD_MIN: Duration = Duration::from_secs(20 * 60);
/// The hold grows by this multiple of the outage, because gateways wait longer after each failure.
pub(crate) const OUTAGE_HOLD_FACTOR: u32 = 4;
/// The longest hold. It covers the longest pause between two repeats of a gateway.
pub(crate) const OUTAGE_HOLD_MAX: Duration = Duration::from_secs(12 * 60 * 60);
/// Polling interval for orders to expire. The shortest payment window is one second.
pub(crate) const EXPIRY_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout of a proposal to expire orders.
pub(crate) const EXPIRY_PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

// Failure detection

/// A node is isolated once it has had no contact with a leader for this many maximum election
/// timeouts. A normal election takes two.
pub const ISOLATED_AFTER_ELECTION_TIMEOUTS: u32 = 4;
/// A node is cut off after this long without a leader. The time allows stale reads during an
/// election or a reboot of the other nodes, and limits how long a revoked credential is accepted.
pub(crate) const CUT_OFF_AFTER: Duration = Duration::from_secs(5 * 60);
/// Followers wait this long for a silent leader before they replace it, but no less than the
/// minimum election timeout and no more than the maximum. A busy machine can stall for less.
pub(crate) const LEADER_SILENCE_MIN: Duration = Duration::from_millis(500);
/// Interval at which a node compares state digests with its peers. A diverged node may go on
/// serving for this long. A round is one small message to each peer.
pub const DIGEST_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of a digest request. The peer may first have to apply what this node has applied.
pub const DIGEST_TIMEOUT: Duration = Duration::from_millis(500);
/// Timeout of a request for a member's feature levels, which it answers from memory.
pub(crate) const LEVEL_SURVEY_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of a member's pledge of a feature level, which takes two syncs.
pub(crate) const LEVEL_PLEDGE_TIMEOUT: Duration = Duration::from_secs(5);
/// A disk has stalled if the log or the ledger has pending writes and completes none for this long.
/// A shorter time would catch healthy network disks, which pause for hundreds of milliseconds. The
/// time must also let a new leader serve within three seconds of the last sync.
pub const DISK_STALL_MAX: Duration = Duration::from_secs(1);
/// Interval at which the leader checks the members' disk space, and whether it should hand over.
pub const DISK_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Minimum interval between leadership transfers by a leader that is low on disk space. Each
/// attempt pauses writes, and leadership must not bounce between nodes.
pub const DISK_LOW_TRANSFER_INTERVAL: Duration = Duration::from_secs(5);

// Fitness (`consensus::health::fitness`)

/// Pause between two verdicts, and between two calls to a peer. It must be shorter than the stalls
/// that the calls should notice.
pub(crate) const FITNESS_INTERVAL: Duration = Duration::from_millis(100);
/// Pause between two timed reads. Each may cost a round of heartbeats, or a read from the disk.
pub const FITNESS_READ_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout of a timed call. The delay keeps growing during the next attempt.
pub(crate) const FITNESS_CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// A peer whose last report is older takes no part in comparisons.
pub(crate) const FITNESS_REPORT_AGE_MAX: Duration = Duration::from_secs(2);
/// A node withdraws only in favour of a peer that has reported this recently. It is shorter than
/// [`FITNESS_SLOW_AFTER`], so that a dead peer's last report is never enough.
pub(crate) const FITNESS_PEER_ALIVE_WITHIN: Duration = Duration::from_secs(1);
/// How long a slow result hides faster ones. A purchase has many steps, so it suffers even if only
/// some attempts are slow.
pub(crate) const FITNESS_PEAK_HOLD: Duration = Duration::from_millis(500);
/// Delays are capped here. A step that takes this long hangs, because its clients have given up.
pub(crate) const FITNESS_DELAY_MAX: Duration = CALL_DEADLINE_DEFAULT;
/// Bounds of the delay that is always tolerated, which is otherwise the minimum election timeout. A
/// request of several such steps still meets the default deadline.
pub(crate) const FITNESS_TOLERANCE_MIN: Duration = Duration::from_millis(500);
pub(crate) const FITNESS_TOLERANCE_MAX: Duration = Duration::from_secs(2);
/// The share of that tolerance for one round trip, of which a stamping needs up to four.
pub(crate) const FITNESS_NETWORK_TOLERANCE_PERCENT: u32 = 30;
/// The multiple of that tolerance for which no waiting write may complete.
pub(crate) const FITNESS_WRITE_TOLERANCE_FACTOR: u32 = 3;
/// An outlier takes more than this many times as long as its peers. Healthy nodes differ by less: a
/// follower's read needs twice the leader's round trips.
pub(crate) const FITNESS_OUTLIER_FACTOR: u32 = 4;
/// How long a node must be an outlier to count as slow, and be normal again to recover. One hiccup
/// is shorter, and a load balancer still learns of a fault within five seconds.
pub(crate) const FITNESS_SLOW_AFTER: Duration = Duration::from_millis(1_500);
/// How long a node counts as busy after it has shed load. Portals that back off return sooner.
pub(crate) const FITNESS_BUSY_HOLD: Duration = Duration::from_secs(2);
/// How many times a peer's commands a busy node must serve, so that the two are not compared.
pub(crate) const FITNESS_BUSY_FACTOR: u64 = 2;
/// Bounds of the backoff between a node's hand-overs, and between its returns to service.
pub(crate) const FITNESS_BACKOFF_MIN: Duration = Duration::from_secs(5);
pub(crate) const FITNESS_BACKOFF_MAX: Duration = Duration::from_secs(160);
/// A node's hand-overs back off further if the next one comes this soon after the last pause. In
/// this time, a problem that follows the leader can visit every voter.
pub(crate) const HAND_OVER_RECURS_WITHIN: Duration = Duration::from_secs(2 * 60);
/// The same for its recoveries. A fault that shows only under traffic is back within seconds.
pub(crate) const FITNESS_RELAPSE_WITHIN: Duration = Duration::from_secs(20);
/// How long an election must be in doubt before the leader reports it. One stall is shorter.
pub(crate) const ELECTION_IN_DOUBT_AFTER: Duration = Duration::from_secs(5);
/// Pause between the syncs with which an idle node learns whether its slow disk has recovered.
pub(crate) const SLOW_SYNC_PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum time between a node's hand-overs for a route. A flaky gateway can look like a missing
/// route on one node after another.
pub(crate) const ROUTE_HAND_OVER_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Routes to gateways and portals that a node probes at a time. It names them in every report.
pub(crate) const ROUTES_PROBED_MAX: usize = 16;

// Flow control (`consensus::health::fitness::flow_control`)

/// A voter is behind if its backlog is this much larger than the smallest one. That is about 8,000
/// commands, which a new leader applies in a fraction of a second.
pub(crate) const BACKLOG_BYTES_MAX: u64 = 512 << 10;
/// How long batches are slowed for a minority that is behind. It covers the replay after a crash.
pub(crate) const BACKLOG_WAIT_MAX: Duration = Duration::from_secs(10);
/// A voter that keeps up earns that time back this many times more slowly. So in the long run, a
/// sick voter slows batches for at most a fifth of the time.
pub(crate) const BACKLOG_WAIT_REFILL_DIVISOR: u32 = 4;
/// Rounds of [`FITNESS_INTERVAL`] between two log messages about flow control: one minute.
pub(crate) const FLOW_CONTROL_LOG_ROUNDS: u32 = 600;
/// Commands that a node's slowed lanes still send in each [`FITNESS_INTERVAL`]. They are fewer
/// than a node applies, but a full batch waits for only a quarter of a second.
pub(crate) const SLOWED_BATCH_COMMANDS: isize = 400;
pub(crate) const SLOWED_ORDER_COMMANDS: isize = 400;
/// The same for batches while a majority is far behind. With a large ledger and little CPU, a node
/// applies hardly more than `SLOWED_BATCH_COMMANDS`, and would not catch up.
pub(crate) const SLOWEST_BATCH_COMMANDS: isize = 100;

// Limits of serial leases, and of the comparison of a cluster's history with its backup target.

/// Between two checks of its serial leases, the leader remembers up to this many commands that were
/// refused for lack of a lease. It notices any further command when the client retries.
pub(crate) const LEASE_REFUSALS_MAX: usize = 256;

// CLI

/// Interval of the check whether a drill's drain has expired.
pub const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time after which a drill's drain of a node expires, in case the drill is killed before it undoes
/// the drain. It is far longer than a fault needs, and safely below the promised five minutes.
pub(crate) const DRILL_DRAIN_MAX: Duration = Duration::from_secs(4 * 60);

// Peer probes and timing

/// Scales the timeout of an exchange between peers to the network latency, as the heartbeat
/// interval indicates it.
///
/// A timeout is unchanged for heartbeats of up to 100 ms. Above that it grows in proportion, to at
/// most four times its value. `raft.profile = "region"` reaches that maximum.
#[must_use]
pub fn scaled_timeout(timeout: Duration, heartbeat: Duration) -> Duration {
    timeout.mul_f64(heartbeat.div_duration_f64(Duration::from_millis(100)).clamp(1.0, 4.0))
}

// Shutdown

/// Timeout of one attempt to transfer leadership: a little more than an election.
pub const TRANSFER_ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);

// Fair shares (`consensus::fair_share`). A caller below its share is admitted beyond a limit, up to
// a hard maximum.

/// Queued commands at which even a portal below its fair share is shed. The other half of the queue
/// is reserved for payments.
pub(crate) const QUEUE_COMMANDS_OVERDRAFT_MAX: usize = QUEUE_COMMANDS_MAX / 2;

// Bounds of the detection and repair of disk faults.

/// Interval between a node's inspections of its peers, while a peer is silent or in repair. A
/// repair makes a restart longer by about this time. Scaled with the heartbeat.
pub(crate) const INSPECT_INTERVAL: Duration = Duration::from_millis(50);
/// Interval at which a node saves its progress records and any evidence of a fault, and checks
/// whether its repair is finished.
pub(crate) const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(25);
/// Time for a node to replace its stores and respond again, after a leader has permitted that. No
/// other node gets a permit meanwhile.
pub(crate) const REBUILD_START_MAX: Duration = Duration::from_secs(60);
/// The largest jump of the clocks that a running leader follows. NTP corrects far less, and a wrong
/// time zone is far more.
pub const CLOCK_STEP_MAX_MS: u64 = 10 * 60 * 1_000;
/// The longest outage after which a cluster sells without an operator's confirmation of the date.
pub(crate) const CLOCK_GAP_MAX_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// After a reboot, NTP may take this long to correct a clock that stalled during the outage.
pub(crate) const CLOCK_BOOT_GRACE: Duration = Duration::from_secs(5 * 60);
/// How far the stored trusted time may lag. It only shortens [`CLOCK_GAP_MAX_MS`] by as much.
pub(crate) const TRUSTED_TIME_SAVE_AFTER_MS: u64 = 60 * 60 * 1_000;
/// How often a node checks whether it must store the trusted time, or may end its wait for it.
pub(crate) const TRUSTED_TIME_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often a node asks its leader whether the heartbeat in the backup target is current.
pub(crate) const TARGET_STATE_INTERVAL: Duration = Duration::from_millis(250);
/// A voter that lacks an entry this long after its commit is not in step with the leader.
pub(crate) const IN_STEP_LAG_MAX: Duration = Duration::from_secs(1);
/// Time for the leader to write a heartbeat that is due. It takes three requests to the target.
pub(crate) const HEARTBEAT_WRITE_GRACE: Duration = Duration::from_secs(2);
/// A node stores the time of its leader's heartbeat again once that has moved on by this much.
pub(crate) const HEARTBEAT_SAVE_AFTER_MS: u64 = 5_000;
/// How far the stored time may be from the heartbeat in the target: the longest interval of 10 s,
/// [`HEARTBEAT_SAVE_AFTER_MS`], and as much again for delays and for the clock of a new leader.
pub(crate) const HEARTBEAT_KNOWN_WITHIN_MS: u64 = 20_000;
/// Timeout of one inspection, which may read a record from disk. Scaled with the heartbeat.
pub(crate) const INSPECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Upper bound of the scaled [`INSPECT_TIMEOUT`] in a request to give members up. A call to an
/// absent member may use the whole timeout, and the command line waits only three seconds for the
/// request's result.
pub(crate) const GIVE_UP_CALL_TIMEOUT: Duration = Duration::from_secs(2);

// Deadlines and retries

/// Deadline of a call that sets none, and of each batch in a stream.
pub const CALL_DEADLINE_DEFAULT: Duration = Duration::from_secs(5);
/// Longer deadlines are capped at this.
pub const CALL_DEADLINE_MAX: Duration = Duration::from_secs(60);
/// The response is sent this long before the caller's deadline, because a caller that has timed out
/// learns nothing. At most an eighth of the deadline is reserved.
pub const CALL_DEADLINE_RESERVE: Duration = Duration::from_millis(10);

// Load shedding on the client port. The four `CALLS_` limits are compared with the calls in flight
// in all priority classes together.

/// Commands in flight per stream. Five full batches keep the log busy, and two such streams fit in
/// `QUEUE_BATCH_COMMANDS_MAX`.
pub const STREAM_COMMANDS_IN_FLIGHT_MAX: usize = 5 * stampede_domain::limits::BATCH_COMMANDS_MAX;

// Reads, lists and streaming responses

/// Reads that may wait for a read thread. The same limit applies separately to reads that wait for
/// the node to catch up. Further reads are shed.
pub const READS_WAITING_MAX: usize = 4_096;
