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
use openraft::type_config::alias::InstantOf;
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{AsyncRuntime, ChangeMembers, Instant, Precondition, ServerState};
use stampede_domain::FeatureLevel;
use stampede_storage::cluster::{ClusterCommand, ClusterRefusal, JoinerId, Token, TokenId};
use stampede_storage::proto::MemberNode;
use stampede_storage::{CommandBatch, LedgerStore, LogStore};
use tokio::sync::oneshot;

use crate::api::{ReadError, RetryReason};
use crate::limits;
use crate::membership::plan::{MemberChange, MemberError, MemberPlan, MembershipView};
use crate::node::Node;
use crate::peer_link::{PeerLink, Peers};
use crate::repair::digests;
use crate::types::{Batch, LogId, Member, TypeConfig};

type Changes = ChangeMembers<u64, Member>;

/// Guard that keeps other changes of the members or the feature level from starting on this node.
pub(crate) struct ChangeGuard {
    flag: Arc<AtomicBool>,
    /// The term in which the change began. The change may be proposed only in this term.
    pub(crate) term: u64,
}

impl Drop for ChangeGuard {
    fn drop(&mut self) {
        self.flag.store(false, Ordering::Release);
    }
}

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// On the leader: makes the change, unless it has already been made. With `dry_run`, only
    /// returns the plan. A change that has started completes even if the caller stops waiting.
    ///
    /// # Errors
    /// See [`MemberError`]. A leader that the change would remove first transfers leadership and
    /// returns [`MemberError::NotLeader`]; repeat the request on the new leader.
    pub async fn change_members(
        &self,
        change: MemberChange,
        dry_run: bool,
        within: Duration,
    ) -> Result<MemberPlan, MemberError> {
        let deadline = TypeConfig::<RT>::now() + within;
        if change.promotes().is_some() && !self.inner.divergence.has_compared() {
            digests::compare_digests(self).await;
        }
        // A new leader has no responses or match indexes yet, so give the members time to respond.
        let contact_deadline = deadline.min(TypeConfig::<RT>::now() + self.reachable_within());
        let (plan, facts, at) = loop {
            let (facts, at) = self.wait_for_committed_membership(deadline).await?;
            match facts.plan(change) {
                Ok(plan) => break (plan, facts, at),
                Err(error)
                    if error.may_be_transient_after_election()
                        && TypeConfig::<RT>::now() < contact_deadline =>
                {
                    TypeConfig::<RT>::sleep(limits::RAFT_POLL_INTERVAL).await;
                }
                Err(error) => return Err(error),
            }
        };
        if plan.is_done || dry_run {
            return Ok(plan);
        }
        if !plan.after.voters.contains(&self.inner.settings.node_id) {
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

    /// On the leader: issues a join token, whose secret admits one node. Idempotent.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn issue_token(
        &self,
        token: TokenId,
        secret: [u8; 32],
        valid_for_ms: u64,
        within: Duration,
    ) -> Result<Token, MemberError> {
        let deadline = TypeConfig::<RT>::now() + within;
        self.propose_cluster_command(
            ClusterCommand::IssueToken { token, secret, valid_for_ms },
            deadline,
        )
        .await?;
        match self.inner.ledger.meta().cluster.tokens.get(&token) {
            Some(issued) if issued.secret == secret => Ok(*issued),
            Some(_) => Err(ClusterRefusal::TokenUsed.into()),
            None => Err(ClusterRefusal::TokensFull.into()),
        }
    }

    /// On the leader: adds the node that presents the token as a learner, and returns the id that
    /// the log assigned to it. A repeated request from the same node returns the same id.
    /// `supported` is the highest feature level that the node supports.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn admit(
        &self,
        token: TokenId,
        secret: &[u8],
        joiner: JoinerId,
        addresses: MemberNode,
        supported: FeatureLevel,
        within: Duration,
    ) -> Result<u64, MemberError> {
        let deadline = TypeConfig::<RT>::now() + within;
        // Apply everything that earlier leaders acknowledged before reading the tokens.
        self.inner
            .reads
            .catch_up(deadline)
            .await
            .map_err(|error| self.member_error_from_read(&error))?;
        let known = self.inner.ledger.meta().cluster.tokens.get(&token).copied();
        // blake3 compares in constant time. An unknown token and a wrong secret get the same error,
        // so that the caller learns nothing about either.
        let is_genuine =
            |token: &Token| blake3::Hash::from_bytes(token.secret) == blake3::hash(secret);
        known.filter(is_genuine).ok_or(ClusterRefusal::TokenUnknown)?;
        let check_level = || match self.level() {
            level if level > supported => {
                Err(MemberError::outdated("the joining node", supported, level))
            }
            _ => Ok(()),
        };
        // Check before an id is assigned, so that the token stays usable.
        check_level()?;
        let (facts, _) = self.wait_for_committed_membership(deadline).await?;
        let learners = facts.members.len() - facts.voters.len();
        if learners >= limits::LEARNERS_MAX && known.is_some_and(|token| token.admitted.is_none()) {
            let message = format!(
                "there are {learners} learners and the limit is {}: promote or remove one",
                limits::LEARNERS_MAX
            );
            return Err(MemberError::Full(message));
        }
        if known.is_some_and(|token| token.admitted.is_none()) {
            self.propose_cluster_command(ClusterCommand::AdmitNode { token, joiner }, deadline)
                .await?;
        }
        let (facts, at) = self.wait_for_committed_membership(deadline).await?;
        // Removing a node revokes its token, so read the token only once this membership is
        // applied.
        self.wait_until_applied(at, deadline).await?;
        let node_id =
            match self.inner.ledger.meta().cluster.tokens.get(&token).map(|token| token.admitted) {
                Some(Some(admitted)) if admitted.joiner == joiner => admitted.node_id,
                Some(Some(_)) => return Err(ClusterRefusal::TokenUsed.into()),
                Some(None) => return Err(ClusterRefusal::TokenExpired.into()),
                None => return Err(ClusterRefusal::TokenUnknown.into()),
            };
        if facts.members.contains(&node_id) {
            let is_at = |member: &crate::api::MemberStatus| {
                member.peer_address == addresses.peer_address
                    && member.client_address == addresses.client_address
            };
            // A repeated request must have the member's addresses. Otherwise a copy of the joiner's
            // data directory would get the same id at another address.
            let is_the_same = self
                .status()
                .members
                .iter()
                .any(|member| member.node_id == node_id && is_at(member));
            return if is_the_same { Ok(node_id) } else { Err(ClusterRefusal::TokenUsed.into()) };
        }
        let MemberNode { peer_address, client_address, .. } = addresses;
        let member = Member { peer_address, client_address };
        let changing = self.begin_change_when_current(deadline).await?;
        // Check again, because the level may have risen since the first check. It cannot rise any
        // more while the guard is held.
        check_level()?;
        self.propose_members(
            changing,
            ChangeMembers::AddNodes([(node_id, member)].into()),
            at,
            deadline,
        )
        .await?;
        Ok(node_id)
    }

    /// Whether the node with this id was removed, according to the applied log.
    #[must_use]
    pub fn was_removed(&self, node_id: u64) -> bool {
        let meta = self.inner.ledger.meta();
        meta.cluster.was_removed(node_id, meta.membership.as_ref())
    }

    fn term_as_leader(&self) -> Result<u64, MemberError> {
        let leadership = self.leadership();
        let other_leader = || leadership.leader().filter(|leader| !leadership.is_me(*leader));
        leadership.my_term().ok_or_else(|| MemberError::NotLeader { leader: other_leader() })
    }

    fn begin_change(&self) -> Result<ChangeGuard, MemberError> {
        let term = self.term_as_leader()?;
        let flag = &self.inner.changing_members;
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
    pub(crate) async fn begin_change_when_current(
        &self,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<ChangeGuard, MemberError> {
        let changing = self.begin_change()?;
        self.inner
            .reads
            .catch_up(deadline)
            .await
            .map_err(|error| self.member_error_from_read(&error))?;
        Ok(changing)
    }

    async fn wait_until_applied(
        &self,
        at: Option<LogId>,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<(), MemberError> {
        let is_applied = || {
            self.inner.ledger.meta().applied.map(|applied| applied.index) >= at.map(|at| at.index)
        };
        while !is_applied() {
            if TypeConfig::<RT>::now() >= deadline {
                return Err(MemberError::Deadline);
            }
            TypeConfig::<RT>::sleep(limits::RAFT_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// A member that responded within this time counts as reachable.
    fn reachable_within(&self) -> Duration {
        limits::MEMBER_CONTACT_TIMEOUT.max(2 * self.inner.settings.election_timeout_max)
    }

    /// Finishes each committed joint configuration that an earlier leader has left. This is always
    /// safe: the final configuration needs only one of the two quorums that the joint one needs.
    pub(crate) async fn finish_joint_configurations(self) {
        while self.is_running() {
            TypeConfig::<RT>::sleep(self.inner.settings.heartbeat).await;

            // While its proposals are held, a leader must not extend its history.
            if self.hears_a_majority()
                && !self.holds_proposals()
                && let Err(error) = self.finish_joint_configuration().await
            {
                tracing::debug!(event = "membership_unfinished", %error, "the membership change is not finished yet: retrying");
            }
        }
    }

    async fn finish_joint_configuration(&self) -> Result<(), MemberError> {
        let metrics = self.inner.raft.metrics();
        let committed = metrics.borrow_watched().committed_membership_config.clone();
        let latest = *metrics.borrow_watched().membership_config.log_id();
        let [_, voters] = &committed.membership().get_joint_config()[..] else { return Ok(()) };
        if *committed.log_id() != latest {
            return Ok(());
        }

        let changing = self.begin_change()?;
        let deadline = TypeConfig::<RT>::now() + limits::CALL_DEADLINE_DEFAULT;
        if voters.contains(&self.inner.settings.node_id) {
            // openraft leaves a joint configuration with any change, even an empty one.
            let nothing = ChangeMembers::AddVoterIds([].into());
            return self.propose_members(changing, nothing, latest, deadline).await;
        }

        // The change removes this node, so a remaining voter must finish it.
        let to = self.pick_transfer_target(&self.status(), |it| voters.contains(&it.node_id));
        let Some(to) = to else { return Ok(()) };
        let leader = self.transfer_to(to, changing.term, deadline).await.ok();
        Err(MemberError::NotLeader { leader })
    }

    /// Waits until no change is in progress, and returns the membership with its log id.
    pub(crate) async fn wait_for_committed_membership(
        &self,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<(MembershipView, Option<LogId>), MemberError> {
        loop {
            if let Some(settled) = self.committed_membership()? {
                return Ok(settled);
            }
            if TypeConfig::<RT>::now() >= deadline {
                return Err(MemberError::InProgress(
                    "the previous change is not finished yet".to_owned(),
                ));
            }
            TypeConfig::<RT>::sleep(limits::RAFT_POLL_INTERVAL).await;
        }
    }

    fn committed_membership(&self) -> Result<Option<(MembershipView, Option<LogId>)>, MemberError> {
        let me = self.inner.settings.node_id;
        let heard_within = self.reachable_within();
        let next_node_id = {
            let meta = self.inner.ledger.meta();
            meta.cluster.next_node_id(meta.membership.as_ref())
        };
        let metrics = self.inner.raft.metrics();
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
        let heard = nodes.filter(|node_id| self.hears(&metrics, *node_id, heard_within));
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
            diverged: self.inner.divergence.diverged(),
            ledgers_disagree: self.inner.divergence.is_undecided(),
            need_snapshot: behind_purge.map(|(node_id, _)| *node_id).collect(),
            lag: lag.collect(),
            next_node_id,
        };
        Ok(Some((facts, at)))
    }

    async fn transfer_to_remaining_voter(
        &self,
        plan: &MemberPlan,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> MemberError {
        let me = self.inner.settings.node_id;
        let status = self.status();
        let stays = |node_id: u64| {
            plan.after.heard.contains(&node_id) && plan.before.voters.contains(&node_id)
        };
        let candidates =
            status.members.iter().filter(|member| member.node_id != me && stays(member.node_id));
        let Some(to) = candidates
            .max_by_key(|member| (Reverse(self.handicap(member.node_id)), member.matched))
            .map(|member| member.node_id)
        else {
            return MemberError::QuorumAtRisk(format!(
                "{} leaves no current voter that could take over leadership: {}",
                plan.change, plan.after
            ));
        };
        let within = deadline.saturating_duration_since(TypeConfig::<RT>::now());
        match self
            .transfer_leader(
                Some(to),
                within.min(self.inner.settings.scaled(limits::TRANSFER_ATTEMPT_TIMEOUT)),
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
    pub(crate) async fn propose_members(
        &self,
        changing: ChangeGuard,
        changes: Changes,
        at: Option<LogId>,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<(), MemberError> {
        let raft = self.inner.raft.clone();
        let (done, is_done) = oneshot::channel();
        tracing::info!(event = "membership_changes", changes = %changes, "membership change started");
        drop(TypeConfig::<RT>::spawn(async move {
            let only_if = [
                Precondition::LastMembershipLogId { last_membership_log_id: at },
                Precondition::CommittedLeaderId {
                    committed_leader_id: CommittedLeaderId::new(changing.term),
                },
            ];
            // `false`: a removed voter is not retained as a learner.
            let changed = raft.change_membership_if(changes, false, only_if).await;
            drop(changing);
            let _ =
                done.send(changed.map(drop).map_err(|error| member_error_from_raft::<RT>(&error)));
        }));
        match TypeConfig::<RT>::timeout_at(deadline, is_done).await {
            Ok(Ok(changed)) => changed,
            Ok(Err(_)) => Err(MemberError::Stopped("consensus has stopped".to_owned())),
            Err(_) => Err(MemberError::Deadline),
        }
    }

    /// Proposes a cluster command and waits until it is applied on this node.
    pub(crate) async fn propose_cluster_command(
        &self,
        command: ClusterCommand,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<(), MemberError> {
        let written = self.write_cluster_command(self.term_as_leader()?, command);
        TypeConfig::<RT>::timeout_at(deadline, written).await.unwrap_or(Err(MemberError::Deadline))
    }

    /// Proposes a cluster command only if this node is still the leader of `term`. Waits until the
    /// command is applied here, or that leadership ends.
    pub(crate) async fn write_cluster_command(
        &self,
        term: u64,
        command: ClusterCommand,
    ) -> Result<(), MemberError> {
        let batch = Batch::proposed(CommandBatch::of_cluster(self.inner.time.now(), command));
        let (responder, outcome) = OneshotResponder::new_pair();
        let write = self
            .inner
            .raft
            .write(batch)
            .responder(responder)
            .with_leader(CommittedLeaderId::new(term));
        write.await.map_err(|fatal| MemberError::Stopped(fatal.to_string()))?;
        let lost = self.leadership().wait_until_lost(self.inner.settings.node_id, term);
        match TypeConfig::<RT>::select2(outcome, lost).await {
            Select2::First(Ok(Ok(_))) => Ok(()),
            Select2::First(Ok(Err(ClientWriteError::ForwardToLeader(_)))) => {
                Err(MemberError::NotLeader { leader: None })
            }
            Select2::First(Ok(Err(_))) | Select2::Second(()) => Err(MemberError::LeaderChanged),
            Select2::First(Err(_)) => Err(MemberError::Stopped("consensus has stopped".to_owned())),
        }
    }

    pub(crate) fn member_error_from_read(&self, error: &ReadError) -> MemberError {
        match error {
            ReadError::Stopped(reason) => MemberError::Stopped(reason.clone()),
            ReadError::Retry { reason: RetryReason::NotInTime, .. } => MemberError::Deadline,
            ReadError::Retry { leader, .. } => MemberError::NotLeader { leader: *leader },
        }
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
