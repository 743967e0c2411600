//! Background task that makes the gate's state durable: progress records, evidence of faults and
//! the end of a repair.

use std::sync::atomic::Ordering;

use openraft::AsyncRuntime;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use stampede_storage::codec::corrupt;
use stampede_storage::proto::{
    AppliedMembership, Fork, HaltCause, Integrity, MemberMark, Repair, RepairCause,
};
use stampede_storage::{LedgerStore, LogStore, StorageError};

use crate::limits;
use crate::node::Node;
use crate::peer_link::{PeerLink, Peers};
use crate::replica::gate::Phase;
use crate::replica::restored;
use crate::types::TypeConfig;

/// Runs until the node stops.
pub(crate) async fn record_progress<RT, L, S, P>(node: Node<RT, L, S, P>)
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    let mut saved = Saved {
        membership_index: node.inner.log.store().integrity().membership.map(|it| it.index()),
        fork: None,
    };
    while !node.inner.stopped.load(Ordering::Acquire) {
        if let Err(error) = node.save_progress(&mut saved).await {
            node.stop_for(error);
            return;
        }
        TypeConfig::<RT>::sleep(limits::REPAIR_POLL_INTERVAL).await;
    }
}

struct Saved {
    membership_index: Option<u64>,
    fork: Option<Fork>,
}

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    async fn save_progress(&self, saved: &mut Saved) -> Result<(), StorageError> {
        let gate = &self.inner.gate;
        let store = self.inner.log.store();
        self.update_member_records();
        self.save_given_up().await?;
        self.save_findings().await?;
        let membership = self.inner.ledger.meta().membership;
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
            let repair = Repair::new(cause, detail.clone(), self.inner.time.local_ms());
            store.update_integrity(|record| record.begin(repair)).await?;
            return Err(if cause == RepairCause::OldCopy {
                StorageError::Unusable(detail)
            } else {
                corrupt("ledger", detail)
            });
        }
        let Phase::CatchingUp(minimum) = gate.phase() else { return Ok(()) };
        let (_, last) = self.inner.log.committed_and_last();
        if last >= Some(minimum) { self.finish_repair(minimum.index).await } else { Ok(()) }
    }

    /// Stores what this node knows of differing ledgers, so that a restart does not forget it.
    async fn save_findings(&self) -> Result<(), StorageError> {
        let store = self.inner.log.store();
        let found = self.inner.divergence.to_stored();
        let stored = store.integrity().findings.unwrap_or_default();
        // `sound_at` grows with every round, so it is stored only along with another change.
        if found.diverged == stored.diverged && found.undecided_at == stored.undecided_at {
            return Ok(());
        }
        store.update_integrity(|record| record.findings = Some(found)).await
    }

    /// On the leader, notes how many committed entries each member has acknowledged.
    fn update_member_records(&self) {
        let gate = &self.inner.gate;
        let metrics = self.inner.raft.metrics();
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
        self.inner.log.store().save_progress_records(gate.member_records());
    }

    async fn halt_for(&self, fork: Fork) -> Result<(), StorageError> {
        self.inner.raft.runtime_config().elect(false);
        self.inner.divergence.forget();
        self.inner.proposer.abort_waiters();
        self.inner.reads.abort_waiters();
        // Save the fork before logging it, because an operator who sees the log line may stop the
        // node at once.
        self.inner.log.store().update_integrity(move |record| record.fork = Some(fork)).await?;
        if fork.cause() != HaltCause::Nodes {
            let found_by = fork.node_id;
            let cause = fork.cause().name();
            tracing::error!(
                event = "cluster_halted",
                found_by,
                cause,
                "the backup target knows another history, so the cluster stops: see `stampede \
                 status`"
            );
            return Ok(());
        }
        tracing::error!(
            event = "history_forked",
            found_by = fork.node_id,
            other = fork.other_node_id,
            log_index = fork.log_index,
            "two nodes have committed different entries, so the cluster stops: keep every data \
             directory, and run `stampede recover compare`"
        );
        Ok(())
    }

    /// Ends the repair of a node whose log has reached `minimum_index`, that of its minimum vote.
    async fn finish_repair(&self, minimum_index: u64) -> Result<(), StorageError> {
        let gate = &self.inner.gate;
        let Some(repair) = &gate.repair else { return Ok(()) };
        self.inner.log.flush().await?;
        // Do not list a repair whose only cause is a distrusted start. If the data directory
        // turned out to be an old copy, list the repair with that cause instead.
        let old_copy = gate
            .old_copy()
            .map(|detail| Repair::new(RepairCause::OldCopy, detail, repair.started_at_ms));
        let repair = old_copy.unwrap_or_else(|| repair.clone());
        let listed = (repair.cause() != RepairCause::Restart).then(|| repair.clone());
        let now_ms = self.inner.time.local_ms();
        let known_start = gate.member_record(gate.run.node_id).map_or(0, |own| own.start);
        if repair.cause().discards_stores() {
            self.inner.divergence.record_rebuild(gate.run.node_id, minimum_index);
        }
        let findings = self.inner.divergence.to_stored();
        let finish = move |record: &mut Integrity| {
            record.is_start_distrusted = false;
            record.findings = Some(findings);
            record.forget_earlier_starts(known_start);
            listed.into_iter().for_each(|repair| record.finish(repair, now_ms));
        };
        self.inner.log.store().update_integrity(finish).await?;
        gate.finish_repair();
        self.allow_elections();
        tracing::info!(
            event = "repair_finished",
            cause = repair.cause().name(),
            "this node has caught up, and votes again"
        );
        Ok(())
    }

    /// Whether this node may start an election. It must not while it replays its log, because as
    /// the leader it could not respond to clients.
    pub(crate) fn may_campaign(&self) -> bool {
        let awaits_init = self.inner.log.vote().as_ref().is_some_and(restored::awaits_init);
        self.inner.gate.check_lead().is_ok() && !awaits_init && !self.inner.replay.is_running()
    }

    /// Turns elections on if this node may campaign.
    pub(crate) fn allow_elections(&self) {
        if self.may_campaign() {
            self.inner.raft.runtime_config().elect(true);
        }
    }
}
