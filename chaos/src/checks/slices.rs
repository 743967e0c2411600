//! Statistics of the calls in equal slices of time, which the report plots.

use stampede_chaos_history::Purpose;
use stampede_chaos_util::stats::{MS, ms, percentile};

use crate::Evidence;
use crate::evidence::{CallSummary, OutcomeKind};
use crate::liveness::timeline::Acknowledged;
use crate::verdict::is_answered;

/// Statistics of the calls that ended within one slice.
#[derive(Debug, Default, Clone)]
pub struct Slice {
    pub acknowledged: u64,
    /// The number of first attempts, whatever their outcome.
    pub ended: u64,
    /// First attempts that got a definite response.
    pub answered: u64,
    pub refused: u64,
    pub not_done: u64,
    pub unknown: u64,
    /// Latency of acknowledged writes.
    pub p50_ms: Option<f64>,
    pub p99_ms: Option<f64>,
}

pub struct Slices {
    pub width_ms: u64,
    pub slices: Vec<Slice>,
}

impl Slices {
    #[must_use]
    pub fn from_evidence(
        evidence: &Evidence,
        writes: &[Acknowledged],
        width_ms: u64,
        length_ms: u64,
    ) -> Self {
        let count = usize::try_from(length_ms.div_ceil(width_ms)).unwrap_or(usize::MAX);
        let mut slices = vec![Slice::default(); count];
        let width_ns = width_ms * MS;
        for call in &evidence.moments {
            let at = usize::try_from(call.ended_ns / width_ns).unwrap_or(usize::MAX);
            if let Some(slice) = slices.get_mut(at) {
                slice.count(call);
            }
        }
        let mut rest = writes;
        for (end_ns, slice) in (1..).map(|nth: u64| nth * width_ns).zip(&mut slices) {
            let (within, after) =
                rest.split_at(rest.partition_point(|write| write.returned_ns < end_ns));
            slice.measure(within);
            rest = after;
        }
        Self { width_ms, slices }
    }
}

impl Slice {
    fn count(&mut self, call: &CallSummary) {
        if call.purpose != Purpose::Retry {
            self.ended += 1;
            self.answered += u64::from(is_answered(call));
        }
        match call.ended {
            OutcomeKind::Refused | OutcomeKind::RefusedThere => self.refused += 1,
            OutcomeKind::NotDone => self.not_done += 1,
            OutcomeKind::Unknown => self.unknown += 1,
            OutcomeKind::Written | OutcomeKind::Read => {}
        }
    }

    fn measure(&mut self, writes: &[Acknowledged]) {
        self.acknowledged = writes.len() as u64;
        let mut latencies: Vec<u64> = writes.iter().map(Acknowledged::latency_ns).collect();
        latencies.sort_unstable();
        self.p50_ms = percentile(&latencies, 50).map(ms);
        self.p99_ms = percentile(&latencies, 99).map(ms);
    }
}
