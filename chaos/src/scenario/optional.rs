//! The parts that a scenario can do without, for `shrink` and for `--skip-unsupported`.

use std::collections::BTreeSet;

use crate::{FaultKind, Scenario};

pub type Removal = fn(&mut Scenario);

/// The name of each optional feature, and the function that removes it.
pub const FEATURES: [(&str, Removal); 9] = [
    ("[disaster]", |scenario| scenario.disaster = None),
    ("[refunds]", |scenario| scenario.refunds = None),
    ("[documents]", |scenario| scenario.documents = None),
    ("[portals]", |scenario| scenario.portals = None),
    ("[surge]", |scenario| scenario.surge = None),
    ("[balancer]", |scenario| scenario.balancer = None),
    ("calls.account_buyers", |scenario| scenario.calls.account_buyers = None),
    ("calls.rotate_serial_key", |scenario| scenario.calls.rotate_serial_key = false),
    ("calls.stop_series", |scenario| scenario.calls.stop_series = false),
];

impl Scenario {
    /// Removes each feature and each kind of fault that `can_run` refuses on its own, and returns
    /// their names. It removes nothing if the rest could not run either.
    pub fn skip_unsupported(&mut self, can_run: impl Fn(&Self) -> bool) -> Vec<String> {
        let whole = self.clone();
        let can_run_only = |feature: Option<&str>, kind: Option<FaultKind>| {
            let mut part = whole.clone();
            let others = FEATURES.iter().filter(|(name, _)| Some(*name) != feature);
            others.for_each(|(_, remove)| remove(&mut part));
            part.keep_faults(|other| Some(other) == kind);
            can_run(&part)
        };

        let mut skipped = Vec::new();
        if !can_run_only(None, None) {
            return skipped;
        }

        for (name, remove) in FEATURES {
            if !can_run_only(Some(name), None) {
                remove(self);
                skipped.push(name.to_owned());
            }
        }
        for kind in whole.faults.kinds().collect::<BTreeSet<_>>() {
            if !can_run_only(None, Some(kind)) {
                self.keep_faults(|other| other != kind);
                skipped.push(kind.name().to_owned());
            }
        }
        skipped
    }

    fn keep_faults(&mut self, is_kept: impl Fn(FaultKind) -> bool) {
        self.faults.at.retain(|fault| is_kept(fault.kind));
        self.faults.random.retain(|fault| is_kept(fault.kind));
        self.faults.when.iter_mut().for_each(|when| when.retain(|_, fault| is_kept(fault.kind)));
        self.faults.when.retain(|when| !when.faults.is_empty());
        self.required.faults.retain(|kind, _| is_kept(*kind));
    }
}
