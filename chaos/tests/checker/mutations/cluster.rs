//! Mutations of the cluster's state (V13, V16, V19 to V21), and the verdict's statistics.

use super::stopped::{check_guarded, stop};
use super::*;

#[test]
fn v13_different_digest() {
    flags(&["V13"], |run| {
        samples(run).find(|sample| sample.node == 2).unwrap().digest = "00ff".into();
    });
}

#[test]
fn v13_records_do_not_match_digest() {
    flags(&["V13"], |run| header_of(run.scans.get_mut(&1).unwrap()).scanned_digest = "00ff".into());
}

#[test]
fn v13_replica_skipped_an_entry() {
    flags(&["V13"], |run| {
        // From that index on, the replica is one entry behind what it reports.
        let skipped = last_index(run) / 2;
        for record in &mut run.records {
            if let Record::Digest { node: 2, log_index, digest, .. } = record
                && *log_index > skipped
            {
                *digest = format!("{:064x}", *log_index - 1).into();
            }
        }
    });
}

#[test]
fn v13_digest_missing_for_an_index() {
    flags(&["V13"], |run| {
        run.records.push(Record::Digest { at_ns: 1, node: 2, log_index: 101, digest: "".into() });
    });
}

#[test]
fn v13_replica_without_digests_is_inconclusive() {
    cannot_confirm("V13", |run| {
        run.records.retain(|record| !matches!(record, Record::Digest { node: 2, .. }));
        samples_since(run, 2, 0).for_each(|sample| sample.digest = "".into());
        let header = header_of(run.scans.get_mut(&2).unwrap());
        header.digest = String::new();
        header.scanned_digest = String::new();
    });
}

#[test]
fn v16_two_leaders_in_a_term() {
    flags(&["V16"], |run| {
        let sample = samples(run).find(|sample| sample.role == NodeRole::Follower);
        sample.unwrap().role = NodeRole::Leader;
    });
}

#[test]
fn v16_term_goes_back() {
    flags(&["V16"], |run| samples(run).last().unwrap().term -= 2);
}

#[test]
fn v20_too_few_leader_kills() {
    cannot_confirm("V20", |run| {
        run.records.retain(
            |record| !matches!(record, Record::Fault(event) if event.fault == 1 && event.stage == FaultStage::Effective),
        );
    });
}

#[test]
fn v16_response_term_older_than_its_entry() {
    flags_answer(&["V16"], 500, is_placed, |answer| {
        written(answer).receipt.term = 0;
    });
}

#[test]
fn v16_log_term_goes_back() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    run.log.iter_mut().find(|entry| entry.log_index == 100).unwrap().term = 0;
    let verdict = verdict_of(&run);
    let v16 = finding_of(&verdict, "V16");
    assert_eq!(
        v16.shown.iter().map(|shown| shown.log_index).collect::<Vec<_>>(),
        [Some(100)],
        "{}",
        summary(&verdict)
    );
}

#[test]
fn v16_exported_logs_differ() {
    flags(&["V16"], |run| {
        run.log.last_mut().unwrap().term += 1;
    });
}

#[test]
fn v20_no_effective_fault_is_inconclusive() {
    cannot_confirm("V20", |run| {
        run.facts.required_faults.clear();
        run.records.retain(|record| !matches!(record, Record::Fault(event) if event.stage == FaultStage::Effective));
    });
}

#[test]
fn v20_kill_all_must_hit_every_node() {
    cannot_confirm("V20", |run| {
        run.facts.required_faults = vec![RequiredFault {
            kind: "kill-all".into(),
            at_least: 1,
            ..RequiredFault::default()
        }];
        faults(run).for_each(|event| event.kind = "kill-all".into());
    });
}

fn require_a_snapshot_install(run: &mut Run) {
    let kind = stampede_chaos_scenario::Required::SNAPSHOT_INSTALLS.to_owned();
    run.facts.required_faults.push(RequiredFault { kind, at_least: 1, ..RequiredFault::default() });
}

#[test]
fn v20_required_snapshot_install() {
    cannot_confirm("V20", require_a_snapshot_install);
    holds(|run| {
        require_a_snapshot_install(run);
        let installed = samples_since(run, 2, 0).nth(4).unwrap().applied_index;
        assert!(installed > 0);
        for sample in samples_since(run, 2, 0).skip(4) {
            sample.installed_index = Appended(installed);
        }
    });
}

#[test]
fn graceful_stop_is_no_leader_kill() {
    let verdict = holds(|run| {
        run.facts.required_faults[0].kind = "stop-leader".into();
        faults(run).for_each(|event| event.kind = "stop-leader".into());
    });
    assert_eq!(verdict.leader_kills, 0);
    let pause = serde_json::to_value(verdict.write_pause_ms).unwrap();
    assert_eq!(
        pause,
        serde_json::json!({"median": null, "max": null, "count": 0}),
        "an object, whatever was counted"
    );
}

#[test]
fn orders_per_second_counts_only_the_traffic_phase() {
    let verdict = holds(|run| {
        let half_ns = heal_ns(run) / 2;
        for record in &mut run.records {
            if let Record::Phase { at_ns, phase: Phase::Heal } = record {
                *at_ns = half_ns;
            }
        }
    });
    let in_traffic = verdict.orders_per_s * verdict.traffic_s;
    assert!(
        in_traffic < 0.7 * f64::from(u32::try_from(verdict.orders_issued).unwrap()),
        "{verdict:?}"
    );
}

#[test]
fn v21_repeated_missing_altered_or_reordered_event() {
    flags(&["V21"], |run| {
        run.events.insert(51, run.events[50].clone());
    });
    flags(&["V21"], |run| {
        run.events.remove(50);
    });
    flags(&["V21"], |run| {
        let entry = run.events[50].entry.as_mut().unwrap();
        entry.events.pop();
    });
    flags(&["V21"], |run| {
        run.events.swap(50, 51);
    });
}

#[test]
fn v21_missing_events_file_is_inconclusive() {
    let (_root, run) = clean(SEED, ORDERS, PER_ROUND).write_temporary();
    std::fs::remove_file(run.events()).unwrap();
    let verdict = recheck(&run).unwrap();
    assert_exit(&verdict, Exit::Inconclusive);
}

/// Makes the first killed node exit with this code instead.
fn set_exit_code(run: &mut Run, wanted: i32) -> u16 {
    let exit = run.records.iter_mut().find_map(|record| match record {
        Record::Process(event) if matches!(event.step, ProcessStep::Exited { .. }) => Some(event),
        _ => None,
    });
    let exit = exit.expect("a node was killed");
    exit.step = ProcessStep::Exited { code: Some(wanted), signal: None };
    exit.node
}

/// Turns that node's faults into corruption of its files.
fn mark_corrupted(run: &mut Run, node: u16) {
    for event in faults(run).filter(|event| event.node == node) {
        event.kind = "flip-log-follower".into();
    }
    run.facts.required_faults.clear();
}

#[test]
fn v19_node_rejects_intact_data() {
    flags(&["V19"], |run| {
        set_exit_code(run, 21);
    });
}

#[test]
fn v19_outranks_a_guard() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    set_exit_code(&mut run, 21);

    let (_root, folder) = stop(run);
    let result = check_guarded(&folder);
    assert_eq!(result.exit, Exit::Violated);
    assert_eq!(result.violated, ["V19"]);
}

#[test]
fn v19_corrupted_node_exits_with_wrong_code() {
    flags(&["V19"], |run| {
        let node = set_exit_code(run, 101);
        mark_corrupted(run, node);
    });
}

#[test]
fn v19_corrupted_node_with_correct_exit_holds() {
    holds(|run| {
        let node = set_exit_code(run, 21);
        mark_corrupted(run, node);
        takes_part(run, node, |_| {});
    });
}

#[test]
fn v19_corrupted_node_forgets_its_vote_or_log() {
    let forgets: [fn(&mut StatusSample); 2] = [
        |sample| (sample.voted_for, sample.leader) = (2, 0),
        |sample| {
            sample.last_log_index = 3;
            sample.committed_index = 3;
            sample.applied_index = 3;
            sample.digest = "".into();
            sample.totals = None;
        },
    ];
    for forget in forgets {
        flags(&["V19"], |run| {
            let node = set_exit_code(run, 21);
            mark_corrupted(run, node);
            takes_part(run, node, forget);
        });
    }
}

/// Adds a status of the corrupted node that repeats its previous one, except for what `forget`
/// changes.
fn takes_part(run: &mut Run, node: u16, forget: impl Fn(&mut StatusSample)) {
    let damage =
        faults(run).find(|event| (event.node, event.stage) == (node, FaultStage::Effective));
    let damaged_ns = damage.expect("the node was corrupted").at_ns;
    let before = samples_since(run, node, 0).filter(|sample| sample.at_ns < damaged_ns).last();
    let mut sample = Box::new(before.expect("it was sampled before").clone());
    sample.at_ns = damaged_ns;
    sample.role = NodeRole::Follower;
    forget(&mut sample);
    run.records.push(Record::Status(sample));
}

/// A secure cluster records each scan in its log, so every scan can have an index of its own.
#[test]
fn v13_compares_scans_across_the_clusters_own_entries() {
    let scan_later = |run: &mut Run| {
        let log_index = append_entry(run).log_index;
        header_of(run.scans.get_mut(&3).unwrap()).applied_index = log_index;
    };
    let verdict = verdict_of(&mutated(scan_later));
    assert_eq!(verdict.verdict, Ruling::Held, "{}", summary(&verdict));
    flags(&["V13"], |run| {
        scan_later(run);
        run.scans.get_mut(&3).unwrap().pop();
    });
}
