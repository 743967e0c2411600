//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Maximum number of tries to decide what a Midtrans notification means. The first try may lose a
/// race for the payment's name. The second may find that the status contradicts the ledger. The
/// third uses a fresh read of both.
pub(crate) const MIDTRANS_DECISIONS_MAX: usize = 3;
/// The capture of a Xendit session lists no fee, so the fee is inferred. It may be at most this
/// many rupiah plus [`SESSION_FEE_PERCENT_MAX`] percent of the price, which covers the fees of bank
/// transfers and cards.
pub(crate) const SESSION_FEE_IDR_MAX: u64 = 7_500;
/// See [`SESSION_FEE_IDR_MAX`]. Cards cost about 3%, plus tax.
pub(crate) const SESSION_FEE_PERCENT_MAX: u64 = 5;
/// Sizes of the RSA keys whose signatures `ring` verifies.
pub(crate) const SNAP_KEY_BITS: std::ops::RangeInclusive<usize> = 2_048..=8_192;

/// Bytes in a webhook notification. Real ones have at most about 2,000.
pub const WEBHOOK_BODY_BYTES_MAX: usize = 64 * 1024;
/// Characters in the message of a webhook's response and log line. Text quoted from the
/// notification is truncated to fit.
pub const WEBHOOK_MESSAGE_CHARS_MAX: usize = 300;
/// Time from a notification's headers to its response, apart from a wait for Midtrans' status.
/// Gateways are promised two seconds.
pub const WEBHOOK_RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Time that a response waits for the portal of its order, which only labels a metric and a log
/// line. The order is nearly always in memory.
pub(crate) const PORTAL_LOOK_UP_TIMEOUT: Duration = Duration::from_millis(50);
/// Concurrent look-ups of the orders that unauthenticated notifications name. Further ones count as
/// forged. One takes microseconds from memory, so only a flood on a slow disk reaches this limit.
pub(crate) const UNAUTHENTICATED_LOOK_UPS_MAX: usize = 256;
/// Timeout of Midtrans' GET Status call, which adds to the response time. Midtrans waits 15 seconds
/// for a response, and a graceful shutdown waits 7.5 seconds.
pub const MIDTRANS_STATUS_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an idle connection to Midtrans is kept. Reuse saves a TLS handshake, but a firewall may
/// silently drop a connection that is idle for minutes.
pub(crate) const MIDTRANS_IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Default limit, in rupiah, on a fee that is accepted without Midtrans' confirmation. It is below
/// the price of a stamp, and above the flat fees of banks and shops.
pub const UNCONFIRMED_FEE_IDR_DEFAULT: u64 = 7_500;
/// Default budget for polls. Midtrans publishes no rate limit, so it is modest.
pub const MIDTRANS_POLLS_PER_SECOND_DEFAULT: u64 = 10;
/// Ages of an unpaid order at which Midtrans is asked about it, besides once after its deadline.
/// Most buyers pay within minutes.
pub(crate) const MIDTRANS_POLL_AGES_MINUTES: [u64; 3] = [2, 6, 15];
/// Budget that is left over goes to orders that were not asked about for this long.
pub(crate) const MIDTRANS_SPARE_POLL_AFTER_MS: u64 = 5 * 60 * 1_000;
/// The status may lag, so an order is asked about again this long before its reservation ends.
pub(crate) const MIDTRANS_LAST_POLL_LEAD_MS: u64 = 60 * 1_000;
/// Time between two rounds of polls, or of remembered notifications.
pub(crate) const MIDTRANS_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The longest pause after failed calls, and the time until a failed poll is repeated.
pub(crate) const MIDTRANS_BACKOFF_MAX: Duration = Duration::from_secs(30);
/// After reading the unpaid orders, the leader rests this many times as long before it reads them
/// again.
pub(crate) const MIDTRANS_SWEEP_REST_FACTOR: u32 = 19;
/// One reading of the unpaid orders plans at most this many rounds of polls.
pub(crate) const MIDTRANS_ROUNDS_PLANNED_MAX: usize = 120;
/// Unconfirmed notifications that a node remembers, at about a kilobyte each.
pub(crate) const UNCONFIRMED_NOTICES_MAX: usize = 100_000;
/// Remembered notifications that a node tries in one round, once Midtrans answers again.
pub(crate) const UNCONFIRMED_NOTICES_PER_ROUND: usize = 32;
/// How long an unconfirmed notification is tried again, and holds its order.
pub(crate) const UNCONFIRMED_NOTICE_KEPT_FOR: Duration = Duration::from_secs(24 * 60 * 60);
/// The same, if Midtrans answers that the charge is not paid. Its status may lag by minutes, but
/// the notification may also be an altered one.
pub(crate) const DENIED_NOTICE_KEPT_FOR: Duration = Duration::from_secs(15 * 60);
/// Concurrent connections on the webhook port. It is twice the limit on notifications, so that a
/// shed notification gets its rejection without waiting.
pub(crate) const WEBHOOK_CONNECTIONS_MAX: usize = 2 * stampede_api::limits::WEBHOOKS_IN_FLIGHT_MAX;
/// Time that a connection is given to send its notification while others wait for a slot. It is
/// many times the network latency from a gateway.
pub(crate) const WEBHOOK_EVICTION_GRACE: Duration = Duration::from_millis(500);
/// Timeout for a notification's request headers, and for an idle connection.
pub(crate) const WEBHOOK_HEADER_TIMEOUT: Duration = stampede_net::limits::HTTP1_IDLE_TIMEOUT;
/// Valid secrets per gateway: the old one and the new one during a rotation.
pub const GATEWAY_SECRETS_MAX: usize = 2;
