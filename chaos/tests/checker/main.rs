//! The checker, the report and the commands that read a finished run, all on synthetic runs.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod fixtures;

mod earlier_runs;
mod explanation;
mod export;
mod mutations;
mod order_counts;
mod report_page;
