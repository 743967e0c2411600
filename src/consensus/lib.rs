//! Consensus layer: replicates commands with openraft and returns their results once a quorum has
//! committed them.
//!
//! The code is generic over [`NodeTypes`], so that it also runs in the seeded simulation. Callers
//! see [`Node`], [its parts](node) and the plain values of [`api`]. No openraft type leaves this
//! crate, except the runtimes.

pub mod admission;
pub mod api;
mod clock;
mod compaction;
pub mod fair_share;
pub mod health;
mod leadership;
pub mod limits;
pub mod membership;
pub mod metrics;
mod network;
pub mod node;
mod peer_link;
mod planted;
mod proposer;
pub mod proto;
mod raft;
mod read_index;
pub mod repair;
mod replica;
pub mod status_metrics;
mod types;

pub use api::*;
pub use health::Health;
pub use leadership::Leadership;
pub use membership::Membership;
pub use membership::level_survey::{LevelSurvey, MemberLevels, NodeLevels};
pub use membership::plan::{MemberChange, MemberError, MemberPlan, Quorum};
pub use metrics::Metrics;
pub use node::{Node, StatusChanges};
pub use openraft::AsyncRuntime;
/// The production runtime. The simulation has its own, in `stampede_testkit::runtime`.
pub use openraft_rt_tokio::TokioRuntime;
pub use peer_link::{LinkError, PeerLink, Peers, SnapshotSendError};
pub use proposer::priority_queue::StreamOrder;
pub use repair::Repairer;
pub use replica::Replica;
pub use types::NodeTypes;
