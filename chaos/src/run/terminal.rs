//! The summary of a verdict in the terminal. It fits on one screen, opens with the fate of the
//! orders, and leaves the details to `show` and the report.

use stampede_chaos_checks::Invariant;
use stampede_chaos_checks::verdict::{Ruling, Verdict, excerpt};
use stampede_chaos_report::summary::{ROWS_MAX, Summary};
use stampede_chaos_util::say;

pub(crate) fn print_verdict(verdict: &Verdict) {
    let summary = Summary::of(verdict);
    // After a safety violation the summary is kept short: doubts and performance no longer matter.
    let is_unsafe = verdict.safety == Some(Ruling::Violated);
    let rows_max = if is_unsafe { 1 } else { ROWS_MAX };

    if let Some(capacity) = &verdict.capacity {
        say!("\ncapacity: {}\n", capacity.headline());
        capacity.lines().iter().for_each(|(label, line)| say!("{label:<7} {line}"));
        if verdict.safety == Some(Ruling::Held) {
            verdict.busy_machine_note().iter().for_each(|note| say!("note    {note}"));
            say!("orders  {}", summary.orders);
            return say!("safety  {}", summary.safety);
        }
    }

    say!("\nverdict {}", summary.headline);
    if let Some(note) = verdict.busy_machine_note() {
        say!("note    {note}");
    }
    say!("orders  {}", summary.orders);
    say!("faults  {}", summary.faults);
    if let Some(surge) = summary.surge.as_ref().filter(|_| !is_unsafe) {
        say!("surge   {surge}");
    }
    for (nth, line) in summary.buyers.iter().take(rows_max).enumerate() {
        say!("{:<7} {line}", if nth == 0 { "buyers" } else { "" });
    }
    if verdict.safety == Some(Ruling::Held) {
        print_statistics(verdict);
    }

    if let Some(explanation) = &verdict.explanation {
        say!("\n{}", explanation.sentence);
        print_consequences(&summary);
    }
    // Without a violation to explain, the opening sentence has given the first doubt.
    let is_quoted = verdict.explanation.as_ref().is_some_and(|it| it.checks.is_empty());
    print_doubts(verdict.doubts().get(usize::from(is_quoted)..).unwrap_or_default(), rows_max);

    say!("");
    print_invariant(&summary, Invariant::Durability);
    print_invariant(&summary, Invariant::UniqueSerials);
    if !is_unsafe {
        verdict.narrowed.iter().for_each(|narrowed| say!("narrowed    {narrowed}"));
    }
    say!("safety      {}", summary.safety);
    say!("objectives  {}", summary.objectives);

    say!(
        "\nchecked {} calls in {} ms; `stampede-chaos show` lists every check and figure",
        verdict.calls.total,
        verdict.judged_in_ms
    );
}

/// Prints another violation of the check that the opening sentence names, and the later checks.
fn print_consequences(summary: &Summary) {
    let mut chronology = summary.chronology();
    let Some((cause, first)) = chronology.next() else { return };
    if let Some(other) = cause.finding.shown.iter().find(|shown| shown.text != first.text) {
        say!("also    {}", excerpt(&other.text));
    }

    let others: Vec<_> = chronology.map(|(failed, _)| failed.rules.as_str()).collect();
    if !others.is_empty() {
        say!("then    {} failed too", others.join(", "));
    }
}

fn print_doubts(doubts: &[String], rows_max: usize) {
    for why in doubts.iter().take(rows_max) {
        say!("note    {}", excerpt(why));
    }
    if doubts.len() > rows_max {
        say!("        and {} more", doubts.len() - rows_max);
    }
}

/// Prints an invariant's result, with an example unless the explanation already gave one.
fn print_invariant(summary: &Summary, invariant: Invariant) {
    let id = invariant.id();
    let finding = summary.verdict.finding(invariant);
    let state = finding.map_or("not checked".to_owned(), |finding| finding.state().to_string());
    say!("{id:<11} {state} ({})", invariant.title());

    if let Some((_, example)) = summary.chronology().skip(1).find(|(_, first)| first.id == id) {
        say!("{:<11} {}", "", excerpt(&example.text));
    }
}

fn print_statistics(verdict: &Verdict) {
    if let Some(refunds) = &verdict.refunds {
        say!("refunds {} of {} paid", refunds.paid, refunds.due);
    }
    if let Some(bulk) = verdict.bulk {
        say!("bulk    {bulk}");
    }
    if let Some(sizing) = verdict.sizing {
        say!("load    {sizing}");
    }
    for (key, measurement) in verdict.measurements() {
        if !measurement.is_within_bound() {
            say!("bound   {key}: {measurement}");
        }
    }
}
