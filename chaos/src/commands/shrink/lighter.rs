//! Reductions of a scenario besides removing faults: fewer features, a shorter fault phase, and
//! fewer buyers.

use std::time::Duration;

use stampede_chaos_scenario::optional::Removal;
use stampede_chaos_scenario::{Rate, Scenario, Span, validate};

/// Below this, halving the buyers saves nothing.
const ORDERS_PER_S_MIN: u32 = 10;
const PHASE_MIN: Duration = Duration::from_secs(1);

/// Returns `None` if the scenario lacks the feature, or is invalid without it.
pub(super) fn without(scenario: &Scenario, remove: Removal) -> Option<Scenario> {
    let mut smaller = scenario.clone();
    remove(&mut smaller);
    (smaller != *scenario && validate(&smaller).is_ok()).then_some(smaller)
}

/// Halves the fault phase, in whole seconds, but leaves the time that its faults need. Returns
/// `None` if it cannot be shorter.
#[must_use]
pub(super) fn shorter(scenario: &Scenario) -> Option<Scenario> {
    // The fault phase of a disaster is never shortened, because the restore needs the buyers who
    // arrive in the rest of the phase.
    if scenario.disaster.is_some() {
        return None;
    }
    let timed = scenario.faults.at.iter().map(|one| one.at.get() + one.lasts().max.get());
    // Each condition needs the window in which it may fire, plus the length of its faults.
    let conditional = scenario
        .faults
        .when
        .iter()
        .map(|when| when.fires_within(scenario.phases.faults).get() + when.length().get());
    let needed = timed
        .chain(conditional)
        .chain(scenario.surge.map(|surge| surge.drained_by().get()))
        .max()
        .map_or(PHASE_MIN, |end| end + scenario.bounds.first_success.get());
    let half = scenario.phases.faults.get() / 2;
    let phase = Duration::from_secs(
        needed.max(half).max(PHASE_MIN).as_millis().div_ceil(1_000).try_into().ok()?,
    );
    let mut shorter = scenario.clone();
    shorter.phases.faults = Span::from(phase);
    (shorter.phases.faults < scenario.phases.faults).then_some(shorter)
}

/// Halves the order rate. Returns `None` if it is already low.
#[must_use]
pub(super) fn fewer_buyers(scenario: &Scenario) -> Option<Scenario> {
    let half = scenario.traffic.orders.per_second() / 2;
    let mut fewer = scenario.clone();
    fewer.traffic.orders = Rate::try_from(format!("{half}/s")).ok()?;
    (half >= ORDERS_PER_S_MIN).then_some(fewer)
}

#[cfg(test)]
mod tests {
    use stampede_chaos_faults::plan::plan;
    use stampede_chaos_scenario::optional::FEATURES;

    use super::*;
    use crate::shrink::pieces::Pieces;

    fn phases(mut scenario: Scenario) -> Vec<u64> {
        let mut phases = Vec::new();
        while let Some(shorter) = shorter(&scenario) {
            phases.push(shorter.phases.faults.ms() / 1_000);
            scenario = shorter;
        }
        phases
    }

    #[test]
    fn phase_is_halved_until_faults_and_recovery_just_fit() {
        let (smoke, _) = Scenario::load("smoke").unwrap();
        let pieces = Pieces::from_plan(&smoke, &plan(&smoke, 1));
        assert_eq!(phases(pieces.keep(&[0])), [5, 3], "0.2 s + 0.5 s, and 2 s to write again");
        assert_eq!(phases(pieces.keep(&[2])), [8], "5.2 s and 2 s");
        assert_eq!(phases(pieces.keep(&[])), [5, 3, 2, 1]);
    }

    #[test]
    fn phase_keeps_the_time_that_conditions_need() {
        let (scenario, _) = Scenario::load("paid-and-paused").unwrap();
        assert_eq!(phases(scenario), [] as [u64; 0]);
    }

    #[test]
    fn phase_with_a_disaster_keeps_its_length() {
        assert_eq!(shorter(&Scenario::load("lose-majority").unwrap().0), None);
    }

    #[test]
    fn feature_is_removed_unless_a_fault_needs_it() {
        let removable = |name: &str| -> Vec<&'static str> {
            let (scenario, _) = Scenario::load(name).unwrap();
            let features = FEATURES.into_iter();
            let unneeded = features.filter(|(_, remove)| without(&scenario, *remove).is_some());
            unneeded.map(|(table, _)| table).collect()
        };
        assert!(removable("portal-webhooks").contains(&"[portals]"));
        assert!(!removable("stamp-documents").contains(&"[documents]"), "it kills sealers");
        assert!(!removable("smoke").contains(&"[disaster]"), "it has none");
    }

    #[test]
    fn order_rate_is_halved_down_to_a_minimum() {
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        let mut rates = Vec::new();
        while let Some(fewer) = fewer_buyers(&scenario) {
            rates.push(fewer.traffic.orders.per_second());
            scenario = fewer;
        }
        assert_eq!(rates, [250, 125, 62, 31, 15]);
    }
}
