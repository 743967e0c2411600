//! Bounds of the detection and repair of disk faults.

use std::time::Duration;

/// Longest time for which a change to the log's mark stays unsynced. A power cut can lose that much
/// of it, and five more syncs a second cost little.
pub(crate) const MARK_SYNC_INTERVAL: Duration = Duration::from_millis(200);
/// Longest time until news of other members reaches the mark of an idle log.
pub(crate) const MARK_WRITE_INTERVAL: Duration = Duration::from_millis(40);
/// Interval between a node's inspections of its peers, while one is silent or in repair. It is
/// about what a repair adds to a restart. Scaled with the heartbeat.
pub(crate) const INSPECT_INTERVAL: Duration = Duration::from_millis(50);
/// Interval at which a node saves its evidence and marks, and looks whether its repair is finished.
pub(crate) const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(25);
/// Time for a node to replace its stores and respond again, after a leader has permitted that. No
/// other node gets a permit meanwhile.
pub(crate) const REBUILD_START_MAX: Duration = Duration::from_secs(60);
/// Timeout of the request for that permit, which takes an inspection and a commit. Scaled with the
/// heartbeat.
pub(crate) const REBUILD_PERMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval between those requests.
pub(crate) const REBUILD_RETRY_DELAY: Duration = Duration::from_millis(250);
/// Timeout of one inspection, which may read a record from disk. Scaled with the heartbeat.
pub(crate) const INSPECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Repairs that a data directory remembers, and so the most that `repair.max_per_day` can count.
pub(crate) const REPAIRS_LISTED_MAX: usize = 100;
/// The period of `repair.max_per_day`, in milliseconds.
pub(crate) const REPAIR_PERIOD_MS: u64 = 24 * 60 * 60 * 1_000;
/// Repairs whose damaged log tails are kept. Each is at most one write-ahead log. Of whole stores,
/// only the latest are kept, because they are as large as the ledger.
pub(crate) const REPAIRS_KEPT_MAX: usize = 8;
