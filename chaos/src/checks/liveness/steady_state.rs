//! V15: no lasting degradation. Some time after the last fault, the share of buyers who are served
//! in time must be back at its level from before the faults. No backlog may remain. The cluster
//! must recover unaided, because nothing is restarted then.
//!
//! An order or payment is served in time if its latency over all attempts is normal by V14's
//! measure. This reveals a queue that never drains and a node that stays slow. The check compares
//! shares and not counts, because the arrival rate may change.

use std::ops::Range;

use stampede_chaos_history::Purpose;
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::stats::MS;

use super::timeline::{Acknowledged, arrivals_end, arrivals_start};
use super::{harness_lag, recovery, surge};
use crate::evidence::{CallSummary, Fault, Known, RequestKind};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Invariant, Rule, Violation};

/// After the faults, the share of requests served in time must be at least this fraction of what it
/// was before them. For example, 80% before the faults requires 76% after them.
const SERVED_AGAIN: f64 = 0.95;
/// The fewest requests that a period needs for a meaningful share.
const ASKED_MIN: usize = 50;

#[must_use]
pub(crate) fn no_lasting_degradation(evidence: &Evidence, writes: &[Acknowledged]) -> Finding {
    let mut finding = Finding::of(Invariant::SteadyState);
    let Some(first_ns) = evidence.first_fault_ns() else { return finding };
    // Runs of earlier versions have no such bound.
    let Some(whole_again_ms) = evidence.facts.bounds.whole_again_ms else { return finding };
    let Some(quick_ns) = recovery::normal_latency_ns(evidence, writes) else {
        let why = "there were too few writes before the first fault for a latency baseline";
        finding.cannot_judge(Rule::WHOLE_AGAIN, why);
        return finding;
    };
    if let Some(open) = evidence.spans().iter().find(|span| span.healed_ns.is_none()) {
        finding.mark_inconclusive(format!(
            "fault {} was never healed at node {}",
            open.fault, open.node
        ));
        return finding;
    }
    // A cluster that the operator tells to hold its traffic is not degraded.
    let resumed_ns = evidence.loss.as_ref().and_then(|loss| loss.restore.resumed_ns);
    let healed_ns = evidence.all_faults().iter().filter_map(Fault::healed_ns).max();
    let last_ns = healed_ns.max(resumed_ns).unwrap_or(first_ns);
    let from_ns =
        surge::calm_from(evidence, last_ns).saturating_add(whole_again_ms.saturating_mul(MS));
    // Leave out the last `quick_ns` of the arrivals, because the tool may not have waited for those
    // responses.
    let until_ns = arrivals_end(evidence).saturating_sub(quick_ns);
    for (asked, what) in [(RequestKind::NewOrder, "orders"), (RequestKind::Payment, "payments")] {
        let served = |came| Served::from_evidence(evidence, asked, came, quick_ns);
        compare(
            evidence,
            &served(arrivals_start(evidence)..surge::baseline_end(evidence, first_ns)),
            (served(from_ns..until_ns), from_ns..until_ns),
            what,
            &mut finding,
        );
    }
    finding
}

fn compare(
    evidence: &Evidence,
    before: &Served,
    (after, window): (Served, Range<u64>),
    what: &str,
    finding: &mut Finding,
) {
    if before.asked < ASKED_MIN || after.asked < ASKED_MIN {
        let then = before.asked;
        let now = after.asked;
        let why = format!(
            "too few {what} to compare: {then} before the first fault and {now} once the last had \
             settled"
        );
        finding.cannot_judge(Rule::WHOLE_AGAIN, why);
        return;
    }
    finding.checked += after.asked as u64;
    finding.measurements.share(Objective::WholeAgain, SERVED_AGAIN, after.share(), before.share());
    if after.share() >= SERVED_AGAIN * before.share() {
        return;
    }
    let now = after.share() * 100.0;
    let then = before.share() * 100.0;
    let why = format!(
        "{now:.1} % of the {what} were served in time after the last fault, against {then:.1} % \
         before the first"
    );
    let excuse = harness_lag::lag_excuse(evidence, window);
    finding.record_unless(excuse, Violation::of(Rule::WHOLE_AGAIN, why).citing(&after.late));
}

/// Counts of the requests that were first due in some period.
#[derive(Default)]
struct Served {
    asked: usize,
    in_time: usize,
    /// The ops of some requests that were not served in time.
    late: Vec<u64>,
}

impl Served {
    const LATE_SHOWN_MAX: usize = 10;

    fn from_evidence(
        evidence: &Evidence,
        asked: RequestKind,
        came: Range<u64>,
        quick_ns: u64,
    ) -> Self {
        let is_wanted = |call: &&CallSummary| {
            call.asked == asked
                && matches!(call.purpose, Purpose::Traffic | Purpose::Retry)
                && came.contains(&call.intended_ns)
        };
        // A retry has the same session and intended time as the first attempt.
        let mut requests: Map<(u32, u64), (bool, u32)> = Map::default();
        for call in evidence.moments.iter().filter(is_wanted) {
            let is_answer = call.is_written() || call.known == Known::RefusedThere;
            let in_time = is_answer && call.known_ns <= call.intended_ns.saturating_add(quick_ns);
            let (served, _) =
                requests.entry((call.session, call.intended_ns)).or_insert((false, call.op));
            *served |= in_time;
        }
        let in_time = requests.values().filter(|(served, _)| *served).count();
        let mut late: Vec<u64> =
            requests.values().filter(|(served, _)| !served).map(|(_, op)| u64::from(*op)).collect();
        late.sort_unstable();
        late.truncate(Self::LATE_SHOWN_MAX);
        Self { asked: requests.len(), in_time, late }
    }

    #[expect(clippy::cast_precision_loss, reason = "calls of one drill")]
    fn share(&self) -> f64 {
        self.in_time as f64 / self.asked.max(1) as f64
    }
}

#[cfg(test)]
mod tests;
