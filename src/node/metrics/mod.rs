//! Assembly of `/metrics` from the metrics of each crate, and those of the node itself.
//!
//! The documented contract is `cluster-config/monitoring/metrics.md`, which a test generates from
//! this page. Every series with a closed set of labels exists from the start, at 0. Units are base
//! units, and states are one-hot. Ledger metrics are equal on all nodes and are read with `max`;
//! node metrics are added up with `sum`. Values are read during the scrape, so nothing here is on
//! the path of a request.

mod ledger;
mod peers;
mod portals;
pub mod process;
mod runtimes;
mod security;
mod storage;
pub(crate) mod waits;

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use stampede_backup::schedule::BackupStats;
use stampede_base::clock;
use stampede_base::metrics::publish::{Page, US_PER_SECOND};
use stampede_base::metrics::{Counter, Histogram};
use stampede_consensus::NodeStatus;
use stampede_consensus::health::fitness::FitnessStatus;
use stampede_consensus::repair::report::RepairReport;
use stampede_domain::access::AccessState;
use stampede_domain::portal::{PortalName, Quota};
use stampede_domain::{LedgerTime, Series, Totals};
use stampede_gateways::WebhookMetrics;
use stampede_net::CallMetrics;
use stampede_net::errors::OnStorageError;
use stampede_peers::PeerMetrics;
use stampede_refunds::survey::RefundSurvey;
use stampede_storage::log::LogLatencies;
use stampede_storage::{RefundsDue, StorageError};

pub use self::runtimes::Runtimes;
pub(crate) use self::security::Reloaded;
pub use self::security::SecurityStats;
use stampede_health::Check;

use super::peer_watch::SharedFindings;
use super::status_watcher::StatusWatcher;
use super::storage_stats::StorageStatsCache;
use crate::readiness::{Lifecycle, readiness};

/// Source of the node's state for the page.
pub trait Observed: Send + Sync + 'static {
    fn status(&self) -> NodeStatus;
    fn counters(&self) -> &stampede_consensus::Metrics;
    /// Returns how many other voters this node, as leader, cannot reach.
    fn unheard_voters(&self) -> usize;
    /// Reads the ledger's statistics. This blocks the thread.
    ///
    /// # Errors
    /// The ledger could not be read.
    fn ledger(&self) -> Result<LedgerStats, StorageError>;
    fn repairs(&self) -> RepairReport;
    fn fitness_status(&self) -> FitnessStatus;
    fn access(&self) -> Arc<AccessState>;
    /// Reads the default quota, the quotas of `portals`, and a limited number of other portals'
    /// quotas. This blocks the thread.
    ///
    /// # Errors
    /// The ledger could not be read.
    fn quotas(&self, portals: &[PortalName]) -> Result<Vec<Quota>, StorageError>;
}

#[derive(Debug, Clone, Default)]
pub struct LedgerStats {
    pub totals: Totals,
    pub series: Vec<Series>,
    pub refunds_due: RefundsDue,
    pub oldest_refund_due_at: Option<LedgerTime>,
}

/// Identity of this node and its cluster, as label values.
#[derive(Debug, Clone)]
pub struct NodeLabels {
    pub node_id: String,
    pub node_name: String,
    pub cluster_id: String,
    pub cluster_name: String,
}

pub struct Metrics<O> {
    pub observed: O,
    /// A function, because the cluster's id and name are only known after `init`.
    pub names: Box<dyn Fn() -> NodeLabels + Send + Sync>,
    pub calls: Arc<CallMetrics>,
    pub notices: Arc<WebhookMetrics>,
    pub peers: Arc<PeerMetrics>,
    pub runtimes: Runtimes,
    pub log_times: Arc<LogLatencies>,
    /// Set when the read pool starts, which is after the metrics port opens.
    pub records_read: OnceLock<Arc<Counter>>,
    /// Sampled periodically by a background task.
    pub figures: Arc<StorageStatsCache>,
    /// Updated by the peer watch.
    pub findings: SharedFindings,
    pub backups: Arc<BackupStats>,
    pub security: Arc<SecurityStats>,
    /// Microseconds that each earlier scrape took.
    pub scrape_us: Histogram,
    pub lifecycle: Arc<Lifecycle>,
    pub seen: Arc<StatusWatcher>,
    /// See `node.disk_floor`.
    pub disk_floor_bytes: u64,
    /// Unix milliseconds.
    pub started_at_ms: u64,
    /// Build features that a release cannot contain.
    pub features: String,
    pub on_storage_error: OnStorageError,
}

impl<O: Observed> Metrics<O> {
    /// Renders the metrics page. This reads the ledger, and so blocks the thread.
    ///
    /// # Errors
    /// The ledger could not be read, which is also reported to the node.
    pub fn render(self: &Arc<Self>) -> Result<String, String> {
        let begun = Instant::now();
        let report = |error: StorageError| {
            (self.on_storage_error)(&error);
            error.to_string()
        };
        let mut stats = self.observed.ledger().map_err(report)?;
        let unpaid = portals::Unpaid::read(&self.observed, &self.calls.portals).map_err(report)?;
        self.notices.label(self.calls.portals.labelled());
        let survey = self.figures.refunds.load_full();
        stats.oldest_refund_due_at = stats
            .oldest_refund_due_at
            .map(|first| survey.oldest_due_at.unwrap_or(first).min(first));
        let status = self.observed.status();
        let repairs = self.observed.repairs();
        let now = LedgerTime(clock::unix_ms());
        let page = Page::render(|page| {
            publish_ledger(page, &stats, &unpaid, &survey, now);
            self.publish_node(page, &status, &repairs);
            self.publish_consensus(page, &status, &repairs);
            self.publish_storage(page, &status, now);
            self.publish_ports(page);
            self.publish_tasks(page, &stats, &survey);
            self.publish_process(page);
        });
        self.scrape_us.record_us(begun.elapsed());
        Ok(page)
    }

    #[must_use]
    pub fn readiness(&self) -> Vec<Check> {
        self.checks_of(&self.observed.status(), &self.observed.repairs())
    }

    fn checks_of(&self, status: &NodeStatus, repairs: &RepairReport) -> Vec<Check> {
        readiness(status, repairs, &self.observed.fitness_status(), &self.lifecycle)
    }

    fn publish_node(&self, page: &mut Page, status: &NodeStatus, repairs: &RepairReport) {
        let checks = self.checks_of(status, repairs);
        self.observed.fitness_status().publish(page);
        publish_identity(page, &(self.names)(), &self.features, &checks);
        page.gauge(
            "stampede_draining",
            "1 while new calls should go to other nodes",
            status.draining,
        );
    }

    fn publish_consensus(&self, page: &mut Page, status: &NodeStatus, repairs: &RepairReport) {
        let others = self.seen.peers(status);
        stampede_consensus::metrics::publish(page, self.observed.counters());
        stampede_consensus::status_metrics::publish_state(
            page,
            status,
            self.observed.unheard_voters(),
        );
        stampede_consensus::status_metrics::publish_members(page, status, &others);
        stampede_consensus::repair::metrics::publish(page, repairs);
        waits::publish(page, &others, repairs);
        stampede_peers::publish_calls(page, &others, &self.peers);
        peers::publish_timing(page, &others, &self.findings.lock());
        peers::publish_secrets(page, &self.findings.lock());
        page.counter(
            "stampede_raft_leader_changes_seen_total",
            "Leader changes seen by this node",
            self.seen.leader_changes(),
        );
    }

    fn publish_storage(&self, page: &mut Page, status: &NodeStatus, now: LedgerTime) {
        stampede_storage::metrics::publish_log(page, &self.log_times);
        stampede_storage::metrics::publish_api_keys(page, &self.observed.access(), now);
        storage::publish_disk(page, self, status);
        storage::publish(page, &self.figures);
        page.counter(
            "stampede_ledger_records_read_total",
            "Look-ups and cursor moves of the threads that serve reads of the ledger",
            self.records_read.get().map_or(0, |records| records.get()),
        );
    }

    fn publish_ports(&self, page: &mut Page) {
        stampede_net::metrics::publish(page, &self.calls);
        stampede_net::security::publish_denials(page, &self.security.denials);
        stampede_gateways::metrics::publish(page, &self.notices);
        security::publish(page, &self.security);
    }

    fn publish_tasks(&self, page: &mut Page, stats: &LedgerStats, survey: &RefundSurvey) {
        let tasks = &self.lifecycle.tasks;
        let problems = self.lifecycle.backup_problems();
        tasks.refunds.publish(page);
        stampede_backup::schedule::metrics::publish(page, &self.backups, &problems);
        stampede_backup::leases::metrics::publish(
            page,
            &tasks.leases,
            &stats.totals,
            &stats.series,
        );
        stampede_refunds::ledger_metrics::publish_survey_time(page, survey);
        stampede_webhooks::metrics::publish(page, &tasks.deliveries);
    }

    fn publish_process(&self, page: &mut Page) {
        page.histogram(
            "stampede_scrape_duration_seconds",
            "Time to render this page, excluding the current scrape",
            &self.scrape_us,
            US_PER_SECOND,
        );
        super::telemetry::publish(page);
        page.gauge(
            "stampede_unclean_start",
            "1 if this node's previous run ended in a crash, a kill or a fatal error",
            self.lifecycle.tasks.is_unclean_start.load(Relaxed),
        );
        self.runtimes.publish(page);
        process::publish(page, self.started_at_ms);
    }
}

fn publish_identity(page: &mut Page, names: &NodeLabels, features: &str, checks: &[Check]) {
    let build = [
        ("version", env!("CARGO_PKG_VERSION")),
        ("revision", stampede_base::build_info::revision()),
        ("profile", if cfg!(debug_assertions) { "dev" } else { "release" }),
        ("features", features),
    ];
    page.gauges(
        "stampede_build_info",
        "Version, revision, profile and features of this binary",
        [(build, 1_u64)],
    );
    let node = [
        ("node_id", names.node_id.as_str()),
        ("node_name", names.node_name.as_str()),
        ("cluster_id", names.cluster_id.as_str()),
        ("cluster_name", names.cluster_name.as_str()),
    ];
    page.gauges("stampede_node_info", "Identity of this node and its cluster", [(node, 1_u64)]);
    page.gauges(
        "stampede_healthcheck",
        "Checks of /readyz: 1 passes, 0 fails",
        checks.iter().map(|check| ([("name", check.name)], check.is_ok)),
    );
}

/// Publishes the metrics that are equal on all nodes.
fn publish_ledger(
    page: &mut Page,
    stats: &LedgerStats,
    unpaid: &portals::Unpaid,
    survey: &RefundSurvey,
    now: LedgerTime,
) {
    ledger::publish(page, stats);
    portals::publish_unpaid(page, unpaid);
    stampede_refunds::ledger_metrics::publish(page, &stats.totals, survey, now);
}

#[cfg(test)]
mod tests;
