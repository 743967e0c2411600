//! Small helpers that depend on no other crate of the drill tool.

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod hash;
pub mod limits;
pub mod manual;
pub mod metrics_text;
pub mod plain;
mod print;
pub mod quoted;
pub mod share;
pub mod slowdown;
pub mod stats;
pub mod task_group;
pub mod text_file;
pub mod words;
