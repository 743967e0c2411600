//! The default drill, which uses every feature that its cluster allows.
//!
//! Any other scenario is refused where one of its tables cannot run, because that table is its
//! purpose.

use crate::Scenario;

const NAME: &str = "casn2024-leader-kill";

impl Scenario {
    /// Fits the default drill to nodes that the tool did not start. Returns whether it changed.
    pub fn drop_local_features(&mut self) -> bool {
        if self.name != NAME {
            return false;
        }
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
    }

    #[test]
    fn other_scenario_keeps_its_features() {
        let (mut scenario, text) = Scenario::load("portal-webhooks").unwrap();
        assert!(!scenario.drop_local_features());
        assert!(Scenario::with_tls(&text).unwrap().0.portals.is_some());
    }
}
