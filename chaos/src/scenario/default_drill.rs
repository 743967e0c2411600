//! The default drill, which uses every feature that its cluster allows.
//!
//! On a cluster that lacks some features, the default drill runs without them. The load
//! balancer's drill runs without its dead machine on an external cluster. Other scenarios are not
//! changed here, because they exist to test their features.

use std::mem::take;

use crate::{ActionKind, Scenario};

const NAME: &str = "casn2024-leader-kill";
const BALANCER: &str = "front-door";

impl Scenario {
    /// Fits the default drill to nodes that the tool did not start. Returns whether it changed.
    pub fn drop_local_features(&mut self) -> bool {
        if self.name != NAME {
            return false;
        }

        // An external cluster may have customers, whose orders a surge would get shed.
        let had_surge = self.calls.as_mut().and_then(|calls| calls.surge.take()).is_some();
        // It may also be below the feature level at which a series can be stopped.
        let had_stop = self.calls.as_mut().is_some_and(|calls| take(&mut calls.stop_series));
        let had_refunds = self.refunds.take().is_some();
        let had_documents = self.documents.take().is_some();
        let had_portals = self.portals.take().is_some();
        had_surge || had_stop || had_refunds || had_documents || had_portals
    }

    /// Fits the load balancer's drill to nodes that the tool did not start. Returns whether it
    /// changed.
    pub fn drop_dead_machine(&mut self) -> bool {
        let position =
            self.faults.at.iter().position(|fault| fault.kind.action == ActionKind::DeadMachine);
        let Some(position) = position.filter(|_| self.name == BALANCER) else { return false };

        let fault = self.faults.at.remove(position);
        if let Some(count) = self.required.faults.get_mut(&fault.kind) {
            *count = count.saturating_sub(1);
        }
        true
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
        assert!(scenario.calls.is_some_and(|calls| !calls.stop_series));
    }

    #[test]
    fn other_scenario_keeps_its_features() {
        let (mut scenario, text) = Scenario::load("portal-webhooks").unwrap();
        assert!(!scenario.drop_local_features());
        assert!(Scenario::with_tls(&text).unwrap().0.portals.is_some());
    }
}
