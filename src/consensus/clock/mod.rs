//! Cluster time, derived from a quorum of the voters' clocks.
//!
//! The leader timestamps its entries with cluster time, and orders expire by those timestamps. A
//! leader whose clock jumps ahead must not expire orders early: ledger time never goes back, so
//! that could not be repaired. Every peer therefore reports its clock in each append and vote
//! response, and its last sample is extrapolated when it stops responding. A new leader already has
//! samples from the voters that elected it.
//!
//! Cluster time is the latest time that a quorum of clocks has reached; with all voters known, that
//! is the median. While fewer than half of the clocks are wrong, the quorum includes a correct one,
//! so cluster time is never ahead of true time, whichever voters are unreachable. Network delay
//! only makes a sample look late, which errs on the same safe side.
//!
//! If most clocks jump ahead together, [`TrustedTime`] holds cluster time back.
//!
//! Limitation: while only a bare quorum is known, for example just after an election, one slow
//! clock holds cluster time back until other samples arrive. Orders then expire late, and an order
//! placed during the stall has that much less time left once cluster time catches up.

mod trusted_time;

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Instant};
use parking_lot::Mutex;
use stampede_base::planted::Bug;
use stampede_base::return_if_planted;
use stampede_domain::LedgerTime;
use stampede_storage::proto::Integrity;

use self::trusted_time::TrustedTime;
use crate::api::{Clock, ClockStatus};
use crate::limits;
use crate::types::TypeConfig;

pub(crate) struct ClusterClock<RT: AsyncRuntime> {
    local_clock: Clock,
    peers: Mutex<BTreeMap<u64, ClockSample<RT>>>,
    trusted: Mutex<TrustedTime>,
    started: InstantOf<TypeConfig<RT>>,
    /// Source of the voter set. It is set later, because Raft starts after this struct is created.
    metrics: OnceLock<WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>>,
}

/// A peer's clock reading, and the instant at which it arrived.
struct ClockSample<RT: AsyncRuntime> {
    clock_ms: u64,
    at: InstantOf<TypeConfig<RT>>,
}

impl<RT: AsyncRuntime> ClockSample<RT> {
    /// Extrapolates the reading with this node's monotonic clock. Returns `None` if the sample is
    /// too old.
    fn clock_ms(&self) -> Option<u64> {
        let since = self.at.elapsed();
        (since <= limits::PEER_CLOCK_AGE_MAX).then(|| self.clock_ms.saturating_add(millis(since)))
    }
}

impl<RT: AsyncRuntime> ClusterClock<RT> {
    pub(crate) fn new(own: Clock, stored: &Integrity) -> Self {
        let trusted = TrustedTime::at_start(stored.trusted_time_ms, own());
        Self {
            trusted: Mutex::new(if stored.is_start_distrusted {
                trusted.after_reboot()
            } else {
                trusted
            }),
            started: TypeConfig::<RT>::now(),
            local_clock: own,
            peers: Mutex::default(),
            metrics: OnceLock::new(),
        }
    }

    /// Starts reading the voter set from `metrics`.
    pub(crate) fn track_membership(
        &self,
        metrics: WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>,
    ) {
        let is_first = self.metrics.set(metrics).is_ok();
        debug_assert!(is_first, "a node has only one Raft instance");
    }

    /// This node's own clock in Unix milliseconds, as reported to its peers.
    pub(crate) fn local_ms(&self) -> u64 {
        (self.local_clock)()
    }

    /// Records the clock in a response from `peer`. 0 means that the peer does not report it.
    pub(crate) fn record_peer_clock(&self, peer: u64, clock_ms: u64) {
        if clock_ms > 0 {
            let sample = ClockSample { clock_ms, at: TypeConfig::<RT>::now() };
            self.peers.lock().insert(peer, sample);
        }
    }

    /// Returns cluster time. Call it only on the leader, which alone knows the voters' clocks.
    pub(crate) fn now(&self) -> LedgerTime {
        return_if_planted!(Bug::TrustLeaderClock.is_active(), LedgerTime(self.local_ms()));
        let (_, followed_ms) = self.follow_clocks();
        LedgerTime(followed_ms)
    }

    /// Returns the time that a quorum of clocks has reached, and cluster time.
    fn follow_clocks(&self) -> (u64, u64) {
        let (clocks, voters) = self.clocks();
        let mut clocks: Vec<u64> = clocks.into_values().collect();
        let quorum_ms = quorum_time(&mut clocks, voters);
        (quorum_ms, self.trusted.lock().follow(quorum_ms, &clocks, self.started.elapsed()))
    }

    /// Call it only on the leader.
    pub(crate) fn status(&self) -> ClockStatus {
        let (quorum_ms, followed_ms) = self.follow_clocks();
        ClockStatus {
            quorum_ms,
            refused_ms: quorum_ms.saturating_sub(followed_ms),
            awaits_confirmation: self.awaits_confirmation(),
        }
    }

    pub(crate) fn awaits_confirmation(&self) -> bool {
        self.trusted.lock().awaits_confirmation(self.local_ms(), self.started.elapsed())
    }

    pub(crate) fn trusted_ms(&self) -> Option<u64> {
        self.trusted.lock().settled(self.started.elapsed())
    }

    pub(crate) fn set_trusted(&self, time_ms: u64) {
        self.trusted.lock().set(time_ms, self.started.elapsed());
    }

    pub(crate) fn trust_clocks(&self) {
        let (quorum_ms, _) = self.follow_clocks();
        self.set_trusted(quorum_ms);
    }

    /// Offset of each known voter clock from the quorum's time, in milliseconds; positive is ahead.
    pub(crate) fn offsets_ms(&self) -> BTreeMap<u64, i64> {
        let (now, _) = self.follow_clocks();
        let signed = |clock: u64| i64::try_from(clock).unwrap_or(i64::MAX);
        let (clocks, _) = self.clocks();
        clocks.into_iter().map(|(node, clock)| (node, signed(clock) - signed(now))).collect()
    }

    /// Returns the clocks of this node and of the voters with a sample, and the number of voters.
    fn clocks(&self) -> (BTreeMap<u64, u64>, usize) {
        let Some(metrics) = self.metrics.get() else { return ([(0, self.local_ms())].into(), 1) };
        let metrics = metrics.borrow_watched();
        let peers = self.peers.lock();
        let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
        let sample = |voter: &u64| Some((*voter, peers.get(voter)?.clock_ms()?));
        let mut clocks: BTreeMap<u64, u64> = voters.iter().filter_map(sample).collect();
        clocks.insert(metrics.id, self.local_ms());
        (clocks, voters.len())
    }
}

/// Returns the latest time that a quorum of clocks has reached, or the earliest clock if fewer than
/// a quorum are known.
fn quorum_time(clocks: &mut [u64], voters: usize) -> u64 {
    clocks.sort_unstable();
    let majority = voters / 2 + 1;
    clocks[clocks.len().saturating_sub(majority)]
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use stampede_testkit::runtime::{SimRuntime, run_seeded};

    use super::*;

    const RIGHT: u64 = 1_000_000;
    const AHEAD: u64 = 9_000_000;
    const BEHIND: u64 = 1_000;

    #[test]
    fn one_wrong_clock_of_three_is_ignored() {
        for wrong in [AHEAD, BEHIND] {
            assert_eq!(quorum_time(&mut [wrong, RIGHT, RIGHT], 3), RIGHT);
        }
        assert_eq!(quorum_time(&mut [AHEAD, RIGHT], 3), RIGHT, "the third is unreachable");
        assert_eq!(
            quorum_time(&mut [AHEAD], 3),
            AHEAD,
            "no peer is reachable, so this node cannot be a working leader"
        );
    }

    #[test]
    fn two_fast_clocks_of_five_are_ignored_in_any_quorum() {
        for mut heard in [
            vec![AHEAD, AHEAD, RIGHT],
            vec![AHEAD, AHEAD, RIGHT, RIGHT],
            vec![AHEAD, AHEAD, RIGHT, RIGHT, RIGHT],
        ] {
            assert_eq!(quorum_time(&mut heard, 5), RIGHT);
        }
        assert_eq!(quorum_time(&mut [AHEAD, BEHIND, RIGHT, RIGHT, RIGHT], 5), RIGHT);
        assert_eq!(quorum_time(&mut [BEHIND, BEHIND, RIGHT, RIGHT, RIGHT], 5), RIGHT);
    }

    #[test]
    fn single_node_uses_its_own_clock() {
        assert_eq!(quorum_time(&mut [RIGHT], 1), RIGHT);
        run_seeded(0, async {
            let clock = ClusterClock::<SimRuntime>::new(Arc::new(|| RIGHT), &Integrity::default());
            assert_eq!(clock.clocks(), ([(0, RIGHT)].into(), 1), "before Raft starts");
        });
    }

    #[test]
    fn sample_is_extrapolated_until_it_is_too_old() {
        run_seeded(0, async {
            let sample =
                ClockSample::<SimRuntime> { clock_ms: RIGHT, at: TypeConfig::<SimRuntime>::now() };
            TypeConfig::<SimRuntime>::sleep(Duration::from_secs(90)).await;
            assert_eq!(sample.clock_ms(), Some(RIGHT + 90_000));
            TypeConfig::<SimRuntime>::sleep(limits::PEER_CLOCK_AGE_MAX).await;
            assert_eq!(sample.clock_ms(), None);
        });
    }
}
