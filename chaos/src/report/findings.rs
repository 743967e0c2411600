//! Findings in the report: the invariants, their violations, and the failures of September 2024.

use maud::{Markup, html};
use stampede_chaos_checks::{Finding, State, Violation};
use stampede_chaos_util::stats::grouped;

use super::proof::{self, Proof};

/// `heading` is that of the column which says what must hold.
pub(crate) fn table(heading: &str, findings: &[Finding]) -> Markup {
    html! {
        div class="wide" {
            table {
                tr { th { "id" } th { "result" } th { (heading) } th { "checked" } }
                @for finding in findings {
                    tr {
                        td { (finding.id) }
                        td { (state(finding)) }
                        td {
                            (finding.name)
                            @if !finding.shown_by.is_empty() { " (checked by " (finding.shown_by.join(", ")) ")" }
                            @for why in finding.inconclusive.iter().map(|doubt| &doubt.text).chain(&finding.not_provoked) {
                                br; small { (why) }
                            }
                        }
                        td.n { (grouped(finding.checked)) }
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
    let state = finding.state();
    let class = match state {
        State::Held => "good",
        State::NotProvoked => "hint",
        State::Inconclusive | State::Missed(_) => "warn",
        State::Violated(_) => "bad",
    };
    html! {
        @if finding.violations == 0 { span class=(class) { (state) } }
        @else { a href={ "#" (anchor(finding)) } { span class=(class) { (state) } } }
    }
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
            code { (shown.rule.name) } " " (shown.text)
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
