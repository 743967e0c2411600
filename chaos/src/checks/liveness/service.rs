//! The service that buyers got: the share of answered calls, and the latency of writes.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::{Phase, Purpose};
use stampede_chaos_util::stats::{ms, percent, percentile};

use super::surge::overloaded_ns;
use super::timeline::{self, Acknowledged};
use crate::Evidence;
use crate::evidence::{CallSummary, OutcomeKind};

/// The verdict's availability and latency, for a part of the run.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Service {
    pub answered_percent: f64,
    pub latency_ms: Latency,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Latency {
    pub p50: f64,
    pub p99: f64,
    pub max: f64,
}

/// The service without the deliberate overload, which would otherwise dominate the figures.
pub(super) fn service_outside_surge(
    evidence: &Evidence,
    writes: &[Acknowledged],
) -> Option<Service> {
    let surge = overloaded_ns(evidence)?;
    let traffic = traffic(evidence)?;

    let calls =
        first_attempts(evidence, &traffic).filter(|call| !surge.contains(&call.intended_ns));
    let writes = writes.iter().filter(|write| !surge.contains(&write.intended_ns));
    Some(Service {
        answered_percent: answered_percent(calls)?,
        latency_ms: latency(evidence, writes)?,
    })
}

pub(crate) fn first_attempts<'a>(
    evidence: &'a Evidence,
    during: &Range<u64>,
) -> impl Iterator<Item = &'a CallSummary> + Clone {
    let calls = evidence.moments.iter();
    calls.filter(move |call| during.contains(&call.invoked_ns) && call.purpose != Purpose::Retry)
}

pub(crate) fn answered_percent<'a>(
    calls: impl Iterator<Item = &'a CallSummary> + Clone,
) -> Option<f64> {
    let answered = calls.clone().filter(|call| is_answered(call)).count();
    percent(answered as u64, calls.count() as u64)
}

pub(crate) fn latency<'a>(
    evidence: &Evidence,
    writes: impl Iterator<Item = &'a Acknowledged>,
) -> Option<Latency> {
    let from_ns = timeline::arrivals_start(evidence);
    let mut latencies: Vec<u64> =
        writes.filter(|write| write.invoked_ns >= from_ns).map(Acknowledged::latency_ns).collect();
    latencies.sort_unstable();
    let at = |percent| percentile(&latencies, percent).map(ms);
    Some(Latency { p50: at(50)?, p99: at(99)?, max: at(100)? })
}

/// The warm-up and fault phases, without the traffic after the heal.
pub(crate) fn traffic(evidence: &Evidence) -> Option<Range<u64>> {
    let start =
        evidence.phase_start(Phase::WarmUp).or_else(|| evidence.phase_start(Phase::Faults))?;
    Some(start..evidence.phase_start(Phase::Heal)?)
}

/// Whether the call got a definite response before its deadline.
#[must_use]
pub(crate) const fn is_answered(call: &CallSummary) -> bool {
    !matches!(call.ended, OutcomeKind::NotDone | OutcomeKind::Unknown)
}
