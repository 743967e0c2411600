//! The checker, the report and the commands that read a finished run, all on synthetic runs.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod fixtures;
#[path = "../drills/support/skip.rs"]
mod skip;

mod earlier_runs;
mod explanation;
mod export;
mod mutations;
mod order_counts;
mod report_in_browser;
mod report_page;

const TOOL: &str = env!("CARGO_BIN_EXE_stampede-chaos");
