//! Sources of a running node's metrics, and of the parts of its status that this layer knows.

use std::sync::{Arc, OnceLock};

use stampede_base::clock;
use stampede_base::metrics::Histogram;
use stampede_config::{Config, MemberAddresses, serial_key};
use stampede_consensus::NodeStatus;
use stampede_consensus::health::fitness::FitnessStatus;
use stampede_consensus::repair::report::RepairReport;
use stampede_domain::LedgerView as _;
use stampede_domain::portal::{PortalName, Quota, QuotaHolder};
use stampede_gateways::WebhookMetrics;
use stampede_health::{backups, clocks, fitness, level};
use stampede_net::CallMetrics;
use stampede_peers::ClusterNode;
use stampede_proto::admin::{AdminAddress, GetStatusResponse, Member};
use stampede_refunds::survey::{RefundSurvey, wait_for_next};
use stampede_storage::{DataDir, LedgerStore as _, StorageError};
use tokio::runtime::Handle;

use super::RunningNode;
use crate::metrics::{LedgerStats, Metrics, NodeLabels, Observed, Runtimes, SecurityStats};
use crate::peer_watch::SharedFindings;
use crate::status_watcher::StatusWatcher;
use crate::storage_stats::StorageStatsCache;

impl Observed for ClusterNode {
    fn status(&self) -> NodeStatus {
        self.status()
    }

    fn counters(&self) -> &stampede_consensus::Metrics {
        self.metrics()
    }

    fn unheard_voters(&self) -> usize {
        self.health().unheard_voters()
    }

    fn access(&self) -> Arc<stampede_domain::access::AccessState> {
        self.ledger().access()
    }

    fn repairs(&self) -> RepairReport {
        self.repair().report()
    }

    fn fitness_status(&self) -> FitnessStatus {
        self.health().fitness().status()
    }

    fn quotas(&self, portals: &[PortalName]) -> Result<Vec<Quota>, StorageError> {
        let view = self.ledger().view();
        let holders =
            portals.iter().copied().map(QuotaHolder::Portal).chain([QuotaHolder::Default]);
        let first =
            view.portal_quotas(stampede_admin::limits::QUOTAS_LISTED_MAX)?.into_iter().map(Ok);
        holders.map(|holder| view.quota_or_unused(holder)).chain(first).collect()
    }

    fn ledger(&self) -> Result<LedgerStats, StorageError> {
        let view = self.ledger().view();
        let oldest = view.refunds_due(None, 1)?.first().map(|refund| refund.due_at);
        Ok(LedgerStats {
            totals: view.totals()?,
            series: view.all_series()?,
            refunds_due: *view.refunds_due_by_reason(),
            oldest_refund_due_at: oldest,
        })
    }
}

/// Collects the sources of `/metrics`.
pub(super) fn node_metrics(
    config: &Config,
    running: &RunningNode,
    calls: Arc<CallMetrics>,
    notices: Arc<WebhookMetrics>,
    security: Arc<SecurityStats>,
    features: String,
    clients: &Handle,
) -> Metrics<ClusterNode> {
    let node_id = running.data.identity().node_id;
    let others = config.cluster.members.iter().map(|member| member.id).filter(|id| *id != node_id);
    let data = running.data.clone();
    let name = config.node.name.clone();
    Metrics {
        observed: running.node.clone(),
        names: Box::new(move || node_labels(&name, &data)),
        calls,
        notices,
        peers: running.peers.metrics(),
        runtimes: Runtimes::new(&Handle::current(), clients),
        log_times: running.log.times(),
        records_read: OnceLock::new(),
        figures: Arc::default(),
        findings: Arc::default(),
        backups: super::backups::stats(config),
        security,
        scrape_us: Histogram::default(),
        lifecycle: running.lifecycle.clone(),
        seen: Arc::new(StatusWatcher::new(others)),
        disk_floor_bytes: config.node.disk_floor.bytes(),
        started_at_ms: clock::unix_ms(),
        features,
        on_storage_error: running.on_storage_error(),
    }
}

/// `name` is `node.name`, which may be empty.
pub(super) fn node_labels(name: &str, data: &DataDir) -> NodeLabels {
    let identity = data.identity();
    let node_id = identity.node_id;
    NodeLabels {
        node_id: node_id.to_string(),
        node_name: if name.is_empty() { format!("node-{node_id}") } else { name.to_owned() },
        cluster_id: identity.cluster_id,
        cluster_name: identity.cluster_name,
    }
}

/// Keeps the survey of the refunds due current, until `closed` completes.
pub(super) fn start_refund_survey(
    running: &RunningNode,
    stats: Arc<StorageStatsCache>,
    closed: impl Future<Output = ()> + Send + 'static,
) {
    let node = running.node.clone();
    let on_storage_error = running.on_storage_error();
    let surveying = async move {
        // The survey itself reports a storage error.
        let refunds_due = || node.ledger().view().totals().map_or(0, |totals| totals.refunds_due());
        loop {
            let surveyed = refunds_due();
            let last_index = node.ledger().view().index().unwrap_or(0);
            match RefundSurvey::take(|| node.ledger().view(), last_index).await {
                Some(Ok(survey)) => stats.refunds.store(Arc::new(survey)),
                Some(Err(error)) => on_storage_error(&error),
                // The survey panicked, and the panic hook has logged that.
                None => {}
            }
            wait_for_next(surveyed, refunds_due).await;
        }
    };
    tokio::spawn(async {
        tokio::select! {
            _ = surveying => {}
            () = closed => {}
        }
    });
}

/// Returns a function that adds the node's problems and facts of its configuration to a status.
pub(super) fn complete_status(
    config: &Config,
    findings: SharedFindings,
    running: &RunningNode,
) -> impl Fn(GetStatusResponse) -> GetStatusResponse + use<> {
    let configured = config.cluster.members.clone();
    let backup_problems = running.lifecycle.backup_problems();
    let node = running.node.clone();
    let leases = running.lifecycle.leases();
    let takes_no_backups = config.backup.target.is_empty();
    let development_checks = serial_key::development_checks(&config.serials);
    move |mut status| {
        status.serial_key_checks.retain(|check| !development_checks.contains(check));
        let mut findings = findings.lock().clone();
        findings.problems.extend(
            backup_problems.first().map(|failure| backups::problem(status.node_id, failure)),
        );
        let doubts_history = node.replica().doubts_history();
        findings.problems.extend(leases.problems(
            status.node_id,
            status.hears_leader,
            doubts_history,
        ));
        // Before its first catch-up, a node may be at any earlier level than its cluster.
        if node.health().has_caught_up() {
            findings.problems.extend(level::problem(node.level()));
        }

        let health = node.health();
        let measured = node.fitness_status();
        let slowness = fitness::slowness(status.node_id, &measured);
        // Without a leader, the node's slowness is only a symptom.
        findings.problems.extend(slowness.filter(|_| status.hears_leader));
        findings.problems.extend(health.fitness().peers_catching_up().map(fitness::catching_up));
        let failure = leases.write_failure.lock().clone().filter(|_| measured.lacks_target);
        findings.problems.extend(failure.map(|it| fitness::lack_of_target(status.node_id, it)));
        let routes: Vec<_> = health.fitness().lacking_routes().map(ToString::to_string).collect();
        findings.problems.extend(fitness::lack_of_routes(status.node_id, &routes));
        let slow_voters = health.fitness().voters_that_endanger_an_election();
        let timeout = node.settings().election_timeout_min;
        findings.problems.extend(fitness::election_in_doubt(&slow_voters, timeout));
        if let Some(clocks) = node.status().clocks {
            let ledger_time_ms = status.totals.map_or(0, |totals| totals.ledger_time_ms);
            findings.problems.extend(clocks::problem(clocks, ledger_time_ms.unsigned_abs()));
        }
        if status.draining
            && let Some(why) = node.leadership().why_no_successor(None)
        {
            findings.problems.push(fitness::lack_of_successor(status.node_id, &why));
        }

        let round_trip = findings.round_trips.into_values().max().unwrap_or_default();
        let round_trip_us = u64::try_from(round_trip.as_micros()).unwrap_or(u64::MAX);
        GetStatusResponse {
            problems: findings.problems,
            admin_addresses: admin_addresses(&configured, &status.members),
            round_trip_us,
            takes_no_backups,
            ..status
        }
    }
}

/// Returns the configured admin addresses. An entry stands for the member at its peer address,
/// whose id is another one after a replacement.
fn admin_addresses(configured: &[MemberAddresses], members: &[Member]) -> Vec<AdminAddress> {
    let is_described = |id: u64| {
        let member = members.iter().find(|member| member.node_id == id);
        member.is_some_and(|member| configured.iter().any(|it| it.peer == member.peer_address))
    };

    let mut addresses = Vec::new();
    for entry in configured {
        let there = members.iter().filter(|member| member.peer_address == entry.peer);
        let newest = there.map(|member| member.node_id).max();
        let own = (!is_described(entry.id)).then_some(entry.id);

        if let (Some(node_id), Some(address)) = (newest.or(own), entry.admin.clone()) {
            addresses.push(AdminAddress { node_id, address });
        }
    }
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admin_address_goes_with_the_member_that_runs_there() {
        let configured = [1, 2, 3, 4].map(|id| MemberAddresses {
            id,
            client: String::new(),
            peer: format!("host{id}"),
            admin: Some(format!("admin{id}")),
            dial: None,
        });
        let listed = |hosts: &[(u64, &str)]| {
            let member = |&(node_id, host): &(u64, &str)| Member {
                node_id,
                peer_address: host.to_owned(),
                ..Member::default()
            };
            let members: Vec<_> = hosts.iter().map(member).collect();
            let addresses = admin_addresses(&configured, &members).into_iter();
            addresses.map(|it| format!("{}={}", it.node_id, it.address)).collect::<Vec<_>>()
        };

        assert_eq!(listed(&[]), ["1=admin1", "2=admin2", "3=admin3", "4=admin4"]);
        assert_eq!(
            listed(&[(2, "host2"), (3, "moved"), (4, "host1")]),
            ["4=admin1", "2=admin2", "3=admin3"]
        );
    }
}
