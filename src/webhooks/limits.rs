//! Limits of this crate, each with its unit and the reason for its value.

/// Maximum number of endpoints in a cluster. Each costs the leader a task, connections and several
/// time series.
pub const ENDPOINTS_MAX: usize = 100;
/// Bytes of an endpoint's URL, which is as long as common servers accept.
pub(crate) const ENDPOINT_URL_BYTES_MAX: usize = 2_048;
/// Allowed networks of an endpoint: a few for each data centre.
pub(crate) const ENDPOINT_NETWORKS_MAX: usize = 16;
/// Largest size of an endpoint's CA certificates, enough for four RSA certificates. The limit is
/// low because the ledger rewrites the whole endpoint whenever it records delivery progress.
pub(crate) const ENDPOINT_CA_BYTES_MAX: usize = 8 * 1_024;
/// The longest time for which a replaced secret still signs requests. The limit ensures that an old
/// secret expires even if the operator forgets about it.
pub(crate) const SECRET_OVERLAP_MS_MAX: u64 = 30 * 24 * 3_600_000;
/// How often a node checks whether it leads, and which endpoints there are.
pub(crate) const ENDPOINT_SCAN_INTERVAL: std::time::Duration =
    std::time::Duration::from_millis(250);
/// Maximum number of requests in flight to one endpoint. It is also the number of consecutive
/// failures after which the endpoint counts as down.
pub(crate) const DELIVERIES_IN_FLIGHT_MAX: usize = 16;
/// Maximum number of events of one endpoint that are read but not yet delivered. At 5,000 events a
/// second, two polls of the feed return about this many.
pub(crate) const DELIVERIES_PENDING_MAX: usize = 1_024;
/// Time limit of one request. Standard Webhooks recommends 15 to 30 seconds.
pub(crate) const DELIVERY_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(15);
/// How long an idle connection is kept: less than the 5 seconds after which some servers close it.
pub(crate) const DELIVERY_IDLE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(4);
/// Maximum number of bytes that are read of a response's body, which is ignored. If the body is
/// longer, the connection is closed instead of being reused.
pub(crate) const DELIVERY_RESPONSE_BYTES_MAX: usize = 16 * 1_024;
/// Consecutive failed attempts after which an endpoint is reported as failing. Also, an event that
/// has failed this often may move to the list of failures, even if the endpoint never explicitly
/// refused it.
pub(crate) const DELIVERY_TRIES: u32 = 3;
/// The first and the longest pause between attempts at an endpoint that is down. The longest pause
/// bounds how late deliveries resume once the endpoint is back.
pub(crate) const DELIVERY_BACKOFF_MS_MIN: u64 = 1_000;
pub(crate) const DELIVERY_BACKOFF_MS_MAX: u64 = 60_000;
/// The longest `Retry-After` that is honoured, so that a wrong value cannot stop deliveries for
/// days.
pub(crate) const DELIVERY_RETRY_AFTER_MS_MAX: u64 = 3_600_000;
/// Delays before the retries of an event on the list of failures. They follow the example schedule
/// of Standard Webhooks.
pub(crate) const DELIVERY_RETRY_SCHEDULE_MS: [u64; 9] = [
    5_000, 300_000, 1_800_000, 7_200_000, 18_000_000, 36_000_000, 50_400_000, 72_000_000,
    86_400_000,
];
/// Maximum number of events on an endpoint's list of failures. A full list takes about 6 KB of a
/// log entry.
pub(crate) const DELIVERY_FAILURES_MAX: usize = 256;
/// Events that a retry pass over the overflow reads at each poll. A pass therefore sends at most
/// 2,560 events a second.
pub(crate) const OVERFLOW_PAGE_EVENTS: usize = 256;
/// Highest retry count that a range of the overflow keeps when a new event joins the range. The new
/// event is then retried within about 30 minutes. With a lower value, a range that keeps growing
/// would be resent almost continuously.
pub(crate) const OVERFLOW_RETRIES_KEPT_MAX: u32 = 2;
/// How often delivery progress is recorded in the ledger. A new leader repeats the deliveries of
/// about one such interval.
pub(crate) const DELIVERY_RECORD_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);
/// An endpoint's cursor is recorded after it has passed this many log entries, even if none had an
/// event for the endpoint. This bounds how much a new leader must read again. Recording a cursor
/// adds a log entry itself, so the value is far above `ENDPOINTS_MAX`: otherwise the endpoints
/// would keep triggering each other's records.
pub(crate) const DELIVERY_CURSOR_ENTRIES_MAX: u64 = 10_000;
