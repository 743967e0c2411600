//! Checks of availability: recovery, overload, resource growth, bulk loads and alerts (V14, V15,
//! V22, V23, V28, A1).

pub mod alerts;
pub(super) mod balancer;
pub mod bulk;
pub mod fault_times;
mod hand_overs;
pub(super) mod harness_lag;
pub(super) mod low_disks;
pub mod outages;
pub mod overload;
pub mod recovery;
pub(crate) mod resource_growth;
pub mod run_stats;
pub mod service;
mod shares;
pub(super) mod shedding;
pub(crate) mod steady_state;
pub mod surge;
pub mod timeline;
pub(super) mod write_stalls;
