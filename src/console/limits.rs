//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Time for which all callers share one survey of the members, so that open consoles do not
/// multiply the calls to peers.
pub(crate) const CONSOLE_CLUSTER_MAX_AGE: Duration = Duration::from_secs(1);
/// How long the console waits for a member's summary. A slow member delays the whole page, so the
/// time is short.
pub(crate) const CONSOLE_PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// The window over which the order rate and the latencies are measured. It is short enough to look
/// live, and long enough to give a 99th percentile.
pub(crate) const CONSOLE_RATE_WINDOW: Duration = Duration::from_secs(10);
/// Time for which all callers share one summary of the money.
pub(crate) const CONSOLE_MONEY_MAX_AGE: Duration = Duration::from_secs(2);
/// Refunds due that a summary of the money reads, at a few look-ups each. The groups of a larger
/// backlog come from the survey.
pub const CONSOLE_REFUNDS_READ_MAX: usize = 200;
/// Length of a search query. The longest useful one is the address in a QR image.
pub const SEARCH_QUERY_BYTES_MAX: usize = 512;
/// Maximum number of gateways that a search tries when the query has a payment id but names no
/// gateway. A seller has only a handful.
pub const SEARCH_GATEWAYS_MAX: usize = 64;
/// Corrections in the history of one order. Each costs a read of the audit trail.
pub(crate) const SEARCH_CORRECTIONS_MAX: usize = 100;
/// Refusals in the history of one order. Each costs a read of the audit trail.
pub const SEARCH_REFUSALS_MAX: usize = 100;
/// Maximum number of payments shown in the history of one order. The ledger accepts any number of
/// payments for an order.
pub const SEARCH_PAYMENTS_MAX: usize = 1_000;
/// Repairs of one node that the console lists: enough to show that a disk keeps failing.
pub(crate) const CONSOLE_REPAIRS_MAX: usize = 5;
/// Maximum number of seals shown in the history of one order. A large order may have more seals
/// than fit into a response.
pub(crate) const SEARCH_SEALS_MAX: usize = 1_000;
/// Maximum number of commands that one read examines for a list or a search. Each costs a look-up,
/// so such a read takes tens of milliseconds.
pub(crate) const CONSOLE_COMMANDS_EXAMINED_MAX: usize = 10_000;
/// Maximum number of payments or refunds that one call sorts in memory, at about four look-ups
/// each. If there are more, the list is read from the audit trail instead.
pub(crate) const CONSOLE_PAYMENTS_SORTED_MAX: usize = 3_000;
/// Maximum number of unpaid orders that one call sorts in memory, at one look-up each. If there are
/// more, the list is read from the audit trail instead.
pub(crate) const CONSOLE_UNPAID_SORTED_MAX: usize = 10_000;
/// Minimum number of hexadecimal digits that a search treats as the start of an order id. The first
/// group of a UUID has this many.
pub(crate) const SEARCH_ORDER_DIGITS_MIN: usize = 8;
/// Accounts, orders and mentions of each kind in one page of a search: a screenful.
pub(crate) const SEARCH_MATCHES_MAX: usize = 20;
/// Maximum number of commands in the audit records that are read to name the callers in one order's
/// history. Under heavy load, each event of the order may require reading a full batch.
pub(crate) const SEARCH_CALLER_COMMANDS_MAX: usize = 50_000;
/// Disputed payments that the console lists with their count: a screenful.
pub(crate) const CONSOLE_DISPUTES_LISTED_MAX: usize = 20;
/// Time between two samples of a node's load.
pub(crate) const CONSOLE_LOAD_INTERVAL: Duration = Duration::from_secs(5);
/// Samples that a node keeps for the charts: ten minutes, in about 5 KiB.
pub(crate) const CONSOLE_LOAD_SAMPLES_MAX: usize = 120;
