//! Checks of what clients observed: idempotence, effects and linearizability (V8 to V12, V17).

pub mod idempotence;
pub mod linearizability;
pub mod linearizability_search;
pub mod no_effect;
pub mod real_time_order;
mod receipts;
pub mod sessions;
pub mod unknowns;
