//! Background task that inspects the peers, and gives a minimum vote to each node in repair.
//!
//! The task calls all members when this node starts, and whenever this node has no leader. A leader
//! calls only the members that do not acknowledge its heartbeats. In every call, the two nodes also
//! exchange progress records and any known fork.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use stampede_base::planted::DiskBug;
use stampede_base::return_if_planted;
use stampede_storage::{LedgerStore as _, LogPosition, LogStore as _, StorageError};

use super::Repairer;
use super::survey::{RepairDecision, Survey};
use crate::peer_link::PeerLink as _;
use crate::proto::{Floor, InspectRequest, InspectResponse, NodeState, RepairPhase};
use crate::raft::cluster_view::has_recent_ack;
use crate::types::{ConfigOf, Member, NodeTypes, wire};
use crate::{limits, planted};

/// A member's response.
pub(super) struct Inspected {
    pub(super) state: NodeState,
    /// The member is known to have the same entries as this node up to this log index.
    pub(super) same_entries_through: Option<u64>,
    /// The nodes that the member has fenced durably.
    given_up: Vec<u64>,
}

/// One round of a survey.
#[derive(PartialEq)]
struct Round {
    states: BTreeMap<u64, NodeState>,
    given_up: BTreeSet<u64>,
}

impl<T: NodeTypes> Repairer<T> {
    /// Runs until the node stops.
    pub(crate) async fn watch_peers(self: Arc<Self>) {
        // openraft publishes the stored membership when its task first runs.
        let _published = self.replica.raft.with_raft_state(|_| ()).await;
        self.inspect_at_start().await;
        self.replica.gate.end_start();
        self.replica.allow_elections();
        let mut previous_round = None;
        let mut minimum_votes = BTreeMap::new();
        while self.replica.is_running() {
            if self.health.hears_leader() {
                previous_round = None;
                self.has_had_leader.store(true, Ordering::Relaxed);
                self.replica.gate.set_waits_for(Vec::new());
                self.heartbeat_read.lock().restart(false);
                self.help_silent_members(&mut minimum_votes).await;
            } else {
                self.survey(&mut previous_round).await;
            }
            ConfigOf::<T>::sleep(self.replica.settings.scaled(limits::INSPECT_INTERVAL)).await;
        }
    }

    /// Like [`Self::inspect_all`], but a peer that does not respond cannot delay a start for long.
    pub(crate) async fn inspect_at_start(&self) {
        let within = self.replica.settings.election_timeout_max;
        let _in_time = ConfigOf::<T>::timeout(within, self.inspect_all()).await;
    }

    /// Inspects all other members, and compares their histories with this node's.
    pub(super) async fn inspect_all(&self) -> BTreeMap<u64, Inspected> {
        let applied_index = self.replica.ledger.meta().applied.map(|applied| applied.index);
        let history_index = applied_index.filter(|_| self.replica.gate.fork().is_none());
        let inspect = |(node_id, member): (u64, Member)| async move {
            let request = InspectRequest { history_index, ..InspectRequest::default() };
            let response = self.inspect(node_id, &member, request).await?;
            let same_entries_through = match response.history {
                Some(theirs) => self.compare_with_peer(node_id, &member, theirs).await,
                None => None,
            };
            let given_up = response.given_up.unwrap_or_default().node_ids;
            Some((node_id, Inspected { state: response.state?, same_entries_through, given_up }))
        };
        join_all(self.other_members().into_iter().map(inspect))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// Returns the voters and learners of the effective and committed memberships, without this
    /// node.
    pub(super) fn other_members(&self) -> BTreeMap<u64, Member> {
        let metrics = self.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        let members =
            metrics.committed_membership_config.nodes().chain(metrics.membership_config.nodes());
        members
            .filter(|(node_id, _)| **node_id != metrics.id)
            .map(|(node_id, member)| (*node_id, member.clone()))
            .collect()
    }

    /// Returns the voter sets of the committed and the effective membership.
    pub(super) fn voter_sets(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        let both = [&metrics.committed_membership_config, &metrics.membership_config];
        both.into_iter().flat_map(|stored| stored.membership().get_joint_config().clone()).collect()
    }

    /// Inspects one member. Returns `None` if the member does not respond, or is given up.
    pub(super) async fn inspect(
        &self,
        node_id: u64,
        member: &Member,
        request: InspectRequest,
    ) -> Option<InspectResponse> {
        let gate = &self.replica.gate;
        gate.check_peer(node_id).ok()?;
        let request = InspectRequest {
            node_id: gate.run.node_id,
            mark: gate.member_record(node_id),
            fork: gate.fork(),
            ..request
        };
        let within = self.replica.settings.scaled(limits::INSPECT_TIMEOUT);
        let response =
            self.replica.links.get(node_id, member).inspect(request, within).await.ok()?;
        // The errors can be ignored: on a fork or an old copy, these calls close the gate
        // themselves.
        let _forked = response.fork.map(|fork| gate.record_fork(fork));
        let _is_old_copy = gate.learn_member_records(&response.mark);
        Some(response)
    }

    /// On the leader: gives a minimum vote to each member that waits for one. `minimum_votes`
    /// remembers what each member was sent, so that sending it again needs no new log entry.
    async fn help_silent_members(&self, minimum_votes: &mut BTreeMap<u64, Floor>) {
        if !self.health.hears_a_majority() {
            return;
        }
        let within = self.replica.settings.election_timeout_max;
        let mut silent = self.other_members();
        silent.retain(|node_id, _| {
            !has_recent_ack(&self.replica.raft.metrics().borrow_watched(), *node_id, within)
        });
        let known = &*minimum_votes;
        let help = |(node_id, member): (u64, Member)| async move {
            let state = self.inspect(node_id, &member, InspectRequest::default()).await?.state?;
            if state.phase() != RepairPhase::Waiting {
                return None;
            }
            let minimum_vote = match known.get(&node_id) {
                Some(sent) if sent.nonce == state.nonce => *sent,
                _ => {
                    let barrier = self.commit_barrier().await?;
                    Floor { nonce: state.nonce, term: barrier.term, position: Some(barrier) }
                }
            };
            let request = InspectRequest {
                floor: Some(minimum_vote),
                doubts_history: self.replica.doubts_history(),
                ..InspectRequest::default()
            };
            self.inspect(node_id, &member, request).await;
            Some((node_id, minimum_vote))
        };
        *minimum_votes =
            join_all(silent.into_iter().map(help)).await.into_iter().flatten().collect();
    }

    /// On the leader: commits a blank entry in its own term, and returns the position.
    pub(super) async fn commit_barrier(&self) -> Option<LogPosition> {
        return_if_planted!(planted::skips_barrier(), planted::last_commit(&self.replica.log));

        let within = self.replica.settings.scaled(limits::APPEND_TIMEOUT);
        let in_time = ConfigOf::<T>::timeout(within, self.replica.raft.write_blank()).await.ok()?;
        let written = in_time.ok()?;
        let at = wire::position(&written.log_id);
        // The write also succeeds if a later leader commits the entry, so check that the term is
        // unchanged.
        (self.replica.log.term() == at.term).then_some(at)
    }

    /// Whether any surveyed log ends with an entry that this node's log does not have.
    pub(super) async fn has_branches(&self, survey: &Survey<'_>) -> Result<bool, StorageError> {
        let logs: Vec<LogPosition> = survey.logs().collect();
        for last in logs {
            if !self.replica.log.may_contain(last).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Runs one round of a survey. If no member's state has changed since the previous round, it
    /// sends the decision to the nodes in repair.
    async fn survey(&self, previous_round: &mut Option<Round>) {
        let me = self.replica.id();
        let others = self.other_members();
        let voter_sets = self.voter_sets();
        let given_up = self.given_up_members();
        let heartbeat = self.heartbeat_read.lock().found.clone();
        let inspected = self.inspect_all().await;
        let is_fenced_by_all = given_up.iter().all(|node_id| {
            self.replica.log.store().integrity().given_up.contains(node_id)
                && inspected.values().all(|other| other.given_up.contains(node_id))
        });
        let mut states: BTreeMap<_, _> =
            inspected.into_iter().map(|(id, other)| (id, other.state)).collect();
        let mut silent: Vec<u64> = others
            .keys()
            .copied()
            .filter(|node_id| !states.contains_key(node_id) && !given_up.contains(node_id))
            .collect();
        states.insert(me, self.node_state());
        let has_leader = states.values().any(|state| state.leads);
        let is_complete = silent.is_empty()
            || DiskBug::SurveyOnlyMajority.is_active() && states.len() > silent.len();
        let survey = Survey { me, states: &states, voter_sets: &voter_sets, given_up: &given_up };
        // Too few voters remain, so list the given-up members as awaited. With an empty list, the
        // status would report that the repair finishes by itself.
        if survey.has_given_up_too_many() {
            silent.extend(&given_up);
        }
        self.replica.gate.set_waits_for(if has_leader { Vec::new() } else { silent });
        if !is_fenced_by_all {
            *previous_round = None;
            return;
        }
        let round = Round { states: states.clone(), given_up: given_up.clone() };
        let is_repeated = previous_round.as_ref() == Some(&round);
        *previous_round = Some(round);
        if !is_repeated {
            let may_vouch = |node_id| states.get(&node_id).is_some_and(|it| it.heartbeat_ms > 0);
            let is_wanted = !has_leader && !is_complete && survey.is_majority(may_vouch);
            self.heartbeat_read.lock().restart(is_wanted);
            return;
        }

        let is_current = self.other_members() == others && self.voter_sets() == voter_sets;
        let is_vouched_for = heartbeat.is_some_and(|in_step| in_step.vouches_for(&survey));
        if has_leader || !is_current || !(is_complete || is_vouched_for) {
            return;
        }
        // The read fails if its entry is purged meanwhile. The next round tries again.
        let Ok(has_branches) = self.has_branches(&survey).await else { return };
        match survey.decision(has_branches).filter(|_| self.replica.gate.fork().is_none()) {
            // An absent member may still have the history.
            Some(RepairDecision::HistoryLost) if !is_complete => {}
            Some(decision) => self.send_decision(decision, &survey, &others).await,
            None => {}
        }
    }

    async fn send_decision(
        &self,
        decision: RepairDecision,
        survey: &Survey<'_>,
        others: &BTreeMap<u64, Member>,
    ) {
        let send = |node_id: u64, request: InspectRequest| async move {
            match others.get(&node_id) {
                Some(member) => self.inspect(node_id, member, request).await.is_some(),
                None => self.on_inspect(request).await.is_ok(),
            }
        };

        // Any member may become the leader, so all must doubt the history before one can vote.
        if !survey.has_trusted_majority() {
            let doubt = InspectRequest { doubts_history: true, ..InspectRequest::default() };
            let told = join_all(survey.states.keys().map(|node_id| send(*node_id, doubt))).await;
            if told.contains(&false) {
                return;
            }
        }

        let decide = |(node_id, state): (&u64, &NodeState)| {
            let request = match decision {
                RepairDecision::MinimumVote(term, at) => InspectRequest {
                    floor: Some(Floor { nonce: state.nonce, term, position: Some(at) }),
                    doubts_history: self.replica.doubts_history(),
                    ..Default::default()
                },
                RepairDecision::HistoryLost => {
                    InspectRequest { history_lost: true, ..Default::default() }
                }
            };
            send(*node_id, request)
        };
        join_all(survey.in_repair().map(decide)).await;
    }
}
