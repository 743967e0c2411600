//! Small helpers that depend on no other crate of the drill tool.

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod hash;
pub mod limits;
pub mod metrics_text;
mod print;
pub mod share;
pub mod slowdown;
pub mod stats;
pub mod task_group;
