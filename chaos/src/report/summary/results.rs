//! The results of the checks: the two verdicts with the rules behind them, and what held.

use stampede_chaos_checks::verdict::{Objectives, Ruling, Verdict};
use stampede_chaos_checks::{Class, Finding, Rule, State};

use super::{Failed, ROWS_MAX};

const NOTHING_LOST: &str = "held: nothing was lost, duplicated or wrong";
const NOT_RECORDED: &str =
    "not recorded by the version that checked this run; `stampede-chaos recheck` adds it";

/// If safety differs from the overall verdict, the text states safety and objectives separately, so
/// that a slow run is not mistaken for an unsafe one.
pub(super) fn headline(verdict: &Verdict) -> String {
    match (verdict.safety, verdict.objectives) {
        (Some(safety), Some(objectives)) if safety != verdict.verdict => {
            format!("safety {}, objectives {}", safety.word(), objectives.word())
        }
        _ => verdict.verdict.word().to_owned(),
    }
}

pub(super) fn safety(verdict: &Verdict, failed: &[Failed]) -> String {
    match verdict.safety {
        None => NOT_RECORDED.to_owned(),
        Some(Ruling::Held) if has_service_come_back(verdict) => {
            format!("{NOTHING_LOST}, and service came back")
        }
        Some(Ruling::Held) => format!("{NOTHING_LOST}, but service may not have come back"),
        Some(Ruling::Violated) => with_rules("violated", broken(failed), Class::Safety),
        Some(Ruling::Inconclusive) => with_rules("inconclusive", undecided(verdict), Class::Safety),
    }
}

/// Safety also holds after an outage that was short, or that the machine may have caused.
fn has_service_come_back(verdict: &Verdict) -> bool {
    let pause = verdict.stats.as_ref().and_then(|stats| stats.longest_pause.as_ref());
    pause.is_none_or(|pause| pause.resumed) && verdict.possible_outage().is_none()
}

pub(super) fn objectives(verdict: &Verdict, failed: &[Failed]) -> String {
    match verdict.objectives {
        None => NOT_RECORDED.to_owned(),
        Some(Objectives::Met) if verdict.capacity.is_some() => "met: a rate was found".to_owned(),
        Some(Objectives::Met) => {
            "met: recovery time, latency and goodput are within the scenario's bounds".to_owned()
        }
        Some(Objectives::Missed) => with_rules("missed", broken(failed), Class::Objective),
        Some(Objectives::Inconclusive) => {
            with_rules("inconclusive", undecided(verdict), Class::Objective)
        }
    }
}

fn broken<'a>(failed: &[Failed<'a>]) -> impl Iterator<Item = &'a Rule> {
    failed.iter().flat_map(|failed| &failed.finding.shown).map(|shown| &shown.rule)
}

fn undecided(verdict: &Verdict) -> impl Iterator<Item = &Rule> {
    all_findings(verdict).flat_map(|finding| &finding.inconclusive).map(|doubt| &doubt.rule)
}

fn with_rules<'a>(word: &str, rules: impl Iterator<Item = &'a Rule>, class: Class) -> String {
    match names(rules.filter(|rule| rule.class == class)).as_slice() {
        [] => word.to_owned(),
        [first, others @ ..] if others.len() > ROWS_MAX => {
            format!("{word}: {first} and {} other rules", others.len())
        }
        all => format!("{word}: {}", all.join(", ")),
    }
}

/// Each name once, in the order of its first appearance.
fn names<'a>(rules: impl Iterator<Item = &'a Rule>) -> Vec<&'a str> {
    let mut names = Vec::new();
    for rule in rules {
        if !names.contains(&&*rule.name) {
            names.push(&*rule.name);
        }
    }
    names
}

pub(super) fn held(verdict: &Verdict, unprovoked: &[&str]) -> String {
    let held = verdict.invariants.iter().filter(|finding| finding.state() == State::Held).count();
    let tested = verdict.invariants.len() - unprovoked.len();

    let share = if held == tested { "all".to_owned() } else { format!("{held} of the") };
    let text = format!("{share} {tested} invariants that were tested");
    match unprovoked {
        [] => text,
        ids => format!("{text}; not provoked: {}", ids.join(", ")),
    }
}

pub(super) fn failed(verdict: &Verdict) -> Vec<Failed<'_>> {
    let explained = verdict.explanation.as_ref().map_or(&[][..], |explanation| &explanation.checks);
    let place = |finding: &Finding| explained.iter().position(|check| check.id == finding.id);

    let mut findings = Vec::from_iter(all_findings(verdict).filter(|it| it.violations > 0));
    findings.sort_by_key(|finding| place(finding).unwrap_or(usize::MAX));
    let failed = findings.into_iter().map(|finding| Failed {
        finding,
        rules: names(finding.gravest().map(|shown| &shown.rule)).join(", "),
        first: place(finding).map(|at| &explained[at]),
    });
    failed.collect()
}

fn all_findings(verdict: &Verdict) -> impl Iterator<Item = &Finding> {
    verdict.invariants.iter().chain(&verdict.failures_2024)
}
