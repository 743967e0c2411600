//! Log compaction: when to take a snapshot, and how much of the log to keep behind it.
//!
//! This module only tracks sizes and makes decisions. `node::compaction` acts on the
//! decisions through openraft's triggers, and openraft never purges beyond a durable snapshot.

pub(super) mod catch_up;
pub(super) mod log_sizes;
pub(super) mod policy;
