//! Changes that a drill makes to its machine (disks, networks, resource limits), and how to undo
//! them.

pub mod bit_flip;
pub mod disk;
mod ioctl;
pub(crate) mod journal_tail;
pub mod network;
pub mod probe;
pub mod resources;
pub mod undo;
pub mod watchdog;
