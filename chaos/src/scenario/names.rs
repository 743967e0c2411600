//! Fault names. A parameter can turn a kind into a different fault, which then has its own name:
//! `isolate-leader` with `point = "machine"` is `dead-machine`.
//!
//! Such a name has no variant of [`FaultKind`]. So a scenario's names are replaced by their kinds
//! and points before it is deserialised, and [`FaultKind::name_with`] gives the names back.

use std::collections::BTreeMap;

use anyhow::{Context, anyhow, ensure};
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

use crate::{CrashPoint, FaultKind, Parameters, Scenario, errors};

/// A fault that has its own name.
struct Variant {
    name: &'static str,
    kind: FaultKind,
    parameter: Parameter,
}

/// The parameter that turns a kind into one of its variants.
#[derive(Clone, Copy)]
enum Parameter {
    /// Any `delay`. The scenario gives its value.
    Delay,
    /// This `point`. The name implies it.
    Point(&'static str),
}

const VARIANTS: [Variant; 10] = {
    use FaultKind::{IsolateFollower, IsolateLeader, LoseDiskFollower, PauseFollower, PauseLeader};
    use Parameter::{Delay, Point};

    [
        Variant::new("slow-follower", IsolateFollower, Delay),
        Variant::new("starve-leader", PauseLeader, Delay),
        Variant::new("starve-follower", PauseFollower, Delay),
        Variant::new("block-ports-leader", IsolateLeader, Point(CrashPoint::ALL_PORTS)),
        Variant::new("block-ports-follower", IsolateFollower, Point(CrashPoint::ALL_PORTS)),
        Variant::new("block-peer-port-leader", IsolateLeader, Point(CrashPoint::PEER_PORT)),
        Variant::new("block-peer-port-follower", IsolateFollower, Point(CrashPoint::PEER_PORT)),
        Variant::new("dead-machine", IsolateLeader, Point(CrashPoint::MACHINE)),
        Variant::new("dead-machine-follower", IsolateFollower, Point(CrashPoint::MACHINE)),
        Variant::new("interrupt-replacement", LoseDiskFollower, Point(CrashPoint::JOINT)),
    ]
};

impl Variant {
    const fn new(name: &'static str, kind: FaultKind, parameter: Parameter) -> Self {
        Self { name, kind, parameter }
    }

    fn named(name: &str) -> Option<Self> {
        VARIANTS.into_iter().find(|variant| variant.name == name)
    }

    fn is_chosen_by(&self, parameters: &Parameters) -> bool {
        match self.parameter {
            Parameter::Delay => parameters.delay.is_some(),
            Parameter::Point(point) => parameters.point == Some(CrashPoint::named(point)),
        }
    }
}

/// The names that a scenario accepts besides those of the kinds.
pub(crate) fn of_variants() -> [&'static str; VARIANTS.len()] {
    VARIANTS.map(|variant| variant.name)
}

impl FaultKind {
    /// The name of the fault that this kind is with these parameters.
    #[must_use]
    pub fn name_with(self, parameters: &Parameters) -> &'static str {
        let mut variants = VARIANTS.into_iter().filter(|variant| variant.kind == self);
        let chosen = variants.find(|variant| variant.is_chosen_by(parameters));
        chosen.map_or(self.name(), |variant| variant.name)
    }
}

/// Deserialises TOML in which a fault's `kind` may be any fault name. In `[required]`, only the
/// names of kinds are read.
///
/// # Errors
/// The text is not a valid `T`, or a fault's parameters contradict its name.
pub fn from_toml<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    let explain = |error| anyhow!(errors::explain(text, error));

    // Unlike a `toml::Table`, this tree keeps the line numbers for errors.
    let mut file = DeTable::parse(text).map_err(explain)?;
    expand_table(file.get_mut())?;

    if let Some(DeValue::Table(required)) = file.get_mut().get_mut("required").map(Spanned::get_mut)
    {
        for name in of_variants() {
            required.remove(name);
        }
    }

    T::deserialize(Deserializer::from(file)).map_err(explain)
}

fn expand(value: &mut DeValue<'_>) -> anyhow::Result<()> {
    match value {
        DeValue::Array(items) => items.iter_mut().try_for_each(|item| expand(item.get_mut())),
        DeValue::Table(table) => expand_table(table),
        _ => Ok(()),
    }
}

/// Replaces a variant's name by its kind and its point, in this table and in those below it.
fn expand_table(table: &mut DeTable<'_>) -> anyhow::Result<()> {
    table.iter_mut().try_for_each(|(_, value)| expand(value.get_mut()))?;

    let Some(given) = table.get("kind") else { return Ok(()) };
    let Some(variant) = given.get_ref().as_str().and_then(Variant::named) else { return Ok(()) };
    let span = given.span();
    let name = variant.name;
    ensure!(!table.contains_key("point"), "faults: {name} does not take point");

    let has_delay = table.contains_key("delay");
    let mut set = |key: &'static str, value: &'static str| {
        let value = Spanned::new(span.clone(), DeValue::String(value.into()));
        table.insert(Spanned::new(span.clone(), key.into()), value);
    };
    match variant.parameter {
        Parameter::Delay => ensure!(has_delay, "faults: {name} needs a value for delay"),
        Parameter::Point(point) => {
            ensure!(!has_delay, "faults: {name} does not take delay");
            set("point", point);
        }
    }
    set("kind", variant.kind.name());
    Ok(())
}

impl Scenario {
    /// The number of planned faults of this kind, by name. The scenario's counts and intervals must
    /// be valid.
    #[must_use]
    pub fn planned_by_name(&self, kind: FaultKind) -> BTreeMap<&'static str, u32> {
        let mut counts = BTreeMap::new();
        let mut add = |parameters: Parameters, count: u32| {
            *counts.entry(kind.name_with(&parameters)).or_default() += count;
        };

        for one in self.faults.random.iter().filter(|one| one.kind == kind) {
            add(one.parameters(), one.count);
        }
        for one in self.faults.at.iter().filter(|one| one.kind == kind) {
            one.times_ms(self.phases.faults).for_each(|_| add(one.parameters(), 1));
        }
        for when in &self.faults.when {
            for one in when.faults.iter().filter(|one| one.kind == kind) {
                add(one.parameters(), when.times);
            }
        }
        counts
    }

    /// Adds the counts that `[required]` in `text` gives under the names of variants.
    pub(crate) fn require_variants(&mut self, text: &str) -> anyhow::Result<()> {
        let file: toml::Table = text.parse()?;
        let Some(required) = file.get("required") else { return Ok(()) };

        for Variant { name, kind, .. } in VARIANTS {
            let Some(given) = required.get(name) else { continue };
            let count = given.as_integer().and_then(|count| u32::try_from(count).ok());
            let count = count.with_context(|| {
                format!("required.{name}: expected a whole number that is not negative")
            })?;
            if count == 0 {
                continue;
            }

            let by_name = self.planned_by_name(kind);
            let planned = by_name.get(name).copied().unwrap_or(0);
            ensure!(count <= planned, "required.{name} is {count}, but only {planned} are planned");

            // A run counts its faults by kind. The kind's other faults are required too, so that
            // they cannot stand in for this one.
            let others = by_name.values().sum::<u32>() - planned;
            let of_kind = self.required.faults.entry(kind).or_default();
            *of_kind = (*of_kind).max(others + count);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(tables: &str) -> Result<Scenario, String> {
        let text = format!(
            "name = 'mine'
            hypothesis = 'it holds'
            cluster.nodes = 3
            network.back_end = 'switch'
            phases = {{ warm_up = '2s', faults = '20s', settle = '6s' }}
            traffic.like = 'ordinary'
            {tables}"
        );
        Scenario::parse(&text).map_err(|error| format!("{error:#}"))
    }

    /// The same fault in each of the three places where a scenario can have one.
    fn everywhere(keys: &str) -> [String; 3] {
        [
            format!("faults.at = [{{ {keys}, at = '1s', lasts = '1s' }}]"),
            format!(
                "faults.random = [{{ {keys}, count = 1, lasts_min = '1s', lasts_max = '1s' }}]"
            ),
            format!(
                "[[faults.when]]\ntimes = 1\nstate.term.at_least = 1\n\
                 faults = [{{ {keys}, lasts = '1s' }}]"
            ),
        ]
    }

    #[test]
    fn name_means_the_same_as_its_kind_with_the_parameter() {
        for Variant { name, kind, parameter } in VARIANTS {
            assert_eq!(FaultKind::named(name), None);
            let (with_name, with_kind) = match parameter {
                Parameter::Delay => (", delay = '50ms'", ", delay = '50ms'".to_owned()),
                Parameter::Point(point) => ("", format!(", point = '{point}'")),
            };
            let named = everywhere(&format!("kind = '{name}'{with_name}"));
            let spelt_out = everywhere(&format!("kind = '{}'{with_kind}", kind.name()));

            for (named, spelt_out) in named.iter().zip(&spelt_out) {
                let scenario = parse(named).unwrap();
                assert_eq!(scenario, parse(spelt_out).unwrap());
                assert_eq!(scenario.planned_by_name(kind), BTreeMap::from([(name, 1)]));
            }
        }
    }

    #[test]
    fn manual_lists_every_name() {
        let page = include_str!("../../../docs/drills/faults.md");
        for name in of_variants() {
            assert!(page.contains(&format!("`{name}`")), "{name}");
        }
    }

    #[test]
    fn error_uses_the_name_that_was_given() {
        for (keys, expected) in [
            ("kind = 'slow-follower'", "slow-follower needs a value for delay"),
            ("kind = 'dead-machine', point = 'listen'", "dead-machine does not take point"),
            ("kind = 'dead-machine', delay = '1s'", "dead-machine does not take delay"),
            ("kind = 'dead-machine', offset = '1s'", "dead-machine does not take offset"),
            ("kind = 'dead-machine', choice = 'x'", "faults.at.choice (line 7)"),
            ("kind = 'dead_machine'", "did you mean `dead-machine`?"),
        ] {
            let error = parse(&everywhere(keys)[0]).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn other_faults_of_the_kind_cannot_stand_in_for_a_required_variant() {
        let required = |counts: &str| {
            let scenario = parse(&format!(
                "faults.at = [
                    {{ kind = 'dead-machine', at = '1s', lasts = '1s', every = '10s' }},
                    {{ kind = 'isolate-leader', at = '5s', lasts = '1s' }},
                ]
                required = {{ {counts} }}"
            ));
            scenario.map(|scenario| scenario.required.faults[&FaultKind::IsolateLeader])
        };

        assert_eq!(required("dead-machine = 1"), Ok(2));
        assert_eq!(required("dead-machine = 2, isolate-leader = 1"), Ok(3));
        assert_eq!(required("dead-machine = 0, isolate-leader = 1"), Ok(1));
        assert_eq!(required("isolate-leader = 3"), Ok(3));

        for (counts, expected) in [
            ("dead-machine = 3", "required.dead-machine is 3, but only 2 are planned"),
            ("dead-machine = -1", "required.dead-machine: expected a whole number"),
            ("dead-machines = 1", "did you mean `dead-machine`?"),
        ] {
            let error = required(counts).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
