//! Metrics of the log's latency, of RocksDB and of the stored API keys.

use stampede_base::metrics::publish::{Page, US_PER_SECOND, as_f64};
use stampede_domain::LedgerTime;
use stampede_domain::access::AccessState;
use strum::IntoEnumIterator;

use crate::StoreStats;
use crate::ledger::derived::DerivedData;
use crate::log::LogLatencies;

pub fn publish_log(page: &mut Page, log: &LogLatencies) {
    page.histogram(
        "stampede_raft_log_sync_duration_seconds",
        "Time of one log write with its fsync",
        &log.sync_us,
        US_PER_SECOND,
    );
    page.histogram(
        "stampede_raft_log_persist_duration_seconds",
        "Time from queueing an append until it was durable",
        &log.persist_us,
        US_PER_SECOND,
    );
}

pub fn publish_stores(page: &mut Page, log: &StoreStats, ledger: &StoreStats) {
    let mut gauges = |name: &str, help: &str, value: fn(&StoreStats) -> u64| {
        page.gauges(
            name,
            help,
            [([("store", "log")], value(log)), ([("store", "ledger")], value(ledger))],
        );
    };
    gauges("stampede_storage_tables_bytes", "Size of a store's table files", |store| {
        store.tables_bytes
    });
    gauges("stampede_storage_memtables_bytes", "Size of a store's memtables", |store| {
        store.memtables_bytes
    });
    gauges(
        "stampede_storage_memtables_waiting",
        "Immutable memtables waiting for a flush",
        |store| store.memtables_waiting,
    );
    gauges(
        "stampede_storage_pending_compaction_bytes",
        "Estimated bytes that compactions have to rewrite",
        |store| store.pending_compaction_bytes,
    );
    gauges("stampede_storage_flushes_running", "Flushes in progress", |store| {
        store.flushes_running
    });
    gauges("stampede_storage_compactions_running", "Compactions in progress", |store| {
        store.compactions_running
    });
    gauges("stampede_storage_level0_files", "Table files at level 0", |store| store.level0_files);
    gauges("stampede_storage_write_stopped", "1 while RocksDB has stopped writes", |store| {
        u64::from(store.is_write_stopped)
    });
    gauges(
        "stampede_storage_delayed_write_rate_bytes",
        "Bytes per second to which RocksDB throttles writes; 0 if it does not",
        |store| store.delayed_write_rate_bytes,
    );
    gauges("stampede_storage_block_cache_bytes", "Size of the block cache", |store| {
        store.block_cache_bytes
    });
    gauges("stampede_storage_estimated_keys", "Estimated number of records", |store| store.keys);
    gauges("stampede_storage_open_snapshots", "RocksDB snapshots held by readers", |store| {
        store.open_snapshots
    });
    page.counters(
        "stampede_storage_derived_data_discarded_total",
        "Times that faulty or missing derived data was discarded, to be built again",
        DerivedData::iter().map(|data| ([("data", data.name())], data.discards().get())),
    );
    page.counters(
        "stampede_storage_background_errors_total",
        "Flushes and compactions that failed",
        [
            ([("store", "log")], log.background_errors),
            ([("store", "ledger")], ledger.background_errors),
        ],
    );
}

pub fn publish_api_keys(page: &mut Page, access: &AccessState, now: LedgerTime) {
    // Anyone can read the metrics page without credentials, so omit the holder's name, which may
    // identify a person.
    let keys: Vec<_> = access
        .expiring_keys(now)
        .map(|(id, key, expires_at)| (hex::encode(id), key, expires_at))
        .collect();
    let labelled = || {
        keys.iter().map(|(id, key, expires_at)| {
            (
                [("key_id", id.as_str()), ("role", key.holder.role.name())],
                key.created_at.0 / 1_000,
                expires_at.0 / 1_000,
            )
        })
    };
    page.gauges(
        "stampede_api_key_expiry_timestamp_seconds",
        "Unix time at which a valid API key expires, for each that does",
        labelled().map(|(labels, _, end)| (labels, as_f64(end))),
    );
    page.gauges(
        "stampede_api_key_lifetime_seconds",
        "Time from the creation of that key to its expiry",
        labelled().map(|(labels, start, end)| (labels, as_f64(end.saturating_sub(start)))),
    );
}
