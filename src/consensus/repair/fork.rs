//! Fork detection: checks what leaders and peers send against this node's committed entries.
//!
//! openraft assumes that every entry below its commit position matches the leader's. After a fork,
//! it would therefore acknowledge entries that it does not hold, and splice the two histories.

use stampede_storage::proto::{Fork, HaltCause};
use stampede_storage::{
    LedgerMeta, LedgerStore as _, LogPosition, LogStore as _, StorageError, Vote,
};

use super::Repairer;
use super::history::{self, Comparison};
use crate::api::PeerError;
use crate::proto::{HistoryPoint, InspectRequest};
use crate::types::{Member, NodeTypes, SnapshotOf, wire};

impl<T: NodeTypes> Repairer<T> {
    pub(super) fn record_fork(&self, other_node_id: u64, log_index: u64) -> Result<(), PeerError> {
        let node_id = self.replica.id();
        self.replica.gate.record_fork(Fork {
            node_id,
            other_node_id,
            log_index,
            cause: HaltCause::Nodes.into(),
        })
    }

    /// Halts the cluster because the backup target shows another history. The halt works like a
    /// fork.
    pub fn halt(&self, cause: HaltCause) {
        let node_id = self.replica.id();
        let log_index = self.replica.ledger.meta().applied.map_or(0, |at| at.index);
        let _closed = self.replica.gate.record_fork(Fork {
            node_id,
            other_node_id: 0,
            log_index,
            cause: cause.into(),
        });
    }

    pub fn is_halted(&self) -> bool {
        self.replica.gate.fork().is_some()
    }

    /// Checks that this node may follow `leader`, whose log has `positions`. `applied` is any
    /// position that this node has applied.
    pub(crate) fn check_leader(
        &self,
        leader: Vote,
        applied: Option<LogPosition>,
        mut positions: impl Iterator<Item = LogPosition>,
    ) -> Result<(), PeerError> {
        // Read the commit position before the terms. The terms are then at least as high as the
        // term in which that position was committed.
        let (committed_in_log, _) = self.replica.log.committed_and_last();
        let committed = committed_in_log.max(applied.as_ref().map(wire::log_id_of));
        let leader_term = self.replica.gate.check_follow(leader.node_id, leader.term)?;
        let own = self.replica.log.vote();
        let (Some(committed), Some(own)) = (committed.as_ref().map(wire::position), own) else {
            return Ok(());
        };
        let own = wire::vote_to_wire(&own);
        let is_second_leader = own.committed
            && leader.committed
            && own.term == leader.term
            && own.node_id != leader.node_id;
        // A deposed leader may hold entries that were replaced since, which is no fork. Raft
        // rejects such a leader anyway.
        let is_current = leader.term >= leader_term.max(own.term);
        if is_second_leader
            || is_current && positions.any(|position| history::contradicts(position, committed))
        {
            return self.record_fork(leader.node_id, committed.index);
        }
        Ok(())
    }

    /// Checks that this node may follow `leader`, and that its snapshot, which `meta` describes,
    /// continues this node's history.
    pub(crate) async fn check_snapshot(
        &self,
        leader: Vote,
        meta: &LedgerMeta,
        snapshot: &SnapshotOf<T>,
    ) -> Result<(), PeerError> {
        let applied = self.replica.ledger.meta().applied;
        self.check_leader(leader, applied, meta.applied.into_iter())?;
        let Some(index) = applied.map(|at| at.index).min(meta.applied.map(|at| at.index)) else {
            return Ok(());
        };
        if self.replica.ledger.audit_record(None, index).await.is_ok_and(|record| record.is_none())
        {
            // This store cannot read single audit records, so the histories cannot be compared.
            return Ok(());
        }
        let points = |at| async move {
            Some([
                self.history_point(None, at).await?,
                self.history_point(Some(snapshot), at).await?,
            ])
        };
        match history::compare(index, points).await {
            Some(Comparison::SameEntries(_)) => Ok(()),
            Some(Comparison::Forked(at)) => self.record_fork(leader.node_id, at),
            None => Err(PeerError::Refused(
                "the snapshot's history could not be compared with this node's".to_owned(),
            )),
        }
    }

    /// Compares this node's history with a peer's, up to the point `theirs`. Returns the index of
    /// that point if both have the same entries, and records a fork if the entries differ.
    pub(super) async fn compare_with_peer(
        &self,
        node_id: u64,
        member: &Member,
        theirs: HistoryPoint,
    ) -> Option<u64> {
        let theirs = &theirs;
        let points = |at| async move {
            let request = InspectRequest { history_index: Some(at), ..InspectRequest::default() };
            let theirs = if at == theirs.index {
                theirs.clone()
            } else {
                self.inspect(node_id, member, request).await?.history?
            };
            Some([self.history_point(None, at).await?, theirs])
        };
        match history::compare(theirs.index, points).await? {
            Comparison::SameEntries(through) => Some(through),
            Comparison::Forked(at) => self.record_fork(node_id, at).ok().and(None),
        }
    }

    /// Reads a point of the history in a received `snapshot`, or else in the ledger. Corruption of
    /// the ledger stops the node. An I/O error may be temporary, so it fails only this comparison.
    pub(super) async fn history_point(
        &self,
        snapshot: Option<&SnapshotOf<T>>,
        index: u64,
    ) -> Option<HistoryPoint> {
        let record = self.replica.ledger.audit_record(snapshot, index).await.transpose()?;
        match record.and_then(|record| history::point(index, record)) {
            Ok(point) => Some(point),
            Err(error @ StorageError::Corrupt { .. }) if snapshot.is_none() => {
                self.replica.stop_for(error);
                None
            }
            Err(_) => None,
        }
    }

    /// Stops this node's part in the cluster, and makes the halt durable.
    pub(super) async fn halt_for(&self, fork: Fork) -> Result<(), StorageError> {
        self.replica.raft.runtime_config().elect(false);
        self.health.divergence.forget();
        self.replica.abort_waiters();
        // Save the fork before logging it, because an operator who sees the log line may stop the
        // node at once.
        self.replica.log.store().update_integrity(move |record| record.fork = Some(fork)).await?;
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
}
