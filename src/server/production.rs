//! The node and its busy ports, instantiated for the types that production uses.
//!
//! Generic and `async` code is compiled in the crate that names its types or awaits it. These
//! functions return boxed futures, so the path of an order is compiled here, once and optimised.
//! Their callers can stay unoptimised, which shortens the build.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use stampede_base::clock;
use stampede_consensus::{LogBudget, NodeSettings, StartError};
use stampede_gateways::http::{self, WebhookServer};
use stampede_refunds::Refunder;
use stampede_storage::{RocksLedger, RocksLog};
use stampede_transport::connection::readiness::Readiness;
use stampede_transport::events::Feed;
use stampede_transport::{
    CallMetrics, ClusterNode, GrpcPeers, Handler, Listener, ServeError, Signals,
};
use tokio::sync::watch;

use crate::client;
use crate::peer_service::{self, Peers};

/// See [`ClusterNode::start`].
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

/// Serves the client port until it is told to stop.
pub fn serve_clients(
    listener: Listener,
    handler: Handler<ClusterNode>,
    refunder: Arc<Refunder<ClusterNode>>,
    feed: Arc<Feed>,
    calls: Arc<CallMetrics>,
    signals: Signals,
    readiness: Readiness,
) -> BoxFuture<'static, Result<(), ServeError>> {
    client::serve_client(listener, handler, refunder, feed, calls, signals, readiness).boxed()
}

/// Serves the peer port until `stop` becomes true.
pub fn serve_peers(
    listener: Listener,
    peers: Peers,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, Result<(), ServeError>> {
    peer_service::serve_peers(listener, peers, stop).boxed()
}

/// Serves the gateways' notifications until `stop` becomes true.
pub fn serve_gateways(
    listener: Listener,
    server: WebhookServer<ClusterNode>,
    readiness: Readiness,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    http::serve(listener, server, readiness, stop).boxed()
}
