//! Adaptation of an upgrade scenario, which can use only the features that the previous program
//! has.

use anyhow::{Context, bail};

use crate::refunds::MishapShares;
use crate::{Mishap, Scenario, Share, check};

/// The built-in scenario, which must run from every release.
const ROLLING_UPGRADE: &str = "rolling-upgrade";

/// The feature level of the release that brought TLS, roles, REST, fees and reversals.
const ROLES_LEVEL: u32 = 1;
/// The feature level of accounts, automatic refunds, sealers and portals.
const FEATURES_LEVEL: u32 = 2;
/// The feature level of notes on refund attempts, and of selective webhooks.
const NOTES_LEVEL: u32 = 3;

impl Scenario {
    /// The lowest feature level at which the scenario's traffic works.
    pub fn level_before_upgrade(&self) -> u32 {
        self.newest_feature().map_or(0, |(_, level)| level)
    }

    /// The key that needs the highest feature level, and that level.
    fn newest_feature(&self) -> Option<(&'static str, u32)> {
        let asks_for = |mishap| self.refunds.is_some_and(|refunds| refunds.asks_for(mishap));
        let webhooks = self.portals.and_then(|portals| portals.webhooks);
        let is_selective = webhooks.is_some_and(|webhooks| webhooks.selective);

        let newest_first = [
            (is_selective.then_some("portals.webhooks.selective"), NOTES_LEVEL),
            (asks_for(Mishap::StalledStatus).then_some("shares.stalled_status"), NOTES_LEVEL),
            (asks_for(Mishap::MistypedAddress).then_some("shares.mistyped_address"), NOTES_LEVEL),
            (self.feature_tables().first().copied(), FEATURES_LEVEL),
            (self.cluster.tls.then_some("cluster.tls"), ROLES_LEVEL),
            (self.traffic.uses_rest().then_some("shares.through_rest"), ROLES_LEVEL),
            (self.traffic.key_of_incidents(), ROLES_LEVEL),
        ];
        newest_first.into_iter().find_map(|(key, level)| Some((key?, level)))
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

    /// Fits an upgrade to a release with this feature level, and returns the names of what it
    /// left out.
    ///
    /// # Errors
    /// The release lacks a feature that cannot be left out, or the rest of the scenario needs what
    /// was left out.
    pub fn fit_to_previous(&mut self, level: u32) -> anyhow::Result<Option<String>> {
        if !self.faults.upgrade() || level >= NOTES_LEVEL {
            return Ok(None);
        }

        let mut left_out = Vec::new();
        if level < FEATURES_LEVEL {
            left_out = self.drop_feature_tables();
        }
        if self.drop_mishaps() {
            left_out.push("[refunds.shares]");
        }
        if self.name == ROLLING_UPGRADE && self.drop_production_setup() {
            left_out.push("TLS, REST, fees and reversals");
        }
        let left_out = left_out.join(", ");

        if let Some((key, needed)) = self.newest_feature().filter(|(_, needed)| *needed > level) {
            bail!(
                "the previous program is too old for {key}: it has feature level {level}, and the \
                 key needs {needed}; remove the key, or give a later --previous-binary"
            );
        }
        check::check(self)
            .with_context(|| format!("the previous program cannot run {left_out}"))?;
        Ok((!left_out.is_empty()).then_some(left_out))
    }

    fn drop_feature_tables(&mut self) -> Vec<&'static str> {
        let tables = self.feature_tables();
        self.calls = None;
        self.refunds = None;
        self.documents = None;
        self.portals = None;
        self.cluster.config.remove("refunds");
        tables
    }

    /// Removes the refund mishaps, and returns whether there were any. Release 0.3.0 cannot handle
    /// them: it does not allow for a gateway's lag, and it leaves other mishaps to a clerk.
    fn drop_mishaps(&mut self) -> bool {
        let Some(refunds) = &mut self.refunds else { return false };
        refunds.status_lag = None;
        std::mem::take(&mut refunds.shares) != MishapShares::default()
    }

    /// Removes what the built-in scenario uses only from release 0.4.0, and returns whether there
    /// was any of it.
    fn drop_production_setup(&mut self) -> bool {
        let had_tls = std::mem::take(&mut self.cluster.tls);
        let before = self.traffic.shares;

        let shares = &mut self.traffic.shares;
        shares.through_rest = Share::default();
        shares.fee = Share::default();
        shares.reversal = Share::default();
        had_tls || *shares != before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rolling_upgrade() -> Scenario {
        Scenario::load(ROLLING_UPGRADE).unwrap().0
    }

    #[test]
    fn built_in_upgrade_runs_from_every_release() {
        let tables = "[calls], [refunds], [documents], [portals]";
        for (level, expected) in [(0, tables), (1, tables), (2, "[refunds.shares]")] {
            let mut scenario = rolling_upgrade();
            let left_out = scenario.fit_to_previous(level).unwrap().unwrap();

            assert_eq!(left_out, format!("{expected}, TLS, REST, fees and reversals"));
            assert!(scenario.level_before_upgrade() <= level);
            assert_eq!(scenario.cluster.config.contains_key("refunds"), level == 2);
        }

        let mut scenario = rolling_upgrade();
        assert_eq!(scenario.fit_to_previous(3).unwrap(), None);
        assert!(scenario.cluster.tls && scenario.traffic.uses_rest());
    }

    #[test]
    fn own_upgrade_keeps_tls_or_is_refused() {
        let mut scenario = Scenario { name: "mine".to_owned(), ..rolling_upgrade() };
        scenario.fit_to_previous(1).unwrap();
        assert!(scenario.cluster.tls);
        assert_eq!(scenario.level_before_upgrade(), 1);

        let error = scenario.fit_to_previous(0).unwrap_err().to_string();
        assert!(error.starts_with("the previous program is too old for cluster.tls"), "{error}");
    }

    #[test]
    fn upgrade_starts_at_the_level_of_its_newest_feature() {
        let (scenario, text) = Scenario::load(ROLLING_UPGRADE).unwrap();
        assert_eq!(scenario.level_before_upgrade(), 2);

        let mistyped = Scenario::parse(&text.replace("repeated_notice", "mistyped_address"));
        assert_eq!(mistyped.unwrap().level_before_upgrade(), 3);
    }
}
