//! Background tasks of a node: order expiry, log compaction, and the monitors of its disk and its
//! state digest.

pub(crate) mod compaction;
pub(crate) mod disk_floor;
pub(crate) mod disk_stall;
pub(crate) mod divergence;
pub(crate) mod expiry;
