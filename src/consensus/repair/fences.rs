//! Steps by which absent members are given up: the operator's request, the fence and the removal.
//!
//! The request fences the absent members on one node. Every node that has a fence sends it to its
//! peers until a leader has removed the fenced member. A restart therefore cannot leave the work
//! half done.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use openraft::type_config::TypeConfigExt;
use stampede_storage::{LogStore as _, StorageError};

use super::Repairer;
use super::give_up::{GiveUpError, GiveUpPlan, check};
use super::survey::Survey;
use crate::limits;
use crate::membership::plan::{MemberChange, MemberError};
use crate::proto::{InspectRequest, InspectResponse};
use crate::types::{ConfigOf, Member, NodeTypes};

impl<T: NodeTypes> Repairer<T> {
    /// Gives up `members` for good. It needs no leader, and is idempotent. With `dry_run`, it only
    /// checks the request.
    ///
    /// # Errors
    /// See [`GiveUpError`].
    pub async fn give_up(
        &self,
        members: &BTreeSet<u64>,
        dry_run: bool,
    ) -> Result<GiveUpPlan, GiveUpError> {
        let gate = &self.replica.gate;
        gate.started().await;
        let mut was_begun = members.is_subset(&gate.given_up());
        if !was_begun {
            let checked = self.check_give_up(members).await;
            // Another node may have sent this node the same fences during the check.
            was_begun = members.is_subset(&gate.given_up());
            if !was_begun {
                checked?;
            }
        }
        // The check inspects the peers, and a peer may have reported a fork.
        if gate.fork().is_some() {
            return Err(GiveUpError::Halted);
        }
        if !dry_run {
            members.iter().for_each(|node_id| gate.give_up(*node_id));
            self.save_given_up().await.map_err(|error| GiveUpError::Storage(error.to_string()))?;
        }
        let voters: BTreeSet<u64> = self.voter_sets().into_iter().flatten().collect();
        let leaving = members | &gate.given_up();
        Ok(GiveUpPlan {
            remaining_voters: &voters - &leaving,
            was_begun,
            is_removed: was_begun
                && members.iter().all(|node_id| self.replica.was_removed(*node_id)),
        })
    }

    async fn check_give_up(&self, members: &BTreeSet<u64>) -> Result<(), GiveUpError> {
        let me = self.replica.id();
        let mut states = BTreeMap::new();
        let mut silent = BTreeSet::new();
        let mut fenced = self.given_up_members();
        for (node_id, response) in self.call_others(InspectRequest::default()).await {
            // A member that responds cannot be given up, even if it reports no state. Such a member
            // is about to restart, and will be back.
            if response.is_some() && members.contains(&node_id) {
                return Err(GiveUpError::Responds(node_id));
            }
            let Some(InspectResponse { state: Some(state), given_up: Some(theirs), .. }) = response
            else {
                silent.insert(node_id);
                continue;
            };
            states.insert(node_id, state);
            fenced.extend(theirs.node_ids);
        }
        // An earlier request may have reached only some nodes. Fences are permanent, so both
        // requests together must leave a majority.
        fenced.retain(|node_id| self.other_members().contains_key(node_id));
        states.insert(me, self.node_state());
        let voter_sets = self.voter_sets();
        let given_up = members | &fenced;
        let survey = Survey { me, states: &states, voter_sets: &voter_sets, given_up: &given_up };
        if let Some(unknown) = members.difference(&silent).find(|node_id| **node_id != me) {
            // The unknown member may have joined after this node's last entry. So redirect the
            // operator to a voter with a more up-to-date log, if there is one.
            let better = survey.best_voter().filter(|best| *best != me);
            return Err(better.map_or(GiveUpError::Unknown(*unknown), GiveUpError::AskOther));
        }
        let has_branches = self.has_branches(&survey).await;
        let has_branches = has_branches.map_err(|error| GiveUpError::Storage(error.to_string()))?;
        check(&survey, &silent, has_branches)
    }

    pub(super) async fn call_others(
        &self,
        request: InspectRequest,
    ) -> Vec<(u64, Option<InspectResponse>)> {
        let call = |(node_id, member): (u64, Member)| async move {
            let response = self.inspect(node_id, &member, request);
            let in_time = ConfigOf::<T>::timeout(limits::GIVE_UP_CALL_TIMEOUT, response).await;
            (node_id, in_time.ok().flatten())
        };
        join_all(self.other_members().into_iter().map(call)).await
    }

    /// Returns the nodes that an operator has given up, and that no leader has removed yet.
    pub(super) fn given_up_members(&self) -> BTreeSet<u64> {
        let mut given_up = self.replica.gate.given_up();
        given_up.retain(|node_id| self.other_members().contains_key(node_id));
        given_up
    }

    /// Makes the gate's fences durable. A survey relies on them only from then on.
    pub(super) async fn save_given_up(&self) -> Result<(), StorageError> {
        let store = self.replica.log.store();
        let given_up = self.replica.gate.given_up();
        if given_up.iter().all(|node_id| store.integrity().given_up.contains(node_id)) {
            return Ok(());
        }
        // Wait until Raft has handled the messages that passed the gate before the fence. An error
        // means that Raft has stopped, and handles no more messages.
        let _handled = self.replica.raft.with_raft_state(|_| ()).await;
        store
            .update_integrity(move |record| {
                record.given_up.extend(given_up);
                record.given_up.sort_unstable();
                record.given_up.dedup();
            })
            .await
    }

    /// Sends the fences to all peers. On the leader, it also removes the fenced members. Runs until
    /// the node stops.
    pub(crate) async fn finish_giving_up(self: Arc<Self>) {
        let mut logged: BTreeMap<u64, MemberError> = BTreeMap::new();
        while self.replica.is_running() {
            for member in self.given_up_members() {
                let request = InspectRequest { give_up: Some(member), ..InspectRequest::default() };
                self.call_others(request).await;
                // Only the leader can remove a member. While its proposals are held, it must not
                // extend its history.
                if !self.health.hears_a_majority() || self.replica.holds_proposals() {
                    continue;
                }
                let removal = MemberChange::Remove { node_id: member };
                let deadline = ConfigOf::<T>::now() + limits::CALL_DEADLINE_DEFAULT;
                let removed = self.membership.change(removal, false, deadline);
                let Err(error) = removed.await else { continue };
                if logged.get(&member) != Some(&error) {
                    tracing::warn!(
                        event = "member_not_removed",
                        member,
                        %error,
                        "failed to remove a member that was given up: retrying"
                    );
                    logged.insert(member, error);
                }
            }
            ConfigOf::<T>::sleep(self.replica.settings.scaled(limits::INSPECT_INTERVAL)).await;
        }
    }
}
