//! Attachment to the external cluster of a [`ClusterFile`]. The tool starts and stops its nodes
//! only as part of a fault.
//!
//! The checker blames the system for anything in the ledger that the tool did not send. A live
//! drill therefore uses a ledger of its own ([`super::live`]). A test cluster that the tool forms
//! is drilled in its real ledger, which must be empty, with a complete log.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use stampede_chaos_client::NodeAddress;
use stampede_chaos_client::limits::FORM_DEADLINE;
use stampede_chaos_history::{Recorder, RunFolder};
use stampede_chaos_host::undo::Journal;
use stampede_chaos_host::watchdog::Watchdog;
use stampede_chaos_proto::admin::{GetStatusResponse, ListSeriesRequest, NodeRole as WireRole};
use stampede_chaos_scenario::{ActionKind, Scenario};

use super::commands::{Commands, Runner};
use super::file::{ClusterFile, ExternalNode};
use super::links::Links;
use super::live;
use super::node::Control;
use super::{Cluster, Node};
use crate::limits;

impl Cluster {
    /// Asks the nodes whether they support a live drill, and creates handles to them. It writes
    /// nothing to the cluster.
    ///
    /// # Errors
    /// The cluster cannot be drilled with this file, a file cannot be written, or the watchdog
    /// cannot be started.
    pub async fn connect(
        file: &ClusterFile,
        tool: &Path,
        folder: &RunFolder,
        recorder: &Recorder,
    ) -> anyhow::Result<Self> {
        // Without a ledger of its own, the drill uses the real one.
        let ledger = live::survey(file).await?;
        let ledger = ledger.as_ref();
        let (serial_key, gateways) = match ledger {
            Some(ledger) => (live::public_serial_key(), ledger.gateways.clone()),
            None => (
                file.serial_key
                    .clone()
                    .context("a drill of the real ledger needs serial_key_file")?,
                file.gateways.clone().unwrap_or_default(),
            ),
        };
        let root = folder.root().canonicalize()?;
        let copy = root.join("cluster.toml");
        std::fs::write(&copy, &file.text).context("saving a copy of the cluster file")?;
        let journal = Journal::create(&root).context("creating the undo journal")?;
        let watchdog =
            Watchdog::start(tool, &root, Some(&copy)).context("starting the watchdog")?;
        let runner = Runner::new(&root, journal);
        let in_ledger = |address: &NodeAddress| {
            let dialer = &address.door;
            let dialer = ledger
                .map_or_else(|| dialer.clone(), |ledger| dialer.in_drill(ledger.facts.drill_id));
            NodeAddress { door: dialer, ..address.clone() }
        };
        let node = |found: &ExternalNode| {
            let commands = Commands::new(runner.clone(), found);
            Node::new(in_ledger(&found.address), Control::Commands(commands), recorder.clone())
        };
        Ok(Self {
            nodes: file.nodes.iter().map(node).collect(),
            absent: file.absent.clone(),
            network: None,
            links: Some(Links::new(runner.clone(), file.cuts.clone(), file.impairments.clone())),
            member_commands: None,
            certificates: None,
            serial_key,
            gateways,
            live: ledger.map(|ledger| ledger.facts),
            name: file.name.clone(),
            uses_drill_controls: false,
            spare: std::sync::OnceLock::new(),
            sealers: std::sync::OnceLock::new(),
            balancer: parking_lot::Mutex::default(),
            external_balancer: file.balancer.as_ref().map(in_ledger),
            ports: None,
            _watchdog: watchdog,
        })
    }

    /// Initialises the cluster if it is not formed yet, and waits for a leader.
    ///
    /// # Errors
    /// A node does not respond or has a different id, the cluster has other members, the drill
    /// could not undo its drains, or it needs the real ledger and that has already been used.
    pub(crate) async fn form_external(&self, scenario: &Scenario) -> anyhow::Result<()> {
        for node in &self.nodes {
            // The node is already running, and the tool cannot see its process id.
            node.state().record_start(0)?;
        }
        for node in &self.nodes {
            node.wait_ready(limits::READY_DEADLINE).await?;
        }
        if scenario.faults.have(ActionKind::Drain) {
            live::drain::check_undo(self).await?;
        }
        if self.live.is_some() {
            // `live::survey` has already checked the ids and the members.
            return Ok(());
        }
        let statuses = self.statuses().await;
        ensure!(
            statuses.len() == self.nodes.len(),
            "only {} of {} nodes respond",
            statuses.len(),
            self.nodes.len()
        );
        for (id, status) in &statuses {
            ensure_id(*id, status)?;
        }
        if statuses.iter().all(|(_, status)| status.role() == WireRole::Uninitialized) {
            self.init().await?;
        }
        let led = tokio::time::timeout(FORM_DEADLINE, self.wait_leader()).await;
        let (leader, _) =
            led.with_context(|| format!("no leader within {} s", FORM_DEADLINE.as_secs()))?;
        let leader = self.node(leader);
        let status = leader
            .status()
            .await
            .with_context(|| format!("node {} does not respond", leader.id()))?;
        let listed = leader
            .admin_api()
            .list_series(ListSeriesRequest {})
            .await
            .context("listing the series")?
            .into_inner();
        let series: Vec<String> =
            listed.series.into_iter().map(|series| series.series_code).collect();
        ensure_members(&status, &self.nodes.iter().map(|node| u64::from(node.id())).collect())?;
        ensure_unused(&status, &series, scenario)
    }

    /// Reports nodes that something other than the tool restarted. The tool cannot see a remote
    /// process exit, so it infers this from the uptime.
    pub async fn started_by_others(&self) -> Vec<String> {
        let statuses = self.statuses().await;
        let restarted = statuses.into_iter().filter(|(id, status)| {
            self.node(*id).state().was_restarted_externally(status.uptime_ms)
        });
        restarted
            .map(|(id, _)| format!("node {id} exited and was restarted, but not by this tool"))
            .collect()
    }
}

pub(crate) fn ensure_id(id: u16, status: &GetStatusResponse) -> anyhow::Result<()> {
    ensure!(
        status.node_id == u64::from(id),
        "the node at the admin address of node {id} reports id {}",
        status.node_id
    );
    Ok(())
}

/// Checks that the cluster file lists exactly the cluster's members. The tool would never scan the
/// ledger of an unlisted member.
pub(crate) fn ensure_members(
    status: &GetStatusResponse,
    listed: &BTreeSet<u64>,
) -> anyhow::Result<()> {
    let members: BTreeSet<u64> = status.members.iter().map(|member| member.node_id).collect();
    ensure!(
        members == *listed,
        "the cluster's members are {members:?}, but the cluster file lists {listed:?}"
    );
    Ok(())
}

fn ensure_unused(
    status: &GetStatusResponse,
    series: &[String],
    scenario: &Scenario,
) -> anyhow::Result<()> {
    const WHY: &str = "the checker needs the whole history, so use a cluster with an empty \
                       ledger, or run again for a live drill";
    if let Some(existing) =
        scenario.traffic.series.iter().find(|wanted| series.contains(&wanted.code))
    {
        bail!("series {} of the scenario already exists: {WHY}", existing.code);
    }
    ensure!(series.is_empty(), "the ledger already has series ({}): {WHY}", series.join(", "));
    let totals = status.totals.unwrap_or_default();
    ensure!(
        totals.received_idr == 0,
        "the ledger has already received money ({} IDR): {WHY}",
        totals.received_idr
    );
    ensure!(
        totals.policy_version == 0,
        "a policy is already set (version {}): {WHY}",
        totals.policy_version
    );
    ensure!(
        status.purged_index == 0,
        "the log is purged up to index {}: {WHY}",
        status.purged_index
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::{Member, Totals};

    use super::*;

    #[test]
    fn used_cluster_is_rejected_with_reason() {
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let status = |received_idr, policy_version, purged_index| GetStatusResponse {
            totals: Some(Totals { received_idr, policy_version, ..Totals::default() }),
            purged_index,
            ..GetStatusResponse::default()
        };
        let refused = |status, series: &[&str]| {
            let series: Vec<String> = series.iter().map(|code| (*code).to_owned()).collect();
            ensure_unused(&status, &series, &scenario).map_err(|error| error.to_string())
        };
        assert_eq!(refused(status(0, 0, 0), &[]), Ok(()));
        for (status, series, expected) in [
            (status(0, 0, 0), &["ZZ9", "EM1"][..], "series EM1 of the scenario already exists"),
            (status(0, 0, 0), &["ZZ9"][..], "already has series (ZZ9)"),
            (status(5, 0, 0), &[][..], "already received money (5 IDR)"),
            (status(0, 1, 0), &[][..], "a policy is already set"),
            (status(0, 0, 7), &[][..], "purged up to index 7"),
        ] {
            let error = refused(status, series).unwrap_err();
            assert!(error.contains(expected) && error.contains("the whole history"), "{error}");
        }
    }

    #[test]
    fn member_missing_from_file_is_reported() {
        let member = |node_id| Member { node_id, ..Member::default() };
        let status = GetStatusResponse {
            members: vec![member(1), member(2), member(3)],
            ..GetStatusResponse::default()
        };
        assert!(ensure_members(&status, &[1, 2, 3].into()).is_ok());
        let error = ensure_members(&status, &[1, 2].into()).unwrap_err().to_string();
        assert!(error.contains("{1, 2, 3}") && error.contains("{1, 2}"), "{error}");
    }
}
