//! End-to-end tests of the drill tool, with real processes, disks, networks and control groups.
//!
//! The tests need the `stampede` program next to the tool, where a test of the whole workspace
//! builds it. A test that must not be disturbed calls `support::machine::reserve`, and is listed in
//! `.config/nextest.toml`.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, unreachable_pub)]

mod support;

mod balancer;
mod bulk;
mod capacity;
mod cleanup;
mod cluster_disks;
mod cluster_examples;
mod compose;
mod disasters;
mod documents;
mod explore;
mod external_cluster;
mod full_screen;
mod installed;
mod leader_kill;
mod lost_writes;
mod networks;
mod operator_mistakes;
mod panics;
mod real_drill;
mod refunds;
mod rest;
mod run_tool;
mod scenarios_hold;
mod sizing;
mod stopped_series;
