//! Objectives of the load balancer: purchases succeed during each fault, without a long wait or a
//! lost notification (V14), and neither readiness nor leadership changes under overload (V22).
//! The search for `outages` and for unfit leaders starts here too, because it uses the load
//! balancer's log if the run has one.

use std::io;
use std::ops::Range;

use serde::Deserialize;
use stampede_chaos_history::balancer::{Attempt, BalancerLog};
use stampede_chaos_history::{Phase, RunFolder};
use stampede_chaos_scenario::{Balancer, Purchases, Share, Span};
use stampede_chaos_util::stats::MS;

use super::hand_overs::unfit_leaders_hand_over;
use super::harness_lag::{lag_excuse, read_slowdown, share_on_time};
use super::outages::Sales;
use super::timeline::{Window, arrivals_start, due_ns, windows};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Invariant, Rule, Violation};

/// A purchase that began this long before a fault may still be in flight when it fires.
const IN_FLIGHT_NS: u64 = 1_000 * MS;

/// Without the load balancer's log, its objectives are inconclusive.
pub(crate) fn check_balancer(folder: &RunFolder, evidence: &Evidence) -> io::Result<Vec<Finding>> {
    let balancer =
        Option::<Balancer>::deserialize(&evidence.facts.plan["balancer"])?.unwrap_or_default();
    let log = evidence.unless_torn(BalancerLog::read(folder))?.unwrap_or_default();

    let wait_max = balancer.purchases.and_then(|bounds| bounds.wait_max);
    let slowdown = read_slowdown(folder).map_or(1.0, |slowdown| slowdown.mean);
    let sales = Sales { evidence, balancer, purchases: &log.purchases, slowdown };
    let results = [
        Some(sales.find_outages()),
        Some(unfit_leaders_hand_over(evidence, &log.probes, slowdown)),
        purchase_bounds(balancer).map(|bounds| purchases_succeed(evidence, bounds, &log.purchases)),
        balancer.program.map(|_| notifications_are_acknowledged(evidence, &log.purchases)),
        wait_max.map(|bound| waits_are_short(evidence, bound, &log.purchases)),
        balancer.nodes_stay_ready.then(|| nodes_stay_ready(&log.probes)),
        balancer.leader_stays.then(|| leader_stays(evidence)),
    ];
    Ok(results.into_iter().flatten().collect())
}

/// Without active checks, the share of purchases that succeed is measured but not required.
fn purchase_bounds(balancer: Balancer) -> Option<Purchases> {
    let mut bounds = balancer.purchases?;
    if balancer.program.is_some_and(|program| !program.has_active_checks()) {
        bounds.succeed = Share::default();
    }
    Some(bounds)
}

fn purchases_succeed(evidence: &Evidence, bounds: Purchases, purchases: &[Attempt]) -> Finding {
    let mut finding = Finding::of(Invariant::Recovery);
    let share_min = f64::from(bounds.succeed.ppm()) / f64::from(Share::WHOLE);

    for window in windows(evidence) {
        let number = window.fault;
        let period = due_ns(window.fired_ns, bounds.grace.ms())..window.undone_ns;
        let counted = purchases.iter().filter(|purchase| period.contains(&purchase.at_ns));
        let made = counted.clone().count();
        let succeeded = counted.clone().filter(|purchase| purchase.failure.is_none()).count();
        if made == 0 {
            let why = format!("fault {number}: no purchase began after the grace");
            finding.cannot_judge(Rule::PURCHASES, why);
            continue;
        }

        let key = format!("purchases.{number:02}");
        let what = format!("{succeeded} of {made} during {}", window.kind);
        finding.checked += made as u64;
        finding.measurements.named_share((&key, &what), share_min, succeeded as f64, made as f64);

        let share = succeeded as f64 / made as f64;
        if let Some(first) = first_failure(counted).filter(|_| share < share_min) {
            let why = format!("too few purchases succeeded, {what}; {first}");
            let is_explained = share >= share_min * share_on_time(evidence, &period);
            let excuse = lag_excuse(evidence, period).filter(|_| is_explained);
            finding.record_unless(excuse, Violation::in_fault(Rule::PURCHASES, number, &why));
        }
    }
    finding
}

/// Each fault with the period whose purchases count for it. The periods cover the whole run, so
/// they include each node's return.
fn periods(evidence: &Evidence) -> Vec<(Window, Range<u64>)> {
    let start_ns = |window: &Window| window.fired_ns.saturating_sub(IN_FLIGHT_NS);
    let mut windows = windows(evidence).into_iter().peekable();
    let mut periods = Vec::new();

    while let Some(window) = windows.next() {
        let from_ns = if periods.is_empty() { 0 } else { start_ns(&window) };
        let to_ns = windows.peek().map_or(u64::MAX, start_ns).max(window.undone_ns);
        periods.push((window, from_ns..to_ns));
    }
    periods
}

fn notifications_are_acknowledged(evidence: &Evidence, purchases: &[Attempt]) -> Finding {
    let mut finding = Finding::of(Invariant::Recovery);

    for (window, period) in periods(evidence) {
        let number = window.fault;
        let counted = purchases.iter().filter(|purchase| period.contains(&purchase.at_ns));
        let sent = counted.clone().filter(|purchase| purchase.acknowledged.is_some()).count();
        let lost = counted.filter(|purchase| purchase.acknowledged == Some(false)).count();

        let key = format!("notifications.{number:02}");
        let what = format!("{lost} of {sent} got no 2xx around {}", window.kind);
        finding.checked += sent as u64;
        finding.measurements.named_share((&key, &what), 1.0, (sent - lost) as f64, sent as f64);

        if lost > 0 {
            let why = format!("notifications were lost, {what}");
            finding.record(Violation::in_fault(Rule::NOTIFICATIONS, number, &why));
        } else if sent == 0 {
            let why = format!("fault {number}: no notification was sent");
            finding.cannot_judge(Rule::NOTIFICATIONS, why);
        }
    }
    finding
}

fn waits_are_short(evidence: &Evidence, bound: Span, purchases: &[Attempt]) -> Finding {
    let mut finding = Finding::of(Invariant::Recovery);

    for (window, period) in periods(evidence) {
        let number = window.fault;
        let counted = purchases.iter().filter(|purchase| period.contains(&purchase.at_ns));
        let longest = counted.max_by_key(|purchase| purchase.waited_ns.unwrap_or(u64::MAX));
        let Some(Attempt { at_ns, waited_ns, failure, .. }) = longest else {
            finding.cannot_judge(Rule::WAIT_MAX, format!("fault {number}: no purchase began"));
            continue;
        };

        let key = format!("wait_max.{number:02}");
        let what = format!("a buyer's wait around {}", window.kind);
        finding.checked += 1;
        finding.measurements.named_time((&key, &what), bound.ms(), *waited_ns);

        let buyer = format!("the buyer who arrived at {} ms", at_ns / MS);
        let miss = |why: String| Violation::in_fault(Rule::WAIT_MAX, number, &why);
        let Some(waited_ns) = *waited_ns else {
            let failure = failure.as_deref().unwrap_or_default();
            finding.record(miss(format!("{buyer} saw no stamp: {failure}")));
            continue;
        };
        let waited_ms = waited_ns.div_ceil(MS);
        if waited_ms > bound.ms() {
            let why = format!("{buyer} waited {waited_ms} ms; the bound is {bound}");
            finding.record_unless(lag_excuse(evidence, *at_ns..at_ns + waited_ns), miss(why));
        }
    }
    finding
}

fn first_failure<'a>(mut attempts: impl Iterator<Item = &'a Attempt>) -> Option<String> {
    attempts.find_map(|attempt| {
        let failure = attempt.failure.as_ref()?;
        let place = attempt.node.map(|node| format!(" on node {node}")).unwrap_or_default();
        Some(format!("the first failure was at {} ms{place}: {failure}", attempt.at_ns / MS))
    })
}

fn nodes_stay_ready(probes: &[Attempt]) -> Finding {
    let failed = probes.iter().filter(|probe| probe.failure.is_some()).count();
    let miss = first_failure(probes.iter())
        .map(|first| format!("{failed} of {} readiness probes failed; {first}", probes.len()));
    all_pass(Rule::NODES_STAY_READY, Objective::NodesStayReady, probes.len(), failed, miss)
}

/// Every election and every leadership transfer begins a term, so none can hide between samples.
fn leader_stays(evidence: &Evidence) -> Finding {
    let period = arrivals_start(evidence)..evidence.phase_start(Phase::Ask).unwrap_or(u64::MAX);
    let before = evidence.statuses.iter().filter(|sample| sample.at_ns < period.start);
    let samples = evidence.statuses.iter().filter(|sample| period.contains(&sample.at_ns));
    let term = before.chain(samples.clone().take(1)).map(|sample| sample.term).max();

    let later = samples.clone().filter(|sample| Some(sample.term) > term);
    let miss = later.clone().next().map(|sample| {
        format!("the leader did not stay: term {} began by {} ms", sample.term, sample.at_ns / MS)
    });
    all_pass(Rule::LEADER_STAYS, Objective::LeaderStays, samples.count(), later.count(), miss)
}

/// The finding for an objective that every sample must meet.
fn all_pass(
    rule: Rule,
    objective: Objective,
    samples: usize,
    failed: usize,
    miss: Option<String>,
) -> Finding {
    let mut finding = Finding::of(Invariant::Overload);
    finding.checked = samples as u64;
    finding.measurements.share(objective, 1.0, (samples - failed) as f64, samples as f64);

    if let Some(miss) = miss {
        finding.record(Violation::of(rule, miss));
    } else if samples == 0 {
        finding.cannot_judge(rule, "the run has no samples for an objective of balancer");
    }
    finding
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::StatusSample;
    use stampede_chaos_scenario::Scenario;

    use super::*;
    use crate::State;
    use crate::fixtures::fault;

    const SECOND: u64 = 1_000 * MS;

    /// One attempt in each second.
    fn attempts(seconds: u64, failing: &[u64]) -> Vec<Attempt> {
        let attempt = |second| Attempt {
            at_ns: second * SECOND,
            node: None,
            failure: failing.contains(&second).then(|| "no response".into()),
            waited_ns: Some(MS),
            acknowledged: Some(!failing.contains(&second)),
        };
        (0..seconds).map(attempt).collect()
    }

    fn three_faults() -> Evidence {
        let slow = |(number, start): (u32, u64)| {
            fault(number, "slow-leader", 1, start * SECOND..(start + 105) * SECOND)
        };
        let faults = [(1, 0), (2, 200), (3, 400)].map(slow).concat();
        Evidence { faults, ..Evidence::default() }
    }

    fn worst(finding: &Finding) -> Vec<Option<f64>> {
        finding.measurements.iter().map(|(_, measurement)| measurement.worst).collect()
    }

    #[test]
    fn one_lost_notification_misses_the_objective_even_after_the_heal() {
        let check = |lost| notifications_are_acknowledged(&three_faults(), &attempts(600, lost));
        assert_eq!(check(&[]).state(), State::Held);

        let finding = check(&[350]);
        assert_eq!(worst(&finding), [Some(100.0), Some(99.5), Some(100.0)]);
        assert!(finding.only_missed_objectives());
    }

    #[test]
    fn longest_wait_counts_buyers_in_flight_and_buyers_never_served() {
        let mut purchases = attempts(600, &[]);
        purchases[1].waited_ns = Some(4 * SECOND);
        purchases[199].waited_ns = Some(4 * SECOND + 1);
        purchases[401].waited_ns = None;

        let finding = waits_are_short(&three_faults(), Span::from_millis(4_000), &purchases);

        assert_eq!(worst(&finding), [Some(4_000.0), Some(4_001.0), None]);
        // A history without calls excuses the long wait, but not the missing stamp.
        assert_eq!((finding.inconclusive.len(), finding.violations), (1, 1));
    }

    #[test]
    fn each_fault_is_checked_alone_from_its_grace_to_its_heal() {
        let (scenario, _) = Scenario::load("grey-failures").unwrap();
        let bounds = scenario.balancer.unwrap().purchases.unwrap();
        let evidence = three_faults();

        let finding = purchases_succeed(&evidence, bounds, &attempts(400, &[4, 5, 105, 205, 304]));

        assert_eq!(worst(&finding), [Some(99.0), Some(98.0)]);
        // A history without calls excuses the miss.
        let [missed, unmeasured] = &finding.reasons()[..] else { panic!("{finding:?}") };
        assert!(missed.starts_with("fault 2: too few purchases succeeded, 98 of 100"), "{missed}");
        assert!(unmeasured.starts_with("fault 3: no purchase"), "{unmeasured}");
    }

    #[test]
    fn one_failed_probe_misses_the_objective() {
        assert_eq!(nodes_stay_ready(&attempts(9, &[])).state(), State::Held);
        assert!(nodes_stay_ready(&attempts(9, &[3])).only_missed_objectives());
        assert_eq!(nodes_stay_ready(&[]).state(), State::Inconclusive);
    }

    #[test]
    fn new_term_misses_the_objective_once_buyers_arrive() {
        let check = |terms: [u64; 4]| {
            let sample = |(at_ns, term)| StatusSample { at_ns, term, ..StatusSample::default() };
            let statuses = (0..).zip(terms).map(sample).collect();
            leader_stays(&Evidence {
                statuses,
                phases: vec![(2, Phase::WarmUp)],
                ..Evidence::default()
            })
        };
        assert_eq!(check([1, 2, 2, 2]).state(), State::Held);
        assert!(check([1, 2, 2, 3]).only_missed_objectives());
    }
}
