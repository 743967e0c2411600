//! Consistency tests for `cluster-config/monitoring/`.
//!
//! The rules, alerts, alert tests, runbooks and dashboards must agree with each other and with
//! `metrics.md`, which a test in `node::metrics` checks against the code.
//!
//! Needs promtool, from Debian's `prometheus` package (`make test-tools`).

mod alertmanager;
mod dashboards;
mod files;
mod pruning;
mod queries;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;

use files::{
    Rule, assert_success, documented, files, folder, groups, metric_of, promtool, read, rules, stem,
};

use crate::support::has;

/// Series that Prometheus itself provides.
const PROMETHEUS_SERIES: [&str; 2] = ["up", "ALERTS"];
/// Series that the drill tool serves while it runs (`docs/operate/monitoring.md`).
const DRILL_SERIES: [&str; 2] = ["stampede_drill_active", "stampede_drill_faults_total"];
/// The watchdog tests the alerting pipeline. It always fires and has no value to report.
const WATCHDOG: &str = "StampedeWatchdog";
/// This alert only inhibits others.
const RECENT_OUTAGE: &str = "StampedeRecentOutage";
/// The Helm chart records this series for a cluster that has a backup job.
const CHART_SERIES: &str = "cluster:stampede_backup_job:present";

/// An alert pages only for buyers' symptoms, for safety, or for the imminent loss of a majority.
const PAGES: [&str; 11] = [
    "StampedeOrdersRefused",
    "StampedePaymentsRefused",
    "StampedeNoNodeReady",
    "StampedePurchasesFailing",
    "StampedeSealingFailing",
    "StampedeAvailabilityBurnFast",
    "StampedeWriteLatencyBurnFast",
    "StampedeInvariantViolated",
    "StampedeClusterHalted",
    "StampedeZeroFaultTolerance",
    "StampedeMajorityAtRisk",
];

fn alerts() -> Vec<Rule> {
    let alerts = rules("alerts.yml");
    assert!(alerts.iter().all(|rule| rule.is_alert), "alerts.yml has recording rules");
    alerts
}

fn test_files() -> Vec<PathBuf> {
    files(&folder().join("tests"), "yml")
}

fn assert_none(problems: &[String]) {
    assert!(problems.is_empty(), "\n{}\n", problems.join("\n"));
}

#[test]
fn promtool_accepts_the_rules() {
    if has("promtool") {
        assert_success(&promtool(
            &["check", "rules"],
            &[folder().join("rules.yml"), folder().join("alerts.yml")],
        ));
    }
}

#[test]
fn alert_unit_tests_pass() {
    if !has("promtool") {
        return;
    }
    std::thread::scope(|scope| {
        let running: Vec<_> = test_files()
            .into_iter()
            .map(|file| scope.spawn(move || pruning::test_rules(&file)))
            .collect();
        running.into_iter().for_each(|test| assert_success(&test.join().unwrap()));
    });
}

#[test]
fn only_the_listed_alerts_page_and_the_manual_leads_with_them() {
    let critical = alerts().into_iter().filter(|alert| alert.field("severity") == "critical");
    let critical: Vec<String> = critical.map(|alert| alert.name).collect();
    assert_eq!(critical, PAGES);

    let manual = include_str!("../../../docs/operate/monitoring.md");
    let rows = manual.lines().filter_map(|line| line.strip_prefix("| [`"));
    let listed: Vec<&str> = rows.map(|row| row.split('`').next().unwrap()).collect();
    assert_eq!(listed, PAGES);
}

/// Returns the `alertname` of every check, and whether the check expects the alert to fire.
fn checks(text: &str) -> Vec<(String, bool)> {
    let names = text.match_indices("alertname: ").map(|(at, key)| &text[at + key.len()..]);
    let check = |rest: &str| {
        let name = rest.split([',', '\n', ' ']).next().unwrap();
        let expected = rest.split_once("exp_alerts:").unwrap().1;
        (name.to_owned(), !expected.starts_with(" []"))
    };
    names.map(check).collect()
}

#[test]
fn every_alert_has_a_firing_and_a_non_firing_test() {
    let checks: BTreeSet<(String, bool)> =
        test_files().iter().flat_map(|path| checks(&read(path))).collect();
    let mut problems = Vec::new();
    for alert in alerts() {
        for (fires, what) in [(true, "fires"), (false, "does not fire")] {
            let is_shown = checks.contains(&(alert.name.clone(), fires));
            if !is_shown {
                problems.push(format!("no test shows that {} {what}", alert.name));
            }
        }
    }
    let known: BTreeSet<String> = alerts().into_iter().map(|alert| alert.name).collect();
    let unknown = checks.iter().filter(|(name, _)| !known.contains(name));
    problems.extend(unknown.map(|(name, _)| format!("a test refers to the unknown alert {name}")));
    assert_none(&problems);
}

#[test]
fn every_test_evaluates_recording_rules_before_alerts() {
    let order: Vec<String> = [groups("rules.yml"), groups("alerts.yml")].concat();
    let listed: String = order.iter().map(|group| format!("  - {group}\n")).collect();
    for path in test_files() {
        assert!(
            read(&path).contains(&format!("group_eval_order:\n{listed}tests:")),
            "{}",
            path.display()
        );
    }
}

#[test]
fn every_alert_has_a_severity_summary_description_and_runbook_url() {
    let mut problems = Vec::new();
    for alert in alerts() {
        let severity = alert.field("severity");
        let is_known = if alert.name == WATCHDOG || alert.name == RECENT_OUTAGE {
            severity == "none"
        } else {
            ["critical", "warning"].contains(&severity)
        };
        if !is_known {
            problems.push(format!("{} has severity {severity}", alert.name));
        }
        if alert.name != WATCHDOG && !alert.field("description").contains("$value") {
            problems.push(format!("the description of {} does not include $value", alert.name));
        }
        assert!(!alert.field("summary").is_empty(), "{}", alert.name);
        if alert.field("runbook_url") != format!("runbooks/{}.md", alert.name) {
            problems.push(format!("{} has the runbook {}", alert.name, alert.field("runbook_url")));
        }
    }
    assert_none(&problems);
}

#[test]
fn runbooks_match_alerts_and_have_all_sections() {
    let runbooks = files(&folder().join("runbooks"), "md");
    let named: BTreeSet<String> = runbooks.iter().map(|path| stem(path)).collect();
    let alerts: BTreeSet<String> = alerts().into_iter().map(|alert| alert.name).collect();
    assert_eq!(named, alerts);
    for path in runbooks {
        let text = read(&path);
        let is_heading = |line: &&str| line.starts_with("# ") || line.starts_with("## ");
        let headings: Vec<&str> = text.lines().filter(is_heading).collect();
        let title = format!("# {}", stem(&path));
        let expected = [
            title.as_str(),
            "## Meaning",
            "## Impact",
            "## Diagnosis",
            "## Mitigation",
            "## Escalate",
        ];
        assert_eq!(headings, expected);
        let other = text
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| word.starts_with("Stampede"));
        let unknown: Vec<&str> = other.filter(|word| !alerts.contains(*word)).collect();
        assert_eq!(unknown, Vec::<&str>::new(), "{} names unknown alerts", path.display());
    }
}

/// Returns every `stampede …` command in a runbook, up to its first option or value.
fn commands(text: &str) -> BTreeSet<Vec<String>> {
    let starts =
        text.match_indices("stampede ").filter(|(at, _)| text[..*at].ends_with(['`', '\n']));
    let words = |rest: &str| -> Vec<String> {
        let is_word = |word: &&str| {
            !word.is_empty()
                && word.chars().all(|c| c.is_ascii_lowercase() || c == '-')
                && !word.starts_with('-')
        };
        rest.split(['`', '\n'])
            .next()
            .unwrap()
            .split(' ')
            .take_while(is_word)
            .map(ToOwned::to_owned)
            .collect()
    };
    starts.map(|(at, name)| words(&text[at + name.len()..])).collect()
}

#[test]
fn runbook_commands_exist() {
    let all: BTreeSet<Vec<String>> = files(&folder().join("runbooks"), "md")
        .iter()
        .flat_map(|path| commands(&read(path)))
        .collect();
    assert!(all.contains(["check", "invariants"].map(ToOwned::to_owned).as_slice()), "{all:?}");
    for command in all {
        let output = Command::new(env!("CARGO_BIN_EXE_stampede"))
            .args(&command)
            .arg("--help")
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "stampede {}: {}",
            command.join(" "),
            String::from_utf8_lossy(&output.stderr)
        );
        let usage = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(!usage.contains("<COMMAND>"), "stampede {} lacks a subcommand", command.join(" "));
    }
}

/// Returns the location and text of every query in the rules, alerts and dashboards.
fn all_queries() -> Vec<(String, String)> {
    let from_rules = rules("rules.yml").into_iter().chain(alerts());
    let from_rules = from_rules.map(|rule| (rule.name.clone(), rule.field("expr").to_owned()));
    from_rules.chain(dashboards::all_queries()).collect()
}

#[test]
fn every_queried_series_is_recorded_or_documented() {
    let documented = documented();
    let recorded: BTreeSet<String> = rules("rules.yml").into_iter().map(|rule| rule.name).collect();
    let mut problems = Vec::new();
    for (location, query) in all_queries() {
        for series in queries::series(&query) {
            let is_other = PROMETHEUS_SERIES.contains(&series.as_str())
                || DRILL_SERIES.contains(&series.as_str())
                || series == CHART_SERIES;
            if !is_other && !recorded.contains(&series) && metric_of(&documented, &series).is_none()
            {
                problems
                    .push(format!("{location}: {series} is not in metrics.md and not recorded"));
            }
        }
    }
    assert_none(&problems);
}

#[test]
fn test_input_series_are_documented() {
    let documented = documented();
    for path in test_files() {
        let text = read(&path);
        for (at, key) in text.match_indices("{series: '") {
            let name = text[at + key.len()..].split('{').next().unwrap();
            let is_known = PROMETHEUS_SERIES.contains(&name)
                || DRILL_SERIES.contains(&name)
                || name == CHART_SERIES
                || metric_of(&documented, name).is_some();
            assert!(is_known, "{}: {name} is not in metrics.md", path.display());
        }
    }
}

/// Ledger series are equal on all nodes. `sum` would count them once per node, and `rate` would
/// mistake a node that replays its log for a counter reset.
#[test]
fn ledger_series_are_aggregated_with_max_and_never_summed() {
    let documented = documented();
    let mut problems = Vec::new();
    for (location, query) in all_queries() {
        let ledgers = queries::series(&query)
            .into_iter()
            .filter(|series| metric_of(&documented, series).is_some_and(|m| m.is_ledger));
        for series in ledgers {
            let is_good =
                query.contains("max ") && !query.contains("sum ") && !query.contains("rate(");
            if !is_good {
                problems.push(format!(
                    "{location}: ledger series {series} needs max, without sum or rate: {query}"
                ));
            }
        }
    }
    assert_none(&problems);
}

#[test]
fn recording_rule_names_follow_the_convention_and_are_unique() {
    let mut seen = BTreeMap::new();
    for rule in rules("rules.yml") {
        assert!(!rule.is_alert, "{} belongs in alerts.yml", rule.name);
        let parts: Vec<&str> = rule.name.split(':').collect();
        let is_good = matches!(parts[..], ["cluster" | "instance", metric, _] if metric.starts_with("stampede_"));
        assert!(is_good, "{} is not level:metric:operation", rule.name);
        assert_eq!(seen.insert(rule.name.clone(), ()), None, "{} is recorded twice", rule.name);
    }
}
