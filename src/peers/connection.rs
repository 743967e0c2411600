//! Lazy connection to a peer, which can be replaced when it has reached the wrong node.
//!
//! A host name is resolved only when a connection is opened. A healthy connection to the wrong node
//! would never break, so a corrected name would never be noticed.

use std::sync::Arc;
use std::time::Duration;

use hyper_util::client::legacy::connect::HttpConnector;
use parking_lot::Mutex;
use stampede_consensus::proto::peer_service_client::PeerServiceClient;
use stampede_net::security::{Connector, Dialer, NodeCertificates, Tls};
use tokio::time::Instant;
use tonic::transport::{Channel, Endpoint};

use crate::limits;

pub(super) type Client = PeerServiceClient<Channel>;

pub(super) struct Connection {
    address: String,
    connect_timeout: Duration,
    /// Takes effect only on Linux.
    unacknowledged_max: Option<Duration>,
    dialer: Dialer,
    current: Mutex<Option<Current>>,
}

struct Current {
    client: Client,
    created: Instant,
    /// This node's certificates when the connection was created.
    certificates: Option<Arc<NodeCertificates>>,
}

impl Connection {
    pub(super) fn new(
        address: &str,
        dialer: Dialer,
        connect_timeout: Duration,
        unacknowledged_max: Option<Duration>,
    ) -> Self {
        Self {
            address: address.to_owned(),
            connect_timeout,
            unacknowledged_max,
            dialer,
            current: Mutex::default(),
        }
    }

    /// # Errors
    /// The address is invalid.
    pub(super) fn client(&self) -> Result<Client, String> {
        let mut current = self.current.lock();
        let tls = if let Dialer::Node(tls) = &self.dialer { Some(tls) } else { None };
        // After this node's certificate is rotated, reconnect before the peer stops trusting the
        // old certificate.
        current.take_if(|current| {
            tls.zip(current.certificates.as_ref()).is_some_and(|(tls, used)| !tls.is_current(used))
        });
        let current = match &mut *current {
            Some(current) => current,
            none => none.insert(Current {
                client: self.connect_lazily()?,
                created: Instant::now(),
                certificates: tls.map(Tls::current),
            }),
        };
        Ok(current.client.clone())
    }

    /// Makes the next call open a new connection, unless the current connection is younger than
    /// `PEER_RECONNECT_INTERVAL`. Calls in flight finish on the old connection.
    pub(super) fn discard(&self) {
        self.current
            .lock()
            .take_if(|current| current.created.elapsed() >= limits::PEER_RECONNECT_INTERVAL);
    }

    fn connect_lazily(&self) -> Result<Client, String> {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(self.connect_timeout));
        #[cfg(target_os = "linux")]
        tcp.set_tcp_user_timeout(self.unacknowledged_max);
        #[cfg(not(target_os = "linux"))]
        let _ = self.unacknowledged_max;
        let address = &self.address;
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|error| format!("{address}: {error}"))?;
        let channel = endpoint
            .initial_stream_window_size(stampede_net::limits::HTTP2_STREAM_WINDOW_BYTES)
            .initial_connection_window_size(stampede_net::limits::HTTP2_CONNECTION_WINDOW_BYTES)
            .http2_keep_alive_interval(stampede_net::limits::HTTP2_KEEP_ALIVE_INTERVAL)
            .keep_alive_timeout(stampede_net::limits::HTTP2_KEEP_ALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .connect_with_connector_lazy(Connector::Tcp(tcp, self.dialer.clone()));
        Ok(PeerServiceClient::new(channel)
            .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX))
    }
}
