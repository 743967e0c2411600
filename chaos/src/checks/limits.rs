//! Tolerances of the checker.

use std::time::Duration;

/// A cluster that accepts writes expires an overdue order within this time, because its leader
/// checks twice a second. A run waits longer than this for the remaining orders before it scans the
/// replicas.
pub const EXPIRED_WITHIN_MS: u64 = 5_000;

/// The protocol's limit on printed codes in one batch response. An issue beyond it is returned
/// without codes.
pub const RESPONSE_CODES_MAX: u32 = 20_000;

/// If the tool sends a call later than this after its intended time, it cannot blame the system for
/// being late. The value is a hundred arrival ticks, and a tenth of the scenarios' `first_success`.
pub const SEND_LAG_MAX: Duration = Duration::from_millis(200);
/// Bytes that each probe writes and syncs: about what a node's log syncs for one order.
pub const MACHINE_SYNC_BYTES: usize = 4096;
/// If a probe takes longer than this, the tool cannot blame the system for being late. It equals
/// `SEND_LAG_MAX`. A write waits for two syncs, the leader's and a follower's, and scenarios
/// require 500 ms.
pub const MACHINE_SYNC_MAX: Duration = Duration::from_millis(200);

/// Without a response for longer, an alert may have come and gone. It is the usual interval at
/// which rules are evaluated.
pub const PROMETHEUS_SILENCE_MAX: Duration = Duration::from_secs(15);

/// A delivery's timestamp has whole seconds, and is from a clock other than the ledger's.
pub(crate) const SECRET_SLACK_MS: i64 = 2_000;
/// The age of a delivery's timestamp that a receiver accepts, as Standard Webhooks libraries do.
pub(crate) const WEBHOOK_AGE_MS_MAX: u64 = 300_000;

/// Violations this close in time count as one incident. It covers the second of writes that a disk
/// fault takes away, and the interval between status samples.
pub(crate) const SAME_INCIDENT_MS: f64 = 1_500.0;
/// A node's error may concern a violation for this long: time for a restart and an election.
pub(crate) const NODE_ERROR_WITHIN_MS: f64 = 10_000.0;
/// Characters of a violation or a node's error that a summary quotes: three lines of a terminal.
pub(crate) const QUOTE_CHARS_MAX: usize = 300;
/// Rows of one list in the summary of a failed run, which must fit on a screen.
pub const SUMMARY_ROWS_MAX: usize = 4;
