//! Feature levels: the gate on commands, and the protocol that raises the cluster's level.
//!
//! A node that lacks a level cannot even decode the entry that raises it, and a majority of such
//! nodes would stall the log behind that entry. So the leader takes three steps:
//!
//! 1. **Survey.** It asks every voter and learner what it supports. A refusal changes nothing.
//! 2. **Pledge.** Every member durably marks its data directory, which older programs then refuse.
//!    A member that was rolled back after the survey fails this step, and nothing is proposed.
//! 3. **Propose** the entry, in the term of the survey. No member can be added in between, because
//!    the steps exclude membership changes.
//!
//! A node that joins later pledges before it stores that entry, or a snapshot that contains it. So
//! even after a crash, no data directory holds data of a level that it has not pledged.

use std::time::Duration;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use stampede_domain::{Command, FeatureLevel};
use stampede_storage::proto::MemberNode;
use stampede_storage::{ClusterCommand, LedgerStore, LogStore};
use tokio::sync::oneshot;

use super::changes::ChangeGuard;
use crate::api::{PeerError, ReadError, RetryReason, SubmitError};
use crate::limits;
use crate::membership::level_survey::{LevelSurvey, MemberLevels, NodeLevels};
use crate::membership::plan::MemberError;
use crate::node::Node;
use crate::peer_link::{PeerLink, Peers};
use crate::proto::{LevelRequest, LevelResponse};
use crate::types::{Member, TypeConfig};

/// Returns the lowest level at which these commands may be proposed.
pub(crate) fn level_of(commands: &[Command]) -> FeatureLevel {
    commands.iter().map(Command::level).fold(FeatureLevel::SELLING, Ord::max)
}

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// The feature level in force after the entries that this node has applied.
    #[must_use]
    pub fn level(&self) -> FeatureLevel {
        self.inner.ledger.meta().cluster.level
    }

    /// Checks that the cluster has reached `needed`. Levels never fall, so success holds for
    /// everything that is proposed afterwards.
    ///
    /// # Errors
    /// [`SubmitError::LevelTooLow`]. The error is a retry instead if the cluster does not sell, or
    /// if this node cannot learn the current level.
    pub async fn require_level(
        &self,
        needed: FeatureLevel,
        within: Duration,
    ) -> Result<(), SubmitError> {
        if self.level() >= needed {
            return Ok(());
        }
        if let Some((leader, reason)) = self.refusal() {
            return Err(SubmitError::Retry { leader, reason });
        }

        // The level may have risen in an entry that this node has not applied yet. Catch up, and
        // check again.
        self.inner.reads.catch_up(TypeConfig::<RT>::now() + within).await.map_err(|error| {
            match error {
                ReadError::Retry { leader, reason } => SubmitError::Retry { leader, reason },
                ReadError::Stopped(reason) => SubmitError::Stopped(reason),
            }
        })?;

        let level = self.level();
        if !level.sells() {
            return Err(SubmitError::Retry { leader: None, reason: RetryReason::NotFinalized });
        }
        Ok(level.require(needed)?)
    }

    pub(crate) async fn require_level_of(
        &self,
        commands: &[Command],
        within: Duration,
    ) -> Result<(), SubmitError> {
        self.require_level(level_of(commands), within).await
    }

    /// Asks every member for its levels. There are no members before the first entry is applied.
    pub async fn survey_levels(&self) -> LevelSurvey {
        self.ask_members(FeatureLevel::BASE, limits::LEVEL_SURVEY_TIMEOUT).await
    }

    /// On the leader: raises the level to the highest that any member supports. Returns the level
    /// before and after. Once members pledge, it continues even if the caller stops waiting.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn finalize_upgrade(
        &self,
        within: Duration,
    ) -> Result<(FeatureLevel, FeatureLevel), MemberError> {
        let deadline = TypeConfig::<RT>::now() + within;
        if self.leadership().my_term().is_none() {
            // A leader of the previous release does not know the new level. Report the outdated
            // members here, instead of redirecting the caller to that leader.
            let survey = self.survey_levels().await;
            survey.check_responding(survey.highest_supported())?;
        }
        self.raise_level(LevelSurvey::highest_supported, deadline).await
    }

    /// After [`Self::initialize`]: waits to become the leader, and raises the level to the highest
    /// that all members support.
    ///
    /// # Errors
    /// The error of the last attempt, once `within` has passed, another node has become the leader,
    /// or this node has stopped.
    pub async fn raise_initial_level(&self, within: Duration) -> Result<(), MemberError> {
        if self.level() > FeatureLevel::BASE {
            // A restored cluster keeps the level of its history until an operator finalizes.
            return Ok(());
        }
        let deadline = TypeConfig::<RT>::now() + within;
        loop {
            match self.raise_level(LevelSurvey::lowest_supported, deadline).await {
                Ok(_) => return Ok(()),
                Err(
                    error @ (MemberError::NotLeader { leader: Some(_) } | MemberError::Stopped(_)),
                ) => return Err(error),
                Err(error) if TypeConfig::<RT>::now() >= deadline => return Err(error),
                Err(_) => TypeConfig::<RT>::sleep(limits::RAFT_POLL_INTERVAL).await,
            }
        }
    }

    async fn raise_level(
        &self,
        target_of: fn(&LevelSurvey) -> FeatureLevel,
        deadline: InstantOf<TypeConfig<RT>>,
    ) -> Result<(FeatureLevel, FeatureLevel), MemberError> {
        let changing = self.begin_change_when_current(deadline).await?;
        let survey = self.survey_levels().await;
        let before = survey.level();
        let target = target_of(&survey);
        if target <= before {
            return Ok((before, before));
        }
        survey.check(target)?;
        let node = self.clone();
        let (done, is_done) = oneshot::channel();
        drop(TypeConfig::<RT>::spawn(async move {
            drop(done.send(node.pledge_and_propose(target, changing).await))
        }));
        match TypeConfig::<RT>::timeout_at(deadline, is_done).await {
            Ok(Ok(raised)) => raised.map(|()| (before, target)),
            Ok(Err(_)) => Err(MemberError::Stopped("consensus has stopped".to_owned())),
            Err(_) => Err(MemberError::Deadline),
        }
    }

    /// Holds `changing` until the entry is applied or the term ends, so that a joining node is
    /// never checked against a level that is about to rise.
    async fn pledge_and_propose(
        &self,
        level: FeatureLevel,
        changing: ChangeGuard,
    ) -> Result<(), MemberError> {
        if let Some(nodes) =
            self.ask_members(level, limits::LEVEL_PLEDGE_TIMEOUT).await.not_pledged(level)
        {
            return Err(MemberError::FinalizeIncomplete(format!(
                "{nodes} did not confirm feature level {level}"
            )));
        }
        self.write_cluster_command(changing.term, ClusterCommand::RaiseLevel { level })
            .await
            .map_err(|error| match error {
                MemberError::NotLeader { .. } => {
                    MemberError::FinalizeIncomplete("the leader changed".to_owned())
                }
                error => error,
            })?;
        tracing::info!(
            event = "level_raised",
            feature_level = level.0,
            "the cluster's feature level was raised"
        );
        Ok(())
    }

    /// Makes a learner pledge the cluster's level before it becomes a voter. The learner may have
    /// been rolled back to an older program after it joined, and before it received any data of
    /// that level.
    pub(crate) async fn pledge_learner(&self, node_id: u64) -> Result<(), MemberError> {
        let level = self.level();
        if level == FeatureLevel::BASE {
            return Ok(());
        }
        let member = self.leadership().member(node_id).ok_or(MemberError::Unknown(node_id))?;
        match self.ask(node_id, &member, level, limits::LEVEL_PLEDGE_TIMEOUT).await {
            Some(levels) if levels.pledged >= level => Ok(()),
            Some(levels) => {
                Err(MemberError::outdated(&format!("node {node_id}"), levels.supported, level))
            }
            None => Err(MemberError::Silent(node_id)),
        }
    }

    /// Asks every member of the applied membership to pledge `pledge` and report its levels.
    async fn ask_members(&self, pledge: FeatureLevel, within: Duration) -> LevelSurvey {
        let membership = self
            .inner
            .ledger
            .meta()
            .membership
            .and_then(|applied| applied.membership)
            .unwrap_or_default();
        let voter_sets = &membership.voter_sets;
        let ask = |MemberNode { node_id, peer_address, client_address }| async move {
            let levels =
                self.ask(node_id, &Member { peer_address, client_address }, pledge, within).await;
            MemberLevels {
                node_id,
                voter: voter_sets.iter().any(|set| set.node_ids.contains(&node_id)),
                levels,
            }
        };
        LevelSurvey { members: join_all(membership.nodes.into_iter().map(ask)).await }
    }

    async fn ask(
        &self,
        node_id: u64,
        member: &Member,
        pledge: FeatureLevel,
        within: Duration,
    ) -> Option<NodeLevels> {
        let request = LevelRequest { pledge: pledge.0 };
        let response = if node_id == self.inner.settings.node_id {
            TypeConfig::<RT>::timeout(within, self.on_level(request)).await.ok()?.ok()
        } else {
            self.inner.links.get(node_id, member).level(request, within).await.ok()
        };
        response.map(NodeLevels::from)
    }

    /// Reports this node's levels, after pledging the requested one if it is supported.
    ///
    /// # Errors
    /// The pledge could not be saved, which stops the node.
    pub async fn on_level(&self, request: LevelRequest) -> Result<LevelResponse, PeerError> {
        let ledger = &self.inner.ledger;
        let pledge = FeatureLevel(request.pledge);
        let supported = ledger.supported_level();
        if pledge <= supported {
            self.pledge(pledge).await?;
        }
        Ok(LevelResponse {
            supported: supported.0,
            pledged: ledger.pledged_level().0,
            applied: self.level().0,
        })
    }

    /// Prepares this node to store data of `level`. It stops if it cannot, because it could never
    /// follow the log again.
    pub(crate) async fn pledge(&self, level: FeatureLevel) -> Result<(), PeerError> {
        if level <= self.inner.ledger.pledged_level() {
            return Ok(());
        }
        self.inner.ledger.pledge_level(level).await.map_err(|error| self.stop_for(error))?;
        tracing::info!(
            event = "level_pledged",
            feature_level = level.0,
            "older programs can no longer open the data directory"
        );
        Ok(())
    }
}
