//! Foundations of every other crate: the clock, exit codes, metrics, traces, build information, the
//! budget of file descriptors, the escaping of untrusted text, and planted bugs.
//!
//! A change here recompiles the whole program, so code that only one crate needs belongs in that
//! crate.

#[cfg(all(not(debug_assertions), any(feature = "drill-controls", feature = "planted-bugs")))]
compile_error!("planted bugs and drill controls are for drills; a release cannot contain them");

pub mod build_info;
pub mod clock;
pub mod descriptors;
pub mod escape;
pub mod exit;
pub mod limits;
pub mod metrics;
pub mod planted;
pub mod trace;
