//! Checks of the replicas: agreement, Raft safety, corruption, repairs and lost disks (V13, V16, V19).

pub mod corruption;
pub mod lost_disks;
pub mod raft;
pub(crate) mod repairs;
pub mod replicas;
