//! Real-time order of all calls, for V10 and V11. A call must not be ordered before one that had
//! completed when it was sent.

use stampede_chaos_util::hash::Map;

use super::{linearizability, sessions};
use crate::evidence::{CallSummary, Known, RequestKind};
use crate::{Evidence, Finding};

/// The highest index so far and the op whose response reported it, or (0, 0) if there is none.
type IndexLowerBound = (u64, u32);

/// Returns the findings for V10 (within each session) and V11 (across the run).
#[must_use]
pub(crate) fn check_real_time_order(evidence: &Evidence) -> [Finding; 2] {
    let mut run_finding = linearizability::finding();
    let mut sessions_finding = sessions::finding();
    let (calls, answers) = sorted_by_time(&evidence.moments);
    let mut answers = answers.into_iter().peekable();
    let mut lower_bound: IndexLowerBound = (0, 0);
    let mut session_bounds: Map<u32, IndexLowerBound> = Map::default();
    for call in calls {
        // A response at the very time of the call counts as concurrent with it, and sets no bound.
        while let Some(answer) = answers.next_if(|answer| answer.known_ns < call.invoked_ns) {
            let reached = (answer.index, answer.op);
            lower_bound = lower_bound.max(reached);
            if answer.is_written() || is_linearizable_read(answer) {
                let session_bound = session_bounds.entry(answer.session).or_default();
                *session_bound = reached.max(*session_bound);
            }
        }
        follows_completed_calls(call, lower_bound, &mut run_finding);
        if is_linearizable_read(call) {
            session_is_monotonic(
                call,
                session_bounds.get(&call.session).copied().unwrap_or_default(),
                &mut sessions_finding,
            );
        }
    }
    [sessions_finding, run_finding]
}

/// The calls whose response names an index, sorted once by send time and once by response time.
fn sorted_by_time(summaries: &[CallSummary]) -> (Vec<&CallSummary>, Vec<&CallSummary>) {
    let names_one = |summary: &&CallSummary| {
        matches!(
            summary.known,
            Known::Executed | Known::Issued | Known::Replayed | Known::RefusedThere | Known::Read
        )
    };
    let mut calls: Vec<&CallSummary> = summaries.iter().filter(names_one).collect();
    let mut answers = calls.clone();
    // Both lists are nearly sorted already, so a stable sort is fast.
    calls.sort_by_key(|summary| (summary.invoked_ns, summary.op));
    answers.sort_by_key(|summary| (summary.known_ns, summary.op));
    (calls, answers)
}

fn is_linearizable_read(summary: &CallSummary) -> bool {
    summary.known == Known::Read
        && matches!(summary.asked, RequestKind::Read | RequestKind::RefundsDue)
}

fn follows_completed_calls(
    call: &CallSummary,
    lower_bound: IndexLowerBound,
    finding: &mut Finding,
) {
    let (index, op) = lower_bound;
    let is_first = matches!(call.known, Known::Executed | Known::Issued | Known::RefusedThere);
    // A replay or a read that is not linearizable may name an old index, so the bound does not
    // apply to them.
    if op == 0 || !(is_first || is_linearizable_read(call)) {
        return;
    }
    finding.checked += 1;
    // A write's index must be strictly higher, because all commands of an entry were proposed
    // before any of them completed.
    let holds = if is_first { call.index > index } else { call.index >= index };
    if !holds {
        finding.violated(&[op.into(), call.op.into()], Some(call.index), || {
            let what = if is_first { "a write was committed" } else { "a read was served" };
            format!(
                "{what} at index {}, but index {index} had been reported before it was sent",
                call.index
            )
        });
    }
}

/// A linearizable read reflects every response that its session had already received.
fn session_is_monotonic(call: &CallSummary, (index, op): IndexLowerBound, finding: &mut Finding) {
    finding.checked += 1;
    if call.index < index {
        finding.violated(&[op.into(), call.op.into()], Some(call.index), || {
            format!(
                "a session read at index {} after it had received a response at index {index}",
                call.index
            )
        });
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{Consistency, Outcome, Read, ReadAnswer, Request, WriteAnswer};

    use super::*;
    use crate::evidence::Op;
    use crate::fixtures::{call, place, written};

    const FIRST_WRITE: u64 = 10;

    fn write(op: u64, times: [u64; 2], index: u64) -> Op {
        call(
            op,
            times,
            place(3),
            written(index, WriteAnswer::Placed { amount_idr: 1, expires_at_ms: 1 }),
        )
    }

    fn read(op: u64, times: [u64; 2], index: u64, consistency: Consistency) -> Op {
        let read = Read { read_index: Some(index), ledger_time_ms: 1, answer: ReadAnswer::Absent };
        call(op, times, Request::GetOrder { order: [1; 16], consistency }, Outcome::Read(read))
    }

    fn replay(op: u64, times: [u64; 2], index: u64) -> Op {
        let mut op = write(op, times, index);
        let Outcome::Written(written) = &mut op.answers[0].outcome else { unreachable!() };
        written.receipt.replayed = true;
        op
    }

    /// Counts checks and violations, for sessions and for the run, of a call that follows a write
    /// at index 10 which completed at time 20.
    fn behind(second: Op) -> ([u64; 2], [u64; 2]) {
        let ops = [write(1, [10, 20], FIRST_WRITE), second];
        let summaries = ops.iter().map(CallSummary::of).collect();
        let [sessions_finding, run_finding] =
            check_real_time_order(&Evidence { moments: summaries, ..Evidence::default() });
        (
            [sessions_finding.checked, sessions_finding.violations],
            [run_finding.checked, run_finding.violations],
        )
    }

    fn in_another_session(mut op: Op) -> Op {
        op.invoke.session = 2;
        op
    }

    #[test]
    fn call_is_ordered_after_completed_calls() {
        let now = Consistency::Linearizable;
        for (second, expected) in [
            (write(2, [21, 30], 11), [1, 0]),
            (write(2, [21, 30], 10), [1, 1]),
            (write(2, [21, 30], 9), [1, 1]),
            // A call that is sent just as the other completes overlaps with it.
            (write(2, [20, 30], 9), [0, 0]),
            (read(2, [21, 30], 10, now), [1, 0]),
            (read(2, [21, 30], 11, now), [1, 0]),
            (read(2, [21, 30], 9, now), [1, 1]),
            (read(2, [21, 30], 9, Consistency::Stale), [0, 0]),
            (replay(2, [21, 30], 9), [0, 0]),
        ] {
            assert_eq!(behind(in_another_session(second.clone())).1, expected, "{second:?}");
        }
    }

    #[test]
    fn session_reads_its_own_writes() {
        let now = Consistency::Linearizable;
        for (second, expected) in [
            (read(2, [21, 30], 10, now), [1, 0]),
            (read(2, [21, 30], 9, now), [1, 1]),
            (read(2, [21, 30], 9, Consistency::Stale), [0, 0]),
            (in_another_session(read(2, [21, 30], 9, now)), [1, 0]),
            (write(2, [21, 30], 9), [0, 0]),
        ] {
            assert_eq!(behind(second.clone()).0, expected, "{second:?}");
        }
    }

    #[test]
    fn lower_bound_is_the_highest_index_not_the_latest() {
        let violations = |ops: &[Op]| {
            let summaries = ops.iter().map(CallSummary::of).collect();
            let [sessions_finding, run_finding] =
                check_real_time_order(&Evidence { moments: summaries, ..Evidence::default() });
            (sessions_finding.violations, run_finding.violations)
        };
        // The third call is sent after the first (index 12) and the second (index 10) completed.
        // The history lists them in another order.
        let first = in_another_session(write(1, [1, 20], 12));
        let second = write(2, [2, 22], 10);
        for (third, expected) in [
            (read(3, [25, 30], 11, Consistency::Linearizable), (0, 1)),
            (read(3, [25, 30], 12, Consistency::Linearizable), (0, 0)),
            (read(3, [25, 30], 9, Consistency::Linearizable), (1, 1)),
        ] {
            assert_eq!(
                violations(&[third.clone(), second.clone(), first.clone()]),
                expected,
                "{third:?}"
            );
        }
        // A session reads at index 12, and later at index 11.
        let far = read(1, [1, 20], 12, Consistency::Linearizable);
        let near = read(3, [25, 30], 11, Consistency::Linearizable);
        assert_eq!(violations(&[far, second, near]), (1, 1));
    }
}
