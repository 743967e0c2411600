//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Characters in a cluster's name.
pub const CLUSTER_NAME_CHARS_MAX: usize = 64;

/// Interval of the check for series that were opened with a different serial key. A node with the
/// wrong key may report ready for this long after it applies the first such series.
pub const SERIAL_KEY_INTERVAL: Duration = Duration::from_secs(1);

/// How long a temporary log filter may override the configuration. At `debug` a node can write
/// gigabytes a day.
pub const LOG_FILTER_DURATION_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The longest interval between a bundle's two metric scrapes. A graceful shutdown may have to wait
/// this long.
pub const DEBUG_METRICS_INTERVAL_MAX: Duration = Duration::from_secs(5);

// The event feed

/// Maximum number of commands that are decoded for one page. Decoding this many occupies a read
/// thread for some tens of milliseconds.
pub(crate) const EVENT_COMMANDS_PER_PAGE_MAX: usize = 2_048;
/// Entries and events that one page examines. Most are cached, and belong to other portals.
pub(crate) const EVENTS_EXAMINED_PER_PAGE_MAX: usize = 32_768;
/// Entries and events in a node's cache: about 16 MB, and more than a second of the highest load.
pub(crate) const EVENT_CACHE_WEIGHT_MAX: usize = 32_768;
/// The longest wait of a call. Proxies commonly close a connection that is silent for a minute.
pub const EVENT_WAIT_MAX: Duration = Duration::from_secs(30);
/// How often a waiting call or a webhook worker checks for new entries. Polling delays an event by
/// up to this time.
pub const EVENT_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum number of calls for events that one caller may have in flight. One is enough to read the
/// feed, and the rest allow for the caller's replicas and abandoned calls.
pub(crate) const EVENT_CALLS_PER_CALLER_MAX: usize = 16;
/// How far a start time may be in the future, because the caller's clock may be fast.
pub(crate) const EVENT_START_AHEAD_MS_MAX: u64 = 60_000;

// Deadlines and retries

/// Suggested retry delay for an order that a quota refused. Each paid order of the portal or the
/// account frees some quota, and buyers pay within seconds or minutes.
pub(crate) const RETRY_DELAY_QUOTA: Duration = Duration::from_secs(10);
/// If a read had at least this long and still timed out, its error blames the node. Otherwise the
/// error blames the short deadline. A healthy node responds in a few milliseconds.
pub(crate) const READ_SLOW_AFTER: Duration = Duration::from_millis(100);
/// Retry delays for new orders that are shed before decoding, used in rotation as jitter. The
/// longest is twice the time needed to serve the orders in flight, and the shortest is a fraction
/// of that time. With a single delay, portals that obey it leave the node idle for a fifth of the
/// time (`make bench`, part `overload`).
pub(crate) const NEW_ORDER_RETRY_DELAYS: [Duration; 8] = {
    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }
    // Adjacent values are far apart, so orders of one portal that are shed together get
    // different delays.
    [ms(20), ms(132), ms(76), ms(188), ms(48), ms(160), ms(104), ms(216)]
};

// Fair shares (`consensus::fair_share`). A caller below its share is admitted even when a limit is
// reached. This overdraft has a hard limit of its own.

/// Hard limit on the calls in flight, including overdrafts. It reserves 1,024 calls for payments.
pub(crate) const CALLS_OVERDRAFT_MAX: usize = CALLS_MAX - 1_024;
/// Hard limit on the open streams, including overdrafts. Each stream may hold one partly received
/// message.
pub(crate) const STREAM_CALLS_OVERDRAFT_MAX: usize = 2 * STREAM_CALLS_MAX;
/// Maximum number of reads in flight on the client port, shared among its callers. The event feed
/// may add as many reads again. Together they stay below `READS_WAITING_MAX`, at which the node
/// would shed every caller's orders.
pub const READ_CALLS_MAX: usize = 1_536;
/// Bytes of batches in flight that are divided into fair shares. A portal's admitted batch is
/// checked against this limit as its bytes arrive. The hard limit is `BATCHES_BYTES_MAX`.
pub(crate) const BATCHES_BYTES_ARRIVING_MAX: usize = BATCHES_BYTES_MAX / 4 * 3;
/// Longest time for which a caller's orders are shed to compensate for one batch above its share.
/// It is enough for a full batch at the lowest limit on new orders. It also caps the penalty for a
/// batch that was slow only because of an election.
pub(crate) const BATCH_REST_MAX: Duration = Duration::from_secs(5);
/// Callers without credentials get one share per address, for at most this many addresses at a
/// time. Even at the lowest limit on new orders, each share is then one or two orders.
pub(crate) const SHARING_ADDRESSES_MAX: usize = 32;

// Message sizes

/// Bytes in one message on the client and operator ports, in either direction. A full batch is
/// under 256 KiB and its response under 1 MiB. This is also the default limit of gRPC libraries.
pub const CLIENT_MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Printed codes in one response, at 24 bytes each: two orders of the maximum size, or a batch of a
/// thousand typical ones.
pub const RESPONSE_CODES_MAX: u32 = 20_000;
const _: () = assert!(
    RESPONSE_CODES_MAX >= stampede_domain::limits::ORDER_QUANTITY_MAX,
    "the codes of one order must fit in one response"
);
/// Codes generated before yielding the thread to other calls: about 0.2 ms of work.
pub const CODES_PER_YIELD: u32 = 1_000;
/// Values in a JSON body, nested ones included. A full batch of payments has under half as many.
pub(crate) const JSON_VALUES_MAX: usize = 32 * stampede_domain::limits::BATCH_COMMANDS_MAX;
/// Characters of a client's own text that an error quotes.
pub(crate) const QUOTED_CHARS_MAX: usize = 64;
/// Width of one module of a QR image, in pixels. A stamp's image is then about 400 pixels wide.
pub(crate) const QR_MODULE_PIXELS: u32 = 8;

// Load shedding on the client port. The four `CALLS_` limits are compared with the calls in flight
// in all priority classes together.

/// Calls in flight at which payment confirmations are shed. Each call's request is buffered, which
/// at `CALL_BYTES_MAX` totals 64 MiB.
pub(crate) const CALLS_MAX: usize = 8_192;
/// Calls in flight at which calls on existing orders are shed.
pub(crate) const CALLS_STAMPING_MAX: usize = 6_656;
/// Calls in flight at which reads are shed.
pub(crate) const CALLS_READ_MAX: usize = 6_144;
/// Calls in flight at which new orders, batches and streams are shed.
pub(crate) const CALLS_NEW_ORDER_MAX: usize = 4_096;
/// Maximum number of public checks of stamps in flight. They need no credentials, so the limit is
/// low enough that a flood of them cannot get orders shed. Each takes about a millisecond.
pub const PUBLIC_CALLS_MAX: usize = 64;
/// Upper bound of the adaptive concurrency limit on single new orders. Further orders are shed
/// before decoding. Peak load needs about 300. The bound is well below `CONNECTION_CALLS_MAX`, so
/// that a connection has capacity left for the payments of its orders.
pub const NEW_ORDER_CALLS_MAX: usize = 600;
/// Lower bound of the adaptive limit on new orders (`api::admission::adaptive_limit`). It
/// leaves enough orders in flight to share the cost of a log entry and its sync.
pub(crate) const NEW_ORDER_CALLS_MIN: usize = 64;
/// Latency of a new order above which the adaptive limit falls. The slowest orders take two or
/// three times as long. A payment that waits that long still meets `WEBHOOK_RESPONSE_TIMEOUT`. A
/// target of 250 ms gives smaller entries and an eighth less goodput in `overload-3x`.
pub(crate) const NEW_ORDER_LATENCY_TARGET: Duration = Duration::from_millis(400);
/// Lower bound of the latency target, so that one caller's short deadline cannot get other callers
/// shed.
pub(crate) const NEW_ORDER_LATENCY_TARGET_MIN: Duration = Duration::from_millis(100);
/// Bytes of batch calls in flight at which further batches are shed. This allows hundreds of full
/// batches, although a few are enough to fill the proposal queue.
pub const BATCHES_BYTES_HIGH: usize = 128 * 1024 * 1024;
/// Hard limit on the bytes of batch calls in flight. At this limit, even an admitted batch is shed
/// if its body is still arriving.
pub(crate) const BATCHES_BYTES_MAX: usize = 2 * BATCHES_BYTES_HIGH;
/// Bytes charged per command of a batch, on top of its wire size, for its decoded form and its
/// response.
pub const BATCH_COMMAND_BYTES: usize = 512;
/// Open batch streams on a node. Each may hold one partly received message.
pub const STREAM_CALLS_MAX: usize = 64;
/// Batches in flight per stream. The next batch is read when one completes.
pub(crate) const STREAM_BATCHES_IN_FLIGHT_MAX: usize = 256;
/// Shed calls that may wait for their request bodies before being rejected. Any others are rejected
/// at once.
pub(crate) const SHED_BODIES_MAX: usize = 4_096;
/// Notifications in flight to the ledger, which is far more than gateways send at a time. Further
/// ones are shed and retried by the gateway.
pub const WEBHOOKS_IN_FLIGHT_MAX: usize = 512;
/// Requests for payout links in flight. Each waits for Xendit, so a slow gateway must not use up
/// the calls that orders and stampings need.
pub(crate) const PAYOUT_LINK_CALLS_MAX: usize = 64;

// Connections

/// Open sockets on the client port, including those that have not shown their protocol yet.
pub(crate) const CLIENT_SOCKETS_MAX: usize = 4_096;
const _: () = assert!(
    CLIENT_SOCKETS_MAX
        > stampede_net::limits::CLIENT_CONNECTIONS_MAX
            + stampede_net::limits::HTTP1_CONNECTIONS_MAX
            + stampede_net::limits::HTTP1_CONNECTIONS_WAITING_MAX
);
/// How long the rest of a refused HTTP request is read and discarded. Closing at once would
/// reset the connection, and a client that is still sending would not see the refusal.
pub(crate) const HTTP1_DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

// Reads, lists and streaming responses

/// If a call has at most this many commands, the async worker reads their records from memory
/// itself. Each command needs up to four look-ups. A larger call uses the read pool: its reads
/// would delay other calls, and they cost far more than the hand-off.
pub(crate) const INLINE_READ_COMMANDS_MAX: usize = 16;
/// Threads that read pages of lists, and threads that may read other pages at a time. The pages
/// about one subject use only one, so the second serves other subjects meanwhile.
pub(crate) const PAGE_READ_THREADS: usize = 2;
/// Threads for all reads but lists. One is left for point reads, which take microseconds.
pub(crate) const READ_THREADS: usize = PAGE_READ_THREADS + 1;
/// What the threads that read lists add to their nice value. On a busy core, such a thread gets a
/// tenth of another thread's CPU time.
pub(crate) const LIST_NICENESS: i32 = 10;
/// Maximum number of payments in the response to `GetOrder`. A normal order has only a few. This
/// many payments with all their reversals take under 400 KiB, which leaves room for the order's
/// codes.
pub const ORDER_PAYMENTS_SHOWN_MAX: usize = 100;
/// Records in one page of a list. At under 512 bytes each, a page is about 500 KiB at most.
pub const PAGE_SIZE_MAX: u32 = 1_000;
/// Page size of a request that sets none.
pub(crate) const PAGE_SIZE_DEFAULT: u32 = 100;
