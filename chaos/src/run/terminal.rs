//! The summary of a verdict in the terminal. The summary lists every check only if the run held.
//! Otherwise it opens with the explanation, and leaves the details to `show` and the report.

use stampede_chaos_checks::Finding;
use stampede_chaos_checks::limits::SUMMARY_ROWS_MAX;
use stampede_chaos_checks::liveness::overload::Goodput;
use stampede_chaos_checks::portals::PortalResults;
use stampede_chaos_checks::verdict::{Explanation, Ruling, Verdict, excerpt};
use stampede_chaos_util::say;

pub(crate) fn print_verdict(verdict: &Verdict) {
    // After a safety violation the summary is kept short: doubts and performance no longer matter.
    let is_unsafe = verdict.safety == Some(Ruling::Violated);
    say!("");
    match &verdict.explanation {
        Some(explanation) => print_explanation(explanation, &verdict.findings()),
        None => print_checks(verdict),
    }
    let doubts = verdict.doubts().into_iter().map(|why| excerpt(&why)).collect();
    print_some("note", doubts, if is_unsafe { 1 } else { SUMMARY_ROWS_MAX });
    say!("");
    if !is_unsafe {
        verdict.narrowed.iter().for_each(|narrowed| say!("narrowed    {narrowed}"));
    }
    say!("safety      {}", verdict.safety_text());
    say!("objectives  {}", verdict.objectives_text());
    say!("");
    say!("verdict {}", verdict.headline());
    if verdict.safety == Some(Ruling::Held) {
        print_statistics(verdict);
    }
}

fn print_explanation(explanation: &Explanation, findings: &[Finding]) {
    say!("{}\n", explanation.sentence);
    if let Some(why) = &explanation.outside_promise {
        say!("note    {why}");
    }
    if let Some(example) = second_example(explanation, findings) {
        say!("also    {}", excerpt(example));
    }
    let consequences = explanation
        .checks
        .iter()
        .skip(1)
        .filter_map(|check| findings.iter().find(|finding| finding.id == check.id))
        .map(|finding| format!("{} {} ({})", finding.id, finding.state(), finding.name));
    print_some("then", consequences.collect(), SUMMARY_ROWS_MAX);
}

/// Returns another violation of the check that the opening sentence names.
fn second_example<'a>(explanation: &Explanation, findings: &'a [Finding]) -> Option<&'a str> {
    let cause = explanation.checks.first()?;
    let finding = findings.iter().find(|finding| finding.id == cause.id)?;
    let other = finding.shown.iter().find(|example| example.text != cause.text)?;
    Some(&other.text)
}

fn print_some(label: &str, rows: Vec<String>, rows_max: usize) {
    for row in rows.iter().take(rows_max) {
        say!("{label:<7} {row}");
    }
    if rows.len() > rows_max {
        say!("        and {} more, which `stampede-chaos show` lists", rows.len() - rows_max);
    }
}

fn print_checks(verdict: &Verdict) {
    for finding in &verdict.invariants {
        let state = finding.state();
        say!("{:<4} {:<75} {:>9} checked  {state}", finding.id, finding.name, finding.checked);
    }
    say!("");
    for failure in &verdict.failures_2024 {
        let state = failure.state();
        let shown_by = failure.shown_by.join(" ");
        say!(
            "2024    {:<18} {:>9} checked  {state}  (by {shown_by})",
            failure.name,
            failure.checked
        );
    }
}

fn print_statistics(verdict: &Verdict) {
    if let Some(bulk) = verdict.bulk {
        say!("bulk    {bulk}");
    }
    if let Some(sizing) = verdict.sizing {
        say!("load    {sizing}");
    }
    for (label, line) in verdict.headlines() {
        say!("{label:<7} {line}");
    }
    if let Some(recovered) = verdict.payments_recovered {
        say!("money   {recovered} payments recovered by reconciliation");
    }
    if let Some(refunds) = &verdict.refunds {
        say!("refunds {refunds}");
    }
    if let Some(documents) = &verdict.documents {
        say!("sealed  {documents}");
    }
    for (label, line) in verdict.portals.iter().flat_map(PortalResults::lines) {
        say!("{label:<7} {line}");
    }
    if let Some(Goodput { peak_per_s, surge_per_s, offered_per_s }) = verdict.goodput {
        say!(
            "goodput {surge_per_s} orders/s issued of {offered_per_s} offered in the surge; peak \
             {peak_per_s}"
        );
    }
    verdict.footprints.iter().for_each(|growth| say!("taken   {growth}"));
    say!("checked {} calls in {} ms", verdict.calls.total, verdict.judged_in_ms);
    if let Some(calls) = verdict.rest_calls {
        say!("REST    {calls}");
    }
    let faults: Vec<String> =
        verdict.faults.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    say!("faults  {}", if faults.is_empty() { "none".to_owned() } else { faults.join(", ") });
}
