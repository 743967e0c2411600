//! Joining a cluster: a token admits one node as a learner.

use std::time::Duration;

use openraft::ChangeMembers;
use openraft::type_config::TypeConfigExt;
use stampede_domain::FeatureLevel;
use stampede_domain::cluster::{ClusterCommand, ClusterRefusal, JoinerId, Token, TokenId};
use stampede_storage::LedgerStore as _;
use stampede_storage::proto::MemberNode;

use super::Membership;
use super::plan::MemberError;
use crate::api::MemberStatus;
use crate::limits;
use crate::types::{ConfigOf, InstantOf, LogId, Member, NodeTypes};

impl<T: NodeTypes> Membership<T> {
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
        let deadline = ConfigOf::<T>::now() + within;
        self.propose_cluster_command(
            ClusterCommand::IssueToken { token, secret, valid_for_ms },
            deadline,
        )
        .await?;
        match self.replica.ledger.meta().cluster.tokens.get(&token) {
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
        let deadline = ConfigOf::<T>::now() + within;
        // Apply everything that earlier leaders acknowledged before reading the tokens.
        self.catch_up(deadline).await?;
        let known = self.replica.ledger.meta().cluster.tokens.get(&token).copied();
        // blake3 compares in constant time. An unknown token and a wrong secret get the same error,
        // so that the caller learns nothing about either.
        let is_genuine =
            |token: &Token| blake3::Hash::from_bytes(token.secret) == blake3::hash(secret);
        known.filter(is_genuine).ok_or(ClusterRefusal::TokenUnknown)?;
        let check_level = || match self.replica.level() {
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
            match self.replica.ledger.meta().cluster.tokens.get(&token).map(|token| token.admitted)
            {
                Some(Some(admitted)) if admitted.joiner == joiner => admitted.node_id,
                Some(Some(_)) => return Err(ClusterRefusal::TokenUsed.into()),
                Some(None) => return Err(ClusterRefusal::TokenExpired.into()),
                None => return Err(ClusterRefusal::TokenUnknown.into()),
            };
        if facts.members.contains(&node_id) {
            let is_at = |member: &MemberStatus| {
                member.peer_address == addresses.peer_address
                    && member.client_address == addresses.client_address
            };
            // A repeated request must have the member's addresses. Otherwise a copy of the joiner's
            // data directory would get the same id at another address.
            let is_the_same = self
                .health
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

    async fn wait_until_applied(
        &self,
        at: Option<LogId>,
        deadline: InstantOf<T>,
    ) -> Result<(), MemberError> {
        let is_applied = || {
            self.replica.ledger.meta().applied.map(|applied| applied.index) >= at.map(|at| at.index)
        };
        while !is_applied() {
            if ConfigOf::<T>::now() >= deadline {
                return Err(MemberError::Deadline);
            }
            ConfigOf::<T>::sleep(limits::RAFT_POLL_INTERVAL).await;
        }
        Ok(())
    }
}
