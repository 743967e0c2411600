//! Limits and timeouts of calls.

use std::time::Duration;

/// Time for which the client still waits for the response to a call that timed out.
pub(crate) const LATE_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timed-out calls that can wait for a late response concurrently.
pub(crate) const LATE_CALLS_MAX: u32 = 1 << 20;
/// Protocol violations that are reported individually.
pub(crate) const PROTOCOL_VIOLATIONS_MAX: usize = 100;
/// Failed calls that are described individually if there are more than `bounds.failed_calls`.
pub(crate) const FAILED_CALLS_SHOWN_MAX: usize = 10;
/// Commands in one stream batch. It is small so that a portal's batch does not fill a log entry.
pub(crate) const STREAM_BATCH_MAX: usize = 64;
/// Time for which a stream waits for more commands before it sends a batch.
pub(crate) const STREAM_LINGER: Duration = Duration::from_millis(3);
/// Batches in flight on one stream, fewer than a node admits. Any more would queue in the
/// connection and be processed after their buyers have left.
pub(crate) const STREAM_BATCHES_IN_FLIGHT_MAX: usize = 64;
/// Commands queued for the stream to one node. A full queue rejects, and the buyer tries another
/// node.
pub(crate) const STREAM_QUEUE_MAX: usize = 512;
/// An idle webhook connection is not reused after this long. A node closes idle connections after
/// five seconds, and a notification that is sent just then would fail.
pub const WEBHOOK_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before a broken stream is reopened.
pub(crate) const STREAM_REOPEN_PAUSE: Duration = Duration::from_millis(50);
/// A connection to an external node is pinged after this long without a response, and is replaced
/// if the ping times out.
pub(crate) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
pub(crate) const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Size of one response. A scan page or a log entry with a thousand commands is far smaller.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Timeout of a webhook notification. Gateways wait longer than buyers do.
pub const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a call through a real load balancer. It allows for three attempts of 2.5 s.
pub(crate) const BALANCER_TIMEOUT: Duration = Duration::from_secs(10);
/// Concurrent webhook notifications to one node.
pub(crate) const WEBHOOKS_IN_FLIGHT_MAX: u32 = 128;
/// Size of a webhook response, which holds an outcome and its log position.
pub const WEBHOOK_RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Concurrent REST calls to one node. The portal's calls and the payments each have a pool with
/// this limit. With HTTP/1.1, each call uses one connection. Idle connections can double those 256,
/// and a certificate rotation can double them again. The total still fits a node's limit of 1,024.
pub(crate) const REST_CALLS_IN_FLIGHT_MAX: u32 = 128;
/// An idle REST connection is not reused after this long. A node closes idle connections after 30
/// seconds, and a call that is sent just then would have an unknown outcome.
pub(crate) const REST_IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Polling interval of each node's status.
pub const STATUS_INTERVAL: Duration = Duration::from_millis(150);
/// Timeout of one read of the log's tail, or of a digest list.
pub const ADMIN_DEADLINE: Duration = Duration::from_secs(10);

/// Time from the first start to the first leader.
pub const FORM_DEADLINE: Duration = Duration::from_secs(30);

/// Timeout of a batch call. A node responds by `SERVER_DEADLINE`.
pub(crate) const BATCH_TIMEOUT: Duration = Duration::from_secs(6);

/// Timeout of an upload, after which its outcome is unknown. A sealer allows itself 10 s for each
/// of four steps.
pub(crate) const UPLOAD_DEADLINE: Duration = Duration::from_secs(45);
/// Longest time from the start of an upload until `kill-sealer` fires. It is short, so that the
/// fault can try several uploads within `TARGET_WAIT_MAX`.
pub(crate) const KILL_DELAY_MAX: Duration = Duration::from_secs(1);

/// The number of unknown outcomes that do not lengthen a request's deadline. A request can
/// therefore try three nodes before its deadline starts to double.
pub(crate) const UNKNOWNS_AT_FIRST_DEADLINE: u32 = 2;
/// The longest deadline of a retry. A cluster that serves a hundred calls a second finishes all
/// retries in flight within this time. It is below `SERVER_DEADLINE`, which is how long the tool
/// waits before it looks up unknown outcomes.
pub(crate) const RETRY_DEADLINE_MAX: Duration = Duration::from_secs(3);
