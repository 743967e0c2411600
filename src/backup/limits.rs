//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

// Limits of backups and of the audit archive.

/// Default transfer rate in bytes per second: about a quarter of a gigabit link.
pub const BACKUP_RATE_DEFAULT: u64 = 32 * 1024 * 1024;
/// Highest configurable rate in bytes per second. No disk is this fast.
pub const BACKUP_RATE_MAX: u64 = 1 << 40;
/// Reads per second of a throttled transfer, so that a low rate is not met in bursts.
pub const BACKUP_READS_PER_SECOND: u64 = 10;
/// Size of one upload or download request. S3 needs at least 5 MiB in a part.
pub const BACKUP_PART_BYTES: usize = 8 * 1024 * 1024;
/// Parts of one file in flight. With two, reading and uploading overlap.
pub const BACKUP_PARTS_IN_FLIGHT: usize = 2;
/// Time for one request to S3. It moves a part at 70 KiB/s.
pub const BACKUP_REQUEST_TIMEOUT: Duration = Duration::from_secs(2 * 60);
/// Concurrent requests for manifests and for removals, which are small and bound by latency.
pub const BACKUP_SMALL_REQUESTS_MAX: usize = 16;
/// Age of its marker at which a backup counts as abandoned. Until then, a rerun reuses its files.
pub const BACKUP_ABANDONED_AFTER: Duration = Duration::from_secs(24 * 60 * 60);
/// Age of its marker at which a prune counts as dead. A killed prune delays backups this long.
pub const BACKUP_PRUNE_LEASE: Duration = Duration::from_secs(5 * 60);
/// Interval at which a backup or a prune rewrites its marker: a small part of either age above.
pub const BACKUP_MARKER_RENEWAL: Duration = Duration::from_secs(30);
/// Interval at which a node checks whether a backup is due, and a backup whether a prune has ended.
pub const BACKUP_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Longest pause after a scheduled backup has failed. Each attempt flushes the ledger.
pub const BACKUP_RETRY_DELAY: Duration = Duration::from_secs(60);
/// A backup dated further ahead than this was taken by a wrong clock, and does not delay the next.
pub const BACKUP_CLOCK_TOLERANCE: Duration = Duration::from_secs(60);
/// Size at which an audit segment is closed. A segment is held in memory and sent in one request.
pub const ARCHIVE_SEGMENT_BYTES: usize = 4 * 1024 * 1024;
/// Size of a manifest. It lists a hundred thousand files, which is terabytes of ledger.
pub const BACKUP_MANIFEST_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Default time between two checks of the target. Each lists all of it.
pub const BACKUP_CHECK_INTERVAL_DEFAULT: Duration = Duration::from_secs(3 * 60);
/// Time until the next check while the target has a problem, so that a remedy shows soon.
pub(crate) const BACKUP_RECHECK_DELAY: Duration = Duration::from_secs(10);
/// Bytes of files, and of segments, after which a round of the target's scrub ends. At the default
/// interval this is 30 GiB a day.
pub(crate) const BACKUP_SCRUB_BYTES: u64 = 64 * 1024 * 1024;
/// Files, and segments, in one round of that scrub. The archive grows by 18 in the default
/// interval.
pub(crate) const BACKUP_SCRUB_OBJECTS_MAX: usize = 256;
/// Segments that are archived again between two checks, so that a long gap does not hold them up.
pub(crate) const ARCHIVE_REPAIR_SEGMENTS_MAX: usize = 64;
/// Shortest delay before the leader takes a backup that another node should have started.
pub(crate) const BACKUP_TAKEOVER_DELAY_MIN: Duration = Duration::from_secs(5);
/// Longest such delay. It outlasts a restart, because a takeover sends every file again.
pub(crate) const BACKUP_TAKEOVER_DELAY_MAX: Duration = Duration::from_secs(30 * 60);
/// Time beyond two archive intervals for which a follower's folder may show no progress.
pub(crate) const BACKUP_FOLDER_LAG_MAX: Duration = Duration::from_secs(5);
/// Recipients of a backup. Each adds up to 2 KiB to every object.
pub(crate) const BACKUP_RECIPIENTS_MAX: usize = 16;
/// Size of an identity file: thousands of keys.
pub(crate) const BACKUP_IDENTITY_BYTES_MAX: u64 = 1024 * 1024;
/// Smallest transfer whose progress is shown. A smaller one takes a second at the default rate.
pub const BACKUP_PROGRESS_BYTES_MIN: u64 = 32 * 1024 * 1024;
/// Shortest replay whose progress is shown.
pub const BACKUP_PROGRESS_ENTRIES_MIN: u64 = 10_000;

// Limits of serial leases, and of the comparison of a cluster's history with its backup target.

/// Time for one read or write of a lease log, retries included. A record is a few kilobytes.
pub(crate) const LEASE_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Damaged records that are skipped in search of a readable one, which still names the restores.
pub(crate) const LEASE_DAMAGED_RECORDS_MAX: usize = 16;
/// Targets that a restore follows. Each restore and each change of the target adds one.
pub(crate) const LEASE_CHAIN_TARGETS_MAX: usize = 64;
/// The same on a node that has no lease to keep.
pub(crate) const LEASE_IDLE_TICK: Duration = Duration::from_millis(250);
/// Bounds of the interval at which a node reads the lease log. Between them it is the archive's.
pub const LEASE_POLL_MIN: Duration = Duration::from_millis(100);
pub const LEASE_POLL_MAX: Duration = Duration::from_secs(10);
/// Longest pause after a failed renewal or comparison.
pub(crate) const LEASE_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Time for which room is kept for a refused order, whose client may have given up.
pub(crate) const LEASE_DEMAND_LIFETIME: Duration = Duration::from_secs(60);
/// Samples of the sales within `backup.lease_ahead`: one an hour by default.
pub(crate) const LEASE_RATE_SAMPLES: u32 = 72;
/// Shortest time over which a rate is averaged, so that one burst does not count for days.
pub(crate) const LEASE_RATE_WINDOW_MIN: Duration = Duration::from_secs(60 * 60);
/// Time for which a leader that has just started waits for a first response of its target.
pub(crate) const HISTORY_FIRST_RESPONSE_WAIT: Duration = Duration::from_secs(5);
/// Time to read the history in a target that responds. S3 lists a month of segments in about one
/// minute.
pub(crate) const HISTORY_READ_TIMEOUT: Duration = Duration::from_secs(2 * 60);

// Limits of the heartbeat in a target. Its interval is that of the lease log's reads.

/// Intervals without a heartbeat after which a cluster counts as stopped. One write may be lost.
pub(crate) const HEARTBEAT_INTERVALS_MISSED: u32 = 2;
/// Time beyond those intervals. A store may round an object's time to a second.
pub(crate) const HEARTBEAT_GRACE: Duration = Duration::from_secs(1);
/// Wait for a heartbeat from which its reason is shown, so that the command does not seem to hang.
pub(crate) const HEARTBEAT_SILENT_WAIT_MAX: Duration = Duration::from_secs(5);

// Metrics

/// Longest time that a lease is reported to last. A year stands for one that does not run out.
pub(crate) const LEASE_LEFT_SECONDS_MAX: f64 = 365.0 * 24.0 * 3600.0;
