//! Faults that take synced data from a stopped node, and the operations layer's part in a repair.
//!
//! The evidence that the RocksDB log would find is recorded directly; `tests/cluster` has the real
//! files. Random runs inject a loss only within the promise: another voter keeps a copy.

use std::time::Duration;

use openraft::AsyncRuntime;
use openraft_rt_sim::SimRuntime;
use stampede_base::planted;
use stampede_consensus::Peers as _;
use stampede_consensus::node::repair::rebuild::may_discard;
use stampede_consensus::node::repair::testing::Repairs as _;
use stampede_domain::FeatureLevel;
use stampede_storage::proto::{Integrity, Repair, RepairCause};
use stampede_storage::{LedgerStore as _, LogStore as _};

use super::{Durable, SimLog, Stored};
use crate::cluster::Cluster;
use crate::ledger::LedgerCopy;
use crate::net::SimPeers;
use crate::world::{sleep, trace};

/// The planted bug that ignores a lost tail. The real one is in the RocksDB log.
const IGNORE_LOST_TAIL: u8 = 19;
const SUPERVISE_EVERY: Duration = Duration::from_millis(20);
const PERMIT_TIMEOUT: Duration = Duration::from_millis(500);

/// A copy of a whole data directory, as a volume snapshot takes it.
#[derive(Clone)]
pub struct DiskCopy(Stored, LedgerCopy);

/// The evidence that a lost tail leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evidence {
    /// The mark is ahead of the log.
    Mark,
    /// The mark lagged, and only the bad tail is seen.
    BadTail,
}

pub(super) fn begin_repair(record: &mut Integrity, mut repair: Repair) {
    repair.number = record.repairs.last().map_or(1, |last| last.number + 1);
    if let Some(earlier) =
        record.repairs.last_mut().filter(|earlier| earlier.finished_at_ms.is_none())
    {
        earlier.finished_at_ms = Some(0);
        repair.term = repair.term.max(earlier.term);
        repair.synced = [repair.synced, earlier.synced]
            .into_iter()
            .flatten()
            .max_by_key(|at| (at.term, at.index));
        repair.must_set_aside |= earlier.must_set_aside;
    }
    record.repairs.push(repair);
}

pub(super) fn repair_for(cause: RepairCause) -> Repair {
    Repair {
        cause: cause.into(),
        must_set_aside: cause == RepairCause::Corruption,
        ..Repair::default()
    }
}

impl Durable {
    fn term(&self) -> u64 {
        self.vote.map_or(0, |vote| vote.term)
    }

    fn rank(&self) -> Option<(u64, u64)> {
        self.last().map(|at| (at.term, at.index))
    }
}

impl SimLog {
    /// The number of writes so far. [`Cluster::lose_tail`] takes one of these.
    pub fn writes(&self) -> usize {
        self.lock().stored.journal.len()
    }

    pub fn is_repaired(&self) -> bool {
        self.integrity().repairs.iter().all(|repair| repair.finished_at_ms.is_some())
    }

    pub fn must_set_aside(&self) -> bool {
        self.integrity().repairs.last().is_some_and(|repair| repair.must_set_aside)
    }
}

impl Cluster {
    /// Whether another lasting voter has all that this node has, so that it may lose anything.
    pub fn has_witness(&self, node_id: u64) -> bool {
        let state = |node_id| {
            let log = self.log(node_id);
            let durable = &log.lock().stored.durable;
            (durable.rank(), durable.term())
        };
        let (rank, term) = state(node_id);
        let lasts = |other: &u64| *other != node_id && Some(*other) != self.swarm.replaces;
        self.voters()
            .into_iter()
            .filter(lasts)
            .map(state)
            .any(|other| other.0 >= rank && other.1 >= term)
    }

    pub fn repairs_itself(&self, node_id: u64) -> bool {
        self.swarm.repair.automatic && self.ledger(node_id).pledged_level() >= FeatureLevel::TWO
    }

    /// Takes all but the first `kept` writes from the log of a stopped node.
    pub fn lose_tail(&self, node_id: u64, kept: usize, evidence: Evidence) {
        let log = self.log(node_id);
        let stored = &mut log.lock().stored;
        trace!(self.world, "n{node_id} loses {} synced writes", stored.journal.len() - kept);
        self.world.count("tails lost");
        let repair = match evidence {
            Evidence::Mark => Repair {
                term: stored.durable.term(),
                synced: stored.durable.last(),
                ..repair_for(RepairCause::LostWrites)
            },
            Evidence::BadTail => repair_for(RepairCause::TornWrite),
        };
        if !planted::is(IGNORE_LOST_TAIL) {
            begin_repair(&mut stored.integrity, repair);
        }
        stored.journal.truncate(kept);
        if evidence == Evidence::BadTail {
            stored.marks.clear();
        }
        stored.durable = Durable::default();
        stored.journal.iter().for_each(|write| stored.durable.write(write));
        self.checks.forget(node_id);
    }

    pub fn copy_disk(&self, node_id: u64) -> DiskCopy {
        DiskCopy(self.log(node_id).lock().stored.clone(), self.ledger(node_id).copy())
    }

    /// Replaces the directory of a stopped node.
    pub fn revert_disk(&self, node_id: u64, DiskCopy(stored, ledger): DiskCopy) {
        trace!(self.world, "n{node_id} is reverted to {:?}", stored.durable.last());
        self.world.count("disks reverted");
        self.log(node_id).lock().stored = stored;
        self.ledger(node_id).revert(ledger);
        self.checks.reverted(node_id);
    }

    /// Takes the ledger of a stopped node back to a copy, as if its later applies were never
    /// flushed.
    pub fn revert_ledger(&self, node_id: u64, DiskCopy(_, ledger): DiskCopy) {
        self.ledger(node_id).revert(ledger);
    }

    /// Makes a stopped node find its ledger corrupt.
    pub fn corrupt(&self, node_id: u64) {
        trace!(self.world, "n{node_id} is corrupt");
        begin_repair(
            &mut self.log(node_id).lock().stored.integrity,
            repair_for(RepairCause::Corruption),
        );
    }

    /// Empties the stores of a starting node once the leader permits it, unless it crashes first.
    pub async fn set_aside(&self, node_id: u64) -> bool {
        let life = self.network.life(node_id);
        let peers = SimPeers::new(self.network.clone(), node_id);
        let committed = self.log(node_id).lock().stored.durable.committed;
        loop {
            let others = self.members().into_iter().filter(|other| *other != node_id);
            let links: Vec<_> = others.map(|other| peers.link(other, "")).collect();
            let is_permitted = may_discard(node_id, committed, &links, PERMIT_TIMEOUT).await;
            if self.network.life(node_id) != life {
                return false;
            }
            if is_permitted {
                break;
            }
            sleep(SUPERVISE_EVERY).await;
        }
        trace!(self.world, "n{node_id} discards its stores");
        self.world.count("stores discarded");
        let log = self.log(node_id);
        let stored = &mut log.lock().stored;
        let durable = std::mem::take(&mut stored.durable);
        let repair = stored.integrity.repairs.last_mut().unwrap();
        repair.term = durable.term();
        repair.synced = durable.last();
        repair.must_set_aside = false;
        stored.journal.clear();
        self.ledger(node_id).revert(LedgerCopy::default());
        self.checks.forget(node_id);
        true
    }

    /// Restarts each node that has stopped for a repair, until the run ends.
    pub async fn supervise(self) {
        while !self.world.is_violated() {
            for (node_id, node, _) in self.running() {
                let is_due = || {
                    node.repairs()
                        .history
                        .last()
                        .is_some_and(|repair| repair.finished_at_ms.is_none())
                };
                if node.storage_failure().is_some() && is_due() && self.repairs_itself(node_id) {
                    self.crash(node_id);
                    let cluster = self.clone();
                    SimRuntime::spawn(async move { cluster.start(node_id).await });
                }
            }
            sleep(SUPERVISE_EVERY).await;
        }
    }
}
