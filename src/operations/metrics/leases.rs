//! Metrics of serial leases, and of the comparison with the backup target.

use std::fmt;

use stampede_backup::leases::LeaseStats;
use stampede_domain::Series;

use super::LedgerStats;
use super::page::{Page, as_f64};

/// Stands for a lease that does not run out.
const YEAR_SECONDS: f64 = 365.0 * 24.0 * 3600.0;

pub(super) fn encode(page: &mut Page<'_>, stats: &LeaseStats, ledger: &LedgerStats) -> fmt::Result {
    let is_active = ledger.totals.recovery.leases.target.is_some();
    page.gauge(
        "stampede_lease_active",
        "1 if the ledger issues only below the ceilings of a lease",
        u64::from(is_active),
    )?;
    let all = || ledger.series.iter().map(|series| ([("series", series.code.as_str())], series));
    let room = |series: &Series| match is_active {
        true => series.recovery.ceiling.saturating_sub(series.next_number() + series.reserved),
        false => series.free(),
    };
    page.gauges(
        "stampede_lease_free_serials",
        "Stamps that can be ordered before the lease is renewed; all free ones without a lease",
        all().map(|(labels, series)| (labels, room(series))),
    )?;
    let rates = stats.rates.lock().clone();
    let left = |series: &Series| {
        let rate =
            rates.get(&series.code).filter(|rate| **rate > 0.0 && room(series) < series.free());
        rate.map_or(YEAR_SECONDS, |rate| (as_f64(room(series)) / rate).min(YEAR_SECONDS))
    };
    page.gauges(
        "stampede_lease_left_seconds",
        "Time until the series reaches its ceiling at the recent rate; at most a year",
        all().map(|(labels, series)| (labels, left(series))),
    )?;
    page.gauge(
        "stampede_lease_failing",
        "1 if this node leads, and cannot keep the lease",
        u64::from(stats.is_failing()),
    )?;
    page.counter(
        "stampede_lease_failures",
        "Failed attempts to keep the lease",
        stats.failures.get(),
    )?;
    page.gauge(
        "stampede_history_unchecked",
        "1 if this node cannot compare its history with the backup target",
        u64::from(stats.is_unchecked()),
    )
}
