//! Limits, timeouts and intervals of the drill tool, with the reasons for their values.

mod calls;
mod live;
mod portals;

use std::time::Duration;

use crate::util::share::Share;

pub(crate) use calls::*;
pub(crate) use live::*;
pub(crate) use portals::*;

#[doc(hidden)]
pub use crate::aliases::limits::*;

/// Concurrent drills in a suite. The port blocks would allow far more.
pub const JOBS_MAX: u16 = 32;
/// Node processes on one machine.
pub const NODES_MAX: u16 = 7;
/// Length of a scenario's name, which becomes part of a folder name.
pub const NAME_CHARS_MAX: usize = 40;
/// Length of one phase. A longer drill belongs on dedicated machines.
pub const PHASE_MAX: Duration = Duration::from_secs(60 * 60);
/// Length of a whole run.
pub const WALL_TIME_MAX: Duration = Duration::from_secs(4 * 60 * 60);
/// Arrival rate of the open-loop schedule.
pub const ORDERS_PER_S_MAX: u32 = 100_000;
/// Size of a surge, as a multiple of the cluster's capacity.
pub const SURGE_FACTOR_MAX: u32 = 10;
/// Length of the capacity probe.
pub const CAPACITY_PROBE_LENGTH: Duration = Duration::from_secs(10);
/// Initial part of the probe that is not counted, while connections and caches warm up.
pub const CAPACITY_PROBE_WARM_UP: Duration = Duration::from_secs(2);
/// Concurrent buyers of the capacity probe before a surge. At 2,000 orders a second each order
/// takes half a second. Many more would overload the cluster and measure too low a capacity.
pub const SURGE_PROBE_BUYERS: u32 = 1_000;
/// Concurrent buyers of a capacity probe without think time: enough to saturate a fast cluster, and
/// few enough that a cluster at 300 orders a second still answers each call within a typical
/// deadline.
pub const CAPACITY_PROBE_BUYERS: u32 = 200;
/// Set by the protocol.
pub const STAMPS_PER_ORDER_MAX: u32 = 10_000;
pub const ACCOUNTS_MAX: u32 = 10_000_000;
/// Set by the protocol: 31 days.
pub const PAYMENT_WINDOW_MAX: Duration = Duration::from_secs(31 * 24 * 60 * 60);
/// Set by the protocol: 366 days.
pub const VOID_WINDOW_MAX: Duration = Duration::from_secs(366 * 24 * 60 * 60);
/// Any pause, delay or deadline in a scenario.
pub const DELAY_MAX: Duration = Duration::from_secs(10 * 60);
/// A late payment arrives within this time after its order expired.
pub const LATE_PAYMENT_MAX: Duration = Duration::from_secs(1);
pub const SERIES_MAX: usize = 16;
/// Stamps in one series, far more than a drill can sell.
pub const SERIES_STAMPS_MAX: u64 = 1_000_000_000;
/// Attempts of one request.
pub const ATTEMPTS_MAX: u32 = 10_000;
/// Concurrent buyers. Each costs a task and a few hundred bytes.
pub const BUYERS_IN_FLIGHT_MAX: u32 = 1_000_000;
/// Concurrent calls on one connection. It equals a node's limit, so no call queues in HTTP/2.
pub const CONNECTION_CALLS_MAX: u32 = 1_024;
/// Faults of one kind.
pub const FAULTS_MAX: u32 = 10_000;

/// Number of times that a condition may fire its faults.
pub const WHEN_TIMES_MAX: u32 = 1_000;
/// Length of a fault that may overlap another. One fault can wait for a node that the other still
/// holds, so this is below every such wait ([`DISK_FAILURE_EXIT_TIMEOUT`], `STOP_DEADLINE`,
/// `READY_DEADLINE`).
pub const OVERLAPPING_FAULT_MAX: Duration = Duration::from_secs(8);
/// Polling interval of fault conditions. It is short compared with an election timeout.
pub const CONDITION_INTERVAL: Duration = Duration::from_millis(50);

/// Allowed drift between two clocks of one machine during a drill. The nodes use the wall clock,
/// which can be stepped and slewed; the tool uses the monotonic clock.
pub const CLOCK_SLACK_MS: u64 = 1_000;

/// A cluster that accepts writes expires an overdue order within this time, because its leader
/// checks twice a second. A run waits longer than this for the remaining orders before it scans the
/// replicas.
pub const EXPIRED_WITHIN_MS: u64 = 5_000;

/// Idle timeout of a watch stream. A node sends a message at least every five seconds.
pub const WATCH_IDLE_TIMEOUT: Duration = Duration::from_secs(8);

/// If a run expects this many double payments, the chance that it has none is below one in a
/// hundred million.
pub const DOUBLE_PAYMENTS_EXPECTED_MIN: u64 = 20;
/// Interval at which the refund clerk lists the refunds due.
pub const REFUND_INTERVAL: Duration = Duration::from_millis(500);
/// The fees that the provider adds. Without Midtrans' status API, a node accepts none above the
/// last.
pub const FEES_IDR: [i64; 3] = [1_500, 4_440, FEE_IDR_MAX];
pub const FEE_IDR_MAX: i64 = 7_500;
/// Time for one run of `stampede reconcile`, which lists every payment.
pub const RECONCILE_DEADLINE: Duration = Duration::from_secs(120);
/// Refunds per page. It is small so that a run reads many pages.
pub const REFUND_PAGE: u32 = 50;
/// Refunds that the clerk settles concurrently.
pub const SETTLEMENTS_IN_FLIGHT_MAX: usize = 16;

/// Tick of the arrival schedule. Arrivals within one tick start together, and each keeps its
/// intended time.
pub const ARRIVAL_TICK: Duration = Duration::from_millis(2);
/// Time for which the client still waits for the response to a call that timed out.
pub const LATE_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timed-out calls that can wait for a late response concurrently.
pub const LATE_CALLS_MAX: u32 = 1 << 20;
/// Protocol violations that are reported individually.
pub const PROTOCOL_VIOLATIONS_MAX: usize = 100;
/// Failed calls that are described individually if there are more than `bounds.failed_calls`.
pub const FAILED_CALLS_SHOWN_MAX: usize = 10;
/// Commands in one stream batch. It is small so that a portal's batch does not fill a log entry.
pub const STREAM_BATCH_MAX: usize = 64;
/// Time for which a stream waits for more commands before it sends a batch.
pub const STREAM_LINGER: Duration = Duration::from_millis(3);
/// Batches in flight on one stream, fewer than a node admits. Any more would queue in the
/// connection and be processed after their buyers have left.
pub const STREAM_BATCHES_IN_FLIGHT_MAX: usize = 64;
/// Commands queued for the stream to one node. A full queue rejects, and the buyer tries another
/// node.
pub const STREAM_QUEUE_MAX: usize = 512;
/// An idle webhook connection is not reused after this long. A node closes it after five seconds,
/// and a notification that picks it at that moment fails.
pub const WEBHOOK_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before a broken stream is reopened.
pub const STREAM_REOPEN_PAUSE: Duration = Duration::from_millis(50);
/// Timeout for connecting to a node on the same machine.
pub const CONNECT_DEADLINE: Duration = Duration::from_millis(200);
/// Timeout for connecting to an external node, which allows for one lost packet.
pub const EXTERNAL_CONNECT_DEADLINE: Duration = Duration::from_secs(2);
/// Timeout for resolving a node's name. It equals the system resolver's default.
pub const RESOLVE_DEADLINE: Duration = Duration::from_secs(5);
/// A connection to an external node is pinged after this long without a response, and is replaced
/// if the ping times out.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
pub const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// The protocol's limit on printed codes in one batch response. An issue beyond it is returned
/// without codes.
pub const RESPONSE_CODES_MAX: u32 = 20_000;
/// Size of one response. A scan page or a log entry with a thousand commands is far smaller.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Timeout of a webhook notification. Gateways wait longer than buyers do.
pub const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(5);
/// Concurrent webhook notifications to one node.
pub const WEBHOOKS_IN_FLIGHT_MAX: u32 = 128;
/// Size of a webhook response, which holds an outcome and its log position.
pub const WEBHOOK_RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Concurrent REST calls to one node, for a portal and again for payments. Each has a connection of
/// its own. With as many idle ones, and a second set during a certificate rotation, that stays
/// within a node's 1,024.
pub const REST_CALLS_IN_FLIGHT_MAX: u32 = 128;
/// An idle REST connection is not reused after this long. A node closes it after 30 seconds, and a
/// call that picks it at that moment ends unknown.
pub const REST_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Open files of a run with REST: the connections to [`NODES_MAX`] nodes, and the run's own files.
pub const OPEN_FILES_WANTED: u64 = 10_000;

/// Records per page, and pages per list, that the auditor reads.
pub const AUDIT_PAGE_MAX: u32 = 100;
pub const AUDIT_PAGES_MAX: u32 = 20;

/// Polling interval of each node's status.
pub const STATUS_INTERVAL: Duration = Duration::from_millis(150);
/// Timeout of a status call. The call fails at once for a dead node, and hangs for a paused one.
pub const STATUS_DEADLINE: Duration = Duration::from_millis(150);
/// Polling interval of each node's digests. A node keeps the last 4,096.
pub const DIGEST_INTERVAL: Duration = Duration::from_millis(500);
/// The history keeps the digest of every n-th log index: enough to compare, and cheap to write.
pub const DIGEST_STRIDE: u64 = 4;
/// Polling interval of the log's tail.
pub const EXPORT_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout of a drill-control call. A node that has just lost an election responds in time too.
pub const CONTROL_DEADLINE: Duration = Duration::from_secs(2);
/// Timeout of one read of the log's tail, or of a digest list.
pub const ADMIN_DEADLINE: Duration = Duration::from_secs(10);
/// Time for a replica to send the next part of a scan. It reads its whole ledger before the first.
pub const SCAN_DEADLINE: Duration = Duration::from_secs(120);

/// If the tool sends a call later than this after its intended time, it cannot blame the system for
/// being late. The value is a hundred arrival ticks, and a tenth of the scenarios' `first_success`.
pub const SEND_LAG_MAX: Duration = Duration::from_millis(200);
/// Sampling interval of the nodes' resource use.
pub const FOOTPRINT_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of the fsync probe on the machine's disk.
pub const MACHINE_SYNC_INTERVAL: Duration = Duration::from_millis(200);
/// Bytes that each probe writes and syncs: about what a node's log syncs for one order.
pub const MACHINE_SYNC_BYTES: usize = 4096;
/// If a probe takes longer than this, the tool cannot blame the system for being late. It equals
/// `SEND_LAG_MAX`. A write waits for two syncs, the leader's and a follower's, and scenarios
/// require 500 ms.
pub const MACHINE_SYNC_MAX: Duration = Duration::from_millis(200);
/// Longest life of a process in a crash loop: about its start-up time.
pub const CRASH_LOOP_LIFE_MAX: Duration = Duration::from_millis(100);
/// Time for which a slow disk works between two stalls: enough for a few syncs.
pub const SLOW_DISK_WORKS_FOR: Duration = Duration::from_millis(5);
/// Time for one `stampede cert` command, which syncs a few small files.
pub const CERT_COMMAND_DEADLINE: Duration = Duration::from_secs(30);
/// Time for a node to take one step of a certificate rotation. It reloads within about a second,
/// but an overlapping fault may pause it.
pub const ROTATION_STEP_DEADLINE: Duration = Duration::from_secs(20);
/// A node serves a connection of a removed CA for at most this long: two seconds of grace, counted
/// in whole seconds, and some slack.
pub const DISTRUSTED_WITHIN: Duration = Duration::from_millis(3_500);
/// Pause before each probe of a rotation, which costs the node a handshake.
pub const ROTATION_PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Time for a drained leader to transfer leadership: enough for many attempts.
pub const DRAINED_WITHIN: Duration = Duration::from_secs(3);
/// Time for a damaged node to rejoin. It may need an election, and then a snapshot.
pub(crate) const REPAIRED_WITHIN: Duration = Duration::from_secs(60);
/// Polling interval of a node that is rejoining. Each status goes into the history.
pub(crate) const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time for followers to write what a paused leader has sent. It is below an election timeout.
pub(crate) const APPENDS_DRAIN_WITHIN: Duration = Duration::from_millis(50);
/// Span of the writes that a lost tail or an old copy lacks. Many are acknowledged in that time.
pub const BACKUP_AGE: Duration = Duration::from_millis(500);
/// Delay that can be added to a link. A cluster cannot work with more than its longest election
/// timeout.
pub const LINK_DELAY_MAX: Duration = Duration::from_secs(1);
/// Offset that can be applied to a clock.
pub const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// A strobing clock alternates between wrong and right at this interval.
pub const STROBE_INTERVAL: Duration = Duration::from_millis(200);
/// Share of a link's packets that any one impairment may affect. Above it TCP makes no progress,
/// which is a partition.
pub const PACKETS_AFFECTED_MAX: Share = Share::from_percent(50);
/// Range of a link's bandwidth limit. Below it an election exceeds its timeout; above it the limit
/// has no effect.
pub const LINK_BYTES_PER_S_MIN: u64 = 16 << 10;
pub const LINK_BYTES_PER_S_MAX: u64 = 1 << 30;
/// Smallest CPU limit, as a share of one core. Any less is equivalent to a pause.
pub const CPU_SHARE_MIN: Share = Share::from_percent(1);
/// Range of a node's memory limit. The kernel's overhead for a process already exceeds the minimum,
/// and a limit above the maximum has no effect.
pub const MEMORY_BYTES_MIN: u64 = 1 << 20;
pub const MEMORY_BYTES_MAX: u64 = 1 << 40;
/// Spare file descriptors that a limit may leave a node. Clients would not use up more quickly
/// enough for the limit to matter.
pub const DESCRIPTORS_SPARE_MAX: u32 = 256;
/// Idle connections that exhaust a node's descriptors: the number opened in each round while it has
/// any left, and the total.
pub const IDLE_CONNECTIONS_PER_ROUND: usize = 16;
pub const IDLE_CONNECTIONS_MAX: usize = 1_024;
/// Time for a resource limit that `doctor` tests to take effect.
pub const PROBE_LIMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for a packet that `doctor` sends between two namespaces to arrive or be dropped.
pub const PROBE_DEADLINE: Duration = Duration::from_secs(30);
/// A flapping link alternates between cut and connected at this interval.
pub const FLAP_INTERVAL: Duration = Duration::from_millis(250);
/// Size of a node's own disk, which is a sparse file. The longest drill writes a few hundred
/// megabytes.
pub const DISK_BYTES: u64 = 2 << 30;
/// Free space that a node on such a disk needs to accept new orders, in the syntax of its
/// configuration. It is far more than a drill writes while the disk is low.
pub const DISK_FLOOR: &str = "256MiB";
/// Free space that a low-disk fault leaves.
pub const LOW_DISK_BYTES: u64 = 128 << 20;
/// Time for a node with a low disk to transfer leadership or to reject new orders.
pub const LOW_DISK_REACTION_TIMEOUT: Duration = Duration::from_secs(5);
/// Size of the disk that tests whether disks can be created. It is less than ext4 needs for a
/// journal.
pub const PROBE_DISK_BYTES: u64 = 16 << 20;
/// The watchdog thaws a frozen disk this long after its fault should have ended.
pub const FREEZE_SLACK: Duration = Duration::from_secs(5);
/// Time for a node to exit after its disk fails. It writes constantly, so it notices soon.
pub const DISK_FAILURE_EXIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which a fault waits for the state that it needs, such as a leader.
pub const TARGET_WAIT_MAX: Duration = Duration::from_secs(5);
/// Time for a node to react after it was made to read all its data, if it found corruption.
pub const CORRUPTION_EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for a leader to begin a requested leadership transfer. It first waits for a follower to
/// catch up.
pub const HANDOVER_START_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for a process to reach its crash point. For a crash during an install, the snapshot must be
/// sent first.
pub const CRASH_POINT_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for the logs to be purged past the position of a node that is down. The tool requests
/// snapshots until then.
pub const PURGED_WITHIN: Duration = Duration::from_secs(10);
/// Time for a member with a wiped disk to be contacted by its peers and to log why it does not take
/// part.
pub const REFUSAL_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for a node with a join token to become a learner.
pub const JOINED_WITHIN: Duration = Duration::from_secs(20);
/// Time for a new member to catch up, from a snapshot and the entries after it.
pub const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(30);
/// Timeout of a membership command. It waits for the new member to catch up, and each of its calls
/// takes at most ten seconds.
pub const MEMBER_COMMAND_DEADLINE: Duration = Duration::from_secs(60);
/// Time for a promoted member to learn that it is a voter.
pub const VOTE_KNOWN_WITHIN: Duration = Duration::from_secs(5);
/// Time for which clean-up is retried, for example while a file is open or a process does not die.
pub const HEAL_DEADLINE: Duration = Duration::from_secs(20);
/// Time for processes that a killed tool had just started to become visible. Between fork and exec
/// a process does not name the run's folder.
pub const ORPHAN_WAIT: Duration = Duration::from_secs(2);
/// Timeout of one command of a cluster file. Starting a pod takes a while.
pub const COMMAND_DEADLINE: Duration = Duration::from_secs(30);
/// Delay between attempts of an undo command, which may cross a network to a busy machine.
pub const UNDO_COMMAND_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Consecutive missed polls after which a node that a command killed counts as down. One response
/// may just be late.
pub const MISSED_POLLS_UNTIL_DOWN: u32 = 3;
/// Time for a killed process to exit. A graceful stop has `STOP_DEADLINE`.
pub const KILL_DEADLINE: Duration = Duration::from_secs(5);
pub const STOP_DEADLINE: Duration = Duration::from_secs(20);
/// Time for a process that has released its memory to close its files, however busy the machine's
/// disks are.
pub const EXITING_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for the tool to receive a signal to its process group, even if it first noticed another
/// process die of that signal.
pub const INTERRUPT_WAIT: Duration = Duration::from_secs(2);
/// Time for a started node to answer its first status call. Replaying a long log takes seconds.
pub const READY_DEADLINE: Duration = Duration::from_secs(30);
/// The same after a fault on a live cluster. A new pod must be scheduled, and DNS caches its old
/// address for half a minute.
pub const LIVE_RESTART_DEADLINE: Duration = Duration::from_secs(120);
/// Time from the first start to the first leader.
pub const FORM_DEADLINE: Duration = Duration::from_secs(30);
/// Time for buyers and notifications to finish, beyond the longest stay that the scenario allows.
pub const FINISH_DEADLINE: Duration = Duration::from_secs(60);
/// Time for all replicas to reach the same applied index in the drain phase.
pub const CONVERGE_DEADLINE: Duration = Duration::from_secs(60);
/// Orders that are placed after the heal.
pub const FRESH_ORDERS: u32 = 20;
/// Set by the protocol: a node's default deadline for a call, and the longest that it allows.
pub const SERVER_DEADLINE: Duration = Duration::from_secs(5);
pub const SERVER_DEADLINE_MAX: Duration = Duration::from_secs(60);
/// Concurrent lookups of unknown outcomes.
pub const LOOKUPS_IN_FLIGHT_MAX: usize = 64;
/// Interval at which the disk guard measures the run's folder.
pub const GUARD_INTERVAL: Duration = Duration::from_secs(2);
/// Interval at which the guards poll the nodes.
pub const GUARD_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Size of a node's metrics page.
pub const METRICS_BYTES_MAX: usize = 4 << 20;
/// Concurrent scrapes of the tool's own metrics.
pub const CONCURRENT_SCRAPES_MAX: usize = 8;
/// Time for a scraper to send its request headers.
pub const SCRAPE_DEADLINE: Duration = Duration::from_secs(10);
/// Delay after a failure to accept a scraper's connection.
pub const SCRAPE_ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Pause before a call that prepares or concludes a live drill is sent again.
pub const LIVE_RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The most recent drills of a cluster, from which a live drill picks some to retry: more than a
/// year of weekly drills.
pub const EARLIER_RUNS_LISTED_MAX: usize = 64;
/// Payments of an earlier drill that are retried, each with its order.
pub const EARLIER_PAYMENTS_MAX: usize = 50;
/// Orders with which a scenario can fill the ledger.
pub const PREFILL_ORDERS_MAX: u32 = 10_000_000;
/// Concurrent buyers of the prefill, as in the capacity probe.
pub const PREFILL_BUYERS: usize = 200;
/// Interval at which a prefilled order and its payment are sent again.
pub const PREFILL_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Orders of a bulk load. The checker keeps a few hundred bytes of each in memory.
pub const BULK_ORDERS_MAX: u32 = 20_000_000;
/// An order's stampings are concurrent, and the search for a linearization grows exponentially.
pub(crate) const BULK_STAMPINGS_PER_ORDER_MAX: u32 = 4;
/// Set by the protocol.
pub const BATCH_COMMANDS_MAX: u32 = 1_000;
/// Concurrent batches of a bulk load. A node sheds batches once ten full ones are queued.
pub const BULK_SENDERS_MAX: u32 = 10;
/// Timeout of a batch call. A node responds by [`SERVER_DEADLINE`].
pub const BATCH_TIMEOUT: Duration = Duration::from_secs(6);

/// Time from the end of the old cluster until the new one may start. The checker tells their
/// responses apart by time, so all responses of the old one must have been recorded by then.
pub const RESTORE_QUIET: Duration = Duration::from_secs(1);
/// Timeout of a command that backs up, restores or forms a cluster.
pub const RESTORE_COMMAND_DEADLINE: Duration = Duration::from_secs(120);
/// Lost issues whose serials are verified after a restore.
pub const LOST_ISSUES_VERIFIED_MAX: usize = 20;
/// Lost orders that the portals bring up to date concurrently. More would slow down the buyers.
pub(crate) const LOST_ORDERS_IN_FLIGHT_MAX: usize = 16;
/// Time for the leader to issue the orders whose payments came first. It needs about 100 ms.
pub(crate) const REAPPLY_DEADLINE: Duration = Duration::from_secs(10);
/// In a scenario with a disaster, the longest pause before a buyer stamps a document. It is a large
/// part of the lag, so that a restore keeps some sales and loses their stampings.
pub(crate) const STAMPING_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Sales after which the third cluster of a disaster has shown where its serials begin.
pub(crate) const SPARE_SALES: usize = 10;
/// Time for that cluster to make these sales, or to halt. A sound one needs a second or two.
pub(crate) const SPARE_DEADLINE: Duration = Duration::from_secs(30);
/// Time in which an old cluster that returns may sell, before it reaches its backup target again.
pub(crate) const SPARE_CUT_OFF: Duration = Duration::from_secs(3);
/// Pause between its orders. With [`SPARE_DEADLINE`], it bounds their number.
pub(crate) const SPARE_ORDER_INTERVAL: Duration = Duration::from_millis(20);
/// Open orders of the old cluster whose payments it is sent.
pub(crate) const SPARE_OPEN_ORDERS_MAX: u32 = 20;

/// Refunds of a run. The provider keeps each charge in memory.
pub(crate) const REFUNDS_MAX: u32 = 1_000_000;
/// The nodes' default `refunds.request_timeout`.
pub(crate) const REFUND_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// The provider's connections, transfers and notifications. No scenario comes near this limit.
pub(crate) const REFUND_TASKS_MAX: u32 = 1 << 24;
/// Concurrent notifications of refunds: half of what one node takes from the gateways.
pub(crate) const REFUND_NOTICES_IN_FLIGHT_MAX: usize = 64;
/// The first and the longest pause before such a notification is sent again.
pub(crate) const REFUND_NOTICE_PAUSE_MIN: Duration = Duration::from_millis(50);
pub(crate) const REFUND_NOTICE_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Set by the protocol.
pub(crate) const UNPAID_REFUNDS_PAGE: u32 = 1_000;
/// Concurrent requests for payout links.
pub(crate) const LINK_REQUESTS_IN_FLIGHT_MAX: usize = 128;
/// How long the daily cap holds refunds back before the operator lifts it.
pub(crate) const CAP_LIFTED_AFTER: Duration = Duration::from_secs(1);
/// A daily cap that no drill reaches.
pub(crate) const LIFTED_CAP_IDR: i64 = 1_000_000_000_000;

/// Sealers of a run. Their ports come from a block that is made for nodes.
pub(crate) const SEALERS_MAX: u16 = NODES_MAX;
/// Buyers with documents in a run. Each adds about 20 KB to `uploads.bin`.
pub(crate) const DOCUMENT_BUYERS_MAX: u32 = 100_000;
/// Longest time from a payment to the first upload. Without it, hardly any upload would begin while
/// the cluster has no leader, because no buyer could pay.
pub(crate) const UPLOAD_PAUSE_MAX: Duration = Duration::from_secs(2);
/// Time after which an upload is unknown. A sealer allows itself 10 s for each of four steps.
pub(crate) const UPLOAD_DEADLINE: Duration = Duration::from_secs(45);
/// Longest time from the start of an upload until `kill-sealer` fires, so that it has several tries
/// within [`TARGET_WAIT_MAX`].
pub(crate) const KILL_DELAY_MAX: Duration = Duration::from_secs(1);
/// Time for an upload to notice that its sealer has been killed.
pub(crate) const BROKEN_UPLOAD_WAIT: Duration = Duration::from_secs(1);
/// Concurrent checks of stamped files after the drain. Nodes shed these calls first.
pub(crate) const AUDITS_IN_FLIGHT_MAX: usize = 8;
/// Pages of one account's stamps. A buyer has four stamps in two orders.
pub(crate) const STAMP_PAGES_MAX: u32 = 16;

/// A node that is this many entries behind is not healthy. The alert on lag has the same bound.
pub const HEALTHY_LAG_ENTRIES_MAX: u64 = 5_000;
/// Time for a live cluster to become healthy before a run: an election, and a round of the nodes'
/// probes of each other.
pub const HEALTH_WAIT: Duration = Duration::from_secs(10);
/// Deadline of a call to Prometheus or a Pushgateway.
pub const MONITORING_DEADLINE: Duration = Duration::from_secs(5);
/// Size of their responses. The rules of a large Prometheus take a few megabytes.
pub const MONITORING_BYTES_MAX: usize = 64 << 20;
/// How often Prometheus is asked for its alerts.
pub const ALERT_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Without a response for longer, an alert may have come and gone. It is the usual interval at
/// which rules are evaluated.
pub const PROMETHEUS_SILENCE_MAX: Duration = Duration::from_secs(15);
