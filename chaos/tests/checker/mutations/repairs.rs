//! Runs in which a node loses writes or repairs itself (V16, V19).

use stampede_chaos_history::cluster::repair::{ListedRepair, RepairSample};

use super::*;

/// The node of the first kill, and the times of its restart and of its next two samples.
#[derive(Clone, Copy)]
struct Hit {
    node: u16,
    started_ns: u64,
    sampled_ns: [u64; 2],
}

fn first_fault(run: &mut Run) -> impl Iterator<Item = &mut FaultEvent> {
    faults(run).filter(|event| event.fault == 1)
}

/// Turns the first kill into this fault. It is injected after the exit, and is healed at the
/// node's second sample.
fn inject(run: &mut Run, kind: &str) -> Hit {
    run.facts.required_faults.clear();
    let (node, started_ns) = first_restart(run);
    let times: Vec<u64> = samples_since(run, node, started_ns).map(|sample| sample.at_ns).collect();
    for event in first_fault(run) {
        event.kind = kind.into();
        event.at_ns = if event.stage == FaultStage::Healed { times[1] } else { event.at_ns + 1 };
    }
    Hit { node, started_ns, sampled_ns: [times[0], times[1]] }
}

/// The node is in repair at its first sample from then on, and has finished at the next.
fn report(run: &mut Run, node: u16, from_ns: u64, cause: &str) {
    for (nth, sample) in samples_since(run, node, from_ns).enumerate() {
        let listed = vec![ListedRepair {
            number: 1,
            started_at_ms: 7,
            cause: cause.into(),
            is_finished: nth > 0,
        }];
        sample.repair = RepairSample {
            cause: if nth == 0 { cause } else { "" }.into(),
            listed,
            ..RepairSample::default()
        };
    }
}

fn repaired(run: &mut Run, kind: &str, cause: &str) -> Hit {
    let hit = inject(run, kind);
    report(run, hit.node, hit.started_ns, cause);
    hit
}

/// The node has no state at its first sample from then on.
fn forget(run: &mut Run, node: u16, from_ns: u64) -> &mut StatusSample {
    let sample = samples_since(run, node, from_ns).next().unwrap();
    let StatusSample { at_ns, member, uptime_ms, repair, .. } = sample.clone();
    *sample = StatusSample {
        at_ns,
        node,
        role: NodeRole::Follower,
        member,
        uptime_ms,
        repair,
        ..StatusSample::default()
    };
    sample
}

/// Expects a violation of `id` with this text.
fn flags_with(id: &str, text: &str, alter: impl FnOnce(&mut Run)) {
    let verdict = violated(&[id], alter);
    assert_eq!(verdict.safety, Some(Ruling::Violated));
    assert!(
        summary(&verdict).lines().any(|line| line.starts_with(id) && line.contains(text)),
        "{}",
        summary(&verdict)
    );
}

#[test]
fn node_that_reports_its_loss_may_have_lost_its_state() {
    for (kind, cause) in [
        ("lose-tail-follower", "lost_writes"),
        ("old-disk-follower", "old_copy"),
        ("flip-log-follower", "corruption"),
    ] {
        holds(|run| {
            let hit = repaired(run, kind, cause);
            forget(run, hit.node, hit.started_ns);
        });
    }
}

#[test]
fn v19_lost_tail_is_not_reported() {
    flags_with("V19", "neither repaired itself nor exited", |run| {
        inject(run, "lose-tail-follower");
    });
}

#[test]
fn node_may_exit_on_a_lost_tail_but_only_with_a_matching_code() {
    let exit = |run: &mut Run, code| {
        let Hit { node, started_ns, .. } = inject(run, "lose-tail-follower");
        let step = ProcessStep::Exited { code: Some(code), signal: None };
        run.records.push(Record::Process(ProcessEvent { at_ns: started_ns - 1, node, step }));
    };
    for code in [21, 22] {
        holds(|run| exit(run, code));
    }
    flags_with("V19", "ended with exit code 101", |run| exit(run, 101));
}

#[test]
fn old_copy_needs_a_report_unless_an_earlier_release_could_not_notice_it() {
    let of_0_6 =
        |run: &mut Run| run.facts.versions.insert("stampede".into(), "version 0.6.0".into());
    holds(|run| {
        of_0_6(run);
        let hit = inject(run, "old-disk-follower");
        forget(run, hit.node, hit.started_ns);
    });
    flags_with("V19", "neither repaired", |run| {
        inject(run, "old-disk-follower");
    });
    flags_with("V19", "neither repaired", |run| {
        of_0_6(run);
        inject(run, "old-disk-follower");
        run.facts.distrusts_restarts = true;
    });
    flags_with("V19", "neither repaired", |run| {
        of_0_6(run);
        inject(run, "old-disk-follower");
        first_fault(run).for_each(|event| event.term = 2);
    });
    for (cause, is_logged) in [("restart", false), ("", true)] {
        holds(|run| {
            let hit = inject(run, "old-disk-follower");
            samples_since(run, hit.node, hit.started_ns).next().unwrap().repair =
                RepairSample { cause: cause.into(), is_logged, ..RepairSample::default() };
        });
    }
}

#[test]
fn v19_repair_never_finishes() {
    flags_with("V19", "never finished", |run| {
        let hit = repaired(run, "lose-tail-follower", "lost_writes");
        samples_since(run, hit.node, hit.started_ns)
            .for_each(|sample| sample.repair.listed[0].is_finished = false);
    });
}

#[test]
fn v19_node_comes_back_from_a_repair_under_another_id() {
    flags_with("V19", "is now member 4", |run| {
        let hit = repaired(run, "lose-tail-follower", "lost_writes");
        samples_since(run, hit.node, hit.sampled_ns[1])
            .for_each(|sample| sample.member = Appended(4));
    });
}

#[test]
fn kill_explains_a_torn_write_and_nothing_else() {
    holds(|run| {
        repaired(run, "kill-leader", "torn_write");
    });
    for (kind, cause) in [
        ("kill-leader", "lost_writes"),
        ("tear-page-follower", "corruption"),
        ("old-disk-follower", "lost_writes"),
    ] {
        flags_with("V19", "no fault explains", |run| {
            repaired(run, kind, cause);
        });
    }
}

#[test]
fn v19_fault_explains_no_repair_of_another_node_or_at_a_later_time() {
    flags_with("V19", "no fault explains", |run| {
        let hit = inject(run, "flip-log-follower");
        report(run, 3, hit.started_ns, "torn_write");
    });
    flags_with("V19", "no fault explains", |run| {
        let hit = inject(run, "flip-log-follower");
        let later_ns = samples_since(run, hit.node, hit.started_ns).nth(3).unwrap().at_ns;
        report(run, hit.node, later_ns, "corruption");
    });
}

#[test]
fn repair_from_before_the_run_needs_no_fault() {
    holds(|run| report(run, 3, 0, "corruption"));
}

#[test]
fn v19_node_reports_a_fork_or_lost_history() {
    flags_with("V19", "a fork between members 3 and 1 at index 40", |run| {
        samples_since(run, 3, 0).last().unwrap().repair.fork = Some((3, 1, 40));
    });
    flags_with("V19", "no voter has the entries", |run| {
        samples_since(run, 3, 0).nth(2).unwrap().repair.is_history_lost = true
    });
}

#[test]
fn node_in_an_outage_names_the_node_that_it_needs() {
    let outage = |run: &mut Run, waits_for: u64| {
        let Hit { node, started_ns, sampled_ns } =
            repaired(run, "lose-tail-in-outage", "lost_writes");
        samples_since(run, node, started_ns).next().unwrap().repair.waits_for = vec![waits_for];
        let planned = FaultEvent {
            stage: FaultStage::Planned,
            node: 3,
            ..first_fault(run).next().unwrap().clone()
        };
        let back =
            ProcessEvent { at_ns: sampled_ns[1], node: 3, step: ProcessStep::Started { pid: 10 } };
        run.records.extend([Record::Fault(planned), Record::Process(back)]);
    };
    holds(|run| outage(run, 3));
    flags_with("V19", "needs member 3", |run| outage(run, 2));
}

#[test]
fn v16_torn_write_costs_no_term() {
    flags_with("V16", "term went back", |run| {
        let hit = repaired(run, "kill-leader", "torn_write");
        forget(run, hit.node, hit.started_ns);
    });
}

#[test]
fn v19_torn_page_costs_no_committed_entry() {
    flags_with("V19", "takes part with a vote", |run| {
        let hit = repaired(run, "tear-page-follower", "torn_write");
        forget(run, hit.node, hit.started_ns);
    });
}

#[test]
fn state_goes_back_in_a_repair_only_if_the_node_restarts_itself() {
    let rebuild = |run: &mut Run, uptime_ms: Option<u64>| {
        let hit = repaired(run, "flip-ledger-follower", "corruption");
        let sample = forget(run, hit.node, hit.sampled_ns[1]);
        sample.uptime_ms = uptime_ms.map_or(sample.uptime_ms, Appended);
    };
    holds(|run| rebuild(run, Some(1)));
    flags_with("V16", "applied index went back", |run| rebuild(run, None));
}

#[test]
fn v16_finished_repair_excuses_no_later_loss() {
    flags_with("V16", "term went back", |run| {
        let hit = repaired(run, "lose-tail-follower", "lost_writes");
        forget(run, hit.node, hit.sampled_ns[1] + 1).uptime_ms = Appended(1);
    });
}
