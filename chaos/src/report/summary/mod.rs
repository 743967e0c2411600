//! A verdict in words. The terminal, `show`, `list`, `diff` and the HTML report lay out this one
//! summary, so that they say the same thing in the same way.

mod buyers;
mod figures;
mod results;

use stampede_chaos_checks::Finding;
use stampede_chaos_checks::verdict::{FirstViolation, Verdict};

/// Entries of one list in the summary of a failed run, which must fit on a screen.
pub const ROWS_MAX: usize = 4;

/// A short label, and its text.
pub type Line = (&'static str, String);

#[derive(Debug)]
pub struct Summary<'a> {
    /// For what needs no words, or has its own, such as the explanation and the notes.
    pub verdict: &'a Verdict,
    /// The result in a few words.
    pub headline: String,
    /// The safety verdict with the rules behind it, such as `violated: V1.durability, paid-twice`.
    pub safety: String,
    /// The objectives' verdict with the rules behind it, such as `missed: V14.p99`.
    pub objectives: String,
    /// What held, such as `all 20 invariants that were tested; not provoked: V18, V22`.
    pub held: String,
    /// The ids of the invariants that the run did not put to the test.
    pub unprovoked: Vec<&'a str>,
    /// The checks with a violation: the likely cause, and then its consequences.
    pub failed: Vec<Failed<'a>>,
    /// The counts of orders, such as `1,200 acknowledged, 0 lost, 0 issued twice`.
    pub orders: String,
    /// The faults that took effect.
    pub faults: String,
    pub surge: Option<String>,
    /// The impact on buyers, with the gravest first.
    pub buyers: Vec<String>,
    pub figures: Vec<Figure>,
    /// The run's load and calls, and the results of its optional traffic.
    pub details: Vec<Line>,
}

/// A check with a violation.
#[derive(Debug)]
pub struct Failed<'a> {
    pub finding: &'a Finding,
    /// The names of the rules that its gravest violations broke.
    pub rules: String,
    /// `None` if the explanation leaves the check out, as it does a missed objective of an unsafe
    /// run.
    pub first: Option<&'a FirstViolation>,
}

/// One number that describes the run.
#[derive(Debug)]
pub struct Figure {
    pub name: &'static str,
    pub value: String,
    pub details: String,
}

impl<'a> Summary<'a> {
    #[must_use]
    pub fn of(verdict: &'a Verdict) -> Self {
        let untested = verdict.invariants.iter().filter(|finding| finding.not_provoked.is_some());
        let unprovoked: Vec<_> = untested.map(|finding| finding.id.as_str()).collect();
        let failed = results::failed(verdict);

        Self {
            verdict,
            headline: results::headline(verdict),
            safety: results::safety(verdict, &failed),
            objectives: results::objectives(verdict, &failed),
            held: results::held(verdict, &unprovoked),
            unprovoked,
            failed,
            orders: buyers::orders(verdict),
            faults: buyers::faults(verdict),
            surge: buyers::surge(verdict),
            buyers: buyers::impact(verdict),
            figures: figures::figures(verdict),
            details: figures::details(verdict),
        }
    }

    /// The checks that the explanation lists, each with its first violation.
    pub fn chronology(&self) -> impl Iterator<Item = (&Failed<'a>, &'a FirstViolation)> {
        self.failed.iter().filter_map(|failed| Some((failed, failed.first?)))
    }
}
