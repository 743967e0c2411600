//! Non-blocking status of this node and its view of the other members.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::{Stream, stream};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::Fatal;
use openraft::metrics::RaftMetrics;
use openraft::{AsyncRuntime, ServerState};
use stampede_storage::LedgerStore as _;

use super::Health;
use crate::api::{MemberStatus, NodeStatus, Role};
use crate::limits;
use crate::raft::cluster_view::{has_quorum_contact, has_recent_ack};
use crate::replica::restored;
use crate::types::{ConfigOf, NodeTypes, TypeConfig, wire};

impl<T: NodeTypes> Health<T> {
    #[must_use]
    pub fn status(&self) -> NodeStatus {
        let metrics = self.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        // Read the metrics, then the applied position, then the commit position. In this order, the
        // status never shows more entries as applied than as committed.
        let ledger = self.replica.ledger.meta();
        let (committed, last) = self.replica.log.committed_and_last();
        let membership = metrics.membership_config.membership();
        let has_members =
            metrics.membership_config.log_id().is_some() || metrics.current_leader.is_some();
        let initialized =
            has_members && !restored::awaits_init(&metrics.vote) || self.replica.has_lost_data();
        let matched = |node_id| {
            let replication = metrics.replication.as_ref()?;
            Some(replication.get(&node_id)?.as_ref()?.index)
        };
        let voters: Vec<u64> = membership.voter_ids().collect();
        let heard_within = self.replica.settings.member_heard_within();
        let leads = metrics.state == ServerState::Leader;
        let clocks = if leads { self.replica.time.offsets_ms() } else { BTreeMap::default() };
        let peers = self.peers();
        let members = membership.nodes().map(|(node_id, member)| MemberStatus {
            node_id: *node_id,
            peer_address: member.peer_address.clone(),
            client_address: member.client_address.clone(),
            voter: voters.contains(node_id),
            matched: matched(*node_id),
            heard: leads
                .then(|| *node_id == metrics.id || self.hears(&metrics, *node_id, heard_within)),
            clock_ahead_ms: clocks.get(node_id).copied(),
            disk_low: leads.then(|| match *node_id == metrics.id {
                true => self.low_disks.is_local_low(),
                false => peers.flags_of(*node_id).is_disk_low,
            }),
            ledger_differs: self.divergence.diverged_at(*node_id),
        });
        let term = metrics.vote.leader_id.term;
        NodeStatus {
            node_id: self.replica.id(),
            role: role(&metrics, initialized),
            term,
            // Term 0 is openraft's placeholder before the first vote.
            voted_for: (term > 0).then_some(metrics.vote.leader_id.voted_for),
            leader: leader_of_saved_term(&metrics),
            hears_leader: self.has_leader_contact(&metrics),
            last_log_index: metrics.last_log_index.max(last.map(|last| last.index)),
            // After a restart, openraft's commit position may be ahead of the saved position,
            // because it counts all applied entries as committed. So take the higher of the two.
            committed: metrics.local_committed.max(committed).as_ref().map(wire::position),
            leader_committed: metrics.cluster_committed.as_ref().map(wire::position),
            applied: ledger.applied,
            snapshot: metrics.snapshot.as_ref().map(wire::position),
            purged: metrics.purged.as_ref().map(wire::position),
            digest: ledger.digest,
            level: ledger.cluster.level,
            supported_level: self.replica.ledger.supported_level(),
            members: members.collect(),
            joint: membership.get_joint_config().len() > 1,
            removed: ledger.was_removed(self.replica.id()),
            initialized,
            draining: self.draining.is_local_draining(),
            disk_low: self.low_disks.is_local_low(),
            refuses_new_orders: self.refuses_new_orders(),
            awaits_snapshot: self.replica.reads.awaits_snapshot(),
            ledgers_disagree: self.divergence.is_undecided(),
            clocks: leads.then(|| self.replica.time.status()),
            fatal: fatal(&metrics),
        }
    }

    /// Yields when the role, the vote, the leader or the membership changes, and ends when
    /// consensus stops. Unlike `Node::status_changes`, it stays quiet under load.
    pub fn role_changes(&self) -> impl Stream<Item = ()> + use<T> {
        stream::unfold(self.replica.cluster.clone(), |mut cluster| async {
            cluster.changed().await.then_some(((), cluster))
        })
    }

    /// Whether this node is the leader and a quorum has responded within the maximum election
    /// timeout. Without a quorum no other node can take over.
    #[must_use]
    pub fn hears_a_majority(&self) -> bool {
        let within = self.replica.settings.election_timeout_max;
        has_quorum_contact(&self.replica.raft.metrics().borrow_watched(), within)
            && !self.replica.gate.is_closed()
    }

    /// Whether this node is in contact with a working leader.
    ///
    /// A leader must be in contact with a quorum. On a follower, three things must have happened
    /// recently: it has heard from the leader, the leader has heard from it, and the leader has
    /// heard from a quorum. "Recently" means within the time after which the follower would start
    /// an election. After a partition, the follower's hold-down must also have ended.
    #[must_use]
    pub fn hears_leader(&self) -> bool {
        self.has_leader_contact(&self.replica.raft.metrics().borrow_watched())
    }

    /// Whether this node has caught up with a leader at any time since it started.
    #[must_use]
    pub fn has_caught_up(&self) -> bool {
        let catch_up = &self.first_catch_up;
        if !catch_up.is_done() && self.hears_leader() {
            let term = self.replica.raft.metrics().borrow_watched().vote.leader_id.term;
            if let Some(applied) = self.replica.ledger.meta().applied {
                catch_up.note_applied((applied.term, applied.index), term);
            }
        }
        catch_up.is_done()
    }

    /// Whether this node has had no contact with a leader for [`limits::CUT_OFF_AFTER`].
    #[must_use]
    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off.load(Ordering::Acquire)
    }

    /// Entries that the leader has reported as committed, and that are not applied here yet.
    #[must_use]
    pub fn entries_behind(&self) -> u64 {
        let metrics = self.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        let [committed, applied] = [&metrics.cluster_committed, &metrics.last_applied]
            .map(|id| id.as_ref().map_or(0, |id| id.index));
        committed.saturating_sub(applied)
    }

    fn has_leader_contact(&self, metrics: &RaftMetrics<ConfigOf<T>>) -> bool {
        let election_timeout_max = self.replica.settings.election_timeout_max;
        match metrics.current_leader {
            None => false,
            Some(_) if self.replica.gate.is_closed() => false,
            Some(leader) if leader == metrics.id => {
                has_quorum_contact(metrics, election_timeout_max)
            }
            // A follower campaigns after the leader's lease and then its own election timeout. Each
            // lasts at most `election_timeout_max`.
            Some(_) => {
                self.leader_contact.is_within(2 * election_timeout_max)
                    && !self.isolation.is_held_down()
            }
        }
    }

    /// On the leader: whether another member has acknowledged a heartbeat within `within`, and can
    /// acknowledge entries too. A node whose log has stalled still responds to heartbeats.
    pub(crate) fn hears(
        &self,
        metrics: &RaftMetrics<ConfigOf<T>>,
        node_id: u64,
        within: Duration,
    ) -> bool {
        let has_stalled = self.peers().sync_of(node_id) > within.max(limits::DISK_STALL_MAX);
        has_recent_ack(metrics, node_id, within) && !has_stalled
    }

    /// On the leader: the number of other voters that it does not hear within the maximum election
    /// timeout, or that are in repair.
    #[must_use]
    pub fn unheard_voters(&self) -> usize {
        let metrics = self.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.heartbeat.is_none() {
            return 0;
        }
        let within = self.replica.settings.election_timeout_max;
        let is_heard =
            |voter: &u64| *voter == self.replica.id() || self.hears(&metrics, *voter, within);
        let is_missing =
            |voter: &u64| !is_heard(voter) || self.peers().flags_of(*voter).is_in_repair;
        metrics.membership_config.membership().voter_ids().filter(is_missing).count()
    }
}

/// The status shows the term that is on disk, but openraft names the leader of the term that is in
/// memory. While a new term is being saved, that leader does not belong to the term shown.
fn leader_of_saved_term<RT: AsyncRuntime>(metrics: &RaftMetrics<TypeConfig<RT>>) -> Option<u64> {
    let is_term_saved = metrics.current_term == metrics.vote.leader_id.term;
    metrics.current_leader.filter(|_| is_term_saved)
}

fn role<RT: AsyncRuntime>(metrics: &RaftMetrics<TypeConfig<RT>>, initialized: bool) -> Role {
    match metrics.state {
        _ if metrics.running_state.is_err() => Role::Shutdown,
        ServerState::Shutdown => Role::Shutdown,
        _ if !initialized => Role::Uninitialized,
        ServerState::Learner => Role::Learner,
        ServerState::Follower => Role::Follower,
        ServerState::Candidate => Role::Candidate,
        ServerState::Leader => Role::Leader,
    }
}

fn fatal<RT: AsyncRuntime>(metrics: &RaftMetrics<TypeConfig<RT>>) -> Option<String> {
    match &metrics.running_state {
        // `Stopped` is the normal result of `shutdown`.
        Ok(()) | Err(Fatal::Stopped) => None,
        Err(fatal) => Some(fatal.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use openraft_rt_tokio::TokioRuntime;

    use super::*;
    use crate::types::vote;

    #[test]
    fn new_leader_is_not_shown_with_the_previous_term() {
        let mut metrics = RaftMetrics::<TypeConfig<TokioRuntime>>::new_initial(1);
        metrics.current_term = 4;
        metrics.current_leader = Some(3);

        metrics.vote = vote(3, 2, true);
        assert_eq!(leader_of_saved_term(&metrics), None);

        metrics.vote = vote(4, 3, true);
        assert_eq!(leader_of_saved_term(&metrics), Some(3));
    }
}
