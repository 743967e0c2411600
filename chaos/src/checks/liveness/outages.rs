//! Part of V14: outages, in which sales stay down although a majority is healthy (G9).
//!
//! An outage violates safety, so a slow machine must not cause one. The time limit therefore grows
//! with the machine's slowdown, and seconds in which the tool or the machine's disk was late do not
//! count towards it.

use std::ops::Range;

use stampede_chaos_history::FaultStage;
use stampede_chaos_history::balancer::{Attempt, FIRST_BUYER};
use stampede_chaos_scenario::{Balancer, FaultKind};
use stampede_chaos_util::slowdown::is_busy;
use stampede_chaos_util::stats::MS;

use super::harness_lag::lag_excuse;
use super::surge::calm_from;
use super::timeline::{arrivals_end, arrivals_start, windows, without_majority};
use crate::evidence::{CallSummary, OutcomeKind, RequestKind};
use crate::{Evidence, Finding, Invariant};

/// These words are in the text of every outage, even one that the machine may have caused.
pub const SALES_DOWN: &str = "sales stayed down";

const SECOND: u64 = 1_000 * MS;
/// The shortest outage on a quiet machine. `grey-failures` expects a recovery in half this time.
const OUTAGE_S_MIN: usize = 10;
/// Sales are down if more purchases fail. One bad node of five fails twice as many.
const FAILED_PURCHASES_PERCENT_MAX: usize = 10;

/// The sales of a run with a load balancer.
pub(super) struct Sales<'a> {
    pub(super) evidence: &'a Evidence,
    pub(super) balancer: Balancer,
    pub(super) purchases: &'a [Attempt],
    /// The machine's mean slowdown, which is at least 1.
    pub(super) slowdown: f64,
}

impl Sales<'_> {
    /// Searches the time from each fault to the next, so every fault restarts the count.
    pub(super) fn find_outages(&self) -> Finding {
        let evidence = self.evidence;
        let mut finding = Finding::of(Invariant::Recovery);
        // After a disaster, sales wait for the operator.
        if evidence.loss.is_some() {
            return finding;
        }

        let windows = windows(evidence);
        let exempt = [without_majority(evidence), faults_on_majority(evidence)].concat();
        let is_outage = |second: &Range<u64>| {
            let overlaps = |time: &Range<u64>| time.start < second.end && second.start < time.end;
            let is_in_surge = calm_from(evidence, second.start) > second.start;
            !exempt.iter().any(overlaps) && !is_in_surge && self.are_down(second)
        };
        let ends = windows.iter().skip(1).map(|next| next.fired_ns).chain([arrivals_end(evidence)]);

        for (window, end_ns) in windows.iter().zip(ends) {
            let seconds: Vec<_> = seconds(window.fired_ns..end_ns).collect();
            let stretches = seconds.split(|second| !is_outage(second));

            for outage in stretches.filter(|stretch| stretch.len() >= OUTAGE_S_MIN) {
                let text = format!("fault {}: {}", window.fault, self.describe(outage));
                match self.excuse(outage, windows[0].injected_ns) {
                    Some(excuse) => finding.unmeasured(format!("{text}; but {excuse}")),
                    None => finding.violated_at(outage[0].start, None, text),
                }
            }
        }
        finding
    }

    /// Ordinary buyers avoid a bad node, so without purchases only a total outage shows.
    fn are_down(&self, second: &Range<u64>) -> bool {
        let (failed, total) = self.count(second);
        if self.balancer.purchases.is_some() {
            100 * failed > FAILED_PURCHASES_PERCENT_MAX * total
        } else {
            total > 0 && failed == total
        }
    }

    /// Returns how many sales failed, and how many began in the period. A refusal, such as that of
    /// a sold-out series, is no failure.
    fn count(&self, period: &Range<u64>) -> (usize, usize) {
        let calls = &self.evidence.moments;
        let [from, to] = [period.start, period.end]
            .map(|at_ns| calls.partition_point(|call| call.invoked_ns < at_ns));
        let orders = calls[from..to].iter().filter(|call| call.asked == RequestKind::NewOrder);
        let is_refused = |call: &CallSummary| {
            matches!(call.ended, OutcomeKind::Refused | OutcomeKind::RefusedThere)
        };

        if self.balancer.purchases.is_none() {
            let unsold = orders.clone().filter(|call| call.ended != OutcomeKind::Written);
            return (unsold.filter(|call| !is_refused(call)).count(), orders.count());
        }

        let purchases = self.purchases.iter().filter(|purchase| period.contains(&purchase.at_ns));
        let failed = purchases.clone().filter(|purchase| self.has_failed(purchase)).count();
        let refused = orders.filter(|call| call.session >= FIRST_BUYER && is_refused(call)).count();
        (failed.saturating_sub(refused), purchases.count())
    }

    /// A load balancer without active checks keeps trying a bad node, so it may delay a purchase.
    fn has_failed(&self, purchase: &Attempt) -> bool {
        let may_delay = self.balancer.program.is_some_and(|program| !program.has_active_checks());
        if may_delay { purchase.waited_ns.is_none() } else { purchase.failure.is_some() }
    }

    fn describe(&self, outage: &[Range<u64>]) -> String {
        let length_s = outage.len();
        let (failed, total) = self.count(&(outage[0].start..outage[length_s - 1].end));
        let what = if self.balancer.purchases.is_some() { "purchases" } else { "order calls" };
        format!(
            "{SALES_DOWN} for {length_s} s although a majority was healthy: {failed} of {total} \
             {what} failed"
        )
    }

    /// The reason, if any, why the machine may have caused the outage.
    fn excuse(&self, outage: &[Range<u64>], first_fault_ns: u64) -> Option<String> {
        let slowdown = self.slowdown;
        let is_too_short = |length_s: usize| length_s as f64 / slowdown < OUTAGE_S_MIN as f64;
        if is_busy(slowdown) || is_too_short(outage.len()) {
            return Some(format!("other programs slowed the run by a factor of {slowdown:.1}"));
        }

        let mut warm_up = seconds(arrivals_start(self.evidence)..first_fault_ns).peekable();
        if warm_up.peek().is_some() && warm_up.all(|second| self.are_down(&second)) {
            return Some("sales were down before the first fault too".to_owned());
        }

        let mut lags = outage.iter().filter_map(|second| lag_excuse(self.evidence, second.clone()));
        let on_time_s = outage.len() - lags.clone().count();
        lags.next().filter(|_| is_too_short(on_time_s))
    }
}

/// The whole seconds from the start of the period.
fn seconds(period: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let count = period.end.saturating_sub(period.start) / SECOND;
    let starts = (0..count).map(move |nth| period.start + nth * SECOND);
    starts.map(|start_ns| start_ns..start_ns + SECOND)
}

/// The periods of faults that spare no majority, even if every node stays up: for example, low
/// disks, lossy links or a provider that is down.
fn faults_on_majority(evidence: &Evidence) -> Vec<Range<u64>> {
    let nodes = u16::try_from(evidence.facts.nodes.len()).unwrap_or(u16::MAX).max(1);
    let minority = (nodes - 1) / 2;
    let at_stage = |stage| evidence.faults.iter().filter(move |event| event.stage == stage);
    let mut periods = Vec::new();

    for fired in at_stage(FaultStage::Injected) {
        if FaultKind::named(&fired.kind).is_none_or(|kind| kind.nodes_hit(nodes) > minority) {
            let heals = at_stage(FaultStage::Healed).filter(|event| event.fault == fired.fault);
            let healed_ns = heals.map(|event| event.at_ns).max().unwrap_or(u64::MAX);
            periods.push(fired.at_ns..healed_ns);
        }
    }
    periods
}

#[cfg(test)]
mod tests;
