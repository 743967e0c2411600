//! Replica divergence detection (G8 in `docs/concepts/guarantees.md`).
//!
//! Each member periodically asks all others for their state digest at its own applied index. The
//! digest of a majority of the voters is taken as correct, so at most a minority can differ.
//!
//! A node with a different digest takes itself out of service: it rejects reads and commands, and
//! steps down if it is the leader. It still replicates the log and votes, which need no ledger, so
//! the cluster keeps its quorum. From feature level 2, the node then rebuilds itself (`rebuild`).
//!
//! A node may be unable to collect a majority's digests itself. So its peers also tell it what they
//! have found, and give it no vote.
//!
//! If no majority agrees, the correct ledger is unknown. No node then serves, until a majority
//! agrees or an operator chooses a ledger. The leader sends no snapshot and promotes no node,
//! because a copy would make its ledger count twice in the comparison.
//!
//! This check misses a corrupt record until a command modifies that record (see `storage::digest`).
//! `check invariants`, in contrast, reads every record. The findings are stored, so a restart
//! keeps them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use openraft::type_config::TypeConfigExt;
use stampede_storage::{LedgerStore as _, StateDigest};

use super::Repairer;
use crate::limits;
use crate::membership::plan::MemberError;
use crate::peer_link::PeerLink as _;
use crate::proto::{DigestRequest, InspectRequest};
use crate::types::{ConfigOf, Member, Membership, NodeTypes};

impl<T: NodeTypes> Repairer<T> {
    /// Runs until the node stops.
    pub(crate) async fn watch_digests(self: Arc<Self>) {
        while self.replica.is_running() {
            let next_round = ConfigOf::<T>::now() + limits::DIGEST_INTERVAL;
            self.compare_digests().await;
            ConfigOf::<T>::sleep_until(next_round).await;
        }
    }

    /// Runs one round: compares all members' digests at this node's applied index.
    pub(crate) async fn compare_digests(&self) {
        let me = self.replica.id();
        let own = self.replica.ledger.meta();
        let Some(log_index) = own.applied.map(|applied| applied.index) else { return };
        let membership = self.replica.cluster.membership().membership().clone();
        let leads = self.replica.cluster.my_term().is_some();
        let held = self.digests_at(log_index, own.digest, &membership).await;
        // Digests also differ after a fork, and then the minority may be right. So compare the
        // histories before any node is taken as diverged.
        let others = if held.values().all(|digest| *digest == own.digest) {
            BTreeMap::new()
        } else {
            self.inspect_all().await
        };
        if self.replica.gate.fork().is_some() {
            return;
        }
        self.health.divergence.record_round(me, log_index, &membership, &held, leads);
        self.rebuild_if_diverged(&others);
        self.health.abort_requests_if_diverged();
    }

    /// On the leader: takes the ledger of `node_id` as the right one, if no majority agrees.
    /// Returns the members whose ledger differs from it, or `None` if there was nothing to decide.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn choose_ledger(
        &self,
        node_id: u64,
        dry_run: bool,
    ) -> Result<Option<BTreeSet<u64>>, MemberError> {
        if self.replica.leader_term().is_none() {
            return Err(MemberError::NotLeader { leader: self.replica.other_leader() });
        }
        let membership = self.replica.cluster.membership().membership().clone();
        if !membership.voter_ids().any(|voter| voter == node_id) {
            return Err(MemberError::Unknown(node_id));
        }

        let was_undecided = self.health.divergence.is_undecided();
        let own = self.replica.ledger.meta();
        let log_index = own.applied.map_or(0, |applied| applied.index);
        let held = self.digests_at(log_index, own.digest, &membership).await;
        let right = held.get(&node_id).ok_or(MemberError::Silent(node_id))?;
        let differing = held.iter().filter(|(_, digest)| *digest != right);
        let differing = differing.map(|(node_id, _)| *node_id).collect();

        if !dry_run {
            // Tell the peers even if this node has decided, because one may have missed the choice.
            let choice = InspectRequest { chosen_ledger: Some(node_id), ..Default::default() };
            self.call_others(choice).await;
            self.health.divergence.choose(node_id);
            self.compare_digests().await;
            if self.health.divergence.is_undecided() {
                return Err(MemberError::Deadline);
            }
        }
        Ok(was_undecided.then_some(differing))
    }

    /// Returns the members' digests at `log_index`, where this node has `own`. A member that lags
    /// or is down is left out.
    async fn digests_at(
        &self,
        log_index: u64,
        own: StateDigest,
        membership: &Membership,
    ) -> BTreeMap<u64, StateDigest> {
        let me = self.replica.id();
        let within = self.replica.settings.scaled(limits::DIGEST_TIMEOUT);
        let ask = |(node_id, member): (&u64, &Member)| {
            let node_id = *node_id;
            let link = self.replica.links.get(node_id, member);
            async move {
                let request = DigestRequest { log_index, fitness: None };
                let response = link.digest(request, within).await.ok()?;
                let digest = <[u8; 32]>::try_from(response.digest.as_ref()).ok()?;
                Some((node_id, StateDigest::from_bytes(digest)))
            }
        };

        let digests =
            join_all(membership.nodes().filter(|(node_id, _)| **node_id != me).map(ask)).await;
        digests.into_iter().flatten().chain([(me, own)]).collect()
    }
}
