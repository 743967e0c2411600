//! Checks of what clients observed: idempotence, effects and linearizability (V8 to V12, V17, V21).

pub mod commit_progress;
pub mod idempotence;
pub mod linearizability;
pub mod linearizability_search;
pub mod no_effect;
pub mod real_time_order;
pub mod sessions;
pub mod unknowns;
pub(super) mod watch_stream;
