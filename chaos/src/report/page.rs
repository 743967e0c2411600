//! `report.html`: a self-contained page with the verdict, violations, plots and evidence.
//!
//! The page is complete without its script, which only zooms. All data from the run passes through
//! [`html!`], which escapes it.

use maud::{DOCTYPE, Markup, PreEscaped, html};
use stampede_chaos_checks::Evidence;
use stampede_chaos_checks::evidence::Citations;
use stampede_chaos_checks::liveness::timeline::Acknowledged;
use stampede_chaos_checks::verdict::{Ruling, Verdict};

use super::proof::Proof;
use super::summary::Summary;
use super::{alerts, banner, capacity, faults, findings, over_time, sections};

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

#[must_use]
pub fn render(
    evidence: &Evidence,
    writes: &[Acknowledged],
    citations: &Citations,
    verdict: &Verdict,
) -> String {
    let summary = Summary::of(verdict);
    let title = format!("{}: {} (seed {})", summary.headline, verdict.scenario, verdict.seed);
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                (body(evidence, writes, citations, &summary))
                script { (PreEscaped(SCRIPT)) }
            }
        }
    };
    page.into_string()
}

fn body(
    evidence: &Evidence,
    writes: &[Acknowledged],
    citations: &Citations,
    summary: &Summary,
) -> Markup {
    let verdict = summary.verdict;
    let all = verdict.findings();
    let proof = Proof::from_citations(citations, &all);
    let is_violated = verdict.verdict == Ruling::Violated;
    let faults = &verdict.fault_times;
    let cause = verdict.explanation.as_ref().and_then(|explanation| explanation.checks.first());
    html! {
        (banner::banner(summary))
        main {
            (sections::hypothesis(evidence))
            @if let Some(found) = &verdict.capacity { (capacity::section(found)) }
            h2 id="over-time" { "Over time" }
            (over_time::over_time(evidence, writes, faults, cause.and_then(|cause| cause.at_ms)))
            @if is_violated {
                (banner::chronology(summary))
                h2 { "Violations" }
                (findings::violations(&all, &proof))
            }
            // Figures over all steps of a search would describe none of its rates.
            @if verdict.capacity.is_none() {
                h2 { "Figures" }
                (sections::tiles(&summary.figures))
            }
            (sections::surge(verdict))
            (sections::bounds(verdict))
            h2 { "Faults" }
            (faults::faults(evidence, writes, faults))
            @if let Some(spans) = &verdict.alerts {
                h2 { "Alerts" }
                (alerts::timeline(spans, faults))
            }
            h2 { "Invariants" }
            p { "Held: " (summary.held) }
            (findings::table("invariant", &verdict.invariants))
            @if !verdict.narrowed.is_empty() {
                h2 id="narrowed" { "Narrowed checks" }
                ul { @for narrowed in &verdict.narrowed { li { (narrowed) } } }
            }
            h2 { "The failures of September 2024" }
            (findings::table("what must hold", &verdict.failures_2024))
            h2 { "Run details" }
            (sections::facts(evidence, summary))
            @if is_violated {
                h2 { "Evidence" }
                (proof.render())
            }
        }
    }
}
