//! Tests of what ships with the program: its command line, generated files, sample configuration,
//! monitoring rules and release build. None of them starts a cluster.
#![allow(clippy::unwrap_used, unreachable_pub, reason = "a failed unwrap is a failed test")]

mod support;

mod bounds;
mod cli_exit_codes;
mod cluster_config;
mod generated;
mod help;
mod monitoring;
mod release;
mod revision;
mod skips;
