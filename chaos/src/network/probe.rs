//! Capability probe for the network back ends: creates a network, delivers one packet and drops
//! another.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use stampede_chaos_host::undo::Journal;
use stampede_chaos_scenario::BackEnd;
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

use super::{LinkEffect, LinkState, Network, address};
use crate::limits;

/// Interval between checks of whether the packet was dropped.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Port of the discard service, so that any real listener ignores the traffic.
const PORT: u16 = 9;

/// Probes `back_end`. `directory` must be empty.
///
/// # Errors
/// The back end does not work on this machine; the error says why.
pub fn probe(back_end: BackEnd, directory: &Path) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let journal = Journal::create(directory).context("creating the undo journal")?;
        let network = match back_end {
            BackEnd::Proxies => {
                Network::proxies(&[1, 2].map(|node| (node, ([127, 0, 0, 1], PORT).into())).into())
                    .await?
            }
            BackEnd::Switch => Network::switch(&[1, 2], 1, directory, journal)?,
            BackEnd::Nftables => Network::nftables(&[1, 2], directory, journal)?,
        };
        if back_end != BackEnd::Proxies {
            pass_and_cut(&network).await?;
        }
        network.release()
    })
}

async fn pass_and_cut(network: &Network) -> anyhow::Result<()> {
    let socket = |node: u16, port: u16| {
        let namespace = network.namespace(node).context("the node has no namespace")?;
        let socket = namespace.within(|| std::net::UdpSocket::bind((address(node), port)))??;
        socket.set_nonblocking(true)?;
        anyhow::Ok(UdpSocket::from_std(socket)?)
    };
    let from = socket(1, 0)?;
    let to = socket(2, PORT)?;
    let there: SocketAddr = (address(2), PORT).into();
    let mut heard = [0; 8];
    let sent = from.send_to(b"passes", there).await.context("sending a packet")?;
    let arrived = timeout(limits::PROBE_DEADLINE, to.recv(&mut heard)).await;
    ensure!(
        arrived.context("a packet on a free link did not arrive")?? == sent,
        "the received packet differs from the one sent"
    );
    network.set([(1, 2)], LinkState::Cut)?;
    from.send_to(b"is lost", there).await.context("sending a packet")?;
    let is_cut = async {
        while !network.has_hit((1, 2), LinkEffect::Cut)? {
            sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    };
    timeout(limits::PROBE_DEADLINE, is_cut)
        .await
        .context("a packet on a cut link was not dropped")??;
    network.heal()
}
