//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Interval at which the receiver of a snapshot tells the sender that it is still verifying or
/// installing the snapshot.
pub(crate) const SNAPSHOT_PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Open sockets on the client port, including those that have not shown their protocol yet.
pub(crate) const CLIENT_SOCKETS_MAX: usize = 4_096;
const _: () = assert!(
    CLIENT_SOCKETS_MAX
        > stampede_transport::limits::CLIENT_CONNECTIONS_MAX
            + stampede_transport::limits::HTTP1_CONNECTIONS_MAX
            + stampede_transport::limits::HTTP1_CONNECTIONS_WAITING_MAX
);
