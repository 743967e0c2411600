//! Checks of the replicas: agreement, Raft safety, and damaged or lost disks (V13, V16, V19).

pub(crate) mod corruption;
pub(crate) mod lost_disks;
pub(crate) mod operator_mistakes;
pub mod raft;
pub(crate) mod repairs;
pub mod replicas;
