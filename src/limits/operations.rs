//! Limits and intervals of the CLI, health checks, shutdown, metrics, logging and debug bundles.

use std::time::Duration;

// CLI

/// Default of `--timeout`: time for an election and a few attempts.
pub(crate) const CLI_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout of a TCP connection to one server.
pub const CLI_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of one attempt, after which the CLI tries the next server with the same id.
pub const CLI_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for a look-up without which a command can go on.
pub(crate) const CLI_OPTIONAL_CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// Delay between two rounds over all servers.
pub const CLI_RETRY_DELAY: Duration = Duration::from_millis(50);
/// Default time for a request to the sealers, with its retries. A sealer may need 40 s, and one
/// that hangs gets half of this.
pub(crate) const CLI_SEALER_TIMEOUT: Duration = Duration::from_secs(90);
/// That time grows with the file, as if it were sent and received over a link of 2 Mbit/s.
pub(crate) const CLI_UPLOAD_BYTES_PER_SECOND_MIN: u64 = 125_000;
/// The delay between two rounds over all sealers doubles up to this, because each is an upload.
pub(crate) const CLI_SEALER_RETRY_DELAY_MAX: Duration = Duration::from_secs(2);
/// Bytes at the start of a file in which PDF readers look for its header.
pub(crate) const PDF_HEADER_SEARCH_BYTES: u64 = 1024;
/// Bytes of a PDF that the CLI holds in memory: twice what any sealer accepts.
pub(crate) const CLI_PDF_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Bytes by which a sealer's response may exceed the original: far more than its largest update.
pub(crate) const CLI_PDF_GROWTH_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Bytes of disk space that are reserved for a label and a signature: four times the usual size.
pub(crate) const CLI_PDF_SPARE_BYTES: usize = 64 * 1024;
/// `series open` asks before it accepts a shorter payment window, in which no person could pay.
pub const PAYMENT_WINDOW_USUAL_MIN: Duration = Duration::from_secs(60);
/// Polling interval while waiting for a new member to join or catch up.
pub const MEMBER_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout per node for a command that polls all nodes.
pub const HEALTH_POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// Polling interval while waiting for the cluster to become healthy.
pub const HEALTH_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Interval of the check whether a drained node is the leader.
pub const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Lifetime of a drain by a drill, which may be killed before it undoes the drain. It is far longer
/// than a fault needs, and leaves slack for a promise of five minutes.
pub(crate) const DRILL_DRAIN_MAX: Duration = Duration::from_secs(4 * 60);
/// Range of the refresh interval of a command that repeats its output.
pub const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(100);
pub const REFRESH_INTERVAL_MAX: Duration = Duration::from_secs(60 * 60);
/// Bytes in one line of an audit export, which has the record both in hexadecimal and decoded.
pub const AUDIT_LINE_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Audit records that a verification replays in one apply: a few thousand commands, so that the
/// cost of an apply does not matter.
pub const VERIFY_PAGE_BYTES: usize = 256 * 1024;
/// The buffer of a verification's external sort. Only one is in use at a time.
pub const VERIFY_SORT_BYTES: usize = 64 * 1024 * 1024;
/// Sorted runs at which they are merged into one. Each has an open file and an index in memory.
pub const VERIFY_SORT_RUNS_MAX: usize = 128;
/// Violations that a verification on disk reports. One fault may affect every record.
pub const VERIFY_VIOLATIONS_MAX: usize = 10_000;

// Health

/// Committed but unapplied entries with which a node still reports ready: well under a second of
/// work.
pub const READY_APPLY_LAG_ENTRIES_MAX: u64 = 1_000;
/// Polling interval of the readiness checks, for gRPC health.
pub const HEALTH_INTERVAL: Duration = Duration::from_millis(50);
/// Interval of the check for series that were opened with a different serial key. A node with the
/// wrong key may report ready for this long after it applies the first such series.
pub const SERIAL_KEY_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of the check that logs changes of status, such as a peer that becomes unreachable.
pub const STATUS_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Interval of the checks that call the peers.
pub const PEERS_POLL_INTERVAL: Duration = Duration::from_secs(1);

// Peer probes and timing

/// Timeout of a probe. It is far beyond any profile, so that a long round trip is measured.
pub const PEER_PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Failed probes in a row before a problem is reported. A quick restart fails only one.
pub const PEER_PROBE_FAILURES_MIN: u32 = 2;
/// Pause before probing a peer again that declined, and logged that it did.
pub const PEER_PROBE_DECLINED_PAUSE: Duration = Duration::from_secs(60);
/// Minimum age of a connection to the wrong node before it is replaced, which limits DNS queries.
pub const PEER_RECONNECT_INTERVAL: Duration = Duration::from_millis(250);
/// Age at which a measured round trip or sync is forgotten: about fifteen probes.
pub const TIMING_WINDOW: Duration = Duration::from_secs(15);
/// Samples needed for a median that one outlier cannot decide.
pub const TIMING_SAMPLES_MIN: usize = 3;

/// Scales the timeout of an exchange between peers to their distance, for which the heartbeat
/// interval stands. The timeouts are sized for heartbeats of up to 100 ms, and grow with longer
/// ones to four times their value, which `raft.profile = "region"` reaches.
#[must_use]
pub fn scaled_timeout(timeout: Duration, heartbeat: Duration) -> Duration {
    timeout.mul_f64(heartbeat.div_duration_f64(Duration::from_millis(100)).clamp(1.0, 4.0))
}

// Disk space

/// Default of `node.disk_floor`, the free space required to accept new orders. It covers a snapshot
/// install and minutes of full-load payments for existing orders.
pub const DISK_FLOOR_BYTES_DEFAULT: u64 = 1 << 30;
/// The highest `node.disk_floor`. A larger value is taken to be a typo.
pub const DISK_FLOOR_BYTES_MAX: u64 = 1 << 40;
/// Hysteresis: a low disk recovers once its free space exceeds the floor by the floor divided by
/// this. A short-lived table file then cannot make the node flap between rejecting and accepting
/// orders.
pub const DISK_FLOOR_HYSTERESIS_DIVISOR: u64 = 4;
/// Polling interval for free disk space. Even a fast disk needs this long to write a quarter of the
/// default floor.
pub const DISK_SPACE_POLL_INTERVAL: Duration = Duration::from_millis(250);

// Shutdown

/// Timeout of one attempt to transfer leadership: a little more than an election.
pub const TRANSFER_ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);
/// Delay between two attempts to transfer leadership at shutdown.
pub const TRANSFER_RETRY_DELAY: Duration = Duration::from_millis(20);
/// How long blocking work may delay the exit after everything else has stopped.
pub const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

// Metrics

/// Buckets of a power-of-two histogram. The last bound is 2^26, which in microseconds is over a
/// minute.
pub const HISTOGRAM_BUCKETS: usize = 28;
/// Upper bounds of the request latency buckets, in microseconds. They must include the SLO
/// thresholds of 250 ms and 5 s.
pub const LATENCY_BOUNDS_US: [u64; 14] = [
    500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 64_000, 128_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000,
];
/// Refresh interval of the metrics that are too expensive, or too likely to block, to collect on
/// every scrape.
pub const STATS_REFRESH_INTERVAL: Duration = Duration::from_secs(10);

// Logging

/// Bytes of recent log lines kept in memory for debug bundles: hours of output on a quiet node.
pub const LOG_LINES_KEPT_BYTES: usize = 1 << 20;
/// Bytes kept of one log line. The node's own lines have a few hundred.
pub const LOG_LINE_KEPT_BYTES_MAX: usize = 16 * 1024;
/// Bytes of log lines that wait for standard error to be read, beyond which the oldest are dropped:
/// thousands of lines, which covers the restart of a log collector.
pub const LOG_QUEUE_BYTES_MAX: usize = 1 << 20;
/// How long an exit waits for the last log lines to be written.
pub const LOG_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which a refusal that a peer keeps causing is logged again.
pub const LOG_REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// Different refusals that are logged in that interval: several for each member.
pub const LOG_REPEATS_REMEMBERED_MAX: usize = 64;
/// Characters in a log filter: enough for a level and a dozen library targets.
pub const LOG_FILTER_CHARS_MAX: usize = 256;
/// How long a temporary log filter may override the configuration. At `debug` a node can write
/// gigabytes a day.
pub const LOG_FILTER_DURATION_MAX: Duration = Duration::from_secs(24 * 60 * 60);

// Debug bundles

/// Bytes of one file in a bundle. Only the tail of a longer file is included. This covers days of
/// RocksDB's info log.
pub const DEBUG_FILE_BYTES_MAX: usize = 2 << 20;
/// Bytes that the CLI accepts from one node for a bundle, which is more than a node produces.
pub const DEBUG_NODE_BYTES_MAX: usize = 64 << 20;
/// Bytes in one message of a bundle.
pub const DEBUG_CHUNK_BYTES: usize = 256 * 1024;
/// Messages of a bundle that are prepared ahead of the network.
pub const DEBUG_CHUNKS_AHEAD: usize = 4;
/// Bundles that a node builds concurrently.
pub const DEBUG_BUNDLES_MAX: usize = 2;
/// The longest interval between a bundle's two metric scrapes. A graceful shutdown may have to wait
/// this long.
pub const DEBUG_METRICS_INTERVAL_MAX: Duration = Duration::from_secs(5);
/// File names in one directory listing of a bundle.
pub const DEBUG_NAMES_MAX: usize = 2_000;
/// The most recent digests included in a bundle, for comparison with other nodes.
pub const DEBUG_DIGESTS_MAX: usize = 200;
/// Interval at which certificates and secrets are compared with their files. A change is loaded
/// when it is seen twice, so that a file is not read while it is being written.
pub const RELOAD_INTERVAL: Duration = Duration::from_millis(500);
/// Size of a file of certificates or keys. A system's whole CA bundle has a quarter of it.
pub const PEM_FILE_BYTES_MAX: u64 = 1024 * 1024;
/// A new certificate is valid from this long ago, because the machines' clocks differ.
pub const CERTIFICATE_BACKDATE: Duration = Duration::from_secs(60 * 60);

/// Serial keys that one node can hold, and therefore that one ledger can use. A forged code is
/// checked against each.
pub const SERIAL_KEYS_MAX: usize = 64;
/// Validity of a certificate from `generate`: a year, like the default of `cert create-node`.
pub(crate) const GENERATED_CERTIFICATE_LIFETIME: Duration = Duration::from_secs(8_766 * 60 * 60);
/// Validity of a CA from `generate`: ten years, because replacing it involves every client.
pub(crate) const GENERATED_CA_LIFETIME: Duration =
    GENERATED_CERTIFICATE_LIFETIME.saturating_mul(10);
/// Longest validity of a new certificate: 100 years.
pub const CERTIFICATE_LIFETIME_MAX: Duration = Duration::from_secs(36_525 * 24 * 60 * 60);
/// Size of a file of saved notifications, which is checked as a whole before any is sent.
pub const REPLAY_FILE_BYTES_MAX: u64 = 1 << 30;
/// Bytes of one saved notification: the largest body with every byte escaped, and its headers.
pub const REPLAY_NOTIFICATION_BYTES_MAX: usize = 1 << 20;
/// Rows of a payout file, which is checked as a whole before any row is settled.
pub const PAYOUTS_MAX: usize = 1_000_000;
/// Bytes in a row of a table, and in all rows up to its header.
pub const TABLE_ROW_BYTES_MAX: usize = 256 * 1024;
/// Size of an xlsx workbook, packed or unpacked. A full sheet of 25 columns unpacks to about 1 GiB.
pub const WORKBOOK_BYTES_MAX: u64 = 4 << 30;
/// Ratio of a workbook's unpacked size to its size. A zip bomb reaches 1,000.
pub const WORKBOOK_EXPANSION_MAX: u64 = 200;
/// Unpacked size of a workbook's shared strings, which are held in memory: a million rows with
/// eight ids each.
pub const WORKBOOK_STRINGS_BYTES_MAX: u64 = 512 << 20;
/// Unpacked size of each other part that is held in memory, such as the styles.
pub const WORKBOOK_METADATA_BYTES_MAX: u64 = 32 << 20;
/// Files in a workbook's archive.
pub const WORKBOOK_PARTS_MAX: usize = 10_000;
/// Sheets of a workbook, each of which is searched for the header: more than one a day for a year.
pub const WORKBOOK_SHEETS_MAX: usize = 400;
/// A reconciliation lists orders by their hash modulo this number, and then by id.
pub const RECONCILE_PARTITIONS: usize = 128;
/// Rows that a reconciliation sorts in memory before it spills them: about 50,000 of each side.
pub(crate) const RECONCILE_SORT_BYTES: usize = 32 * 1024 * 1024;
/// Difference between a payment's times in a statement and in the ledger, if it has no id to go by.
pub const STATEMENT_TIME_TOLERANCE_MS: i64 = 60 * 60 * 1_000;
/// Rows of a payout file or a statement that are sent at once.
pub const ROWS_IN_FLIGHT: usize = 16;
