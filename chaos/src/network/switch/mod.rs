//! Switch back end: the tool forwards packets between TUN devices, one in each node's namespace.
//!
//! The switch reads a packet from the sender's device, applies the link's state (`packet_filter`),
//! and writes it to the receiver's device, either immediately or later (`delay_queue`). A cut
//! really drops packets, so TCP retransmits, backs off and abandons connections, as it does between
//! machines. Only IPv4 between nodes is forwarded; other kernel traffic is discarded.

mod delay_queue;
mod packet_filter;
pub mod sidecar;

use std::collections::BTreeMap;
use std::fs::File;
use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::Context;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::link_state::{LinkEffect, LinkMatrix};
use super::tun::Tun;
use super::{Direction, address};
use delay_queue::{DELAYED_PACKETS_MAX, DelayedPacket};
use packet_filter::PacketFilter;

/// MTU of each interface. The switch never reads a packet that is longer than this.
pub(crate) const MTU_BYTES: usize = 1_500;

/// Forwards packets between these devices until the returned tasks are dropped. Must be called in a
/// Tokio runtime.
///
/// # Errors
/// A device cannot be registered with the runtime.
pub(crate) fn start(
    ends: BTreeMap<u16, File>,
    seed: u64,
    matrix: &LinkMatrix,
) -> anyhow::Result<JoinSet<()>> {
    let mut tuns = BTreeMap::new();
    for (node, end) in ends {
        tuns.insert(node, Arc::new(Tun::new(end).context("registering a TUN device")?));
    }
    let mut forwarders = JoinSet::new();
    for (&from, tun) in &tuns {
        let mut links = BTreeMap::new();
        for (&to, end) in tuns.iter().filter(|(to, _)| **to != from) {
            let (late, delayed) = mpsc::channel(DELAYED_PACKETS_MAX);
            let receiver = Arc::clone(end);
            forwarders.spawn(delay_queue::deliver(delayed, move |packet| receiver.write(packet)));
            let filter = PacketFilter::new(seed, (from, to), Instant::now());
            let link = DirectedLink {
                direction: (from, to),
                matrix: matrix.clone(),
                filter,
                end: Arc::clone(end),
                late,
                number: 0,
            };
            links.insert(address(to), link);
        }
        forwarders.spawn(forward(Arc::clone(tun), links));
    }
    Ok(forwarders)
}

async fn forward(tun: Arc<Tun>, mut links: BTreeMap<Ipv4Addr, DirectedLink>) {
    let mut packet = [0; MTU_BYTES];
    // The read fails once the interface has gone, together with its node.
    while let Ok(length) = tun.read(&mut packet).await {
        let packet = &mut packet[..length];
        if let Some(link) = destination(packet).and_then(|to| links.get_mut(&to)) {
            link.send(packet);
        }
    }
}

/// The link from one node to another.
struct DirectedLink {
    direction: Direction,
    matrix: LinkMatrix,
    filter: PacketFilter,
    end: Arc<Tun>,
    late: mpsc::Sender<DelayedPacket>,
    /// Sequence number of the last delayed packet.
    number: u64,
}

impl DirectedLink {
    fn send(&mut self, packet: &mut [u8]) {
        let now = Instant::now();
        let decision = self.filter.pass(&self.matrix.state(self.direction), packet, now);
        for hit in decision.hits {
            self.matrix.record(self.direction, hit);
        }
        for due in decision.due {
            let is_taken = if due <= now {
                self.end.write(packet).is_ok()
            } else {
                self.send_later(due, packet)
            };
            if !is_taken {
                self.matrix.record(self.direction, LinkEffect::Lost);
            }
        }
    }

    fn send_later(&mut self, due: Instant, packet: &[u8]) -> bool {
        self.number += 1;
        self.late
            .try_send(DelayedPacket { due, number: self.number, packet: packet.to_vec() })
            .is_ok()
    }
}

/// Returns the destination of an IPv4 packet (RFC 791, section 3.1).
fn destination(packet: &[u8]) -> Option<Ipv4Addr> {
    let is_ipv4 = packet.first()? >> 4 == 4;
    let to: [u8; 4] = packet.get(16..20)?.try_into().ok()?;
    is_ipv4.then(|| to.into())
}

/// Returns the header length of an IPv4 packet.
fn header_bytes(packet: &[u8]) -> usize {
    packet.first().map_or(0, |first| usize::from(first & 0x0f) * 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ipv4_has_a_destination() {
        let mut packet = [0; 40];
        packet[0] = 0x45;
        packet[16..20].copy_from_slice(&address(3).octets());
        assert_eq!((destination(&packet), header_bytes(&packet)), (Some(address(3)), 20));
        packet[0] = 0x60;
        assert_eq!(destination(&packet), None);
        assert_eq!((destination(&[0x45; 19]), destination(&[])), (None, None));
    }
}
