//! Allocation of ports that stay free while a node restarts.
//!
//! The ports lie below the ephemeral range (32768 and up on Linux, 49152 on macOS), so no outgoing
//! connection can take the port of a node that is down. Another drill on this machine cannot take
//! it either: the range is divided into blocks, and the process that listens on a block's first
//! port owns the whole block until that process exits. A [`Hold`] keeps all other programs away.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use anyhow::Context;
use parking_lot::Mutex;
use stampede_chaos_scenario::limits::NODES_MAX;
use tokio::net::TcpSocket;

const FIRST_PORT: u16 = 20_000;
const LAST_PORT: u16 = 32_000;
const PER_NODE: u16 = 5;
/// One port for the claim, plus the nodes' ports.
const PER_BLOCK: u16 = 1 + NODES_MAX * PER_NODE;
const BLOCKS: u16 = (LAST_PORT - FIRST_PORT) / PER_BLOCK;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ports {
    pub(crate) client: u16,
    pub(crate) peer: u16,
    pub(crate) admin: u16,
    pub(crate) metrics: u16,
    pub(crate) webhook: u16,
}

/// Reserves a block until it is dropped.
pub(crate) struct Claim {
    pub(crate) ports: Vec<Ports>,
    /// The listener on the block's first port. In a scenario with refunds, the simulated payment
    /// provider serves its APIs here.
    pub(crate) first: TcpListener,
}

/// Holds the ports of a process while it is down. The sockets do not listen, so a connection is
/// refused as if the port were free.
#[derive(Clone, Default)]
pub(crate) struct Hold(Arc<Mutex<Vec<TcpSocket>>>);

impl Hold {
    /// Holds the ports, but skips any that is already taken. The next start of the process then
    /// fails and reports that port.
    pub(crate) fn take(&self, addresses: impl IntoIterator<Item = SocketAddr>) {
        let hold = |address| {
            // Binding needs `SO_REUSEADDR`, because the connections of the last process linger. The
            // option is cleared afterwards, so that no other socket can listen on the port.
            let socket = TcpSocket::new_v4().ok()?;
            socket
                .set_reuseaddr(true)
                .and_then(|()| socket.bind(address))
                .and_then(|()| socket.set_reuseaddr(false))
                .ok()?;
            Some(socket)
        };
        self.0.lock().extend(addresses.into_iter().filter_map(hold));
    }

    pub(crate) fn release(&self) {
        for socket in self.0.lock().drain(..) {
            // A child that is being started keeps a copy of each socket until its `exec`. With
            // `SO_REUSEADDR` set, that copy does not block the port.
            drop(socket.set_reuseaddr(true));
        }
    }
}

/// Finds a free block by binding its ports. Concurrent drills start at different blocks.
///
/// # Errors
/// No block is free.
pub(crate) fn claim(nodes: u16) -> anyhow::Result<Claim> {
    let start = std::process::id() % u32::from(BLOCKS);
    let blocks = (0..BLOCKS).cycle().skip(start as usize).take(usize::from(BLOCKS));
    let mut claims = blocks.filter_map(|block| claim_block(FIRST_PORT + block * PER_BLOCK, nodes));
    claims.next().with_context(|| {
        format!("no {PER_BLOCK} consecutive free ports between {FIRST_PORT} and {LAST_PORT}")
    })
}

/// Returns `None` if another drill owns the block, or an unrelated program uses one of its ports.
fn claim_block(first: u16, nodes: u16) -> Option<Claim> {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok();
    let claim = bind(first)?;
    let free: Vec<u16> = (first + 1..).take(usize::from(nodes * PER_NODE)).collect();
    // Released on return, so that the nodes can bind them.
    let _probed: Vec<TcpListener> = free.iter().map(|port| bind(*port)).collect::<Option<_>>()?;
    let ports = free
        .chunks_exact(usize::from(PER_NODE))
        .map(|five| Ports {
            client: five[0],
            peer: five[1],
            admin: five[2],
            metrics: five[3],
            webhook: five[4],
        })
        .collect();
    Some(Claim { ports, first: claim })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(claim: &Claim) -> Vec<u16> {
        let of_node = |one: &Ports| [one.client, one.peer, one.admin, one.metrics, one.webhook];
        claim.ports.iter().flat_map(of_node).collect()
    }

    #[test]
    fn concurrent_claims_share_no_port() {
        let claims: Vec<Claim> = (0..8).map(|_| claim(NODES_MAX).unwrap()).collect();
        let mut ports: Vec<u16> = claims.iter().flat_map(all).collect();
        ports.sort_unstable();
        ports.dedup();
        assert_eq!(ports.len(), 8 * usize::from(NODES_MAX * PER_NODE));
    }

    #[test]
    fn held_port_refuses_connections_and_listeners_until_it_is_released() {
        let claim = claim(1).unwrap();
        let hold = Hold::default();
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, claim.ports[0].client));
        // Retry, because the port may still be in use: a process that another test is starting can
        // have a copy of the socket with which `claim` probed the port.
        let start = std::time::Instant::now();
        while hold.0.lock().is_empty() {
            assert!(start.elapsed().as_secs() < 30, "it cannot be held");
            hold.take([address]);
        }
        assert_eq!(TcpListener::bind(address).unwrap_err().kind(), std::io::ErrorKind::AddrInUse);
        assert_eq!(
            std::net::TcpStream::connect(address).unwrap_err().kind(),
            std::io::ErrorKind::ConnectionRefused
        );
        hold.release();
        TcpListener::bind(address).unwrap();
    }

    /// These ports lie above the range of the blocks, so that no other test takes them.
    const OWN_BLOCKS: [u16; 2] = [LAST_PORT, LAST_PORT + PER_BLOCK];

    #[test]
    fn block_with_foreign_listener_is_not_free() {
        let _stranger = TcpListener::bind((Ipv4Addr::LOCALHOST, OWN_BLOCKS[0] + PER_NODE)).unwrap();
        assert!(claim_block(OWN_BLOCKS[0], 1).is_none());
    }

    #[test]
    fn block_is_free_after_claim_is_dropped() {
        let claim = claim_block(OWN_BLOCKS[1], 1).unwrap();
        assert!(claim_block(OWN_BLOCKS[1], 1).is_none(), "it is claimed");
        drop(claim);
        // Retry for a while, because a process that another test is starting has a copy of each
        // socket until its `exec`.
        let dropped = std::time::Instant::now();
        while claim_block(OWN_BLOCKS[1], 1).is_none() {
            assert!(dropped.elapsed().as_secs() < 30, "it stays claimed");
            std::thread::yield_now();
        }
    }
}
