//! The share of buyers who are served in each second. Pauses and outages are judged by it, because
//! a cluster that serves only a few still has calls that succeed.
//!
//! A second's responses are compared with its arrivals, so a retry at another node is no loss, and
//! neither is a queue that keeps moving. An overloaded cluster is compared with its own best rate.

use std::fmt;
use std::ops::Range;

use stampede_chaos_history::{Phase, Purpose};
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::stats::MS;

use super::service::is_answered;
use super::timeline::arrivals_start;
use crate::evidence::{CallSummary, RequestKind};
use crate::{Evidence, limits};

const SECOND: u64 = 1_000 * MS;

/// Calls that share a path through the cluster, and so can fail while the others succeed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Group {
    Orders,
    Payments,
    OtherWrites,
    Reads,
    BatchedOrders,
    SingleOrders,
    Rest,
    Node(u16),
}

impl Group {
    fn contains(self, call: &CallSummary) -> bool {
        let is_order = call.asked == RequestKind::NewOrder;
        match self {
            Self::Orders => is_order,
            Self::Payments => call.asked == RequestKind::Payment,
            Self::OtherWrites => call.asked == RequestKind::OtherWrite,
            Self::Reads => call.asked == RequestKind::Read,
            Self::BatchedOrders => is_order && call.in_batch,
            Self::SingleOrders => is_order && !call.in_batch,
            Self::Rest => call.through_rest,
            Self::Node(node) => call.is_write() && call.node == node,
        }
    }
}

impl fmt::Display for Group {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Orders => "orders",
            Self::Payments => "payments",
            Self::OtherWrites => "other writes",
            Self::Reads => "reads",
            Self::BatchedOrders => "orders in batches",
            Self::SingleOrders => "single orders",
            Self::Rest => "REST calls",
            Self::Node(node) => return write!(out, "writes at node {node}"),
        })
    }
}

/// One group's requests in one second.
#[derive(Clone, Default)]
pub(super) struct Second {
    pub(super) time: Range<u64>,
    pub(super) arrived: u64,
    /// The requests that got a definite response, which may be a refusal.
    pub(super) served: u64,
    /// The requests that the cluster could have served.
    pub(super) due: u64,
}

impl Second {
    pub(super) const fn is_below(&self, percent: u64) -> bool {
        100 * self.served < percent * self.due
    }
}

pub(super) struct Shares<'a> {
    evidence: &'a Evidence,
    /// When the last buyer was due to arrive.
    pub(super) last_arrival_ns: u64,
    /// The best rate of orders in the history, including its capacity probe.
    pub(super) capacity_per_s: u64,
}

impl<'a> Shares<'a> {
    pub(super) fn of(evidence: &'a Evidence) -> Self {
        let arrivals = attempts(evidence, Group::Orders).filter(|call| is_first(call));
        let last_arrival_ns = arrivals.map(|call| call.intended_ns).max().unwrap_or(0);
        let unbounded = Self { evidence, last_arrival_ns, capacity_per_s: u64::MAX };

        let orders = unbounded.whole_history(Group::Orders);
        let served = |period: &[Second]| period.iter().map(|second| second.served).sum::<u64>();
        let best = orders.windows(limits::CAPACITY_PERIOD_S).map(served).max().unwrap_or(0);
        Self { capacity_per_s: (best / limits::CAPACITY_PERIOD_S as u64).max(1), ..unbounded }
    }

    /// The seconds from the warm-up until the tool stopped waiting for its buyers.
    pub(super) fn seconds(&self, group: Group) -> Vec<Second> {
        let start_ns = arrivals_start(self.evidence);
        let end_ns = self.evidence.phase_start(Phase::Ask).unwrap_or(self.evidence.last_ns);

        let mut seconds = self.whole_history(group);
        seconds.retain(|second| start_ns <= second.time.start && second.time.end <= end_ns);
        seconds
    }

    /// After the last arrival, every request that still waits is due.
    fn whole_history(&self, group: Group) -> Vec<Second> {
        let number = |at_ns: u64| (at_ns.min(self.evidence.last_ns) / SECOND) as usize;
        let starts = (0..=self.evidence.last_ns / SECOND).map(|nth| nth * SECOND);
        let mut seconds: Vec<_> = starts
            .map(|start| Second { time: start..start + SECOND, ..Second::default() })
            .collect();

        let first_without_arrivals = number(self.last_arrival_ns) + 1;
        // The second up to which a failed request has been counted as waiting. A retry has the same
        // session and intended time as the first attempt.
        let mut counted: Map<(u32, u64), usize> = Map::default();

        for call in attempts(self.evidence, group) {
            let request = (call.session, call.intended_ns);
            let arrived = number(call.intended_ns);
            let ended = number(call.ended_ns);
            seconds[arrived].arrived += u64::from(is_first(call));
            seconds[ended].served += u64::from(is_answered(call));

            if ended >= first_without_arrivals {
                let from = counted.insert(request, ended + 1).unwrap_or(arrived);
                let waited = seconds[..=ended].iter_mut().skip(from.max(first_without_arrivals));
                waited.for_each(|second| second.due += 1);
            }
        }

        for second in &mut seconds {
            second.due = second.due.max(second.arrived).min(self.capacity_per_s);
        }
        seconds
    }

    /// The longest time in which only a few orders, or only a few payments, were served.
    pub(super) fn longest_collapse(&self) -> Option<Range<u64>> {
        let longest = |group| {
            let seconds = self.seconds(group);
            span(
                collapses(&seconds, limits::SERVED_PERCENT_MIN)
                    .into_iter()
                    .max_by_key(|seconds| seconds.len())?,
            )
        };
        let times = [Group::Orders, Group::Payments].into_iter().filter_map(longest);
        times.max_by_key(|time| time.end - time.start)
    }
}

/// The stretches in which less than `percent` was served. Each begins and ends with such a second.
/// Better seconds end it only if they make up for it, or if `RECOVERED_S` of them come in a row.
pub(super) fn collapses(seconds: &[Second], percent: u64) -> Vec<&[Second]> {
    let mut found = Vec::new();
    let mut rest = seconds;

    while let Some(first) = rest.iter().position(|second| second.is_below(percent)) {
        let mut last = first;
        let mut total = Second::default();
        for (nth, second) in rest.iter().enumerate().skip(first) {
            total.served += second.served;
            total.due += second.due;
            if second.is_below(percent) {
                last = nth;
            } else if !total.is_below(percent) || nth - last >= limits::RECOVERED_S {
                break;
            }
        }
        found.push(&rest[first..=last]);
        rest = &rest[last + 1..];
    }
    found
}

/// The time from the first of these seconds to the last.
pub(super) fn span(seconds: &[Second]) -> Option<Range<u64>> {
    Some(seconds.first()?.time.start..seconds.last()?.time.end)
}

/// The attempts of a group's requests, without deliberate repeats and mistakes.
fn attempts(evidence: &Evidence, group: Group) -> impl Iterator<Item = &CallSummary> {
    let calls = evidence.moments.iter().filter(move |call| group.contains(call));
    calls.filter(|call| is_first(call) || call.purpose == Purpose::Retry)
}

fn is_first(call: &CallSummary) -> bool {
    call.purpose == Purpose::Traffic
}
