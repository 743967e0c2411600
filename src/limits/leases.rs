//! Limits of serial leases, and of the comparison of a cluster's history with its backup target.

use std::time::Duration;

/// Time for one read or write of a lease log, retries included. A record is a few kilobytes.
pub(crate) const LEASE_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Damaged records that are skipped in search of a readable one, which still names the restores.
pub(crate) const LEASE_DAMAGED_RECORDS_MAX: usize = 16;
/// Targets that a restore follows. Each restore and each change of the target adds one.
pub(crate) const LEASE_CHAIN_TARGETS_MAX: usize = 64;
/// Interval at which the leader looks whether a lease is due. It reads only its own ledger.
pub(crate) const LEASE_TICK: Duration = Duration::from_millis(50);
/// The same on a node that has no lease to keep.
pub(crate) const LEASE_IDLE_TICK: Duration = Duration::from_millis(250);
/// Bounds of the interval at which a node reads the lease log. Between them it is the archive's.
pub(crate) const LEASE_POLL_MIN: Duration = Duration::from_millis(100);
pub(crate) const LEASE_POLL_MAX: Duration = Duration::from_secs(10);
/// Longest pause after a failed renewal or comparison.
pub(crate) const LEASE_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Longest wait of `series open` for the first lease. It is below a call's default deadline.
pub(crate) const LEASE_FIRST_WAIT: Duration = Duration::from_secs(3);
/// Refused commands that the leader keeps between two ticks. The others are noted when retried.
pub(crate) const LEASE_REFUSALS_MAX: usize = 256;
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
