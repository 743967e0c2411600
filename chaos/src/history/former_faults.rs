//! The ten faults that releases up to 0.6 recorded as another kind with a `delay` or a `point`.
//!
//! They get their true names when a run's folder is read, so no other code knows of them.

use serde_json::Value;

use crate::{FaultEvent, RunFacts};

/// Each fault's name, the kind that was recorded for it, and its `point`. Without a point, it had a
/// `delay`.
pub const FORMER_FAULTS: [(&str, &str, Option<&str>); 10] = [
    ("slow-follower", "isolate-follower", None),
    ("starve-leader", "pause-leader", None),
    ("starve-follower", "pause-follower", None),
    ("block-ports-leader", "isolate-leader", Some("listen")),
    ("block-ports-follower", "isolate-follower", Some("listen")),
    ("block-peer-port-leader", "isolate-leader", Some("listen.peer")),
    ("block-peer-port-follower", "isolate-follower", Some("listen.peer")),
    ("dead-machine", "isolate-leader", Some("machine")),
    ("dead-machine-follower", "isolate-follower", Some("machine")),
    ("interrupt-replacement", "lose-disk-follower", Some("ledger.apply.joint")),
];

/// Returns `None` unless this is one of the ten.
#[must_use]
pub fn true_name(kind: &str, point: Option<&str>, has_delay: bool) -> Option<&'static str> {
    let mut rows = FORMER_FAULTS.into_iter().filter(|_| point.is_some() || has_delay);
    rows.find(|row| row.1 == kind && row.2 == point).map(|(name, ..)| name)
}

impl RunFacts {
    pub(crate) fn rename_planned_faults(&mut self) {
        let mut recorded = Vec::new();
        for fault in planned_faults(&mut self.plan) {
            let kind = fault["kind"].as_str().unwrap_or_default().to_owned();
            let parameters = &fault["parameters"];
            let has_delay = !parameters["delay"].is_null();
            let name = true_name(&kind, parameters["point"].as_str(), has_delay);

            if let Some(name) = name {
                fault["kind"] = name.into();
                fault["parameters"]["point"] = Value::Null;
            }
            recorded.extend(number(fault).map(|number| (number, kind, name.is_some())));
        }

        // Such a fault counted towards its recorded kind, so that requirement now lists its faults.
        for required in &mut self.required_faults {
            let of_kind = || recorded.iter().filter(|(_, kind, _)| *kind == required.kind);
            if of_kind().any(|(.., is_renamed)| *is_renamed) {
                required.rounds = of_kind().map(|(number, ..)| vec![*number]).collect();
            }
        }
    }

    /// Gives the events of these faults the names that the plan has for them.
    pub fn rename_fault_events(&mut self, events: &mut [FaultEvent]) {
        for fault in planned_faults(&mut self.plan) {
            let row = FORMER_FAULTS.into_iter().find(|(name, ..)| fault["kind"] == *name);
            let Some((name, recorded, _)) = row else { continue };

            for event in events.iter_mut() {
                if Some(event.fault) == number(fault) && *event.kind == *recorded {
                    event.kind = name.into();
                }
            }
        }
    }
}

/// Every table in the plan that has a fault's `number`.
fn planned_faults(plan: &mut Value) -> Vec<&mut Value> {
    if number(plan).is_some() {
        return vec![plan];
    }
    match plan {
        Value::Array(items) => items.iter_mut().flat_map(planned_faults).collect(),
        Value::Object(fields) => fields.values_mut().flat_map(planned_faults).collect(),
        _ => Vec::new(),
    }
}

fn number(fault: &Value) -> Option<u32> {
    u32::try_from(fault["number"].as_u64()?).ok()
}
