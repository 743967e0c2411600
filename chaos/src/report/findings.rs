//! Findings in the report: the invariants, their violations, and the failures of September 2024.

use maud::{Markup, html};
use stampede_chaos_checks::verdict::Ruling;
use stampede_chaos_checks::{Finding, Violation, failures_2024};
use stampede_chaos_util::stats::grouped;

use super::proof::{self, Proof};

pub(crate) fn invariants(findings: &[Finding]) -> Markup {
    html! {
        div class="wide" {
            table {
                tr { th { "id" } th { "" } th { "invariant" } th { "checked" } th { "violations" } }
                @for finding in findings {
                    tr {
                        td { (finding.id) }
                        td { (state(finding)) }
                        td {
                            (finding.name)
                            @for why in finding.inconclusive.iter().map(|doubt| &doubt.text).chain(&finding.not_provoked) {
                                br; small { (why) }
                            }
                        }
                        td.n { (grouped(finding.checked)) }
                        td.n {
                            @if finding.violations == 0 { "0" }
                            @else { a href={ "#" (anchor(finding)) } { (grouped(finding.violations)) } }
                        }
                    }
                }
            }
        }
    }
}

fn anchor(finding: &Finding) -> String {
    format!("violations-{}", finding.id)
}

fn state(finding: &Finding) -> Markup {
    let (class, word) = if finding.only_missed_objectives() {
        ("warn", "objective missed")
    } else if finding.violations > 0 {
        ("bad", Ruling::Violated.word())
    } else if finding.not_provoked.is_some() {
        ("hint", "not provoked")
    } else if finding.inconclusive.is_empty() {
        ("good", Ruling::Held.word())
    } else {
        ("warn", Ruling::Inconclusive.word())
    };
    html! { span class=(class) { (word) } }
}

/// Lists each violation with links to the calls and log entries that prove it.
pub(crate) fn violations(findings: &[Finding], proof: &Proof) -> Markup {
    html! {
        @for finding in findings.iter().filter(|finding| finding.violations > 0) {
            h3 id=(anchor(finding)) { (finding.id) " " (finding.name) }
            p { (finding.violations) " violations" @if finding.violations > finding.shown.len() as u64 { ", showing the first " (finding.shown.len()) } }
            ol class="violations" {
                @for (nth, shown) in (1_usize..).zip(&finding.shown) { (violation(finding, nth, shown, proof)) }
            }
        }
    }
}

fn violation(finding: &Finding, nth: usize, shown: &Violation, proof: &Proof) -> Markup {
    html! {
        li id=(proof::violation_anchor(&finding.id, nth)) {
            @if shown.rule.is_objective() { span.warn { "objective: " } }
            (shown.text)
            @if !shown.ops.is_empty() || shown.log_index.is_some() {
                " "
                span class="proof" {
                    @for op in &shown.ops { (proof.link_to_op(*op)) " " }
                    @if let Some(index) = shown.log_index { (proof.link_to_entry(index)) }
                }
            }
        }
    }
}

pub(crate) fn failures_2024(failures: &[Finding]) -> Markup {
    html! {
        div class="wide" {
            table {
                tr { th { "failure" } th { "what must hold" } th { "checked by" } th { "checked" } th { "result" } }
                @for failure in failures {
                    tr {
                        td { (failure.id) }
                        td { (failure.name) @for doubt in &failure.inconclusive { br; small { (doubt.text) } } }
                        td { (failure.shown_by.join(", ")) }
                        td.n { (grouped(failure.checked)) }
                        td.n { (failure_result(failure)) }
                    }
                }
            }
        }
    }
}

fn failure_result(failure: &Finding) -> Markup {
    let is_good = failure.checked > 0 && failure.inconclusive.is_empty();
    let class = if failure.only_missed_objectives() { "warn" } else { "bad" };
    html! {
        @if failure.violations > 0 { a href={ "#" (anchor(failure)) } { span class=(class) { (grouped(failure.violations)) } } }
        @else { span class=(if is_good { "good" } else { "warn" }) { (failures_2024::state(failure)) } }
    }
}
