//! Release guard of `stampede`: what was released keeps working, and what it stored still opens.
//!
//! Each module checks one contract against its recording in `released/` or `fixtures/`. A test
//! fails only when something released is gone or changed. `docs/reference/compatibility.md`
//! explains how to record a release.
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
