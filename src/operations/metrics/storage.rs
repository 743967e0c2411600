//! Metrics of RocksDB, the disk and the ledger's invariants, as last sampled by
//! `operations::storage_stats`.

use std::fmt;

use stampede_consensus::NodeStatus;
use stampede_storage::StoreStats;

use super::Metrics;
use super::page::{Page, as_f64};
use crate::storage_stats::StorageStatsCache;

pub(super) fn encode_disk<O>(
    page: &mut Page<'_>,
    metrics: &Metrics<O>,
    status: &NodeStatus,
) -> fmt::Result {
    let disk = metrics.figures.last().disk;
    page.gauge(
        "stampede_storage_disk_size_bytes",
        "Size of the file system of the data directory",
        disk.size_bytes,
    )?;
    page.gauge(
        "stampede_storage_disk_free_bytes",
        "Free space available to this node on that file system",
        disk.free_bytes,
    )?;
    page.gauge(
        "stampede_storage_disk_floor_bytes",
        "Free space required for new orders (node.disk_floor); 0 turns the check off",
        metrics.disk_floor_bytes,
    )?;
    page.gauge(
        "stampede_storage_disk_below_floor",
        "1 from when free space falls below the floor until it is a quarter above the floor",
        u64::from(status.disk_low),
    )
}

pub(super) fn encode(page: &mut Page<'_>, stats: &StorageStatsCache) -> fmt::Result {
    let last = stats.last();
    page.gauge(
        "stampede_storage_asked_timestamp_seconds",
        "Unix time of the last successful sample of storage statistics; 0 if there is none",
        as_f64(last.at_ms) / 1e3,
    )?;
    let mut gauges = |name: &str, help: &str, of: fn(&StoreStats) -> u64| {
        page.gauges(
            name,
            help,
            [([("store", "log")], of(&last.log)), ([("store", "ledger")], of(&last.ledger))],
        )
    };
    gauges("stampede_storage_tables_bytes", "Size of a store's table files", |store| {
        store.tables_bytes
    })?;
    gauges("stampede_storage_memtables_bytes", "Size of a store's memtables", |store| {
        store.memtables_bytes
    })?;
    gauges(
        "stampede_storage_memtables_waiting",
        "Immutable memtables waiting for a flush",
        |store| store.memtables_waiting,
    )?;
    gauges(
        "stampede_storage_pending_compaction_bytes",
        "Estimated bytes that compactions have to rewrite",
        |store| store.pending_compaction_bytes,
    )?;
    gauges("stampede_storage_flushes_running", "Flushes in progress", |store| {
        store.flushes_running
    })?;
    gauges("stampede_storage_compactions_running", "Compactions in progress", |store| {
        store.compactions_running
    })?;
    gauges("stampede_storage_level0_files", "Table files at level 0", |store| store.level0_files)?;
    gauges("stampede_storage_write_stopped", "1 while RocksDB has stopped writes", |store| {
        u64::from(store.is_write_stopped)
    })?;
    gauges(
        "stampede_storage_delayed_write_rate_bytes",
        "Bytes per second to which RocksDB throttles writes; 0 if it does not",
        |store| store.delayed_write_rate_bytes,
    )?;
    gauges("stampede_storage_block_cache_bytes", "Size of the block cache", |store| {
        store.block_cache_bytes
    })?;
    gauges("stampede_storage_estimated_keys", "Estimated number of records", |store| store.keys)?;
    gauges("stampede_storage_open_snapshots", "RocksDB snapshots held by readers", |store| {
        store.open_snapshots
    })?;
    page.counters(
        "stampede_storage_background_errors",
        "Flushes and compactions that failed",
        [
            ([("store", "log")], last.log.background_errors),
            ([("store", "ledger")], last.ledger.background_errors),
        ],
    )?;
    let since_ms = last.paid_not_issued_since_ms.unwrap_or(last.at_ms);
    page.gauge(
        "stampede_paid_not_issued_age_seconds",
        "How long this node has seen paid orders without stamps; 0 if it sees none",
        as_f64(last.at_ms.saturating_sub(since_ms)) / 1e3,
    )?;
    page.counters(
        "stampede_invariant_violations",
        "Checks of the ledger's totals, run every 10 s, that found a violation",
        stats.violations().map(|(found, count)| ([("invariant", found.name())], count)),
    )
}
