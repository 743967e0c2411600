//! Objectives of the load balancer: purchases at ready nodes succeed during each fault (V14), and
//! neither readiness nor leadership changes under overload (V22).

use std::io;

use serde::Deserialize;
use stampede_chaos_history::balancer::{Attempt, BalancerLog};
use stampede_chaos_history::{Phase, RunFolder};
use stampede_chaos_scenario::{Balancer, Parameters, Purchases, Share};
use stampede_chaos_util::stats::MS;

use super::harness_lag::{lag_excuse, share_on_time};
use super::timeline::{Window, arrivals_start, due_ns, windows};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Invariant};

/// Adds the results to the findings of their invariants. Without the load balancer's log, its
/// objectives are inconclusive.
pub(crate) fn check_balancer(
    folder: &RunFolder,
    evidence: &Evidence,
    findings: &mut [Finding],
) -> io::Result<()> {
    let Some(balancer) = Option::<Balancer>::deserialize(&evidence.facts.plan["balancer"])? else {
        return Ok(());
    };
    let log = BalancerLog::read(folder)?.unwrap_or_default();

    let results = [
        balancer.purchases.map(|bounds| purchases_succeed(evidence, bounds, &log.purchases)),
        balancer.nodes_stay_ready.then(|| nodes_stay_ready(&log.probes)),
        balancer.leader_stays.then(|| leader_stays(evidence)),
    ];
    for result in results.into_iter().flatten() {
        if let Some(finding) = findings.iter_mut().find(|finding| finding.id == result.id) {
            finding.merge(result);
        }
    }
    Ok(())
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
            finding.unmeasured(format!("fault {number}: no purchase began after the grace"));
            continue;
        }

        let key = format!("purchases.{number:02}");
        let what = format!("{succeeded} of {made} during {}", describe(evidence, &window));
        finding.checked += made as u64;
        finding.measurements.named_share((&key, &what), share_min, succeeded as f64, made as f64);

        let share = succeeded as f64 / made as f64;
        if let Some(first) = first_failure(counted).filter(|_| share < share_min) {
            let why = format!("fault {number}: too few purchases succeeded, {what}; {first}");
            let is_explained = share >= share_min * share_on_time(evidence, &period);
            finding.missed_unless(lag_excuse(evidence, period).filter(|_| is_explained), &[], why);
        }
    }
    finding
}

/// The fault's kind and, if it is a timed fault, the parameter that distinguishes it.
fn describe(evidence: &Evidence, window: &Window) -> String {
    let mut planned = evidence.facts.plan["faults"].as_array().into_iter().flatten();
    let fault = planned.find(|fault| fault["number"] == window.fault);
    let parameters = fault.and_then(|fault| Parameters::deserialize(&fault["parameters"]).ok());
    format!("{}{}", window.kind, parameters.unwrap_or_default().suffix())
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
    all_pass(Objective::NodesStayReady, probes.len(), failed, miss)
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
    all_pass(Objective::LeaderStays, samples.count(), later.count(), miss)
}

/// The finding for an objective that every sample must meet.
fn all_pass(objective: Objective, samples: usize, failed: usize, miss: Option<String>) -> Finding {
    let mut finding = Finding::of(Invariant::Overload);
    finding.checked = samples as u64;
    finding.measurements.share(objective, 1.0, (samples - failed) as f64, samples as f64);

    if let Some(miss) = miss {
        finding.missed(&[], miss);
    } else if samples == 0 {
        finding.unmeasured("the run has no samples for an objective of calls.balancer");
    }
    finding
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{FaultEvent, FaultStage, NodeRole, StatusSample};
    use stampede_chaos_scenario::Scenario;

    use super::*;

    const SECOND: u64 = 1_000 * MS;

    /// One attempt in each second.
    fn attempts(seconds: u64, failing: &[u64]) -> Vec<Attempt> {
        let attempt = |second| Attempt {
            at_ns: second * SECOND,
            node: None,
            failure: failing.contains(&second).then(|| "no response".into()),
        };
        (0..seconds).map(attempt).collect()
    }

    #[test]
    fn each_fault_is_checked_alone_from_its_grace_to_its_heal() {
        let (scenario, _) = Scenario::load("grey-failures").unwrap();
        let bounds = scenario.balancer().unwrap().purchases.unwrap();
        let mut evidence = Evidence::default();
        for (fault, start) in [(1, 0), (2, 200), (3, 400)] {
            let stages =
                [(FaultStage::Injected, 0), (FaultStage::Effective, 0), (FaultStage::Healed, 105)];
            evidence.faults.extend(stages.map(|(stage, after)| FaultEvent {
                at_ns: (start + after) * SECOND,
                fault,
                stage,
                kind: "slow-leader".into(),
                node: 1,
                role: NodeRole::Leader,
                term: 1,
            }));
        }

        let finding = purchases_succeed(&evidence, bounds, &attempts(400, &[4, 5, 105, 205, 304]));

        let shares: Vec<_> = finding.measurements.iter().map(|(_, share)| share.worst).collect();
        assert_eq!(shares, [Some(99.0), Some(98.0)]);
        // A history without calls excuses the miss.
        let [missed, unmeasured] = &finding.inconclusive[..] else { panic!("{finding:?}") };
        assert!(missed.starts_with("fault 2: too few purchases succeeded, 98 of 100"), "{missed}");
        assert!(unmeasured.starts_with("fault 3: no purchase"), "{unmeasured}");
    }

    #[test]
    fn one_failed_probe_misses_the_objective() {
        assert_eq!(nodes_stay_ready(&attempts(9, &[])).state(), "held");
        assert!(nodes_stay_ready(&attempts(9, &[3])).only_missed_objectives());
        assert_eq!(nodes_stay_ready(&[]).state(), "inconclusive");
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
        assert_eq!(check([1, 2, 2, 2]).state(), "held");
        assert!(check([1, 2, 2, 3]).only_missed_objectives());
    }
}
