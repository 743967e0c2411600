//! Part of V14: write stalls that no fault explains.
//!
//! A node that rejoins must not disrupt the service. A node that hangs before it exits, on a full
//! disk or at a crash point, must not keep the others from serving.

use std::collections::BTreeSet;
use std::iter::once;
use std::ops::Range;

use stampede_chaos_history::Purpose;
use stampede_chaos_scenario::FaultKind;
use stampede_chaos_util::stats::MS;

use super::timeline::{Acknowledged, Window, arrivals_end, without_majority};
use crate::Evidence;
use crate::evidence::{CallSummary, FaultSpan};

/// Finds the stalls: periods longer than `bounds.first_success` in which a client waited and no
/// write succeeded. Returns each stall with the number of the last fault before it.
///
/// Every fault restarts the timer, whether or not the fault takes effect. The periods in
/// `recovering` are skipped, because they are already checked. Each of them follows a fault, and
/// lasts from a healthy majority to the first write.
pub(crate) fn find_stalls(
    evidence: &Evidence,
    writes: &[Acknowledged],
    windows: &[Window],
    recovering: Vec<Range<u64>>,
) -> Vec<(u32, Range<u64>)> {
    let excused = [recovering, without_majority(evidence), low_disk_periods(evidence)].concat();
    let spans = evidence.spans();
    let fired = spans
        .iter()
        .map(|span| span.injected_ns)
        .chain(windows.iter().map(|window| window.fired_ns));
    let edges: BTreeSet<u64> =
        fired.chain(excused.iter().flat_map(|time| [time.start, time.end])).collect();
    // An armed fault may trigger after the last arrival, because payments still come then. So
    // search until the last arrival or the last trigger, whichever is later.
    let end_ns =
        windows.iter().map(|window| window.fired_ns).fold(arrivals_end(evidence), u64::max);
    let stretches = between(edges.range(..end_ns).copied().chain([end_ns]));
    let is_long = |time: &Range<u64>| {
        time.end.saturating_sub(time.start)
            > evidence.facts.bounds.first_success_ms.saturating_mul(MS)
    };
    let first_stall = |stretch: Range<u64>| {
        let fault = spans.iter().rfind(|span| span.injected_ns <= stretch.start)?.fault;
        let mut waits = pauses(writes, stretch)
            .filter(is_long)
            .filter_map(|pause| noticed_part(evidence, &pause));
        Some((fault, waits.find(is_long)?))
    };
    stretches
        .filter(|stretch| !excused.iter().any(|time| time.contains(&stretch.start)))
        .filter_map(first_stall)
        .collect()
}

/// The periods in which every disk is low, so that new orders are rightly rejected.
pub(crate) fn low_disk_periods(evidence: &Evidence) -> Vec<Range<u64>> {
    let spans = evidence.spans_of(|kind| kind == FaultKind::LOW_DISK_ALL);
    spans.iter().map(FaultSpan::until_all_healed).collect()
}

/// The gaps between acknowledgements. The ends of `during` count as acknowledgements.
fn pauses(writes: &[Acknowledged], during: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let [from, to] = [during.start, during.end]
        .map(|at_ns| writes.partition_point(|write| write.returned_ns < at_ns));
    between(
        once(during.start)
            .chain(writes[from..to].iter().map(|write| write.returned_ns))
            .chain([during.end]),
    )
}

fn between(times: impl Iterator<Item = u64> + Clone) -> impl Iterator<Item = Range<u64>> {
    times.clone().zip(times.skip(1)).map(|(from, until)| from..until)
}

/// The part of `pause` that clients noticed. This part starts when the first write was due. After
/// the last arrival, it continues only as long as some client is still waiting.
fn noticed_part(evidence: &Evidence, pause: &Range<u64>) -> Option<Range<u64>> {
    let writes =
        evidence.moments.iter().filter(|call| call.is_write() && call.purpose != Purpose::Forged);
    let writes = writes.filter(|call| call.ended_ns > pause.start);
    let wanted_ns = writes.clone().map(|call| call.intended_ns).min()?.max(pause.start);
    let go_on = |until_ns: u64, call: &CallSummary| {
        if call.intended_ns <= until_ns { until_ns.max(call.ended_ns) } else { until_ns }
    };
    let waited_until_ns = writes.fold(arrivals_end(evidence).max(wanted_ns), go_on);
    Some(wanted_ns..waited_until_ns.min(pause.end))
}
