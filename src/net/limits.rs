//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Characters in a node's `host:port` address. A host name has at most 253.
pub(crate) const ADDRESS_CHARS_MAX: usize = 253 + 6;

/// Maximum number of portals that get their own label value in a node's metrics. Each costs nine
/// time series, and one more for each outcome and reason that it has had.
pub const PORTAL_LABELS_MAX: usize = 100;

/// Bytes in a request on the client port, other than a batch. All valid ones are under 1 KiB.
pub const CALL_BYTES_MAX: usize = 8 * 1024;

/// The highest configurable rate at which Midtrans is polled for the status of payments, per
/// second.
pub const MIDTRANS_POLLS_PER_SECOND_MAX: u64 = 100;

// Logging

/// Shortest interval between two log lines about the same refusal of a peer's calls.
pub(crate) const LOG_REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of distinct refusals that are logged within `LOG_REPEAT_INTERVAL`, enough for
/// several from each member.
pub(crate) const LOG_REPEATS_REMEMBERED_MAX: usize = 64;

// Quotas

/// The limit on one account's unpaid stamps in the sample deployments. It equals the largest order,
/// so that every valid order fits.
pub const SAMPLE_ACCOUNT_STAMPS_MAX: u64 = stampede_domain::limits::ORDER_QUANTITY_MAX as u64;
/// The limit on one portal's unpaid stamps in the sample deployments. It is a tenth of the million
/// stamps in a sample series.
pub const SAMPLE_PORTAL_STAMPS_MAX: u64 = 100_000;

// Connections

/// Maximum number of HTTP/2 connections that a port admits beyond its limit. Only addresses below
/// their fair share get them. This allows a few connections each for a dozen or more portals.
pub(crate) const CONNECTIONS_OVERDRAFT_MAX: usize = 64;
/// How long a connection is not polled after some of its calls were shed
/// (`net::connection::http2`). The pause also delays the connection's other calls and their
/// responses.
pub(crate) const SHED_CONNECTION_PAUSE: Duration = Duration::from_millis(50);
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
/// (`net::connection::send_buffer`). The limit is twice what `CALLS_MAX` calls and their
/// responses need.
pub(crate) const UNREAD_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Minimum bytes charged for a call and for each piece of a response: the size of tonic's message
/// buffer.
pub(crate) const CALL_BUFFER_BYTES: usize = 8 * 1024;
/// HTTP/2 flow-control windows between peers, per stream and per connection.
pub const HTTP2_STREAM_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
pub const HTTP2_CONNECTION_WINDOW_BYTES: u32 = 16 * 1024 * 1024;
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

// Deadlines and retries

/// Timeout for receiving a request body, counted from when the node starts to wait for it, unless
/// the caller's deadline is sooner. It equals the default deadline.
pub const CALL_BODY_TIMEOUT: Duration = stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
/// Retry delay suggested for a call that did not complete.
pub const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Retry delay for a call that was shed because of overload.
pub const RETRY_DELAY_OVERLOADED: Duration = Duration::from_millis(250);
/// Retry delay for a new order that was rejected for low disk space. It is long because space is
/// freed slowly.
pub const RETRY_DELAY_DISK_LOW: Duration = Duration::from_secs(1);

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

// TLS and credentials

/// Time for a TLS handshake, including the wait for a connection's first byte.
pub const TLS_HANDSHAKE_TIMEOUT: Duration = HTTP2_PREFACE_TIMEOUT;
/// How long a client waits for the server's first bytes after a handshake. With TLS 1.3, only those
/// bytes show that the server accepted the client's certificate. The wait is short because a proxy
/// may send nothing until the client does.
pub(crate) const TLS_ACCEPTANCE_WAIT: Duration = Duration::from_millis(500);
/// Time for the calls in flight on a connection whose certificate is no longer trusted.
pub(crate) const TLS_DISTRUST_GRACE: Duration = Duration::from_secs(2);
/// Interval at which an idle stream checks whether its credentials were revoked.
pub const REVOCATION_CHECK_INTERVAL: Duration = Duration::from_millis(500);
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
