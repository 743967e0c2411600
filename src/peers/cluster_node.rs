//! The node of a real cluster: consensus on RocksDB, with its peers behind gRPC.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use stampede_base::clock;
use stampede_consensus::{LogBudget, Node, NodeSettings, NodeTypes, StartError, TokioRuntime};
use stampede_storage::{RocksLedger, RocksLog};

use super::GrpcPeers;

pub type ClusterNode = Node<Production>;

pub enum Production {}

impl NodeTypes for Production {
    type Runtime = TokioRuntime;
    type Log = RocksLog;
    type Ledger = RocksLedger;
    type Peers = GrpcPeers;
}

/// See [`ClusterNode::start`].
///
/// Generic and `async` code is compiled in the crate that names its types or awaits it. The future
/// is boxed so that it is compiled here, optimised, while the caller stays unoptimised.
pub fn start_node(
    budget: LogBudget,
    settings: NodeSettings,
    log: RocksLog,
    ledger: RocksLedger,
    peers: GrpcPeers,
) -> BoxFuture<'static, Result<ClusterNode, StartError>> {
    let clock = Arc::new(clock::unix_ms);
    ClusterNode::start(budget, settings, log, ledger, peers, clock).boxed()
}
