//! Part of V14: outages, in which only a few are served although a majority is healthy (G9).
//!
//! An outage violates safety, so a slow machine must not cause one. The time limit therefore grows
//! with the machine's slowdown, and seconds in which the tool or the machine's disk was late do not
//! count towards it.

use std::ops::Range;

use stampede_chaos_history::balancer::{Attempt, FIRST_BUYER};
use stampede_chaos_scenario::Balancer;
use stampede_chaos_util::slowdown::is_busy;
use stampede_chaos_util::stats::grouped;

use super::harness_lag::{busy_excuse, machine_excuse, share_on_time};
use super::shares::{Group, Second, Shares, collapses, span};
use super::surge::overloaded_ns;
use super::timeline::{Window, windows, without_majority};
use crate::evidence::{FaultSpan, OutcomeKind, RequestKind};
use crate::{Evidence, Finding, Invariant, Rule, Violation, limits};

/// The sales of a run.
pub(super) struct Sales<'a> {
    pub(super) evidence: &'a Evidence,
    /// The default if the run has no load balancer.
    pub(super) balancer: Balancer,
    pub(super) purchases: &'a [Attempt],
    /// The machine's mean slowdown, which is at least 1.
    pub(super) slowdown: f64,
}

/// The seconds in which a group of buyers must be served.
struct Promise {
    name: String,
    seconds: Vec<Second>,
    served_percent_min: u64,
    /// Whether the group is the whole load, which a machine can be too small for.
    is_whole_load: bool,
}

impl Sales<'_> {
    /// Reports each outage once, for the widest group that it affects.
    pub(super) fn find_outages(&self) -> Finding {
        let mut finding = Finding::of(Invariant::Recovery);
        // After a disaster, sales wait for the operator.
        if self.evidence.loss.is_some() {
            return finding;
        }

        let faults = windows(self.evidence);
        let mut reported = Vec::new();
        for promise in self.promises(&faults) {
            for outage in collapses(&promise.seconds, promise.served_percent_min) {
                let Some(time) = span(outage) else { continue };
                // A fault in the middle of an outage may need a failover of its own.
                let later = outage[0].time.end..time.end;
                let failovers = faults.iter().filter(|fault| later.contains(&fault.fired_ns));
                let down =
                    outage.iter().filter(|second| second.is_below(promise.served_percent_min));
                let length_s = down.count().saturating_sub(failovers.count() * limits::FAILOVER_S);
                if length_s < limits::OUTAGE_S_MIN || overlaps_any(&time, &reported) {
                    continue;
                }

                let excuse = self.excuse(&promise, outage, length_s);
                let rule = if excuse.is_some() { Rule::POSSIBLE_OUTAGE } else { Rule::OUTAGE };
                let violation = Violation::of(rule, describe(&promise.name, outage));
                finding.record_unless(excuse, violation.seen_at(time.start));
                reported.push(time);
            }
        }
        finding
    }

    /// The widest groups come first. A second that promises nothing neither counts nor ends an
    /// outage.
    fn promises(&self, faults: &[Window]) -> Vec<Promise> {
        use Group::{
            BatchedOrders, Node, Orders, OtherWrites, Payments, Reads, Rest, SingleOrders,
        };

        let evidence = self.evidence;
        let shares = Shares::of(evidence);
        let orders = shares.seconds(Orders);
        let unhealthy = [without_majority(evidence), faults_on_majority(evidence)].concat();
        let faulty: Vec<_> =
            faults.iter().map(|fault| fault.injected_ns..fault.undone_ns).collect();

        // An overloaded cluster may shed one class of calls entirely (G10).
        let surge = Vec::from_iter(overloaded_ns(evidence));
        let carried_max = shares.capacity_per_s.saturating_mul(limits::OVERLOAD_PERCENT_MIN) / 100;
        let is_backlog =
            |second: &Second| second.arrived == 0 && second.due == shares.capacity_per_s;
        let excess =
            orders.iter().filter(|second| second.arrived > carried_max || is_backlog(second));
        let overloads: Vec<_> =
            excess.map(|second| second.time.clone()).chain(surge.clone()).collect();

        let mut promises = Vec::new();
        if self.balancer.purchases.is_some() {
            let calm = orders.iter().filter(|second| !overlaps_any(&second.time, &surge));
            promises.push(Promise {
                name: "purchases".to_owned(),
                seconds: calm.map(|second| self.purchases_in(&second.time)).collect(),
                served_percent_min: limits::PURCHASES_PERCENT_MIN,
                is_whole_load: true,
            });
        }

        let kinds = [Orders, Payments, BatchedOrders, SingleOrders, OtherWrites, Reads, Rest];
        for group in kinds.into_iter().chain(evidence.facts.nodes.iter().copied().map(Node)) {
            let mut seconds = shares.seconds(group);
            if !matches!(group, Orders | Payments) {
                seconds.retain(|second| !overlaps_any(&second.time, &overloads));
            }
            // A fault on one node can cut off another.
            if let Node(node) = group {
                seconds.retain(|second| {
                    !overlaps_any(&second.time, &faulty) && is_running(evidence, node, &second.time)
                });
            }
            promises.push(Promise {
                name: group.to_string(),
                seconds,
                served_percent_min: limits::SERVED_PERCENT_MIN,
                is_whole_load: group == Orders,
            });
        }

        for promise in &mut promises {
            promise.seconds.retain(|second| {
                second.due + second.served > 0 && !overlaps_any(&second.time, &unhealthy)
            });
        }
        promises
    }

    /// The purchases that began in a second. A refusal, such as that of a sold-out series, is no
    /// failure.
    fn purchases_in(&self, time: &Range<u64>) -> Second {
        let calls = &self.evidence.moments;
        let [from, to] = [time.start, time.end]
            .map(|at_ns| calls.partition_point(|call| call.invoked_ns < at_ns));
        let refused = calls[from..to].iter().filter(|call| {
            call.asked == RequestKind::NewOrder
                && call.session >= FIRST_BUYER
                && matches!(call.ended, OutcomeKind::Refused | OutcomeKind::RefusedThere)
        });

        let purchases = self.purchases.iter().filter(|purchase| time.contains(&purchase.at_ns));
        let succeeded = purchases.clone().filter(|purchase| !self.has_failed(purchase));
        let arrived = purchases.count() as u64;
        let served = arrived.min((succeeded.count() + refused.count()) as u64);
        Second { time: time.clone(), arrived, served, due: arrived }
    }

    /// A load balancer without active checks keeps trying a bad node, so it may delay a purchase.
    fn has_failed(&self, purchase: &Attempt) -> bool {
        let may_delay = self.balancer.program.is_some_and(|program| !program.has_active_checks());
        if may_delay { purchase.waited_ns.is_none() } else { purchase.failure.is_some() }
    }

    /// The reason, if any, why the machine may have caused the outage.
    fn excuse(&self, promise: &Promise, outage: &[Second], length_s: usize) -> Option<String> {
        let slowdown = self.slowdown;
        let is_too_short = |length_s| length_s as f64 / slowdown < limits::OUTAGE_S_MIN as f64;
        if is_busy(slowdown) || is_too_short(length_s) {
            return Some(busy_excuse(slowdown));
        }
        if promise.is_whole_load && promise.seconds[0].time == outage[0].time {
            return Some("it was down from the start".to_owned());
        }

        let lag = |second: &Second| {
            let is_late = share_on_time(self.evidence, &second.time) < limits::ON_TIME_SHARE_MIN;
            machine_excuse(self.evidence, second.time.clone()).filter(|_| is_late)
        };
        let lags: Vec<_> = outage.iter().filter_map(lag).collect();
        let on_time_s = length_s.saturating_sub(lags.len());
        lags.into_iter().next().filter(|_| is_too_short(on_time_s))
    }
}

fn describe(name: &str, outage: &[Second]) -> String {
    let length_s = outage.len();
    let served: u64 = outage.iter().map(|second| second.served).sum();
    let due: u64 = outage.iter().map(|second| second.due).sum();
    format!(
        "service stayed down for {length_s} s although a majority was healthy: {} {name} were \
         served, {} % of those that were due",
        grouped(served),
        100 * served / due
    )
}

fn overlaps_any(time: &Range<u64>, periods: &[Range<u64>]) -> bool {
    periods.iter().any(|period| period.start < time.end && time.start < period.end)
}

/// Whether the node reported its status in that time, and was not in repair.
fn is_running(evidence: &Evidence, node: u16, time: &Range<u64>) -> bool {
    let mut samples = evidence.samples_of(node);
    samples.any(|sample| time.contains(&sample.at_ns) && !sample.repair.is_in_progress())
}

/// The periods of faults that spare no majority, even if every node stays up: for example, low
/// disks, lossy links or a provider that is down.
fn faults_on_majority(evidence: &Evidence) -> Vec<Range<u64>> {
    let nodes = u16::try_from(evidence.facts.nodes.len()).unwrap_or(u16::MAX).max(1);
    let minority = (nodes - 1) / 2;
    let mut spans = evidence.spans();
    spans.retain(|span| span.kind.is_none_or(|kind| kind.nodes_hit(nodes) > minority));
    spans.iter().map(FaultSpan::until_all_healed).collect()
}

#[cfg(test)]
mod tests;
