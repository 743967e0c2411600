//! Leadership transfer, and the one check of a successor that every transfer passes.
//!
//! A transfer ends the leader's term even if it fails, and the next election may fail too. So a
//! leader starts one only if its successor can win. The exception is a leader that is stopping,
//! because it has nothing to keep.

use std::cmp::Reverse;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;

use super::Leadership;
use crate::api::{MemberStatus, NodeStatus, TransferError};
use crate::limits;
use crate::raft::cluster_view::last_ack;
use crate::types::{ConfigOf, InstantOf, NodeTypes};

/// Why a voter cannot take over.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("has a ledger that differs from the majority's")]
    Diverged,
    #[error("does not respond")]
    Silent,
    #[error("has not caught up")]
    Behind,
    #[error("could not win an election, because {0}")]
    LacksVotes(String),
}

impl<T: NodeTypes> Leadership<T> {
    /// Transfers leadership to `to`, or to the most up-to-date voter. Returns the new leader once
    /// it has taken over, or at once if `to` is this node and it leads.
    ///
    /// # Errors
    /// See [`TransferError`].
    pub async fn transfer_leader(
        &self,
        to: Option<u64>,
        within: Duration,
    ) -> Result<u64, TransferError> {
        let me = self.replica.id();
        let deadline = ConfigOf::<T>::now() + within;
        let cluster = &self.replica.cluster;
        let Some(term) = cluster.my_term() else {
            return Err(TransferError::NotLeader { leader: cluster.leader() });
        };
        if to == Some(me) {
            return Ok(me);
        }
        // The other half of the time is for the election, or for the refusal to reach the caller.
        let target = self.wait_for_successor(to, within / 2).await?;
        self.transfer_to(target, term, deadline).await
    }

    /// On the leader of `term`: starts a transfer, and returns the new leader.
    pub(crate) async fn transfer_to(
        &self,
        target: u64,
        term: u64,
        deadline: InstantOf<T>,
    ) -> Result<u64, TransferError> {
        let me = self.replica.id();
        let stopped =
            |fatal: openraft::errors::Fatal<ConfigOf<T>>| TransferError::Stopped(fatal.to_string());
        self.replica.raft.trigger().transfer_leader(target).await.map_err(stopped)?;
        tracing::info!(event = "hand_over_begun", term, to = target, "leadership transfer started");
        // From here on this node rejects writes and sends no heartbeats. If the target does not
        // win within an election timeout, any voter may campaign, this node too. The simulation
        // test `lost_transfer_stalls_no_longer_than_a_dead_leader` bounds the pause.
        loop {
            let cluster = &self.replica.cluster;
            match cluster.current() {
                Some((leader, _)) if leader != me => return Ok(leader),
                Some((_, new_term)) if new_term > term => return Err(TransferError::Deadline),
                current => {
                    let changed =
                        cluster.clone().wait_for_other_leader(current.map(|(leader, _)| leader));
                    let until = deadline.min(ConfigOf::<T>::now() + limits::RAFT_POLL_INTERVAL);
                    if let Ok(false) = ConfigOf::<T>::timeout_at(until, changed).await {
                        return Err(TransferError::Stopped("consensus has stopped".into()));
                    }
                }
            }
            if ConfigOf::<T>::now() >= deadline {
                return Err(TransferError::Deadline);
            }
        }
    }

    /// Waits until `to`, or any other voter, can take over.
    async fn wait_for_successor(
        &self,
        to: Option<u64>,
        within: Duration,
    ) -> Result<u64, TransferError> {
        let begun = ConfigOf::<T>::now();
        let loser = |status: &NodeStatus| {
            let mut obstacles = self.obstacles(status, to);
            obstacles.find(|(_, it)| matches!(it, Obstacle::LacksVotes(_))).map(|(id, _)| id)
        };
        let first_loser = loser(&self.health.status());

        loop {
            let status = self.health.status();
            if !status.leads() {
                return Err(TransferError::NotLeader { leader: status.leader });
            }
            let is_eligible =
                |member: &MemberStatus| member.voter && member.ledger_differs.is_none();
            if let Some(to) = to
                && !status.members.iter().any(|member| member.node_id == to && is_eligible(member))
            {
                return Err(TransferError::NotEligible(to));
            }

            let is_wanted = |member: &MemberStatus| to.is_none_or(|to| member.node_id == to);
            if let Some(best) = self.pick_transfer_target(&status, is_wanted)
                && self.is_alive_since(best, begun)
            {
                return Ok(best);
            }

            if ConfigOf::<T>::now() >= begun + within {
                // Any other obstacle may soon end, so the caller should try again.
                let lasting = first_loser.filter(|_| loser(&status) == first_loser);
                return Err(lasting.map_or(TransferError::Deadline, TransferError::NotEligible));
            }
            ConfigOf::<T>::sleep(limits::RAFT_POLL_INTERVAL).await;
        }
    }

    /// Whether the member has acknowledged a heartbeat that was sent after `since`. A node that has
    /// just died passes every other check.
    fn is_alive_since(&self, node_id: u64, since: InstantOf<T>) -> bool {
        let acknowledged = last_ack(&self.replica.raft.metrics().borrow_watched(), node_id);
        self.is_stopping() || acknowledged >= Some(since)
    }

    fn is_stopping(&self) -> bool {
        self.health.draining.is_stopping.load(Ordering::Relaxed)
    }

    /// On the leader: picks the best of the other voters that are wanted, and can take over.
    pub(crate) fn pick_transfer_target(
        &self,
        status: &NodeStatus,
        is_wanted: impl Fn(&MemberStatus) -> bool,
    ) -> Option<u64> {
        let answered = |member: &MemberStatus| {
            last_ack(&self.replica.raft.metrics().borrow_watched(), member.node_id)
        };
        other_voters(status)
            .filter(|member| self.obstacle(status, member).is_none() && is_wanted(member))
            .max_by_key(|member| {
                (Reverse(self.handicap(member.node_id)), member.matched, answered(member))
            })
            .map(|member| member.node_id)
    }

    /// On the leader: says why `to` cannot take over, or why no voter can.
    pub fn why_no_successor(&self, to: Option<u64>) -> Option<String> {
        let status = Some(self.health.status()).filter(NodeStatus::leads)?;
        if to.is_none() && self.pick_transfer_target(&status, |_| true).is_some() {
            return None;
        }

        let reasons: Vec<_> =
            self.obstacles(&status, to).map(|(id, why)| format!("node {id} {why}")).collect();
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    fn obstacles(
        &self,
        status: &NodeStatus,
        to: Option<u64>,
    ) -> impl Iterator<Item = (u64, Obstacle)> {
        let wanted = other_voters(status).filter(move |it| to.is_none_or(|to| it.node_id == to));
        wanted.filter_map(|member| Some((member.node_id, self.obstacle(status, member)?)))
    }

    fn obstacle(&self, status: &NodeStatus, member: &MemberStatus) -> Option<Obstacle> {
        let last = status.last_log_index.unwrap_or(0);
        let lag = member.matched.map(|matched| last.saturating_sub(matched));

        if member.ledger_differs.is_some() {
            Some(Obstacle::Diverged)
        } else if member.heard != Some(true) {
            Some(Obstacle::Silent)
        } else if lag.is_none_or(|lag| lag > limits::TRANSFER_LAG_ENTRIES_MAX) {
            Some(Obstacle::Behind)
        } else if self.is_stopping() {
            None
        } else {
            self.missing_votes(status, member.node_id).map(Obstacle::LacksVotes)
        }
    }

    /// Says why `candidate` would not get a majority, if it would not. A member that has not
    /// reported yet is given the benefit of the doubt.
    fn missing_votes(&self, status: &NodeStatus, candidate: u64) -> Option<String> {
        let peers = self.health.peers();
        if !peers.has_reported(candidate) {
            return None;
        }
        let Some(report) = peers.report_of(candidate) else {
            return Some("it has stopped reporting".to_owned());
        };

        let obstacle_to_vote = |voter: u64| {
            if peers.flags_of(voter).is_in_repair {
                return Some(format!("node {voter} is in repair"));
            }
            self.health.fitness().measured.obstacle_to_vote(report, voter)
        };
        if let Some(own) = obstacle_to_vote(candidate) {
            return Some(own);
        }

        let voters = status.members.iter().filter(|member| member.voter);
        let obstacles: Vec<_> = voters.map(|voter| obstacle_to_vote(voter.node_id)).collect();
        let votes = obstacles.iter().filter(|obstacle| obstacle.is_none()).count();
        if votes > obstacles.len() / 2 {
            return None;
        }
        Some(obstacles.into_iter().flatten().collect::<Vec<_>>().join(" and "))
    }
}

fn other_voters(status: &NodeStatus) -> impl Iterator<Item = &MemberStatus> {
    status.members.iter().filter(|member| member.voter && member.node_id != status.node_id)
}
