//! Limits of this crate, each with its unit and the reason for its value.

use std::time::Duration;

/// Validity of a certificate from `generate`: a year, like the default of `cert create-node`.
pub(crate) const GENERATED_CERTIFICATE_LIFETIME: Duration = Duration::from_secs(8_766 * 60 * 60);
/// Validity of a CA from `generate`: ten years, because replacing it involves every client.
pub(crate) const GENERATED_CA_LIFETIME: Duration =
    GENERATED_CERTIFICATE_LIFETIME.saturating_mul(10);

/// The shortest deadline that a load balancer gives one attempt. It covers an election in the
/// profile `zone`, and a gateway's notification.
pub(crate) const BALANCER_ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_secs(2);
/// How long a load balancer waits for a response after the attempt's deadline.
pub(crate) const BALANCER_RESPONSE_MARGIN: Duration = Duration::from_millis(500);
/// An attempt's deadline is this many times as long as a node's machine may leave data
/// unacknowledged. The shortest such time lets TCP send a lost packet twice more.
pub(crate) const BALANCER_UNACKNOWLEDGED_DIVISOR: u32 = 4;
/// The same for the time in which a machine must accept a connection. In every `raft.profile`, it
/// exceeds the longest round trip.
pub(crate) const BALANCER_MACHINE_CHECK_DIVISOR: u32 = 10;

/// Time for a node or a sealer to load changed certificates: four polls of their files.
pub(crate) const INSTALL_RELOAD_TIME: Duration = Duration::from_secs(2);
/// Added to the interval of the writes to the backup target, for a retry and a report to peers.
pub(crate) const INSTALL_WATCH_MARGIN: Duration = Duration::from_secs(4);
/// Time for a problem that a change has caused to end by itself. A node checks its backup target
/// three times meanwhile.
pub(crate) const INSTALL_RECOVERY_TIME: Duration = Duration::from_secs(30);
/// Validity of the installer's join tokens. It covers the copying of the program to all machines.
pub(crate) const INSTALL_TOKEN_LIFETIME: Duration = Duration::from_secs(6 * 60 * 60);
