//! Release guard of `stampede-chaos`: what was released keeps working, and what it stored still
//! opens.
//!
//! Each module checks one contract against its recording in `released/` or `fixtures/`. A test
//! fails only when something released is gone or changed. `docs/reference/compatibility.md`
//! explains how to record a release.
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
