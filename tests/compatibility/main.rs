//! Release guard of `stampede`: what was released keeps working, and what it stored still opens.
//!
//! Each module checks one contract against its recording in `released/` or `fixtures/`. A test
//! fails only when something released is gone or changed. `docs/reference/compatibility.md`
//! explains how to record a release.
#![allow(clippy::unwrap_used, reason = "a test ends where it fails")]

#[cfg_attr(
    not(feature = "drill-controls"),
    expect(dead_code, reason = "partly used by the modules that need the feature")
)]
mod support;

mod commands;
mod config;
mod rust_generics;
#[path = "released/rust_paths.rs"]
mod rust_paths;
#[path = "released/rust_shapes.rs"]
mod rust_shapes;

// The harness compiles only with drill controls, and the modules after it use the harness.
#[cfg(feature = "drill-controls")]
#[path = "../cluster/harness.rs"]
#[expect(dead_code, reason = "the guard uses only part of the cluster tests' harness")]
mod harness;

#[cfg(feature = "drill-controls")]
#[path = "../cluster/operating/refunds/gateways/mod.rs"]
#[expect(dead_code, reason = "the guard uses only part of the mock")]
mod gateways;
#[cfg(feature = "drill-controls")]
#[path = "../cluster/support/receiver.rs"]
#[expect(dead_code, reason = "the guard uses only part of the mock")]
mod receiver;

#[cfg(feature = "drill-controls")]
mod api;
#[cfg(feature = "drill-controls")]
mod chart;
#[cfg(feature = "drill-controls")]
mod exit_codes;
#[cfg(feature = "drill-controls")]
mod json_output;
#[cfg(feature = "drill-controls")]
mod log_events;
#[cfg(feature = "drill-controls")]
mod metrics;
#[cfg(feature = "drill-controls")]
#[path = "../support/skip.rs"]
mod skip;
#[cfg(feature = "drill-controls")]
mod stored;
#[cfg(feature = "drill-controls")]
mod workload;

const PROGRAM: &str = env!("CARGO_BIN_EXE_stampede");
