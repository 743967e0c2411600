//! Checks of the replicas: agreement, Raft safety, corruption and lost disks (V13, V16, V19).

pub mod corruption;
pub mod lost_disks;
pub mod raft;
pub mod replicas;
