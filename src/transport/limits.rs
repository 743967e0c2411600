//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

// Membership

/// Characters in a node's `host:port` address. A host name has at most 253.
pub(crate) const ADDRESS_CHARS_MAX: usize = 253 + 6;
/// Characters in a cluster's name.
pub const CLUSTER_NAME_CHARS_MAX: usize = 64;

// Log and replication

/// Maximum number of calls made to check whether a leader is dead. Several are needed: the first
/// may use the broken connection, and the next may arrive just before the port closes.
pub(crate) const DEAD_LEADER_PROBES: u32 = 4;

// Health

/// Interval of the check for series that were opened with a different serial key. A node with the
/// wrong key may report ready for this long after it applies the first such series.
pub const SERIAL_KEY_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of the checks that call the peers.
pub const PEERS_POLL_INTERVAL: Duration = Duration::from_secs(1);

// Peer probes and timing

/// Timeout of a probe. It is far longer than any timing profile expects, so that even a very slow
/// round trip is measured.
pub(crate) const PEER_PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Minimum age of a connection to the wrong node before it is replaced, which limits DNS queries.
pub(crate) const PEER_RECONNECT_INTERVAL: Duration = Duration::from_millis(250);

// Logging

/// Shortest interval between two log lines about the same refusal of a peer's calls.
pub(crate) const LOG_REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of distinct refusals that are logged within `LOG_REPEAT_INTERVAL`, enough for
/// several from each member.
pub(crate) const LOG_REPEATS_REMEMBERED_MAX: usize = 64;
/// How long a temporary log filter may override the configuration. At `debug` a node can write
/// gigabytes a day.
pub const LOG_FILTER_DURATION_MAX: Duration = Duration::from_secs(24 * 60 * 60);

// Debug bundles

/// The longest interval between a bundle's two metric scrapes. A graceful shutdown may have to wait
/// this long.
pub const DEBUG_METRICS_INTERVAL_MAX: Duration = Duration::from_secs(5);

// The event feed.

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

// Quotas.

/// The limit on one account's unpaid stamps in the sample deployments. It equals the largest order,
/// so that every valid order fits.
pub const SAMPLE_ACCOUNT_STAMPS_MAX: u64 = stampede_domain::limits::ORDER_QUANTITY_MAX as u64;
/// The limit on one portal's unpaid stamps in the sample deployments. It is a tenth of the million
/// stamps in a sample series.
pub const SAMPLE_PORTAL_STAMPS_MAX: u64 = 100_000;
/// Suggested retry delay for an order that a quota refused. Each paid order of the portal or the
/// account frees some quota, and buyers pay within seconds or minutes.
pub(crate) const RETRY_DELAY_QUOTA: Duration = Duration::from_secs(10);

// Fair shares (`consensus::fair_share`). A caller below its share is admitted even when a limit is
// reached. This overdraft has a hard limit of its own.

/// Hard limit on the calls in flight, including overdrafts. It reserves 1,024 calls for payments.
pub(crate) const CALLS_OVERDRAFT_MAX: usize = CALLS_MAX - 1_024;
/// Hard limit on the open streams, including overdrafts. Each stream may hold one partly received
/// message.
pub(crate) const STREAM_CALLS_OVERDRAFT_MAX: usize = 2 * STREAM_CALLS_MAX;
/// Maximum number of HTTP/2 connections that a port admits beyond its limit. Only addresses below
/// their fair share get them. This allows a few connections each for a dozen or more portals.
pub(crate) const CONNECTIONS_OVERDRAFT_MAX: usize = 64;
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
/// Maximum number of portals that get their own label value in a node's metrics. Each costs nine
/// time series, and one more for each outcome and reason that it has had.
pub const PORTAL_LABELS_MAX: usize = 100;

// Limits of automatic refunds and payout links.

/// Requests for payout links in flight. Each waits for Xendit, so a slow gateway must not use up
/// the calls that orders and stampings need.
pub(crate) const PAYOUT_LINK_CALLS_MAX: usize = 64;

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

// Deadlines and retries

/// If a read had at least this long and still timed out, its error blames the node. Otherwise the
/// error blames the short deadline. A healthy node responds in a few milliseconds.
pub(crate) const READ_SLOW_AFTER: Duration = Duration::from_millis(100);
/// Timeout for receiving a request body, counted from when the node starts to wait for it, unless
/// the caller's deadline is sooner. It equals the default deadline.
pub const CALL_BODY_TIMEOUT: Duration = stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
/// Retry delay suggested for a call that did not complete.
pub const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Retry delay for a call that was shed because of overload.
pub(crate) const RETRY_DELAY_OVERLOADED: Duration = Duration::from_millis(250);
/// Retry delay for a new order that was rejected for low disk space. It is long because space is
/// freed slowly.
pub(crate) const RETRY_DELAY_DISK_LOW: Duration = Duration::from_secs(1);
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
/// Lower bound of the adaptive limit on new orders (`transport::admission::adaptive_limit`). It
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
/// How long a connection is not polled after some of its calls were shed
/// (`transport::connection::http2`). The pause also delays the connection's other calls and their
/// responses.
pub(crate) const SHED_CONNECTION_PAUSE: Duration = Duration::from_millis(50);
/// Shed calls that may wait for their request bodies before being rejected. Any others are rejected
/// at once.
pub(crate) const SHED_BODIES_MAX: usize = 4_096;

// Connections

/// HTTP/1.1 connections that the client port, or the admin port, serves at a time. Each has one
/// request in flight, so this leaves room for payments beside `NEW_ORDER_CALLS_MAX` orders.
pub const HTTP1_CONNECTIONS_MAX: usize = 1_024;
/// Further HTTP/1.1 connections that wait for their turn. Any others are closed.
pub const HTTP1_CONNECTIONS_WAITING_MAX: usize = 1_024;
/// Time that an HTTP/1.1 connection is given to send its request while others wait.
pub(crate) const HTTP1_EVICTION_GRACE: Duration = Duration::from_millis(500);
/// Timeout for an idle HTTP/1.1 connection, and for its request headers. Proxies commonly keep an
/// idle connection for 60 s, and must close it first, or a request can cross the close.
pub const HTTP1_IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// An HTTP/1.1 connection is closed if its client reads nothing of a response for this long.
pub(crate) const HTTP1_WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Buffer of an HTTP/1.1 connection, which limits a request's headers. Browsers send a few KiB.
pub(crate) const HTTP1_BUFFER_BYTES_MAX: usize = 64 * 1024;
/// Largest size of an HTTP/2 request's headers, equal to the limit for HTTP/1.1. It is generous
/// because a browser sends all cookies of the host.
pub const HTTP2_HEADER_BYTES_MAX: u32 = 64 * 1024;
/// How long the rest of a refused HTTP request is read and discarded. Closing at once would
/// reset the connection, and a client that is still sending would not see the refusal.
pub(crate) const HTTP1_DISCARD_TIMEOUT: Duration = Duration::from_secs(2);
/// Concurrent HTTP/2 connections on the client port. Each portal keeps a few. If every connection
/// has `PUBLIC_CONNECTION_WINDOW_BYTES` of unread data, the total is 1 GiB.
pub const CLIENT_CONNECTIONS_MAX: usize = 256;
/// Maximum number of concurrent calls on one connection. HTTP/2 holds back further calls.
///
/// The same limit applies to calls that a client cancels before the node has accepted them. Above
/// it, the node assumes an attack and closes the connection. With a lower value, a node that
/// stalled briefly would close all its connections.
pub const CONNECTION_CALLS_MAX: u32 = 1_024;
/// Maximum number of streams that the node resets for HTTP/2 protocol errors on one connection.
/// After that, the node closes the connection (CVE-2019-9514).
pub(crate) const CONNECTION_ERROR_RESETS_MAX: usize = 1_024;
/// Maximum number of bytes that calls and unread responses may hold on all client connections
/// together. Above this, the node closes a connection that exceeds its share
/// (`transport::connection::send_buffer`). The limit is twice what `CALLS_MAX` calls and their
/// responses need.
pub(crate) const UNREAD_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Minimum bytes charged for a call and for each piece of a response: the size of tonic's message
/// buffer.
pub(crate) const CALL_BUFFER_BYTES: usize = 8 * 1024;
/// HTTP/2 flow-control windows between peers, per stream and per connection.
pub(crate) const HTTP2_STREAM_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
pub(crate) const HTTP2_CONNECTION_WINDOW_BYTES: u32 = 16 * 1024 * 1024;
/// HTTP/2 flow-control windows on the client and operator ports. A stream's window fits four full
/// batches, and a connection's window fits four such streams.
pub const PUBLIC_STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
pub const PUBLIC_CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Backoff after a failed `accept`.
pub(crate) const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// A new gRPC connection is closed unless it sends the HTTP/2 preface in this time.
pub(crate) const HTTP2_PREFACE_TIMEOUT: Duration = Duration::from_secs(5);
/// An idle connection is pinged after this long.
pub const HTTP2_KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// The connection is closed if the ping is not acknowledged in this time.
pub const HTTP2_KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);

// Load balancers

/// How long a connection stays at an unready server. By then a balancer has noticed, and sends the
/// client's next connection elsewhere.
pub(crate) const UNREADY_CONNECTION_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long a stopping server keeps its ports open for a balancer. It leaves clients a second to
/// reconnect after `UNREADY_CONNECTION_TIMEOUT`.
pub(crate) const BALANCER_STOP_DELAY: Duration = Duration::from_millis(2_500);
/// How long a server assumes that it has a balancer, after the balancer's last request.
pub(crate) const BALANCER_MEMORY: Duration = Duration::from_secs(60);

// Failures that hit many buyers

/// The least time for which the failures of an account are remembered. The alerts look back as far
/// when sales are slow.
pub(crate) const CROWD_MEMORY: Duration = Duration::from_secs(15 * 60);
/// Accounts that must fail equally often before their failures are widespread. Two buyers may well
/// repeat a mistake at the same time.
pub(crate) const CROWD_ACCOUNTS_MIN: u32 = 3;
/// Maximum number of accounts, of orders, and of one account's failures that are remembered for one
/// reason. They take about 3 MB together. A larger crowd is forgotten early, which hides few of
/// its failures.
pub(crate) const CROWD_ENTRIES_MAX: usize = 20_000;

// Request ids

/// The period of the budgets below, and the longest time that requests share one log line.
pub(crate) const REQUEST_LOG_WINDOW: Duration = Duration::from_secs(60);
/// Lines that each kind of request gets in each `REQUEST_LOG_WINDOW`, however many other kinds
/// have had. A failure that occurs up to once a second is therefore always logged.
pub(crate) const REQUEST_LINES_RESERVED: u32 = 60;
/// Maximum number of lines of one kind of write, or of failure without an order or a payment, in
/// each `REQUEST_LOG_WINDOW`. A sample is enough: the ledger has the writes, and the failures look
/// alike.
pub(crate) const REQUEST_LINES_OF_KIND_MAX: u32 = 300;
/// The same for all writes together, and for all those failures. A line has under 700 bytes, so
/// such a burst fits the log's queue.
pub(crate) const REQUEST_LINES_MAX: u32 = 1_200;
/// Maximum number of lines of one kind of failed order or payment in each `REQUEST_LOG_WINDOW`.
/// That is 200 a second, a tenth of the planned peak on one node.
pub(crate) const PURCHASE_LINES_OF_KIND_MAX: u32 = 12_000;
/// The same for all kinds together. It bounds those lines to about 10 MB a minute.
pub(crate) const PURCHASE_LINES_MAX: u32 = 2 * PURCHASE_LINES_OF_KIND_MAX;
/// Longest request id of a caller that is logged, in characters. The ids that proxies generate have
/// at most about 70.
pub(crate) const CALLER_REQUEST_ID_CHARS_MAX: usize = 128;

// Peers

/// Timeout for connecting to a peer. On a local network it takes a millisecond.
pub(crate) const PEER_CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// A peer connection is closed when data stays unacknowledged for this long (`TCP_USER_TIMEOUT`,
/// RFC 5482), which allows two retransmissions on a local network. The same happens if the peer
/// stalls for this long with a full receive buffer.
pub(crate) const PEER_TCP_USER_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for adding one member to a new cluster, which takes a connection and a small write. It
/// is shorter than `CLI_ATTEMPT_TIMEOUT`.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay between the rounds in which a node requests an id, or asks the members for their cluster.
pub(crate) const JOIN_RETRY_DELAY: Duration = Duration::from_millis(250);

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

// Payment gateways

/// The highest configurable rate at which Midtrans is polled for the status of payments, per
/// second.
pub const MIDTRANS_POLLS_PER_SECOND_MAX: u64 = 100;
/// Notifications in flight to the ledger, which is far more than gateways send at a time. Further
/// ones are shed and retried by the gateway.
pub const WEBHOOKS_IN_FLIGHT_MAX: usize = 512;
/// Time for a TLS handshake, including the wait for a connection's first byte.
pub const TLS_HANDSHAKE_TIMEOUT: Duration = HTTP2_PREFACE_TIMEOUT;
/// How long a client waits for the server's first bytes after a handshake. With TLS 1.3, only those
/// bytes show that the server accepted the client's certificate. The wait is short because a proxy
/// may send nothing until the client does.
pub(crate) const TLS_ACCEPTANCE_WAIT: Duration = Duration::from_millis(500);
/// Time for the calls in flight on a connection whose certificate is no longer trusted.
pub(crate) const TLS_DISTRUST_GRACE: Duration = Duration::from_secs(2);
/// Interval at which the leader asks the members for their certificates. It can be long: renewals
/// are rare, and the leader asks again just before it removes a member.
pub(crate) const NODE_KEY_SURVEY_INTERVAL: Duration = Duration::from_secs(5);
/// How long a member has to report its certificate, including the time to open a connection.
pub(crate) const NODE_KEY_SURVEY_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which an idle stream checks whether its credentials were revoked.
pub(crate) const REVOCATION_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Shortest interval between two records of the use of an API key or a certificate. It is long
/// because each record stays in the audit trail permanently.
pub(crate) const KEY_USE_PRECISION_MS: u64 = 10 * 60 * 1_000;
/// Pause before a node tries again to record a key's use.
pub(crate) const KEY_USE_RETRY_DELAY: Duration = Duration::from_millis(500);
/// Time limit for committing the record of a key's use or of an export. After a timeout, an export
/// that needs no quorum starts without its record. The limit is short enough for that to happen
/// within `CLI_ATTEMPT_TIMEOUT`.
pub(crate) const RECORD_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay from the first denial that is left out of the log to the line that says how many were left
/// out.
pub(crate) const DENIALS_LEFT_OUT_DELAY: Duration = Duration::from_secs(5);
