//! Kind-specific parameters of a fault.

use serde::{Deserialize, Serialize};

use super::{CrashPoint, Limit, Packets, Span};

/// Each parameter applies only to some kinds, which then require it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Parameters {
    /// For slow links: the delay in each direction, plus up to half as much jitter. For slow disks
    /// and providers: the exact delay.
    pub delay: Option<Span>,
    /// For lossy and corrupting links.
    pub packets: Option<Packets>,
    /// For clock faults: the size of the error.
    pub offset: Option<Span>,
    /// For crashes: the crash point.
    pub point: Option<CrashPoint>,
    /// For resource limits: the limit.
    pub limit: Option<Limit>,
}
