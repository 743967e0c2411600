//! Limits and intervals of the collection of evidence.

use std::time::Duration;

/// Idle timeout of a watch stream. A node sends a message at least every five seconds.
pub const WATCH_IDLE_TIMEOUT: Duration = Duration::from_secs(8);

/// Polling interval of each node's digests. A node keeps the last 4,096.
pub const DIGEST_INTERVAL: Duration = Duration::from_millis(500);
/// The history keeps the digest of every n-th log index: enough to compare, and cheap to write.
pub const DIGEST_STRIDE: u64 = 4;
/// Time for a replica to send the next part of a scan. It reads its whole ledger before the first.
pub const SCAN_DEADLINE: Duration = Duration::from_secs(120);
/// Pause before a failed read of the books is repeated. It is shorter than an election.
pub(crate) const BOOKS_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Sampling interval of the nodes' resource use.
pub const FOOTPRINT_INTERVAL: Duration = Duration::from_secs(1);
/// Size of a node's metrics page.
pub const METRICS_BYTES_MAX: usize = 4 << 20;
