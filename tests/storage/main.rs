//! Storage tests on real files. They share one binary, because linking RocksDB is slow.

// A failed unwrap is a failed test.
#![allow(
    clippy::unwrap_used,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    unreachable_pub
)]

mod audit;
mod compression;
mod crash;
mod data_dir;
mod digest;
mod drills;
mod golden;
mod ledger;
mod ledger_recovery;
mod log;
mod log_repair;
mod self_repair;
mod snapshot;
mod snapshot_reuse;
mod start;
mod strict;
mod support;
#[expect(dead_code, reason = "these tests use only some of the invariants")]
#[path = "../domain/transitions.rs"]
mod transitions;
mod verifier;
mod write_behind;
