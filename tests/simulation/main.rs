//! Deterministic simulation of a cluster of three or five nodes.
//!
//! The production consensus layer and domain run on a virtual clock, over a simulated network and
//! simulated disks that lose unsynced writes, and synced ones. `run.rs` defines a run, `swarm.rs`
//! its faults, and `checks.rs`, `oracle.rs` and `availability.rs` the invariants.
//!
//! To replay one seed, run the command below. Add `STAMPEDE_SIM_TRACE=file` for the whole trace.
//!
//! ```text
//! STAMPEDE_SIM_SEED=n make test TEST="--test simulation one_seed --run-ignored only --no-capture"
//! ```

// A failed unwrap is a failed test. A test binary exports nothing, so `pub` only marks each
// module's interface.
#![allow(
    clippy::unwrap_used,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    unreachable_pub
)]

mod availability;
mod checks;
mod cluster;
mod compaction;
mod directed;
mod disk;
mod divergence;
mod leaders;
mod ledger;
mod levels;
mod low_disks;
mod members;
mod net;
mod oracle;
mod run;
mod schedule;
mod seeds;
mod swarm;
#[path = "../domain/transitions.rs"]
mod transitions;
mod workload;
mod world;
