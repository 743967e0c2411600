//! The opening of the report: the verdict, the run in plain words, and the order in which checks
//! failed.

use maud::{Markup, html};
use stampede_chaos_checks::verdict::{Ruling, excerpt};
use stampede_chaos_history::capacity::Capacity;
use stampede_chaos_util::stats::timestamp;

use super::faults::blamed_ms;
use super::summary::Summary;

pub(crate) fn banner(summary: &Summary) -> Markup {
    let verdict = summary.verdict;
    // Red is reserved for safety. A missed objective has the colour of an inconclusive run.
    let class = match (verdict.verdict, verdict.safety) {
        (Ruling::Violated, Some(Ruling::Held | Ruling::Inconclusive)) => {
            Ruling::Inconclusive.word()
        }
        (ruling, _) => ruling.word(),
    };
    // A rate is of no interest if safety did not hold.
    let capacity = verdict.capacity.as_ref().filter(|_| verdict.safety != Some(Ruling::Violated));
    html! {
        header class=(class) {
            p { (verdict.scenario) ", seed " (verdict.seed) }
            h1 class=(class) { (capacity.map_or_else(|| summary.headline.clone(), Capacity::headline)) }
            @if let Some(note) = verdict.busy_machine_note() { p id="busy" { "Note: " (note) } }
            p id="orders" { "Orders: " (summary.orders) }
            @if let Some(explanation) = &verdict.explanation {
                @let at_ms = explanation.checks.first().and_then(|cause| cause.at_ms);
                @let (from_ms, to_ms) = blamed_ms(explanation, &verdict.fault_times).map(|shown| (shown.start, shown.end)).unzip();
                p id="explanation" data-at-ms=[at_ms] data-from-ms=[from_ms] data-to-ms=[to_ms] { (explanation.sentence) }
            }
            @if verdict.only_objectives_failed().is_some() { p { "Only timing is in question." } }
            (results(summary))
        }
    }
}

fn results(summary: &Summary) -> Markup {
    let verdict = summary.verdict;
    let notes = verdict.notes.iter().filter(|note| Some(*note) != verdict.busy_machine_note());
    html! {
        dl class="facts" {
            dt { "Faults" } dd { (summary.faults) }
            @if let Some(surge) = &summary.surge { dt { "Surge" } dd { (surge) } }
            @if let Some(capacity) = &verdict.capacity {
                @for (label, line) in capacity.lines() { dt.label { (label) } dd { (line) } }
            } @else if !summary.buyers.is_empty() {
                dt { "Buyers" } dd { @for line in &summary.buyers { p { (line) } } }
            }
            dt { "Safety" } dd id="safety" { (summary.safety) }
            dt { "Objectives" } dd id="objectives" { (summary.objectives) }
            @for note in notes { dt { "Note" } dd { (note) } }
            @if let Some(drill_id) = verdict.drill_id {
                dt { "Live drill" }
                dd { (drill_id) ": " a href="#narrowed" { "some checks were narrowed" } }
            }
        }
    }
}

/// The first violation of each check, with a link to that check's other violations.
pub(crate) fn chronology(summary: &Summary) -> Markup {
    html! {
        @if summary.chronology().count() > 1 {
            h2 { "The likely cause, and then its consequences" }
            div class="wide" {
                table {
                    tr { th { "rules" } th { "at" } th { "first violation" } }
                    @for (failed, check) in summary.chronology() {
                        tr {
                            td { a href={ "#violations-" (check.id) } { (failed.rules) } }
                            td.n { (check.at_ms.map_or_else(|| "-".to_owned(), timestamp)) }
                            td { (excerpt(&check.text)) }
                        }
                    }
                }
            }
        }
    }
}
