//! A run in plain words: the fate of its orders, its faults, and their impact on buyers. The
//! summary and the report open with these texts.

use std::cmp::Reverse;

use stampede_chaos_util::stats::{duration, grouped};
use stampede_chaos_util::words::how_often;

use super::Verdict;
use crate::finding::OrderCount;
use crate::liveness::service::Service;
use crate::{Finding, Invariant};

impl Verdict {
    /// Returns `None` if the invariant does not apply to the run.
    #[must_use]
    pub fn finding(&self, invariant: Invariant) -> Option<&Finding> {
        self.invariants.iter().find(|finding| finding.id == invariant.id())
    }

    /// The counts of orders, such as `1,200 acknowledged, 0 lost, 0 issued twice`.
    #[must_use]
    pub fn orders_text(&self) -> String {
        let count = |invariant| self.finding(invariant)?.orders;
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
    #[must_use]
    pub fn faults_text(&self) -> String {
        let mut faults: Vec<_> = self.faults.clone().into_iter().collect();
        faults.sort_by_key(|(_, count)| Reverse(*count));

        let actions: Vec<String> = faults
            .into_iter()
            .map(|(name, count)| format!("{} {}", action(&name), how_often(count)))
            .collect();
        if actions.is_empty() { "none took effect".to_owned() } else { actions.join(", ") }
    }

    /// The surge, if the run had one.
    #[must_use]
    pub fn surge_text(&self) -> Option<String> {
        let surge = self.stats.as_ref()?.surge.as_ref()?;
        let name = if self.has_deliberate_overload() { "a deliberate overload" } else { "a peak" };
        let multiple = self
            .surge_by_capacity()
            .map(|times| format!(", {times:.1} times the measured capacity"));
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

    fn surge_by_capacity(&self) -> Option<f64> {
        let surge = self.stats.as_ref()?.surge.as_ref()?;
        Some(surge.offered_per_s / f64::from(self.sizing?.capacity_per_s.max(1)))
    }

    /// Whether the surge was set above the measured capacity, and the cluster shed orders. Any
    /// other surge is a peak that the cluster is expected to serve.
    fn has_deliberate_overload(&self) -> bool {
        let surge = self.stats.as_ref().and_then(|stats| stats.surge.as_ref());
        let has_shed = surge.is_some_and(|surge| surge.orders_shed > 0);
        has_shed && self.surge_by_capacity().is_some_and(|times| times > 1.0)
    }

    /// Returns `None` if the run had no deliberate overload, or was checked by an older tool.
    #[must_use]
    pub fn outside_surge(&self) -> Option<Service> {
        self.stats.as_ref()?.outside_surge.filter(|_| self.has_deliberate_overload())
    }

    /// The longest outage, the share of calls that needed no retry, and the latency. The last two
    /// leave out a deliberate overload, in which the cluster is meant to shed calls.
    #[must_use]
    pub fn buyer_impact(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(pause) = self.stats.as_ref().and_then(|stats| stats.longest_pause.as_ref()) {
            let length = pause.length_text();
            lines.push(format!(
                "the longest pause in service was {length}, {}",
                pause.circumstances()
            ));
        }

        let outside = self.outside_surge();
        let scope = if outside.is_some() { "outside the surge, " } else { "" };
        let overall_percent = self.availability.map(|availability| availability.answered_percent);
        if let Some(percent) = outside.map(|service| service.answered_percent).or(overall_percent) {
            lines.push(format!("{scope}{percent} % of calls were answered at the first attempt"));
        }
        if let Some(latency) = outside.map(|service| service.latency_ms).or(self.latency_ms) {
            let [p50, p99, max] = [latency.p50, latency.p99, latency.max].map(duration);
            lines.push(format!(
                "{scope}half of the writes took up to {p50}, 99 % up to {p99}, and the slowest \
                 {max}"
            ));
        }
        lines
    }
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
