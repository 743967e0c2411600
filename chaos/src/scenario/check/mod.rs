//! Validation of a scenario's values. Each error names the offending key.
//!
//! A rule that two features cannot be used together belongs in `exclusions`, so that the manual
//! lists it.

mod disaster;
mod documents;
mod exclusions;
mod faults;
mod portals;
mod refunds;
mod surge;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use anyhow::ensure;

use super::{Scenario, Share, Span};
use crate::limits;

const MILLISECOND: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Validates a scenario's values and their combinations.
///
/// # Errors
/// A value is out of range, or cannot be combined with another.
pub fn check(scenario: &Scenario) -> anyhow::Result<()> {
    check_name(&scenario.name)?;
    scenario.alerts.check()?;
    check_positive("cluster.nodes", scenario.cluster.nodes, limits::NODES_MAX)?;
    scenario.cluster.cpu.map_or(Ok(()), |share| faults::check_cpu("cluster.cpu", share))?;
    let phases = &scenario.phases;
    let faults_max =
        if scenario.curve.is_some() { limits::CURVE_LENGTH_MAX } else { limits::PHASE_MAX };
    ensure!(
        !phases.faults.get().is_zero(),
        "phases.faults is missing or 0; set it, such as \"30s\""
    );
    check_span_range("phases.warm_up", phases.warm_up, SECOND, limits::PHASE_MAX)?;
    check_span_range("phases.faults", phases.faults, SECOND, faults_max)?;
    check_span_range("phases.settle", scenario.phases.settle, Duration::ZERO, limits::PHASE_MAX)?;
    check_traffic(scenario)?;
    check_clients(scenario)?;
    faults::check(scenario)?;
    check_incidents(scenario)?;
    disaster::check(scenario)?;
    documents::check(scenario)?;
    documents::check_calls(scenario)?;
    portals::check(scenario)?;
    refunds::check(scenario)?;
    surge::check(scenario)?;
    let share = scenario.bounds.goodput_share.unwrap_or(1.0);
    ensure!(
        share > 0.0 && share <= 1.0,
        "bounds.goodput_share must be above 0 and at most 1, but is {share}"
    );
    ensure!(
        scenario.bounds.p99_factor >= 1.0,
        "bounds.p99_factor must be at least 1, but is {}",
        scenario.bounds.p99_factor
    );
    exclusions::check(scenario)?;
    check_guards(scenario)
}

fn check_name(name: &str) -> anyhow::Result<()> {
    let is_plain = !name.is_empty()
        && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
    ensure!(is_plain, "name must consist of a-z, 0-9 and -, but is {name:?}");
    check_positive("name (length)", name.len(), limits::NAME_CHARS_MAX)
}

fn check_traffic(scenario: &Scenario) -> anyhow::Result<()> {
    let traffic = &scenario.traffic;
    check_positive("traffic.orders", traffic.orders.per_second(), limits::ORDERS_PER_S_MAX)?;
    check_positive(
        "traffic.stamps_per_order_min",
        traffic.stamps_per_order_min,
        limits::STAMPS_PER_ORDER_MAX,
    )?;
    check_range(
        "traffic.stamps_per_order_max",
        traffic.stamps_per_order_max,
        traffic.stamps_per_order_min,
        limits::STAMPS_PER_ORDER_MAX,
    )?;
    check_positive("traffic.accounts", traffic.accounts, limits::ACCOUNTS_MAX)?;
    check_span_range(
        "traffic.payment_window",
        traffic.payment_window,
        SECOND,
        limits::PAYMENT_WINDOW_MAX,
    )?;
    for (key, span) in [
        ("traffic.think_time_max", traffic.think_time_max),
        ("traffic.notice_delay_max", traffic.notice_delay_max),
        ("traffic.repeat_delay_max", traffic.repeat_delay_max),
        ("traffic.void_delay_max", traffic.void_delay_max),
    ] {
        check_delay(key, span, Duration::ZERO)?;
    }
    if let Some(interval) = traffic.audit_interval {
        check_delay("traffic.audit_interval", interval, Duration::from_millis(100))?;
    }
    let shares = &traffic.shares;
    let endings = shares.cancel.ppm() + shares.never_pay.ppm() + shares.pay_late.ppm();
    ensure!(
        endings <= Share::WHOLE,
        "traffic.shares: cancel, never_pay and pay_late together must be at most 100%"
    );
    let after_issue = shares.void.ppm() + shares.stamp.ppm();
    ensure!(
        after_issue <= Share::WHOLE,
        "traffic.shares: void and stamp together must be at most 100%"
    );
    if let Some(policy) = &traffic.policy {
        check_positive("traffic.policy.void_refund_percent", policy.void_refund_percent, 100)?;
        let key = "traffic.policy.void_window";
        check_span_range(key, policy.void_window, SECOND, limits::VOID_WINDOW_MAX)?;
    }
    check_series(scenario)?;
    check_bulk(scenario)?;
    check_prefill(scenario)
}

fn check_bulk(scenario: &Scenario) -> anyhow::Result<()> {
    let traffic = &scenario.traffic;
    let (Some(bulk), Some(series)) = (&traffic.bulk, traffic.bulk_series()) else { return Ok(()) };
    check_positive("traffic.bulk.orders", bulk.orders, limits::BULK_ORDERS_MAX)?;
    check_positive(
        "traffic.bulk.orders times traffic.stamps_per_order_max",
        series.capacity,
        limits::SERIES_STAMPS_MAX,
    )?;
    check_positive("traffic.bulk.batch", bulk.batch, limits::BATCH_COMMANDS_MAX)?;
    check_positive("traffic.bulk.senders", bulk.senders, limits::BULK_SENDERS_MAX)?;
    check_span_range("traffic.bulk.within", bulk.within, MILLISECOND, limits::WALL_TIME_MAX)?;
    check_series_code("traffic.bulk.series", &series.code)?;
    let is_own = traffic.series.iter().all(|other| other.code != series.code);
    ensure!(
        is_own,
        "traffic.bulk.series is {}, which is also in traffic.series: choose another code",
        series.code
    );
    Ok(())
}

fn check_prefill(scenario: &Scenario) -> anyhow::Result<()> {
    let prefill = scenario.traffic.prefill;
    let first = &scenario.traffic.series[0];
    check_range("traffic.prefill", prefill, 0, limits::PREFILL_ORDERS_MAX)?;
    ensure!(
        u64::from(prefill) < first.capacity,
        "traffic.prefill is {prefill}, which would sell out the first series, {}: raise its \
         capacity",
        first.code
    );
    Ok(())
}

fn check_series(scenario: &Scenario) -> anyhow::Result<()> {
    let series = &scenario.traffic.series;
    check_positive("traffic.series (count)", series.len(), limits::SERIES_MAX)?;
    let codes: BTreeSet<&String> = series.iter().map(|one| &one.code).collect();
    ensure!(codes.len() == series.len(), "traffic.series: two series have the same code");
    let whole: u32 = series.iter().map(|one| one.share.ppm()).sum();
    ensure!(
        whole == Share::WHOLE,
        "traffic.series: the shares must add up to 100%, but add up to {whole} parts per million"
    );
    for one in series {
        check_series_code("traffic.series", &one.code)?;
        check_positive("traffic.series.capacity", one.capacity, limits::SERIES_STAMPS_MAX)?;
        check_positive("traffic.series.face_value_idr", one.face_value_idr, 1_000_000)?;
    }
    Ok(())
}

fn check_series_code(key: &str, code: &str) -> anyhow::Result<()> {
    let is_crockford = |b: u8| {
        b.is_ascii_digit() || (b.is_ascii_uppercase() && !matches!(b, b'I' | b'L' | b'O' | b'U'))
    };
    let is_code = code.len() == 3 && code.bytes().all(is_crockford);
    ensure!(
        is_code,
        "{key}: code must be three characters of 0-9 and A-Z, without I, L, O and U, but is \
         {code:?}"
    );
    Ok(())
}

fn check_clients(scenario: &Scenario) -> anyhow::Result<()> {
    let clients = &scenario.clients;
    check_delay("clients.attempt_deadline", clients.attempt_deadline, MILLISECOND)?;
    check_delay("clients.retry_pause", clients.retry_pause, MILLISECOND)?;
    check_delay("clients.retry_pause_max", clients.retry_pause_max, clients.retry_pause.get())?;
    check_positive("clients.attempts_max", clients.attempts_max, limits::ATTEMPTS_MAX)?;
    check_positive(
        "clients.connection_calls_max",
        clients.connection_calls_max,
        limits::CONNECTION_CALLS_MAX,
    )?;
    check_positive(
        "clients.buyers_in_flight_max",
        clients.buyers_in_flight_max,
        limits::BUYERS_IN_FLIGHT_MAX,
    )
}

fn check_incidents(scenario: &Scenario) -> anyhow::Result<()> {
    let traffic = &scenario.traffic;
    let shares = &scenario.traffic.shares;
    if let Some(span) = traffic.notice_retry_max {
        check_delay("traffic.notice_retry_max", span, MILLISECOND)?;
    }
    let together = shares.reversal.ppm() + shares.wrong_entry.ppm() + shares.seller_fault.ppm();
    ensure!(
        together <= Share::WHOLE,
        "traffic.shares: reversal, wrong_entry and seller_fault together must be at most 100%"
    );
    ensure!(
        !traffic.reconcile || traffic.loses_notices(),
        "traffic.reconcile needs traffic.notice_retry_max or traffic.shares.lost_notice"
    );
    Ok(())
}

fn check_guards(scenario: &Scenario) -> anyhow::Result<()> {
    let guards = &scenario.guards;
    let nodes = scenario.cluster.nodes;
    // `guards.wall_time` must cover the traffic and the longest stay of the last buyer. A shorter
    // limit could stop a healthy run.
    let length = scenario.traffic_length() + scenario.stay_max();
    check_span_range("guards.wall_time", guards.wall_time, length, limits::WALL_TIME_MAX)?;
    if let Some(margin) = guards.quorum_margin {
        check_range("guards.quorum_margin", margin, 0, nodes - (nodes / 2 + 1))?;
    }
    if let Some(silence) = guards.no_contact {
        check_span_range("guards.no_contact", silence, SECOND, limits::WALL_TIME_MAX)?;
    }
    let lasts = guards.money_at_risk.map(|money| money.lasts).unwrap_or_default();
    check_span_range("guards.money_at_risk.lasts", lasts, Duration::ZERO, limits::WALL_TIME_MAX)
}

fn check_range<T: PartialOrd + Display>(key: &str, value: T, min: T, max: T) -> anyhow::Result<()> {
    ensure!(value >= min && value <= max, "{key} must be {min} to {max}, but is {value}");
    Ok(())
}

fn check_positive<T>(key: &str, value: T, max: T) -> anyhow::Result<()>
where
    T: PartialOrd + Display + From<u8>,
{
    check_range(key, value, T::from(1), max)
}

fn check_delay(key: &str, value: Span, min: Duration) -> anyhow::Result<()> {
    check_span_range(key, value, min, limits::DELAY_MAX)
}

fn check_span_range(key: &str, value: Span, min: Duration, max: Duration) -> anyhow::Result<()> {
    check_range(key, value, min.into(), max.into())
}
