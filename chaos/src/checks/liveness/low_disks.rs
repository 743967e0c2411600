//! Part of V14: while every disk is low, new orders are rejected with `DISK_LOW` and payments are
//! accepted.
//!
//! The other bounds of V14 do not apply during that time, so they would not notice a cluster that
//! answers neither orders nor payments.

use std::collections::BTreeSet;
use std::ops::Range;

use stampede_chaos_history::Purpose;
use stampede_chaos_scenario::FaultKind;

use super::harness_lag::lag_excuse;
use super::timeline::{Window, due_ns};
use crate::evidence::{CallSummary, Known, RequestKind};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Rule, Violation};

pub(crate) fn check_responses(evidence: &Evidence, windows: &[Window], finding: &mut Finding) {
    for window in windows.iter().filter(|window| *window.kind == *FaultKind::LOW_DISK_ALL.name()) {
        let all_low = evidence.fault(window.fault).and_then(|fault| fault.at_full_effect());
        let Some(during) = all_low else { continue };
        // A new leader accepts orders until it has learnt the state of the other disks.
        let sampled = evidence.statuses.iter().filter(|sample| during.contains(&sample.at_ns));
        let terms: BTreeSet<u64> = sampled.map(|sample| sample.term).collect();
        if terms.len() > 1 || windows.iter().any(|other| other.overlaps(window)) {
            let why = format!("fault {}: an election or another fault interfered", window.fault);
            finding.cannot_judge(Rule::LOW_DISKS, why);
            continue;
        }
        for asked in [RequestKind::NewOrder, RequestKind::Payment] {
            check_calls(evidence, window.fault, &during, asked, finding);
        }
    }
}

/// Checks the calls of the kind `asked` while every disk is low. Within `bounds.first_success` of
/// each call, some call of that kind must get the correct response. A call is skipped if that bound
/// ends after `during`.
///
/// Deliberate duplicates are ignored. So are batched orders, because a node may admit them together
/// with a payment.
fn check_calls(
    evidence: &Evidence,
    fault: u32,
    during: &Range<u64>,
    asked: RequestKind,
    finding: &mut Finding,
) {
    let bound_ms = evidence.facts.bounds.first_success_ms;
    let is_order = asked == RequestKind::NewOrder;
    let counts = |call: &&CallSummary| {
        call.asked == asked
            && matches!(call.purpose, Purpose::Traffic | Purpose::Retry)
            && !(is_order && call.in_batch)
    };
    let sent =
        || evidence.moments.iter().filter(|call| during.contains(&call.invoked_ns)).filter(counts);
    let is_right = |call: &&CallSummary| {
        if is_order { call.known == Known::DiskLow } else { call.is_written() }
    };
    let right_ns: BTreeSet<u64> = sent().filter(is_right).map(|call| call.known_ns).collect();
    let what =
        if is_order { "new order was rejected with DISK_LOW" } else { "payment was accepted" };
    let mut has_shown = right_ns.range(during.clone()).next().is_some();
    let mut was_slow = false;
    for call in sent() {
        let within = call.invoked_ns..due_ns(call.invoked_ns, bound_ms);
        if within.end > during.end {
            continue;
        }
        has_shown = true;
        finding.checked += 1;
        let violation =
            |rule, what: &str| Violation::in_fault(rule, fault, what).citing(&[call.op.into()]);
        if is_order && call.known == Known::Executed {
            let why = "a new order was accepted while every disk was low";
            finding.record(violation(Rule::LOW_DISKS, why));
        } else if right_ns.range(within.start..=within.end).next().is_none() {
            // Report only the first slow response, but keep checking: a later order may have been
            // wrongly accepted.
            if std::mem::replace(&mut was_slow, true) {
                continue;
            }
            finding.measurements.time(Objective::FirstSuccess, bound_ms, None);
            // A late correct response misses an objective. No correct response at all violates
            // safety.
            let rule = if right_ns.is_empty() { Rule::LOW_DISKS } else { Rule::LOW_DISKS_TIME };
            let why = format!("no {what} for {bound_ms} ms");
            finding.record_unless(lag_excuse(evidence, within), violation(rule, &why));
        }
    }
    if !has_shown {
        let why = format!("fault {fault}: no {what}, but none was sent early enough to require it");
        finding.cannot_judge(Rule::LOW_DISKS, why);
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{
        FaultEvent, FaultStage, PaymentOutcome, StatusSample, WriteAnswer,
    };
    use stampede_chaos_util::stats::MS;

    use super::*;
    use crate::fixtures::{self, found_by, not_done, status};
    use crate::liveness::recovery::bounded_recovery;
    use crate::liveness::timeline::windows;

    fn order(times_ms: [u64; 2], reason: &str) -> CallSummary {
        let times_ns = times_ms.map(|ms| ms * MS);
        CallSummary::of(&fixtures::call(1, times_ns, fixtures::place(3), not_done(reason)))
    }

    fn refused() -> CallSummary {
        order([1_000, 1_001], "DISK_LOW")
    }

    fn payment(times_ms: [u64; 2]) -> CallSummary {
        let taken = fixtures::written(5, WriteAnswer::Noticed { outcome: PaymentOutcome::Applied });
        CallSummary::of(&fixtures::call(2, times_ms.map(|ms| ms * MS), fixtures::pay("one"), taken))
    }

    fn fault(fault: u32, kind: &str) -> Vec<FaultEvent> {
        use FaultStage::{Effective, Healed, Injected};
        let event = |(stage, at_ms): (_, u64)| fixtures::stage(fault, kind, 1, stage, at_ms * MS);
        [(Injected, 0), (Effective, 900), (Effective, 1_000), (Healed, 4_000), (Healed, 4_100)]
            .map(event)
            .to_vec()
    }

    /// Every disk is low from 1 s to 4 s. The bound is 2 s.
    fn low(summaries: &[CallSummary]) -> Evidence {
        let mut evidence = Evidence { moments: summaries.to_vec(), ..Evidence::default() };
        evidence.faults = fault(1, "low-disk-all");
        evidence.facts.bounds.first_success_ms = 2_000;
        evidence
    }

    /// Counts checks, violations and inconclusive reasons.
    fn check(evidence: &Evidence) -> (u64, u64, usize) {
        found_by(|finding| check_responses(evidence, &windows(evidence), finding)).counts()
    }

    #[test]
    fn new_orders_get_disk_low_in_time() {
        let with = |order| check(&low(&[order, payment([1_000, 1_010])]));
        assert_eq!(with(order([1_000, 3_000], "DISK_LOW")), (2, 0, 0));
        assert_eq!(with(order([1_000, 3_001], "DISK_LOW")), (2, 1, 0));
        assert_eq!(
            ["OVERLOADED", "NO_LEADER"].map(|reason| with(order([1_000, 1_001], reason))),
            [(2, 1, 0); 2]
        );
    }

    #[test]
    fn late_refusal_misses_an_objective_and_wrong_refusal_violates_safety() {
        let safety_violations = |orders: &[CallSummary]| {
            let evidence = low(&[orders, &[payment([1_000, 1_010])]].concat());
            let finding = found_by(|it| check_responses(&evidence, &windows(&evidence), it));
            (finding.misses, finding.safety_violations())
        };
        let late = order([1_000, 3_001], "DISK_LOW");
        assert_eq!(safety_violations(&[late]), (1, 0));
        assert_eq!(safety_violations(&[order([1_000, 1_001], "OVERLOADED")]), (0, 1));
        assert_eq!(
            safety_violations(&[late, CallSummary { known: Known::Executed, ..refused() }]),
            (1, 1)
        );
    }

    #[test]
    fn no_single_order_is_accepted() {
        let with = |in_batch| {
            check(&low(&[
                refused(),
                CallSummary { known: Known::Executed, in_batch, ..refused() },
                payment([1_000, 1_010]),
            ]))
        };
        assert_eq!([with(false), with(true)], [(3, 1, 0), (2, 0, 0)]);
    }

    #[test]
    fn payment_is_accepted_while_disks_are_low() {
        let with = |payment| check(&low(&[refused(), payment]));
        assert_eq!(
            [with(payment([2_000, 4_000])), with(payment([2_000, 4_001]))],
            [(2, 0, 0), (2, 1, 0)]
        );
        assert_eq!(with(CallSummary { in_batch: true, ..payment([2_000, 2_010]) }), (2, 0, 0));
        assert_eq!(
            [with(payment([2_001, 2_010])), with(payment([2_001, 4_001]))],
            [(1, 0, 0), (1, 0, 1)],
            "sent too late to fail"
        );
        assert_eq!(with(payment([999, 1_010])), (1, 0, 1), "not every node had noticed");
    }

    #[test]
    fn earlier_or_duplicate_payment_does_not_excuse_a_rejected_one() {
        let rejected = CallSummary { known: Known::NotInTime, ..payment([1_500, 1_900]) };
        let beside = |other| check(&low(&[refused(), rejected, other])).1;
        let later = |purpose| beside(CallSummary { purpose, ..payment([2_500, 2_510]) });
        assert_eq!(
            [beside(payment([1_000, 1_010])), later(Purpose::Duplicate), later(Purpose::Retry)],
            [1, 1, 0]
        );
    }

    #[test]
    fn election_or_second_fault_is_inconclusive() {
        let sampled = |at_ms: u64| {
            let in_term = |term, at_ms: u64| StatusSample { term, ..status(0, at_ms * MS) };
            let statuses = vec![in_term(1, 1_000), in_term(2, at_ms)];
            check(&Evidence { statuses, ..low(&[refused(), payment([1_000, 1_010])]) })
        };
        assert_eq!([3_999, 4_000].map(sampled), [(0, 0, 1), (2, 0, 0)]);
        let faults = [fault(1, "low-disk-all"), fault(2, "isolate-leader")].concat();
        assert_eq!(check(&Evidence { faults, ..low(&[]) }), (0, 0, 1));
    }

    #[test]
    fn one_low_disk_requires_no_rejections() {
        assert_eq!(check(&Evidence { faults: fault(1, "low-disk-leader"), ..low(&[]) }), (0, 0, 0));
    }

    #[test]
    fn violation_names_the_unanswered_call() {
        let shown = bounded_recovery(&low(&[refused(), payment([2_000, 4_001])]), &[]).shown;
        assert_eq!(
            (shown[0].text.as_str(), &shown[0].ops[..]),
            ("fault 1: no payment was accepted for 2000 ms", &[2][..])
        );
    }
}
