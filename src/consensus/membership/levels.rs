//! The protocol that raises the cluster's feature level.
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

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::type_config::TypeConfigExt;
use stampede_domain::FeatureLevel;
use stampede_domain::cluster::ClusterCommand;
use stampede_storage::LedgerStore as _;
use stampede_storage::proto::MemberNode;

use super::Membership;
use super::changes::ChangeGuard;
use super::level_survey::{LevelSurvey, MemberLevels, NodeLevels};
use super::plan::MemberError;
use crate::api::PeerError;
use crate::limits;
use crate::peer_link::PeerLink as _;
use crate::proto::{LevelRequest, LevelResponse};
use crate::types::{ConfigOf, InstantOf, Member, NodeTypes};

impl<T: NodeTypes> Membership<T> {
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
        self: &Arc<Self>,
        within: Duration,
    ) -> Result<(FeatureLevel, FeatureLevel), MemberError> {
        let deadline = ConfigOf::<T>::now() + within;
        if self.replica.cluster.my_term().is_none() {
            // A leader of the previous release does not know the new level. Report the outdated
            // members here, instead of redirecting the caller to that leader.
            let survey = self.survey_levels().await;
            survey.check_responding(survey.highest_supported())?;
        }
        self.raise_level(LevelSurvey::highest_supported, deadline).await
    }

    /// After `initialize`: waits to become the leader, and raises the level to the highest that all
    /// members support.
    ///
    /// # Errors
    /// The error of the last attempt, once `within` has passed, another node has become the leader,
    /// or this node has stopped.
    pub async fn raise_initial_level(
        self: &Arc<Self>,
        within: Duration,
    ) -> Result<(), MemberError> {
        if self.replica.level() > FeatureLevel::BASE {
            // A restored cluster keeps the level of its history until an operator finalizes.
            return Ok(());
        }
        let deadline = ConfigOf::<T>::now() + within;
        loop {
            match self.raise_level(LevelSurvey::lowest_supported, deadline).await {
                Ok(_) => return Ok(()),
                Err(
                    error @ (MemberError::NotLeader { leader: Some(_) } | MemberError::Stopped(_)),
                ) => return Err(error),
                Err(error) if ConfigOf::<T>::now() >= deadline => return Err(error),
                Err(_) => ConfigOf::<T>::sleep(limits::RAFT_POLL_INTERVAL).await,
            }
        }
    }

    async fn raise_level(
        self: &Arc<Self>,
        target_of: fn(&LevelSurvey) -> FeatureLevel,
        deadline: InstantOf<T>,
    ) -> Result<(FeatureLevel, FeatureLevel), MemberError> {
        let changing = self.begin_change_when_current(deadline).await?;
        let survey = self.survey_levels().await;
        let before = survey.level();
        let target = target_of(&survey);
        if target <= before {
            return Ok((before, before));
        }
        survey.check(target)?;
        let membership = self.clone();
        let raise = async move { membership.pledge_and_propose(target, changing).await };
        Self::run_to_completion(raise, deadline).await?;
        Ok((before, target))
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
    pub(super) async fn pledge_learner(&self, node_id: u64) -> Result<(), MemberError> {
        let level = self.replica.level();
        if level == FeatureLevel::BASE {
            return Ok(());
        }
        let member = self.replica.cluster.member(node_id).ok_or(MemberError::Unknown(node_id))?;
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
            .replica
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
        let response = if node_id == self.replica.id() {
            ConfigOf::<T>::timeout(within, self.on_level(request)).await.ok()?.ok()
        } else {
            self.replica.links.get(node_id, member).level(request, within).await.ok()
        };
        response.map(NodeLevels::from)
    }

    /// Reports this node's levels, after pledging the requested one if it is supported.
    ///
    /// # Errors
    /// The pledge could not be saved, which stops the node.
    pub async fn on_level(&self, request: LevelRequest) -> Result<LevelResponse, PeerError> {
        let ledger = &self.replica.ledger;
        let pledge = FeatureLevel(request.pledge);
        let supported = ledger.supported_level();
        if pledge <= supported {
            self.replica.pledge(pledge).await?;
        }
        Ok(LevelResponse {
            supported: supported.0,
            pledged: ledger.pledged_level().0,
            applied: self.replica.level().0,
        })
    }
}
