//! The notes on faults that did not keep their schedule: those that fired late, because they waited
//! for an earlier one to heal, and those that a supervisor ended early.
//!
//! Such a run may not have tested its hypothesis. The notes do not change the verdict.

use serde::Deserialize;
use stampede_chaos_checks::liveness::fault_times::FaultTimes;
use stampede_chaos_faults::plan::Plan;
use stampede_chaos_history::{HistoryReader, Phase, Record, RunFacts, RunFolder};
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_util::stats::{duration, float, ms};

use crate::limits::FAULT_DELAY_NOTED_MS_MIN;

pub(crate) fn notes(folder: &RunFolder, facts: &RunFacts, times: &[FaultTimes]) -> Vec<String> {
    let Ok(plan) = Plan::deserialize(&facts.plan) else { return Vec::new() };
    late(folder, &plan, times).into_iter().chain(ended_early(&plan, times)).collect()
}

/// The tool starts a killed or stopped node only when the fault's time is over.
fn ended_early<'a>(plan: &'a Plan, times: &'a [FaultTimes]) -> impl Iterator<Item = String> {
    let faults = plan.all_faults();
    let exits = [ActionKind::Kill, ActionKind::Stop];
    faults.filter(move |fault| exits.contains(&fault.kind().action)).filter_map(|fault| {
        let times = times.iter().find(|one| one.fault == fault.number)?;
        let lasted_ms = times.healed_ms? - times.injected_ms?;
        (lasted_ms.ceil() < float(fault.lasts_ms)).then(|| {
            format!(
                "fault {} ({}) ended after {} instead of {}, because a supervisor such as systemd \
                 restarted the node; pause a node to keep it away for longer",
                fault.number,
                fault.name(),
                duration(lasted_ms),
                duration(float(fault.lasts_ms))
            )
        })
    })
}

/// Returns `None` if no fault was late, or if the history lacks the fault phase. The checker has
/// already reported any file that cannot be read.
fn late(folder: &RunFolder, plan: &Plan, times: &[FaultTimes]) -> Option<String> {
    let history = HistoryReader::open(&folder.history()).ok()?;
    let phase_start_ns = history.map_while(Result::ok).find_map(|record| {
        let Record::Phase { at_ns, phase: Phase::Faults } = record else { return None };
        Some(at_ns)
    })?;
    describe(plan, ms(phase_start_ns), times)
}

fn describe(plan: &Plan, phase_start_ms: f64, times: &[FaultTimes]) -> Option<String> {
    // A `beside` fault fires at a fixed time after its host, so only the host's delay is reported.
    let in_turn = plan.faults.iter().filter(|fault| fault.beside.is_none());
    let mut late = in_turn.filter_map(|fault| {
        let due_ms = phase_start_ms + float(fault.at_ms);
        let fired_ms = times.iter().find(|one| one.fault == fault.number)?.injected_ms?;
        let waited = due_ms + FAULT_DELAY_NOTED_MS_MIN..=fired_ms;
        let earlier = times.iter().rfind(|other| {
            other.fault != fault.number
                && other.healed_ms.is_some_and(|healed_ms| waited.contains(&healed_ms))
        })?;
        Some(format!(
            "fault {} ({}) fired {:.1} s late, after fault {} ({}) had healed",
            fault.number,
            fault.name(),
            (fired_ms - due_ms) / 1_000.0,
            earlier.fault,
            earlier.kind
        ))
    });
    let first = late.next()?;
    Some(match late.count() {
        0 => first,
        more => format!("{first}; {more} more fired late"),
    })
}

#[cfg(test)]
mod tests {
    use stampede_chaos_faults::plan::plan;
    use stampede_chaos_scenario::Scenario;

    use super::*;

    /// The phase starts at 1 s, so the three faults are due at 1.2, 3.5 and 6 s.
    fn note_for(fired_and_healed_ms: [[f64; 2]; 3]) -> Option<String> {
        let plan = plan(&Scenario::load("smoke").unwrap().0, 1);
        let mut times = Vec::new();
        for (fault, [fired_ms, healed_ms]) in plan.faults.iter().zip(fired_and_healed_ms) {
            times.push(FaultTimes {
                fault: fault.number,
                kind: fault.name().to_owned(),
                injected_ms: Some(fired_ms),
                healed_ms: Some(healed_ms),
                ..FaultTimes::default()
            });
        }
        describe(&plan, 1_000.0, &times)
    }

    #[test]
    fn fault_that_waited_for_another_is_noted() {
        assert_eq!(
            note_for([[1_200.0, 6_690.0], [6_700.0, 8_000.0], [8_010.0, 9_000.0]]).unwrap(),
            "fault 2 (kill-follower) fired 3.2 s late, after fault 1 (kill-leader) had healed; 1 \
             more fired late"
        );
    }

    #[test]
    fn short_wait_and_slow_preparation_are_not_noted() {
        assert_eq!(note_for([[1_200.0, 3_600.0], [3_610.0, 5_000.0], [9_000.0, 9_000.0]]), None);
    }
}
