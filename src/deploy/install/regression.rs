//! Comparison of the cluster's health before and after a change. It does no I/O.
//!
//! A problem that the cluster had before does not count, so that it holds up no change.

use std::collections::BTreeSet;

use stampede_base::exit::{Code, Failure};
use stampede_health::assessment::assess;
use stampede_health::backups;
use stampede_proto::admin::Problem;

use super::survey::Survey;

/// Describes what has become worse. Only the `listed` hosts should serve, and problems with one of
/// the `excused` causes are expected.
pub(super) fn find(
    before: &Survey,
    after: &Survey,
    listed: &[String],
    excused: &[&str],
) -> Option<String> {
    if let Some(host) = listed.iter().find(|host| before.serves(host) && !after.serves(host)) {
        return Some(format!("the node of {host} does not serve"));
    }
    if let (None, Some(failure)) = (outage(before), outage(after)) {
        return Some(failure.message);
    }

    // Some problems move with the lead, so what counts is the number of nodes that have one.
    let new = serious_problems(after).find(|problem| {
        let cause = problem.cause.as_str();
        !excused.contains(&cause) && has_spread(cause, before, after)
    })?;
    Some(new.description.clone())
}

/// Returns the problems that make the cluster degraded although its nodes serve.
pub(super) fn serious_problems(survey: &Survey) -> impl Iterator<Item = &Problem> {
    let problems = survey.0.iter().flat_map(|node| &node.status.problems);
    problems.filter(|problem| backups::degrades(problem))
}

fn outage(survey: &Survey) -> Option<Failure> {
    let statuses: Vec<_> = survey.0.iter().map(|node| node.status.clone()).collect();
    let verdict = assess(&statuses, statuses.len(), &BTreeSet::new());
    verdict.err().filter(|failure| failure.code == Code::Unhealthy)
}

fn has_spread(cause: &str, before: &Survey, after: &Survey) -> bool {
    let affected = |survey: &Survey| {
        let nodes = survey.0.iter();
        nodes.filter(|node| node.status.problems.iter().any(|it| it.cause == cause)).count()
    };

    // A node that was down could not report a problem that the others had.
    let returned = after.0.iter().filter(|node| before.node(&node.host).is_none()).count();
    let allowed = if affected(before) == 0 { 0 } else { affected(before) + returned };
    affected(after) > allowed
}

#[cfg(test)]
mod tests {
    use super::super::survey::tests::survey;
    use super::*;

    #[test]
    fn only_what_has_become_worse_is_found() {
        let listed = ["n1", "n2", "n3"].map(str::to_owned);
        for (before, after, expected) in [
            ("rrr", "rrr", None),
            ("rrr", "rbr", Some("no backups")),
            ("rrr", "rr-", Some("the node of n3 does not serve")),
            ("rr-", "rr-", None),
            ("rr-", "rrb", Some("no backups")),
            ("brr", "rbr", None),
            ("brr", "bbr", Some("no backups")),
            ("bb-", "bbb", None),
        ] {
            let found = find(&survey(before), &survey(after), &listed, &[]);
            assert_eq!(found.as_deref(), expected, "from {before} to {after}");
        }

        assert_eq!(find(&survey("rrr"), &survey("bbr"), &listed, &backups::CAUSES), None);
        assert_eq!(find(&survey("rrr"), &survey("rr-"), &listed[..2], &[]), None);
    }
}
