//! Metrics exporter: renders `/metrics` in the OpenMetrics text format.
//!
//! The documented contract is `cluster-config/monitoring/metrics.md`, which a test generates from
//! this page. Every series with a closed set of labels exists from the start, at 0. Units are base
//! units, and states are one-hot. Ledger metrics are equal on all nodes and are read with `max`;
//! node metrics are added up with `sum`. Values are read during the scrape, so nothing here is on
//! the path of a request.

mod backups;
mod calls;
mod consensus;
mod credentials;
mod deliveries;
mod leases;
mod ledger;
pub mod page;
mod peers;
mod portals;
pub mod process;
mod refunds;
mod repairs;
mod runtimes;
mod security;
mod storage;
mod webhooks;

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, text};
use prometheus_client::registry::Registry;
use stampede_backup::schedule::BackupStats;
use stampede_base::clock;
use stampede_base::counters::Histogram;
use stampede_consensus::NodeStatus;
use stampede_consensus::repair::report::RepairReport;
use stampede_domain::portal::{PortalName, Quota};
use stampede_domain::{LedgerTime, Series, Totals};
use stampede_gateways::WebhookMetrics;
use stampede_refunds::survey::RefundSurvey;
use stampede_storage::access::AccessState;
use stampede_storage::log::LogLatencies;
use stampede_storage::{RefundsDue, StorageError};
use stampede_transport::peers::PeerMetrics;
use stampede_transport::{CallMetrics, OnStorageError};

use self::page::Page;
pub use self::runtimes::Runtimes;
pub use self::security::{Reloaded, SecurityStats};
use super::health::{Check, Lifecycle, readiness_with};
use super::peer_watch::SharedFindings;
use super::status_watcher::StatusWatcher;
use super::storage_stats::StorageStatsCache;

/// Recorded in microseconds, shown in seconds.
const US_PER_SECOND: f64 = 1e6;

/// Source of the node's state for the page.
pub trait Observed: Send + Sync + 'static {
    fn status(&self) -> NodeStatus;
    fn counters(&self) -> &stampede_consensus::Metrics;
    /// Returns how many other voters this node, as leader, cannot reach.
    fn unheard_voters(&self) -> usize;
    /// Reads the ledger: blocks.
    ///
    /// # Errors
    /// The ledger could not be read.
    fn ledger(&self) -> Result<LedgerStats, StorageError>;
    /// The compatibility promise does not cover this method.
    #[doc(hidden)]
    fn repairs(&self) -> RepairReport {
        RepairReport::default()
    }
    /// The compatibility promise does not cover this method.
    #[doc(hidden)]
    fn access(&self) -> Arc<AccessState> {
        Arc::default()
    }
    /// Reads the default quota, those of `portals`, and the first of the others: blocks. The
    /// compatibility promise does not cover this method.
    #[doc(hidden)]
    fn quotas(&self, _portals: &[PortalName]) -> Result<Vec<Quota>, StorageError> {
        Ok(Vec::new())
    }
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
    /// Reads the ledger: blocks.
    ///
    /// # Errors
    /// The ledger could not be read, which is also reported to the node, or a value cannot be
    /// written as text.
    pub fn render(self: &Arc<Self>) -> Result<String, String> {
        let begun = Instant::now();
        let read = || {
            Ok::<_, StorageError>((
                self.observed.ledger()?,
                portals::Unpaid::read(&self.observed, &self.calls.portals)?,
            ))
        };
        let (mut stats, unpaid) = read().map_err(|error| {
            (self.on_storage_error)(&error);
            error.to_string()
        })?;
        let survey = self.figures.refunds.load_full();
        stats.oldest_refund_due_at = stats
            .oldest_refund_due_at
            .map(|first| survey.oldest_due_at.unwrap_or(first).min(first));
        let status = self.observed.status();
        let repairs = self.observed.repairs();
        let names = (self.names)();
        let mut registry = Registry::default();
        registry.register_collector(Box::new(Scrape {
            metrics: self.clone(),
            status,
            repairs,
            stats,
            unpaid,
            survey,
            names,
        }));
        let mut page = String::new();
        text::encode(&mut page, &registry).map_err(|error| error.to_string())?;
        self.scrape_us.record_us(begun.elapsed());
        Ok(page)
    }

    #[must_use]
    pub fn readiness(&self) -> Vec<Check> {
        readiness_with(&self.observed.status(), &self.observed.repairs(), &self.lifecycle)
    }
}

/// The values of one page, taken together.
struct Scrape<O> {
    metrics: Arc<Metrics<O>>,
    status: NodeStatus,
    repairs: RepairReport,
    stats: LedgerStats,
    unpaid: portals::Unpaid,
    survey: Arc<RefundSurvey>,
    names: NodeLabels,
}

impl<O> fmt::Debug for Scrape<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scrape").field("status", &self.status).finish_non_exhaustive()
    }
}

impl<O: Observed> Collector for Scrape<O> {
    fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
        let mut page = Page::new(encoder);
        self.encode_identity(&mut page)?;
        ledger::encode(&mut page, &self.stats)?;
        portals::encode_unpaid(&mut page, &self.unpaid)?;
        refunds::encode(&mut page, &self.stats.totals, &self.survey, LedgerTime(clock::unix_ms()))?;
        refunds::encode_node(&mut page, &self.metrics.figures.refund_calls, &self.survey)?;
        let observed = &self.metrics.observed;
        consensus::encode_state(
            &mut page,
            &self.status,
            observed.unheard_voters(),
            &self.metrics.seen,
        )?;
        consensus::encode_members(&mut page, &self.status, &self.metrics.seen)?;
        consensus::encode_client_results(&mut page, observed.counters())?;
        consensus::encode_work(&mut page, observed.counters())?;
        consensus::encode_latencies(&mut page, observed.counters(), &self.metrics.log_times)?;
        let others = self.metrics.seen.peers(&self.status);
        peers::encode(&mut page, &others, &self.metrics.peers)?;
        peers::encode_timing(&mut page, &others, &self.metrics.findings.lock())?;
        storage::encode_disk(&mut page, &self.metrics, &self.status)?;
        storage::encode(&mut page, &self.metrics.figures)?;
        repairs::encode(&mut page, &self.repairs)?;
        backups::encode(
            &mut page,
            &self.metrics.backups,
            &self.metrics.lifecycle.backup_problems(),
        )?;
        leases::encode(&mut page, &self.metrics.lifecycle.leases(), &self.stats)?;
        security::encode(&mut page, &self.metrics.security)?;
        credentials::encode(
            &mut page,
            &observed.access(),
            &self.metrics.security.denials,
            LedgerTime(clock::unix_ms()),
        )?;
        calls::encode(&mut page, &self.metrics.calls)?;
        webhooks::encode(&mut page, &self.metrics.notices)?;
        deliveries::encode(&mut page, &self.metrics.figures.deliveries)?;
        page.histogram(
            "stampede_scrape_duration_seconds",
            "Time to render this page, excluding the current scrape",
            &self.metrics.scrape_us,
            US_PER_SECOND,
        )?;
        page.counter(
            "stampede_log_lines_dropped",
            "Log lines lost because standard error was not read or could not be written",
            super::telemetry::dropped_lines(),
        )?;
        self.metrics.runtimes.encode(&mut page)?;
        process::encode(&mut page, self.metrics.started_at_ms)
    }
}

impl<O: Observed> Scrape<O> {
    fn encode_identity(&self, page: &mut Page<'_>) -> fmt::Result {
        let build = [
            ("version", env!("CARGO_PKG_VERSION")),
            ("revision", stampede_base::build_info::revision()),
            ("profile", if cfg!(debug_assertions) { "dev" } else { "release" }),
            ("features", self.metrics.features.as_str()),
        ];
        page.gauges(
            "stampede_build_info",
            "Version, revision, profile and features of this binary",
            [(build, 1_u64)],
        )?;
        let names = &self.names;
        let node = [
            ("node_id", names.node_id.as_str()),
            ("node_name", names.node_name.as_str()),
            ("cluster_id", names.cluster_id.as_str()),
            ("cluster_name", names.cluster_name.as_str()),
        ];
        page.gauges(
            "stampede_node_info",
            "Identity of this node and its cluster",
            [(node, 1_u64)],
        )?;
        let checks = readiness_with(&self.status, &self.repairs, &self.metrics.lifecycle);
        page.gauges(
            "stampede_healthcheck",
            "Checks of /readyz: 1 passes, 0 fails",
            checks.into_iter().map(|check| ([("name", check.name)], u64::from(check.is_ok))),
        )?;
        page.gauge(
            "stampede_draining",
            "1 while new calls should go to other nodes",
            u64::from(self.status.draining),
        )
    }
}

#[cfg(test)]
mod tests;
