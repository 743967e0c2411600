//! A run's faults as a list, and the scenario for any subset of it.
//!
//! Each random fault gets a fixed time, so that it stays in place when others are removed. A
//! conditional fault keeps its condition.

use std::collections::BTreeMap;

use stampede_chaos_faults::plan::{Plan, PlannedFault};
use stampede_chaos_scenario::limits::NAME_CHARS_MAX;
use stampede_chaos_scenario::{FaultAt, FaultKind, Faults, Scenario, Span};

const SMALLEST: &str = "-smallest";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Piece {
    At(FaultAt),
    /// One fault of one condition, by index.
    When {
        condition: usize,
        fault: usize,
    },
}

/// A scenario in pieces.
#[derive(Debug)]
pub(super) struct Pieces {
    whole: Scenario,
    pieces: Vec<Piece>,
}

impl Pieces {
    /// `plan` is the run's resolved plan.
    #[must_use]
    pub(super) fn from_plan(scenario: &Scenario, plan: &Plan) -> Self {
        let timed = plan.faults.iter().map(|fault| Piece::At(fault_at(fault)));
        let conditional = scenario.faults.when.iter().enumerate().flat_map(|(condition, when)| {
            (0..when.faults.len()).map(move |fault| Piece::When { condition, fault })
        });
        let mut whole = scenario.clone();
        let named: String = whole.name.chars().take(NAME_CHARS_MAX - SMALLEST.len()).collect();
        whole.name = named + SMALLEST;
        Self { whole, pieces: timed.chain(conditional).collect() }
    }

    #[must_use]
    pub(super) fn len(&self) -> usize {
        self.pieces.len()
    }

    /// The scenario with only the faults at these indexes. Every timed fault is required to take
    /// effect.
    #[must_use]
    pub(super) fn keep(&self, places: &[usize]) -> Scenario {
        let mut scenario = self.whole.clone();
        let kept = || places.iter().map(|place| self.pieces[*place]);
        let at: Vec<FaultAt> = kept()
            .filter_map(|piece| if let Piece::At(at) = piece { Some(at) } else { None })
            .collect();
        let mut required: BTreeMap<FaultKind, u32> = BTreeMap::new();
        // With a bulk load no fault is required, because the load may end the phase before a fault
        // is due.
        for one in at.iter().filter(|_| scenario.traffic.bulk.is_none()) {
            *required.entry(one.kind).or_default() += 1;
        }
        let mut when = scenario.faults.when;
        for (condition, one) in when.iter_mut().enumerate() {
            one.retain(|fault, _| kept().any(|piece| piece == Piece::When { condition, fault }));
        }
        when.retain(|one| !one.faults.is_empty());
        scenario.faults = Faults { random: Vec::new(), at, when };
        scenario.required.faults = required;
        // The original requirements need not hold for a subset of the faults.
        scenario.provokes.clear();
        scenario.required.snapshot_installs = 0;
        scenario
    }

    /// Describes the faults at these indexes in one line.
    #[must_use]
    pub(super) fn names(&self, places: &[usize]) -> String {
        let name = |place: &usize| match self.pieces[*place] {
            Piece::At(one) => format!("{} at {}", one.kind.name(), one.at),
            Piece::When { condition, fault } => {
                let when = &self.whole.faults.when[condition];
                let one = &when.faults[fault];
                format!("{} when {}", one.kind.name(), when.state)
            }
        };
        let names: Vec<String> = places.iter().map(name).collect();
        if names.is_empty() { "no fault".to_owned() } else { names.join(", ") }
    }
}

fn fault_at(planned: &PlannedFault) -> FaultAt {
    let at = Span::from_millis(planned.at_ms);
    let fault = FaultAt::new(planned.fault, at, Span::from_millis(planned.lasts_ms));
    FaultAt { choice: Some(planned.choice), beside: planned.beside.is_some(), ..fault }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_faults::plan::plan;
    use stampede_chaos_scenario::{BUILT_IN, Fault};

    use super::*;
    use crate::quiet::to_toml;

    #[test]
    fn keeping_all_pieces_reproduces_the_schedule() {
        for (name, _) in BUILT_IN {
            let (scenario, _) = Scenario::load(name).unwrap();
            let planned = plan(&scenario, 7);
            let pieces = Pieces::from_plan(&scenario, &planned);
            let all: Vec<usize> = (0..pieces.len()).collect();
            let kept = Scenario::parse(&to_toml(&pieces.keep(&all)).unwrap()).unwrap();
            let again = plan(&kept, 8);
            let timings = |plan: &Plan| -> Vec<(u32, Fault, u64, u64)> {
                plan.all_faults()
                    .map(|one| (one.number, one.fault, one.at_ms, one.lasts_ms))
                    .collect()
            };
            assert_eq!(timings(&again), timings(&planned), "{name}");
            let choices =
                |plan: &Plan| plan.faults.iter().map(|one| one.choice).collect::<Vec<_>>();
            assert_eq!(
                choices(&again),
                choices(&planned),
                "{name}: another follower, another file"
            );
        }
    }

    #[test]
    fn kept_faults_keep_their_times_and_are_required() {
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let pieces = Pieces::from_plan(&scenario, &plan(&scenario, 1));
        let kept = pieces.keep(&[0, 2]);
        let kinds: Vec<&str> = kept.faults.at.iter().map(|one| one.kind.name()).collect();
        assert_eq!(kinds, ["kill-leader", "kill-all"]);
        assert_eq!(kept.faults.at[1].at, Span::from_millis(5_000));
        assert!(kept.required_counts().into_values().eq([1, 1]));
        assert_eq!(pieces.names(&[0, 2]), "kill-leader at 200ms, kill-all at 5s");
        assert_eq!(kept.name, "smoke-smallest");
        let none = pieces.keep(&[]);
        assert!(none.faults == Faults::default() && none.required.faults.is_empty());
    }

    #[test]
    fn kept_conditional_faults_keep_their_times() {
        let (scenario, _) = Scenario::load("paid-and-paused").unwrap();
        let pieces = Pieces::from_plan(&scenario, &plan(&scenario, 1));
        assert_eq!(pieces.len(), 2);
        let kept = pieces.keep(&[1]);
        let [when] = &kept.faults.when[..] else { panic!("one condition") };
        assert_eq!(
            (when.faults.len(), when.faults[0].after),
            (1, scenario.faults.when[0].faults[1].after)
        );
        assert_eq!(when.faults[0].kind.name(), "mute-leader-to-one");
        assert!(pieces.keep(&[]).faults.when.is_empty());
    }

    #[test]
    fn subset_requires_no_snapshot_installs() {
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        scenario.required.snapshot_installs = 2;
        assert_eq!(
            Pieces::from_plan(&scenario, &plan(&scenario, 1)).keep(&[0]).required.snapshot_installs,
            0
        );
    }
}
