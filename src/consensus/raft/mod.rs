//! Adapters that implement the openraft traits over our log and ledger, and what Raft knows of the
//! cluster.

pub(super) mod advance_vote;
pub(super) mod cluster_view;
pub(super) mod config;
pub(super) mod first_failure;
pub(super) mod links;
pub(super) mod log_store;
mod log_tail;
pub(super) mod replay;
pub(super) mod state_machine;
#[cfg(test)]
mod storage_suite;
