//! The `diff` command: compares the results and statistics of two runs.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};
use stampede_chaos_checks::Finding;
use stampede_chaos_checks::liveness::fault_times::by_kind;
use stampede_chaos_checks::liveness::run_stats::RunStats;
use stampede_chaos_checks::verdict::{Ruling, Verdict};

use super::table::table;
use super::{Format, PastRun};

/// Hexadecimal digits of a scenario's fingerprint.
const FINGERPRINT_DIGITS: usize = 12;
/// The JSON output keeps this released label. The table shows a more precise label (`table_label`).
const LEADER_KILL_PAUSE: &str = "longest pause of writes, ms";

/// Two runs side by side.
#[derive(Debug)]
pub(crate) struct Comparison {
    pub differences: Vec<Difference>,
    /// Number of values that are equal.
    pub same: usize,
}

#[derive(Debug, PartialEq)]
pub(crate) struct Difference {
    pub what: String,
    /// `null` if the run has no such value.
    pub a: Value,
    pub b: Value,
    /// `b / a`, for measurements.
    pub ratio: Option<f64>,
}

#[must_use]
pub(crate) fn compare(a: &PastRun, b: &PastRun) -> Comparison {
    // Titles may be reworded between versions, so findings are matched by id.
    let findings =
        [a, b].into_iter().filter_map(|run| run.verdict.as_ref()).flat_map(Verdict::findings);
    let titles: BTreeMap<String, String> =
        findings.map(|finding| (finding.id, finding.name)).collect();
    let facts_a = facts(a, &titles);
    let facts_b = facts(b, &titles);
    let find = |facts: &[Fact], what: &str| {
        facts.iter().find(|fact| fact.what == what).map(|fact| fact.value.clone())
    };
    let only_b = facts_b.iter().filter(|fact| find(&facts_a, &fact.what).is_none());
    let mut comparison = Comparison { differences: Vec::new(), same: 0 };
    for fact in facts_a.iter().chain(only_b) {
        let [a, b] = [&facts_a, &facts_b].map(|facts| find(facts, &fact.what).unwrap_or_default());
        if a == b {
            comparison.same += 1;
            continue;
        }
        let values = a.as_f64().zip(b.as_f64()).filter(|(a, _)| fact.is_measurement && *a > 0.0);
        let ratio = values.map(|(a, b)| (b / a * 100.0).round() / 100.0);
        comparison.differences.push(Difference { what: fact.what.clone(), a, b, ratio });
    }
    comparison
}

/// One value to compare. Its label appears in the JSON output, where scripts select by it.
struct Fact {
    what: String,
    value: Value,
    /// A ratio is meaningful for a measurement, but not for a number such as the seed.
    is_measurement: bool,
}

impl Fact {
    fn label(what: impl Into<String>, value: impl Serialize) -> Self {
        Self { what: what.into(), value: json!(value), is_measurement: false }
    }

    fn measurement(what: impl Into<String>, value: impl Serialize) -> Self {
        Self { what: what.into(), value: json!(value), is_measurement: true }
    }
}

/// The values of a run, in display order.
fn facts(run: &PastRun, titles: &BTreeMap<String, String>) -> Vec<Fact> {
    let mut facts = vec![
        Fact::label("scenario", &run.facts.scenario),
        Fact::label("scenario's text", fingerprint(run)),
        Fact::label("seed", run.facts.seed),
    ];
    facts.extend(
        run.facts
            .versions
            .iter()
            .map(|(program, version)| Fact::label(format!("build of {program}"), version)),
    );
    facts.extend([Fact::label("exit", run.facts.exit), Fact::label("verdict", run.ruling())]);
    if let Some(verdict) = &run.verdict {
        facts.extend([
            Fact::label("safety", verdict.safety),
            Fact::label("objectives", verdict.objectives),
        ]);
        let findings = verdict.findings();
        facts.extend(findings.iter().map(|finding| {
            Fact::label(format!("{} {}", finding.id, titles[&finding.id]), state(finding))
        }));
        // A verdict from an older tool has no `stats`, and does not say which failures the run
        // provoked.
        let unprovoked = verdict.stats.is_some().then(|| verdict.unprovoked().join(", "));
        facts.push(Fact::label("not provoked", unprovoked));
        facts.extend(measurements(verdict));
    }
    facts
}

/// Returns `None` if the folder has no scenario.
fn fingerprint(run: &PastRun) -> Option<String> {
    let text = std::fs::read(run.folder.scenario()).ok()?;
    Some(blake3::hash(&text).to_hex()[..FINGERPRINT_DIGITS].to_owned())
}

fn state(finding: &Finding) -> String {
    match (finding.violations, finding.inconclusive.is_empty()) {
        (0, true) => Ruling::Held.word().into(),
        (0, false) => Ruling::Inconclusive.word().into(),
        (count, _) => format!("{} {count} times", Ruling::Violated.word()),
    }
}

fn measurements(verdict: &Verdict) -> Vec<Fact> {
    let latency = verdict.latency_ms;
    let stats = verdict.stats.as_ref();
    let mut facts = vec![
        Fact::measurement("orders/s", verdict.orders_per_s),
        Fact::measurement(
            "measured capacity, orders/s",
            verdict.sizing.map(|sizing| sizing.capacity_per_s),
        ),
        Fact::measurement("latency p50, ms", latency.map(|latency| latency.p50)),
        Fact::measurement("latency p99, ms", latency.map(|latency| latency.p99)),
        Fact::measurement("latency max, ms", latency.map(|latency| latency.max)),
        Fact::measurement(
            "machine's own sync max, ms",
            verdict.machine_sync_ms.map(|sync| sync.max),
        ),
        Fact::measurement(
            "answered at once, %",
            verdict.availability.map(|availability| availability.answered_percent),
        ),
        Fact::measurement("calls unknown", verdict.calls.unknown),
        Fact::measurement(
            "longest pause under any fault, ms",
            stats.and_then(RunStats::longest_pause_ms),
        ),
        Fact::measurement(LEADER_KILL_PAUSE, verdict.write_pause_ms.max),
        Fact::measurement("slowest restart, ms", stats.and_then(RunStats::slowest_restart_ms)),
        Fact::measurement("duration, s", verdict.run_s),
    ];
    for (key, measurement) in verdict.measurements() {
        let unit = measurement.unit.symbol();
        facts.push(Fact::measurement(format!("{key} bound, {unit}"), measurement.bound));
        facts.push(Fact::measurement(format!("{key} worst, {unit}"), measurement.worst));
    }
    for kind in by_kind(&verdict.fault_times) {
        facts.push(Fact::measurement(format!("{} landed", kind.kind), kind.landed));
        for (what, spread) in [
            ("detected", kind.detected_ms),
            ("writes", kind.writes_ms),
            ("recovered", kind.recovered_ms),
        ] {
            facts.push(Fact::measurement(
                format!("{} {what} p50, ms", kind.kind),
                spread.map(|spread| spread.p50),
            ));
            facts.push(Fact::measurement(
                format!("{} {what} max, ms", kind.kind),
                spread.map(|spread| spread.max),
            ));
        }
    }
    facts
}

#[must_use]
pub fn render(a: &PastRun, b: &PastRun, format: Format) -> String {
    let Comparison { differences, same } = compare(a, b);
    let name_a = a.folder.root().display();
    let name_b = b.folder.root().display();
    match format {
        Format::Json => {
            let object = |one: &Difference| json!({"what": one.what, "a": one.a, "b": one.b, "ratio": one.ratio});
            let differences: Vec<Value> = differences.iter().map(object).collect();
            format!(
                "{:#}\n",
                json!({"a": a.folder.root(), "b": b.folder.root(), "same": same, "differences": differences})
            )
        }
        Format::Table => {
            let row = |one: &Difference| {
                vec![
                    table_label(&one.what).to_owned(),
                    cell(&one.a),
                    cell(&one.b),
                    one.ratio.map(|ratio| format!("×{ratio}")).unwrap_or_default(),
                ]
            };
            if differences.is_empty() {
                return format!("nothing differs: all {same} values are equal\n");
            }
            let rows: Vec<Vec<String>> = differences.iter().map(row).collect();
            format!(
                "a  {name_a}\nb  {name_b}\n\n{}\n{same} other values are equal\n",
                table(&["what", "a", "b", "b/a"], &rows)
            )
        }
    }
}

fn table_label(what: &str) -> &str {
    if what == LEADER_KILL_PAUSE { "longest pause at a leader kill, ms" } else { what }
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
