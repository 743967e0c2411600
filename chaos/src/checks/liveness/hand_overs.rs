//! Part of V14: a leader that is drained, low on disk space or unfit must transfer leadership in
//! time (G9). A late transfer misses an objective, and none at all violates safety.
//!
//! Buyers may not notice such a leader, because the load balancer avoids it and the other nodes'
//! disks are a majority. So the check follows the leadership itself.

use std::ops::Range;
use std::time::Duration;

use stampede_chaos_history::StatusSample;
use stampede_chaos_history::balancer::Attempt;
use stampede_chaos_scenario::limits::{
    DRAINED_WITHIN, HAND_OVER_TIME_MAX, LOW_DISK_REACTION_TIMEOUT,
};
use stampede_chaos_scenario::{ActionKind, FaultKind, FaultTarget};
use stampede_chaos_util::slowdown::is_busy;

use super::harness_lag::{busy_excuse, lag_excuse, share_on_time};
use super::timeline::{Window, windows};
use crate::evidence::FaultSpan;
use crate::{Evidence, Finding, Invariant, Rule, Violation, limits};

/// A time in which a node led, although a fault should have made it hand over.
struct Delay<'a> {
    span: FaultSpan<'a>,
    state: &'static str,
    time: Range<u64>,
    bound: Duration,
}

/// A drain or a low disk takes effect when the node follows another leader, or when the tool stops
/// waiting for that. So the time until it takes effect is the time of the transfer.
pub(super) fn check(evidence: &Evidence, windows: &[Window], finding: &mut Finding) {
    for (span, kind, window) in effective_spans(evidence, windows) {
        let (state, bound) = match (kind.action, kind.target) {
            (ActionKind::Drain, FaultTarget::Leader) => ("drained", DRAINED_WITHIN),
            (ActionKind::LowDisk, FaultTarget::Leader) => {
                ("low on disk space", LOW_DISK_REACTION_TIMEOUT)
            }
            _ => continue,
        };
        let Some(effective_ns) = span.effective_ns else { continue };
        let delay = Delay { span, state, time: window.injected_ns..effective_ns, bound };
        delay.judge(evidence, overlap_excuse(windows, window), finding);
    }
}

/// Judges every time that a node leads while it is unfit. A stalled disk always makes a node unfit.
/// Whether a slower fault does depends on its parameters, so there the readiness `probes` decide.
pub(super) fn unfit_leaders_hand_over(
    evidence: &Evidence,
    probes: &[Attempt],
    slowdown: f64,
) -> Finding {
    use ActionKind::{LimitCpu, Slow, SlowDisk, StallDisk, Starve};

    let mut finding = Finding::of(Invariant::Recovery);
    let windows = windows(evidence);
    let nodes = u16::try_from(evidence.facts.nodes.len()).unwrap_or(u16::MAX).max(1);

    let mut earlier_targets = Vec::new();
    for (span, kind, window) in effective_spans(evidence, &windows) {
        let active = window.injected_ns..window.undone_ns;
        let unfit = match kind.action {
            _ if 2 * kind.nodes_hit(nodes) >= nodes => continue,
            StallDisk => vec![active],
            Slow | SlowDisk | Starve | LimitCpu => unready(probes, span.node, &active),
            _ => continue,
        };

        // Unless a step hangs, a node waits longer after its second hand-over.
        let earlier = earlier_targets.iter().filter(|node| **node == span.node).count();
        let may_back_off = kind.action != StallDisk && earlier >= 2;
        earlier_targets.extend(window.on_leader.then_some(span.node));
        let excuse = overlap_excuse(&windows, window)
            .or_else(|| is_busy(slowdown).then(|| busy_excuse(slowdown)))
            .or_else(|| may_back_off.then(|| "its hand-overs may have backed off".to_owned()));

        for time in unfit.iter().flat_map(|unfit| leading(evidence, span.node, unfit)) {
            let delay = Delay { span, state: "unfit", time, bound: limits::UNFIT_LEADS_MAX };
            delay.judge(evidence, excuse.clone(), &mut finding);
        }
    }
    finding
}

impl Delay<'_> {
    fn judge(&self, evidence: &Evidence, excuse: Option<String>, finding: &mut Finding) {
        let Self { span, state, time, bound } = self;
        let took = Duration::from_nanos(time.end.saturating_sub(time.start));
        if took < *bound {
            return;
        }

        let has_kept_leading = took >= HAND_OVER_TIME_MAX;
        let exceeded = if has_kept_leading { HAND_OVER_TIME_MAX } else { *bound };
        let text = format!(
            "node {} was {state}, but did not transfer leadership within {} s",
            span.node,
            exceeded.as_secs()
        );

        let is_explained = took.mul_f64(share_on_time(evidence, time)) < exceeded;
        let lag = lag_excuse(evidence, time.clone()).filter(|_| is_explained);
        match excuse.or(lag) {
            None if has_kept_leading => {
                let violation = Violation::in_fault(Rule::HAND_OVER, span.fault, &text);
                finding.record(violation.seen_at(time.end));
            }
            excuse => {
                let miss = Violation::in_fault(Rule::HAND_OVER_TIME, span.fault, &text);
                finding.record_unless(excuse, miss);
            }
        }
    }
}

/// The spans that took effect, in the order in which they did.
fn effective_spans<'a>(
    evidence: &'a Evidence,
    windows: &'a [Window],
) -> impl Iterator<Item = (FaultSpan<'a>, FaultKind, &'a Window)> {
    let mut spans = evidence.spans();
    spans.retain(|span| span.effective_ns.is_some());
    spans.sort_by_key(|span| span.effective_ns);
    spans.into_iter().filter_map(|span| {
        Some((span, span.kind?, windows.iter().find(|window| window.fault == span.fault)?))
    })
}

fn overlap_excuse(windows: &[Window], window: &Window) -> Option<String> {
    let other = windows.iter().find(|other| other.overlaps(window))?;
    Some(format!("fault {} may have left it no successor", other.fault))
}

/// The periods in which a node failed every probe.
fn unready(probes: &[Attempt], node: u16, during: &Range<u64>) -> Vec<Range<u64>> {
    let own = probes.iter().filter(|probe| probe.node == Some(node));
    periods(own.map(|probe| (probe.at_ns, probe.failure.is_some())), during)
}

/// The periods in which the other nodes followed this one, which may be unable to report itself.
fn leading(evidence: &Evidence, node: u16, during: &Range<u64>) -> Vec<Range<u64>> {
    let own = evidence.samples_of(node).rfind(|sample| sample.at_ns < during.end);
    let member = own.map_or(node.into(), StatusSample::member);

    let others = evidence.statuses.iter().filter(|sample| sample.node != node);
    periods(others.map(|sample| (sample.at_ns, sample.leader == member)), during)
}

/// The periods in which every timed sample is true.
fn periods(samples: impl Iterator<Item = (u64, bool)>, during: &Range<u64>) -> Vec<Range<u64>> {
    let samples: Vec<_> = samples.filter(|(at_ns, _)| during.contains(at_ns)).collect();
    let runs = samples.split(|(_, is_true)| !is_true);
    runs.filter_map(|run| Some(run.first()?.0..run.last()?.0)).collect()
}

#[cfg(test)]
mod tests {
    use stampede_chaos_util::stats::MS;

    use super::*;
    use crate::State;
    use crate::fixtures::{fault, three_nodes};

    const SECOND: u64 = 1_000 * MS;

    /// Node 1 has a fault from 0 s to 30 s, and again from 60 s to 90 s. It leads, and fails its
    /// probes, in the given seconds.
    fn check(kind: &str, leads: &[Range<u64>], unready: Range<u64>) -> Finding {
        let mut evidence = three_nodes();
        let mut probes = Vec::new();
        for (number, from_ns) in [(1, 0), (2, 60 * SECOND)] {
            evidence.faults.extend(fault(number, kind, 1, from_ns..from_ns + 30 * SECOND));
        }
        for second in 0..100 {
            let at_ns = second * SECOND;
            let leader = if leads.iter().any(|time| time.contains(&second)) { 1 } else { 2 };
            evidence.statuses.push(StatusSample { at_ns, node: 2, leader, ..Default::default() });
            let failure = unready.contains(&second).then(String::new);
            probes.push(Attempt { at_ns, node: Some(1), failure, ..Attempt::default() });
        }
        // Without any write, the checker would blame the tool.
        evidence.moments = crate::fixtures::orders(0..100 * SECOND, 1);
        unfit_leaders_hand_over(&evidence, &probes, 1.0)
    }

    #[test]
    fn every_time_that_an_unfit_node_leads_is_judged() {
        let stalled = |leads| check("stall-disk-leader", &[0..3, leads], 0..0);
        assert_eq!(stalled(50..68).state(), State::Held);
        assert!(stalled(50..69).only_missed_objectives());
        assert_eq!(
            stalled(50..90).gravest().next().unwrap().text,
            "fault 2: node 1 was unfit, but did not transfer leadership within 15 s"
        );
        assert_eq!(stalled(10..30).safety_violations(), 1, "it was elected again");
    }

    #[test]
    fn slow_leader_may_stay_while_it_is_ready() {
        let slow = |unready| check("slow-leader", &[0..3, 50..90], unready);
        assert_eq!(slow(0..60).state(), State::Held);
        assert_eq!(slow(62..90).safety_violations(), 1);
    }
}
