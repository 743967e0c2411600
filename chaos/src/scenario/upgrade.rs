//! Adaptation of an upgrade scenario, which can use only the features that the previous program
//! has.

use anyhow::{Context, ensure};

use crate::refunds::MishapShares;
use crate::{Mishap, Scenario, check};

/// The feature level of accounts, automatic refunds, sealers and portals.
const FEATURES_LEVEL: u32 = 2;

impl Scenario {
    /// The lowest feature level at which the scenario's traffic works.
    pub fn level_before_upgrade(&self) -> u32 {
        if self.feature_tables().is_empty() { 0 } else { FEATURES_LEVEL }
    }

    fn feature_tables(&self) -> Vec<&'static str> {
        let tables = [
            self.calls.is_some().then_some("[calls]"),
            self.refunds.is_some().then_some("[refunds]"),
            self.documents.is_some().then_some("[documents]"),
            self.portals.is_some().then_some("[portals]"),
        ];
        tables.into_iter().flatten().collect()
    }

    /// Removes the tables that a release with this feature level cannot run, and returns their
    /// names.
    ///
    /// # Errors
    /// The rest of the scenario needs what was removed.
    pub fn fit_to_previous(&mut self, level: u32) -> anyhow::Result<Option<String>> {
        if !self.faults.upgrade() {
            return Ok(None);
        }
        if level >= self.level_before_upgrade() {
            return Ok(self.drop_mishaps().then(|| "[refunds.shares]".to_owned()));
        }
        let tables = self.feature_tables().join(", ");
        self.calls = None;
        self.refunds = None;
        self.documents = None;
        self.portals = None;
        self.cluster.config.remove("refunds");
        check::check(self).with_context(|| format!("the previous program cannot run {tables}"))?;
        Ok(Some(tables))
    }

    /// Removes the refund mishaps, and returns whether there were any. Release 0.3.0 cannot handle
    /// them: it does not allow for a gateway's lag, and it leaves other mishaps to a clerk.
    fn drop_mishaps(&mut self) -> bool {
        let Some(refunds) = &mut self.refunds else { return false };
        refunds.status_lag = None;
        std::mem::take(&mut refunds.shares) != MishapShares::default()
    }

    pub(crate) fn check_upgrade(&self) -> anyhow::Result<()> {
        let asks_for = |mishap| self.refunds.is_some_and(|refunds| refunds.asks_for(mishap));
        let webhooks = self.portals.and_then(|portals| portals.webhooks);
        for (is_set, key) in [
            (webhooks.is_some_and(|webhooks| webhooks.selective), "portals.webhooks.selective"),
            (asks_for(Mishap::StalledStatus), "refunds.shares.stalled_status"),
            (asks_for(Mishap::MistypedAddress), "refunds.shares.mistyped_address"),
        ] {
            ensure!(
                !(is_set && self.faults.upgrade()),
                "{key} needs feature level 3, but an upgrade starts below that: remove the key"
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upgrade_keeps_the_features_that_the_release_has() {
        let (mut scenario, _) = Scenario::load("rolling-upgrade").unwrap();
        assert_eq!(scenario.fit_to_previous(2).unwrap().unwrap(), "[refunds.shares]");
        assert_eq!(scenario.level_before_upgrade(), 2);
        let left_out = scenario.fit_to_previous(1).unwrap().unwrap();
        assert_eq!(left_out, "[calls], [refunds], [documents], [portals]");
        assert!(!scenario.cluster.config.contains_key("refunds"));
        assert_eq!(scenario.fit_to_previous(0).unwrap(), None);
    }

    #[test]
    fn upgrade_refuses_what_needs_the_new_level() {
        let (_, text) = Scenario::load("rolling-upgrade").unwrap();
        let error = Scenario::parse(&text.replace("repeated_notice", "mistyped_address"));
        let error = format!("{:#}", error.unwrap_err());
        assert!(error.contains("mistyped_address needs feature level 3"), "{error}");
    }
}
