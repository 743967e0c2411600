//! Disk corruption: bit flips and torn writes.
//!
//! A node must detect a bit flip and exit with the code for corruption. A torn last write is not
//! corruption: it was never acknowledged, and the node must carry on.

use std::path::PathBuf;

use anyhow::Context;
use tokio::time::sleep;

use super::{Injection, Target, kill};
use crate::cluster::collect;
use crate::cluster::{Exit, Node};
use crate::history::FaultStage;
use crate::host::bit_flip::{BitFlips, tear};
use crate::limits;
use crate::scenario::FaultKind;

/// The node's exit code for corrupt data on its disk (`docs/reference/cli.md`).
const STORAGE_CORRUPT: i32 = 21;

impl Injection<'_> {
    /// Kills the node, corrupts its files and restarts it. Takes effect when the node refuses the
    /// files, at start-up or on reading them. Corrupt bytes that are never read were not in use.
    pub(super) async fn corrupt(&self, targets: &[Target], problems: &mut Vec<String>) -> anyhow::Result<bool> {
        let mut took_effect = false;
        for target in targets {
            let node = self.cluster.node(target.node);
            // A ledger may have no file with orders before its first snapshot.
            if self.fault.kind == FaultKind::FlipLedgerFollower && node.status().await.is_some_and(|it| it.snapshot_index == 0)
            {
                let _fault_may_miss = node.trigger_snapshot().await;
            }
            if !kill(node).await? {
                continue;
            }
            let (database, wal_is_synced) = self.database(node)?;
            let Some(damage) = BitFlips::draw(&database, wal_is_synced, self.fault.choice)? else {
                node.start().await?;
                self.wait_healed(*target).await?;
                continue;
            };
            let file = damage.open().with_context(|| format!("opening {}", damage.file().display()))?;
            damage.turn_over_in(&file)?;
            self.record_stage(FaultStage::Injected, *target)?;
            let ended = self.start_and_read_all(node).await?;
            if ended.is_some_and(|exit| exit.code == Some(STORAGE_CORRUPT)) {
                self.record_stage(FaultStage::Effective, *target)?;
                took_effect = true;
                sleep(self.fault.lasts()).await;
            } else if let Some(exit) = ended {
                let (fault, node) = (self.fault.number, target.node);
                problems
                    .push(format!("fault {fault}: node {node} exited with {exit} on corrupt data, not with {STORAGE_CORRUPT}"));
            }
            damage.turn_over_in(&file)?;
            if ended.is_some() {
                node.start().await?;
            }
            self.wait_healed(*target).await?;
        }
        Ok(took_effect)
    }

    pub(super) async fn tear_log(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        if !kill(node).await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        tear(&node.data()?.join("log"), self.fault.choice)?;
        self.record_stage(FaultStage::Effective, target)?;
        sleep(self.fault.lasts()).await;
        node.start().await?;
        self.wait_healed(target).await?;
        Ok(true)
    }

    /// The directory of the database to corrupt, and whether its write-ahead log is synced.
    fn database(&self, node: &Node) -> anyhow::Result<(PathBuf, bool)> {
        if self.fault.kind == FaultKind::FlipLogFollower {
            return Ok((node.data()?.join("log"), true));
        }
        let ledger = node.data()?.join("ledger");
        let current = std::fs::read_to_string(ledger.join("CURRENT")).context("reading the ledger's current generation")?;
        Ok((ledger.join(current.trim()), false))
    }

    /// Starts the node and makes it read all its data. Returns its exit, if it exited.
    async fn start_and_read_all(&self, node: &Node) -> anyhow::Result<Option<Exit>> {
        node.start().await?;
        node.will_end();
        if node.wait_ready(limits::READY_DEADLINE).await.is_ok() {
            collect::read_all_data(node, self.recorder, self.log).await?;
        }
        let ended = node.wait_down(limits::CORRUPTION_EXIT_TIMEOUT).await;
        if ended.is_none() {
            node.will_go_on();
        }
        Ok(ended)
    }
}
