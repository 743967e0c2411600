//! The spelling of faults, such as `kill-leader`, and the advice for a name that spells none.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use stampede_chaos_util::quoted;

use crate::{ActionKind, FaultKind};

const MANUAL: &str = "docs/drills/faults.md";
/// What a parse error says that it expected, if a name spells no fault.
pub(crate) const EXPECTED: &str = "a fault";

static NAMES: LazyLock<BTreeMap<FaultKind, String>> = LazyLock::new(|| {
    let spell = |kind: FaultKind| {
        let name = kind.action.description().spelling.replace('*', kind.target.name());
        (kind, name.replace("dead-machine-leader", "dead-machine"))
    };
    FaultKind::all().map(spell).collect()
});

impl FaultKind {
    #[must_use]
    pub fn name(self) -> &'static str {
        NAMES.get(&self).expect("the action allows the target")
    }

    /// Returns `None` for a disaster, and for a kind that only another version of this tool knows.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        NAMES.iter().find_map(|(kind, known)| (known == name).then_some(*kind))
    }
}

impl ActionKind {
    /// Whether `name` spells this action, on any target.
    #[must_use]
    pub fn is_named(self, name: &str) -> bool {
        FaultKind::named(name).is_some_and(|kind| kind.action == self)
    }
}

impl TryFrom<String> for FaultKind {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        Self::named(&name).ok_or_else(|| format!("unknown variant `{name}`, expected {EXPECTED}"))
    }
}

impl<'de> Deserialize<'de> for FaultKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        quoted::deserialize(deserializer, "a name in quotes")
    }
}

impl Serialize for FaultKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// Advises on an unknown name. It proposes a fault only for a slip of the fingers, because a name
/// that merely looks similar may do far more harm: `lose-disk-…` is close to `slow-disk-…`.
pub(crate) fn advise(given: &str) -> String {
    if let Some(name) = NAMES.values().find(|name| is_misspelling(given, name)) {
        return format!("did you mean `{name}`?");
    }

    let stem = |action: &ActionKind| {
        let stem = action.description().spelling.strip_suffix("-*")?;
        given.starts_with(stem).then_some((stem, action.description().targets))
    };
    match ActionKind::ALL.iter().filter_map(stem).max_by_key(|(stem, _)| stem.len()) {
        Some((stem, targets)) => {
            let targets: Vec<&str> = targets.iter().map(|(target, _)| target.name()).collect();
            format!("the targets of `{stem}` are {}; see {MANUAL}", targets.join(", "))
        }
        None => format!("see {MANUAL} for the actions and their targets"),
    }
}

/// Whether `given` is `name` but for its case, its separators, the order of its words, and one
/// letter that is missing or has changed places with the next.
fn is_misspelling(given: &str, name: &str) -> bool {
    let readings = |text: &str| {
        let text = text.to_lowercase();
        let mut words: Vec<&str> = text.split(['-', '_', ' ']).collect();
        let in_order = words.concat();
        words.sort_unstable();
        [in_order, words.concat()]
    };
    // A wrong or a further letter can make another word, as in `fill` and `kill`.
    let has_no_other_letter = |given: &str, name: &str| {
        given.chars().all(|letter| given.matches(letter).count() <= name.matches(letter).count())
    };

    readings(given).iter().zip(&readings(name)).any(|(given, name)| {
        strsim::osa_distance(given, name) <= 1 && has_no_other_letter(given, name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FaultTarget::{All, Follower, Leader, Majority, Minority};
    use crate::Mechanism;

    #[test]
    fn each_name_spells_one_fault() {
        for kind in FaultKind::all() {
            assert_eq!(FaultKind::named(kind.name()), Some(kind));
        }
        assert_eq!(ActionKind::SlowDisk.on(Follower).name(), "slow-disk-follower");
        assert_eq!(ActionKind::DeadMachine.on(Leader).name(), "dead-machine");
    }

    #[test]
    fn only_a_misspelling_gets_a_proposal() {
        for (given, expected) in [
            ("kil-leader", "did you mean `kill-leader`?"),
            ("follower_puase", "did you mean `pause-follower`?"),
            ("crash-loop-all", "the targets of `crash-loop` are leader, follower; see"),
            ("dead-machine-leader", "the targets of `dead-machine` are leader,"),
            ("zone-down", "see docs/drills/faults.md"),
            ("close-disk-follower", "see docs/drills/faults.md"),
            ("isolate-folower", "did you mean `isolate-follower`?"),
            ("fill-leader", "see docs/drills/faults.md"),
        ] {
            assert!(advise(given).starts_with(expected), "{given}: {}", advise(given));
        }
    }

    #[test]
    fn action_on_a_wrong_target_is_never_taken_for_a_more_destructive_fault() {
        let harm = |action: ActionKind| {
            (action.mechanism() == Mechanism::Files, action.description().impact)
        };
        for action in ActionKind::ALL {
            for target in [Leader, Follower, Minority, Majority, All] {
                let given = action.description().spelling.replace('*', target.name());
                for other in FaultKind::all().filter(|other| is_misspelling(&given, other.name())) {
                    assert!(harm(other.action) <= harm(*action), "{given}: {}", other.name());
                    assert!(other.target == target || other.name() == given, "{given}");
                }
            }
        }
    }
}
