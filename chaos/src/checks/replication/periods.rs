//! The periods in which faults were active, from their injection to their heal.

use std::ops::RangeInclusive;

use stampede_chaos_history::FaultStage;
use stampede_chaos_scenario::FaultKind;

use crate::Evidence;

/// A fault's number, its node, and the period in which the fault was active.
pub(super) type FaultPeriod = (u32, u16, RangeInclusive<u64>);

pub(super) fn fault_periods(
    evidence: &Evidence,
    is_wanted: impl Fn(FaultKind) -> bool,
) -> Vec<FaultPeriod> {
    let is_wanted_name = |kind: &str| FaultKind::named(kind).is_some_and(&is_wanted);
    let events = || evidence.faults.iter().filter(|event| is_wanted_name(&event.kind));
    let begun = events().filter(|event| event.stage == FaultStage::Injected);
    begun
        .map(|begun| {
            let is_its_end = |event: &&stampede_chaos_history::FaultEvent| {
                event.stage == FaultStage::Healed
                    && (event.fault, event.node) == (begun.fault, begun.node)
            };
            let end_ns = events().find(is_its_end).map_or(u64::MAX, |end| end.at_ns);
            (begun.fault, begun.node, begun.at_ns..=end_ns)
        })
        .collect()
}

pub(super) fn is_during(periods: &[FaultPeriod], node: u16, at_ns: u64) -> bool {
    periods.iter().any(|(_, hit, times)| *hit == node && times.contains(&at_ns))
}
