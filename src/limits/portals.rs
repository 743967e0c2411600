//! Limits of what portals may hold and read: quotas, shares of the capacity, events and webhooks.

// The event feed.

/// Commands that are decoded for one page, which is some tens of milliseconds of a read thread.
pub(crate) const EVENT_COMMANDS_PER_PAGE_MAX: usize = 2_048;
/// Entries and events that one page examines. Most are cached, and belong to other portals.
pub(crate) const EVENTS_EXAMINED_PER_PAGE_MAX: usize = 32_768;
/// Entries and events in a node's cache: about 16 MB, and more than a second of the highest load.
pub(crate) const EVENT_CACHE_WEIGHT_MAX: usize = 32_768;
/// The longest wait of a call. Proxies commonly close a connection that is silent for a minute.
pub(crate) const EVENT_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(30);
/// How often a waiting call or a webhook's task looks for new entries: the delay of an event.
pub(crate) const EVENT_POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(100);
/// Calls for events in flight at a node: half of its HTTP/1.1 connections.
pub(crate) const EVENT_CALLS_MAX: usize = super::HTTP1_CONNECTIONS_MAX / 2;
/// Those of one caller, which needs only one. The others are for replicas and abandoned calls.
pub(crate) const EVENT_CALLS_PER_CALLER_MAX: usize = 16;
/// How far a start time may be ahead of the node's clock, because the caller's may be wrong.
pub(crate) const EVENT_START_AHEAD_MS_MAX: u64 = 60_000;

// Webhooks.

/// Endpoints of a cluster. Each has a task, connections and seven series of metrics on the leader.
pub(crate) const ENDPOINTS_MAX: usize = 100;
/// Bytes of an endpoint's URL, which is as long as common servers accept.
pub(crate) const ENDPOINT_URL_BYTES_MAX: usize = 2_048;
/// Allowed networks of an endpoint: a few for each data centre.
pub(crate) const ENDPOINT_NETWORKS_MAX: usize = 16;
/// Bytes of an endpoint's CAs: four RSA certificates. Every record of progress writes them again.
pub(crate) const ENDPOINT_CA_BYTES_MAX: usize = 8 * 1_024;
/// Bytes of a request that sets an endpoint. A whole system's CAs fit, and so get a clear error.
pub(crate) const ENDPOINT_REQUEST_BYTES_MAX: usize = 1 << 20;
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
/// Attempts before an event is listed as a failure, or an endpoint is reported as failing.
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
/// How often progress is recorded, and so about how much of it a new leader repeats.
pub(crate) const DELIVERY_RECORD_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);
/// Entries without events for an endpoint after which its cursor is recorded all the same, so that
/// a new leader reads no more. It is far above `ENDPOINTS_MAX`, so those records cause no others.
pub(crate) const DELIVERY_CURSOR_ENTRIES_MAX: u64 = 10_000;

// Quotas.

/// The highest quota, in stamps. It is above the capacity of all series together.
pub(crate) const QUOTA_STAMPS_MAX: u64 = 1_000_000_000_000_000;
/// Unpaid stamps of one account in the samples: the largest order, so that every valid one fits.
pub(crate) const SAMPLE_ACCOUNT_STAMPS_MAX: u64 = super::ORDER_QUANTITY_MAX as u64;
/// Unpaid stamps of one portal in the samples: a tenth of the million that their series have.
pub(crate) const SAMPLE_PORTAL_STAMPS_MAX: u64 = 100_000;
/// Portals in one list of quotas. Without roles, every prefix of an account id counts as a portal.
pub(crate) const QUOTAS_LISTED_MAX: usize = 1_000;
/// Suggested delay after a quota's refusal. Any payment of the portal or the account makes room,
/// and buyers pay within seconds or minutes.
pub(crate) const RETRY_DELAY_QUOTA: std::time::Duration = std::time::Duration::from_secs(10);

// Fair shares (`consensus::fair_share`). A caller below its share is admitted beyond a limit, up to
// that limit's ceiling.

/// Ceiling of the calls in flight. It leaves 1,024 for payments alone.
pub(crate) const CALLS_OVERDRAFT_MAX: usize = super::CALLS_MAX - 1_024;
/// Ceiling of the queued commands. It reserves half of the queue for payments.
pub(crate) const QUEUE_COMMANDS_OVERDRAFT_MAX: usize = super::QUEUE_COMMANDS_MAX / 2;
/// Ceiling of the open streams, each of which may hold one partly received message.
pub(crate) const STREAM_CALLS_OVERDRAFT_MAX: usize = 2 * super::STREAM_CALLS_MAX;
/// HTTP/2 connections beyond a port's limit: a few for each of some dozen portals.
pub(crate) const CONNECTIONS_OVERDRAFT_MAX: usize = 64;
/// Reads in flight that the client port's callers share. As many again may be lists of events, and
/// both together stay below `READS_WAITING_MAX`, at which everyone's orders are shed.
pub(crate) const READ_CALLS_MAX: usize = 1_536;
/// Bytes of batches that portals share while admitted batches are still arriving. Its ceiling is
/// `BATCHES_BYTES_MAX`.
pub(crate) const BATCHES_BYTES_ARRIVING_MAX: usize = super::BATCHES_BYTES_MAX / 4 * 3;
/// Longest that a caller's orders are shed to make up for one batch above its share. It is what a
/// full batch needs at the lowest limit, and bounds the cost of a batch that met an election.
pub(crate) const BATCH_REST_MAX: std::time::Duration = std::time::Duration::from_secs(5);
/// Addresses without credentials that have a share of their own at a time. At the lowest limit on
/// new orders, each share is then still an order or two.
pub(crate) const SHARING_ADDRESSES_MAX: usize = 32;
/// Portals with a label of their own in a node's metrics, at six series each.
pub(crate) const PORTAL_LABELS_MAX: usize = 100;
