//! `junit.xml`: one test case for each invariant and each failure of September 2024, for CI
//! systems.

use std::io;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_checks::{Finding, State};

/// # Errors
/// The XML cannot be serialised.
pub fn render(verdict: &Verdict) -> io::Result<String> {
    let mut suite = TestSuite::new(format!("{} seed {}", verdict.scenario, verdict.seed));
    suite.add_test_cases(verdict.findings().iter().map(|finding| case(finding, verdict)));
    let mut report = Report::new("stampede-chaos");
    report.add_test_suite(suite);
    report.to_string().map_err(io::Error::other)
}

/// A CI system shows this message first. The check that is the likely cause of the failure
/// therefore gets the explanation of the whole run.
fn failure_message(finding: &Finding, verdict: &Verdict) -> String {
    if let Some(explanation) = &verdict.explanation
        && explanation.checks.first().is_some_and(|cause| cause.id == finding.id)
    {
        return explanation.sentence.clone();
    }
    finding.state().to_string()
}

fn case(finding: &Finding, verdict: &Verdict) -> TestCase {
    let status = match (finding.state(), &finding.not_provoked) {
        (State::Missed(_) | State::Violated(_), _) => {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
            let proofs: Vec<String> = finding
                .shown
                .iter()
                .map(|shown| format!("{}{}", shown.text, shown.citations()))
                .collect();
            status
                .set_message(failure_message(finding, verdict))
                .set_description(proofs.join("\n"));
            status
        }
        // An inconclusive check has neither passed nor failed, so it is reported as an error.
        (state @ State::Inconclusive, _) => {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
            let reasons: Vec<_> = finding.inconclusive.iter().map(|it| it.text.as_str()).collect();
            status.set_message(state.to_string()).set_description(reasons.join("\n"));
            status
        }
        (state @ State::NotProvoked, Some(why)) => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(format!("{state}: {why}"));
            status
        }
        (State::Held, _) | (State::NotProvoked, None) => TestCaseStatus::success(),
    };
    let mut case = TestCase::new(format!("{} {}", finding.id, finding.name), status);
    case.set_classname("stampede.drill");
    case
}
