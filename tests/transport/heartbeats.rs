//! Heartbeats over a link on which the follower's responses are lost.

use futures_util::{StreamExt, stream};
use prost::Message;
use stampede_consensus::proto::AppendRequest;
use stampede_consensus::{PeerLink, Peers};
use stampede_peers::{DialOverrides, GrpcPeers};
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use crate::support::{TEST_TIMEOUT, start_with_series};

/// More than a connection's default limit on concurrent calls, which only the other end can raise.
const HEARTBEATS: usize = 300;

#[tokio::test]
async fn heartbeats_arrive_without_responses() {
    let leader = start_with_series().await;
    let follower = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let link = GrpcPeers::new(leader.identity.clone(), DialOverrides::default())
        .link(2, &follower.local_addr().unwrap().to_string());
    // A value whose encoding occurs nowhere else on the connection.
    let heartbeat = AppendRequest { unanswered_ms: u64::MAX, ..AppendRequest::default() };
    let mark = heartbeat.encode_to_vec();
    let (count, mut arrived) = tokio::sync::watch::channel(0);
    tokio::spawn(async move {
        let (mut connection, _) = follower.accept().await.unwrap();
        let mut heard = Vec::new();
        while connection.read_buf(&mut heard).await.is_ok_and(|bytes| bytes > 0) {
            count.send_replace(heard.windows(mark.len()).filter(|bytes| *bytes == mark).count());
        }
    });
    for nth in 1..=HEARTBEATS {
        // Abandon the call once it has arrived, as its timeout would.
        tokio::select! {
            _ = link.append(stream::iter([heartbeat.clone()]).boxed(), TEST_TIMEOUT) => panic!("heartbeat {nth} did not arrive"),
            heard = arrived.wait_for(|count| *count == nth) => drop(heard.unwrap()),
        }
    }
}
