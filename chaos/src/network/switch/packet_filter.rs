//! Packet filter: decides whether each packet is dropped, delayed, reordered, duplicated or
//! corrupted.
//!
//! Each direction has its own random generator, so the same seed and packets give the same
//! decisions. The filter reads no clock and does no I/O.

use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_scenario::Share;
use tokio::time::Instant;

use crate::Direction;
use crate::link_state::{Impairment, LinkEffect, LinkState};

/// Extra delay of a reordered packet: many times the latency of a link between nodes.
const REORDER_DELAY: Duration = Duration::from_millis(5);

/// Filter for one direction.
pub(super) struct PacketFilter {
    random: ChaCha8Rng,
    /// Due time of the previous packet, so that jitter preserves order.
    last_due: Instant,
    /// The time at which a rate-limited link finishes sending all earlier packets.
    sent_by: Instant,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Decision {
    /// Arrival times of the packet: none, one or two.
    pub(super) due: Vec<Instant>,
    pub(super) hits: Vec<LinkEffect>,
}

impl PacketFilter {
    pub(super) fn new(seed: u64, (from, to): Direction, now: Instant) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        random.set_stream(u64::from(from) << 16 | u64::from(to));
        Self { random, last_due: now, sent_by: now }
    }

    /// Decides what happens to a packet, and corrupts it in place if so decided.
    pub(super) fn pass(
        &mut self,
        link_state: &LinkState,
        packet: &mut [u8],
        now: Instant,
    ) -> Decision {
        match link_state {
            LinkState::Free => Decision { due: vec![now], hits: Vec::new() },
            // The switch cannot reset connections, and no scenario asks it to.
            LinkState::Cut | LinkState::Reset => {
                Decision { due: Vec::new(), hits: vec![LinkEffect::Cut] }
            }
            LinkState::Impaired(by) => self.impair(by, packet, now),
        }
    }

    fn impair(&mut self, by: &Impairment, packet: &mut [u8], now: Instant) -> Decision {
        if self.draws(by.loss) {
            return Decision { due: Vec::new(), hits: vec![LinkEffect::Lost] };
        }
        let mut hits = Vec::new();
        if self.draws(by.corrupt) && self.change_a_byte(packet) {
            hits.push(LinkEffect::Corrupted);
        }
        let sent = self.sent(by, packet.len(), now);
        let jitter = by.jitter.mul_f64(self.random.random());
        let mut due = (sent + by.delay + jitter).max(self.last_due);
        self.last_due = due;
        if due > now {
            hits.push(LinkEffect::Late);
        }
        if self.draws(by.reorder) {
            due += REORDER_DELAY;
            hits.push(LinkEffect::Reordered);
        }
        let is_twice = self.draws(by.duplicate);
        hits.extend(is_twice.then_some(LinkEffect::Duplicated));
        Decision { due: if is_twice { vec![due, due] } else { vec![due] }, hits }
    }

    fn draws(&mut self, share: Share) -> bool {
        self.random.random_range(0..Share::WHOLE) < share.ppm()
    }

    /// Returns the time at which the packet's last byte is sent.
    fn sent(&mut self, by: &Impairment, bytes: usize, now: Instant) -> Instant {
        let Some(rate) = by.bytes_per_s else { return now };
        let takes_ns = bytes as u64 * 1_000_000_000 / rate.bytes();
        self.sent_by = self.sent_by.max(now) + Duration::from_nanos(takes_ns);
        self.sent_by
    }

    /// Changes one byte after the IP header, where the TCP and UDP checksums cover it. A single
    /// change always shows in a ones' complement sum, whereas two could cancel out. Returns false
    /// if the packet has no payload.
    fn change_a_byte(&mut self, packet: &mut [u8]) -> bool {
        let head = super::header_bytes(packet);
        let Some(body) = packet.get_mut(head..).filter(|body| !body.is_empty()) else {
            return false;
        };
        let at = self.random.random_range(0..body.len());
        body[at] ^= self.random.random_range(1..=u8::MAX);
        true
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_scenario::Size;

    use super::*;

    fn share(text: &str) -> Share {
        Share::try_from(text.to_owned()).unwrap()
    }

    /// A packet with a 20-byte header and an 80-byte payload.
    fn packet() -> Vec<u8> {
        let mut packet = vec![0; 100];
        packet[0] = 0x45;
        packet
    }

    fn fates(impairment: Impairment, packets: usize) -> Vec<Decision> {
        let now = Instant::now();
        let mut gate = PacketFilter::new(7, (1, 2), now);
        let link_state = LinkState::Impaired(impairment);
        (0..packets).map(|_| gate.pass(&link_state, &mut packet(), now)).collect()
    }

    fn count(fates: &[Decision], hit: LinkEffect) -> usize {
        fates.iter().filter(|fate| fate.hits.contains(&hit)).count()
    }

    #[test]
    fn free_link_passes_and_cut_link_drops() {
        let now = Instant::now();
        let mut gate = PacketFilter::new(7, (1, 2), now);
        let mut sent = packet();
        assert_eq!(
            gate.pass(&LinkState::Free, &mut sent, now),
            Decision { due: vec![now], hits: vec![] }
        );
        assert_eq!(
            gate.pass(&LinkState::Cut, &mut sent, now),
            Decision { due: vec![], hits: vec![LinkEffect::Cut] }
        );
        assert_eq!(sent, packet());
    }

    #[test]
    fn impairment_rates_are_met_and_deterministic() {
        let all = Impairment {
            loss: share("20%"),
            reorder: share("10%"),
            duplicate: share("10%"),
            corrupt: share("10%"),
            ..Default::default()
        };
        let fates = fates(all, 10_000);
        let near = |hit, wanted: usize| count(&fates, hit).abs_diff(wanted) < wanted / 5;
        assert!(
            near(LinkEffect::Lost, 2_000)
                && near(LinkEffect::Reordered, 800)
                && near(LinkEffect::Duplicated, 800)
                && near(LinkEffect::Corrupted, 800)
        );
        assert!(fates.iter().all(|fate| fate.due.len()
            == usize::from(!fate.hits.contains(&LinkEffect::Lost))
                + usize::from(fate.hits.contains(&LinkEffect::Duplicated))));
        let hits = |direction| {
            let mut gate = PacketFilter::new(7, direction, Instant::now());
            let mut pass =
                || gate.pass(&LinkState::Impaired(all), &mut packet(), Instant::now()).hits;
            (0..100).map(|_| pass()).collect::<Vec<_>>()
        };
        assert_eq!(hits((1, 2)), hits((1, 2)));
        assert_ne!(hits((1, 2)), hits((2, 1)), "each direction draws for itself");
    }

    #[test]
    fn jitter_preserves_order_and_reordering_breaks_it() {
        let ms = Duration::from_millis;
        let slow = Impairment { delay: ms(10), jitter: ms(10), ..Default::default() };
        let due: Vec<Instant> = fates(slow, 100).iter().map(|fate| fate.due[0]).collect();
        assert!(due.is_sorted() && due.iter().any(|one| *one != due[0]));
        let fates = fates(Impairment { reorder: share("5%"), ..slow }, 1_000);
        let overtaken = |pair: &&[Decision]| pair[0].due[0] > pair[1].due[0];
        assert!(
            fates
                .windows(2)
                .filter(overtaken)
                .all(|pair| pair[0].hits.contains(&LinkEffect::Reordered))
        );
        assert!(fates.windows(2).any(|pair| overtaken(&pair)));
    }

    #[test]
    fn rate_limit_spaces_packets() {
        let rate = Impairment {
            bytes_per_s: Some(Size::try_from("1KiB".to_owned()).unwrap()),
            ..Default::default()
        };
        let fates = fates(rate, 3);
        let gap = |pair: &[Decision]| pair[1].due[0] - pair[0].due[0];
        // The time that 100 bytes take at 1,024 bytes a second.
        assert!(fates.windows(2).all(|pair| gap(pair) == Duration::from_nanos(97_656_250)));
    }

    #[test]
    fn corruption_changes_exactly_one_payload_byte() {
        let now = Instant::now();
        let link_state =
            LinkState::Impaired(Impairment { corrupt: share("100%"), ..Default::default() });
        let mut gate = PacketFilter::new(7, (1, 2), now);
        for _ in 0..1_000 {
            let mut changed = packet();
            assert_eq!(gate.pass(&link_state, &mut changed, now).hits, [LinkEffect::Corrupted]);
            let differs = |at: &usize| changed[*at] != packet()[*at];
            let differing: Vec<usize> = (0..100).filter(differs).collect();
            assert!(matches!(differing[..], [at] if at >= 20), "{differing:?}");
        }
        let mut bare = packet()[..20].to_vec();
        assert_eq!(gate.pass(&link_state, &mut bare, now).hits, [], "there is nothing to change");
    }
}
