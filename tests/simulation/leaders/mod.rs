//! Changes of the leader, planned and unplanned.

mod failover;
mod transfer;
