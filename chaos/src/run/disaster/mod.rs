//! Rehearsal of a disaster under load: the cluster is lost, and a new one is made from what is
//! left.
//!
//! 1. The backup target is cut off, or a minority is stopped. The cluster goes on acknowledging
//!    writes that never reach the target or the stopped nodes.
//! 2. The old cluster's log and events are put aside, its nodes are killed, and their disks wiped.
//!    The sealers are lost with them.
//! 3. One node is restored, all are started, and `init` forms the new cluster.
//! 4. The operator takes the documented `steps` after a restore.
//!
//! A `complication` adds a third cluster. The load does not reach that cluster, but `sales` sends
//! it a few orders.
//!
//! The history records the disaster as one fault that hits every node. The checker gets the rest
//! from [`RestoreFacts`].

mod complication;
mod cursor;
mod sales;
mod steps;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, ensure};
use stampede_chaos_client::limits::{ADMIN_DEADLINE, FORM_DEADLINE, STATUS_INTERVAL};
use stampede_chaos_cluster::limits::READY_DEADLINE;
use stampede_chaos_cluster::{
    AdminApi, Cluster, Node, RestoreSource, RestoreTerms, Restored, Storage, archived_through,
};
use stampede_chaos_collect::{LogTail, audit};
use stampede_chaos_history::restore::Complication;
use stampede_chaos_history::{
    FaultEvent, FaultStage, NodeRole, Record, Recorder, RestoreFacts, RunFolder,
};
use stampede_chaos_host::limits::{KILL_DEADLINE, STOP_DEADLINE};
use stampede_chaos_proto::admin::{ListSeriesRequest, ListSeriesResponse, WatchLedgerRequest};
use stampede_chaos_proto::v1::Order;
use stampede_chaos_scenario::{Disaster, DisasterKind, Scenario};
use stampede_chaos_traffic::Workload;
use stampede_chaos_traffic::portals::PortalTraffic;
use stampede_chaos_util::slowdown::{scaled, timeout};
use tokio::time::sleep;
use tonic::{Response, Status};

use super::RunProblems;
use super::collectors::Collectors;
use crate::limits;
use crate::retry::patiently;

pub(crate) struct Rehearsal<'a> {
    pub(crate) disaster: &'a Disaster,
    /// The disaster's number among the faults of the history.
    pub(crate) fault: u32,
    pub(crate) seed: u64,
    /// The Unix time of the run's start.
    pub(crate) epoch_ms: u64,
    pub(crate) scenario: &'a Scenario,
    pub(crate) folder: &'a RunFolder,
    pub(crate) cluster: &'a Arc<Cluster>,
    pub(crate) workload: &'a Workload,
    pub(crate) portals: Option<&'a PortalTraffic>,
}

/// The data that outlives the old cluster.
struct Remains {
    source: RestoreSource,
    /// The source is known to hold the log at least up to this index.
    index: u64,
}

/// What the tool learns on the way to the restore.
#[derive(Default)]
struct Notes {
    facts: RestoreFacts,
    /// The cluster id of a restore that should have been refused.
    unused_restore: Option<String>,
    /// Orders that were unpaid just before the backup. The third cluster has them too.
    open_orders: Vec<Order>,
}

/// What the tool took from the old cluster besides its log and events.
struct LastExport {
    at_ns: u64,
    audit_hashes: BTreeMap<u64, String>,
    cursor: WatchLedgerRequest,
}

impl Rehearsal<'_> {
    /// Replaces the cluster with a restored cluster, and starts new `collectors` for it. A failure
    /// of the steps after the restore is only noted in `aftermath`, because the checker may find
    /// its cause.
    ///
    /// # Errors
    /// A step failed, so there is no new cluster to check.
    pub(crate) async fn run(
        &self,
        collectors: &mut Collectors,
        aftermath: &mut RunProblems,
    ) -> anyhow::Result<()> {
        if let Some(portals) = self.portals {
            portals.wait_for_changes().await?;
        }
        let mut notes = Notes::default();
        let (mut remains, exported) = self.lose_old_cluster(collectors, &mut notes).await?;
        let (restored, ()) = tokio::join!(
            self.restore(&mut remains.source, &mut notes),
            self.wait_out_old_responses()
        );
        let (Restored { announced, bases }, floors) = restored?;
        let first = self.first_node();
        let kept_through = announced.kept_through;
        let restored_ns = self.recorder().now_ns();
        form_restored(self.cluster.nodes(), first).await?;
        let (head, entries) = patiently(|| audit::restore_entries(first, kept_through))
            .await
            .context("reading the restore's audit records")?;
        let log = LogTail::after_restore(self.folder, kept_through, &entries)
            .context("starting the new cluster's log.bin")?;
        *collectors =
            Collectors::following(log, self.scenario, self.cluster, self.recorder(), self.folder)?;
        self.cluster.nodes().iter().try_for_each(|node| self.record(FaultStage::Healed, node))?;

        let is_cursor_lost = exported.cursor.from_index > kept_through + 1;
        notes.facts = RestoreFacts {
            announced,
            bases,
            floors,
            kept_at_least: remains.index,
            exported_ns: exported.at_ns,
            restored_ns,
            old_audit_head: exported.audit_hashes.get(&kept_through).cloned(),
            new_audit_head: Some(head),
            lost_cursor: if is_cursor_lost {
                cursor::resume_watch(first, exported.cursor).await
            } else {
                None
            },
            ..notes.facts
        };
        // Write the facts now, because a guard may end the run during the steps. The log and event
        // files already belong to the new cluster, and the checker needs the facts to interpret
        // them.
        notes.facts.write(self.folder).context("writing restore.json")?;
        aftermath.note(
            self.take_steps(kept_through, &mut notes.facts).await.context("after the restore"),
        );
        aftermath.note(
            self.complicate_after_restore(&mut notes)
                .await
                .context("bringing the old cluster back"),
        );
        notes.facts.write(self.folder).context("writing restore.json")
    }

    async fn lose_old_cluster(
        &self,
        collectors: &mut Collectors,
        notes: &mut Notes,
    ) -> anyhow::Result<(Remains, LastExport)> {
        let remains = match self.disaster.kind {
            DisasterKind::LoseAll => self.back_up_and_cut_off(notes).await?,
            DisasterKind::LoseMajority => self.stop_minority(&self.nodes_in_turn()).await?,
        };
        let (tried, ()) = tokio::join!(
            self.complicate_during_lag(&remains.source, notes),
            sleep(self.disaster.lag.get())
        );
        tried?;
        let node = self
            .cluster
            .nodes()
            .iter()
            .find(|node| node.is_running())
            .context("no node is running")?;
        self.note_ceilings(node, &mut notes.facts).await?;
        let exported = self
            .export_old_cluster(node, collectors, remains.index)
            .await
            .context("exporting from the old cluster")?;
        self.destroy().await?;
        Ok((remains, exported))
    }

    /// Restores the data directory of the first node. Returns the output of the restore, and the
    /// floors that were passed to it.
    async fn restore(
        &self,
        source: &mut RestoreSource,
        notes: &mut Notes,
    ) -> anyhow::Result<(Restored, BTreeMap<String, u64>)> {
        self.complicate_before_restore(source, notes).await?;
        if self.disaster.kind == DisasterKind::LoseAll {
            self.cluster.nodes().iter().try_for_each(|node| node.use_new_storage(Storage::New))?;
        }
        let terms = RestoreTerms {
            floors: self.floors(),
            hold: self.disaster.hold,
            unused_restore: notes.unused_restore.take(),
            discards_later_sales: self.disaster.complication == Some(Complication::EarlierRestore),
        };
        Ok((self.cluster.restore(self.first_node(), source, &terms).await?, terms.floors))
    }

    fn recorder(&self) -> &Recorder {
        self.workload.client.recorder()
    }

    /// All nodes, starting with the one that the seed chooses for the backup and the restore.
    fn nodes_in_turn(&self) -> Vec<&Node> {
        let mut nodes: Vec<&Node> = self.cluster.nodes().iter().collect();
        let first = usize::try_from(self.seed % nodes.len() as u64).unwrap_or_default();
        nodes.rotate_left(first);
        nodes
    }

    fn first_node(&self) -> &Node {
        self.nodes_in_turn()[0]
    }

    fn record(&self, stage: FaultStage, node: &Node) -> anyhow::Result<()> {
        let at_ns = self.recorder().now_ns();
        let kind = self.disaster.kind.name().into();
        let event = FaultEvent {
            at_ns,
            fault: self.fault,
            stage,
            kind,
            node: node.id(),
            role: NodeRole::Unknown,
            term: 0,
        };
        Ok(self.recorder().record(Record::Fault(event))?)
    }

    /// Takes a backup, and cuts off the backup target one `lag` later. In between, the archive
    /// grows beyond the backup.
    async fn back_up_and_cut_off(&self, notes: &mut Notes) -> anyhow::Result<Remains> {
        let node = self.first_node();
        self.wait_for_leases(node).await?;
        self.complicate_before_backup(notes).await?;
        let acknowledged = read_index(node).await?;
        let backed_up = node.back_up().await?;
        sleep(self.disaster.lag.get()).await;
        let target = node.cut_off_backups()?;
        let archived = archived_through(&target, backed_up).context("listing the archive")?;
        Ok(Remains { source: RestoreSource::Backup(target), index: acknowledged.max(archived) })
    }

    /// Waits until every series has a serial lease. Before the leader records a series' first
    /// lease, a restore has no ceiling to rely on.
    async fn wait_for_leases(&self, node: &Node) -> anyhow::Result<()> {
        let leased = async {
            while self.scenario.cluster.has_serial_leases()
                && list_series(node).await?.series.iter().any(|it| it.ceiling == 0)
            {
                sleep(STATUS_INTERVAL).await;
            }
            Ok(())
        };
        timeout(FORM_DEADLINE, leased).await.context("a series got no serial lease")?
    }

    async fn note_ceilings(&self, node: &Node, facts: &mut RestoreFacts) -> anyhow::Result<()> {
        if self.scenario.cluster.has_serial_leases() {
            for series in list_series(node).await?.series {
                facts.note_ceiling(series.series_code, series.ceiling);
            }
        }
        Ok(())
    }

    /// Stops the largest minority gracefully, so that each survivor keeps what it has applied.
    async fn stop_minority(&self, nodes: &[&Node]) -> anyhow::Result<Remains> {
        let mut directories = Vec::new();
        let mut index = 0;
        for node in &nodes[..(nodes.len() - 1) / 2] {
            index = index.max(read_index(node).await?);
            ensure!(node.stop()?, "node {} has exited", node.id());
            self.record(FaultStage::Injected, node)?;
            let exit = node.wait_down(STOP_DEADLINE).await;
            ensure!(
                exit.is_some_and(|exit| exit.is_success()),
                "node {} did not stop cleanly on SIGTERM",
                node.id()
            );
            self.record(FaultStage::Effective, node)?;
            directories.push(node.move_data_aside()?);
        }
        Ok(Remains { source: RestoreSource::Survivors(directories), index })
    }

    /// Saves the old cluster's log, events and audit hashes. The load continues meanwhile, so the
    /// export lacks the writes of the cluster's last moments.
    async fn export_old_cluster(
        &self,
        node: &Node,
        collectors: &mut Collectors,
        audit_from: u64,
    ) -> anyhow::Result<LastExport> {
        let audit_hashes = patiently(|| audit::hashes(node, audit_from))
            .await
            .context("reading the audit records")?;
        let at_ns = self.recorder().now_ns();
        let index = read_index(node).await?;
        let (log, events) = collectors.stop().await?;
        let cursor = events.cursor();
        let last_index = log.finish_early(node, index).await?;
        events.finish(self.cluster, last_index).await?;
        std::fs::rename(self.folder.log(), self.folder.old_log()).context("renaming log.bin")?;
        std::fs::rename(self.folder.events(), self.folder.old_events())
            .context("renaming events.bin")?;
        Ok(LastExport { at_ns, audit_hashes, cursor })
    }

    /// Kills the running nodes and the sealers at once, and takes the nodes' disks away.
    async fn destroy(&self) -> anyhow::Result<()> {
        let running: Vec<&Node> =
            self.cluster.nodes().iter().filter(|node| node.is_running()).collect();
        for node in &running {
            node.kill().await?;
            self.record(FaultStage::Injected, node)?;
        }
        for sealer in self.cluster.sealers() {
            sealer.kill().await?;
        }
        for node in running {
            node.wait_down(KILL_DEADLINE)
                .await
                .with_context(|| format!("node {} survived SIGKILL", node.id()))?;
            self.take_disk(node)?;
            self.record(FaultStage::Effective, node)?;
        }
        Ok(())
    }

    fn floors(&self) -> BTreeMap<String, u64> {
        let series = self
            .scenario
            .traffic
            .series
            .iter()
            .filter(|series| self.disaster.floors.contains(&series.code));
        series
            .filter_map(|series| {
                Some((series.code.clone(), self.workload.records.as_ref()?.proven_floor(series)))
            })
            .collect()
    }

    /// Waits until all responses of the old cluster are recorded. Halfway through the wait, it
    /// tells the clients that the cluster is lost. The second half lets a call that began just
    /// before then fail while no node listens.
    async fn wait_out_old_responses(&self) {
        sleep(scaled(limits::RESTORE_QUIET / 2)).await;
        if let Some(records) = &self.workload.records {
            records.mark_cluster_lost();
        }
        if let Some(portals) = self.portals {
            portals.mark_cluster_lost();
        }
        sleep(scaled(limits::RESTORE_QUIET / 2)).await;
    }
}

async fn start_all(nodes: &[Node]) -> anyhow::Result<()> {
    for node in nodes {
        node.start().await?;
    }
    for node in nodes {
        node.wait_ready(READY_DEADLINE).await?;
    }
    Ok(())
}

async fn form_restored(nodes: &[Node], restored: &Node) -> anyhow::Result<()> {
    start_all(nodes).await?;
    restored.init_restored().await
}

async fn read_patiently<T, F>(node: &Node, read: impl Fn(AdminApi) -> F) -> anyhow::Result<T>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    let attempt = || {
        let call = timeout(ADMIN_DEADLINE, read(node.admin_api()));
        async move { anyhow::Ok(call.await??.into_inner()) }
    };
    patiently(attempt).await.with_context(|| format!("reading from node {}", node.id()))
}

/// Lists the series with a linearizable read.
async fn list_series(node: &Node) -> anyhow::Result<ListSeriesResponse> {
    read_patiently(node, |mut admin| async move { admin.list_series(ListSeriesRequest {}).await })
        .await
}

/// Makes a linearizable read, and returns its log index. The node has applied that index, and no
/// write that was acknowledged before the read has a higher index.
async fn read_index(node: &Node) -> anyhow::Result<u64> {
    list_series(node).await?.mark.map(|mark| mark.read_index).context("the response has no index")
}
