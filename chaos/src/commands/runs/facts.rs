//! The values of a run that `diff` compares.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};
use stampede_chaos_checks::liveness::fault_times::by_kind;
use stampede_chaos_checks::liveness::run_stats::RunStats;
use stampede_chaos_checks::measurement::Unit;
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_checks::{Finding, State};
use stampede_chaos_report::summary::Summary;

use super::PastRun;
use super::sample::Better;

/// Hexadecimal digits of a scenario's fingerprint.
const FINGERPRINT_DIGITS: usize = 12;
/// The JSON output has this label, and the table a more precise one.
pub(super) const LEADER_KILL_PAUSE: &str = "longest pause of writes, ms";

/// One value to compare. Its label appears in the JSON output, where scripts select by it.
pub(super) struct Fact {
    pub(super) what: String,
    pub(super) value: Value,
    pub(super) kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A text, or a number such as the seed, whose ratio means nothing.
    Label,
    /// A figure that describes the machine or the scenario, or a single extreme call.
    Measurement,
    /// A figure by which a build is judged.
    Indicator(Better),
}

impl Fact {
    fn label(what: impl Into<String>, value: impl Serialize) -> Self {
        Self { what: what.into(), value: json!(value), kind: Kind::Label }
    }

    fn measurement(what: impl Into<String>, value: impl Serialize) -> Self {
        Self { kind: Kind::Measurement, ..Self::label(what, value) }
    }

    fn indicator(better: Better, what: impl Into<String>, value: impl Serialize) -> Self {
        Self { kind: Kind::Indicator(better), ..Self::label(what, value) }
    }
}

/// The values of a run, in display order.
pub(super) fn of(run: &PastRun, titles: &BTreeMap<String, String>) -> Vec<Fact> {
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
    facts.extend([Fact::label("exit", run.facts.exit), Fact::label("verdict", run.headline())]);
    if let Some(Summary { verdict, unprovoked, .. }) = run.summary() {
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
        let unprovoked = verdict.stats.is_some().then(|| unprovoked.join(", "));
        facts.push(Fact::label("not provoked", unprovoked));
        facts.extend(measurements(verdict));
    }
    facts
}

/// Returns `None` if the folder has no scenario.
pub(super) fn fingerprint(run: &PastRun) -> Option<String> {
    let text = std::fs::read(run.folder.scenario()).ok()?;
    Some(blake3::hash(&text).to_hex()[..FINGERPRINT_DIGITS].to_owned())
}

/// Scripts read these texts in the JSON output, so they do not follow the summary's wording. The
/// checks that were not provoked have a fact of their own.
fn state(finding: &Finding) -> String {
    match finding.state() {
        State::Held | State::NotProvoked => "held".to_owned(),
        State::Inconclusive => "inconclusive".to_owned(),
        State::Missed(count) => format!("missed {count} times"),
        State::Violated(count) => format!("violated {count} times"),
    }
}

fn measurements(verdict: &Verdict) -> Vec<Fact> {
    let latency = verdict.latency_ms;
    let stats = verdict.stats.as_ref();
    let mut facts = vec![
        Fact::indicator(Better::Higher, "orders/s", verdict.orders_per_s),
        Fact::indicator(
            Better::Higher,
            "measured capacity, orders/s",
            verdict.sizing.map(|sizing| sizing.capacity_per_s),
        ),
        Fact::indicator(Better::Lower, "latency p50, ms", latency.map(|latency| latency.p50)),
        Fact::indicator(Better::Lower, "latency p99, ms", latency.map(|latency| latency.p99)),
        Fact::measurement("latency max, ms", latency.map(|latency| latency.max)),
        Fact::measurement(
            "machine's own sync max, ms",
            verdict.machine_sync_ms.map(|sync| sync.max),
        ),
        Fact::indicator(
            Better::NearerWhole,
            "answered at once, %",
            verdict.availability.map(|availability| availability.answered_percent),
        ),
        Fact::measurement("calls unknown", verdict.calls.unknown),
        Fact::indicator(
            Better::Lower,
            "longest pause under any fault, ms",
            stats.and_then(RunStats::longest_pause_ms),
        ),
        Fact::measurement(LEADER_KILL_PAUSE, verdict.write_pause_ms.max),
        Fact::indicator(
            Better::Lower,
            "slowest restart, ms",
            stats.and_then(RunStats::slowest_restart_ms),
        ),
        Fact::measurement("duration, s", verdict.run_s),
    ];
    for (key, measurement) in verdict.measurements() {
        let unit = measurement.unit.symbol();
        let better = if measurement.unit == Unit::Ms { Better::Lower } else { Better::NearerWhole };
        facts.push(Fact::measurement(format!("{key} bound, {unit}"), measurement.bound));
        facts.push(Fact::indicator(better, format!("{key} worst, {unit}"), measurement.worst));
        // A bound that was missed by an unknown amount has no worst value.
        let misses = u8::from(!measurement.is_within_bound());
        facts.push(Fact::indicator(Better::Lower, format!("{key} beyond its bound"), misses));
    }
    for kind in by_kind(&verdict.fault_times) {
        facts.push(Fact::measurement(format!("{} landed", kind.kind), kind.landed));
        for (what, spread) in [
            ("detected", kind.detected_ms),
            ("writes", kind.writes_ms),
            ("recovered", kind.recovered_ms),
        ] {
            facts.push(Fact::indicator(
                Better::Lower,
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
