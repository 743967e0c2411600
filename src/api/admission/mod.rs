//! Admission control on the client port: concurrency limits, body limits and load shedding.

pub(super) mod adaptive_limit;
pub mod body_limit;
pub(super) mod concurrency_limit;
pub mod decoder;
pub(super) mod in_flight;
pub mod load_shed;
pub mod sharer;
