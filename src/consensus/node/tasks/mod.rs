//! Background tasks of a node: order expiry, log compaction, and the monitors of its disk, its
//! state digest and its leader.

pub(crate) mod compaction;
pub(crate) mod dead_leader;
pub(crate) mod disk_floor;
pub(crate) mod disk_stall;
pub(crate) mod divergence;
pub(crate) mod expiry;
