//! The names under which a run's faults are shown, such as `dead-machine`.
//!
//! The history and the verdict record a fault's kind, because programs read them. Text for people
//! shows the name, which also depends on the fault's parameters in the run's plan.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use stampede_chaos_history::RunFacts;
use stampede_chaos_scenario::{FaultKind, Parameters};

use crate::Evidence;

/// The name of each fault whose name differs from its kind, by the fault's number.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultNames(BTreeMap<u32, String>);

/// The part of a planned fault that decides its name.
#[derive(Deserialize)]
struct Planned {
    number: u32,
    kind: FaultKind,
    parameters: Parameters,
}

impl FaultNames {
    #[must_use]
    pub fn of(facts: &RunFacts) -> Self {
        let timed = items(&facts.plan["faults"]);
        let rounds = items(&facts.plan["when"]).iter().flat_map(|when| items(&when["rounds"]));

        let mut names = BTreeMap::new();
        for fault in timed.iter().chain(rounds.flat_map(items)) {
            // A kind that only another version of the tool knows is shown as it was recorded.
            let Ok(fault) = Planned::deserialize(fault) else { continue };
            let name = fault.kind.name_with(&fault.parameters);
            if name != fault.kind.name() {
                names.insert(fault.number, name.to_owned());
            }
        }
        Self(names)
    }

    /// The name of the fault with this number and this recorded kind.
    #[must_use]
    pub fn get<'a>(&'a self, number: u32, kind: &'a str) -> &'a str {
        self.0.get(&number).map_or(kind, String::as_str)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// The names of a run's faults of one kind, such as `dead-machine or isolate-leader`.
pub(crate) fn names_of_kind(evidence: &Evidence, kind: &str) -> String {
    let all = FaultNames::of(&evidence.facts);
    let events = evidence.faults.iter().filter(|event| *event.kind == *kind);
    let names: BTreeSet<&str> = events.map(|event| all.get(event.fault, kind)).collect();

    if names.is_empty() { kind.to_owned() } else { Vec::from_iter(names).join(" or ") }
}
