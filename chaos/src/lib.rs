//! Drills for a stampede cluster: a simulated rush, faults, and a verdict from outside.
//!
//! ```text
//! scenario → cluster + traffic + faults → history → checks → verdict → report
//! ```
//!
//! What is deliberately absent:
//! - The stampede library. The client is generated from the protocol files, the model of the ledger is written from their
//!   comments, the serial code from its specification: a mistake of the system cannot hide in code that both share.
//! - A way to judge that needs the cluster. [`recheck`] works from the files of a run's folder alone.

// They panic when their reader has gone: see `util::print`.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod aliases;
pub mod checks;
pub mod client;
pub mod cluster;
pub mod commands;
pub mod faults;
pub mod history;
pub mod host;
pub mod limits;
pub mod model;
pub mod proto;
pub mod report;
pub mod run;
pub mod scenario;
pub mod traffic;
pub mod util;

#[doc(hidden)]
pub use aliases::root::*;
