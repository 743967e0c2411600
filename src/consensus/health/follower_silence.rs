//! For how long followers have answered nothing, as their leader knows it.
//!
//! A link can fail in one direction only. A follower that hears its leader and is not heard by it believes that all is well, and
//! whatever it sends there waits in vain; only the leader can know. It is the same with one that is heard, together with too few
//! others to be a majority. So the leader tells with each append for how long it has been of no use to the follower, who takes that
//! as if it had not heard the leader for as long ([`LeaderHeard`](super::leadership::LeaderHeard)). A leader that does not tell
//! hears everybody: it is of a version that does not know of it.
//!
//! The word arrives although nothing is answered: openraft sends heartbeats apart from replication, and the next whatever became of
//! the last (`heartbeats_arrive_although_none_is_answered`).

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{AsyncRuntime, Instant};
use parking_lot::Mutex;

use crate::consensus::types::TypeConfig;

pub(crate) struct Unanswered<RT: AsyncRuntime> {
    /// By peer: the first message since its last answer.
    first: Mutex<BTreeMap<u64, Sent<RT>>>,
    /// Who has a vote. Consensus begins after this.
    metrics: OnceLock<WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>>,
}

struct Sent<RT: AsyncRuntime> {
    term: u64,
    at: InstantOf<TypeConfig<RT>>,
}

impl<RT: AsyncRuntime> Default for Unanswered<RT> {
    fn default() -> Self {
        Self { first: Mutex::default(), metrics: OnceLock::new() }
    }
}

impl<RT: AsyncRuntime> Unanswered<RT> {
    /// From now on the voters are those of `metrics`.
    pub(crate) fn follow(&self, metrics: WatchReceiverOf<TypeConfig<RT>, RaftServerMetrics<TypeConfig<RT>>>) {
        let is_first = self.metrics.set(metrics).is_ok();
        debug_assert!(is_first, "a node has one consensus");
    }

    /// A message goes to `peer`, from the leader of `term`: for how long it, or more voters than a leader can do without, have
    /// answered none. A new leader has sent none before.
    pub(crate) fn sent(&self, peer: u64, term: u64) -> Duration {
        let sent = || Sent { term, at: TypeConfig::<RT>::now() };
        let mut first = self.first.lock();
        let of_peer = first.entry(peer).or_insert_with(sent);
        if of_peer.term != term {
            *of_peer = sent();
        }
        let silence = |peer: &u64| {
            let of_term = first.get(peer).filter(|first| first.term == term);
            of_term.map_or(Duration::ZERO, |first| first.at.elapsed())
        };
        silence(&peer).max(self.of_majorities(silence))
    }

    pub(crate) fn answered(&self, peer: u64) {
        self.first.lock().remove(&peer);
    }

    /// While the voters are being changed, a majority of the old and one of the new are needed.
    fn of_majorities(&self, silence: impl Fn(&u64) -> Duration) -> Duration {
        let Some(metrics) = self.metrics.get() else { return Duration::ZERO };
        let membership = metrics.borrow_watched().membership_config.clone();
        let majorities = membership.membership().get_joint_config().iter();
        majorities.map(|voters| of_majority(voters.iter().map(&silence).collect())).max().unwrap_or_default()
    }
}

/// The longest silence in the majority that was heard last. The leader is one of them, and never silent.
fn of_majority(mut silences: Vec<Duration>) -> Duration {
    silences.sort_unstable();
    silences.get(silences.len() / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use openraft_rt_sim::SimRuntime;

    use super::*;

    const HEARTBEAT: Duration = Duration::from_millis(30);

    #[test]
    fn a_majority_is_silent_for_as_long_as_the_last_that_it_needs() {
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
            assert_eq!(of_majority(silences), Duration::from_secs(expected));
        }
    }

    #[test]
    fn silence_counts_from_the_first_message_that_is_not_answered() {
        SimRuntime::with_seed(0).block_on(async {
            let unanswered = Unanswered::<SimRuntime>::default();
            for silence in [0, 1, 2] {
                assert_eq!((unanswered.sent(2, 5), unanswered.sent(3, 5)), (silence * HEARTBEAT, Duration::ZERO));
                unanswered.answered(3);
                SimRuntime::sleep(HEARTBEAT).await;
            }
            unanswered.answered(2);
            SimRuntime::sleep(HEARTBEAT).await;
            assert_eq!(unanswered.sent(2, 5), Duration::ZERO, "nothing was sent since it answered");
        });
    }

    #[test]
    fn a_new_leader_does_not_count_what_was_not_answered_in_an_earlier_term() {
        SimRuntime::with_seed(0).block_on(async {
            let unanswered = Unanswered::<SimRuntime>::default();
            unanswered.sent(2, 5);
            SimRuntime::sleep(HEARTBEAT).await;
            assert_eq!(unanswered.sent(2, 6), Duration::ZERO);
            SimRuntime::sleep(HEARTBEAT).await;
            assert_eq!(unanswered.sent(2, 6), HEARTBEAT);
        });
    }
}
