//! The two verdicts of a run, safety and objectives, and their effect on the exit code.
//!
//! Safety does not depend on the machine's speed: nothing was lost, duplicated or wrong, and
//! service came back. Objectives are the scenario's bounds on recovery time, latency and goodput,
//! which a correct system can miss on a slow machine. Each [`Rule`] counts towards one of the two.

use serde::{Deserialize, Serialize};

use super::{Exit, Ruling, Verdict};
use crate::{Finding, Invariant, Rule};

/// The verdicts that decide the exit code.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum FailOn {
    /// Safety and objectives must both hold.
    #[default]
    Any,
    /// Like `any`, but an objective may be inconclusive because the machine was busy.
    AnyUnlessBusy,
    /// Only safety must hold; objectives are still reported.
    Safety,
}

impl FailOn {
    /// The command-line flag that selects this value, with a leading space. Empty for the default.
    #[must_use]
    pub const fn flag(self) -> &'static str {
        match self {
            Self::Any => "",
            Self::AnyUnlessBusy => " --fail-on any-unless-busy",
            Self::Safety => " --fail-on safety",
        }
    }
}

/// The verdict on recovery time, latency and goodput.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Objectives {
    Met,
    Missed,
    /// An objective could not be measured, or the machine was too slow to blame the system.
    Inconclusive,
}

impl Objectives {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Met => "met",
            Self::Missed => "missed",
            Self::Inconclusive => "inconclusive",
        }
    }

    pub(super) fn from_findings(findings: &[Finding]) -> Self {
        if findings.iter().any(|finding| finding.misses > 0) {
            Self::Missed
        } else if findings.iter().any(Finding::has_unmeasured_objective) {
            Self::Inconclusive
        } else {
            Self::Met
        }
    }
}

/// The safety verdict. Any safety violation decides it, even if other checks were inconclusive.
/// Safety holds only if every check was conclusive.
pub(super) fn safety(findings: &[Finding]) -> Ruling {
    if findings.iter().any(|finding| finding.safety_violations() > 0) {
        Ruling::Violated
    } else if findings.is_empty() || findings.iter().any(Finding::is_safety_inconclusive) {
        Ruling::Inconclusive
    } else {
        Ruling::Held
    }
}

impl Verdict {
    /// Makes this the verdict of an unfinished run, which either violates safety or is
    /// inconclusive.
    pub(crate) fn mark_unfinished(&mut self) {
        self.revise_findings(Finding::mark_unfinished);

        self.verdict = safety(&self.findings());
        self.safety = Some(self.verdict);
        self.objectives = Some(Objectives::Inconclusive);
    }

    /// A stop leaves outcomes unknown, faults untried and the log's export incomplete. Of all such
    /// doubts, keeps only the stop itself, and the problems that the run would have had anyway.
    pub(crate) fn drop_doubts_due_to_stop(&mut self) {
        let kept = [Rule::EVIDENCE, Rule::FINISHED];
        self.revise_findings(|finding| {
            finding.inconclusive.retain(|doubt| kept.contains(&doubt.rule));
        });
    }

    /// The exit code under `fail_on`. A verdict from an older tool has no separate safety result,
    /// so its overall result decides.
    #[must_use]
    pub fn exit_on(&self, fail_on: FailOn) -> Exit {
        match (fail_on, self.safety) {
            (FailOn::Safety, Some(safety)) => safety.exit(),
            (FailOn::AnyUnlessBusy, _) if self.is_only_machine_in_doubt() => Exit::Held,
            _ => self.exit(),
        }
    }

    /// The objectives' verdict, if they alone keep the run from holding.
    #[must_use]
    pub fn only_objectives_failed(&self) -> Option<Objectives> {
        self.objectives.filter(|objectives| {
            self.safety == Some(Ruling::Held) && *objectives != Objectives::Met
        })
    }

    /// The first outage that the machine may have caused, after its check's id.
    #[must_use]
    pub fn possible_outage(&self) -> Option<String> {
        let finding = self.finding(Invariant::Recovery)?;
        let outage =
            finding.inconclusive.iter().find(|doubt| doubt.rule == Rule::POSSIBLE_OUTAGE)?;
        Some(format!("{}: {}", finding.id, outage.text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Violation;

    fn both(record: impl FnOnce(&mut Finding)) -> (Ruling, Objectives) {
        let mut finding = Finding::new("V14", "");
        record(&mut finding);
        let findings = [Finding::new("V1", ""), finding];
        (safety(&findings), Objectives::from_findings(&findings))
    }

    #[test]
    fn each_result_affects_exactly_one_verdict() {
        assert_eq!(both(|_| ()), (Ruling::Held, Objectives::Met));
        assert_eq!(
            both(|finding| finding.violated(&[], None, String::new)),
            (Ruling::Violated, Objectives::Met)
        );
        assert_eq!(
            both(|finding| finding.mark_inconclusive("a gap")),
            (Ruling::Inconclusive, Objectives::Met)
        );
        assert_eq!(
            both(|finding| finding.record(Violation::of(Rule::P99, "slow".into()))),
            (Ruling::Held, Objectives::Missed)
        );
        assert_eq!(
            both(|finding| finding.cannot_judge(Rule::P99, "too few")),
            (Ruling::Held, Objectives::Inconclusive)
        );
    }

    #[test]
    fn safety_is_inconclusive_without_findings() {
        assert_eq!(safety(&[]), Ruling::Inconclusive);
    }
}
