//! Address changes on the leader, through openraft's `SetNodes`.
//!
//! openraft warns that `SetNodes` can split a cluster if the new address leads to another node,
//! which then counts as two. Here every call names its recipient, and any other node refuses it.
//!
//! The remaining risk is two processes with one id: the member at its old address, and a copy of
//! its disk at the new address. So the member must be stopped first, and the other voters commit
//! the change. If the old process returns, only a candidate whose log lacks the change would ask
//! for its vote. Such a candidate cannot win.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::type_config::TypeConfigExt;
use stampede_input::endpoint;
use stampede_storage::LedgerStore as _;
use stampede_storage::proto::MemberNode;

use super::Membership;
use super::changes::ChangeGuard;
use super::plan::{MemberError, Quorum, with_addresses};
use crate::types::{ConfigOf, InstantOf, LogId, Member, NodeTypes};

/// An address change that is valid and not yet proposed.
struct AddressPlan {
    changing: ChangeGuard,
    at: Option<LogId>,
    /// The members whose addresses change.
    moved: BTreeMap<u64, Member>,
}

impl<T: NodeTypes> Membership<T> {
    /// On the leader: changes one member's addresses; an empty one stays as it is. Returns the
    /// member's addresses, and whether it already had them.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn set_address(
        &self,
        mut to: MemberNode,
        within: Duration,
    ) -> Result<(MemberNode, bool), MemberError> {
        let deadline = ConfigOf::<T>::now() + within;
        let node_id = to.node_id;
        if self.runs_at(node_id, &to.peer_address).await {
            to.peer_address.clear();
        }
        let plan = self.plan_addresses(&[to], deadline).await?;
        let old = self.replica.cluster.member(node_id).ok_or(MemberError::Unknown(node_id))?;
        let new = plan.moved.get(&node_id).unwrap_or(&old).clone();
        if new.peer_address != old.peer_address {
            self.check_may_move(node_id, &old).await?;
        }
        self.propose_addresses(plan, deadline).await?;
        let was_done = new == old;
        Ok((
            MemberNode {
                node_id,
                peer_address: new.peer_address,
                client_address: new.client_address,
            },
            was_done,
        ))
    }

    /// On the leader: commits the addresses that were set offline, at which the members already
    /// run. Idempotent.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn record_addresses(
        &self,
        nodes: &[MemberNode],
        within: Duration,
    ) -> Result<(), MemberError> {
        let deadline = ConfigOf::<T>::now() + within;
        self.propose_addresses(self.plan_addresses(nodes, deadline).await?, deadline).await
    }

    /// Whether the member is running, and `address` is another spelling of its peer address. The
    /// membership must then keep the spelling in the member's configuration, or the member would
    /// not start again.
    async fn runs_at(&self, node_id: u64, address: &str) -> bool {
        let is_respelt = |member: Member| {
            member.peer_address != address && endpoint::is_same(&member.peer_address, address)
        };
        self.replica.cluster.member(node_id).is_some_and(is_respelt)
            && self
                .survey_levels()
                .await
                .members
                .iter()
                .any(|asked| asked.node_id == node_id && asked.levels.is_some())
    }

    /// Checks that the other voters are a quorum, and that the member has stopped. It calls every
    /// member, because a node that died a moment ago still looks alive by its heartbeats.
    async fn check_may_move(&self, node_id: u64, member: &Member) -> Result<(), MemberError> {
        let members = self.survey_levels().await.members;
        let voters = members.iter().filter(|asked| asked.voter);
        let others =
            voters.clone().filter(|asked| asked.levels.is_some() && asked.node_id != node_id);
        let left = Quorum {
            voters: voters.map(|voter| voter.node_id).collect(),
            heard: others.map(|voter| voter.node_id).collect(),
        };
        if !left.holds() {
            return Err(MemberError::QuorumAtRisk(format!(
                "moving node {node_id} leaves {left} (`stampede member set-address --offline` \
                 needs no quorum)"
            )));
        }
        if members.iter().any(|asked| asked.node_id == node_id && asked.levels.is_some()) {
            return Err(MemberError::Running { node_id, address: member.peer_address.clone() });
        }
        Ok(())
    }

    async fn plan_addresses(
        &self,
        changes: &[MemberNode],
        deadline: InstantOf<T>,
    ) -> Result<AddressPlan, MemberError> {
        // Wait before taking the guard, which the completion of an earlier change needs.
        self.wait_for_committed_membership(deadline).await?;
        let changing = self.begin_change_when_current(deadline).await?;
        let (_, at) = self.wait_for_committed_membership(deadline).await?;
        let before = self.replica.ledger.meta().members().to_vec();
        let moved =
            with_addresses(&before, changes)?.into_iter().filter(|node| !before.contains(node));
        let entry = |MemberNode { node_id, peer_address, client_address }| {
            (node_id, Member { peer_address, client_address })
        };
        Ok(AddressPlan { changing, at, moved: moved.map(entry).collect() })
    }

    async fn propose_addresses(
        &self,
        plan: AddressPlan,
        deadline: InstantOf<T>,
    ) -> Result<(), MemberError> {
        if plan.moved.is_empty() {
            return Ok(());
        }
        self.propose_members(plan.changing, ChangeMembers::SetNodes(plan.moved), plan.at, deadline)
            .await
    }
}
