//! Proxy back end: one TCP proxy on loopback for each directed link. It needs no privileges.
//!
//! Node i dials the link from i to j in order to reach j. Bytes from i to j travel forward on
//! connections that i opened and backward on those that j opened, and a cut from i to j stops both.
//! The proxy keeps acknowledging traffic in the other direction, so that direction does not stall
//! for lack of acknowledgements, as it eventually would with packet loss.
//!
//! Data sent during a cut is buffered, as TCP buffers unacknowledged data, and arrives when the cut
//! is healed. New connections and closes are also delayed until then.
//!
//! A reset ends a link's connections towards both nodes, including those opened while it lasts.

mod link;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::Context;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::Direction;
use super::link_state::LinkMatrix;

/// Starts proxies for nodes whose peer listeners are at `peers`. Returns the address to dial for
/// each direction, and the proxy tasks.
///
/// # Errors
/// There is no free port.
pub(crate) async fn start(
    peers: &BTreeMap<u16, SocketAddr>,
    matrix: &LinkMatrix,
    directions: &[Direction],
) -> anyhow::Result<(BTreeMap<Direction, SocketAddr>, JoinSet<()>)> {
    let mut links = JoinSet::new();
    let mut addresses = BTreeMap::new();
    for &(from, to) in directions {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.context("binding a proxy port")?;
        addresses.insert((from, to), listener.local_addr().context("reading a proxy's address")?);
        let way = |direction| link::DirectedLink::new(matrix.clone(), direction);
        links.spawn(link::serve(listener, peers[&to], way((from, to)), way((to, from))));
    }
    Ok((addresses, links))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;
    use tokio::time::{Instant, timeout};

    use super::*;
    use crate::{Impairment, LinkEffect, LinkState, Network};

    /// How long to wait to confirm that nothing arrives. Longer than loopback needs.
    const A_WHILE: Duration = Duration::from_millis(100);
    /// Timeout for data that must arrive, even on a busy machine.
    const SOON: Duration = Duration::from_secs(60);

    /// Sets up two nodes and connects the first to the second. The result includes both ends of
    /// that connection.
    async fn connected() -> (Network, TcpListener, TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let nobody = "127.0.0.1:1".parse().unwrap();
        let network =
            Network::proxies(&BTreeMap::from([(1, nobody), (2, listener.local_addr().unwrap())]))
                .await
                .unwrap();
        let dialled = TcpStream::connect(network.dial((1, 2)).unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        (network, listener, dialled, accepted)
    }

    async fn arrives(stream: &mut TcpStream, bytes: &[u8]) -> bool {
        let mut read = vec![0; bytes.len()];
        let arrived = timeout(SOON, stream.read_exact(&mut read)).await;
        matches!(arrived, Ok(Ok(_))) && read == bytes
    }

    async fn is_silent(stream: &TcpStream) -> bool {
        timeout(A_WHILE, stream.peek(&mut [0])).await.is_err()
    }

    #[tokio::test]
    async fn one_way_cut_buffers_data_and_leaves_other_direction_open() {
        let (network, _listener, mut dialled, mut accepted) = connected().await;
        dialled.write_all(b"ping").await.unwrap();
        assert!(arrives(&mut accepted, b"ping").await);
        network.set([(1, 2)], LinkState::Cut).unwrap();
        dialled.write_all(b"lost").await.unwrap();
        accepted.write_all(b"heard").await.unwrap();
        assert!(arrives(&mut dialled, b"heard").await, "the other way is open");
        assert!(is_silent(&accepted).await);
        assert!(
            network.has_hit((1, 2), LinkEffect::Cut).unwrap()
                && !network.has_hit((2, 1), LinkEffect::Cut).unwrap()
        );
        network.set([(1, 2)], LinkState::Free).unwrap();
        assert!(arrives(&mut accepted, b"lost").await, "it comes when the cut is healed");
    }

    #[tokio::test]
    async fn connection_opened_during_cut_waits_for_heal() {
        let (network, listener, _dialled, _accepted) = connected().await;
        for cut in [(1, 2), (2, 1)] {
            network.set([cut], LinkState::Cut).unwrap();
            let mut late = TcpStream::connect(network.dial((1, 2)).unwrap()).await.unwrap();
            late.write_all(b"hello").await.unwrap();
            assert!(timeout(A_WHILE, listener.accept()).await.is_err(), "{cut:?} is cut");
            let counted = async {
                while !network.has_hit(cut, LinkEffect::Cut).unwrap() {
                    tokio::task::yield_now().await;
                }
            };
            timeout(SOON, counted).await.expect("the held connection counts as a hit");

            network.set([cut], LinkState::Free).unwrap();
            let (mut accepted, _) = listener.accept().await.unwrap();
            assert!(arrives(&mut accepted, b"hello").await);
        }
    }

    #[tokio::test]
    async fn close_is_not_delivered_across_cut() {
        let (network, _listener, dialled, mut accepted) = connected().await;
        network.set([(1, 2)], LinkState::Cut).unwrap();
        drop(dialled);
        assert!(is_silent(&accepted).await, "it looks alive");
        network.set([(1, 2)], LinkState::Free).unwrap();
        assert_eq!(accepted.read(&mut [0]).await.unwrap_or(0), 0, "now it has ended");
    }

    #[tokio::test]
    async fn reset_ends_existing_and_new_connections() {
        let (network, listener, mut dialled, mut accepted) = connected().await;
        let is_reset = async |stream: &mut TcpStream| {
            let read = timeout(SOON, stream.read(&mut [0])).await.unwrap();
            read.is_err_and(|error| error.kind() == std::io::ErrorKind::ConnectionReset)
        };
        network.set([(1, 2)], LinkState::Reset).unwrap();
        assert!(is_reset(&mut dialled).await && is_reset(&mut accepted).await);
        assert!(network.has_hit((1, 2), LinkEffect::Reset).unwrap());
        for passes in [false, true] {
            let mut dialled = TcpStream::connect(network.dial((1, 2)).unwrap()).await.unwrap();
            let (mut accepted, _) = listener.accept().await.unwrap();
            if passes {
                dialled.write_all(b"again").await.unwrap();
                assert!(arrives(&mut accepted, b"again").await);
            } else {
                assert!(is_reset(&mut dialled).await && is_reset(&mut accepted).await);
                network.set([(1, 2)], LinkState::Free).unwrap();
            }
        }
    }

    #[tokio::test]
    async fn slow_link_delays_and_preserves_order() {
        let (network, _listener, mut dialled, mut accepted) = connected().await;
        let slow = LinkState::Impaired(Impairment {
            delay: A_WHILE / 2,
            jitter: A_WHILE / 4,
            ..Default::default()
        });
        network.set([(1, 2)], slow).unwrap();
        let begun = Instant::now();
        for byte in 0..10 {
            dialled.write_all(&[byte]).await.unwrap();
        }
        let mut read = [0; 10];
        accepted.read_exact(&mut read).await.unwrap();
        assert_eq!(read, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
        assert!(begun.elapsed() >= A_WHILE / 2);
    }

    #[tokio::test]
    async fn connection_closes_if_target_is_not_listening() {
        let (network, _listener, ..) = connected().await;
        let mut dialled = TcpStream::connect(network.dial((2, 1)).unwrap()).await.unwrap();
        let mut byte = [0];
        assert!(matches!(timeout(SOON, dialled.read(&mut byte)).await, Ok(Ok(0) | Err(_))));
    }
}
