//! Limits of this crate, each with its unit and the reason for its value.

/// Endpoints of a cluster. Each has a task, connections and seven series of metrics on the leader.
pub(crate) const ENDPOINTS_MAX: usize = 100;
/// Bytes of an endpoint's URL, which is as long as common servers accept.
pub(crate) const ENDPOINT_URL_BYTES_MAX: usize = 2_048;
/// Allowed networks of an endpoint: a few for each data centre.
pub(crate) const ENDPOINT_NETWORKS_MAX: usize = 16;
/// Bytes of an endpoint's CAs: four RSA certificates. Every record of progress writes them again.
pub(crate) const ENDPOINT_CA_BYTES_MAX: usize = 8 * 1_024;
/// The longest time for which a replaced secret still signs, so that a forgotten one ends.
pub(crate) const SECRET_OVERLAP_MS_MAX: u64 = 30 * 24 * 3_600_000;
/// How often a node checks whether it leads, and which endpoints there are.
pub(crate) const ENDPOINT_SCAN_INTERVAL: std::time::Duration =
    std::time::Duration::from_millis(250);
/// Requests in flight to one endpoint. After as many failures in a row, it counts as down.
pub(crate) const DELIVERIES_IN_FLIGHT_MAX: usize = 16;
/// Events of one endpoint that are read and not yet delivered: two polls' worth at 5,000 a second.
pub(crate) const DELIVERIES_PENDING_MAX: usize = 1_024;
/// Time limit of one request. Standard Webhooks recommends 15 to 30 seconds.
pub(crate) const DELIVERY_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(15);
/// How long an idle connection is kept: less than the 5 seconds after which some servers close it.
pub(crate) const DELIVERY_IDLE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(4);
/// Bytes of a response after which its connection is closed. The body has no meaning.
pub(crate) const DELIVERY_RESPONSE_BYTES_MAX: usize = 16 * 1_024;
/// Attempts before an endpoint is reported as failing, or an event is listed without a refusal.
pub(crate) const DELIVERY_TRIES: u32 = 3;
/// The first and the longest pause of an endpoint that is down. The longest delays its recovery.
pub(crate) const DELIVERY_BACKOFF_MS_MIN: u64 = 1_000;
pub(crate) const DELIVERY_BACKOFF_MS_MAX: u64 = 60_000;
/// The longest `Retry-After` that is honoured, so that a wrong one stops no endpoint for days.
pub(crate) const DELIVERY_RETRY_AFTER_MS_MAX: u64 = 3_600_000;
/// Delays before the retries of a listed event: the example schedule of Standard Webhooks.
pub(crate) const DELIVERY_RETRY_SCHEDULE_MS: [u64; 9] = [
    5_000, 300_000, 1_800_000, 7_200_000, 18_000_000, 36_000_000, 50_400_000, 72_000_000,
    86_400_000,
];
/// Events on an endpoint's list of failures, which is about 6 KB of one log entry.
pub(crate) const DELIVERY_FAILURES_MAX: usize = 256;
/// Events that a pass over the overflow reads at each poll, which bounds it to 2,560 a second.
pub(crate) const OVERFLOW_PAGE_EVENTS: usize = 256;
/// The step of the schedule, 30 minutes, to which a further event takes a range of the overflow
/// back. An earlier step would send a growing range again without a pause.
pub(crate) const OVERFLOW_RETRIES_KEPT_MAX: u32 = 2;
/// How often progress is recorded, and so about how much of it a new leader repeats.
pub(crate) const DELIVERY_RECORD_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);
/// Entries without events for an endpoint after which its cursor is recorded all the same, so that
/// a new leader reads no more. It is far above `ENDPOINTS_MAX`, so those records cause no others.
pub(crate) const DELIVERY_CURSOR_ENTRIES_MAX: u64 = 10_000;
