//! Metrics of RocksDB, the disk and the ledger's invariants, as last sampled by
//! `node::storage_stats`.

use stampede_base::metrics::publish::{Page, as_f64};
use stampede_consensus::NodeStatus;

use super::Metrics;
use crate::storage_stats::StorageStatsCache;

pub(super) fn publish_disk<O>(page: &mut Page, metrics: &Metrics<O>, status: &NodeStatus) {
    let disk = metrics.figures.last().disk;
    page.gauge(
        "stampede_storage_disk_size_bytes",
        "Size of the file system of the data directory",
        disk.size_bytes,
    );
    page.gauge(
        "stampede_storage_disk_free_bytes",
        "Free space available to this node on that file system",
        disk.free_bytes,
    );
    page.gauge(
        "stampede_storage_disk_floor_bytes",
        "Free space required for new orders (node.disk_floor); 0 turns the check off",
        metrics.disk_floor_bytes,
    );
    page.gauge(
        "stampede_storage_disk_below_floor",
        "1 from when free space falls below the minimum until it is a quarter above the minimum",
        status.disk_low,
    );
}

pub(super) fn publish(page: &mut Page, stats: &StorageStatsCache) {
    let last = stats.last();
    page.gauge(
        "stampede_storage_asked_timestamp_seconds",
        "Unix time of the last successful sample of storage statistics; 0 if there is none",
        as_f64(last.at_ms) / 1e3,
    );
    stampede_storage::metrics::publish_stores(page, &last.log, &last.ledger);
    let since_ms = last.paid_not_issued_since_ms.unwrap_or(last.at_ms);
    page.gauge(
        "stampede_paid_not_issued_age_seconds",
        "How long this node has seen paid orders without stamps; 0 if it sees none",
        as_f64(last.at_ms.saturating_sub(since_ms)) / 1e3,
    );
    page.counters(
        "stampede_invariant_violations_total",
        "Checks of the ledger's totals, run every 10 s, that found a violation",
        stats.violations().map(|(found, count)| ([("invariant", found.name())], count)),
    );
}
