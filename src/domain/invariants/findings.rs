//! Violations, grouped by the predicate that found them.

use std::collections::BTreeMap;

use super::Violation;

/// The single-state predicates, in the order in which their violations are reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Predicate {
    SerialsUnique,
    SerialsInRange,
    Stock,
    Money,
    Prices,
    PaymentsCountOnce,
    Refunds,
    Reversals,
    Policies,
    Stampings,
    Seals,
    Quotas,
    Totals,
}

pub(super) struct Findings {
    found: BTreeMap<Predicate, Vec<Violation>>,
    /// Violations kept of each predicate, because one fault may affect every record.
    kept_max: usize,
}

impl Findings {
    pub(super) const fn new(kept_max: usize) -> Self {
        Self { found: BTreeMap::new(), kept_max }
    }

    pub(super) fn add(
        &mut self,
        predicate: Predicate,
        violations: impl IntoIterator<Item = Violation>,
    ) {
        for violation in violations {
            let kept = self.found.entry(predicate).or_default();
            if kept.len() < self.kept_max {
                kept.push(violation);
            }
        }
    }

    pub(super) fn found_by(mut self, predicate: Predicate) -> Vec<Violation> {
        self.found.remove(&predicate).unwrap_or_default()
    }

    pub(super) fn all(self) -> Vec<Violation> {
        self.found.into_values().flatten().collect()
    }
}
