//! The parameters of a fault, as files have them. An [`Action`](crate::Action) takes its own.

use serde::{Deserialize, Serialize};

use super::{CrashPoint, Packets, Share, Size, Span};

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
    /// For crashes: the crash point.
    pub point: Option<CrashPoint>,
    /// For resource limits: a table with `cpu`, `memory` or `descriptors`, such as `{ cpu = "10%"
    /// }`.
    pub limit: Option<Limit>,
}

impl Parameters {
    /// The first key that has a value.
    pub(crate) fn first_key(&self) -> Option<&'static str> {
        let keys = [
            self.delay.and(Some("delay")),
            self.packets.and(Some("packets")),
            self.offset.and(Some("offset")),
            self.point.and(Some("point")),
            self.limit.and(Some("limit")),
        ];
        keys.into_iter().flatten().next()
    }
}

/// An action's parameter for a key of type `T`: a `T` is required, and an `Option<T>` is not.
pub(crate) trait Parameter<T>: Sized {
    fn from_key(value: Option<T>) -> Option<Self>;
}

impl<T> Parameter<T> for T {
    fn from_key(value: Option<T>) -> Option<Self> {
        value
    }
}

impl<T> Parameter<T> for Option<T> {
    fn from_key(value: Option<T>) -> Option<Self> {
        Some(value)
    }
}

/// Takes the value out of a key. Returns `None` if a required value is missing.
pub(crate) fn take<T, P: Parameter<T>>(key: &mut Option<T>) -> Option<P> {
    P::from_key(key.take())
}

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
