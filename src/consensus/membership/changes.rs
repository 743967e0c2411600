//! Membership changes on the leader: one at a time, each run to completion.
//!
//! Two mechanisms serialise the changes. On one leader, only one change is in flight, and it
//! completes even if its caller goes away, because the joint configuration must be followed by the
//! final one. Across leaders, each change carries the membership that it was planned against as a
//! precondition, which openraft checks. A leader that dies half-way leaves a joint configuration,
//! which the next leader finishes before it plans any other change.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::Select2;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::impls::OneshotResponder;
use openraft::type_config::TypeConfigExt;
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{AsyncRuntime, ChangeMembers, Instant, Precondition, ServerState};
use stampede_domain::cluster::ClusterCommand;
use stampede_storage::{CommandBatch, LedgerStore as _};
use tokio::sync::oneshot;

use super::Membership;
use super::plan::{MemberChange, MemberError, MemberPlan, MembershipView};
use crate::api::{ReadError, RetryReason};
use crate::limits;
use crate::types::{Batch, ConfigOf, InstantOf, LogId, Member, NodeTypes, TypeConfig};

type Changes = ChangeMembers<u64, Member>;

/// Guard that keeps other changes of the members or the feature level from starting on this node.
pub(super) struct ChangeGuard {
    flag: Arc<AtomicBool>,
    /// The term in which the change began. The change may be proposed only in this term.
    pub(super) term: u64,
}

impl Drop for ChangeGuard {
    fn drop(&mut self) {
        self.flag.store(false, Ordering::Release);
    }
}

impl<T: NodeTypes> Membership<T> {
    /// Does the work of [`Node::change_members`](crate::Node::change_members). Before a promotion,
    /// the caller must have compared the members' digests.
    pub(crate) async fn change(
        &self,
        change: MemberChange,
        dry_run: bool,
        deadline: InstantOf<T>,
    ) -> Result<MemberPlan, MemberError> {
        // A new leader has no responses or match indexes yet, so give the members time to respond.
        let contact_deadline = deadline.min(ConfigOf::<T>::now() + self.reachable_within());
        let (plan, facts, at) = loop {
            let (facts, at) = self.wait_for_committed_membership(deadline).await?;
            match facts.plan(change) {
                Ok(plan) => break (plan, facts, at),
                Err(error)
                    if error.may_be_transient_after_election()
                        && ConfigOf::<T>::now() < contact_deadline =>
                {
                    ConfigOf::<T>::sleep(limits::RAFT_POLL_INTERVAL).await;
                }
                Err(error) => return Err(error),
            }
        };
        if plan.is_done || dry_run {
            return Ok(plan);
        }
        if !plan.after.voters.contains(&self.replica.id()) {
            return Err(self.transfer_to_remaining_voter(&plan, deadline).await);
        }
        if let Some(learner) =
            change.promotes().filter(|node_id| !plan.before.voters.contains(node_id))
        {
            self.pledge_learner(learner).await?;
        }
        self.propose_members(
            self.begin_change()?,
            raft_changes(change, &plan, &facts),
            at,
            deadline,
        )
        .await?;
        Ok(plan)
    }

    fn term_as_leader(&self) -> Result<u64, MemberError> {
        let not_leader = || MemberError::NotLeader { leader: self.replica.other_leader() };
        self.replica.cluster.my_term().ok_or_else(not_leader)
    }

    fn begin_change(&self) -> Result<ChangeGuard, MemberError> {
        let term = self.term_as_leader()?;
        let flag = &self.is_changing;
        if flag.swap(true, Ordering::AcqRel) {
            let message = "another request is changing the members or the feature level; retry \
                           when it has finished";
            return Err(MemberError::InProgress(message.to_owned()));
        }
        Ok(ChangeGuard { flag: flag.clone(), term })
    }

    /// Begins a change, and waits until the entries of earlier leaders are applied. The applied
    /// membership and feature level are then current. They stay current as long as the guard is
    /// held and its term lasts.
    pub(super) async fn begin_change_when_current(
        &self,
        deadline: InstantOf<T>,
    ) -> Result<ChangeGuard, MemberError> {
        let changing = self.begin_change()?;
        self.catch_up(deadline).await?;
        Ok(changing)
    }

    /// A member that responded within this time counts as reachable.
    fn reachable_within(&self) -> Duration {
        limits::MEMBER_CONTACT_TIMEOUT.max(2 * self.replica.settings.election_timeout_max)
    }

    /// Finishes each committed joint configuration that an earlier leader has left. This is always
    /// safe: the final configuration needs only one of the two quorums that the joint one needs.
    pub(crate) async fn finish_joint_configurations(self: Arc<Self>) {
        while self.replica.is_running() {
            ConfigOf::<T>::sleep(self.replica.settings.heartbeat).await;

            // While its proposals are held, a leader must not extend its history.
            if self.health.hears_a_majority()
                && !self.replica.holds_proposals()
                && let Err(error) = self.finish_joint_configuration().await
            {
                tracing::debug!(event = "membership_unfinished", %error, "the membership change is not finished yet: retrying");
            }
        }
    }

    async fn finish_joint_configuration(&self) -> Result<(), MemberError> {
        let metrics = self.replica.raft.metrics();
        let committed = metrics.borrow_watched().committed_membership_config.clone();
        let latest = *metrics.borrow_watched().membership_config.log_id();
        let [_, voters] = &committed.membership().get_joint_config()[..] else { return Ok(()) };
        if *committed.log_id() != latest {
            return Ok(());
        }

        let changing = self.begin_change()?;
        let deadline = ConfigOf::<T>::now() + limits::CALL_DEADLINE_DEFAULT;
        if voters.contains(&self.replica.id()) {
            // openraft leaves a joint configuration with any change, even an empty one.
            let nothing = ChangeMembers::AddVoterIds([].into());
            return self.propose_members(changing, nothing, latest, deadline).await;
        }

        // The change removes this node, so a remaining voter must finish it.
        let to = self
            .leadership
            .pick_transfer_target(&self.health.status(), |it| voters.contains(&it.node_id));
        let Some(to) = to else { return Ok(()) };
        let leader = self.leadership.transfer_to(to, changing.term, deadline).await.ok();
        Err(MemberError::NotLeader { leader })
    }

    /// Waits until no change is in progress, and returns the membership with its log id.
    pub(super) async fn wait_for_committed_membership(
        &self,
        deadline: InstantOf<T>,
    ) -> Result<(MembershipView, Option<LogId>), MemberError> {
        loop {
            if let Some(settled) = self.committed_membership()? {
                return Ok(settled);
            }
            if ConfigOf::<T>::now() >= deadline {
                return Err(MemberError::InProgress(
                    "the previous change is not finished yet".to_owned(),
                ));
            }
            ConfigOf::<T>::sleep(limits::RAFT_POLL_INTERVAL).await;
        }
    }

    fn committed_membership(&self) -> Result<Option<(MembershipView, Option<LogId>)>, MemberError> {
        let me = self.replica.id();
        let heard_within = self.reachable_within();
        let next_node_id = self.replica.ledger.meta().next_node_id();
        let metrics = self.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        if let Err(fatal) = &metrics.running_state {
            return Err(MemberError::Stopped(fatal.to_string()));
        }
        if metrics.state != ServerState::Leader {
            let leader = metrics.current_leader.filter(|leader| *leader != me);
            return Err(MemberError::NotLeader { leader });
        }
        let at = *metrics.membership_config.log_id();
        let membership = metrics.membership_config.membership();
        let is_joint = membership.get_joint_config().len() > 1;
        // A leader may change the members only once it has committed an entry of its own term.
        let is_new =
            metrics.local_committed.is_none_or(|id| id.leader_id.term < metrics.current_term);
        if is_joint || is_new || metrics.committed_membership_config.log_id() != &at {
            return Ok(None);
        }
        let members = membership.nodes().map(|(node_id, _)| *node_id).collect();
        let nodes = membership.nodes().map(|(node_id, _)| *node_id);
        let heard = nodes.filter(|node_id| self.health.hears(&metrics, *node_id, heard_within));
        let next = metrics.last_log_index.map_or(0, |last| last + 1);
        let matched = metrics.replication.iter().flatten();
        let lag = matched.map(|(node_id, matched)| {
            (*node_id, next.saturating_sub(matched.as_ref().map_or(0, |matched| matched.index + 1)))
        });
        let purged = metrics.purged.as_ref().map(|purged| purged.index);
        let behind_purge = metrics.replication.iter().flatten().filter(|(node_id, matched)| {
            **node_id != me && matched.as_ref().map(|matched| matched.index) < purged
        });
        let facts = MembershipView {
            voters: membership.voter_ids().collect(),
            members,
            reachable: heard.chain([me]).collect(),
            diverged: self.health.divergence.diverged(),
            ledgers_disagree: self.health.divergence.is_undecided(),
            need_snapshot: behind_purge.map(|(node_id, _)| *node_id).collect(),
            lag: lag.collect(),
            next_node_id,
        };
        Ok(Some((facts, at)))
    }

    async fn transfer_to_remaining_voter(
        &self,
        plan: &MemberPlan,
        deadline: InstantOf<T>,
    ) -> MemberError {
        let me = self.replica.id();
        let status = self.health.status();
        let stays = |node_id: u64| {
            plan.after.heard.contains(&node_id) && plan.before.voters.contains(&node_id)
        };
        let candidates =
            status.members.iter().filter(|member| member.node_id != me && stays(member.node_id));
        let Some(to) = candidates
            .max_by_key(|member| {
                (Reverse(self.leadership.handicap(member.node_id)), member.matched)
            })
            .map(|member| member.node_id)
        else {
            return MemberError::QuorumAtRisk(format!(
                "{} leaves no current voter that could take over leadership: {}",
                plan.change, plan.after
            ));
        };
        let within = deadline.saturating_duration_since(ConfigOf::<T>::now());
        match self
            .leadership
            .transfer_leader(
                Some(to),
                within.min(self.replica.settings.scaled(limits::TRANSFER_ATTEMPT_TIMEOUT)),
            )
            .await
        {
            Ok(leader) => MemberError::NotLeader { leader: Some(leader) },
            Err(crate::api::TransferError::Stopped(reason)) => MemberError::Stopped(reason),
            // The membership is unchanged, but the leader may have changed.
            Err(_) => MemberError::NotLeader { leader: None },
        }
    }

    /// Proposes the change in its own task, so that it leaves the joint configuration even if the
    /// caller stops waiting.
    pub(super) async fn propose_members(
        &self,
        changing: ChangeGuard,
        changes: Changes,
        at: Option<LogId>,
        deadline: InstantOf<T>,
    ) -> Result<(), MemberError> {
        let raft = self.replica.raft.clone();
        tracing::info!(event = "membership_changes", changes = %changes, "membership change started");
        let change = async move {
            let only_if = [
                Precondition::LastMembershipLogId { last_membership_log_id: at },
                Precondition::CommittedLeaderId {
                    committed_leader_id: CommittedLeaderId::new(changing.term),
                },
            ];
            // `false`: a removed voter is not retained as a learner.
            let changed = raft.change_membership_if(changes, false, only_if).await;
            drop(changing);
            changed.map(drop).map_err(|error| member_error_from_raft(&error))
        };
        Self::run_to_completion(change, deadline).await
    }

    /// Runs `work` in its own task, which goes on after `deadline`, or if the caller stops waiting.
    pub(super) async fn run_to_completion(
        work: impl Future<Output = Result<(), MemberError>> + Send + 'static,
        deadline: InstantOf<T>,
    ) -> Result<(), MemberError> {
        let (done, is_done) = oneshot::channel();
        drop(ConfigOf::<T>::spawn(async move { drop(done.send(work.await)) }));
        match ConfigOf::<T>::timeout_at(deadline, is_done).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(MemberError::Stopped("consensus has stopped".to_owned())),
            Err(_) => Err(MemberError::Deadline),
        }
    }

    /// Proposes a cluster command and waits until it is applied on this node.
    pub(crate) async fn propose_cluster_command(
        &self,
        command: ClusterCommand,
        deadline: InstantOf<T>,
    ) -> Result<(), MemberError> {
        let written = self.write_cluster_command(self.term_as_leader()?, command);
        ConfigOf::<T>::timeout_at(deadline, written).await.unwrap_or(Err(MemberError::Deadline))
    }

    /// Proposes a cluster command only if this node is still the leader of `term`. Waits until the
    /// command is applied here, or that leadership ends.
    pub(super) async fn write_cluster_command(
        &self,
        term: u64,
        command: ClusterCommand,
    ) -> Result<(), MemberError> {
        let batch = Batch::proposed(CommandBatch::of_cluster(self.replica.time.now(), command));
        let (responder, outcome) = OneshotResponder::new_pair();
        let write = self
            .replica
            .raft
            .write(batch)
            .responder(responder)
            .with_leader(CommittedLeaderId::new(term));
        write.await.map_err(|fatal| MemberError::Stopped(fatal.to_string()))?;
        let lost = self.replica.cluster.clone().wait_until_lost(self.replica.id(), term);
        match ConfigOf::<T>::select2(outcome, lost).await {
            Select2::First(Ok(Ok(_))) => Ok(()),
            Select2::First(Ok(Err(ClientWriteError::ForwardToLeader(_)))) => {
                Err(MemberError::NotLeader { leader: None })
            }
            Select2::First(Ok(Err(_))) | Select2::Second(()) => Err(MemberError::LeaderChanged),
            Select2::First(Err(_)) => Err(MemberError::Stopped("consensus has stopped".to_owned())),
        }
    }

    /// Waits until every entry that was acknowledged before this call is applied here.
    pub(crate) async fn catch_up(&self, deadline: InstantOf<T>) -> Result<(), MemberError> {
        self.replica.reads.catch_up(deadline).await.map_err(|error| match error {
            ReadError::Stopped(reason) => MemberError::Stopped(reason),
            ReadError::Retry { reason: RetryReason::NotInTime, .. } => MemberError::Deadline,
            ReadError::Retry { leader, .. } => MemberError::NotLeader { leader },
        })
    }
}

/// Translates a plan into openraft's changes.
fn raft_changes(change: MemberChange, plan: &MemberPlan, facts: &MembershipView) -> Changes {
    let promoted = change.promotes().filter(|node_id| !plan.before.voters.contains(node_id));
    let promote = promoted.map(|node_id| ChangeMembers::AddVoterIds([node_id].into()));
    let removed = change.removes().filter(|node_id| facts.members.contains(node_id));
    let remove = removed.map(|node_id| match plan.before.voters.contains(&node_id) {
        true => ChangeMembers::RemoveVoters([node_id].into()),
        false => ChangeMembers::RemoveNodes([node_id].into()),
    });
    ChangeMembers::Batch(promote.into_iter().chain(remove).collect())
}

fn member_error_from_raft<RT: AsyncRuntime>(
    error: &RaftError<TypeConfig<RT>, ClientWriteError<TypeConfig<RT>>>,
) -> MemberError {
    match error {
        RaftError::Fatal(fatal) => MemberError::Stopped(fatal.to_string()),
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(progress),
        )) => MemberError::InProgress(progress.to_string()),
        // Another change won the race, or this node lost leadership between the two steps.
        RaftError::APIError(_) => MemberError::LeaderChanged,
    }
}
