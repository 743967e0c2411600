//! Adapters that implement the openraft traits over our log and ledger.

pub(super) mod advance_vote;
pub(super) mod config;
pub(super) mod first_failure;
pub(super) mod leader_view;
pub(super) mod log_store;
mod log_tail;
pub(super) mod replay;
pub(super) mod state_machine;
#[cfg(test)]
mod storage_suite;
