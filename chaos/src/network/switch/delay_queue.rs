//! Delay queue for one direction: delivers packets in order of their due time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

/// Maximum number of delayed packets per direction: one second of traffic at 1.5 MB/s. Further
/// packets are dropped, as by a real switch.
pub(super) const DELAYED_PACKETS_MAX: usize = 1_024;

/// A delayed packet, ordered by due time and then by sequence number.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DelayedPacket {
    pub(super) due: Instant,
    pub(super) number: u64,
    pub(super) packet: Vec<u8>,
}

/// Delivers packets until the channel closes.
pub(super) async fn deliver(
    mut incoming: mpsc::Receiver<DelayedPacket>,
    write: impl Fn(&[u8]) -> std::io::Result<()>,
) {
    let mut waiting = BinaryHeap::new();
    loop {
        let next = waiting.peek().map(|Reverse(DelayedPacket { due, .. })| *due);
        tokio::select! {
            late = incoming.recv(), if waiting.len() < DELAYED_PACKETS_MAX => match late {
                Some(late) => waiting.push(Reverse(late)),
                None => return,
            },
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {
                let Some(Reverse(late)) = waiting.pop() else { continue };
                // A packet that the interface rejects is lost.
                let _lost = write(&late.packet);
            }
        }
    }
}
