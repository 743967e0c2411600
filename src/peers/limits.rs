//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

// Probes

/// Maximum number of calls made to check whether a leader is dead. Several are needed: the first
/// may use the broken connection, and the next may arrive just before the port closes.
pub(crate) const DEAD_LEADER_PROBES: u32 = 4;
/// Interval of the checks that call the peers.
pub const PEERS_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of a probe. It is far longer than any timing profile expects, so that even a very slow
/// round trip is measured.
pub(crate) const PEER_PROBE_TIMEOUT: Duration = Duration::from_secs(3);

// Connections and messages

/// Minimum age of a connection to the wrong node before it is replaced, which limits DNS queries.
pub(crate) const PEER_RECONNECT_INTERVAL: Duration = Duration::from_millis(250);
/// Bytes in one message between peers. It fits `append_entries_max` entries of full batches.
pub(crate) const PEER_MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Interval at which the receiver of a snapshot tells the sender that it is still verifying or
/// installing the snapshot.
pub(crate) const SNAPSHOT_PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for connecting to a peer. On a local network it takes a millisecond.
pub(crate) const PEER_CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// A peer connection is closed when data stays unacknowledged for this long (`TCP_USER_TIMEOUT`,
/// RFC 5482), which allows two retransmissions on a local network. The same happens if the peer
/// stalls for this long with a full receive buffer.
pub(crate) const PEER_TCP_USER_TIMEOUT: Duration = Duration::from_secs(1);

// Joining

/// Timeout for adding one member to a new cluster, which takes a connection and a small write. It
/// is shorter than `CLI_ATTEMPT_TIMEOUT`.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay between the rounds in which a node requests an id, or asks the members for their cluster.
pub(crate) const JOIN_RETRY_DELAY: Duration = Duration::from_millis(250);

// Certificates of the members

/// Interval at which the leader asks the members for their certificates. It can be long: renewals
/// are rare, and the leader asks again just before it removes a member.
pub(crate) const NODE_KEY_SURVEY_INTERVAL: Duration = Duration::from_secs(5);
/// How long a member has to report its certificate, including the time to open a connection.
pub(crate) const NODE_KEY_SURVEY_TIMEOUT: Duration = Duration::from_secs(2);
