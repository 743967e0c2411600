//! The findings of several checks, with one for each id.

use crate::{Finding, Invariant};

#[derive(Debug, Default)]
pub(crate) struct Findings(Vec<Finding>);

impl Findings {
    /// Merges a result into the finding with its id, after the results that it already has.
    pub(crate) fn add(&mut self, result: Finding) {
        match self.0.iter_mut().find(|finding| finding.id == result.id) {
            Some(finding) => finding.merge(result),
            None => self.0.push(result),
        }
    }

    /// Like [`Self::add`], but the result's violations are shown first.
    pub(crate) fn add_first(&mut self, mut result: Finding) {
        let finding = self.0.iter_mut().find(|finding| finding.id == result.id);
        if let Some(finding) = finding.filter(|_| result.violations > 0) {
            std::mem::swap(finding, &mut result);
        }
        self.add(result);
    }

    pub(crate) fn extend(&mut self, results: impl IntoIterator<Item = Finding>) {
        results.into_iter().for_each(|result| self.add(result));
    }

    pub(crate) fn get(&self, invariant: Invariant) -> Option<&Finding> {
        self.0.iter().find(|finding| finding.id == invariant.id())
    }

    /// Concludes each finding.
    pub(crate) fn conclude(self) -> Self {
        Self(self.0.into_iter().map(Finding::conclude).collect())
    }

    /// Merges the findings of another part of the run.
    pub(crate) fn merge(&mut self, other: Self) {
        self.extend(other.0);
    }
}

/// Lists the invariants by number, and then the other checks.
impl From<Findings> for Vec<Finding> {
    fn from(Findings(mut findings): Findings) -> Self {
        findings.sort_by_key(|finding| {
            let invariant = Invariant::from_id(&finding.id);
            (invariant.is_none(), invariant)
        });
        findings
    }
}
