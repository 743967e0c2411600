//! Boundary tests for each bound of V14.

use stampede_chaos_history::{FaultEvent, FaultStage, MachineSync};

use super::*;
use crate::evidence::{OutcomeKind, RequestKind};
use crate::fixtures::{self, exited, found_by, place, placed_at, ready, stage, three_nodes};
use crate::liveness::fault_times::fault_times;
use crate::liveness::timeline::acknowledged_writes;

fn written(sent_ms: u64, answered_ms: u64) -> Acknowledged {
    let invoked_ns = sent_ms * MS;
    Acknowledged { intended_ns: invoked_ns, invoked_ns, returned_ns: answered_ms * MS }
}

#[test]
fn fast_responses_to_earlier_calls_are_no_recovery() {
    let fired_ns = 1_000 * MS;
    let evidence = killed(0, |_| u64::MAX);
    let before = vec![written(998, 1_001); WINDOW_WRITES_MIN];
    let slow = vec![written(1_100, 2_900); WINDOW_WRITES_MIN];
    let quick = vec![written(1_500, 1_510); WINDOW_WRITES_MIN];
    let back = |writes: &[&[Acknowledged]]| {
        latency_recovery(&evidence, &writes.concat(), &windows(&evidence)[0], fired_ns, 250 * MS)
            .map(|recovery| recovery.took_ns.is_some())
    };
    assert_eq!(back(&[&before, &slow]), Some(false));
    assert_eq!(back(&[&before, &quick, &slow]), Some(true));
    assert_eq!(back(&[&before]), None, "nothing that was sent after the fault was answered");
}

/// A buyer's call, with times in milliseconds. An end of `u64::MAX` means no response.
fn call(op: u64, sent_ms: u64, ended_ms: u64) -> CallSummary {
    let times_ns = [sent_ms * MS, ended_ms.saturating_mul(MS)];
    let mut op = fixtures::call(op, times_ns, place(3), placed_at(5));
    if ended_ms == u64::MAX {
        op.answers.clear();
    }
    CallSummary::of(&op)
}

/// The leader is killed after one second. Buyers arrive every 10 ms until `end_ms`, and `answered`
/// gives the response time of each call after the kill.
fn killed(end_ms: u64, answered: impl Fn(u64) -> u64) -> Evidence {
    let before = (0..100).map(|nth| call(nth, nth * 10, nth * 10 + 5));
    let after = (100..end_ms / 10).map(|nth| call(nth, nth * 10, answered(nth * 10)));
    let kill = |step, at_ms: u64| stage(1, "kill-leader", 1, step, at_ms * MS);

    let mut evidence = three_nodes();
    evidence.moments = before.chain(after).collect();
    evidence.faults = vec![
        kill(FaultStage::Planned, 0),
        kill(FaultStage::Injected, 1_000),
        kill(FaultStage::Effective, 1_000),
    ];
    evidence.facts.bounds = Bounds {
        first_success_ms: 500,
        p99_recovery_ms: 2_000,
        p99_factor: 2.0,
        p99_floor_ms: 50,
        ..Bounds::default()
    };
    evidence
}

fn finding(evidence: &Evidence) -> Finding {
    bounded_recovery(evidence, &acknowledged_writes(evidence))
}

fn check(evidence: &Evidence) -> (u64, u64, usize) {
    finding(evidence).counts()
}

fn violation_texts(evidence: &Evidence) -> Vec<String> {
    finding(evidence).texts()
}

/// Alters the calls that were sent in a period.
fn altered(mut evidence: Evidence, sent_ms: Range<u64>, alter: fn(&mut CallSummary)) -> Evidence {
    let calls = evidence.moments.iter_mut();
    calls.filter(|call| sent_ms.contains(&(call.invoked_ns / MS))).for_each(alter);
    evidence
}

fn make_read(call: &mut CallSummary) {
    call.asked = RequestKind::Read;
}

const LONG_MS: u64 = 8_000;

#[test]
fn each_bound_records_its_worst_value() {
    let worst = |evidence: Evidence| -> Vec<String> {
        let measurements = finding(&evidence).measurements;
        measurements.iter().map(|(key, value)| format!("{key} {}", value.worst_text())).collect()
    };
    assert_eq!(
        worst(killed(LONG_MS, |sent_ms| (sent_ms + 5).max(1_300))),
        ["first_success 300 ms", "p99_back 1.00 s"]
    );
    assert_eq!(
        worst(killed(LONG_MS, |sent_ms| sent_ms + 600)),
        ["first_success 600 ms, beyond the bound", "p99_back more than 2.00 s"]
    );
    assert_eq!(worst(hangs_on_a_full_disk(501))[0], "first_success 501 ms, beyond the bound");
}

#[test]
fn leader_that_does_not_hand_over_in_time_is_reported() {
    let handed_over = |kind: &str, after_ms: u64| {
        let mut evidence = killed(LONG_MS, |sent_ms| sent_ms + 5);
        evidence.faults.iter_mut().for_each(|event| event.kind = kind.into());
        evidence.faults[2].at_ns += after_ms * MS;
        violation_texts(&evidence).concat()
    };

    assert_eq!(handed_over("drain-leader", 2_999), "");
    assert_eq!(
        handed_over("drain-leader", 3_000),
        "fault 1: node 1 was drained, but did not transfer leadership within 3 s"
    );
    assert_eq!(handed_over("low-disk-leader", 7_999), "");
    assert!(handed_over("low-disk-leader", 8_000).contains("low on disk space, but did not"));
    assert!(handed_over("drain-leader", 15_000).ends_with("within 15 s"));
}

/// A node's disk fills at 1 s and the node exits at 4 s. From 2 s on, nothing completes for
/// `pause_ms`.
fn hangs_on_a_full_disk(pause_ms: u64) -> Evidence {
    let mut evidence = killed(LONG_MS, move |sent_ms| {
        if sent_ms < 2_000 { sent_ms + 5 } else { (sent_ms + 5).max(2_000 + pause_ms) }
    });
    evidence.faults.iter_mut().for_each(|event| event.kind = "fill-disk-leader".into());
    evidence.faults[2].at_ns = 4_000 * MS;
    evidence
}

#[test]
fn writes_continue_between_full_disk_and_exit() {
    assert_eq!(
        [500, 501].map(|pause_ms| check(&hangs_on_a_full_disk(pause_ms))),
        [(2, 0, 0), (2, 1, 0)]
    );
    let mut beside = hangs_on_a_full_disk(501);
    beside.faults.extend(fixtures::fault(2, "pause-follower", 2, 2_000 * MS..2_500 * MS));
    assert_eq!(check(&beside).1, 0, "the stall is due to another fault");
}

#[test]
fn hang_on_a_full_disk_is_checked_past_the_last_arrival() {
    let violations = |pause_ms| {
        let mut evidence = hangs_on_a_full_disk(pause_ms);
        let behind = evidence.moments.iter_mut().filter(|call| call.invoked_ns > 1_900 * MS);
        behind.for_each(|call| call.asked = RequestKind::Payment);
        check(&evidence).1
    };
    assert_eq!([500, 501].map(violations), [0, 1]);
}

#[test]
fn stall_after_the_last_arrival_lasts_while_a_client_waits() {
    let refused = |times_ms: &[(u64, u64)]| {
        let mut evidence = hangs_on_a_full_disk(0);
        evidence.moments.retain(|call| call.invoked_ns <= 1_900 * MS);
        let payment = |(sent_ms, ended_ms): &(u64, u64)| CallSummary {
            asked: RequestKind::Payment,
            ended: OutcomeKind::NotDone,
            ..call(999, *sent_ms, *ended_ms)
        };
        evidence.moments.extend(times_ms.iter().map(payment));
        check(&evidence).1
    };
    assert_eq!(
        [2_300, 2_301].map(|again_ms| refused(&[(2_000, 2_300), (again_ms, 2_600)])),
        [1, 0]
    );
}

/// Service is back at once and lasts two seconds. From 3 s on, nothing completes for `pause_ms`.
fn relapses(pause_ms: u64) -> Evidence {
    killed(
        LONG_MS,
        move |sent_ms| {
            if sent_ms < 3_000 { sent_ms + 5 } else { (sent_ms + 5).max(3_000 + pause_ms) }
        },
    )
}

fn with_event(
    mut evidence: Evidence,
    (fault, step, kind): (u32, FaultStage, &str),
    at_ms: u64,
) -> Evidence {
    evidence.faults.push(stage(fault, kind, 1, step, at_ms * MS));
    evidence
}

#[test]
fn service_does_not_stall_after_recovery() {
    assert_eq!(
        [500, 501, LONG_MS].map(|pause_ms| check(&relapses(pause_ms))),
        [(2, 0, 0), (2, 1, 0), (2, 1, 0)]
    );
}

#[test]
fn stall_counts_from_the_first_waiting_write() {
    let until = |until_ms: u64, alter: fn(&mut CallSummary)| {
        check(&altered(relapses(2_000), 3_000..until_ms, alter))
    };
    assert_eq!([until(4_490, make_read), until(4_500, make_read)], [(2, 1, 0), (2, 0, 0)]);
    assert_eq!(until(4_500, |call| call.purpose = Purpose::Forged), (2, 0, 0));
    assert_eq!(until(4_500, |call| call.asked = RequestKind::Payment), (2, 1, 0));
    assert_eq!(
        until(4_500, |call| call.invoked_ns = 4_500 * MS),
        (2, 0, 1),
        "the tool itself was late"
    );
}

#[test]
fn ineffective_fault_also_restarts_the_bound() {
    let fired_at = |at_ms| {
        violation_texts(&with_event(
            relapses(1_000),
            (2, FaultStage::Injected, "drain-leader"),
            at_ms,
        ))
    };
    let of = |fault| {
        [format!(
            "fault {fault}: no write succeeded for 501 ms although a majority was healthy; the \
             bound is 500 ms"
        )]
    };
    assert!(fired_at(3_500).is_empty());
    assert_eq!([fired_at(3_501), fired_at(3_499)], [of(1), of(2)]);
}

#[test]
fn stall_without_a_majority_is_excused() {
    let back_at = |at_ms: u64| {
        let mut evidence = relapses(2_000);
        evidence.processes.extend([exited(2, 3_000 * MS, None, Some(9)), ready(2, at_ms * MS)]);
        check(&evidence).1
    };
    assert_eq!([4_499, 4_500].map(back_at), [1, 0]);
}

#[test]
fn stall_while_every_disk_is_low_is_excused() {
    let low = |kind| with_event(relapses(2_000), (2, FaultStage::Injected, kind), 2_900);
    let until = |kind, at_ms| check(&with_event(low(kind), (2, FaultStage::Healed, kind), at_ms)).1;
    assert_eq!(
        [
            until("low-disk-all", 4_499),
            until("low-disk-all", 4_500),
            until("low-disk-leader", 4_500)
        ],
        [1, 0, 1]
    );
    assert_eq!(check(&low("low-disk-all")).1, 0, "the run was stopped before the disks had space");
}

#[test]
fn first_write_succeeds_within_its_bound() {
    // Nothing completes before `first_ms`, and then everything at once.
    let first_at =
        |first_ms: u64| check(&killed(LONG_MS, move |sent_ms| first_ms.max(sent_ms + 5)));
    assert_eq!(first_at(1_500), (2, 0, 0));
    assert_eq!(first_at(1_501), (2, 1, 0));
    assert_eq!(
        check(&killed(LONG_MS, |_| u64::MAX)),
        (2, 2, 0),
        "no write succeeds, so both bounds are missed"
    );
}

#[test]
fn few_responses_miss_the_bound_unless_calls_were_few() {
    let trickle =
        || killed(LONG_MS, |sent_ms| if sent_ms % 200 == 0 { sent_ms + 5 } else { u64::MAX });
    assert_eq!(
        violation_texts(&trickle()),
        ["fault 1: p99 latency did not return to 50 ms within 2000 ms"]
    );
    // The check covers the two seconds after the kill, and needs eighty calls in them to be
    // conclusive.
    let others_from = |from_ms: u64, alter: fn(&mut CallSummary)| {
        check(&altered(trickle(), from_ms..3_000, alter))
    };
    let repeats = |call: &mut CallSummary| call.purpose = Purpose::Retry;
    assert_eq!([others_from(1_800, repeats), others_from(1_790, repeats)], [(2, 1, 0), (1, 0, 1)]);
    assert_eq!(others_from(1_790, make_read), (1, 0, 1));
    assert_eq!(
        check(&with_event(trickle(), (2, FaultStage::Injected, "low-disk-all"), 1_790)),
        (1, 0, 1)
    );
    let mut alone = trickle();
    alone.processes.push(exited(2, 1_790 * MS, None, Some(9)));
    assert_eq!(check(&alone), (1, 0, 1), "the majority was gone again");
}

#[test]
fn latency_recovers_within_its_bound() {
    // Calls before `until_ms` take 300 ms. The check's one-second windows start at the kill.
    let slow_until = |until_ms: u64| {
        check(&killed(LONG_MS, move |sent_ms| sent_ms + if sent_ms < until_ms { 300 } else { 5 }))
    };
    assert_eq!(slow_until(1_690), (2, 0, 0));
    assert_eq!(slow_until(2_000), (2, 1, 0));
    assert_eq!(slow_until(LONG_MS), (2, 1, 0));
    let floor = check(&killed(LONG_MS, |sent_ms| sent_ms + 50));
    let above = check(&killed(LONG_MS, |sent_ms| sent_ms + 51));
    assert_eq!((floor, above), ((2, 0, 0), (2, 1, 0)));
    let mut by_factor = killed(LONG_MS, |sent_ms| sent_ms + 51);
    by_factor.facts.bounds.p99_factor = 11.0;
    assert_eq!(check(&by_factor), (2, 0, 0), "eleven times what it was before");
}

/// After the fault, every tenth call waits at node 1 until long after the bound.
fn some_are_kept_waiting(kind: &str) -> Evidence {
    let mut evidence =
        killed(LONG_MS, |sent_ms| sent_ms + if sent_ms % 100 == 0 { 5_000 } else { 5 });
    evidence
        .moments
        .iter_mut()
        .for_each(|call| call.node = if call.invoked_ns % (100 * MS) == 0 { 1 } else { 2 });
    evidence.faults.iter_mut().for_each(|event| event.kind = kind.into());
    evidence
}

#[test]
fn fast_majority_does_not_hide_waiting_calls() {
    let mut evidence = some_are_kept_waiting("isolate-leader");
    assert_eq!(check(&evidence), (2, 1, 0));
    evidence.moments.iter_mut().filter(|call| call.node == 1).for_each(make_read);
    assert_eq!(check(&evidence), (2, 0, 0), "the bound applies to writes only");
}

#[test]
fn earlier_releases_excuse_waits_at_a_paused_node_until_it_resumes() {
    let mut evidence = some_are_kept_waiting("pause-leader");
    assert_eq!(check(&evidence), (2, 1, 0));

    evidence.facts.bounds.p99_must_stay = false;
    assert_eq!(check(&evidence), (2, 0, 0));
    assert_eq!(check(&with_event(evidence, (1, FaultStage::Healed, "pause-leader"), 1_200)).1, 1);
}

/// A follower is paused from 1 s to 5 s. From `from_ms` until then, a third of the buyers wait 2 s.
fn paused_follower(from_ms: u64) -> Evidence {
    let waits = |sent_ms: u64| (from_ms..5_000).contains(&sent_ms) && sent_ms.is_multiple_of(30);
    let mut evidence = killed(12_000, |sent_ms| sent_ms + if waits(sent_ms) { 2_000 } else { 5 });
    evidence.faults.iter_mut().for_each(|event| event.kind = "pause-follower".into());
    evidence.facts.bounds.p99_recovery_ms = 10_000;
    evidence.last_ns = 12_000 * MS;
    with_event(evidence, (1, FaultStage::Healed, "pause-follower"), 5_000)
}

#[test]
fn latency_is_back_only_when_no_buyer_waits_any_more() {
    let back_ms = |evidence: &Evidence| {
        let writes = acknowledged_writes(evidence);
        let objective_ms = latency_recoveries(evidence, &writes)[0].took_ns.unwrap() / MS;
        (objective_ms, fault_times(evidence, &writes)[0].recovered_after_ms.unwrap())
    };

    // The last slow response comes at 6.98 s. A p99 of a hundred writes ignores the slowest one.
    assert_eq!(back_ms(&paused_follower(1_000)), (6_000, 6_000.0));
    assert_eq!(back_ms(&paused_follower(3_000)), (6_000, 6_000.0), "two fast seconds come first");

    let mut earlier_release = paused_follower(1_000);
    earlier_release.facts.bounds.p99_must_stay = false;
    assert_eq!(back_ms(&earlier_release).0, 0);
}

#[test]
fn p99_is_limited_during_each_fault_and_overall() {
    let misses = |mut evidence: Evidence, bound_ms| {
        evidence.facts.bounds.p99_ms = Some(bound_ms);
        violation_texts(&evidence).join("\n")
    };
    let of = |name| format!("{name}: p99 latency was 2000 ms; the bound is 1999 ms");

    assert_eq!(misses(paused_follower(1_000), 2_000), "");
    assert_eq!(misses(paused_follower(1_000), 1_999), of("fault 1") + "\n" + &of("all traffic"));
    assert_eq!(misses(paused_follower(4_750), 1_999), of("fault 1"));

    // Each slow call becomes a quick failure, with a retry that fails 2 s after it was due.
    let mut retried = paused_follower(4_750);
    let is_slow = |call: &&mut CallSummary| call.ended_ns - call.invoked_ns > 5 * MS;
    let mut retries = Vec::new();
    for call in retried.moments.iter_mut().filter(is_slow) {
        call.ended = OutcomeKind::NotDone;
        retries.push(CallSummary { purpose: Purpose::Retry, invoked_ns: call.ended_ns, ..*call });
        call.ended_ns = call.invoked_ns;
    }
    retried.moments.extend(retries);
    retried.moments.sort_by_key(|call| call.invoked_ns);
    assert_eq!(misses(retried, 1_999), of("fault 1"));
}

#[test]
fn waits_belong_to_the_second_in_which_they_start() {
    let two_wait_from = |first_ms: u64| {
        let evidence = killed(LONG_MS, move |sent_ms| {
            sent_ms + if (first_ms..first_ms + 20).contains(&sent_ms) { 900 } else { 5 }
        });
        p99_of_waits(&evidence, 2_000 * MS) == Some(900 * MS)
    };
    assert_eq!([1_980, 2_000, 2_980, 2_990].map(two_wait_from), [false, true, true, false]);
}

#[test]
fn bound_counts_from_a_healthy_majority() {
    // The third node is ready 200 ms after the kill. A response before that does not come from a
    // healthy majority.
    let first_at = |first_ms: u64| {
        let mut evidence =
            killed(
                LONG_MS,
                move |sent_ms| if sent_ms == 1_050 { 1_100 } else { first_ms.max(sent_ms + 5) },
            );
        evidence.processes[2].at_ns = 1_200 * MS;
        check(&evidence).1
    };
    assert_eq!((first_at(1_700), first_at(1_701)), (0, 1));
    let answered_at = |sent_ms: u64| if sent_ms == 1_050 { 1_200 } else { 1_800.max(sent_ms + 5) };
    let mut evidence = killed(LONG_MS, answered_at);
    evidence.processes[2].at_ns = 1_200 * MS;
    assert_eq!(
        violation_texts(&evidence),
        ["fault 1: no write succeeded for 600 ms although a majority was healthy; the bound is \
          500 ms"]
    );
}

#[test]
fn latencies_belong_to_the_second_in_which_they_end() {
    let at = |answered_ms: u64| vec![written(answered_ms - 5, answered_ms); WINDOW_WRITES_MIN];
    let p99 = |writes: &[Acknowledged]| p99_of_window(writes, 0, 1_000 * MS);
    assert_eq!((p99(&at(999)), p99(&at(1_000))), (None, Some(5 * MS)));
    assert_eq!((p99(&at(1_999)), p99(&at(2_000))), (Some(5 * MS), None));
}

#[test]
fn baseline_uses_writes_completed_before_the_fault() {
    let evidence = killed(2_000, |_| u64::MAX);
    let before = |last_ms| {
        let writes =
            [vec![written(100, 105); WINDOW_WRITES_MIN - 1], vec![written(900, last_ms)]].concat();
        baseline(&evidence, &writes).is_some()
    };
    assert!(before(999) && !before(1_000));
}

#[test]
fn misses_are_reported_in_milliseconds() {
    assert_eq!(
        violation_texts(&killed(LONG_MS, |sent_ms| sent_ms + 300)),
        ["fault 1: p99 latency did not return to 50 ms within 2000 ms"]
    );
    assert_eq!(
        violation_texts(&first_write_is_late()),
        ["fault 1: the first write succeeded after 600 ms; the bound is 500 ms"]
    );
}

#[test]
fn period_without_writes_is_inconclusive() {
    assert_eq!(check(&altered(first_write_is_late(), 1_000..1_500, make_read)), (2, 0, 1));
}

#[test]
fn next_fault_or_last_arrival_ends_the_window() {
    let silent = |end_ms| killed(end_ms, |_| u64::MAX);
    // The last buyer comes ten milliseconds before the end.
    assert_eq!(check(&silent(1_510)).1, 1);
    assert_eq!(check(&silent(1_500)), (0, 0, 2));
    let cut_by = |at_ms| {
        let mut evidence = silent(LONG_MS);
        let next: Vec<FaultEvent> = evidence
            .faults
            .iter()
            .map(|event| FaultEvent { fault: 2, at_ns: at_ms * MS, ..event.clone() })
            .collect();
        evidence.faults.extend(next);
        // Only the first fault is checked, because no time is left after the second.
        evidence.moments.retain(|call| call.invoked_ns <= (at_ms + 100) * MS);
        check(&evidence).1
    };
    assert_eq!((cut_by(1_500), cut_by(1_499)), (1, 0));
}

#[test]
fn majority_that_never_returns_is_inconclusive() {
    let mut evidence = killed(LONG_MS, |sent_ms| sent_ms + 5);
    evidence.processes.truncate(1);
    assert_eq!(check(&evidence), (0, 0, 3), "neither bound could be tested either");
}

/// The first write is 0.1 s late, and the next second is fast.
fn first_write_is_late() -> Evidence {
    killed(LONG_MS, |sent_ms| 1_600.max(sent_ms + 5))
}

#[test]
fn late_sends_by_the_tool_excuse_a_miss() {
    let late = |sent_ms: u64, late_ms: u64, alter: fn(&mut CallSummary)| {
        let mut evidence = first_write_is_late();
        let call =
            evidence.moments.iter_mut().find(|call| call.invoked_ns == sent_ms * MS).unwrap();
        call.intended_ns = call.invoked_ns - late_ms * MS;
        alter(call);
        check(&evidence).1
    };
    assert_eq!([200, 201].map(|late_ms| late(1_210, late_ms, |_| {})), [1, 0]);
    // The tool is not responsible for the wait of a batched call or a retry.
    assert_eq!(late(1_210, 300, |call| call.in_batch = true), 1);
    assert_eq!(late(1_210, 300, |call| call.purpose = Purpose::Retry), 1);
    // A call that was sent before the fault, or was due only after the bound, excuses nothing.
    for (sent_ms, violations) in [(990, 1), (1_000, 0), (1_790, 0), (1_800, 1)] {
        assert_eq!(late(sent_ms, 300, |_| {}), violations, "{sent_ms}");
    }
}

fn fresh_write((node, known): (u16, Known)) -> CallSummary {
    CallSummary { node, known, purpose: Purpose::FreshWrite, ..call(7, 10, 20) }
}

#[test]
fn every_node_accepts_a_fresh_write_unless_the_history_is_truncated() {
    let fresh = |calls: &[(u16, Known)], history_is_cut| {
        let moments = calls.iter().copied().map(fresh_write).collect();
        let evidence = Evidence { moments, history_is_cut, ..Evidence::default() };
        found_by(|finding| fresh_writes(&evidence, finding)).counts()
    };
    let all =
        [(1, Known::Executed), (2, Known::Nothing), (2, Known::Replayed), (3, Known::RefusedThere)];
    let but_one =
        [(1, Known::Executed), (2, Known::NotDone), (2, Known::NotDone), (3, Known::Executed)];
    assert_eq!(
        [fresh(&all, false), fresh(&but_one, false), fresh(&but_one, true)],
        [(4, 0, 0), (4, 1, 0), (4, 0, 1)]
    );
    assert_eq!(fresh(&[], false), (0, 0, 0));
}

#[test]
fn only_sigkill_excuses_a_failed_fresh_write() {
    let ended = |at_ms: u64, node, code, signal| {
        let moments = vec![fresh_write((2, Known::NotDone))];
        let processes = vec![ready(2, 0), exited(node, at_ms * MS, code, signal)];
        let evidence = Evidence { moments, processes, ..Evidence::default() };
        found_by(|finding| fresh_writes(&evidence, finding)).problems()
    };
    assert_eq!(ended(10, 2, None, Some(SIGKILL)), (0, 1));
    assert_eq!(ended(11, 2, None, Some(SIGKILL)), (1, 0), "every run stops its nodes at the end");
    assert_eq!(ended(10, 1, None, Some(SIGKILL)), (1, 0), "another node");
    assert_eq!(ended(10, 2, Some(101), None), (1, 0), "it panicked");
}

#[test]
fn slow_machine_sync_excuses_windows_it_overlaps() {
    let excuses = |at_ms: u64, took_ms: u64| {
        let mut evidence = killed(2_000, |_| u64::MAX);
        evidence.machine_syncs.push(MachineSync { at_ns: at_ms * MS, took_ns: took_ms * MS });
        lag_excuse(&evidence, 1_000 * MS..1_500 * MS).is_some()
    };
    assert!(excuses(1_100, 201) && !excuses(1_100, 200));
    assert!(excuses(701, 300) && !excuses(700, 300));
    assert!(excuses(1_499, 300) && !excuses(1_500, 300));
}

#[test]
fn capacity_probe_before_the_warm_up_is_no_baseline() {
    let mut evidence = killed(0, |_| u64::MAX);
    let writes =
        [vec![written(0, 400); WINDOW_WRITES_MIN], vec![written(600, 610); WINDOW_WRITES_MIN]]
            .concat();
    assert_eq!(baseline(&evidence, &writes), Some(400 * MS));
    evidence.phases.push((500 * MS, stampede_chaos_history::Phase::WarmUp));
    assert_eq!(baseline(&evidence, &writes), Some(10 * MS));
}
