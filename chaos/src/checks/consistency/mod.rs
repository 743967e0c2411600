//! Checks of what clients observed: idempotence, effects and linearizability (V8 to V12, V17).

pub(crate) mod idempotence;
pub(crate) mod linearizability;
pub mod linearizability_search;
pub(crate) mod no_effect;
pub(crate) mod real_time_order;
mod receipts;
pub(crate) mod sessions;
pub(crate) mod unknowns;
