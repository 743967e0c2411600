//! The verdict of a run: the contents of `verdict.json`, and the tool's exit codes.

mod busy_machine;
mod calls;
mod capacity;
mod chronology;
mod explanation;
mod gate;
mod node_logs;

use std::collections::BTreeMap;
use std::ops::Range;
use std::process::ExitCode;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::Sizing;
use stampede_chaos_history::capacity::Capacity;
use stampede_chaos_util::stats::{MS, Spread, float, ms, tenths};

use crate::documents::DocumentResults;
use crate::ledger::payouts::RefundResults;
use crate::live::{Narrowed, narrowed};
use crate::liveness::alerts::AlertSpan;
use crate::liveness::bulk::BulkResult;
use crate::liveness::fault_times::{FaultTimes, fault_times};
use crate::liveness::overload::{Goodput, goodput};
use crate::liveness::resource_growth::{Growth, growths};
use crate::liveness::run_stats::RunStats;
use crate::liveness::service::{answered_percent, first_attempts, latency, traffic};
use crate::liveness::timeline::{self, Acknowledged};
use crate::measurement::Measurement;
use crate::pipeline::{Cluster, Results};
use crate::portals::PortalResults;
use crate::{Evidence, Finding, Invariant, coverage};

pub use crate::liveness::service::Latency;
pub(crate) use crate::liveness::service::is_answered;
pub use calls::Calls;
pub use explanation::{Explanation, FirstViolation, excerpt};
pub use gate::{FailOn, Objectives};

/// Schema version of `verdict.json`. Fields are only ever added.
pub const VERDICT_SCHEMA: u32 = 1;

/// Exit codes. A failure of the tool is never reported as a failure of the system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    Held = 0,
    /// An invariant was violated.
    Violated = 1,
    /// A required fault did not take effect, an outcome stayed unknown, or evidence is missing.
    Inconclusive = 2,
    /// The tool or its environment failed.
    ToolFailed = 3,
    /// A guard stopped the run, which was then cleaned up.
    Guarded = 4,
    /// Clean-up left something behind.
    Residue = 5,
    Usage = 64,
    Interrupted = 130,
}

impl Exit {
    const ALL: [Self; 8] = [
        Self::Held,
        Self::Violated,
        Self::Inconclusive,
        Self::ToolFailed,
        Self::Guarded,
        Self::Residue,
        Self::Usage,
        Self::Interrupted,
    ];

    /// Returns `None` for a code that this version does not know.
    #[must_use]
    pub fn of(code: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|exit| *exit as u8 == code)
    }

    #[must_use]
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Violated => "an invariant was violated, or an objective missed",
            Self::Inconclusive => "inconclusive",
            Self::ToolFailed => "the tool or its environment failed",
            Self::Guarded => "stopped by a guard, cleaned up",
            Self::Residue => "clean-up left something behind",
            Self::Usage => "usage error",
            Self::Interrupted => "interrupted",
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ruling {
    Held,
    Violated,
    Inconclusive,
}

impl Ruling {
    #[must_use]
    pub const fn exit(self) -> Exit {
        match self {
            Self::Held => Exit::Held,
            Self::Violated => Exit::Violated,
            Self::Inconclusive => Exit::Inconclusive,
        }
    }

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Violated => "violated",
            Self::Inconclusive => "inconclusive",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    pub schema: u32,
    /// Safety and objectives together.
    pub verdict: Ruling,
    /// Nothing was lost, duplicated or wrong, and service came back. Absent in verdicts of older
    /// tools.
    #[serde(default)]
    pub safety: Option<Ruling>,
    /// Recovery time, latency and goodput. Absent in verdicts of older tools.
    #[serde(default)]
    pub objectives: Option<Objectives>,
    /// Absent if the run held, and in verdicts of older tools.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explanation: Option<Explanation>,
    /// Circumstances of the run, such as a busy machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The one of `notes` that says that the machine was busy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    busy_machine_note: Option<String>,
    pub scenario: String,
    pub seed: u64,
    /// The id of the run's own ledger. Present for a live drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill_id: Option<u64>,
    /// The checks that a live drill cannot make in full.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub narrowed: Vec<Narrowed>,
    /// Orders whose issue was acknowledged.
    pub orders_issued: u64,
    /// Rate of issued orders over the warm-up and fault phases.
    pub orders_per_s: f64,
    /// Payments that `stampede reconcile` recorded. Absent unless notifications could be lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payments_recovered: Option<u64>,
    /// `null` if the scenario fixed its rate.
    #[serde(default)]
    pub sizing: Option<Sizing>,
    /// Present for a capacity search.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<Capacity>,
    /// Present for a run with a bulk load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bulk: Option<BulkResult>,
    /// Present if the nodes paid refunds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refunds: Option<RefundResults>,
    /// Present if the run had sealers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub documents: Option<DocumentResults>,
    /// Present if the run had portals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub portals: Option<PortalResults>,
    /// Number of faults of each kind that took effect.
    pub faults: BTreeMap<String, u64>,
    pub leader_kills: u64,
    /// Gaps between acknowledged writes, around each leader kill that left a majority.
    pub write_pause_ms: Pause,
    /// Absent in verdicts of older tools.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stats: Option<RunStats>,
    pub invariants: Vec<Finding>,
    /// Results for the failures of September 2024.
    #[serde(default)]
    pub failures_2024: Vec<Finding>,
    /// Present for a run with a surge.
    #[serde(default)]
    pub goodput: Option<Goodput>,
    /// Each node's resource use, for a soak run.
    #[serde(default)]
    pub footprints: Vec<Growth>,
    pub calls: Calls,
    /// The calls that went through REST, which `calls` counts too. Absent unless the run asked for
    /// REST.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rest_calls: Option<Calls>,
    /// Latency of acknowledged writes, measured from their intended send time.
    pub latency_ms: Option<Latency>,
    /// Duration of the fsync probe on the machine's disk: a lower bound on write latency.
    #[serde(default)]
    pub machine_sync_ms: Option<Spread>,
    /// Timing of each planned fault.
    #[serde(default)]
    pub fault_times: Vec<FaultTimes>,
    /// The alerts that began to fire during the run. Absent without a Prometheus.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alerts: Option<Vec<AlertSpan>>,
    /// `null` if there was no traffic.
    #[serde(default)]
    pub availability: Option<Availability>,
    pub traffic_s: f64,
    /// Time from the start of the nodes to the last record, without checking. Absent in verdicts of
    /// older tools.
    #[serde(default)]
    pub run_s: Option<f64>,
    /// Time to read and check the evidence, without writing the reports.
    pub judged_in_ms: u64,
    /// `judged_in_ms`, broken down by stage.
    #[serde(default)]
    pub judging_ms: CheckDurations,
    /// The command that repeats this run.
    pub command: String,
    pub versions: BTreeMap<String, String>,
}

/// Duration of each stage of the checker, in milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckDurations {
    /// Reading and sorting the run's files.
    pub reading: u64,
    /// Replaying the log on the model.
    pub replaying: u64,
    /// Checking the shards.
    pub lots: u64,
    /// Running the checks that span all calls.
    pub whole: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Pause {
    /// `null` if no pause was counted.
    pub median: Option<f64>,
    /// `null` if no pause was counted.
    pub max: Option<f64>,
    pub count: u64,
}

/// Availability over the warm-up and fault phases.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Availability {
    /// Share of first attempts that got a definite response. A refusal counts; *not done* and
    /// *unknown* do not.
    pub answered_percent: f64,
    pub seconds: u64,
    /// Seconds in which no write was acknowledged.
    pub seconds_without_write: u64,
}

impl Verdict {
    /// Combines the checker's findings with the run's statistics.
    pub(crate) fn of(cluster: &Cluster, results: Results, durations: CheckDurations) -> Self {
        let Cluster { evidence, writes, shards, .. } = cluster;
        let Results { invariants, failures_2024, refunds, documents, portals, alerts } = results;

        let facts = &evidence.facts;
        let traffic = traffic(evidence);
        let traffic_s = traffic
            .as_ref()
            .map_or(0.0, |traffic| seconds(traffic.end.saturating_sub(traffic.start)));
        let issues = &shards.issued_ns;
        let issued_in_traffic = traffic
            .as_ref()
            .map_or(0, |traffic| issues.iter().filter(|at| traffic.contains(at)).count());
        let orders_issued = issues.len() as u64;
        let leader_kills =
            timeline::windows(evidence).iter().filter(|window| window.is_leader_kill()).count();
        let findings = [&invariants[..], &failures_2024].concat();
        Self {
            schema: VERDICT_SCHEMA,
            verdict: overall_ruling(&findings),
            safety: Some(gate::safety(&findings)),
            objectives: Some(Objectives::from_findings(&findings)),
            explanation: None,
            notes: Vec::new(),
            busy_machine_note: None,
            scenario: facts.scenario.clone(),
            seed: facts.seed,
            drill_id: facts.live.map(|live| live.drill_id),
            narrowed: narrowed(evidence, &invariants),
            orders_issued,
            orders_per_s: if traffic_s > 0.0 {
                tenths(float(issued_in_traffic as u64) / traffic_s)
            } else {
                0.0
            },
            payments_recovered: facts.reconciliations.as_ref().map(|_| shards.payments_recovered),
            sizing: facts.sizing,
            capacity: None,
            bulk: shards.bulk.result(evidence),
            refunds,
            documents,
            portals,
            faults: coverage::faults_by_kind(evidence),
            leader_kills: leader_kills as u64,
            write_pause_ms: pause(timeline::write_pauses(evidence, writes)),
            stats: Some(RunStats::measure(evidence, writes, issued_in_traffic as u64)),
            invariants,
            failures_2024,
            goodput: goodput(evidence),
            footprints: growths(evidence),
            calls: Calls::from_summaries(evidence.moments.iter()),
            rest_calls: facts.requires_rest.then(|| {
                Calls::from_summaries(evidence.moments.iter().filter(|call| call.through_rest))
            }),
            latency_ms: latency(evidence, writes.iter()),
            machine_sync_ms: Spread::of(evidence.machine_syncs.iter().map(|sync| ms(sync.took_ns))),
            fault_times: fault_times(evidence, writes),
            alerts,
            availability: traffic.and_then(|traffic| availability(evidence, writes, &traffic)),
            traffic_s: tenths(traffic_s),
            run_s: Some(tenths(seconds(evidence.last_ns))),
            judged_in_ms: durations.reading
                + durations.replaying
                + durations.lots
                + durations.whole,
            judging_ms: durations,
            command: facts.command.clone(),
            versions: facts.versions.clone(),
        }
    }

    #[must_use]
    pub fn exit(&self) -> Exit {
        self.verdict.exit()
    }

    /// All findings: the invariants, then the failures of September 2024.
    #[must_use]
    pub fn findings(&self) -> Vec<Finding> {
        [&self.invariants[..], &self.failures_2024].concat()
    }

    /// Returns `None` if the invariant does not apply to the run.
    #[must_use]
    pub fn finding(&self, invariant: Invariant) -> Option<&Finding> {
        self.invariants.iter().find(|finding| finding.id == invariant.id())
    }

    /// Each objective that was measured, with its key in a scenario.
    pub fn measurements(&self) -> impl Iterator<Item = (&str, &Measurement)> {
        self.invariants.iter().flat_map(|finding| finding.measurements.iter())
    }

    /// Applies `change` to all findings. The caller must update the rulings.
    fn revise_findings(&mut self, change: impl Fn(&mut Finding)) {
        self.invariants.iter_mut().chain(&mut self.failures_2024).for_each(change);
    }
}

/// The overall verdict. Any violation decides it, even if other checks were inconclusive. The run
/// holds only if every check was conclusive.
fn overall_ruling(findings: &[Finding]) -> Ruling {
    if findings.iter().any(|finding| finding.violations > 0) {
        Ruling::Violated
    } else if findings.is_empty() || findings.iter().any(|finding| !finding.inconclusive.is_empty())
    {
        Ruling::Inconclusive
    } else {
        Ruling::Held
    }
}

fn pause(mut pauses_ns: Vec<u64>) -> Pause {
    pauses_ns.sort_unstable();
    let median = pauses_ns.get(pauses_ns.len() / 2).copied().map(ms);
    Pause { median, max: pauses_ns.last().copied().map(ms), count: pauses_ns.len() as u64 }
}

fn availability(
    evidence: &Evidence,
    writes: &[Acknowledged],
    traffic: &Range<u64>,
) -> Option<Availability> {
    const SECOND_NS: u64 = 1_000 * MS;
    let mut times = writes
        .iter()
        .map(|write| write.returned_ns)
        .skip_while(|at_ns| *at_ns < traffic.start)
        .peekable();
    let seconds = traffic.end.saturating_sub(traffic.start) / SECOND_NS;
    let mut seconds_without_write = 0;
    for end_ns in (1..=seconds).map(|second| traffic.start + second * SECOND_NS) {
        let has_write = times.next_if(|at_ns| *at_ns < end_ns).is_some();
        while times.next_if(|at_ns| *at_ns < end_ns).is_some() {}
        seconds_without_write += u64::from(!has_write);
    }
    Some(Availability {
        answered_percent: answered_percent(first_attempts(evidence, traffic))?,
        seconds,
        seconds_without_write,
    })
}

fn seconds(ns: u64) -> f64 {
    Duration::from_nanos(ns).as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(violations: u64, inconclusive: bool) -> Finding {
        let mut finding = Finding::new("V1", "");
        finding.violations = violations;
        if inconclusive {
            finding.mark_inconclusive("why");
        }
        finding
    }

    #[test]
    fn violated_outranks_inconclusive_outranks_held() {
        assert_eq!(overall_ruling(&[finding(0, false), finding(0, false)]), Ruling::Held);
        assert_eq!(overall_ruling(&[finding(0, false), finding(0, true)]), Ruling::Inconclusive);
        assert_eq!(overall_ruling(&[finding(0, true), finding(1, false)]), Ruling::Violated);
        assert_eq!(overall_ruling(&[]), Ruling::Inconclusive);
    }
}
