//! Tolerances of the checker.

use std::time::Duration;

/// The time within which a healthy cluster must expire an overdue order. The leader looks for such
/// orders twice a second. Before the final scans, the tool waits longer than this for unpaid orders
/// to expire.
pub(crate) const EXPIRED_WITHIN_MS: u64 = 5_000;
/// The shortest outage after which the cluster must hold its open orders.
pub(crate) const OUTAGE_MS_MIN: u64 = 2_000;
/// How long it must hold them by the tool's clock. The nodes hold them for 20 minutes, of which a
/// wrong clock may take some.
pub(crate) const HELD_AFTER_OUTAGE_MS: u64 = 5 * 60 * 1_000;

/// The protocol's limit on printed codes in one batch response. Once the limit is reached, further
/// issued orders are returned without their codes.
pub(crate) const RESPONSE_CODES_MAX: u32 = 20_000;

/// Maximum time by which the tool may lag behind its schedule when it sends a call. With more lag,
/// a missed objective is not blamed on the cluster. The value is a hundred arrival ticks, and a
/// tenth of the scenarios' `first_success`.
pub(crate) const SEND_LAG_MAX: Duration = Duration::from_millis(200);
/// Bytes that each probe writes and syncs: about what a node's log syncs for one order.
pub const MACHINE_SYNC_BYTES: usize = 4096;
/// The longest that the tool's probe of the disk may take. On a slower machine, a missed objective
/// is not blamed on the cluster. A write waits for two syncs, the leader's and a follower's, and
/// scenarios allow the write 500 ms. The value equals `SEND_LAG_MAX`.
pub(crate) const MACHINE_SYNC_MAX: Duration = Duration::from_millis(200);

/// A second counts towards an outage if the tool and the machine's disk were on time for this share
/// of it. One sync of over `MACHINE_SYNC_MAX` takes more than the rest.
pub(crate) const ON_TIME_SHARE_MIN: f64 = 0.8;

/// Service is down in a second in which a smaller share of the requests is served. Buyers who never
/// retry still get over half with any minority down, and overload scenarios expect 80 %.
pub(crate) const SERVED_PERCENT_MIN: u64 = 25;
/// The same for purchases behind a load balancer. One bad node of five leaves only 80 %.
pub(crate) const PURCHASES_PERCENT_MIN: u64 = 90;
/// The shortest outage on a quiet machine. `grey-failures` expects a recovery in half this time.
pub(crate) const OUTAGE_S_MIN: usize = 10;
/// Good seconds in a row that end an outage. Fewer can be a burst between two stalls.
pub(crate) const RECOVERED_S: usize = 5;
/// The seconds that each further fault adds to that time: the longest election timeout of any
/// built-in scenario.
pub(crate) const FAILOVER_S: usize = 2;
/// The period over which the cluster's best rate is taken. A shorter one could show just a queue
/// that drains between two flushes.
pub(crate) const CAPACITY_PERIOD_S: usize = 5;
/// Arrivals above this share of that rate are an overload. A steady load can equal the best rate.
pub(crate) const OVERLOAD_PERCENT_MIN: u64 = 110;
/// Time for an unfit leader to transfer leadership. It notices within three seconds, and may first
/// wait for five after an earlier transfer.
pub(crate) const UNFIT_LEADS_MAX: Duration = Duration::from_secs(8);

/// If Prometheus does not respond for longer than this, the tool may have missed an alert. The
/// value is the usual interval at which rules are evaluated.
pub const PROMETHEUS_SILENCE_MAX: Duration = Duration::from_secs(15);

/// Tolerance around the time at which an old webhook secret expires. A delivery's timestamp has
/// only whole seconds, and does not come from the ledger's clock.
pub(crate) const SECRET_SLACK_MS: i64 = 2_000;
/// The maximum age of a webhook's timestamp. Standard Webhooks libraries use the same limit.
pub(crate) const WEBHOOK_AGE_MS_MAX: u64 = 300_000;

/// Violations this close in time count as one incident. The value allows for a disk fault that
/// loses one second of writes, and for the interval between status samples.
pub(crate) const SAME_INCIDENT_MS: f64 = 1_500.0;
/// An error that a node logs up to this long after a violation may explain the violation. The value
/// allows for a restart and an election.
pub(crate) const NODE_ERROR_WITHIN_MS: f64 = 10_000.0;
/// Characters of a violation or a node's error that a summary quotes: three lines of a terminal.
pub(crate) const QUOTE_CHARS_MAX: usize = 300;
