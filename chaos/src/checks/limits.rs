//! Tolerances of the checker.

use std::time::Duration;

/// A cluster that accepts writes expires an overdue order within this time, because its leader
/// checks twice a second. A run waits longer than this for the remaining orders before it scans the
/// replicas.
pub const EXPIRED_WITHIN_MS: u64 = 5_000;

/// The protocol's limit on printed codes in one batch response. Once the limit is reached, further
/// issued orders are returned without their codes.
pub const RESPONSE_CODES_MAX: u32 = 20_000;

/// If the tool sends a call later than this after its intended time, it cannot blame the system for
/// being late. The value is a hundred arrival ticks, and a tenth of the scenarios' `first_success`.
pub const SEND_LAG_MAX: Duration = Duration::from_millis(200);
/// Bytes that each probe writes and syncs: about what a node's log syncs for one order.
pub const MACHINE_SYNC_BYTES: usize = 4096;
/// If the tool's probe of the disk takes longer than this, the machine is too slow to blame the
/// system for being late. A write waits for two syncs, the leader's and a follower's, and scenarios
/// allow it 500 ms. The value equals `SEND_LAG_MAX`.
pub const MACHINE_SYNC_MAX: Duration = Duration::from_millis(200);

/// If Prometheus does not respond for longer than this, the tool may have missed an alert. The
/// value is the usual interval at which rules are evaluated.
pub const PROMETHEUS_SILENCE_MAX: Duration = Duration::from_secs(15);

/// Tolerance around the time at which an old webhook secret expires. A delivery's timestamp has
/// only whole seconds, and does not come from the ledger's clock.
pub(crate) const SECRET_SLACK_MS: i64 = 2_000;
/// The age of a delivery's timestamp that a receiver accepts, as Standard Webhooks libraries do.
pub(crate) const WEBHOOK_AGE_MS_MAX: u64 = 300_000;

/// Violations this close in time count as one incident. It covers the second of writes that a disk
/// fault takes away, and the interval between status samples.
pub(crate) const SAME_INCIDENT_MS: f64 = 1_500.0;
/// An error that a node logs up to this long after a violation may explain the violation. The value
/// allows for a restart and an election.
pub(crate) const NODE_ERROR_WITHIN_MS: f64 = 10_000.0;
/// Characters of a violation or a node's error that a summary quotes: three lines of a terminal.
pub(crate) const QUOTE_CHARS_MAX: usize = 300;
/// Rows of one list in the summary of a failed run, which must fit on a screen.
pub const SUMMARY_ROWS_MAX: usize = 4;
