//! Mutations of the recovery after a fault (V14, V15).

use super::*;

#[test]
fn v14_writes_resume_too_late() {
    misses(&["V14"], resume_too_late);
}

/// Calls that completed 300 ms after the kill now appear to have been sent before it.
pub(super) fn resume_too_late(run: &mut Run) {
    run.facts.bounds.first_success_ms = 100;
    let killed_ns = last_kill_ns(run);
    let waited = killed_ns..killed_ns + 350_000_000;

    // A retry has to stay behind the end of the call that it repeats.
    let firsts = invokes(run).filter(|invoke| invoke.purpose != Purpose::Retry);
    for invoke in firsts.filter(|invoke| waited.contains(&invoke.at_ns)) {
        invoke.at_ns -= 290_000_000;
        invoke.intended_ns = invoke.at_ns;
    }
}

#[test]
fn v14_latency_stays_high() {
    misses(&["V14"], answer_late_after_the_last_kill);
}

#[test]
fn v14_writes_stall_after_recovery() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    run.facts.bounds.first_success_ms = 500;
    let gone_ns = last_kill_ns(&mut run) + 800_000_000;
    for answer in answers(&mut run).filter(|answer| answer.at_ns > gone_ns) {
        answer.at_ns = answer.at_ns.max(gone_ns + 700_000_000);
    }
    let verdict = verdict_of(&run);
    let mut shown = finding_of(&verdict, "V14").shown.iter();
    assert!(
        shown.any(|shown| shown.text.contains("although a majority was healthy")),
        "{}",
        summary(&verdict)
    );
}

pub(super) fn answer_late_after_the_last_kill(run: &mut Run) {
    let killed_ns = last_kill_ns(run);
    // A call that was given up has to end before its retry begins.
    let known = answers(run).filter(|answer| !matches!(answer.outcome, Outcome::Unknown { .. }));
    known.filter(|answer| answer.at_ns > killed_ns).for_each(|answer| answer.at_ns += 400_000_000);
}

/// Adds a sync of the machine's disk, `offset_ms` after the last kill.
fn sync_of_the_machine(run: &mut Run, offset_ms: i64, took_ms: u64) {
    let at_ns = last_kill_ns(run).saturating_add_signed(offset_ms * 1_000_000);
    run.records.push(Record::MachineSync(MachineSync { at_ns, took_ns: took_ms * 1_000_000 }));
}

#[test]
fn v14_stalled_machine_disk_is_inconclusive() {
    cannot_measure("V14", |run| {
        answer_late_after_the_last_kill(run);
        sync_of_the_machine(run, 1_000, 400);
    });
    // The sync began before the kill and lasted beyond it.
    cannot_measure("V14", |run| {
        answer_late_after_the_last_kill(run);
        sync_of_the_machine(run, -500, 900);
    });
}

#[test]
fn v14_fast_machine_disk_excuses_nothing() {
    misses(&["V14"], |run| {
        answer_late_after_the_last_kill(run);
        sync_of_the_machine(run, 1_000, 150);
        // Slow, and over before the kill.
        sync_of_the_machine(run, -1_000, 900);
    });
}

#[test]
fn v14_late_tool_is_inconclusive() {
    cannot_measure("V14", |run| {
        let killed_ns = last_kill_ns(run);
        for invoke in invokes(run).filter(|invoke| invoke.at_ns > killed_ns) {
            invoke.intended_ns = invoke.at_ns - 400_000_000;
        }
    });
}

#[test]
fn v14_idle_tool_is_inconclusive() {
    cannot_measure("V14", |run| {
        let killed_ns = last_kill_ns(run);
        // Whatever clients did after the last kill, they did three seconds later.
        for record in &mut run.records {
            let at_ns = match record {
                Record::Invoke(invoke) if invoke.at_ns > killed_ns => {
                    invoke.intended_ns += 3_000_000_000;
                    &mut invoke.at_ns
                }
                Record::Return(answer) if answer.at_ns > killed_ns => &mut answer.at_ns,
                _ => continue,
            };
            *at_ns += 3_000_000_000;
        }
    });
}

pub(super) fn last_kill_ns(run: &mut Run) -> u64 {
    faults(run).filter(|event| event.stage == FaultStage::Injected).last().unwrap().at_ns
}

#[test]
fn v14_no_fresh_write_succeeds() {
    flags(&["V14"], |run| {
        let fresh = invokes(run).find(|invoke| invoke.purpose == Purpose::FreshWrite).unwrap().op;
        answer_of(run, fresh).outcome = Outcome::NotDone { reason: "NO_LEADER".into() };
        fresh
    });
}

#[test]
fn v14_sold_out_run_holds() {
    let run = clean_of(SEED, Shape { capacity: ORDERS.into(), ..Shape::mixed(ORDERS, PER_ROUND) });
    let verdict = verdict_of(&run);
    assert_exit(&verdict, Exit::Held);
    assert!(verdict.calls.refused > 500, "{:?}", verdict.calls);
}

#[test]
fn v14_untestable_bounds_are_inconclusive() {
    cannot_measure("V14", |run| {
        run.facts.bounds.first_success_ms = 60_000;
        run.facts.bounds.p99_recovery_ms = 60_000;
    });
}

#[test]
fn v14_each_bound_needs_time_to_be_tested() {
    cannot_measure("V14", |run| run.facts.bounds.first_success_ms = 60_000);
    cannot_measure("V14", |run| run.facts.bounds.p99_recovery_ms = 60_000);
}

#[test]
fn v14_missing_baseline_is_inconclusive() {
    cannot_measure("V14", |run| {
        faults(run).filter(|event| event.fault == 1).for_each(|event| event.at_ns = 1);
    });
}

#[test]
fn v14_last_arrival_ends_the_last_window() {
    // The last kill leaves two seconds of arrivals, and a heal that comes long after them adds
    // nothing.
    cannot_measure("V14", |run| {
        run.facts.bounds.first_success_ms = 4_000;
        run.facts.bounds.p99_recovery_ms = 4_000;
        let heal_ns = heal_ns(run);
        for record in &mut run.records {
            let at_ns = match record {
                Record::Phase { at_ns, .. } if *at_ns >= heal_ns => at_ns,
                Record::Invoke(invoke) if invoke.at_ns >= heal_ns => &mut invoke.at_ns,
                Record::Return(answer) if answer.at_ns >= heal_ns => &mut answer.at_ns,
                _ => continue,
            };
            *at_ns += 10_000_000_000;
        }
    });
}

#[test]
fn v15_recovered_cluster_holds() {
    let verdict = holds(|run| {
        enable_v15(run);
    });
    let v15 = finding_of(&verdict, "V15");
    assert!(v15.checked >= 50, "{v15:?}");
}

#[test]
fn v15_service_stays_slow() {
    misses(&["V15"], |run| {
        let from_ns = enable_v15(run);
        // Every response from then on is late, as if it waited behind a backlog.
        for answer in answers(run).filter(|answer| answer.at_ns > from_ns) {
            answer.at_ns += 600_000_000;
        }
    });
}

/// Sets V15's bound, and returns the start of the period that V15 checks.
fn enable_v15(run: &mut Run) -> u64 {
    const WHOLE_AGAIN_MS: u64 = 100;
    run.facts.bounds.whole_again_ms = Some(WHOLE_AGAIN_MS);
    let healed = faults(run).filter(|event| event.stage == FaultStage::Healed);
    healed.map(|event| event.at_ns).max().expect("a fault is healed") + WHOLE_AGAIN_MS * 1_000_000
}
