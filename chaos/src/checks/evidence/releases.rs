//! The releases that a run recorded, which alone excuse the behaviour of an old release.
//!
//! A check never concludes from a response that an old node sent it, because a defect can give the
//! same response. A run that recorded no release is judged as a current one.

use stampede_chaos_history::Release;
use stampede_chaos_scenario::{ActionKind, FaultTarget};

use super::Evidence;

/// The first release that reports the payout of each refund, and checks its indexes in a scan.
pub(crate) const PAYOUTS_AND_INDEX_CHECKS: Release = Release::new(0, 3);
/// The first release that numbers its events, and has all their types.
pub(crate) const NUMBERED_EVENTS: Release = Release::new(0, 4);
/// The first release that filters its list of refunds by account.
pub(crate) const REFUNDS_BY_ACCOUNT: Release = Release::new(0, 7);
/// The first release that repairs every start on a copy of a disk.
const DISTRUSTS_COPIES: Release = Release::new(0, 7);
/// The first tool that refuses old nodes, and clusters below feature level 5.
const REFUSES_OLD_NODES: Release = Release::new(0, 7);

impl Evidence {
    /// Whether the run recorded that its nodes were older than `release`.
    pub(crate) fn predates(&self, release: Release) -> bool {
        self.is_older("stampede", release)
    }

    /// Whether any node may have behaved as one that is older than `release`.
    pub(crate) fn may_predate(&self, release: Release) -> bool {
        self.predates(release) || self.may_have_begun_at_any_level()
    }

    /// Whether the run is an upgrade or a live drill by a tool that accepted every release and
    /// feature level. Such a tool recorded only the new program of an upgrade, and only the first
    /// node of a live cluster.
    pub(crate) fn may_have_begun_at_any_level(&self) -> bool {
        let mut planned = self.facts.plan["faults"].as_array().into_iter().flatten();
        let upgrade = ActionKind::Upgrade.on(FaultTarget::Node).name();
        let is_upgrade = planned.any(|fault| fault["kind"] == upgrade)
            || self.faults.iter().any(|fault| *fault.kind == *upgrade);

        self.is_older("stampede-chaos", REFUSES_OLD_NODES)
            && (is_upgrade || self.facts.live.is_some())
            && !self.log.has_level_five(self.log.first_index)
    }

    /// Whether a node may have started on a copy of its disk without a repair.
    pub(crate) fn may_trust_copies(&self) -> bool {
        let mut programs = ["stampede", "stampede-previous"].into_iter();
        !self.facts.distrusts_restarts && programs.any(|it| self.is_older(it, DISTRUSTS_COPIES))
    }

    fn is_older(&self, program: &str, release: Release) -> bool {
        let recorded = self.facts.versions.get(program).and_then(|text| Release::parse(text));
        recorded.is_some_and(|recorded| recorded < release)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use stampede_chaos_history::LiveFacts;

    use super::*;

    /// A run of the tool and the nodes of one `version`, with one planned fault.
    fn run(version: &str, fault: &str) -> Evidence {
        let mut evidence = Evidence::default();
        for program in ["stampede", "stampede-chaos"] {
            evidence.facts.versions.insert(program.to_owned(), format!("version {version}"));
        }
        evidence.facts.plan = json!({ "faults": [{ "kind": fault }] });
        evidence
    }

    #[test]
    fn only_a_recorded_older_release_is_excused() {
        assert!(run("0.3.0", "kill-leader").predates(NUMBERED_EVENTS));
        assert!(!run("0.3.0", "kill-leader").may_predate(PAYOUTS_AND_INDEX_CHECKS));
        assert!(!run("0.4.0", "kill-leader").may_predate(NUMBERED_EVENTS));
        assert!(!run("unknown", "upgrade-node").may_predate(NUMBERED_EVENTS));
        assert!(!Evidence::default().may_predate(NUMBERED_EVENTS));
    }

    #[test]
    fn upgrade_or_live_drill_is_excused_only_if_its_tool_accepted_old_nodes() {
        for (version, is_excused) in [("0.6.0", true), ("0.7.0", false)] {
            let upgrade = run(version, "upgrade-node");
            let mut live = run(version, "kill-leader");
            live.facts.live = Some(LiveFacts {
                drill_id: 7,
                first_index: 1,
                ledger_time_ms: 0,
                skips_webhooks: false,
            });

            for evidence in [upgrade, live] {
                assert!(!evidence.predates(NUMBERED_EVENTS));
                assert_eq!(evidence.may_predate(NUMBERED_EVENTS), is_excused, "{version}");
            }
        }
    }
}
