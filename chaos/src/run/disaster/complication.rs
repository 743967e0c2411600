//! Complications of a disaster: a third cluster with the same history, on the spare nodes.
//!
//! | when | old cluster alive | earlier restore | reverted disks |
//! |---|---|---|---|
//! | before the backup | | | copy the disks |
//! | during the lag | try a restore | | |
//! | before the restore | | restore, sell, kill | start, sell until halted |
//! | after the restore | start, sell until halted | | |

use anyhow::{Context, bail};
use futures_util::future::try_join_all;
use stampede_chaos_cluster::{Node, RestoreSource, RestoreTerms, Storage};
use stampede_chaos_history::restore::Complication;
use stampede_chaos_host::limits::KILL_DEADLINE;

use super::sales::{Seller, open_orders};
use super::{Notes, Rehearsal, form_restored, start_all};
use crate::limits;

impl Rehearsal<'_> {
    pub(super) async fn complicate_before_backup(&self, notes: &mut Notes) -> anyhow::Result<()> {
        let Some(complication) = self.disaster.complication else { return Ok(()) };
        let spare = self.cluster.prepare_spare().context("preparing the spare nodes")?;
        notes.open_orders = open_orders(self.first_node()).await?;
        if complication == Complication::RevertedDisks {
            for node in self.cluster.nodes() {
                spare.copy_disk(node).await?;
            }
        }
        Ok(())
    }

    /// Tries a restore while the old cluster still runs, and notes whether it was refused. The
    /// backup target is cut off by now, so the restore can learn that the old cluster is alive only
    /// from that cluster's members.
    pub(super) async fn complicate_during_lag(
        &self,
        source: &RestoreSource,
        notes: &mut Notes,
    ) -> anyhow::Result<()> {
        if self.disaster.complication != Some(Complication::OldClusterAlive) {
            return Ok(());
        }
        let RestoreSource::Backup(target) = source else {
            bail!("a complication needs a backup target")
        };
        let node = self.cluster.spare()?.counterpart(self.first_node());
        node.use_new_storage(Storage::Spare)?;
        let restored = node.restore_unless_refused(target).await?;
        notes.facts.refused_beside_old = Some(restored.is_none());
        notes.unused_restore = restored.map(|restored| restored.announced.cluster_id);
        Ok(())
    }

    /// Wipes the disk of a node that is down. If the old cluster is to return, moves the node's
    /// data to its spare node instead.
    pub(super) fn take_disk(&self, node: &Node) -> anyhow::Result<()> {
        match self.disaster.complication {
            Some(Complication::OldClusterAlive) => self.cluster.spare()?.take_disk(node),
            _ => node.lose_disk(),
        }
    }

    pub(super) async fn complicate_before_restore(
        &self,
        source: &mut RestoreSource,
        notes: &mut Notes,
    ) -> anyhow::Result<()> {
        match self.disaster.complication {
            Some(Complication::EarlierRestore) => {
                self.restore_and_lose(source, notes).await.context("the earlier restore")
            }
            Some(Complication::RevertedDisks) => {
                *source = RestoreSource::Backup(self.first_node().reconnect_backups()?);
                self.start_on_copies(notes).await.context("the cluster on reverted disks")
            }
            Some(Complication::OldClusterAlive) | None => Ok(()),
        }
    }

    /// Brings the old cluster back while its backup target is still cut off. The old cluster cannot
    /// know of the restore yet, so it may sell. It must halt once it can reach the target again.
    pub(super) async fn complicate_after_restore(&self, notes: &mut Notes) -> anyhow::Result<()> {
        let Some(complication @ Complication::OldClusterAlive) = self.disaster.complication else {
            return Ok(());
        };
        let nodes = self.cluster.spare()?.nodes();
        start_all(nodes).await?;
        let mut seller = Seller::new(nodes, self.scenario, complication, &notes.open_orders);
        seller.sell_some(limits::SPARE_CUT_OFF).await;
        self.first_node().reconnect_backups()?;
        seller.sell_until_halted().await;
        notes.facts.spare = Some(seller.into_facts());
        kill_all(nodes).await
    }

    async fn restore_and_lose(
        &self,
        source: &RestoreSource,
        notes: &mut Notes,
    ) -> anyhow::Result<()> {
        let spare = self.cluster.spare()?;
        let nodes = spare.nodes();
        let first = spare.counterpart(self.first_node());
        nodes.iter().try_for_each(|node| node.use_new_storage(Storage::Spare))?;
        self.cluster.restore(first, source, &RestoreTerms::default()).await?;
        form_restored(nodes, first).await?;
        let mut seller =
            Seller::new(nodes, self.scenario, Complication::EarlierRestore, &notes.open_orders);
        seller.sell_some(limits::SPARE_DEADLINE).await;
        notes.facts.spare = Some(seller.into_facts());
        self.note_ceilings(first, &mut notes.facts).await?;
        kill_all(nodes).await
    }

    async fn start_on_copies(&self, notes: &mut Notes) -> anyhow::Result<()> {
        let nodes = self.cluster.spare()?.nodes();
        start_all(nodes).await?;
        let mut seller =
            Seller::new(nodes, self.scenario, Complication::RevertedDisks, &notes.open_orders);
        seller.sell_some(limits::SPARE_DEADLINE).await;
        notes.facts.spare = Some(seller.into_facts());
        kill_all(nodes).await
    }
}

async fn kill_all(nodes: &[Node]) -> anyhow::Result<()> {
    let kills = nodes.iter().map(|node| async {
        node.kill().await?;
        node.wait_down(KILL_DEADLINE)
            .await
            .with_context(|| format!("spare node {} survived SIGKILL", node.id()))
    });
    try_join_all(kills).await.map(drop)
}
