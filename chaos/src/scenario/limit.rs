//! Resource limits that a fault imposes on a node.

use serde::{Deserialize, Serialize};

use super::{FaultEffect, Share, Size};

/// `{ cpu = "10%" }`, `{ memory = "48MiB" }`, `{ descriptors = 4 }`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Limit {
    /// Share of one core, in each 100 ms.
    Cpu(Share),
    /// Total memory, including the page cache.
    Memory(Size),
    /// File descriptors allowed in addition to those that are open.
    Descriptors(u32),
}

impl Limit {
    #[must_use]
    pub(crate) const fn effect(self) -> FaultEffect {
        match self {
            Self::Cpu(_) => FaultEffect::LimitsCpu,
            Self::Memory(_) => FaultEffect::LimitsMemory,
            Self::Descriptors(_) => FaultEffect::LimitsDescriptors,
        }
    }
}
