//! Small helpers that depend on nothing else in this crate.

pub mod hash;
pub(crate) mod metrics_text;
pub(super) mod print;
pub(crate) mod share;
pub mod stats;
pub mod task_group;
