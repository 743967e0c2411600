//! Rebuilds: a node discards a corrupt or diverged ledger, and its log with it.
//!
//! A rebuild may destroy intact copies of entries, so the node first stops and asks the leader. The
//! leader commits a blank entry without that node. This commit proves that a quorum has synced
//! everything that the node ever acknowledged. The leader permits one rebuild at a time.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::Instant as _;
use openraft::type_config::TypeConfigExt;
use stampede_base::planted::DiskBug;
use stampede_storage::proto::RepairCause;
use stampede_storage::{LogPosition, LogStore as _};

use super::Repairer;
use super::inspect::Inspected;
use crate::limits;
use crate::peer_link::PeerLink;
use crate::proto::{InspectRequest, RepairPhase};
use crate::types::{ConfigOf, NodeTypes};

/// Asks the members once whether the stopped node `node_id`, whose commit position is `committed`,
/// may discard its stores.
pub async fn may_discard(
    node_id: u64,
    committed: Option<LogPosition>,
    members: &[impl PeerLink],
    within: Duration,
) -> bool {
    let request =
        InspectRequest { node_id, asks_to_discard: true, committed, ..InspectRequest::default() };
    let responses = join_all(members.iter().map(|member| member.inspect(request, within))).await;
    responses.into_iter().flatten().any(|response| response.may_discard)
}

impl<T: NodeTypes> Repairer<T> {
    /// Decides whether the stopped member `node_id` may discard its stores. Only a leader whose
    /// ledger may be copied agrees.
    pub(super) async fn permit_rebuild(
        &self,
        node_id: u64,
        committed: Option<LogPosition>,
    ) -> bool {
        let can_supply = || {
            self.health.hears_a_majority()
                && self.health.divergence.may_copy_ledger(self.replica.id())
        };
        if !can_supply() {
            return false;
        }
        let permit_before = *self.rebuild_permit.lock();
        let others = self.inspect_all().await;
        let is_starting = |other: &u64| {
            *other != node_id
                && self.other_members().contains_key(other)
                && !others.contains_key(other)
        };
        let is_busy = others.values().any(|other| other.state.is_rebuilding)
            || permit_before.is_some_and(|(other, since)| {
                is_starting(&other) && since.elapsed() < limits::REBUILD_START_MAX
            });
        {
            let mut permit = self.rebuild_permit.lock();
            if (is_busy || *permit != permit_before) && !DiskBug::RepairTogether.is_active() {
                return false;
            }
            *permit = Some((node_id, ConfigOf::<T>::now()));
        }
        let Some(barrier) = self.commit_barrier().await else { return false };
        if let Some(committed) = committed {
            // Check for a fork first. After a fork, the member's stores may hold the only copy of
            // the true history.
            let is_contradicted = match self.history_point(None, committed.index).await {
                Some(ours) => ours.term != committed.term,
                None if committed.index > barrier.index => true,
                None => return false,
            };
            if is_contradicted && self.record_fork(node_id, committed.index).is_err() {
                return false;
            }
        }
        can_supply()
    }

    /// Restarts this node for a rebuild if its ledger has diverged. A majority of the voters must
    /// have correct ledgers and the same entries as this node. Until the restart, this node still
    /// votes and replicates.
    pub(super) fn rebuild_if_diverged(&self, others: &BTreeMap<u64, Inspected>) {
        let me = self.replica.id();
        let diverged = self.health.divergence.diverged();
        let Some(log_index) = self.health.divergence.diverged_at(me) else { return };
        let is_sound = |node_id: &&u64| {
            !diverged.contains(node_id)
                && others.get(node_id).is_some_and(|it| it.same_entries_through >= Some(log_index))
        };
        let has_majority = self
            .voter_sets()
            .iter()
            .all(|voters| 2 * voters.iter().filter(is_sound).count() > voters.len());
        let is_next = diverged.first() == Some(&me)
            && others.values().all(|other| other.state.phase() == RepairPhase::None);
        let is_allowed =
            self.replica.log.store().repair_policy().automatic && self.replica.level().sells();
        let follows = self.health.hears_leader() && self.replica.cluster.my_term().is_none();
        if is_allowed && follows && has_majority && (is_next || DiskBug::RepairTogether.is_active())
        {
            let detail = format!("the ledger differs from the majority's at log index {log_index}");
            self.replica.gate.demand_repair(RepairCause::Divergence, detail);
        }
    }
}
