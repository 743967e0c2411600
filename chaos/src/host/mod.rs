//! Changes that a drill makes to its machine (disks, networks, resource limits), and their undoing.

pub mod bit_flip;
pub mod disk;
pub mod network;
pub mod probe;
pub mod resources;
pub mod undo;
pub mod watchdog;
