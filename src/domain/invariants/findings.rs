//! Violations, grouped by the predicate that found them.

use std::collections::BTreeMap;

use super::Violation;

/// The single-state predicates, in the order in which their violations are reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Predicate {
    /// Reports the first stamp of each range that starts inside an earlier range.
    SerialsUnique,
    /// Every stamp lies below its series' next number, and outside its gaps unless its sale was put
    /// back. If no stamp is issued twice and the counts match (`Stock`), it follows that no number
    /// outside a gap was skipped.
    SerialsInRange,
    Stock,
    /// Checks that the money of the payments is all found in the orders, refunds and reversals.
    Money,
    /// An order costs its quantity times the face value, and the payment that issued it was exactly
    /// that and its fee.
    Prices,
    /// Issued orders and applied payments match one to one, and agree on the stamps.
    PaymentsCountOnce,
    /// Checks every payment against its refund, and every refund against its payment.
    Refunds,
    Reversals,
    /// Versions are 1, 2, 3 and so on, each set after the one before.
    Policies,
    Stampings,
    Seals,
    Quotas,
    Totals,
}

/// The violations that a part of the checks has found.
pub struct Findings {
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

    /// Adds the findings of a later part, and returns all violations in the order of the
    /// predicates.
    #[must_use]
    pub fn followed_by(mut self, later: Self) -> Vec<Violation> {
        for (predicate, violations) in later.found {
            self.add(predicate, violations);
        }
        self.found.into_values().flatten().collect()
    }

    #[cfg(test)]
    pub(super) fn found_by(mut self, predicate: Predicate) -> Vec<Violation> {
        self.found.remove(&predicate).unwrap_or_default()
    }
}
