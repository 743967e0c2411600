//! The periods in which faults were active, from their injection to their heal.

use std::ops::RangeInclusive;

use stampede_chaos_history::{FaultEvent, FaultStage};
use stampede_chaos_scenario::FaultKind;

use crate::Evidence;

/// A fault's number, its node, and the period in which the fault was active.
pub(super) type FaultPeriod = (u32, u16, RangeInclusive<u64>);

pub(super) fn fault_periods(
    evidence: &Evidence,
    is_wanted: impl Fn(FaultKind) -> bool,
) -> Vec<FaultPeriod> {
    let events = |stage| {
        evidence
            .faults_at(stage)
            .filter(|event| FaultKind::named(&event.kind).is_some_and(&is_wanted))
    };
    let period = |begun: &FaultEvent| {
        let end = events(FaultStage::Healed)
            .find(|end| (end.fault, end.node) == (begun.fault, begun.node));
        (begun.fault, begun.node, begun.at_ns..=end.map_or(u64::MAX, |end| end.at_ns))
    };
    events(FaultStage::Injected).map(period).collect()
}

pub(super) fn is_during(periods: &[FaultPeriod], node: u16, at_ns: u64) -> bool {
    periods.iter().any(|(_, hit, times)| *hit == node && times.contains(&at_ns))
}
