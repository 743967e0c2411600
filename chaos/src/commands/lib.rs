//! The commands other than `run` and `recheck`, one module each.

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod capacity;
pub mod doctor;
pub mod explore;
pub mod external;
pub mod heal;
pub mod limits;
pub mod node_settings;
pub mod plan;
pub mod planted;
mod quiet;
pub mod runs;
pub mod shrink;
pub mod suite;
