//! Invariants that a run did not put to the test.
//!
//! Some invariants concern a condition, such as a wrong clock. Their checks examine every run, and
//! a violation always counts. But a run without the condition is no evidence that they hold, so
//! they are labelled *not provoked*. The label does not change the verdict, because V20 already
//! checks that the scenario's required faults happened.

use stampede_chaos_scenario::{ActionKind, Mechanism};

use crate::liveness::overload::offers_overload;
use crate::liveness::surge::SurgeResults;
use crate::{Evidence, Finding, Invariant};

/// Whether a node must repair, report or refuse what the action did, as V19 describes.
fn is_damage(action: ActionKind) -> bool {
    use ActionKind::{FailDisk, FillDisk, WrongDisk, WrongId};

    action.mechanism() == Mechanism::Files
        || action.loses_disk()
        || action.is_mistake()
        || matches!(action, FailDisk | FillDisk | WrongId | WrongDisk)
}

/// Sets `not_provoked` in each finding that would otherwise show as held without a test.
pub(crate) fn mark_unprovoked(evidence: &Evidence, mut findings: Vec<Finding>) -> Vec<Finding> {
    for finding in &mut findings {
        if finding.violations == 0 && finding.inconclusive.is_empty() {
            finding.not_provoked = missing_condition(evidence, finding).map(str::to_owned);
        }
    }
    findings
}

fn missing_condition(evidence: &Evidence, finding: &Finding) -> Option<&'static str> {
    let faults = evidence.all_faults();
    let effective = || faults.iter().filter(|fault| fault.effective_ns().is_some());
    let has_effect = |is_wanted: fn(ActionKind) -> bool| {
        effective().filter_map(|fault| fault.kind).any(|kind| is_wanted(kind.action))
    };
    match Invariant::from_id(&finding.id)? {
        Invariant::Recovery | Invariant::SteadyState if effective().next().is_none() => {
            Some("no fault took effect")
        }
        Invariant::Expiry if !has_effect(|action| action.mechanism() == Mechanism::Clocks) => {
            Some("no clock was wrong")
        }
        Invariant::DiskFaults if !has_effect(is_damage) => Some("no disk was damaged or wiped"),
        Invariant::Overload if !offers_overload(evidence) => {
            match SurgeResults::measure(evidence) {
                Some(surge) => (surge.orders_shed == 0).then_some("no order was shed in the surge"),
                None => Some("there was no surge or flood"),
            }
        }
        _ => (finding.checked == 0).then_some("there was nothing to check"),
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::FaultStage;

    use super::*;

    fn with_fault(kind: &str, stage: FaultStage) -> Evidence {
        let event = crate::fixtures::stage(1, kind, 1, stage, 1);
        Evidence { faults: vec![event], ..Evidence::default() }
    }

    /// Returns the ids that are labelled as not provoked when every check has examined something.
    fn unprovoked(evidence: &Evidence) -> Vec<String> {
        let mut findings: Vec<Finding> = Invariant::ALL.iter().copied().map(Finding::of).collect();
        for finding in &mut findings {
            finding.checked = 1;
        }
        mark_unprovoked(evidence, findings)
            .into_iter()
            .filter(|finding| finding.not_provoked.is_some())
            .map(|finding| finding.id)
            .collect()
    }

    #[test]
    fn only_its_own_condition_provokes_an_invariant() {
        let missed = with_fault("clock-ahead-leader", FaultStage::Injected);
        assert_eq!(unprovoked(&missed), ["V14", "V15", "V18", "V19", "V22"]);
        let clock = with_fault("clock-ahead-leader", FaultStage::Effective);
        assert_eq!(unprovoked(&clock), ["V19", "V22"]);
        let mut damage_in_surge = with_fault("flip-log-follower", FaultStage::Effective);
        damage_in_surge.facts.bounds.goodput_share = Some(0.9);
        assert_eq!(unprovoked(&damage_in_surge), ["V18"]);
    }

    #[test]
    fn empty_check_is_marked_but_a_violation_or_doubt_never_is() {
        let mut violated = Finding::of(Invariant::Expiry);
        violated.violated(&[], None, String::new);
        let mut inconclusive = Finding::of(Invariant::Expiry);
        inconclusive.mark_inconclusive("a gap");
        let findings = vec![Finding::of(Invariant::UnknownsResolve), violated, inconclusive];
        let marks: Vec<bool> = mark_unprovoked(&Evidence::default(), findings)
            .iter()
            .map(|finding| finding.not_provoked.is_some())
            .collect();
        assert_eq!(marks, [true, false, false]);
    }
}
