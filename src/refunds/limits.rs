//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Refunds that the survey reads from one view of the ledger. Each is two look-ups.
pub(crate) const REFUND_SURVEY_PAGE_SIZE: usize = 1_000;
/// Pause after each full page. It bounds the survey at 4,000 refunds a second, so that a million
/// take about five minutes and leave the disk to the sales.
pub(crate) const REFUND_SURVEY_PAGE_PAUSE: Duration = Duration::from_millis(250);

/// Default of `refunds.request_timeout`. A wallet may take many seconds to answer its gateway.
pub const REFUND_REQUEST_TIMEOUT_MS_DEFAULT: u64 = 20_000;
/// Default of `refunds.status_lag`. Neither gateway documents a bound. The wait concerns only
/// refunds in doubt, so it can be generous.
pub const REFUND_STATUS_LAG_MS_DEFAULT: u64 = 10 * 60 * 1_000;
/// How long a request without an answer is repeated: as long as Midtrans keeps its key.
pub(crate) const REFUND_REPEAT_PERIOD: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// How long a temporary refusal is retried if the method's window is unknown: the shortest known.
pub(crate) const REFUND_WINDOW_ASSUMED: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// The longest pause after a transfer that failed for a temporary cause, in retry intervals. That
/// is 17 hours by default, so a month of failures fits the ledger's record of one payment.
pub(crate) const FAILED_TRANSFER_BACKOFF_FACTOR_MAX: u32 = 1_024;
/// Failed look-ups in a row after which a refund shows them. One or two are ordinary.
pub(crate) const FAILED_LOOK_UPS_BEFORE_OBSTACLE: u32 = 3;
/// Divides `refunds.per_second` for Xendit, whose 600 requests a minute the portal needs too.
pub(crate) const XENDIT_PACE_DIVISOR: u32 = 2;
/// Default of `refunds.retry_interval`.
pub const REFUND_RETRY_INTERVAL_MS_DEFAULT: u64 = 60_000;
/// Default of `refunds.per_second`. Gateways throttle a merchant, and with it its payments.
pub const REFUNDS_PER_SECOND_DEFAULT: u64 = 10;
/// The highest configurable rate: one page in each [`REFUND_SCAN_INTERVAL`] can feed it.
pub const REFUNDS_PER_SECOND_MAX: u64 = 2_000;
/// Time between two reads of the refunds due, and so how soon a new one is noticed.
pub(crate) const REFUND_SCAN_INTERVAL: Duration = Duration::from_millis(200);
/// Refunds in one such read, which takes a few milliseconds.
pub(crate) const REFUND_SCAN_PAGE: usize = 512;
/// Pause between two passes over the refunds that were already read, which find those that changed.
pub(crate) const REFUND_RESCAN_PAUSE: Duration = Duration::from_secs(1);
/// Refunds of one gateway whose next examination the leader remembers, at about 400 bytes each.
pub(crate) const REFUNDS_SCHEDULED_MAX: usize = 20_000;
/// Refunds of one gateway that are examined at once: 500 a second if each takes half a second.
pub(crate) const REFUNDS_IN_FLIGHT_MAX: usize = 256;
/// The first wait for the result of an open attempt. Wallets mostly pay at once.
pub(crate) const REFUND_POLL_DELAY_MIN: Duration = Duration::from_secs(1);
/// The longest wait of one refund, in retry intervals.
pub(crate) const REFUND_BACKOFF_FACTOR_MAX: u32 = 16;
/// Failures in a row after which a gateway is paused. Fewer may concern single payments.
pub(crate) const GATEWAY_FAILURES_BEFORE_PAUSE: u32 = 8;
/// The longest such pause. One refund then tests the gateway.
pub(crate) const GATEWAY_PAUSE_MAX: Duration = Duration::from_secs(10);
/// Pages of one payment's refunds that are read at Xendit. A longer list is an error.
pub(crate) const XENDIT_REFUND_PAGES_MAX: usize = 50;
/// The longest error code of a gateway that is logged or passed on.
pub(crate) const GATEWAY_ERROR_CODE_CHARS_MAX: usize = 64;
/// Requests for payout links that one node works on at once. They outlive their calls.
pub(crate) const LINK_REQUESTS_IN_FLIGHT_MAX: usize = 64;
/// Tries to commit the id of a new link, which Xendit states only once. They outlast an election.
pub(crate) const LINK_RECORD_TRIES_MAX: u32 = 20;
/// Pause between two of those tries.
pub(crate) const LINK_RECORD_PAUSE: Duration = Duration::from_millis(500);
/// The longest address that mail can be sent to (RFC 5321).
pub(crate) const EMAIL_CHARS_MAX: usize = 254;
