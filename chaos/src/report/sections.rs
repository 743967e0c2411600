//! Small sections of the report: the figures, the objectives, and the run's details.

use std::collections::BTreeMap;

use maud::{Markup, html};
use stampede_chaos_checks::Evidence;
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_util::stats::{duration, float, grouped, wall_time};

use super::summary::{Figure, Summary};

pub(crate) fn tiles(figures: &[Figure]) -> Markup {
    html! {
        dl class="tiles" { @for Figure { name, value, details } in figures { div { dt { (name) } dd { (value) } dd class="more" { (details) } } } }
    }
}

/// What the scenario sets out to show. Runs of older tools did not record it.
pub(crate) fn hypothesis(evidence: &Evidence) -> Markup {
    let hypothesis = evidence.facts.plan["hypothesis"].as_str().unwrap_or_default();
    html! {
        @if !hypothesis.is_empty() { p { b { "Hypothesis " } (hypothesis) } }
    }
}

/// The results of the surge, if the run had one.
pub(crate) fn surge(verdict: &Verdict) -> Markup {
    let surge = verdict.stats.as_ref().and_then(|stats| stats.surge.as_ref());
    html! {
        @if let Some(surge) = surge {
            dl class="facts" { @for (label, line) in surge.lines() { dt { (label) } dd { (line) } } }
        }
    }
}

/// The section with each objective's bound and worst value.
pub(crate) fn bounds(verdict: &Verdict) -> Markup {
    html! {
        @if verdict.measurements().next().is_some() {
            h2 { "Objectives" }
            div class="wide" {
                table {
                    tr { th { "objective" } th { "measures" } th { "bound" } th { "worst value" } }
                    @for (key, measurement) in verdict.measurements() {
                        @let class = if measurement.is_within_bound() { "good" } else { "warn" };
                        tr {
                            td { code { (key) } }
                            td { (measurement.what) }
                            td.n { (measurement.bound_text()) }
                            td.n { span class=(class) { (measurement.worst_text()) } }
                        }
                    }
                }
            }
        }
    }
}

pub(crate) fn facts(evidence: &Evidence, summary: &Summary) -> Markup {
    let verdict = summary.verdict;
    let nodes = evidence.facts.nodes.len() + evidence.facts.absent_nodes.len();
    html! {
        dl class="facts" {
            dt { "scenario" } dd { (verdict.scenario) }
            dt { "seed" } dd { (verdict.seed) }
            dt { "cluster" } dd { (nodes) " nodes" }
            @for (label, line) in &summary.details { dt { (label) } dd { (line) } }
            @if let Some(refunds) = &verdict.refunds { dt { "counts of refunds" } (counts(&refunds.counts)) }
            @if let Some(documents) = &verdict.documents { dt { "counts of documents" } (counts(&documents.counts)) }
            dt { "started" } dd { (wall_time(evidence.facts.started_at_ms)) }
            dt { "checked in" } dd { (duration(float(verdict.judged_in_ms))) }
            @for (program, version) in &verdict.versions { dt { (program) } dd { (version) } }
            @for problem in &evidence.facts.problems { dt { "problem" } dd { (problem) } }
            @if !verdict.command.is_empty() { dt { "to repeat" } dd { code { (verdict.command) } } }
        }
    }
}

fn counts(counts: &BTreeMap<String, u64>) -> Markup {
    html! { dd { @for (name, count) in counts { code { (name) } " " (grouped(*count)) "; " } } }
}
