//! Release guards of `stampede-chaos`: the latest release's names keep working, and what any
//! release stored still opens.
//!
//! Each module checks one contract against the snapshot in `released/`, or against the files in
//! `fixtures/`. `docs/reference/compatibility.md` explains how to remove a name, and how to record
//! a release.
#![allow(clippy::unwrap_used, reason = "a test ends where it fails")]

#[path = "../../../tests/compatibility/support/mod.rs"]
mod support;
mod tool;

mod cluster_files;
mod commands;
mod drill_folders;
mod exit_codes;
mod feature_drills;
mod json_output;
mod live_run;
mod scenarios;
