//! A run in plain words: the fate of its orders, its faults, and their impact on buyers.

use std::cmp::Reverse;

use stampede_chaos_checks::liveness::service::Service;
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_checks::{Invariant, OrderCount};
use stampede_chaos_util::stats::{duration, grouped};
use stampede_chaos_util::words::how_often;

pub(super) fn orders(verdict: &Verdict) -> String {
    let count = |invariant| verdict.finding(invariant)?.orders;
    let counts = count(Invariant::Durability).zip(count(Invariant::UniqueSerials));
    let Some((lost, twice)) = counts else {
        return "unknown; `stampede-chaos recheck` counts them".to_owned();
    };

    let affected = |count: OrderCount| number(count.affected, count.is_exact);
    let acknowledged = number(lost.acknowledged, lost.is_exact);
    let losses = match count(Invariant::Restore) {
        Some(announced) => format!(
            "{} lost as the restore announced, {} lost otherwise",
            affected(announced),
            affected(lost)
        ),
        None => format!("{} lost", affected(lost)),
    };
    format!("{acknowledged} acknowledged, {losses}, {} issued twice", affected(twice))
}

/// The faults that took effect, with the most frequent first.
pub(super) fn faults(verdict: &Verdict) -> String {
    let mut faults: Vec<_> = verdict.faults.clone().into_iter().collect();
    faults.sort_by_key(|(_, count)| Reverse(*count));

    let actions: Vec<String> = faults
        .into_iter()
        .map(|(name, count)| format!("{} {}", action(&name), how_often(count)))
        .collect();
    if actions.is_empty() { "none took effect".to_owned() } else { actions.join(", ") }
}

pub(super) fn surge(verdict: &Verdict) -> Option<String> {
    let surge = verdict.stats.as_ref()?.surge.as_ref()?;
    let name = if has_deliberate_overload(verdict) { "a deliberate overload" } else { "a peak" };
    let multiple =
        surge_by_capacity(verdict).map(|times| format!(", {times:.1} times the measured capacity"));
    let shed = match surge.orders_shed {
        0 => "no order".to_owned(),
        count => format!("{} attempts to order", grouped(count)),
    };

    Some(format!(
        "{name} of {:.0} orders/s for {}{}; the cluster sold {:.0} a second, and shed {shed}",
        surge.offered_per_s,
        duration(surge.peak_ms),
        multiple.unwrap_or_default(),
        surge.sold_per_s
    ))
}

fn surge_by_capacity(verdict: &Verdict) -> Option<f64> {
    let surge = verdict.stats.as_ref()?.surge.as_ref()?;
    Some(surge.offered_per_s / f64::from(verdict.sizing?.capacity_per_s.max(1)))
}

/// Whether the surge was set above the measured capacity, and the cluster shed orders. Any other
/// surge is a peak that the cluster is expected to serve.
fn has_deliberate_overload(verdict: &Verdict) -> bool {
    let surge = verdict.stats.as_ref().and_then(|stats| stats.surge.as_ref());
    let has_shed = surge.is_some_and(|surge| surge.orders_shed > 0);
    has_shed && surge_by_capacity(verdict).is_some_and(|times| times > 1.0)
}

/// Returns `None` if the run had no deliberate overload, or was checked by an older tool.
pub(super) fn outside_surge(verdict: &Verdict) -> Option<Service> {
    verdict.stats.as_ref()?.outside_surge.filter(|_| has_deliberate_overload(verdict))
}

/// The longest outage, the share of calls that needed no retry, and the latency. The last two leave
/// out a deliberate overload, in which the cluster is meant to shed calls.
pub(super) fn impact(verdict: &Verdict) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(pause) = verdict.stats.as_ref().and_then(|stats| stats.longest_pause.as_ref()) {
        let length = pause.length_text();
        lines.push(format!("the longest pause in service was {length}, {}", pause.circumstances()));
    }

    let outside = outside_surge(verdict);
    let scope = if outside.is_some() { "outside the surge, " } else { "" };
    let overall_percent = verdict.availability.map(|availability| availability.answered_percent);
    if let Some(percent) = outside.map(|service| service.answered_percent).or(overall_percent) {
        lines.push(format!("{scope}{percent} % of calls were answered at the first attempt"));
    }
    if let Some(latency) = outside.map(|service| service.latency_ms).or(verdict.latency_ms) {
        let [p50, p99, max] = [latency.p50, latency.p99, latency.max].map(duration);
        lines.push(format!(
            "{scope}half of the writes took up to {p50}, 99 % up to {p99}, and the slowest {max}"
        ));
    }
    lines
}

/// Formats a count. Incomplete evidence never reads as zero.
fn number(count: u64, is_exact: bool) -> String {
    match count {
        _ if is_exact => grouped(count),
        0 => "unknown whether any were".to_owned(),
        _ => format!("at least {}", grouped(count)),
    }
}

/// Describes the common faults. The others keep the name under which the manual lists them.
fn action(name: &str) -> String {
    let action = match name {
        "kill-leader" => "killed the leader",
        "kill-follower" => "killed a follower",
        "kill-all" => "killed every node",
        "pause-leader" => "paused the leader",
        "pause-follower" => "paused a follower",
        "lose-all" => "wiped every disk",
        "lose-majority" => "wiped the disks of a majority",
        other => return format!("injected {other}"),
    };
    action.to_owned()
}
