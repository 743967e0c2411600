//! Status watcher: counts leader changes and logs significant changes of the node's status.
//!
//! A peer is logged once when it becomes unreachable and once when it returns, however many
//! requests fail in between. A peer that is merely late is not logged. The leader reports on its
//! followers and each follower on the leader, because no other pair of nodes exchanges requests.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use stampede_consensus::NodeStatus;

/// State observed since the process started.
#[derive(Debug)]
pub struct StatusWatcher {
    leader_changes: AtomicU64,
    /// The other configured members, used until the cluster is initialised.
    configured: Vec<u64>,
    reachability: Mutex<Reachability>,
}

/// Reachability of the other nodes, as seen from this one.
#[derive(Debug, Default)]
struct Reachability {
    leads_since: Option<Instant>,
    /// When each unreachable peer became unreachable. Kept while another node leads, so that the
    /// peer is not logged again if this node regains leadership.
    gone: BTreeMap<u64, Instant>,
    /// Set on a follower that has no contact with a leader.
    without_leader: Option<WithoutLeader>,
}

#[derive(Debug)]
struct WithoutLeader {
    since: Instant,
    /// The loss has lasted long enough to be logged.
    is_logged: bool,
}

/// A change of reachability to log.
#[derive(Debug, PartialEq, Eq)]
enum Change {
    Gone { peer: u64 },
    Back { peer: u64, after: Duration },
    LeaderLost,
    LeaderBack { after: Duration },
}

impl StatusWatcher {
    #[must_use]
    pub fn new(configured: impl IntoIterator<Item = u64>) -> Self {
        Self {
            leader_changes: AtomicU64::new(0),
            configured: configured.into_iter().collect(),
            reachability: Mutex::default(),
        }
    }

    #[must_use]
    pub(crate) fn leader_changes(&self) -> u64 {
        self.leader_changes.load(Relaxed)
    }

    /// Returns the other members with their metric labels. Before the cluster is initialised, they
    /// come from the configuration.
    #[must_use]
    pub fn peers(&self, status: &NodeStatus) -> Vec<(u64, String)> {
        let members =
            status.members.iter().map(|member| member.node_id).filter(|id| *id != status.node_id);
        let ids: Vec<u64> =
            if status.members.is_empty() { self.configured.clone() } else { members.collect() };
        ids.into_iter().map(|id| (id, id.to_string())).collect()
    }

    /// Logs the changes from `before` to `now`. `answer_within` is how long a peer may be silent
    /// before it counts as unreachable.
    pub fn note(&self, before: &NodeStatus, now: &NodeStatus, answer_within: Duration) {
        self.log_reachability(now, answer_within);
        if now.leader != before.leader {
            if now.leader.is_some() {
                self.leader_changes.fetch_add(1, Relaxed);
            }
            tracing::info!(
                event = "leader_changed",
                leader = now.leader,
                term = now.term,
                "leader changed"
            );
        }
        if now.role != before.role {
            tracing::info!(event = "role_changed", role = ?now.role, term = now.term, "role changed");
        }
        if now.initialized && !before.initialized {
            tracing::info!(event = "cluster_made", "the cluster is initialised");
        }
        if now.snapshot != before.snapshot {
            tracing::info!(
                event = "snapshot",
                index = now.snapshot.map(|position| position.index),
                "snapshot saved"
            );
        }
    }

    fn log_reachability(&self, now: &NodeStatus, answer_within: Duration) {
        let changes = self.reachability.lock().observe(now, answer_within, Instant::now());
        let leader = now.leader;
        let term = now.term;
        for change in changes {
            match change {
                Change::Gone { peer } => {
                    tracing::warn!(event = "peer_gone", peer, term, "peer is unreachable")
                }
                Change::Back { peer, after } => {
                    tracing::info!(
                        event = "peer_back",
                        peer,
                        term,
                        away_seconds = after.as_secs(),
                        "peer is reachable again"
                    );
                }
                Change::LeaderLost => tracing::warn!(
                    event = "leader_lost",
                    leader,
                    term,
                    "lost contact with the leader"
                ),
                Change::LeaderBack { after } => {
                    tracing::info!(
                        event = "leader_heard",
                        leader,
                        term,
                        away_seconds = after.as_secs(),
                        "regained contact with a leader"
                    );
                }
            }
        }
    }
}

impl Reachability {
    fn observe(&mut self, now: &NodeStatus, answer_within: Duration, at: Instant) -> Vec<Change> {
        let leader_change = self.observe_leader(now, answer_within, at);
        leader_change.into_iter().chain(self.observe_followers(now, answer_within, at)).collect()
    }

    fn observe_leader(
        &mut self,
        now: &NodeStatus,
        answer_within: Duration,
        at: Instant,
    ) -> Option<Change> {
        if now.hears_leader || now.leads() || !now.initialized {
            let was = self.without_leader.take().filter(|without| without.is_logged)?;
            return Some(Change::LeaderBack { after: at.duration_since(was.since) });
        }
        let without =
            self.without_leader.get_or_insert(WithoutLeader { since: at, is_logged: false });
        // Do not log a short loss, as in an ordinary election. The change of leader is logged.
        if without.is_logged || at.duration_since(without.since) < answer_within {
            return None;
        }
        without.is_logged = true;
        Some(Change::LeaderLost)
    }

    fn observe_followers(
        &mut self,
        now: &NodeStatus,
        answer_within: Duration,
        at: Instant,
    ) -> Vec<Change> {
        if !now.leads() {
            self.leads_since = None;
            return Vec::new();
        }
        // Give a new leader time to reach its followers before any is reported as unreachable.
        let may_report = at.duration_since(*self.leads_since.get_or_insert(at)) >= answer_within;
        self.gone.retain(|peer, _| now.members.iter().any(|member| member.node_id == *peer));
        let mut changes = Vec::new();
        for member in now.members.iter().filter(|member| member.node_id != now.node_id) {
            let peer = member.node_id;
            match (member.heard, self.gone.get(&peer)) {
                (Some(true), Some(since)) => {
                    changes.push(Change::Back { peer, after: at.duration_since(*since) });
                    self.gone.remove(&peer);
                }
                (Some(false), None) if may_report => {
                    changes.push(Change::Gone { peer });
                    self.gone.insert(peer, at);
                }
                _ => {}
            }
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use stampede_consensus::{MemberStatus, Role};

    use super::*;
    use crate::readiness::tests::{healthy, member};

    #[test]
    fn counts_new_leader_but_not_lost_leader() {
        let seen = StatusWatcher::new([1, 3]);
        let without = NodeStatus { leader: None, ..healthy() };
        let other = NodeStatus { leader: Some(3), ..healthy() };
        seen.note(&healthy(), &healthy(), WITHIN);
        seen.note(&healthy(), &without, WITHIN);
        assert_eq!(seen.leader_changes(), 0);
        seen.note(&without, &other, WITHIN);
        seen.note(&other, &healthy(), WITHIN);
        assert_eq!(seen.leader_changes(), 2);
    }

    const WITHIN: Duration = Duration::from_secs(1);

    /// Status of node 2 as the leader, with the reachability of each member.
    fn leading(heard: &[(u64, bool)]) -> NodeStatus {
        let member = |(node_id, heard): &(u64, bool)| MemberStatus {
            heard: Some(*heard),
            ..member(*node_id)
        };
        NodeStatus { role: Role::Leader, members: heard.iter().map(member).collect(), ..healthy() }
    }

    #[test]
    fn peer_is_logged_once_when_lost_and_once_when_back() {
        let mut others = Reachability::default();
        let start = Instant::now();
        let mut look = |status: &NodeStatus, seconds| {
            others.observe(status, WITHIN, start + Duration::from_secs(seconds))
        };
        let all = leading(&[(1, true), (2, true), (3, true)]);
        let without_3 = leading(&[(1, true), (2, true), (3, false)]);
        assert_eq!(look(&without_3, 0), [], "a new leader has not asked yet");
        assert_eq!(look(&all, 1), []);
        assert_eq!(look(&without_3, 10), [Change::Gone { peer: 3 }]);
        assert_eq!(look(&without_3, 11), []);
        // While another node leads, reachability is unknown, and nothing is logged twice.
        assert_eq!(look(&healthy(), 12), []);
        assert_eq!(look(&without_3, 13), []);
        assert_eq!(look(&without_3, 20), []);
        assert_eq!(look(&all, 25), [Change::Back { peer: 3, after: Duration::from_secs(15) }]);
        assert_eq!(look(&without_3, 30), [Change::Gone { peer: 3 }]);
        assert_eq!(
            look(&leading(&[(1, true), (2, true)]), 31),
            [],
            "a removed member is not reported as back"
        );
        assert_eq!(look(&all, 32), []);
    }

    #[test]
    fn only_prolonged_leader_loss_is_logged() {
        let mut others = Reachability::default();
        let start = Instant::now();
        let mut look = |status: &NodeStatus, ms| {
            others.observe(status, WITHIN, start + Duration::from_millis(ms))
        };
        let without = NodeStatus { hears_leader: false, ..healthy() };
        let unmade = NodeStatus { initialized: false, ..without.clone() };
        assert_eq!(look(&unmade, 0), []);
        assert_eq!(look(&unmade, 5_000), [], "there is no cluster yet");
        assert_eq!(look(&without, 10_000), []);
        assert_eq!(look(&without, 10_999), []);
        assert_eq!(look(&healthy(), 11_000), []);
        assert_eq!(look(&without, 20_000), []);
        assert_eq!(look(&without, 21_000), [Change::LeaderLost]);
        assert_eq!(look(&without, 22_000), []);
        assert_eq!(
            look(&leading(&[(1, false), (2, true)]), 26_500),
            [Change::LeaderBack { after: Duration::from_millis(6_500) }]
        );
    }
}
