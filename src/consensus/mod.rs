//! The glue over openraft: everything between "here are commands" and "they are applied on a majority".
//!
//! Generic over openraft's async runtime, over [`LogStore`](crate::storage::LogStore) and
//! [`LedgerStore`](crate::storage::LedgerStore), and over [`PeerLink`], so that the same code runs under a seeded simulation.
//! Callers see [`Node`] and the plain values of [`api`]; no openraft type leaves this module, except the runtimes.

pub mod admission;
pub mod api;
mod health;
pub mod members;
pub mod metrics;
pub mod node;
pub mod peer_link;
#[cfg(feature = "planted-bugs")]
mod planted;
mod proposer;
mod raft;
mod read_index;
mod types;

pub use api::*;
pub use members::{MemberChange, MemberError, MemberPlan, Quorum};
pub use metrics::Metrics;
pub use node::{Node, StatusChanges};
pub use openraft::AsyncRuntime;
/// The runtime of production; simulation brings `openraft_rt_sim::SimRuntime`.
pub use openraft_rt_tokio::TokioRuntime;
pub use peer_link::{LinkError, PeerLink, Peers, SnapshotSendError};
pub use proposer::priority_queue::StreamOrder;
