//! The members' feature levels, and the level to which they allow the cluster to rise. Pure logic,
//! without I/O.

use stampede_domain::FeatureLevel;

use crate::membership::plan::{MemberError, format_ids};
use crate::proto::LevelResponse;

/// One node's report of its feature levels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeLevels {
    /// The highest level that its program supports.
    pub supported: FeatureLevel,
    /// The level that a program must support to open its data directory.
    pub pledged: FeatureLevel,
    /// The level in force after the entries that it has applied.
    pub applied: FeatureLevel,
}

impl From<LevelResponse> for NodeLevels {
    fn from(LevelResponse { supported, pledged, applied }: LevelResponse) -> Self {
        Self {
            supported: FeatureLevel(supported),
            pledged: FeatureLevel(pledged),
            applied: FeatureLevel(applied),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberLevels {
    pub node_id: u64,
    pub voter: bool,
    /// `None` if the member did not respond.
    pub levels: Option<NodeLevels>,
}

/// The reports of all voters and learners, ordered by id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LevelSurvey {
    pub members: Vec<MemberLevels>,
}

impl LevelSurvey {
    fn reports(&self) -> impl Iterator<Item = NodeLevels> {
        self.members.iter().filter_map(|member| member.levels)
    }

    /// The cluster's level: the highest that any member has applied.
    #[must_use]
    pub fn level(&self) -> FeatureLevel {
        self.reports().map(|levels| levels.applied).max().unwrap_or_default()
    }

    /// The highest level that any member supports, which is the aim of an upgrade.
    #[must_use]
    pub fn highest_supported(&self) -> FeatureLevel {
        self.reports().map(|levels| levels.supported).max().unwrap_or_default()
    }

    /// The highest level that all responding members support.
    pub(super) fn lowest_supported(&self) -> FeatureLevel {
        self.reports().map(|levels| levels.supported).min().unwrap_or_default()
    }

    /// Checks that the cluster is at `target` already, or that every member is known to support it.
    ///
    /// # Errors
    /// [`MemberError::LevelUnsupported`] names the members that prevent it.
    pub fn check(&self, target: FeatureLevel) -> Result<(), MemberError> {
        self.check_responding(target)?;
        let Some(silent) = self.name(|levels| levels.is_none()).filter(|_| target > self.level())
        else {
            return Ok(());
        };
        Err(MemberError::LevelUnsupported(format!(
            "no response from {silent}, so support for feature level {target} is unknown: start \
             or remove each such node"
        )))
    }

    /// Like [`Self::check`], but ignores the members that did not respond.
    pub(super) fn check_responding(&self, target: FeatureLevel) -> Result<(), MemberError> {
        let outdated = self.name(|levels| levels.is_some_and(|levels| levels.supported < target));
        let Some(outdated) = outdated.filter(|_| target > self.level()) else { return Ok(()) };
        Err(MemberError::LevelUnsupported(format!(
            "the program on {outdated} does not support feature level {target}: install the newer \
             program there"
        )))
    }

    /// Names the members that have not pledged `level`, if there are any.
    pub(super) fn not_pledged(&self, level: FeatureLevel) -> Option<String> {
        self.name(|levels| levels.is_none_or(|levels| levels.pledged < level))
    }

    fn name(&self, is_wanted: impl Fn(Option<NodeLevels>) -> bool) -> Option<String> {
        let wanted = self.members.iter().filter(|member| is_wanted(member.levels));
        let ids: std::collections::BTreeSet<u64> = wanted.map(|member| member.node_id).collect();
        let noun = if ids.len() == 1 { "node" } else { "nodes" };
        (!ids.is_empty()).then(|| format!("{noun} {}", format_ids(&ids)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a survey of members 1, 2, …, of which the last is a learner. Each digit of
    /// `supported` is one member's highest level, and a space means no response.
    fn survey(level: u32, supported: &str) -> LevelSurvey {
        let member = |(node_id, digit): (u64, char)| MemberLevels {
            node_id,
            voter: node_id < supported.len() as u64,
            levels: digit.to_digit(10).map(|supported| {
                LevelResponse { supported, pledged: level, applied: level }.into()
            }),
        };
        LevelSurvey { members: (1..).zip(supported.chars()).map(member).collect() }
    }

    #[test]
    fn level_rises_only_if_every_member_is_known_to_support_it() {
        let table = [
            (0, "111", None),
            (0, "000", None),
            (0, "110", Some("the program on node 3 does not support feature level 1")),
            (1, "1 21", Some("the program on nodes 1, 4 does not support feature level 2")),
            (0, "11 ", Some("no response from node 3, so support for feature level 1 is unknown")),
            // A repeated finalize succeeds, whatever has happened to the members since.
            (1, "1 0", None),
        ];
        for (level, supported, expected) in table {
            let survey = survey(level, supported);
            let error =
                survey.check(survey.highest_supported()).err().map(|error| error.to_string());
            assert_eq!(
                error.as_deref().and_then(|error| error.split(':').next()),
                expected,
                "{supported:?}"
            );
        }
    }
}
