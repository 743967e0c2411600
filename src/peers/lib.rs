//! Communication between the nodes of a cluster: [`client::GrpcPeers`] makes the calls that
//! [`service`] serves.
//!
//! Every call names the cluster and node that it comes from, and the node that it is meant for. A
//! call from another cluster is refused before its message is read, because its log positions would
//! be mistaken for this cluster's. The error names both clusters. A call meant for another node is
//! refused too, because one node must not respond for two.

mod addresses;
pub mod client;
mod cluster_node;
mod connection;
pub mod contact;
mod fault;
mod identity;
mod join;
pub mod limits;
mod metrics;
pub mod node_keys;
mod presence;
mod probe;
mod rejection;
pub mod service;
mod snapshot;
pub mod token;

pub use addresses::Addresses;
pub use client::{DialOverrides, GrpcPeerLink, GrpcPeers};
pub use cluster_node::{ClusterNode, start_node};
pub use fault::{Cause, Fault, is_connect_error};
pub use identity::{Ban, ClusterIdentity};
pub use join::{choose_cluster, join_members};
pub use metrics::{PeerMetrics, publish_calls};
pub use presence::is_member_running;
pub use probe::{PeerProbe, Probed};
