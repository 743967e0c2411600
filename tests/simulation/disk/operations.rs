//! A model of the operations layer's part in a repair, and of the supervisor that restarts a node.
//!
//! It follows `src/node/assembly/repair.rs`, which needs real files. The permit and the changes
//! to the integrity record are the product's.

use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_consensus::Peers as _;
use stampede_consensus::repair::rebuild::may_discard;
use stampede_testkit::runtime::SimRuntime;

use super::SimLog;
use super::mistakes::Mistake;
use crate::cluster::Cluster;
use crate::ledger::LedgerCopy;
use crate::net::SimPeers;
use crate::world::{sleep, trace, unix_ms};

const SUPERVISE_EVERY: Duration = Duration::from_millis(20);
const PERMIT_TIMEOUT: Duration = Duration::from_millis(500);

impl SimLog {
    /// Whether the stores are in place, and no rebuild of them is due.
    pub fn has_stores(&self) -> bool {
        self.mistake() != Some(Mistake::MissingFolder) && !self.must_set_aside()
    }

    fn withdraw_corruption_if_whole(&self) {
        let mut disk = self.lock();
        if disk.mistake.is_none() && !disk.stored.is_damaged {
            let log = disk.stored.durable.state();
            disk.stored.integrity.withdraw_corruption(&log, unix_ms());
        }
    }
}

impl Cluster {
    /// Waits until the stores of a starting node are whole, or a leader permits empty ones. Returns
    /// false if the node crashes first.
    pub async fn wait_for_stores(&self, node_id: u64) -> bool {
        let life = self.network.life(node_id);
        let log = self.log(node_id);
        let mut is_permitted = false;
        while self.network.life(node_id) == life {
            log.withdraw_corruption_if_whole();
            if log.has_stores() {
                return true;
            }
            if is_permitted {
                self.set_aside(node_id);
                return true;
            }
            is_permitted = self.repairs_itself(node_id) && self.ask_for_permit(node_id).await;
            if !is_permitted {
                sleep(SUPERVISE_EVERY).await;
            }
        }
        false
    }

    async fn ask_for_permit(&self, node_id: u64) -> bool {
        let peers = SimPeers::new(self.network.clone(), node_id);
        let committed = self.log(node_id).lock().stored.durable.committed;
        let others = self.members().into_iter().filter(|other| *other != node_id);
        let links: Vec<_> = others.map(|other| peers.link(other, "")).collect();
        may_discard(node_id, committed, &links, PERMIT_TIMEOUT).await
    }

    fn set_aside(&self, node_id: u64) {
        trace!(self.world, "n{node_id} discards its stores");
        self.world.count("stores discarded");
        let log = self.log(node_id);
        if log.mistake() == Some(Mistake::MissingFolder) {
            // Only the permit makes a missing folder a loss. A new folder takes its place.
            self.record_corruption(node_id);
            log.undo_mistake();
        }
        let stored = &mut log.lock().stored;
        let repair = stored.integrity.repairs.last_mut().unwrap();
        repair.term = repair.term.max(stored.durable.term());
        repair.synced = repair.synced.or(stored.durable.last());
        repair.must_set_aside = false;
        stored.rewind(0);
        stored.is_damaged = false;
        self.ledger(node_id).revert(LedgerCopy::default());
        self.checks.forget(node_id);
    }

    pub(super) fn spawn_start(&self, node_id: u64) {
        let cluster = self.clone();
        SimRuntime::spawn(async move { cluster.start(node_id).await });
    }

    /// Restarts each node that has stopped for a mistake or a repair, until the run ends.
    pub async fn supervise(self) {
        while !self.world.is_violated() {
            self.members().into_iter().for_each(|node_id| self.restart_if_stopped(node_id));
            sleep(SUPERVISE_EVERY).await;
        }
    }

    fn restart_if_stopped(&self, node_id: u64) {
        let log = self.log(node_id);
        let node = self.node(node_id);
        let has_stopped = node.as_ref().is_some_and(|(node, _)| node.storage_failure().is_some());
        if log.has_failed() && (has_stopped || node.is_none()) {
            self.kill(node_id);
            self.spawn_start(node_id);
        } else if has_stopped && !log.is_repaired() && self.repairs_itself(node_id) {
            self.crash(node_id);
            self.spawn_start(node_id);
        }
    }
}
