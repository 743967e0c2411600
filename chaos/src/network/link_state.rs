//! State of each directed link between nodes, and counters of its effects on traffic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use stampede_chaos_scenario::{Share, Size};
use tokio::sync::watch;

use super::{Direction, LinkControl};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LinkState {
    #[default]
    Free,
    /// Nothing arrives. A proxy buffers the data until the link is free again; the other back ends
    /// drop packets.
    Cut,
    /// Existing and new connections are reset. Only the proxies support this.
    Reset,
    /// Traffic arrives, subject to an impairment.
    Impaired(Impairment),
}

/// Degradation of a link. The proxies support only `delay` and `jitter`, because they carry byte
/// streams, not packets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Impairment {
    /// Fixed delay of all traffic.
    pub delay: Duration,
    /// Maximum random extra delay. It preserves order.
    pub jitter: Duration,
    /// Share of packets that are dropped.
    pub loss: Share,
    /// Share of packets that are overtaken by later ones.
    pub reorder: Share,
    /// Share of packets that arrive twice.
    pub duplicate: Share,
    /// Share of packets with one changed byte, which the receiver must detect.
    pub corrupt: Share,
    /// Bandwidth limit.
    pub bytes_per_s: Option<Size>,
}

/// An effect of a link on a packet or a chunk of bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkEffect {
    /// Blocked by a cut.
    Cut,
    /// Its connection was reset.
    Reset,
    /// Dropped at random, or because a queue was full.
    Lost,
    Late,
    Reordered,
    Duplicated,
    Corrupted,
}

const EFFECT_COUNT: usize = 7;

/// States and counters of all links. Clones are cheap and share them.
#[derive(Clone)]
pub(crate) struct LinkMatrix {
    states: Arc<watch::Sender<BTreeMap<Direction, LinkState>>>,
    /// Counts since the direction was last set, in the order of [`LinkEffect`].
    hits: Arc<BTreeMap<Direction, [AtomicU64; EFFECT_COUNT]>>,
}

impl LinkMatrix {
    pub(crate) fn new(directions: &[Direction]) -> Self {
        let hits = directions.iter().map(|direction| (*direction, Default::default())).collect();
        Self { states: Arc::default(), hits: Arc::new(hits) }
    }

    pub(crate) fn state(&self, direction: Direction) -> LinkState {
        self.states.borrow().get(&direction).copied().unwrap_or_default()
    }

    /// Waits until none of these directions is cut.
    pub(crate) async fn until_open(&self, directions: &[Direction]) {
        self.until(|all| {
            !directions.iter().any(|direction| all.get(direction) == Some(&LinkState::Cut))
        })
        .await;
    }

    /// Waits until this direction resets connections.
    pub(crate) async fn until_reset(&self, direction: Direction) {
        self.until(|all| all.get(&direction) == Some(&LinkState::Reset)).await;
    }

    async fn until(&self, condition: impl Fn(&BTreeMap<Direction, LinkState>) -> bool) {
        let mut link_states = self.states.subscribe();
        // The wait cannot fail, because `self` keeps the channel's sender alive.
        let _states = link_states.wait_for(|all| condition(all)).await;
    }

    pub(crate) fn record(&self, direction: Direction, hit: LinkEffect) {
        self.hits[&direction][hit as usize].fetch_add(1, Ordering::Relaxed);
    }
}

impl LinkControl for LinkMatrix {
    fn set(&self, directions: &[Direction], link_state: LinkState) -> anyhow::Result<()> {
        for counts in directions.iter().map(|direction| &self.hits[direction]) {
            counts.iter().for_each(|count| count.store(0, Ordering::Relaxed));
        }
        self.states.send_modify(|link_states| {
            link_states.extend(directions.iter().map(|direction| (*direction, link_state)))
        });
        Ok(())
    }

    fn hits(&self, direction: Direction, hit: LinkEffect) -> anyhow::Result<u64> {
        Ok(self.hits[&direction][hit as usize].load(Ordering::Relaxed))
    }
}
