//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// How long the node that initialised a cluster tries to raise the feature level. The time covers
/// several elections, but is too short for an operator to install another release meanwhile.
pub const INITIAL_LEVEL_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest validity of a new certificate: 100 years.
pub const CERTIFICATE_LIFETIME_MAX: Duration = Duration::from_secs(36_525 * 24 * 60 * 60);

/// Largest request that sets an endpoint. An operating system's whole CA bundle fits, so an
/// operator who sends one gets a clear validation error instead of a transport error.
pub(crate) const ENDPOINT_REQUEST_BYTES_MAX: usize = 1 << 20;

/// Maximum number of portals in one list of quotas. There can be very many, because without roles
/// each account prefix counts as a portal.
pub const QUOTAS_LISTED_MAX: usize = 1_000;

/// Maximum number of refunds that one call examines to find the payments whose order was lost in a
/// restore. Reading this many takes about a second.
pub(crate) const RECOVERY_REFUNDS_EXAMINED_MAX: usize = 100_000;

/// How long a member has to say which serial keys it holds. It includes opening a connection.
pub(crate) const SERIAL_KEY_SURVEY_TIMEOUT: Duration = Duration::from_secs(2);

// Backups

/// Concurrent backup calls on one node. Each pins table files that compaction would otherwise
/// delete, and so uses disk space.
pub(crate) const BACKUP_CALLS_MAX: usize = 2;
/// Largest read of a backup call. It is well below gRPC's default message limit of 4 MiB.
pub const BACKUP_READ_BYTES_MAX: u64 = 1024 * 1024;
/// Longest silence on a backup call. It allows the client to wait for a prune and to retry an
/// upload.
pub const BACKUP_IDLE_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Maximum number of log indexes at which a backup target's history is compared with a node's
/// history. This limits how many archive segments are read. It also keeps the requested audit
/// hashes small enough for one header.
pub const BACKUP_HISTORY_POINTS_MAX: usize = 32;

// Notable log events

/// Notable log events that a node keeps for the console, enough to cover several elections.
pub const CONSOLE_EVENTS_MAX: usize = 50;
/// Maximum number of characters kept of one field of a notable event, enough to describe a
/// membership change.
pub const CONSOLE_EVENT_FIELD_CHARS_MAX: usize = 200;

// Serial leases

/// How often the leader checks whether a serial lease is due. The check reads only the local
/// ledger.
pub const LEASE_TICK: Duration = Duration::from_millis(50);
/// Longest wait of `series open` for the first lease. It is below a call's default deadline.
pub(crate) const LEASE_FIRST_WAIT: Duration = Duration::from_secs(3);

// Debug bundles

/// Bytes in one message of a bundle.
pub const DEBUG_CHUNK_BYTES: usize = 256 * 1024;
/// Messages of a bundle that are prepared ahead of the network.
pub(crate) const DEBUG_CHUNKS_AHEAD: usize = 4;
/// Bundles that a node builds concurrently.
pub(crate) const DEBUG_BUNDLES_MAX: usize = 2;

// Reads, lists and streaming responses

/// Maximum number of ledger scans and log exports that run at a time. A tool runs one of each. The
/// limit is low because a scan occupies one of the 512 blocking threads, which log reads need too.
/// A scan also pins a ledger snapshot, which keeps old records on disk.
pub const STREAMING_RESPONSES_MAX: usize = 8;
/// Records of a scan or an export that are read ahead of the network.
pub(crate) const STREAMING_RECORDS_AHEAD: usize = 64;
/// How long a streaming response waits for its client to read more. The network may stall, and the
/// client may be processing what it has received.
pub const STREAMING_READ_TIMEOUT: Duration = Duration::from_secs(30);
/// Concurrent event watches. Each buffers a few responses but pins no ledger state.
pub const WATCHES_MAX: usize = 16;
/// Log entries read ahead for a watch or an audit export: under 3 MiB even with full batches.
pub(crate) const HISTORY_ENTRIES_AHEAD: usize = 8;
/// Interval of progress messages on an idle watch.
pub const WATCH_PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Paginated lists that are open at a time. Each pins a ledger state, with its old records and
/// files.
pub const OPEN_LISTS_MAX: usize = 1_024;
/// Open lists that keep sorted keys in memory at a time.
pub const SORTED_LISTS_MAX: usize = 16;
/// Maximum number of bytes of write buffers that open lists and scans may pin. Above this, a new
/// list or scan must first evict a list. Even with two further buffers of the default size, the
/// total stays below 1 GiB.
pub(crate) const PINNED_BUFFER_BYTES_MAX: usize = 768 * 1024 * 1024;
/// How long a list must be idle before a new list may evict it.
pub(crate) const LIST_IDLE_BEFORE_EVICTION: Duration = Duration::from_secs(5);
/// How long a list's state is kept after its latest page was read.
pub(crate) const LIST_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Log entries in one read of an export.
pub(crate) const EXPORT_ENTRIES_PAGE: usize = 256;
/// Digests in one `ListDigests` response.
pub const DIGESTS_LISTED_MAX: usize = 4_096;
