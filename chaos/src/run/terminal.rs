//! The summary of a verdict in the terminal. It fits on one screen, opens with the fate of the
//! orders, and leaves the details to `show` and the report.

use stampede_chaos_checks::limits::SUMMARY_ROWS_MAX;
use stampede_chaos_checks::verdict::{Explanation, Ruling, Verdict, excerpt};
use stampede_chaos_checks::{Finding, Invariant};
use stampede_chaos_util::say;

pub(crate) fn print_verdict(verdict: &Verdict) {
    // After a safety violation the summary is kept short: doubts and performance no longer matter.
    let is_unsafe = verdict.safety == Some(Ruling::Violated);
    let rows_max = if is_unsafe { 1 } else { SUMMARY_ROWS_MAX };

    if let Some(capacity) = &verdict.capacity {
        say!("\ncapacity: {}\n", capacity.headline());
        capacity.lines().iter().for_each(|(label, line)| say!("{label:<7} {line}"));
        if verdict.safety == Some(Ruling::Held) {
            verdict.busy_machine_note().iter().for_each(|note| say!("note    {note}"));
            say!("orders  {}", verdict.orders_text());
            return say!("safety  {}", verdict.safety_text());
        }
    }

    say!("\nverdict {}", verdict.headline());
    if let Some(note) = verdict.busy_machine_note() {
        say!("note    {note}");
    }
    say!("orders  {}", verdict.orders_text());
    say!("faults  {}", verdict.faults_text());
    if let Some(surge) = verdict.surge_text().filter(|_| !is_unsafe) {
        say!("surge   {surge}");
    }
    for (nth, line) in verdict.buyer_impact().iter().take(rows_max).enumerate() {
        say!("{:<7} {line}", if nth == 0 { "buyers" } else { "" });
    }
    if verdict.safety == Some(Ruling::Held) {
        print_statistics(verdict);
    }

    let mut doubts = verdict.doubts();
    if let Some(explanation) = &verdict.explanation {
        print_explanation(explanation, &verdict.findings());
        doubts.retain(|why| !explanation.sentence.contains(why));
    }
    print_doubts(&doubts, rows_max);

    say!("");
    print_invariant(verdict, Invariant::Durability);
    print_invariant(verdict, Invariant::UniqueSerials);
    if !is_unsafe {
        verdict.narrowed.iter().for_each(|narrowed| say!("narrowed    {narrowed}"));
    }
    say!("safety      {}", verdict.safety_text());
    say!("objectives  {}", verdict.objectives_text());

    say!(
        "\nchecked {} calls in {} ms; `stampede-chaos show` lists every check and figure",
        verdict.calls.total,
        verdict.judged_in_ms
    );
}

fn print_explanation(explanation: &Explanation, findings: &[Finding]) {
    say!("\n{}", explanation.sentence);
    if let Some(example) = second_example(explanation, findings) {
        say!("also    {}", excerpt(example));
    }

    let others: Vec<_> = explanation.checks.iter().skip(1).map(|check| check.id.as_str()).collect();
    if !others.is_empty() {
        say!("then    {} failed too", others.join(", "));
    }
}

/// Returns another violation of the check that the opening sentence names.
fn second_example<'a>(explanation: &Explanation, findings: &'a [Finding]) -> Option<&'a str> {
    let cause = explanation.checks.first()?;
    let finding = findings.iter().find(|finding| finding.id == cause.id)?;
    let other = finding.shown.iter().find(|example| example.text != cause.text)?;
    Some(&other.text)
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
fn print_invariant(verdict: &Verdict, invariant: Invariant) {
    let id = invariant.id();
    let state = verdict.finding(invariant).map_or("not checked".to_owned(), Finding::state);
    say!("{id:<11} {state} ({})", invariant.title());

    let checks = verdict.explanation.iter().flat_map(|explanation| &explanation.checks);
    if let Some(example) = checks.skip(1).find(|check| check.id == id) {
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
