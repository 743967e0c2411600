//! Statistics of the calls in equal slices of time, which the report plots.

use stampede_chaos_history::Purpose;
use stampede_chaos_util::stats::{MS, ms, percentile};

use crate::Evidence;
use crate::evidence::{CallSummary, Known, OutcomeKind, RequestKind};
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
    /// New orders that were due in the slice, whenever they ended. Retries do not count.
    pub orders_offered: u64,
    /// Payments that issued their order.
    pub orders_sold: u64,
    /// Attempts of new orders that a node shed.
    pub orders_shed: u64,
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
        let index = |at_ns: u64| usize::try_from(at_ns / width_ns).unwrap_or(usize::MAX);
        for call in &evidence.moments {
            if let Some(slice) = slices.get_mut(index(call.ended_ns)) {
                slice.count(call);
            }

            let is_arrival =
                call.asked == RequestKind::NewOrder && call.purpose == Purpose::Traffic;
            if is_arrival && let Some(slice) = slices.get_mut(index(call.intended_ns)) {
                slice.orders_offered += 1;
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
        self.orders_sold += u64::from(call.known == Known::Issued);
        self.orders_shed +=
            u64::from(call.asked == RequestKind::NewOrder && call.known == Known::Shed);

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
