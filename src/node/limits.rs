//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Connections that the kernel accepts while the node is busy. A load balancer takes a machine that
/// accepts none for dead. Linux allows this many by default.
pub(crate) const LISTEN_BACKLOG: u32 = 4_096;

/// Unpaid orders that are read from one view of the ledger, to plan the polls of Midtrans.
pub(crate) const UNPAID_PAGE_SIZE: usize = 1_000;

/// Delay between two attempts to transfer leadership at shutdown.
pub(crate) const TRANSFER_RETRY_DELAY: Duration = Duration::from_millis(20);

/// Refresh interval of the metrics that are too expensive, or too likely to block, to collect on
/// every scrape.
pub(crate) const STATS_REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// Interval at which the files of certificates and secrets are polled. A changed file is loaded
/// only when two polls find the same content, so that a half-written file is not loaded.
pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_millis(500);

/// Interval at which the leader looks for payments whose lost orders were placed again. It is
/// short, so that a portal that polls such an order usually finds it paid by the second read.
pub(crate) const EARLY_PAYMENT_POLL_INTERVAL: Duration = Duration::from_millis(100);

// Health

/// Replaces `READY_APPLY_LAG_ENTRIES_MAX` for a node that has not applied promptly since its start.
/// Its entries may all be full batches, and are then 8,000 commands.
pub(crate) const START_APPLY_LAG_ENTRIES_MAX: u64 = 8;
/// Polling interval of the readiness checks, for gRPC health.
pub(crate) const HEALTH_INTERVAL: Duration = Duration::from_millis(50);
/// Interval of the check that logs changes of status, such as a peer that becomes unreachable.
pub(crate) const STATUS_POLL_INTERVAL: Duration = Duration::from_millis(50);

// Peer probes and timing

/// Failed probes in a row before a problem is reported. A quick restart fails only one.
pub(crate) const PEER_PROBE_FAILURES_MIN: u32 = 2;
/// Age at which a measured round trip or sync is forgotten: about fifteen probes.
pub(crate) const TIMING_WINDOW: Duration = Duration::from_secs(15);
/// Minimum number of samples from which a median is computed, so that one outlier cannot decide the
/// result.
pub(crate) const TIMING_SAMPLES_MIN: usize = 3;

// Disk space

/// Hysteresis: a low disk recovers once it has `minimum + minimum / divisor` bytes free. A
/// short-lived table file then cannot make the node flap between rejecting and accepting orders.
pub(crate) const MINIMUM_FREE_SPACE_HYSTERESIS_DIVISOR: u64 = 4;
/// Polling interval for free disk space. Even a fast disk needs this long to fill a quarter of the
/// default minimum free space.
pub(crate) const DISK_SPACE_POLL_INTERVAL: Duration = Duration::from_millis(250);

// Logging

/// Bytes of recent log lines kept in memory for debug bundles: hours of output on a quiet node.
pub(crate) const LOG_LINES_KEPT_BYTES: usize = 1 << 20;
/// Bytes kept of one log line. The node's own lines have a few hundred.
pub(crate) const LOG_LINE_KEPT_BYTES_MAX: usize = 16 * 1024;
/// Size of the queue of log lines that wait to be written to standard error. A full queue drops its
/// oldest lines. It holds thousands of lines, enough for a log collector to restart.
pub(crate) const LOG_QUEUE_BYTES_MAX: usize = 1 << 20;
/// How long an exit waits for the last log lines to be written.
pub(crate) const LOG_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Characters in a log filter: enough for a level and a dozen library targets.
pub(crate) const LOG_FILTER_CHARS_MAX: usize = 256;

// Traces

/// How long an exit waits for the last spans to be exported: a few round trips to a collector
/// nearby.
pub(crate) const TRACE_FLUSH_TIMEOUT: Duration = Duration::from_millis(100);
/// Time between two log lines about failed exports, which recur every few seconds.
pub(crate) const TRACE_FAILURE_LOG_INTERVAL: Duration = Duration::from_secs(60);

// Debug bundles

/// File names in one directory listing of a bundle.
pub(crate) const DEBUG_NAMES_MAX: usize = 2_000;
/// The most recent digests included in a bundle, for comparison with other nodes.
pub(crate) const DEBUG_DIGESTS_MAX: usize = 200;

// Bounds of the detection and repair of disk faults.

/// Timeout of a request for the leader's permit to discard unusable stores. The permit needs an
/// inspection and a commit. The timeout is scaled with the heartbeat.
pub(crate) const REBUILD_PERMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval between two requests for a rebuild permit.
pub(crate) const REBUILD_RETRY_DELAY: Duration = Duration::from_millis(250);
/// How long a node asks for a rebuild permit before it tries to open its unchanged stores again.
/// The delay covers an election, and is scaled with the heartbeat. It doubles each time, because
/// each try may read all the data.
pub(crate) const STORES_RECHECK_DELAY: Duration = Duration::from_secs(10);
/// How long the data directory must stay unchanged before a node assumes that an operator has
/// finished copying files back.
pub(crate) const STORES_SETTLE_DELAY: Duration = Duration::from_secs(2);
/// If a starting process finds a rebuild that was recorded less than this long ago, it assumes that
/// it was restarted to carry out that rebuild.
pub(crate) const REBUILD_RESTART_MAX: Duration = Duration::from_secs(60);
/// Interval between checks that no volume was mounted over the data directory.
pub(crate) const DATA_DIR_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Characters of the error that a node without stores shows. The text appears twice in the headers
/// of a gRPC error, and clients commonly limit headers to 8 KiB.
pub(crate) const WAIT_DETAIL_CHARS_MAX: usize = 600;
/// How long a node that has regained its stores waits for clients to disconnect before it starts. A
/// waiting node answers every call at once, so this need only cover the network.
pub(crate) const WAITING_PORTS_CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
/// Interval at which a node without any series looks for another cluster in its backup target. It
/// is short, so that the node notices a newly mounted volume before the operator's next command.
pub(crate) const NEW_TARGET_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Pause after a new node has failed to read its backup target. It is short enough that a running
/// `init` sees the result of the retry.
pub(crate) const NEW_TARGET_RETRY_DELAY: Duration = Duration::from_millis(500);

// The process

/// Below this limit on open files, a node serves fewer clients and gateways than the manual says.
pub(crate) const OPEN_FILES_WANTED: usize = 16_384;
/// A panic that comes this soon after another counts as its consequence.
pub(crate) const PANIC_CASCADE_WINDOW: Duration = Duration::from_secs(5);

// Routes to gateways and portals

/// Pause between a node's attempts to connect to a gateway or a portal that some node cannot reach.
/// A verdict takes three attempts.
pub(crate) const ROUTE_PROBE_PAUSE: Duration = Duration::from_secs(2);
/// Timeout of such an attempt. It allows for two lost packets.
pub(crate) const ROUTE_PROBE_TIMEOUT: Duration = Duration::from_secs(4);
