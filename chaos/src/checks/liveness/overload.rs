//! V22: under overload, the cluster keeps issuing at close to its capacity, and sheds new orders
//! before payments. `shedding.rs` checks the order of shedding.
//!
//! Goodput is checked in scenarios with `bounds.goodput_share`. The issue rate during the surge
//! (without the time in which queues fill) is compared with the run's peak. The peak is the higher
//! of two rates:
//!
//! - The best rate over any period of the arrivals that is as long as the time before the surge. A
//!   shorter period could show just a queue that drains between two flushes.
//! - The closed-loop capacity that was measured before the arrivals. It is needed because the
//!   cluster is already overloaded for much of any such period.
//!
//! The cluster is not to blame for a machine that also slows the tool down. If the time lost that
//! way can explain the shortfall, the run is inconclusive.

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::wire::portals::FLOOD_MULTIPLE;
use stampede_chaos_history::{Phase, Purpose};
use stampede_chaos_scenario::limits::{CAPACITY_PROBE_LENGTH, CAPACITY_PROBE_WARM_UP};
use stampede_chaos_util::stats::{MS, tenths};

use super::harness_lag::{lag_excuse, share_on_time};
use super::shedding::payments_are_admitted;
use super::surge::{SurgeTimes, check_drain};
use crate::evidence::{CallSummary, Known, RequestKind};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Invariant, Rule, Violation};

/// The surge is divided into this many parts. The first is not counted, because queues fill in it.
const SETTLING_PARTS: u64 = 4;
/// A surge counts as overload if it offers at least this multiple of the peak.
const OVERLOAD: f64 = 2.0;

/// Issued and offered rates of a run with a surge, in orders per second.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Goodput {
    /// The best rate in any stretch of the arrivals that is as long as the time before the surge,
    /// or in the capacity probe before them.
    pub peak_per_s: f64,
    /// The rate in the surge, after its first quarter.
    pub surge_per_s: f64,
    /// The rate of new orders that were offered in that time.
    pub offered_per_s: f64,
}

#[must_use]
pub(crate) fn overload_is_shed_in_order(evidence: &Evidence) -> Finding {
    let mut finding = Finding::of(Invariant::Overload);
    payments_are_admitted(evidence, offers_overload(evidence), &mut finding);
    check_drain(evidence, &mut finding);
    if let Some(share) = evidence.facts.bounds.goodput_share {
        check_goodput(evidence, share, &mut finding);
    }
    finding
}

/// Whether the scenario bounds its goodput, or has a portal that floods the cluster.
pub(crate) fn offers_overload(evidence: &Evidence) -> bool {
    let facts = &evidence.facts;
    facts.bounds.goodput_share.is_some() || facts.required_portals.contains_key(FLOOD_MULTIPLE)
}

/// Returns `None` if the run has no surge or lacks one of its phases.
#[must_use]
pub(crate) fn goodput(evidence: &Evidence) -> Option<Goodput> {
    evidence.facts.bounds.goodput_share?;
    let surge = surge(evidence)?;
    let arrivals = evidence.phase_start(Phase::WarmUp)?..surge.end;
    let before_surge_ns = surge.start.saturating_sub(arrivals.start);
    let surge = counted(&surge);
    let sorted_times = |asked, at_ns: fn(&CallSummary) -> u64, counts: fn(&CallSummary) -> bool| {
        let calls = evidence.moments.iter().filter(move |call| call.asked == asked && counts(call));
        let mut times: Vec<u64> = calls.map(at_ns).collect();
        times.sort_unstable();
        times
    };
    let issues = sorted_times(
        RequestKind::Payment,
        |call| call.known_ns,
        |call| call.known == Known::Issued,
    );
    let offered = sorted_times(
        RequestKind::NewOrder,
        |call| call.intended_ns,
        |call| call.purpose == Purpose::Traffic,
    );
    Some(Goodput {
        peak_per_s: tenths(
            peak(&issues, &arrivals, before_surge_ns).max(probed_capacity(&issues, arrivals.start)),
        ),
        surge_per_s: tenths(per_s(&issues, &surge)),
        offered_per_s: tenths(per_s(&offered, &surge)),
    })
}

fn check_goodput(evidence: &Evidence, share: f64, finding: &mut Finding) {
    let (Some(surge), Some(goodput)) = (surge(evidence), goodput(evidence)) else {
        finding.mark_inconclusive("the history does not record all phases of the run");
        return;
    };
    finding.checked += 1;
    let is_shed =
        |call: &&CallSummary| call.asked == RequestKind::NewOrder && call.known == Known::Shed;
    let has_shed =
        evidence.moments.iter().filter(is_shed).any(|call| surge.contains(&call.invoked_ns));
    if !has_shed {
        finding.mark_inconclusive("no order was shed, so there was no overload");
    }
    let Goodput { peak_per_s, surge_per_s, offered_per_s } = goodput;
    finding.measurements.share(Objective::Goodput, share, surge_per_s, peak_per_s);
    if surge_per_s < share * peak_per_s {
        let why = format!(
            "{surge_per_s} orders/s were issued of {offered_per_s} offered; the peak was \
             {peak_per_s}"
        );
        let counted = counted(&surge);
        let is_explained = surge_per_s >= share * peak_per_s * share_on_time(evidence, &counted);
        let excuse = lag_excuse(evidence, counted).filter(|_| is_explained);
        finding.record_unless(excuse, Violation::of(Rule::GOODPUT, why));
    }
    if has_shed && offered_per_s < OVERLOAD * peak_per_s {
        let why = format!(
            "{offered_per_s} orders/s were offered against a peak of {peak_per_s}, which is too \
             little for an overload"
        );
        finding.cannot_judge(Rule::GOODPUT, why);
    }
}

/// The time at the peak of `[surge]`, or else the fault phase. Up to release 0.6.0, which did not
/// record a surge's `buyers`, it was always the fault phase.
fn surge(evidence: &Evidence) -> Option<Range<u64>> {
    let fault_phase = evidence.phase_start(Phase::Faults)?..evidence.phase_start(Phase::Heal)?;
    if evidence.facts.plan.pointer("/surge/buyers").is_none() {
        return Some(fault_phase);
    }
    SurgeTimes::from_evidence(evidence).map(|surge| surge.peak)
}

/// The part of the surge after the load has settled.
fn counted(surge: &Range<u64>) -> Range<u64> {
    surge.start + surge.end.saturating_sub(surge.start) / SETTLING_PARTS..surge.end
}

/// `times_ns` must be sorted.
fn per_s(times_ns: &[u64], within: &Range<u64>) -> f64 {
    let count = times_ns.partition_point(|at| *at < within.end)
        - times_ns.partition_point(|at| *at < within.start);
    let length_ms = within.end.saturating_sub(within.start) / MS;
    if length_ms == 0 { 0.0 } else { count as f64 * 1_000.0 / length_ms as f64 }
}

/// The rate during the capacity probe, or 0 if there was none.
fn probed_capacity(times_ns: &[u64], arrivals_ns: u64) -> f64 {
    let Some(first_ns) = times_ns.first() else { return 0.0 };
    let after = |time: Duration| (first_ns + time.as_secs() * 1_000 * MS).min(arrivals_ns);
    per_s(times_ns, &(after(CAPACITY_PROBE_WARM_UP)..after(CAPACITY_PROBE_LENGTH)))
}

/// The rate of the best stretch of `length_ns` that lies entirely in `within`.
fn peak(times_ns: &[u64], within: &Range<u64>, length_ns: u64) -> f64 {
    let starts = times_ns.iter().filter(|at| **at >= within.start && *at + length_ns <= within.end);
    starts.map(|start| per_s(times_ns, &(*start..start + length_ns))).fold(0.0, f64::max)
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::MachineSync;

    use super::*;
    use crate::fixtures::summary;

    const S: u64 = 1_000 * MS;

    fn call(at_ns: u64, asked: RequestKind, known: Known) -> CallSummary {
        let call = summary(asked, known, [0, 0]);
        CallSummary {
            invoked_ns: at_ns,
            intended_ns: at_ns,
            ended_ns: at_ns,
            known_ns: at_ns,
            ..call
        }
    }

    /// A ten-second warm-up and a twenty-second surge, with the given number of orders issued in
    /// each second.
    fn run(issued_per_s: impl Fn(u64) -> u64) -> Evidence {
        let mut evidence = Evidence {
            phases: vec![(0, Phase::WarmUp), (10 * S, Phase::Faults), (30 * S, Phase::Heal)],
            ..Evidence::default()
        };
        evidence.facts.bounds.goodput_share = Some(0.9);
        for second in 0..30 {
            let count = issued_per_s(second);
            let at = |nth| second * S + nth * S / count;
            evidence
                .moments
                .extend((0..count).map(|nth| call(at(nth), RequestKind::Payment, Known::Issued)));
            // Three times as many orders arrive as are served.
            evidence.moments.extend(
                (0..3 * count).map(|nth| call(at(nth / 3), RequestKind::NewOrder, Known::Shed)),
            );
        }
        evidence
    }

    fn check(evidence: &Evidence) -> (u64, Vec<String>) {
        let finding = overload_is_shed_in_order(evidence);
        (finding.violations, finding.reasons())
    }

    #[test]
    fn surge_rate_is_compared_with_the_peak() {
        assert_eq!(check(&run(|_| 100)), (0, vec![]));
        // Little is offered at first. Then the cluster reaches its capacity, but does not sustain
        // it.
        let falls_to = |rest| {
            run(|second| match second {
                0..5 => 48,
                5..15 => 100,
                _ => rest,
            })
        };
        assert_eq!(
            goodput(&falls_to(49)),
            Some(Goodput { peak_per_s: 100.0, surge_per_s: 49.0, offered_per_s: 147.0 })
        );
        assert_eq!(check(&falls_to(89)), (1, vec![]));
        assert_eq!(check(&falls_to(90)), (0, vec![]));
    }

    #[test]
    fn goodput_is_measured_at_the_peak_of_a_surge() {
        let mut evidence = run(|second| if (12..24).contains(&second) { 95 } else { 50 });
        evidence.facts.plan = serde_json::json!({ "surge": { "at": "0s", "lasts": "12s" } });
        assert_eq!(goodput(&evidence).unwrap().surge_per_s, 77.0, "as in a run of release 0.6.0");

        evidence.facts.plan["surge"]["buyers"] = "ordinary".into();
        assert_eq!(goodput(&evidence).unwrap().surge_per_s, 95.0);
    }

    #[test]
    fn peak_is_at_least_the_probed_capacity() {
        let mut evidence = run(|second| if (2..10).contains(&second) { 100 } else { 67 });
        evidence.phases =
            vec![(12 * S, Phase::WarmUp), (20 * S, Phase::Faults), (28 * S, Phase::Heal)];
        assert_eq!(
            goodput(&evidence),
            Some(Goodput { peak_per_s: 100.0, surge_per_s: 67.0, offered_per_s: 201.0 })
        );
        assert_eq!(check(&evidence), (1, vec![]));
    }

    #[test]
    fn draining_queue_is_not_a_peak() {
        let catches_up = |second| match second {
            2..6 => 80,
            6..10 => 120,
            _ => 100,
        };
        assert_eq!(check(&run(catches_up)), (0, vec![]));
    }

    /// Counts violations, and says whether the miss was excused, for a run that issues half of the
    /// required 90 orders a second in the 15 s that count.
    fn check_half_goodput(alter: impl Fn(&mut Evidence)) -> (u64, bool) {
        let mut evidence = run(|second| if second < 12 { 100 } else { 45 });
        alter(&mut evidence);
        let (violations, inconclusive) = check(&evidence);
        (violations, inconclusive.iter().any(|why| why.contains("; but ")))
    }

    #[test]
    fn late_tool_excuses_only_its_share_of_late_calls() {
        let late = |seconds: Range<u64>| {
            check_half_goodput(|evidence| {
                let calls = evidence
                    .moments
                    .iter_mut()
                    .filter(|call| seconds.contains(&(call.intended_ns / S)));
                calls.for_each(|call| call.invoked_ns += S);
            })
        };
        assert_eq!([late(20..27), late(20..28)], [(1, false), (0, true)]);
        assert_eq!(
            check_half_goodput(|evidence| evidence.moments.retain(|call| call.invoked_ns < 15 * S)),
            (0, true),
            "it sent nothing"
        );
    }

    #[test]
    fn slow_machine_syncs_excuse_only_their_duration() {
        let syncs = |times_ms: &[(u64, u64)]| {
            let sync = |(at_ms, took_ms): &(u64, u64)| MachineSync {
                at_ns: at_ms * MS,
                took_ns: took_ms * MS,
            };
            check_half_goodput(|evidence| {
                evidence.machine_syncs = times_ms.iter().map(sync).collect()
            })
        };
        assert_eq!(
            [7_499, 7_500].map(|took_ms| syncs(&[(20_000, took_ms)])),
            [(1, false), (0, true)]
        );
        assert_eq!(
            [26_501, 26_500].map(|at_ms| syncs(&[(10_000, 9_000), (at_ms, 9_000)])),
            [(1, false), (0, true)]
        );
    }

    #[test]
    fn surge_without_shedding_is_inconclusive() {
        let mut evidence = run(|_| 100);
        evidence.moments.retain(|call| call.known != Known::Shed);
        assert_eq!(
            check(&evidence),
            (0, vec!["no order was shed, so there was no overload".to_owned()])
        );
    }

    #[test]
    fn each_payment_and_the_goodput_count_as_checked() {
        assert_eq!(overload_is_shed_in_order(&run(|_| 100)).checked, 30 * 100 + 1);
    }

    #[test]
    fn overload_needs_twice_the_peak_and_shed_orders() {
        let offered = |count: u64, known| {
            let mut evidence = run(|_| 100);
            evidence.moments.retain(|call| call.asked == RequestKind::Payment);
            evidence.moments.extend(
                (0..30 * count).map(|nth| call(nth * S / count, RequestKind::NewOrder, known)),
            );
            check(&evidence).1
        };
        assert!(offered(200, Known::Shed).is_empty());
        assert_eq!(
            offered(199, Known::Shed),
            ["199 orders/s were offered against a peak of 100, which is too little for an \
              overload"]
        );
        assert_eq!(offered(200, Known::Executed), ["no order was shed, so there was no overload"]);
    }

    #[test]
    fn issues_after_the_surge_are_not_a_peak() {
        let mut evidence = run(|_| 100);
        evidence.moments.extend(
            (0..2_000).map(|nth| call(30 * S + nth * MS, RequestKind::Payment, Known::Issued)),
        );
        assert_eq!(check(&evidence), (0, vec![]));
    }
}
