//! A client's connection, which moves to another node when it breaks.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use hyper::HeaderMap;
use prost::Message;
use stampede_net::security::Dialer;
use tokio::runtime::Handle;

use crate::load::grpc::Connection;
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::scrape::get;

const RECONNECT_PAUSE: Duration = Duration::from_millis(100);

pub struct Client {
    connection: Mutex<Connection>,
    is_reconnecting: AtomicBool,
    /// The nodes' client ports.
    addresses: Vec<String>,
}

impl Client {
    /// Returns `count` clients of the leader, whose connections are served by `runtime`.
    pub async fn many(
        cluster: &Cluster,
        count: usize,
        runtime: &Handle,
    ) -> Result<Vec<Arc<Self>>, BenchError> {
        let leader = cluster.client_address(cluster.leader().await);
        let mut clients = Vec::new();
        for _ in 0..count {
            let leader = leader.clone();
            let opening = async move { Connection::open(&leader, &Dialer::Plaintext).await };
            let opened = runtime.spawn(opening).await.expect("no panic");
            let connection = opened.map_err(|status| BenchError::failed("connecting", status))?;

            clients.push(Arc::new(Self {
                connection: Mutex::new(connection),
                is_reconnecting: AtomicBool::new(false),
                addresses: cluster.nodes().map(|node| cluster.client_address(node)).collect(),
            }));
        }
        Ok(clients)
    }

    /// Returns the response and the headers with its status, or `None` if the connection is broken.
    pub async fn exchange(
        self: &Arc<Self>,
        method: &'static str,
        request: &impl Message,
    ) -> Option<(Option<Bytes>, HeaderMap)> {
        let connection = self.connection.lock().expect("no panic").clone();
        let response = connection.exchange(method, request).await.ok();

        if response.is_none() && !self.is_reconnecting.swap(true, Ordering::AcqRel) {
            tokio::spawn(self.clone().reconnect());
        }
        response
    }

    /// Connects to the first ready node, so that one node has all the traffic again.
    async fn reconnect(self: Arc<Self>) {
        for address in self.addresses.iter().cycle() {
            tokio::time::sleep(RECONNECT_PAUSE).await;
            if get(address, "/readyz").await.is_some()
                && let Ok(connection) = Connection::open(address, &Dialer::Plaintext).await
            {
                *self.connection.lock().expect("no panic") = connection;
                break;
            }
        }
        self.is_reconnecting.store(false, Ordering::Release);
    }
}
