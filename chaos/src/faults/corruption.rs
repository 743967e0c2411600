//! Disk corruption: bit flips and torn writes.
//!
//! A node must detect a bit flip, and either repair itself or exit with the code for corruption. A
//! torn write is different: the partial record at the end of the log was never acknowledged, so the
//! node must not exit.

use std::path::PathBuf;

use anyhow::Context;
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_cluster::{Exit, Node};
use stampede_chaos_collect as collect;
use stampede_chaos_history::FaultStage;
use stampede_chaos_history::cluster::STORAGE_CORRUPT;
use stampede_chaos_history::cluster::repair::{ListedRepair, RepairSample};
use stampede_chaos_host::bit_flip::{BitFlips, tear};
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::sleep;

use super::{Injection, Target, kill};
use crate::limits;

impl Injection<'_> {
    /// Kills the node, corrupts its files and restarts it. Takes effect when the node refuses the
    /// files, at start-up or on reading them. Corrupt bytes that are never read were not in use.
    pub(crate) async fn corrupt(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let Some(before) = node.status_patiently().await else { return Ok(false) };
        // Trigger a snapshot if the node has none. Until then, its ledger may have no file with
        // orders to corrupt.
        if self.action() == ActionKind::FlipLedger && before.snapshot_index == 0 {
            let _fault_may_miss = node.trigger_snapshot().await;
        }
        if !kill(node).await? {
            return Ok(false);
        }

        let (database, wal_is_synced) = self.database(node)?;
        let Some(damage) = BitFlips::draw(&database, wal_is_synced, self.fault.choice)? else {
            node.start().await?;
            return self.wait_healed(target).await.map(|()| false);
        };
        let file = damage.open().with_context(|| format!("opening {}", damage.file().display()))?;
        damage.turn_over(&file)?;
        self.record_stage(FaultStage::Injected, target)?;

        let known = RepairSample::from_status(&before).listed;
        let reaction = self.start_and_read_all(node, &known).await?;
        let took_effect = matches!(
            reaction,
            Reaction::Repair | Reaction::Exit(Exit { code: Some(STORAGE_CORRUPT), .. })
        );
        if took_effect {
            self.record_stage(FaultStage::Effective, target)?;
        }

        match reaction {
            Reaction::None => damage.turn_over(&file)?,
            // The node has cut the file or set it aside, so nothing is left to restore.
            Reaction::Repair => {}
            Reaction::Exit(exit) => {
                if took_effect {
                    sleep(self.fault.lasts()).await;
                } else {
                    self.report(&format!(
                        "node {} exited with {} on corrupt data, not with {STORAGE_CORRUPT}",
                        target.node,
                        node.describe(exit)
                    ));
                }
                damage.turn_over(&file)?;
                node.start().await?;
            }
        }
        node.will_go_on();
        self.wait_healed(target).await?;
        Ok(took_effect)
    }

    pub(crate) async fn tear_log(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        if !kill(node).await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        tear(&node.data()?.join("log"), self.fault.choice)?;
        self.record_stage(FaultStage::Effective, target)?;
        self.restart_after_fault(target).await?;
        Ok(true)
    }

    /// The directory of the database to corrupt, and whether its write-ahead log is synced.
    fn database(&self, node: &Node) -> anyhow::Result<(PathBuf, bool)> {
        if self.action() == ActionKind::FlipLog {
            return Ok((node.data()?.join("log"), true));
        }
        let ledger = node.data()?.join("ledger");
        let current = std::fs::read_to_string(ledger.join("CURRENT"))
            .context("reading the ledger's current generation")?;
        Ok((ledger.join(current.trim()), false))
    }

    /// Starts the node and makes it read all its data. `known` holds its earlier repairs.
    async fn start_and_read_all(
        &self,
        node: &Node,
        known: &[ListedRepair],
    ) -> anyhow::Result<Reaction> {
        node.start().await?;
        node.will_end();
        if node.wait_ready(READY_DEADLINE).await.is_ok() {
            collect::read_all_data(node, self.recorder, self.log).await?;
        }
        let repair = Deadline::after(limits::REPAIRED_WITHIN);
        let reaction = Deadline::after(limits::CORRUPTION_EXIT_TIMEOUT);
        // Keep polling a node that gives no status, because it may have closed its stores for a
        // repair. Only a status can show that the node keeps running without a repair.
        while !repair.has_passed() {
            if let Some(exit) = node.wait_down(limits::REPAIR_POLL_INTERVAL).await {
                return Ok(Reaction::Exit(exit));
            }
            let Some(status) = collect::recorded_status(node, self.recorder).await? else {
                continue;
            };
            if RepairSample::from_status(&status).since(known).any(|repair| !repair.is_torn_write())
            {
                return Ok(Reaction::Repair);
            }
            if reaction.has_passed() {
                break;
            }
        }
        Ok(Reaction::None)
    }
}

/// What a node does about corrupt files.
enum Reaction {
    None,
    Repair,
    Exit(Exit),
}
