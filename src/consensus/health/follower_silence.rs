//! Leader-side detection of one-way partitions: the time since each follower last responded.
//!
//! A link can fail in one direction only. A follower that receives heartbeats but cannot reach the
//! leader sees nothing wrong, although every request that it forwards times out. Only the leader
//! can detect this. The same holds for a follower that reaches a leader which has lost its quorum.
//! So each append carries how long the leader has been unable to serve that follower, and the
//! follower treats this like the same time without leader contact
//! ([`LeaderContact`](crate::raft::cluster_view::LeaderContact)). A leader that reports nothing
//! runs a version without this feature and counts as healthy.
//!
//! The report arrives even if no response does: openraft sends heartbeats separately from
//! replication, and sends the next one when the last has timed out. `tests/transport/heartbeats.rs`
//! checks that the connection carries them.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Instant};
use parking_lot::Mutex;

use crate::types::TypeConfig;

pub(crate) struct FollowerSilence<RT: AsyncRuntime> {
    /// For each peer, the first message sent since its last response.
    first: Mutex<BTreeMap<u64, Sent<RT>>>,
    /// Source of the voter set. It is set later, because Raft starts after this struct is created.
    metrics: OnceLock<WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>>,
}

struct Sent<RT: AsyncRuntime> {
    term: u64,
    at: InstantOf<TypeConfig<RT>>,
}

impl<RT: AsyncRuntime> Default for FollowerSilence<RT> {
    fn default() -> Self {
        Self { first: Mutex::default(), metrics: OnceLock::new() }
    }
}

impl<RT: AsyncRuntime> FollowerSilence<RT> {
    /// Starts reading the voter set from `metrics`.
    pub(crate) fn track_membership(
        &self,
        metrics: WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>,
    ) {
        let is_first = self.metrics.set(metrics).is_ok();
        debug_assert!(is_first, "a node has only one Raft instance");
    }

    /// Records that the leader of `term` sends a message to `peer`. Returns how long that peer or
    /// the quorum has been silent, whichever is longer. Each term starts from zero.
    pub(crate) fn record_send(&self, peer: u64, term: u64) -> Duration {
        let sent = || Sent { term, at: TypeConfig::<RT>::now() };
        let mut first = self.first.lock();
        let unanswered = first.entry(peer).or_insert_with(sent);
        if unanswered.term != term {
            *unanswered = sent();
        }
        let of_peer = unanswered.at.elapsed();
        drop(first);

        of_peer.max(self.of_quorum(term))
    }

    /// Returns for how long the leader of `term` has had no response from a quorum.
    fn of_quorum(&self, term: u64) -> Duration {
        let first = self.first.lock();
        self.joint_quorum_silence(|peer| {
            let in_this_term = first.get(peer).filter(|first| first.term == term);
            in_this_term.map_or(Duration::ZERO, |first| first.at.elapsed())
        })
    }

    pub(crate) fn record_response(&self, peer: u64) {
        self.first.lock().remove(&peer);
    }

    /// A joint configuration needs a quorum of both the old and the new voters.
    fn joint_quorum_silence(&self, silence: impl Fn(&u64) -> Duration) -> Duration {
        let Some(metrics) = self.metrics.get() else { return Duration::ZERO };
        let membership = metrics.borrow_watched().membership_config.clone();
        let majorities = membership.membership().get_joint_config().iter();
        majorities
            .map(|voters| quorum_silence(voters.iter().map(&silence).collect()))
            .max()
            .unwrap_or_default()
    }
}

/// Returns for how long the leader has had no response from a quorum. `silences` has one value per
/// voter, which is zero for the leader. For 0 s, 1 s and 9 s, the result is 1 s.
fn quorum_silence(mut silences: Vec<Duration>) -> Duration {
    silences.sort_unstable();
    silences.get(silences.len() / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use stampede_testkit::runtime::{SimRuntime, run_seeded};

    use super::*;

    const HEARTBEAT: Duration = Duration::from_millis(30);

    #[test]
    fn quorum_is_as_silent_as_its_slowest_member() {
        for (silences, expected) in [
            (&[0][..], 0),
            (&[0, 7], 7),
            (&[0, 0, 7], 0),
            (&[0, 9, 7], 7),
            (&[0, 7, 0, 9], 7),
            (&[0, 9, 0, 8, 0], 0),
            (&[0, 9, 0, 8, 7], 7),
        ] {
            let silences = silences.iter().copied().map(Duration::from_secs).collect();
            assert_eq!(quorum_silence(silences), Duration::from_secs(expected));
        }
    }

    #[test]
    fn silence_starts_at_the_first_unanswered_message() {
        run_seeded(0, async {
            let unanswered = FollowerSilence::<SimRuntime>::default();
            for silence in [0, 1, 2] {
                assert_eq!(
                    (unanswered.record_send(2, 5), unanswered.record_send(3, 5)),
                    (silence * HEARTBEAT, Duration::ZERO)
                );
                unanswered.record_response(3);
                SimRuntime::sleep(HEARTBEAT).await;
            }
            unanswered.record_response(2);
            SimRuntime::sleep(HEARTBEAT).await;
            assert_eq!(
                unanswered.record_send(2, 5),
                Duration::ZERO,
                "nothing was sent since its response"
            );
        });
    }

    #[test]
    fn silence_restarts_in_a_new_term() {
        run_seeded(0, async {
            let unanswered = FollowerSilence::<SimRuntime>::default();
            unanswered.record_send(2, 5);
            SimRuntime::sleep(HEARTBEAT).await;
            assert_eq!(unanswered.record_send(2, 6), Duration::ZERO);
            SimRuntime::sleep(HEARTBEAT).await;
            assert_eq!(unanswered.record_send(2, 6), HEARTBEAT);
        });
    }
}
