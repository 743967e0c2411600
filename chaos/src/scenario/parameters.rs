//! Kind-specific parameters of a fault.

use serde::{Deserialize, Serialize};

use super::{CrashPoint, FaultEffect, FaultKind, Limit, Packets, Span};

/// Each parameter applies only to some kinds, most of which then require it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Parameters {
    /// For slow links: the delay in each direction, plus up to half as much jitter. For slow disks
    /// and providers: the exact delay. For starvation: the length of each of many pauses.
    pub delay: Option<Span>,
    /// For lossy and corrupting links.
    pub packets: Option<Packets>,
    /// For clock faults: the size of the error.
    pub offset: Option<Span>,
    /// For crashes and lost disks: the crash point. For isolations: the place to block.
    pub point: Option<CrashPoint>,
    /// For resource limits: a table with `cpu`, `memory` or `descriptors`, such as `{ cpu = "10%"
    /// }`.
    pub limit: Option<Limit>,
}

impl Parameters {
    /// The effect that `kind` has with these parameters. Only `slow-follower` differs from its
    /// kind in this.
    #[must_use]
    pub fn effect_of(&self, kind: FaultKind) -> FaultEffect {
        let only_delays = kind == FaultKind::IsolateFollower && self.delay.is_some();
        if only_delays { FaultEffect::Slows } else { kind.effect() }
    }
}
