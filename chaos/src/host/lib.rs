//! Changes that a drill makes to its machine (disks, resource limits), and how to undo them.

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod bit_flip;
pub mod contention;
pub mod data_folder;
pub mod disk;
mod ioctl;
pub mod journal_tail;
pub mod limits;
pub mod probe;
pub mod resources;
pub mod undo;
pub mod watchdog;
