//! The default drill, which uses every feature that its cluster allows.
//!
//! On a cluster that lacks some features, the default drill runs without them. The restore drill
//! does the same on the nodes of an earlier release. The load balancer's drill runs without its
//! dead machine on an external cluster. Other scenarios are not changed here, because they exist to
//! test their features.

use crate::{CrashPoint, Scenario};

const NAME: &str = "casn2024-leader-kill";
const RESTORE: &str = "restore-from-backup";
const BALANCER: &str = "front-door";

impl Scenario {
    /// Fits the default drill to nodes that the tool did not start. Returns whether it changed.
    pub fn drop_local_features(&mut self) -> bool {
        if self.name != NAME {
            return false;
        }

        // An external cluster may have customers, whose orders a surge would get shed.
        let had_surge = self.calls.as_mut().and_then(|calls| calls.surge.take()).is_some();
        self.drop_features() || had_surge
    }

    /// Fits the load balancer's drill to nodes that the tool did not start. Returns whether it
    /// changed.
    pub fn drop_dead_machine(&mut self) -> bool {
        let point = Some(CrashPoint::named(CrashPoint::MACHINE));
        let position = self.faults.at.iter().position(|fault| fault.point == point);
        let Some(position) = position.filter(|_| self.name == BALANCER) else { return false };

        let fault = self.faults.at.remove(position);
        if let Some(count) = self.required.faults.get_mut(&fault.kind) {
            *count = count.saturating_sub(1);
        }
        true
    }

    /// Whether the scenario has features that [`Self::fit_to_release`] leaves out.
    pub fn has_optional_features(&self) -> bool {
        [NAME, RESTORE].contains(&self.name.as_str())
    }

    /// Fits the scenario to the nodes of an earlier release. Returns whether it changed.
    pub fn fit_to_release(&mut self) -> bool {
        if !(self.has_optional_features() && self.drop_features()) {
            return false;
        }
        self.cluster.config.remove("refunds");
        if self.name == RESTORE {
            self.calls = None;
        } else {
            self.cluster.config.remove("backup");
        }
        true
    }

    fn drop_features(&mut self) -> bool {
        let had_refunds = self.refunds.take().is_some();
        let had_documents = self.documents.take().is_some();
        let had_portals = self.portals.take().is_some();
        had_refunds || had_documents || had_portals
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn features(scenario: &Scenario) -> [bool; 4] {
        let Scenario { calls, refunds, documents, portals, .. } = scenario;
        [calls.is_some(), refunds.is_some(), documents.is_some(), portals.is_some()]
    }

    #[test]
    fn default_drill_uses_every_feature_that_its_cluster_allows() {
        let (mut scenario, text) = Scenario::load(NAME).unwrap();
        assert_eq!(features(&scenario), [true; 4]);
        assert_eq!(features(&Scenario::with_tls(&text).unwrap().0), [true; 4]);
        assert!(scenario.drop_local_features());
        assert_eq!(features(&scenario), [true, false, false, false]);
        assert_eq!(scenario.surge(), None);
    }

    #[test]
    fn earlier_release_gets_only_what_it_can_run() {
        for (name, is_default) in [(NAME, true), (RESTORE, false)] {
            let (mut scenario, _) = Scenario::load(name).unwrap();
            assert!(scenario.fit_to_release());
            assert_eq!(features(&scenario), [is_default, false, false, false]);
            assert!(!scenario.cluster.config.contains_key("refunds"));
            assert_ne!(scenario.cluster.config.contains_key("backup"), is_default);
            crate::validate(&scenario).unwrap();
        }
    }

    #[test]
    fn other_scenario_keeps_its_features() {
        let (mut scenario, text) = Scenario::load("portal-webhooks").unwrap();
        assert!(!scenario.drop_local_features());
        assert!(!scenario.fit_to_release());
        assert!(Scenario::with_tls(&text).unwrap().0.portals.is_some());
    }
}
