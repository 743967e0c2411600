//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

// Limits of backups and of the audit archive.

/// Default transfer rate in bytes per second: about a quarter of a gigabit link.
pub const BACKUP_RATE_DEFAULT: u64 = 32 * 1024 * 1024;
/// Highest configurable rate in bytes per second. No disk is this fast.
pub const BACKUP_RATE_MAX: u64 = 1 << 40;
/// Reads per second of a throttled transfer. Frequent small reads keep a slow transfer smooth.
pub(crate) const BACKUP_READS_PER_SECOND: u64 = 10;
/// Size of one upload or download request. S3 needs at least 5 MiB in a part.
pub const BACKUP_PART_BYTES: usize = 8 * 1024 * 1024;
/// Parts of one file in flight. With two, reading and uploading overlap.
pub(crate) const BACKUP_PARTS_IN_FLIGHT: usize = 2;
/// Timeout of one request to S3. It is long enough to transfer one part at 70 KiB/s.
pub(crate) const BACKUP_REQUEST_TIMEOUT: Duration = Duration::from_secs(2 * 60);
/// Concurrent requests for manifests and for removals, which are small and bound by latency.
pub(crate) const BACKUP_SMALL_REQUESTS_MAX: usize = 16;
/// A backup counts as abandoned once its marker is this old. Until then, a rerun reuses its files.
pub(crate) const BACKUP_ABANDONED_AFTER: Duration = Duration::from_secs(24 * 60 * 60);
/// A prune counts as dead once its marker is this old. A killed prune delays backups this long.
pub(crate) const BACKUP_PRUNE_LEASE: Duration = Duration::from_secs(5 * 60);
/// Interval at which a backup or a prune rewrites its marker, long before the marker would expire.
pub(crate) const BACKUP_MARKER_RENEWAL: Duration = Duration::from_secs(30);
/// Interval for polling, such as for a backup to become due or for a prune to end.
pub(crate) const BACKUP_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Longest pause after a scheduled backup has failed. Each attempt flushes the ledger.
pub(crate) const BACKUP_RETRY_DELAY: Duration = Duration::from_secs(60);
/// How far in the future a backup's time may lie. A later time comes from a wrong clock, so the
/// schedule ignores that backup when it decides whether the next backup is due.
pub(crate) const BACKUP_CLOCK_TOLERANCE: Duration = Duration::from_secs(60);
/// Size at which an audit segment is closed. A segment is held in memory and sent in one request.
pub(crate) const ARCHIVE_SEGMENT_BYTES: usize = 4 * 1024 * 1024;
/// Each step of the search for the archive's end covers this many times more log entries. A busy
/// cluster's last segment is then found within four listings.
pub(crate) const ARCHIVE_SEARCH_FACTOR: u64 = 16;
/// Largest manifest. It can list a hundred thousand files, which is terabytes of ledger.
pub const BACKUP_MANIFEST_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Default time between two checks of the target. Each check lists the whole target.
pub const BACKUP_CHECK_INTERVAL_DEFAULT: Duration = Duration::from_secs(3 * 60);
/// Time until the next check while the target has a problem. It is short, so that the problem
/// clears soon after it is fixed.
pub(crate) const BACKUP_RECHECK_DELAY: Duration = Duration::from_secs(10);
/// Bytes that one round of the target's scrub reads, counted separately for files and segments. At
/// the default interval this is 30 GiB a day.
pub(crate) const BACKUP_SCRUB_BYTES: u64 = 64 * 1024 * 1024;
/// Objects that one round of the target's scrub reads, counted separately for files and segments.
/// By default, the archive grows by 18 segments between two rounds.
pub(crate) const BACKUP_SCRUB_OBJECTS_MAX: usize = 256;
/// Maximum number of segments that are archived again after one check, so that a long gap does not
/// delay the next check.
pub(crate) const ARCHIVE_REPAIR_SEGMENTS_MAX: usize = 64;
/// Shortest delay before the leader takes a backup that another node should have started.
pub(crate) const BACKUP_TAKEOVER_DELAY_MIN: Duration = Duration::from_secs(5);
/// Longest delay before the leader takes over another node's backup. It is long enough for that
/// node to restart. Waiting is cheaper, because the leader would have to send every file again.
pub(crate) const BACKUP_TAKEOVER_DELAY_MAX: Duration = Duration::from_secs(30 * 60);
/// A follower reports a problem if its backup folder lags and shows no progress for two archive
/// intervals plus this time.
pub(crate) const BACKUP_FOLDER_LAG_MAX: Duration = Duration::from_secs(5);
/// Recipients of a backup. Each adds up to 2 KiB to every object.
pub(crate) const BACKUP_RECIPIENTS_MAX: usize = 16;

// Limits of serial leases, and of the comparison of a cluster's history with its backup target.

/// Default of the fewest stamps in a new lease. An outage of the target may begin when half of a
/// lease is left. That half lasts an hour in the rush that a cluster is sized for: 2,000 orders of
/// two stamps a second.
pub const LEASE_STAMPS_MIN_DEFAULT: u64 = 30_000_000;
/// Time for one read or write of a lease log, retries included. A record is a few kilobytes.
pub(crate) const LEASE_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of records that are tried, newest first, in search of an undamaged one. An older
/// record is still useful, because it names the earlier restores.
pub(crate) const LEASE_DAMAGED_RECORDS_MAX: usize = 16;
/// Targets that a restore follows. Each restore and each change of the target adds one.
pub(crate) const LEASE_CHAIN_TARGETS_MAX: usize = 64;
/// Interval at which a node that keeps no lease, such as a follower, checks whether it should
/// start.
pub(crate) const LEASE_IDLE_TICK: Duration = Duration::from_millis(250);
/// Bounds of the interval at which a node reads the lease log. Within these bounds, the interval
/// equals the archive interval.
pub const LEASE_POLL_MIN: Duration = Duration::from_millis(100);
pub const LEASE_POLL_MAX: Duration = Duration::from_secs(10);
/// Longest pause after a failed renewal or comparison.
pub(crate) const LEASE_RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long lease renewals make room for an order that was refused because the lease was too small.
/// The time is limited, because the client may never retry the order.
pub(crate) const LEASE_DEMAND_LIFETIME: Duration = Duration::from_secs(60);
/// Samples of the sales within `backup.lease_ahead`: one an hour by default.
pub(crate) const LEASE_RATE_SAMPLES: u32 = 72;
/// Shortest time over which a sales rate is averaged, so that a burst is not extrapolated to days.
pub(crate) const LEASE_RATE_WINDOW_MIN: Duration = Duration::from_secs(60 * 60);
/// How long a node that has just started holds its proposals while its target does not respond.
pub(crate) const HISTORY_FIRST_RESPONSE_WAIT: Duration = Duration::from_secs(5);
/// Time to read the manifests and the last segments in a target that responds.
pub(crate) const HISTORY_READ_TIMEOUT: Duration = Duration::from_secs(2 * 60);

// Limits of the heartbeat in a target. The heartbeat is written as often as the lease log is read.

/// After a node has failed to write the heartbeat, its tests as a follower prove nothing for this
/// long. Otherwise a fault of only that object would keep passing leadership around.
pub(crate) const HEARTBEAT_FAILURE_MEMORY: Duration = Duration::from_secs(60 * 60);
/// Intervals without a heartbeat after which a cluster counts as stopped. One write may be lost.
pub(crate) const HEARTBEAT_INTERVALS_MISSED: u32 = 2;
/// Extra wait for a heartbeat, because a store may round an object's time to a second.
pub(crate) const HEARTBEAT_GRACE: Duration = Duration::from_secs(1);
/// Longest wait for a heartbeat without a message. A longer silence would look like a hang.
pub(crate) const HEARTBEAT_SILENT_WAIT_MAX: Duration = Duration::from_secs(5);

// Metrics

/// Upper bound of the metric for the time that a lease has left. A lease that is not running out
/// reports this value, one year.
pub(crate) const LEASE_LEFT_SECONDS_MAX: f64 = 365.0 * 24.0 * 3600.0;
