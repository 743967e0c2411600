//! Release guards of `stampede`: the latest release's names keep working, and what any release
//! stored still opens.
//!
//! Each module checks one contract against the snapshot in `released/`, or against the files in
//! `fixtures/`. `docs/reference/compatibility.md` explains how to remove a name, and how to record
//! a release.
#![allow(clippy::unwrap_used, reason = "a test ends where it fails")]

mod support;

mod api;
mod chart;
mod commands;
mod config;
mod exit_codes;
mod json_output;
mod log_events;
mod metrics;
mod stored;
mod workload;

use stampede_test_support::harness;

const PROGRAM: &str = env!("CARGO_BIN_EXE_stampede");
