//! Limits and timeouts of the network ports: message sizes, deadlines, load shedding, connections
//! and streams.

use std::time::Duration;

use super::{BATCH_COMMANDS_MAX, ORDER_QUANTITY_MAX};

// Message sizes

/// Bytes in one message on the client and operator ports, in either direction. A full batch is
/// under 256 KiB and its response under 1 MiB. This is also the default limit of gRPC libraries.
pub const CLIENT_MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes in a request on the client port, other than a batch. All valid ones are under 1 KiB.
pub const CALL_BYTES_MAX: usize = 8 * 1024;
/// Bytes in one message between peers. It fits `append_entries_max` entries of full batches.
pub const PEER_MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Printed codes in one response, at 24 bytes each: two orders of the maximum size, or a batch of a
/// thousand typical ones.
pub const RESPONSE_CODES_MAX: u32 = 20_000;
const _: () = assert!(
    RESPONSE_CODES_MAX >= ORDER_QUANTITY_MAX,
    "the codes of one order must fit in one response"
);
/// Codes generated before yielding the thread to other calls: about 0.2 ms of work.
pub const CODES_PER_YIELD: u32 = 1_000;
/// Values in a JSON body, nested ones included. A full batch of payments has under half as many.
pub const JSON_VALUES_MAX: usize = 32 * BATCH_COMMANDS_MAX;
/// Characters of a client's own text that an error quotes.
pub const QUOTED_CHARS_MAX: usize = 64;
/// Width of one module of a QR image, in pixels. A stamp's image is then about 400 pixels wide.
pub const QR_MODULE_PIXELS: u32 = 8;

// Deadlines and retries

/// Deadline of a call that sets none, and of each batch in a stream.
pub const CALL_DEADLINE_DEFAULT: Duration = Duration::from_secs(5);
/// Longer deadlines are capped at this.
pub const CALL_DEADLINE_MAX: Duration = Duration::from_secs(60);
/// The response is sent this long before the caller's deadline, because a caller that has timed out
/// learns nothing. At most an eighth of the deadline is reserved.
pub const CALL_DEADLINE_RESERVE: Duration = Duration::from_millis(10);
/// A read that times out after this long blames the disk, and a shorter one its deadline. A healthy
/// disk responds in a few milliseconds.
pub(crate) const READ_SLOW_AFTER: Duration = Duration::from_millis(100);
/// Timeout for receiving a request body, counted from when the node starts to wait for it, unless
/// the caller's deadline is sooner. It equals the default deadline.
pub const CALL_BODY_TIMEOUT: Duration = CALL_DEADLINE_DEFAULT;
/// Retry delay suggested for a call that did not complete.
pub const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Retry delay for a call that was shed because of overload.
pub const RETRY_DELAY_OVERLOADED: Duration = Duration::from_millis(250);
/// Retry delay for a new order that was rejected for low disk space, which is not freed any sooner.
pub const RETRY_DELAY_DISK_LOW: Duration = Duration::from_secs(1);
/// Retry delays for new orders that are shed before decoding, used in rotation as jitter. They
/// range from a fraction of the time needed to serve the orders in flight to twice that time. With
/// a single delay, portals that obey it leave the node idle for a fifth of the time (`make bench`,
/// part `overload`).
pub const NEW_ORDER_RETRY_DELAYS: [Duration; 8] = {
    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }
    // Adjacent values are far apart, so orders of one portal that are shed together get
    // different delays.
    [ms(20), ms(132), ms(76), ms(188), ms(48), ms(160), ms(104), ms(216)]
};

// Load shedding on the client port. The four `CALLS_` limits are compared with the calls in flight
// in all priority classes together.

/// Calls in flight at which payment confirmations are shed. Each call's request is buffered, which
/// at `CALL_BYTES_MAX` totals 64 MiB.
pub const CALLS_MAX: usize = 8_192;
/// Calls in flight at which calls on existing orders are shed.
pub const CALLS_STAMPING_MAX: usize = 6_656;
/// Calls in flight at which reads are shed.
pub const CALLS_READ_MAX: usize = 6_144;
/// Calls in flight at which new orders, batches and streams are shed.
pub const CALLS_NEW_ORDER_MAX: usize = 4_096;
/// Checks of stamps in flight that need no credentials. Each takes about a millisecond, and a flood
/// of them must not get orders shed.
pub const PUBLIC_CALLS_MAX: usize = 64;
/// Upper bound of the adaptive concurrency limit on single new orders. Further orders are shed
/// before decoding. Peak load needs about 300. It is well below `CONNECTION_CALLS_MAX`, so that a
/// connection has capacity left for the payments of its orders.
pub const NEW_ORDER_CALLS_MAX: usize = 600;
/// Lower bound of that limit while responses are slow (`transport::admission::adaptive_limit`). It
/// leaves enough orders to share a log entry and its sync.
pub const NEW_ORDER_CALLS_MIN: usize = 64;
/// Latency of a new order above which the limit falls. The slowest orders take two or three times
/// this, which concurrent payments can afford ([`WEBHOOK_RESPONSE_TIMEOUT`]). A target of 250 ms
/// gives smaller entries and an eighth less goodput in `overload-3x`.
pub const NEW_ORDER_LATENCY_TARGET: Duration = Duration::from_millis(400);
/// Lower bound of that target, so that one caller's short deadline cannot get other callers shed.
pub const NEW_ORDER_LATENCY_TARGET_MIN: Duration = Duration::from_millis(100);
/// Bytes of batch calls in flight at which further batches are shed. This is hundreds of full
/// batches, a few of which fill the proposal queue.
pub const BATCHES_BYTES_HIGH: usize = 128 * 1024 * 1024;
/// Bytes of batch calls in flight at which admitted batches that are still arriving are shed too.
pub const BATCHES_BYTES_MAX: usize = 2 * BATCHES_BYTES_HIGH;
/// Bytes charged per command of a batch, on top of its wire size, for its decoded form and its
/// response.
pub const BATCH_COMMAND_BYTES: usize = 512;
/// Open batch streams on a node. Each may hold one partly received message.
pub const STREAM_CALLS_MAX: usize = 64;
/// Batches in flight per stream. The next batch is read when one completes.
pub const STREAM_BATCHES_IN_FLIGHT_MAX: usize = 256;
/// Commands in flight per stream. Five full batches keep the log busy, and two such streams fit in
/// `QUEUE_BATCH_COMMANDS_MAX`.
pub const STREAM_COMMANDS_IN_FLIGHT_MAX: usize = 5 * BATCH_COMMANDS_MAX;
/// How long a connection is not polled after some of its calls were shed
/// (`transport::connection::http2`). Its other calls and their responses are delayed by as much.
pub const SHED_CONNECTION_PAUSE: Duration = Duration::from_millis(50);
/// Shed calls that may wait for their request bodies before being rejected. Any others are rejected
/// at once.
pub const SHED_BODIES_MAX: usize = 4_096;

// Connections

/// Open sockets on the client port, including those that have not shown their protocol yet.
pub const CLIENT_SOCKETS_MAX: usize = 4_096;
const _: () = assert!(
    CLIENT_SOCKETS_MAX
        > CLIENT_CONNECTIONS_MAX + HTTP1_CONNECTIONS_MAX + HTTP1_CONNECTIONS_WAITING_MAX
);
/// HTTP/1.1 connections that the client port, or the admin port, serves at a time. Each has one
/// request in flight, so this leaves room for payments beside `NEW_ORDER_CALLS_MAX` orders.
pub const HTTP1_CONNECTIONS_MAX: usize = 1_024;
/// Further HTTP/1.1 connections that wait for their turn. Any others are closed.
pub const HTTP1_CONNECTIONS_WAITING_MAX: usize = 1_024;
/// Time that an HTTP/1.1 connection is given to send its request while others wait.
pub const HTTP1_EVICTION_GRACE: Duration = Duration::from_millis(500);
/// Timeout for an idle HTTP/1.1 connection, and for its request headers.
pub const HTTP1_IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// An HTTP/1.1 connection is closed if its client reads nothing of a response for this long.
pub const HTTP1_WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Buffer of an HTTP/1.1 connection, which limits a request's headers. Browsers send a few KiB.
pub const HTTP1_BUFFER_BYTES_MAX: usize = 64 * 1024;
/// Headers of an HTTP/2 request, as in HTTP/1.1. A browser sends all cookies of the host.
pub(crate) const HTTP2_HEADER_BYTES_MAX: u32 = 64 * 1024;
/// How long the rest of a refused HTTP request is read and discarded. Closing at once would
/// reset the connection, and a client that is still sending would not see the refusal.
pub const HTTP1_DISCARD_TIMEOUT: Duration = Duration::from_secs(2);
/// Concurrent HTTP/2 connections on the client port. Each portal keeps a few. With
/// `PUBLIC_CONNECTION_WINDOW_BYTES` unread on each, they hold 1 GiB.
pub const CLIENT_CONNECTIONS_MAX: usize = 256;
/// Concurrent calls per connection. HTTP/2 holds back the rest. It is also the number of calls that
/// a client may cancel before the node accepts them, beyond which the connection is closed as an
/// attack. With a lower value, a node that stalled briefly would close all its connections.
pub const CONNECTION_CALLS_MAX: u32 = 1_024;
/// Streams that the node resets for HTTP/2 protocol errors over a connection's lifetime, before it
/// closes the connection (CVE-2019-9514).
pub const CONNECTION_ERROR_RESETS_MAX: usize = 1_024;
/// Bytes held by calls and unread responses on all client connections, above which a connection
/// that exceeds its share is closed (`transport::connection::send_buffer`). It is twice what
/// `CALLS_MAX` calls and their responses need.
pub const UNREAD_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Minimum bytes charged for a call and for each piece of a response: the size of tonic's message
/// buffer.
pub const CALL_BUFFER_BYTES: usize = 8 * 1024;
/// HTTP/2 flow-control windows between peers, per stream and per connection.
pub const HTTP2_STREAM_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
pub const HTTP2_CONNECTION_WINDOW_BYTES: u32 = 16 * 1024 * 1024;
/// The same windows on the client and operator ports. A stream's window fits four full batches, and
/// a connection's fits four such streams.
pub const PUBLIC_STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
pub const PUBLIC_CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Backoff after a failed `accept`.
pub const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// A new gRPC connection is closed unless it sends the HTTP/2 preface in this time.
pub const HTTP2_PREFACE_TIMEOUT: Duration = Duration::from_secs(5);
/// An idle connection is pinged after this long.
pub const HTTP2_KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// The connection is closed if the ping is not acknowledged in this time.
pub const HTTP2_KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);

// Request ids

/// The period of the two budgets below, and the longest time that requests share one log line.
pub(crate) const REQUEST_LOG_WINDOW: Duration = Duration::from_secs(60);
/// Requests with one method and outcome that get a log line each in that period: an ordinary day's.
pub(crate) const REQUEST_LINES_OF_KIND_MAX: u32 = 300;
/// The same for all requests together. At under 500 bytes each, a burst fits the log's queue.
pub(crate) const REQUEST_LINES_MAX: u32 = 1_200;
/// Characters of a caller's own request id that is logged. Those of proxies have at most about 70.
pub(crate) const CALLER_REQUEST_ID_CHARS_MAX: usize = 128;

// Peers

/// Timeout for connecting to a peer. On a local network it takes a millisecond.
pub const PEER_CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// A peer connection is closed when data stays unacknowledged for this long (`TCP_USER_TIMEOUT`,
/// RFC 5482), which allows two retransmissions on a local network. The same happens if the peer
/// stalls for this long with a full receive buffer.
pub const PEER_TCP_USER_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for adding one member to a new cluster, which takes a connection and a small write. It
/// is shorter than `CLI_ATTEMPT_TIMEOUT`.
pub const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay between the rounds in which a node requests an id, or asks the members for their cluster.
pub const JOIN_RETRY_DELAY: Duration = Duration::from_millis(250);

// Reads, lists and streaming responses

/// Threads that serve ledger reads. A point read takes microseconds, and the second thread keeps
/// one slow read from blocking all others.
pub const READ_THREADS: usize = 2;
/// How many of those may read history pages for watches and audit exports at a time. A page of
/// `AUDIT_PAGE_BYTES` takes far longer than a point read, so pages on all threads would delay every
/// other read.
pub const HISTORY_READ_THREADS: usize = 1;
const _: () =
    assert!(HISTORY_READ_THREADS < READ_THREADS, "one thread must be left for point reads");
/// Reads that may wait for a read thread. As many again may wait for the node to catch up. Further
/// reads are shed.
pub const READS_WAITING_MAX: usize = 4_096;
/// Concurrent ledger scans and log exports. A tool runs one of each. A scan occupies one of the 512
/// blocking threads, which log reads need too, and pins a ledger snapshot, which keeps old records
/// on disk.
pub const STREAMING_RESPONSES_MAX: usize = 8;
/// Records of a scan or an export that are read ahead of the network.
pub const STREAMING_RECORDS_AHEAD: usize = 64;
/// How long a streaming response waits for its client to read more. The network may stall, and the
/// client may be processing what it has received.
pub const STREAMING_READ_TIMEOUT: Duration = Duration::from_secs(30);
/// Concurrent event watches. Each buffers a few responses but pins no ledger state.
pub const WATCHES_MAX: usize = 16;
/// Log entries read ahead for a watch or an audit export: under 3 MiB even with full batches.
pub const HISTORY_ENTRIES_AHEAD: usize = 8;
/// Interval of progress messages on an idle watch.
pub const WATCH_PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Payments in the response to `GetOrder`. An honest order has a handful. With all their reversals
/// they take under 400 KiB, which leaves room for the order's codes.
pub const ORDER_PAYMENTS_SHOWN_MAX: usize = 100;
/// Records in one page of a list. At under 512 bytes each, a page is about 500 KiB at most.
pub const PAGE_SIZE_MAX: u32 = 1_000;
/// Page size of a request that sets none.
pub const PAGE_SIZE_DEFAULT: u32 = 100;
/// Records examined for one page, most of which a filter may skip. This takes a read thread some
/// tens of milliseconds, or more if the filter looks up each record's order or refund.
pub const LIST_RECORDS_EXAMINED_MAX: usize = 20_000;
/// Order ids of one account that are read and sorted for one page, which takes about as long.
pub(crate) const LIST_IDS_SORTED_MAX: usize = 10 * LIST_RECORDS_EXAMINED_MAX;
/// Paginated lists that are open at a time. Each pins a ledger state, with its old records and
/// files.
pub const OPEN_LISTS_MAX: usize = 16;
/// How long a list must be idle before a new list may evict it.
pub const LIST_IDLE_BEFORE_EVICTION: Duration = Duration::from_secs(5);
/// How long a list's state is kept after its latest page was read.
pub const LIST_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Bytes of audit records in one read. The record of a full batch is under 300 KiB.
pub const AUDIT_PAGE_BYTES: usize = 256 * 1024;
/// Log entries in one read of an export.
pub const EXPORT_ENTRIES_PAGE: usize = 256;
/// Digests in one `ListDigests` response.
pub const DIGESTS_LISTED_MAX: usize = 4_096;

// Payment gateways

/// Bytes in a webhook notification. Real ones have at most about 2,000.
pub const WEBHOOK_BODY_BYTES_MAX: usize = 64 * 1024;
/// Characters in the message of a webhook's response and log line. Text quoted from the
/// notification is truncated to fit.
pub const WEBHOOK_MESSAGE_CHARS_MAX: usize = 300;
/// Time from a notification's headers to its response, apart from a wait for Midtrans' status.
/// Gateways are promised two seconds.
pub const WEBHOOK_RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Timeout of Midtrans' GET Status call, which adds to the response time. Midtrans waits 15 seconds
/// for a response, and a graceful shutdown 7.5.
pub const MIDTRANS_STATUS_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an idle connection to Midtrans is kept. Reuse saves a TLS handshake, but a firewall may
/// silently drop a connection that is idle for minutes.
pub const MIDTRANS_IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The default of the largest fee that is believed without Midtrans' confirmation, in rupiah. It is
/// below the price of a stamp, and above the flat fees of banks and shops.
pub const UNCONFIRMED_FEE_IDR_DEFAULT: u64 = 7_500;
/// How long before an unpaid order's expiry Midtrans is asked about it, at most.
pub const MIDTRANS_POLL_LEAD_MS: u64 = 60_000;
/// Time between two searches for orders that are about to expire.
pub const MIDTRANS_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The highest configurable rate of those questions, per second.
pub const MIDTRANS_POLLS_PER_SECOND_MAX: u64 = 100;
/// Notifications in flight to the ledger, which is far more than gateways send at a time. Further
/// ones are shed and retried by the gateway.
pub const WEBHOOKS_IN_FLIGHT_MAX: usize = 512;
/// Concurrent connections on the webhook port. It is twice the limit on notifications, so that a
/// shed notification gets its rejection without waiting.
pub const WEBHOOK_CONNECTIONS_MAX: usize = 2 * WEBHOOKS_IN_FLIGHT_MAX;
/// Time that a connection is given to send its notification while others wait for a slot. It is
/// many times the network latency from a gateway.
pub const WEBHOOK_EVICTION_GRACE: Duration = Duration::from_millis(500);
/// Timeout for a notification's request headers, and for an idle connection.
pub const WEBHOOK_HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Valid secrets per gateway: the old one and the new one during a rotation.
pub const GATEWAY_SECRETS_MAX: usize = 2;
/// Time for a TLS handshake, including the wait for a connection's first byte.
pub const TLS_HANDSHAKE_TIMEOUT: Duration = HTTP2_PREFACE_TIMEOUT;
/// Wait for a server's first bytes after a handshake. With TLS 1.3, only they show that it accepted
/// the client's certificate. A proxy may send none before the client does.
pub const TLS_ACCEPTANCE_WAIT: Duration = Duration::from_millis(500);
/// Time for the calls in flight on a connection whose certificate is no longer trusted.
pub const TLS_DISTRUST_GRACE: Duration = Duration::from_secs(2);
/// Interval at which the leader asks the members for their certificates. Renewals are rare, and a
/// removal asks again first.
pub(crate) const NODE_KEY_SURVEY_INTERVAL: Duration = Duration::from_secs(5);
/// How long a member has to answer that question. It includes opening a connection.
pub(crate) const NODE_KEY_SURVEY_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which an idle stream checks whether its credentials were revoked.
pub const REVOCATION_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A key's use is recorded again after this long. Each record stays in the audit trail.
pub(crate) const KEY_USE_PRECISION_MS: u64 = 10 * 60 * 1_000;
/// Pause before a node tries again to record a key's use.
pub(crate) const KEY_USE_RETRY_DELAY: Duration = Duration::from_millis(500);
/// Time to commit the record of a key's use or of an export. An export that needs no quorum then
/// begins without it, within `CLI_ATTEMPT_TIMEOUT`.
pub(crate) const RECORD_TIMEOUT: Duration = Duration::from_secs(2);
/// Time from the first denial that is left out of the log to the line that counts them.
pub(crate) const DENIALS_LEFT_OUT_DELAY: Duration = Duration::from_secs(5);

/// How long a member has to say which serial keys it holds. It includes opening a connection.
pub const SERIAL_KEY_SURVEY_TIMEOUT: Duration = Duration::from_secs(2);
