//! Background task that makes the gate's state durable: progress records, evidence of faults and
//! the end of a repair.

use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use stampede_storage::codec::corrupt;
use stampede_storage::proto::{
    AppliedMembership, Fork, Integrity, MemberMark, Repair, RepairCause,
};
use stampede_storage::{LedgerStore as _, LogStore as _, StorageError};

use super::Repairer;
use crate::limits;
use crate::replica::gate::Phase;
use crate::types::{ConfigOf, NodeTypes};

struct Saved {
    membership_index: Option<u64>,
    fork: Option<Fork>,
}

impl<T: NodeTypes> Repairer<T> {
    /// Runs until the node stops.
    pub(crate) async fn record_progress(self: Arc<Self>) {
        let mut saved = Saved {
            membership_index: self.replica.log.store().integrity().membership.map(|it| it.index()),
            fork: None,
        };
        while self.replica.is_running() {
            if let Err(error) = self.save_progress(&mut saved).await {
                self.replica.stop_for(error);
                return;
            }
            ConfigOf::<T>::sleep(limits::REPAIR_POLL_INTERVAL).await;
        }
    }

    async fn save_progress(&self, saved: &mut Saved) -> Result<(), StorageError> {
        let gate = &self.replica.gate;
        let store = self.replica.log.store();
        self.update_member_records();
        self.save_given_up().await?;
        self.save_findings().await?;
        let membership = self.replica.ledger.meta().membership;
        if membership.as_ref().map(AppliedMembership::index) > saved.membership_index {
            saved.membership_index = membership.as_ref().map(AppliedMembership::index);
            store.update_integrity(|record| record.membership = membership).await?;
        }
        if let Some(fork) = gate.fork() {
            let is_new = saved.fork.replace(fork).is_none();
            return if is_new { self.halt_for(fork).await } else { Ok(()) };
        }
        // A distrusted start is always repaired, but a proven loss only if the settings allow it.
        if let Some(detail) = gate.old_copy().filter(|_| !store.repair_policy().automatic) {
            gate.demand_repair(RepairCause::OldCopy, detail);
        }
        if let Some((cause, detail)) = gate.demanded_repair() {
            let repair = Repair::new(cause, detail.clone(), self.replica.time.local_ms());
            store.update_integrity(|record| record.begin(repair)).await?;
            return Err(if cause == RepairCause::OldCopy {
                StorageError::Unusable(detail)
            } else {
                corrupt("ledger", detail)
            });
        }
        let Phase::CatchingUp(minimum) = gate.phase() else { return Ok(()) };
        let (_, last) = self.replica.log.committed_and_last();
        if last >= Some(minimum) { self.finish_repair(minimum.index).await } else { Ok(()) }
    }

    /// Stores what this node knows of differing ledgers, so that a restart does not forget it.
    async fn save_findings(&self) -> Result<(), StorageError> {
        let store = self.replica.log.store();
        let found = self.health.divergence.to_stored();
        let stored = store.integrity().findings.unwrap_or_default();
        // `sound_at` grows with every round, so it is stored only along with another change.
        if found.diverged == stored.diverged && found.undecided_at == stored.undecided_at {
            return Ok(());
        }
        store.update_integrity(|record| record.findings = Some(found)).await
    }

    /// On the leader, notes how many committed entries each member has acknowledged.
    fn update_member_records(&self) {
        let gate = &self.replica.gate;
        let metrics = self.replica.raft.metrics();
        let metrics = metrics.borrow_watched();
        for (node_id, matched) in metrics.replication.iter().flatten() {
            let entries = (*matched).min(metrics.local_committed).map_or(0, |at| at.index + 1);
            gate.merge_member_record(&MemberMark { node_id: *node_id, entries, start: 0 });
        }
        // Drop the records of removed members. An id above all known ids may belong to a new member
        // that this node has not heard of yet, so its record stays.
        let newest_id = metrics.membership_config.nodes().map(|(node_id, _)| *node_id).max();
        gate.retain_member_records(|node_id| {
            Some(node_id) > newest_id || metrics.membership_config.get_node(&node_id).is_some()
        });
        self.replica.log.store().save_progress_records(gate.member_records());
    }

    /// Ends the repair of a node whose log has reached `minimum_index`, that of its minimum vote.
    async fn finish_repair(&self, minimum_index: u64) -> Result<(), StorageError> {
        let gate = &self.replica.gate;
        let Some(repair) = &gate.repair else { return Ok(()) };
        self.replica.log.flush().await?;
        // Do not list a repair whose only cause is a distrusted start. If the data directory
        // turned out to be an old copy, list the repair with that cause instead.
        let old_copy = gate
            .old_copy()
            .map(|detail| Repair::new(RepairCause::OldCopy, detail, repair.started_at_ms));
        let repair = old_copy.unwrap_or_else(|| repair.clone());
        let listed = (repair.cause() != RepairCause::Restart).then(|| repair.clone());
        let now_ms = self.replica.time.local_ms();
        let known_start = gate.member_record(gate.run.node_id).map_or(0, |own| own.start);
        if repair.cause().discards_stores() {
            self.health.divergence.record_rebuild(gate.run.node_id, minimum_index);
        }
        let findings = self.health.divergence.to_stored();
        let finish = move |record: &mut Integrity| {
            record.is_start_distrusted = false;
            record.findings = Some(findings);
            record.forget_earlier_starts(known_start);
            listed.into_iter().for_each(|repair| record.finish(repair, now_ms));
        };
        self.replica.log.store().update_integrity(finish).await?;
        gate.finish_repair();
        self.replica.allow_elections();
        tracing::info!(
            event = "repair_finished",
            cause = repair.cause().name(),
            "this node has caught up, and votes again"
        );
        Ok(())
    }
}
