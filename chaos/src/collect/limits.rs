//! Limits and intervals of the collection of evidence.

use std::time::Duration;

/// Idle timeout of a watch stream. A node sends a message at least every five seconds.
pub(crate) const WATCH_IDLE_TIMEOUT: Duration = Duration::from_secs(8);

/// Time for a node to send the log's next entry, while other nodes respond. Explored scenarios keep
/// only about two seconds of their log.
pub(crate) const TAIL_DEADLINE_MIN: Duration = Duration::from_millis(500);

/// Polling interval of each node's digests. A node keeps the last 4,096.
pub(crate) const DIGEST_INTERVAL: Duration = Duration::from_millis(500);
/// The history keeps the digests at log indexes that are multiples of this number. That is enough
/// to compare the nodes, and is cheap to write.
pub const DIGEST_STRIDE: u64 = 4;
/// Time for a replica to send the next part of a scan. It is long because the replica reads its
/// whole ledger before it sends the first part.
pub(crate) const SCAN_DEADLINE: Duration = Duration::from_secs(120);
/// Pause before a failed read is repeated. It is shorter than an election.
pub(crate) const READ_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Time for one page of a read-back. It outlasts several elections.
pub(crate) const READ_BACK_DEADLINE: Duration = Duration::from_secs(30);
/// Records in one page of a read-back: the most that the protocol allows.
pub(crate) const READ_BACK_PAGE_RECORDS: u32 = 1_000;
/// Keys that each kind of look-up reads on each node. Together, the kinds make about a thousand
/// calls.
pub(crate) const READ_BACK_KEYS_MAX: usize = 100;
/// Records of one list whose descriptions are kept, so that a report can name a wrong record. This
/// many descriptions take a few megabytes.
pub(crate) const READ_BACK_NAMED_ROWS_MAX: usize = 20_000;

/// Sampling interval of the nodes' resource use.
pub(crate) const FOOTPRINT_INTERVAL: Duration = Duration::from_secs(1);
/// Size of a node's metrics page.
pub(crate) const METRICS_BYTES_MAX: usize = 4 << 20;
/// Time for a response to a readiness probe: the default of Kubernetes.
pub(crate) const READINESS_DEADLINE: Duration = Duration::from_secs(1);
