//! Tests of the check for lasting degradation (V15).

use stampede_chaos_history::{Bounds, RestoreFacts, RunFacts};

use super::*;
use crate::evidence::{Loss, Op};
use crate::fixtures::{call, found_by, not_done, pay, place, placed_at, refused, unknown};
use stampede_chaos_history::FaultStage;

const QUICK_NS: u64 = 50 * MS;

/// An order in its own session, sent at `came_ms` and completed `took_ms` later.
fn order_at(session: u32, came_ms: u64, took_ms: u64) -> Op {
    let times = [came_ms * MS, (came_ms + took_ms) * MS];
    let mut op = call(u64::from(session), times, place(3), placed_at(5));
    op.invoke.session = session;
    op
}

fn summaries(ops: &[Op]) -> Vec<CallSummary> {
    ops.iter().map(CallSummary::of).collect()
}

/// For the orders from 100 to 200 ms: the total, the number served in time, and the late ops.
fn served(ops: &[Op]) -> (usize, usize, Vec<u64>) {
    let evidence = Evidence { moments: summaries(ops), ..Evidence::default() };
    let served =
        Served::from_evidence(&evidence, RequestKind::NewOrder, 100 * MS..200 * MS, QUICK_NS);
    (served.asked, served.in_time, served.late)
}

#[test]
fn request_is_served_in_time_if_any_attempt_is() {
    assert_eq!(served(&[order_at(1, 100, 50), order_at(2, 199, 51)]), (2, 1, vec![2]));
    assert_eq!(served(&[order_at(1, 99, 1), order_at(2, 200, 1)]), (0, 0, vec![]));
    // "Sold out" counts as served. Unknown and not done do not.
    let with = |outcome| call(1, [100 * MS, 101 * MS], place(3), outcome);
    assert_eq!(served(&[with(refused("STOCK_EXHAUSTED"))]), (1, 1, vec![]));
    assert_eq!(served(&[with(unknown())]), (1, 0, vec![1]));
    assert_eq!(served(&[with(not_done("NO_LEADER"))]), (1, 0, vec![1]));
    // A retry has the same intended time as the first attempt.
    let again = |op: u64, ended_ms: u64| {
        let mut op = call(op, [120 * MS, ended_ms * MS], place(3), placed_at(5));
        op.invoke.intended_ns = 100 * MS;
        op.invoke.purpose = Purpose::Retry;
        op
    };
    assert_eq!(served(&[with(unknown()), again(2, 150)]), (1, 1, vec![]));
    assert_eq!(served(&[with(unknown()), again(2, 151)]), (1, 0, vec![1]));
    assert_eq!(
        served(&[again(2, 150), again(3, 160)]),
        (1, 1, vec![]),
        "the first was quick enough"
    );
    let mut on_purpose = order_at(1, 150, 1);
    on_purpose.invoke.purpose = Purpose::Duplicate;
    let payment = call(2, [150 * MS, 151 * MS], pay("one"), placed_at(5));
    assert_eq!(served(&[on_purpose, payment]), (0, 0, vec![]));
}

/// Compares two pairs of (total, served in time).
fn compared(before: (usize, usize), after: (usize, usize)) -> Finding {
    let served = |(asked, in_time)| Served { asked, in_time, late: vec![7] };
    let evidence = Evidence { moments: summaries(&[order_at(1, 150, 1)]), ..Evidence::default() };
    let after = (served(after), 100 * MS..200 * MS);
    found_by(|finding| compare(&evidence, &served(before), after, "orders", finding))
}

#[test]
fn share_served_in_time_must_recover() {
    let short = |before, after| compared(before, after).counts();
    assert_eq!(short((100, 80), (200, 152)), (200, 0, 0));
    assert_eq!(short((100, 80), (200, 151)), (200, 1, 0));
    assert_eq!(short((100, 80), (200, 200)), (200, 0, 0));
    // Too few calls are inconclusive.
    assert_eq!(
        [short((50, 50), (50, 0)), short((49, 49), (50, 0)), short((50, 50), (49, 0))],
        [(50, 1, 0), (0, 0, 1), (0, 0, 1)]
    );
    let text = compared((100, 80), (200, 151)).texts().remove(0);
    assert!(text.starts_with("75.5 % of the orders") && text.contains("80.0 % before"), "{text}");
}

/// Buyers arrive every millisecond until 5,000 ms. A fault lasts from 1,000 to 1,100 ms, and from
/// its start orders take `took_ms`.
fn a_run(healed_at: &[u16], took_ms: u64) -> Evidence {
    let orders = (0..5_000).map(|at| {
        order_at(u32::try_from(at).expect("few"), at, if at < 1_000 { 5 } else { took_ms })
    });
    let payments = (0..5_000).map(|at| {
        let mut op = call(at, [at * MS, (at + 5) * MS], pay("one"), placed_at(5));
        op.invoke.session = u32::try_from(10_000 + at).expect("few");
        op
    });
    let ops: Vec<Op> = orders.chain(payments).collect();
    let event =
        |stage, node, at_ms| crate::fixtures::stage(1, "kill-leader", node, stage, at_ms * MS);
    let mut faults = vec![event(FaultStage::Planned, 1, 0), event(FaultStage::Injected, 1, 1_000)];
    faults.extend(healed_at.iter().map(|node| event(FaultStage::Healed, *node, 1_100)));
    let bounds = Bounds {
        whole_again_ms: Some(1_000),
        p99_factor: 2.0,
        p99_floor_ms: 50,
        ..Bounds::default()
    };
    let facts = RunFacts { nodes: vec![1, 2, 3], bounds, ..RunFacts::default() };
    Evidence { moments: summaries(&ops), faults, facts, ..Evidence::default() }
}

fn counts(evidence: &Evidence) -> (u64, u64, usize) {
    let writes = crate::liveness::timeline::acknowledged_writes(evidence);
    no_lasting_degradation(evidence, &writes).counts()
}

#[test]
fn service_recovers_after_the_last_fault_is_healed() {
    // The period runs from 2,100 ms to 4,949 ms, after which the tool may not have waited for
    // responses.
    let looked_at = 2 * (4_949 - 2_100);
    assert_eq!(counts(&a_run(&[1], 50)), (looked_at, 0, 0));
    assert_eq!(counts(&a_run(&[1], 51)), (looked_at, 1, 0));
    for healed_at in [&[][..], &[2]] {
        assert_eq!(counts(&a_run(healed_at, 50)), (0, 0, 1), "it was never healed at node 1");
    }
}

#[test]
fn recovery_counts_from_the_end_of_the_operators_hold() {
    let restore = RestoreFacts { resumed_ns: Some(2_000 * MS), ..RestoreFacts::default() };
    let evidence = Evidence { loss: Some(Loss::new(restore)), ..a_run(&[1], 51) };
    assert_eq!(counts(&evidence), (2 * (4_949 - 3_000), 1, 0));
}
