//! Part of V22: the results of `[surge]`, and the objective that its backlog drains in time.
//!
//! The backlog is measured at the clients, so it includes requests that wait for a retry. It has
//! drained when the last order or payment that was due in the surge has had its last attempt.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::{Phase, Purpose};
use stampede_chaos_scenario::Surge;
use stampede_chaos_util::stats::{MS, duration, float, ms, tenths, timestamp};

use super::harness_lag::lag_excuse;
use super::timeline::{due_ns, windows};
use crate::evidence::{CallSummary, Known, RequestKind};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Rule, Violation};

/// The planned times of a surge, on the clock of the history.
pub(super) struct SurgeTimes {
    /// The ramp and the peak.
    pub(super) whole: Range<u64>,
    pub(super) peak: Range<u64>,
    drained_within_ms: u64,
}

impl SurgeTimes {
    /// Returns `None` if the run has no surge, or ended before its fault phase.
    pub(super) fn from_evidence(evidence: &Evidence) -> Option<Self> {
        let surge = Surge::deserialize(evidence.facts.plan.get("surge")?).ok()?;
        let start_ns = due_ns(evidence.phase_start(Phase::Faults)?, surge.at.ms());
        let peak_ns = due_ns(start_ns, surge.ramp.ms());
        let end_ns = due_ns(peak_ns, surge.lasts.ms());

        Some(Self {
            whole: start_ns..end_ns,
            peak: peak_ns..end_ns,
            drained_within_ms: surge.drained_within.ms(),
        })
    }

    /// Every attempt of the orders and payments that were due in the surge.
    fn calls<'a>(&self, evidence: &'a Evidence) -> impl Iterator<Item = &'a CallSummary> {
        evidence.moments.iter().filter(|call| {
            matches!(call.asked, RequestKind::NewOrder | RequestKind::Payment)
                && self.whole.contains(&call.intended_ns)
        })
    }

    /// The time from the surge's end until its backlog was gone. `None` if a call never ended.
    fn drain_ns(&self, evidence: &Evidence) -> Option<u64> {
        let last_ns = self.calls(evidence).map(|call| call.ended_ns).max().unwrap_or(0);
        (last_ns < u64::MAX).then(|| last_ns.saturating_sub(self.whole.end))
    }
}

/// The first time, from `from_ns` on, at which no surge explains a high latency. A backlog that
/// outlasts its bound explains nothing.
pub(super) fn calm_from(evidence: &Evidence, from_ns: u64) -> u64 {
    let surge = SurgeTimes::from_evidence(evidence);
    let Some(surge) = surge.filter(|surge| surge.whole.start <= from_ns) else { return from_ns };

    let drained_ns = surge.drain_ns(evidence).map_or(u64::MAX, |took_ns| surge.whole.end + took_ns);
    let deadline_ns = due_ns(surge.whole.end, surge.drained_within_ms);
    from_ns.max(drained_ns.min(deadline_ns))
}

/// The time from the start of the run's surge until it no longer explains a high latency.
#[must_use]
pub fn overloaded_ns(evidence: &Evidence) -> Option<Range<u64>> {
    let start_ns = SurgeTimes::from_evidence(evidence)?.whole.start;
    Some(start_ns..calm_from(evidence, start_ns))
}

/// The end of the undisturbed time that V14 and V15 take as their baseline.
pub(super) fn baseline_end(evidence: &Evidence, first_fault_ns: u64) -> u64 {
    SurgeTimes::from_evidence(evidence)
        .map_or(first_fault_ns, |surge| surge.whole.start.min(first_fault_ns))
}

pub(super) fn check_drain(evidence: &Evidence, finding: &mut Finding) {
    let Some(surge) = SurgeTimes::from_evidence(evidence) else { return };
    let bound_ms = surge.drained_within_ms;
    let took_ns = surge.drain_ns(evidence);

    finding.checked += 1;
    finding.measurements.time(Objective::DrainedWithin, bound_ms, took_ns);

    if took_ns.is_none_or(|took_ns| took_ns > bound_ms.saturating_mul(MS)) {
        let allowed = surge.whole.end..due_ns(surge.whole.end, bound_ms);
        let why = format!("the queue did not drain within {bound_ms} ms of the surge's end");
        let excuse = lag_excuse(evidence, allowed);
        finding.record_unless(excuse, Violation::of(Rule::DRAINED_WITHIN, why));
    }
}

/// A surge as the history records it. It covers the ordinary buyers of that time too.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SurgeResults {
    /// When the peak began, measured from the start of the run.
    pub peak_at_ms: f64,
    pub peak_ms: f64,
    /// New orders at the peak, without retries.
    pub offered_per_s: f64,
    /// Orders that were issued at the peak.
    pub sold_per_s: f64,
    /// Leaders that were killed at the peak.
    pub leader_kills: u64,
    /// Attempts of new orders that a node shed.
    pub orders_shed: u64,
    /// Attempts of payments.
    pub payments: u64,
    pub payments_shed: u64,
    /// The time from the surge's end until its backlog was gone. `None` if a call never ended.
    pub drained_ms: Option<f64>,
}

impl SurgeResults {
    pub(crate) fn measure(evidence: &Evidence) -> Option<Self> {
        let surge = SurgeTimes::from_evidence(evidence)?;
        let peak = &surge.peak;
        let peak_ms = ms(peak.end - peak.start);
        let per_s = |count: usize| tenths(float(count as u64) * 1_000.0 / peak_ms.max(1.0));

        let attempts = |asked| surge.calls(evidence).filter(move |call| call.asked == asked);
        let shed = |asked| attempts(asked).filter(|call| call.known == Known::Shed).count() as u64;
        let offered = attempts(RequestKind::NewOrder)
            .filter(|call| call.purpose == Purpose::Traffic && peak.contains(&call.intended_ns));
        let sold = evidence
            .moments
            .iter()
            .filter(|call| call.known == Known::Issued && peak.contains(&call.known_ns));
        let kills = windows(evidence)
            .into_iter()
            .filter(|fault| fault.is_leader_kill() && peak.contains(&fault.fired_ns));

        Some(Self {
            peak_at_ms: ms(peak.start),
            peak_ms,
            offered_per_s: per_s(offered.count()),
            sold_per_s: per_s(sold.count()),
            leader_kills: kills.count() as u64,
            orders_shed: shed(RequestKind::NewOrder),
            payments: attempts(RequestKind::Payment).count() as u64,
            payments_shed: shed(RequestKind::Payment),
            drained_ms: surge.drain_ns(evidence).map(ms),
        })
    }

    /// The results as labelled lines, which the terminal and the report share.
    #[must_use]
    pub fn lines(&self) -> [(&'static str, String); 3] {
        let Self { offered_per_s, sold_per_s, orders_shed, payments, payments_shed, .. } = self;
        let kills = match self.leader_kills {
            0 => "no leader was".to_owned(),
            1 => "the leader was".to_owned(),
            count => format!("{count} leaders were"),
        };
        let load = format!(
            "{offered_per_s:.0} orders/s offered and {sold_per_s:.0} sold, for {} from {}; {kills} \
             killed at this peak",
            duration(self.peak_ms),
            timestamp(self.peak_at_ms)
        );

        let shed =
            format!("{orders_shed} attempts to order, and {payments_shed} of {payments} to pay");
        let queue = match self.drained_ms {
            Some(took_ms) => format!("drained {} after the surge", duration(took_ms)),
            None => "had not drained when the history ended".to_owned(),
        };

        [("surge", load), ("shed", shed), ("queue", queue)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::summary;
    use crate::liveness::overload::overload_is_shed_in_order;

    /// The ramp starts at 2 s, and the peak lasts from 3 s to 4 s. The queue must drain by 6 s.
    fn run(payment: Known, retry_ended_ms: u64) -> Evidence {
        let retry = summary(RequestKind::NewOrder, Known::Executed, [3_900, retry_ended_ms]);
        let mut evidence = Evidence {
            phases: vec![(1_000 * MS, Phase::Faults)],
            moments: vec![
                summary(RequestKind::NewOrder, Known::Shed, [1_500, 1_501]),
                summary(RequestKind::NewOrder, Known::Executed, [3_000, 3_100]),
                summary(RequestKind::Payment, payment, [3_500, 3_600]),
                summary(RequestKind::NewOrder, Known::Shed, [3_900, 3_901]),
                CallSummary { purpose: Purpose::Retry, ..retry },
                summary(RequestKind::NewOrder, Known::Executed, [5_000, 9_000]),
            ],
            ..Evidence::default()
        };
        evidence.facts.plan = serde_json::json!({ "surge": {
            "at": "1s", "ramp": "1s", "lasts": "1s", "orders": "9/s", "drained_within": "2s",
        }});
        evidence
    }

    #[test]
    fn results_cover_only_the_calls_of_the_surge() {
        let results = SurgeResults::measure(&run(Known::Issued, 5_500)).unwrap();

        assert_eq!(
            results.lines().map(|(_, line)| line),
            [
                "2 orders/s offered and 1 sold, for 1.00 s from 3.000 s; no leader was killed at \
                 this peak",
                "1 attempts to order, and 0 of 1 to pay",
                "drained 1.50 s after the surge",
            ]
        );
        assert_eq!(SurgeResults::measure(&Evidence::default()), None);
    }

    #[test]
    fn shed_payment_or_slow_drain_misses_an_objective() {
        let check = |payment, retry_ended_ms| {
            let finding = overload_is_shed_in_order(&run(payment, retry_ended_ms));
            (finding.safety_violations(), finding.misses)
        };

        assert_eq!(check(Known::Issued, 6_000), (0, 0));
        assert_eq!(check(Known::Issued, 6_001), (0, 1));
        assert_eq!(check(Known::Shed, 6_000), (0, 1));
        assert_eq!(check(Known::NotInTime, 6_000), (0, 0));
    }

    #[test]
    fn surge_explains_latency_until_it_drains_or_should_have() {
        let evidence = run(Known::Issued, 5_500);
        let calm_ms = |from_ms: u64| calm_from(&evidence, from_ms * MS) / MS;

        assert_eq!([1_000, 3_500, 7_000].map(calm_ms), [1_000, 5_500, 7_000]);
        assert_eq!(calm_from(&run(Known::Issued, 8_000), 3_500 * MS), 6_000 * MS);
        assert_eq!(baseline_end(&evidence, 3_500 * MS), 2_000 * MS);
    }
}
