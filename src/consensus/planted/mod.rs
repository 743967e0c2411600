//! Planted bugs of the consensus layer; see [`stampede_base::planted`].

mod early_reply;
mod local_refund;
mod unfenced_block;

use openraft::async_runtime::watch::WatchReceiver as _;
use stampede_base::planted::{Bug, DiskBug};
use stampede_domain::{Command, LedgerTime, Reply};
use stampede_storage::{LedgerStore, LogPosition, LogStore};

pub(crate) use self::local_refund::{local_refunds, override_replies};
use self::unfenced_block::Blocks;
use crate::raft::log_store::RaftLog;
use crate::read_index::ReadIndexer;
use crate::types::{NodeTypes, wire};

/// The state that bugs 1 and 8 need on the leader.
pub(crate) struct ProposalBugs<S> {
    ledger: Option<S>,
    blocks: Option<Blocks>,
}

impl<S: LedgerStore> ProposalBugs<S> {
    pub(crate) fn new(ledger: &S) -> Self {
        Self {
            ledger: Bug::RespondBeforeCommit.is_active().then(|| ledger.clone()),
            blocks: Bug::UnfencedSerialBlock.is_active().then(Blocks::default),
        }
    }

    /// Bug 1: returns the replies to send before the commit.
    pub(crate) fn early_replies(
        &self,
        commands: &[Command],
        timestamp: impl FnOnce() -> LedgerTime,
    ) -> Option<Vec<Reply>> {
        if !Bug::RespondBeforeCommit.is_active() {
            return None;
        }
        early_reply::before_commit(self.ledger.as_ref()?, timestamp(), commands)
    }

    /// Bug 8: replaces the issued serials with those of a local block.
    pub(crate) fn renumber(&self, term: u64, replies: Vec<Reply>) -> Vec<Reply> {
        match &self.blocks {
            Some(blocks) if Bug::UnfencedSerialBlock.is_active() => blocks.allocate(term, replies),
            _ => replies,
        }
    }
}

/// Bug 7: a node that believes that it leads takes its applied index as the read index.
pub(crate) fn unconfirmed_index<T: NodeTypes>(reads: &ReadIndexer<T>) -> Option<u64> {
    if !Bug::DeposedLeaderReads.is_active() || reads.cluster().my_term().is_none() {
        return None;
    }
    let applied = reads.applied_end.borrow_watched().saturating_sub(1);
    Some(applied)
}

/// Bug 25: the leader commits no barrier, and uses [`last_commit`] in its place.
pub(crate) fn skips_barrier() -> bool {
    DiskBug::GrantWithoutCommit.is_active()
}

pub(crate) fn last_commit<L: LogStore>(log: &RaftLog<L>) -> Option<LogPosition> {
    log.committed_and_last().0.as_ref().map(wire::position)
}
