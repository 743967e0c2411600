//! Lazy connection to a peer, which can be replaced when it has reached the wrong node.
//!
//! A host name is resolved only when a connection is opened. A healthy connection to the wrong node
//! would never break, so a corrected name would never be noticed.

use std::time::Duration;

use hyper_util::client::legacy::connect::HttpConnector;
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::transport::{Channel, Endpoint};

use crate::limits;
use crate::proto::raft::peer_service_client::PeerServiceClient;

pub(super) type Client = PeerServiceClient<Channel>;

pub(super) struct Connection {
    address: String,
    connect_timeout: Duration,
    /// Takes effect only on Linux.
    unacknowledged_max: Option<Duration>,
    /// The client, and when it was created.
    current: Mutex<Option<(Client, Instant)>>,
}

impl Connection {
    pub(super) fn new(address: &str, connect_timeout: Duration, unacknowledged_max: Option<Duration>) -> Self {
        Self { address: address.to_owned(), connect_timeout, unacknowledged_max, current: Mutex::default() }
    }

    /// # Errors
    /// The address is invalid.
    pub(super) fn client(&self) -> Result<Client, String> {
        let mut current = self.current.lock();
        let (client, _) = match &mut *current {
            Some(current) => current,
            none => none.insert((self.connect_lazily()?, Instant::now())),
        };
        Ok(client.clone())
    }

    /// Makes the next call open a new connection, unless this one is itself new. Calls in flight
    /// finish on the old one.
    pub(super) fn discard(&self) {
        self.current.lock().take_if(|(_, created)| created.elapsed() >= limits::PEER_RECONNECT_INTERVAL);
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
        let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|error| format!("{address}: {error}"))?;
        let channel = endpoint
            .initial_stream_window_size(limits::HTTP2_STREAM_WINDOW_BYTES)
            .initial_connection_window_size(limits::HTTP2_CONNECTION_WINDOW_BYTES)
            .http2_keep_alive_interval(limits::HTTP2_KEEP_ALIVE_INTERVAL)
            .keep_alive_timeout(limits::HTTP2_KEEP_ALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .connect_with_connector_lazy(tcp);
        Ok(PeerServiceClient::new(channel)
            .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX))
    }
}
