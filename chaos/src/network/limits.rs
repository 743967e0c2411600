//! Timeouts of connections to the nodes.

use std::time::Duration;

/// Timeout for connecting to a node on the same machine.
pub const CONNECT_DEADLINE: Duration = Duration::from_millis(200);
/// Timeout for connecting to an external node, which allows for one lost packet.
pub(crate) const EXTERNAL_CONNECT_DEADLINE: Duration = Duration::from_secs(2);
/// Timeout for resolving a node's name. It equals the system resolver's default.
pub(crate) const RESOLVE_DEADLINE: Duration = Duration::from_secs(5);

/// Time for a packet that `doctor` sends between two namespaces to arrive or be dropped.
pub(crate) const PROBE_DEADLINE: Duration = Duration::from_secs(30);
/// The tool abandons a connection in a namespace when its data stays unacknowledged for this long.
/// Otherwise TCP's back-off would keep it silent for 20 s after a firewall rule that lasted 30 s.
pub(crate) const UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(3);
