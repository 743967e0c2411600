//! V23: under steady load and repeated faults, a node's resource use does not grow.
//!
//! This is checked in scenarios with `bounds.growth`. The fault phase is split into thirds. Caches
//! fill during the first, so the last is compared with the second. The comparison uses medians,
//! because buffers and logs fill and empty in cycles. Memory and descriptors belong to one process:
//! a node that was restarted has released whatever it leaked, and proves nothing. The ledger keeps
//! every order, so its size is measured per order.
//!
//! A run that is too short for caches to fill, such as an overload, uses `bounds.memory` instead.

use std::fmt;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::{Footprint, Phase};
use stampede_chaos_util::stats::{float, grouped, percentile};

use crate::{Evidence, Finding, Invariant};

/// The fewest samples that each third of the fault phase needs for a meaningful median.
const SAMPLES_MIN: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Resource {
    MemoryKib,
    Descriptors,
    LogKib,
    LedgerBytesPerOrder,
}

impl Resource {
    const ALL: [Self; 4] =
        [Self::MemoryKib, Self::Descriptors, Self::LogKib, Self::LedgerBytesPerOrder];

    fn name(self) -> &'static str {
        match self {
            Self::MemoryKib => "KiB of memory",
            Self::Descriptors => "file descriptors",
            Self::LogKib => "KiB of log",
            Self::LedgerBytesPerOrder => "bytes of ledger per order",
        }
    }

    fn is_per_process(self) -> bool {
        matches!(self, Self::MemoryKib | Self::Descriptors)
    }

    fn usage(self, taken: &Footprint, orders_issued: impl FnOnce() -> Option<u64>) -> Option<u64> {
        match self {
            Self::MemoryKib => Some(taken.resident_bytes >> 10),
            Self::Descriptors => Some(taken.descriptors),
            Self::LogKib => Some(taken.log_bytes >> 10),
            Self::LedgerBytesPerOrder => taken.ledger_bytes.checked_div(orders_issued()?),
        }
    }
}

/// One resource of one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Growth {
    pub node: u16,
    pub resource: Resource,
    /// The median in each third of the fault phase.
    pub medians: [u64; 3],
}

impl fmt::Display for Growth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "node {}, median in each third: {} {}",
            self.node,
            self.medians.map(grouped).join(" → "),
            self.resource.name()
        )
    }
}

fn finding() -> Finding {
    Finding::of(Invariant::BoundedResources)
}

/// Returns `None` if the scenario has no memory bound.
#[must_use]
pub(crate) fn memory_is_bounded(evidence: &Evidence) -> Option<Finding> {
    let bytes_max = evidence.facts.bounds.memory_bytes?;
    let mut finding = finding().inconclusive_if_empty("no node's memory was sampled");
    for (node, samples) in &evidence.footprints {
        finding.checked += samples.len() as u64;
        if let Some(most) = samples
            .iter()
            .map(|(_, taken)| taken.resident_bytes_max)
            .max()
            .filter(|most| *most > bytes_max)
        {
            finding.violated(&[], None, || {
                format!(
                    "node {node} had {} MiB resident; the bound is {} MiB",
                    most >> 20,
                    bytes_max >> 20
                )
            });
        }
    }
    Some(finding)
}

/// Returns `None` if the scenario has no growth bound.
#[must_use]
pub(crate) fn nothing_grows(evidence: &Evidence) -> Option<Finding> {
    let allowed = 1.0 + evidence.facts.bounds.growth_share?;
    let mut finding = finding();
    let growths = growths(evidence);
    for growth in &growths {
        finding.checked += 1;
        let [_, before, in_the_end] = growth.medians.map(float);
        if in_the_end > allowed * before {
            finding.violated(&[], None, || growth.to_string());
        }
    }
    for unseen in Resource::ALL
        .into_iter()
        .filter(|resource| growths.iter().all(|growth| growth.resource != *resource))
    {
        finding.mark_inconclusive(format!(
            "{}: no node was sampled for long enough without a restart",
            unseen.name()
        ));
    }
    Some(finding)
}

/// The growth of every resource and node that was sampled throughout the fault phase.
#[must_use]
pub(crate) fn growths(evidence: &Evidence) -> Vec<Growth> {
    let node_growths = |resource| {
        evidence.footprints.keys().filter_map(move |node| growth(evidence, *node, resource))
    };
    Resource::ALL.into_iter().flat_map(node_growths).collect()
}

fn growth(evidence: &Evidence, node: u16, resource: Resource) -> Option<Growth> {
    let samples = evidence.footprints.get(&node)?;
    if resource.is_per_process() && samples.windows(2).any(|pair| pair[0].1.pid != pair[1].1.pid) {
        return None;
    }
    let from_ns = evidence.phase_start(Phase::Faults)?;
    let third_ns = evidence.phase_start(Phase::Heal)?.saturating_sub(from_ns) / 3;
    let median = |nth: u64| {
        let third = from_ns + nth * third_ns..from_ns + (nth + 1) * third_ns;
        let within = samples.iter().filter(|(at_ns, _)| third.contains(at_ns));
        let mut values: Vec<u64> = within
            .filter_map(|(at_ns, taken)| {
                resource.usage(taken, || orders_issued(evidence, node, *at_ns))
            })
            .collect();
        values.sort_unstable();
        percentile(&values, 50).filter(|_| values.len() >= SAMPLES_MIN)
    };
    Some(Growth { node, resource, medians: [median(0)?, median(1)?, median(2)?] })
}

/// The count in the node's last status at or before `at_ns`.
fn orders_issued(evidence: &Evidence, node: u16, at_ns: u64) -> Option<u64> {
    let before = evidence.samples_of(node).rev().filter(|status| status.at_ns <= at_ns);
    before.flat_map(|status| &status.totals).map(|totals| totals.orders_issued).next()
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{LedgerTotals, StatusSample};

    use super::*;
    use crate::fixtures::status;

    /// One node, sampled at the times 0 to 89, that issues ten orders between samples. `alter`
    /// receives the time.
    fn run(alter: impl Fn(u64, &mut Footprint)) -> Evidence {
        let mut evidence =
            Evidence { phases: vec![(0, Phase::Faults), (90, Phase::Heal)], ..Evidence::default() };
        evidence.facts.bounds.growth_share = Some(0.1);
        for at_ns in 0..90 {
            let totals =
                Some(LedgerTotals { orders_issued: 10 * at_ns, ..LedgerTotals::default() });
            evidence.statuses.push(StatusSample { totals, ..status(1, at_ns) });
            let mut taken = Footprint {
                pid: 7,
                resident_bytes: 100 << 20,
                resident_bytes_max: 100 << 20,
                descriptors: 50,
                log_bytes: 30 << 20,
                ledger_bytes: 5_000 * at_ns,
            };
            alter(at_ns, &mut taken);
            evidence.footprints.entry(1).or_default().push((at_ns, taken));
        }
        evidence
    }

    fn check(alter: impl Fn(u64, &mut Footprint)) -> Finding {
        nothing_grows(&run(alter)).unwrap()
    }

    #[test]
    fn one_sample_above_the_memory_bound_is_a_violation() {
        for (more_bytes, violations) in [(0, 0), (1, 1)] {
            let mut evidence =
                run(|at, taken| taken.resident_bytes_max += more_bytes * u64::from(at == 5));
            evidence.facts.bounds.memory_bytes = Some(100 << 20);
            let found = memory_is_bounded(&evidence).unwrap();
            assert_eq!(
                (found.id.as_str(), found.checked, found.violations),
                ("V23", 90, violations)
            );
        }
    }

    #[test]
    fn filling_caches_purged_logs_and_new_orders_are_not_growth() {
        let found = check(|at, taken| {
            taken.resident_bytes += at.min(30) << 22;
            taken.log_bytes += (at % 10) << 22;
        });
        assert_eq!((found.checked, found.violations, found.inconclusive), (4, 0, vec![]));
    }

    #[test]
    fn each_leak_is_named() {
        for (found, expected) in [
            (check(|at, taken| taken.resident_bytes += at << 20), "→ 178,176 KiB of memory"),
            (check(|at, taken| taken.descriptors += at / 3), "54 → 64 → 74 file descriptors"),
            (check(|at, taken| taken.log_bytes += at << 20), "→ 106,496 KiB of log"),
            (check(|at, taken| taken.ledger_bytes += 50 * at * at), "bytes of ledger per order"),
        ] {
            assert!(found.violations == 1 && found.shown[0].text.ends_with(expected), "{found:?}");
        }
    }

    #[test]
    fn restart_makes_memory_and_descriptors_inconclusive() {
        let found = check(|at, taken| taken.pid += u32::from(at > 60));
        assert_eq!(found.counts(), (2, 0, 2));
    }

    #[test]
    fn scenario_without_the_bound_is_not_checked() {
        assert_eq!(nothing_grows(&Evidence::default()), None);
    }

    #[test]
    fn growth_is_limited_to_the_share() {
        for (in_the_end, violations) in [(75, 0), (76, 1)] {
            let mut evidence =
                run(|at, taken| taken.descriptors = if at < 60 { 50 } else { in_the_end });
            evidence.facts.bounds.growth_share = Some(0.5);
            assert_eq!(nothing_grows(&evidence).unwrap().violations, violations);
        }
    }
}
