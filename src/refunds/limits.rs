//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Refunds that the survey reads from one view of the ledger. Each refund takes two reads.
pub(crate) const REFUND_SURVEY_PAGE_SIZE: usize = 1_000;
/// Pause after each full page. It bounds the survey at 4,000 refunds a second, so that a million
/// take about five minutes and leave the disk to the sales.
pub(crate) const REFUND_SURVEY_PAGE_PAUSE: Duration = Duration::from_millis(250);
/// The shortest pause between two surveys: less than a usual scrape interval.
pub(crate) const REFUND_SURVEY_PAUSE_MIN: Duration = Duration::from_secs(5);
/// Pause between two surveys for each refund due. It is ten times what a survey takes for one.
pub(crate) const REFUND_SURVEY_PAUSE_PER_REFUND: Duration = Duration::from_micros(2_500);
/// The longest pause between two surveys. `StampedeRefundsBlocked` bridges a gap of five minutes,
/// which leaves three for the survey itself. The other alerts on its figures wait longer.
pub(crate) const REFUND_SURVEY_PAUSE_MAX: Duration = Duration::from_secs(2 * 60);
/// Maximum number of refunds in each of the console's lists of the oldest refunds: a screenful.
pub const REFUNDS_LISTED_MAX: usize = 20;
const HOUR_MS: u64 = 3_600_000;
/// Lower bounds of the console's age groups of refunds, oldest first. The last must be 0.
pub const REFUND_AGES_MS: [u64; 5] =
    [30 * 24 * HOUR_MS, 7 * 24 * HOUR_MS, 24 * HOUR_MS, HOUR_MS, 0];

/// Default of `refunds.request_timeout`. A wallet may take many seconds to answer its gateway.
pub const REFUND_REQUEST_TIMEOUT_MS_DEFAULT: u64 = 20_000;
/// Default of `refunds.status_lag`. Neither gateway documents how far its status can lag. Only
/// refunds whose state is in doubt wait this long, so the value can be generous.
pub const REFUND_STATUS_LAG_MS_DEFAULT: u64 = 10 * 60 * 1_000;
/// How long an unanswered request is repeated. Midtrans remembers an idempotency key for this long.
pub(crate) const REFUND_REPEAT_PERIOD: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// How long a temporary refusal is retried if the payment method's refund window is unknown. The
/// value is the shortest of the known windows.
pub(crate) const REFUND_WINDOW_ASSUMED: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// The longest pause after a transfer that failed for a temporary cause, in retry intervals. The
/// pause is 17 hours by default, so the ledger can hold a month of failed transfers for one
/// payment.
pub(crate) const FAILED_TRANSFER_BACKOFF_FACTOR_MAX: u32 = 1_024;
/// Consecutive failed look-ups after which a refund shows an obstacle. One or two failures are
/// normal.
pub(crate) const FAILED_LOOK_UPS_BEFORE_OBSTACLE: u32 = 3;
/// Divisor of `refunds.per_second` for Xendit. Xendit allows 600 requests a minute, and the portal
/// needs a share of them.
pub(crate) const XENDIT_PACE_DIVISOR: u32 = 2;
/// Default of `refunds.retry_interval`.
pub const REFUND_RETRY_INTERVAL_MS_DEFAULT: u64 = 60_000;
/// Default of `refunds.per_second`. A gateway throttles the merchant as a whole, so too many
/// refunds would also slow down payments.
pub const REFUNDS_PER_SECOND_DEFAULT: u64 = 10;
/// The highest configurable rate. Reading one page every [`REFUND_SCAN_INTERVAL`] finds enough
/// refunds to sustain it.
pub const REFUNDS_PER_SECOND_MAX: u64 = 2_000;
/// Time between two reads of the refunds due, and so how soon a new one is noticed.
pub(crate) const REFUND_SCAN_INTERVAL: Duration = Duration::from_millis(200);
/// Refunds in one read of the list of refunds due. Such a read takes a few milliseconds.
pub(crate) const REFUND_SCAN_PAGE: usize = 512;
/// Pause between two passes that reread the list of refunds due to find the changed refunds.
pub(crate) const REFUND_RESCAN_PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of refunds in the leader's schedule for one gateway. Each takes about 400 bytes.
pub(crate) const REFUNDS_SCHEDULED_MAX: usize = 20_000;
/// Refunds of one gateway that are examined at once: 500 a second if each takes half a second.
pub(crate) const REFUNDS_IN_FLIGHT_MAX: usize = 256;
/// The first wait for the result of an open attempt. Wallets mostly pay at once.
pub(crate) const REFUND_POLL_DELAY_MIN: Duration = Duration::from_secs(1);
/// The longest wait of one refund, in retry intervals.
pub(crate) const REFUND_BACKOFF_FACTOR_MAX: u32 = 16;
/// Consecutive failures after which the leader pauses its calls to a gateway. Fewer failures may be
/// caused by individual payments.
pub(crate) const GATEWAY_FAILURES_BEFORE_PAUSE: u32 = 8;
/// The longest pause in the calls to a failing gateway. After the pause, one refund tests the
/// gateway.
pub(crate) const GATEWAY_PAUSE_MAX: Duration = Duration::from_secs(10);
/// Pages of one payment's refunds that are read at Xendit. A longer list is an error.
pub(crate) const XENDIT_REFUND_PAGES_MAX: usize = 50;
/// The longest error code of a gateway that is logged or passed on.
pub(crate) const GATEWAY_ERROR_CODE_CHARS_MAX: usize = 64;
/// Requests for payout links that one node works on at once. They need their own limit, because the
/// work continues after the caller has given up.
pub(crate) const LINK_REQUESTS_IN_FLIGHT_MAX: usize = 64;
/// Maximum number of tries to commit a new link's id, which Xendit states only once. Together the
/// tries last longer than an election.
pub(crate) const LINK_RECORD_TRIES_MAX: u32 = 20;
/// Pause between two tries to commit the id of a new link.
pub(crate) const LINK_RECORD_PAUSE: Duration = Duration::from_millis(500);
/// The longest address that mail can be sent to (RFC 5321).
pub(crate) const EMAIL_CHARS_MAX: usize = 254;
