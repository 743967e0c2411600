//! A node process: its assembly, readiness, logging and metrics page.
//!
//! This crate starts and stops those below it. The ledger's rules are in `domain`, and Raft is in
//! `consensus`. Nothing here parses arguments or prints a result: that is left to `cli`.

pub mod assembly;
mod free_space;
pub mod http;
pub mod limits;
pub mod metrics;
pub mod peer_watch;
pub mod readiness;
mod status_watcher;
mod storage_stats;
pub mod support;
mod task_metrics;
pub mod telemetry;
