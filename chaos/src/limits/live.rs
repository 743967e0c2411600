//! Timeouts and intervals of the lease and the sidecars of a live drill.

use std::time::Duration;

/// Time after its last renewal at which a lease expires. It outlasts an election and several failed
/// attempts. Clusters store it with the lease's series, so it cannot change.
pub(crate) const LEASE_DURATION: Duration = Duration::from_secs(20);
/// Interval between renewals. Each adds one order to the cluster's disks.
pub(crate) const LEASE_RENEW_INTERVAL: Duration = Duration::from_secs(4);
/// Timeout of a call about the lease, which may go to a node that a fault has paused or isolated.
pub(crate) const LEASE_CALL_DEADLINE: Duration = Duration::from_secs(3);
/// Characters of the host name in a lease. With the process id, they fit in an account id.
pub(crate) const LEASE_HOST_CHARS_MAX: usize = 40;
/// Time for an ephemeral container to start or exit. It is below `COMMAND_DEADLINE`, so that the
/// cause of a timeout is reported.
pub(crate) const SIDECAR_DEADLINE: Duration = Duration::from_secs(25);
/// Interval between checks of an ephemeral container, each of which runs kubectl.
pub(crate) const SIDECAR_POLL_INTERVAL: Duration = Duration::from_millis(250);
