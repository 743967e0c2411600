//! Scenario files: their keys and values, the names of the built-in ones, and the released files
//! themselves.

use std::fs;

use serde::de::value::{Error, MapDeserializer};
use serde::de::{DeserializeOwned, Deserializer, Error as _, IntoDeserializer, Visitor};
use stampede_chaos_scenario::{self as scenario, BUILT_IN, CrashPoint, FaultKind, Scenario};

use crate::support::contract::{self, Facts};
use crate::tool;

/// A deserializer that reads nothing. It notes the field or variant names that a type accepts,
/// aliases included.
struct AcceptedNames<'a> {
    /// The keys that lead to the table whose names are wanted.
    path: &'a [&'a str],
    names: &'a mut &'static [&'static str],
}

impl IntoDeserializer<'_> for AcceptedNames<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for AcceptedNames<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("no input"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        names: &'static [&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if let [key, path @ ..] = self.path {
            let table = AcceptedNames { path, names: self.names };
            return visitor.visit_map(MapDeserializer::new([(*key, table)].into_iter()));
        }
        *self.names = names;
        self.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        names: &'static [&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        *self.names = names;
        self.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct seq
        tuple tuple_struct map identifier ignored_any
    }
}

fn names<T: DeserializeOwned>(prefix: &str) -> Vec<String> {
    names_at::<T>(&[], prefix)
}

/// For a private type, which only its place in a scenario can name.
fn private_names(prefix: &str) -> Vec<String> {
    let path: Vec<_> = prefix.trim_end_matches(['.', ' ', '=']).split('.').collect();
    names_at::<Scenario>(&path, prefix)
}

fn names_at<T: DeserializeOwned>(path: &[&str], prefix: &str) -> Vec<String> {
    let mut names: &[&str] = &[];
    let _no_input = T::deserialize(AcceptedNames { path, names: &mut names });
    names.iter().map(|name| format!("{prefix}{name}")).collect()
}

#[test]
fn released_keys_and_values_are_accepted() {
    let today = [
        names::<Scenario>(""),
        names::<scenario::FailureOf2024>("provokes = "),
        names::<scenario::Cluster>("cluster."),
        names::<scenario::Phases>("phases."),
        names::<scenario::Traffic>("traffic."),
        names::<scenario::Preset>("traffic.like = "),
        names::<scenario::Arrivals>("traffic.arrivals = "),
        names::<scenario::Bulk>("traffic.bulk."),
        names::<scenario::Policy>("traffic.policy."),
        names::<scenario::Series>("traffic.series."),
        names::<scenario::Shares>("traffic.shares."),
        names::<scenario::Clients>("clients."),
        names::<scenario::Network>("network."),
        names::<scenario::BackEnd>("network.back_end = "),
        names::<scenario::Faults>("faults."),
        names::<scenario::FaultAt>("faults.at."),
        names::<scenario::RandomFaults>("faults.random."),
        names::<scenario::FaultsWhen>("faults.when."),
        names::<scenario::FaultWhen>("faults.when.faults."),
        names::<scenario::Measure>("faults.when.state."),
        names::<scenario::Threshold>("faults.when.state.*."),
        FaultKind::all().map(|kind| format!("faults.*.kind = {}", kind.name())).collect(),
        names::<scenario::Limit>("faults.*.limit."),
        names::<scenario::Packets>("faults.*.packets."),
        CrashPoint::ALL.iter().map(|point| format!("faults.*.point = {point}")).collect(),
        names::<scenario::TimeBounds>("bounds."),
        names::<scenario::Guards>("guards."),
        names::<scenario::MoneyAtRisk>("guards.money_at_risk."),
        names::<scenario::RealTraffic>("guards.real_traffic."),
        names::<scenario::Alerts>("alerts."),
        names::<scenario::Disaster>("disaster."),
        names::<scenario::DisasterKind>("disaster.kind = "),
        private_names("disaster.complication = "),
        private_names("calls."),
        private_names("balancer."),
        private_names("balancer.program = "),
        private_names("balancer.purchases."),
        private_names("surge."),
        private_names("surge.buyers = "),
        private_names("documents."),
        private_names("documents.shares."),
        private_names("portals."),
        private_names("portals.flood."),
        private_names("portals.webhooks."),
        private_names("refunds."),
        private_names("refunds.shares."),
    ];
    contract::check("scenario-keys.txt", &today.into_iter().flatten().collect());
}

#[test]
fn released_scenarios_are_still_built_in() {
    let empty = tempfile::tempdir().unwrap();
    let today: Facts = BUILT_IN.iter().map(|(name, _)| (*name).to_owned()).collect();
    contract::check_with("scenario-names.txt", &today, |name| {
        tool::run(empty.path(), &format!("plan {name}")).status.success()
    });
}

#[test]
fn released_scenario_files_load_or_name_the_key_to_write() {
    let examples = tool::released_examples();
    for entry in fs::read_dir(examples.path().join("scenarios")).unwrap() {
        let path = entry.unwrap().path();
        let output = tool::run(examples.path(), &format!("plan {}", path.display()));

        if !output.status.success() {
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(error.contains(": write "), "{error}");
            // `shrink` reads the file like this from a run of that release.
            Scenario::parse_former(&fs::read_to_string(path).unwrap()).unwrap();
        }
    }
}
