//! Runs that did not finish. Their calls can prove a violation, but never that the run held.

use stampede_chaos_history::final_state::Outage;
use stampede_chaos_run::RunEnd;
use stampede_chaos_run::outcome::{RunResult, check_run};
use tempfile::TempDir;

use super::*;
use crate::fixtures::payouts::with_payouts;
use crate::fixtures::{Rehearsal, restored};

const GUARD: &str = "guards.wall_time";

/// Writes what the run would have left if it had been stopped before its scans.
pub(super) fn stop(mut run: Run) -> (TempDir, RunFolder) {
    run.facts.stopped_by = Some(GUARD.to_owned());
    run.scans.clear();
    run.records.retain(|it| !matches!(it, Record::Phase { phase: Phase::Scan | Phase::End, .. }));

    let (root, folder) = run.write_temporary();
    for file in [folder.log(), folder.events()] {
        std::fs::rename(&file, file.with_extension("unfinished")).unwrap();
    }
    (root, folder)
}

pub(super) fn check_guarded(folder: &RunFolder) -> RunResult {
    check_run(folder, &RunEnd::Guard(GUARD.to_owned())).unwrap()
}

/// Each way to stop a run, with its exit code.
fn endings() -> [(RunEnd, Exit); 3] {
    [
        (RunEnd::Guard(GUARD.to_owned()), Exit::Guarded),
        (RunEnd::Interrupted, Exit::Interrupted),
        (RunEnd::LeftBehind(vec!["process 2".to_owned()]), Exit::Residue),
    ]
}

/// The second issue lies beyond the exported log.
fn with_serial_issued_twice() -> Run {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    let first = serials(answer(&mut run, 10, is_issue)).clone();
    *serials(answer(&mut run, 400, is_issue)) = first;
    run.log.truncate(10);
    run
}

#[track_caller]
fn assert_all_inconclusive(folder: &RunFolder) {
    let verdict = recheck(folder).unwrap();
    assert_exit(&verdict, Exit::Inconclusive);
    assert_eq!(verdict.objectives, Some(Objectives::Inconclusive));
    assert!(verdict.findings().iter().all(Finding::is_safety_inconclusive));
}

#[test]
fn serial_issued_twice_outranks_every_ending() {
    let (_root, folder) = stop(with_serial_issued_twice());
    for (ended, exit) in endings() {
        let result = check_run(&folder, &ended).unwrap();
        assert_eq!(result.exit, Exit::Violated);
        assert!(result.violated.contains(&"V2".to_owned()), "{:?}", result.violated);
        assert_eq!(result.has_leftovers(), exit == Exit::Residue);
    }
}

#[test]
fn outage_hides_no_other_violation() {
    let (_root, folder) = stop(with_serial_issued_twice());
    let reason = "node 1 logged: an index lacks entries";
    Outage { since_ns: 1, reasons: vec![reason.to_owned()] }.write(&folder).unwrap();

    let result = check_guarded(&folder);
    for id in ["V2", "V14"] {
        assert!(result.violated.contains(&id.to_owned()), "{:?}", result.violated);
    }
    assert!(summary(&result.verdict.unwrap()).contains(reason));
}

#[test]
fn unfinished_exports_are_checked() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    written(answer(&mut run, 400, is_placed)).receipt.place.offset = 9_999;
    run.events.remove(50);

    let (_root, folder) = stop(run);
    let violated = check_guarded(&folder).violated;
    for id in ["V11", "V21"] {
        assert!(violated.contains(&id.to_owned()), "{violated:?}");
    }
}

#[test]
fn run_without_a_violation_keeps_the_exit_code_of_its_ending() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    run.facts.bounds.first_success_ms = 0;

    let (_root, folder) = stop(run);
    for (ended, exit) in endings() {
        let result = check_run(&folder, &ended).unwrap();
        assert_eq!(result.exit, exit);
        assert!(result.verdict.unwrap().notes[0].ends_with(GUARD));
    }
    assert_all_inconclusive(&folder);
}

#[test]
fn only_doubts_that_do_not_follow_from_the_stop_are_kept() {
    let mut run = with_payouts(SEED, ORDERS, PER_ROUND);
    run.records.truncate(run.records.len() / 2);
    run.log.clear();
    run.facts.problems.push("node 2 ended by itself".into());

    let (_root, folder) = stop(run);
    assert_eq!(
        recheck(&folder).unwrap().doubts(),
        [
            "V20: the run did not finish, so only its recorded calls were checked",
            "V20: node 2 ended by itself"
        ]
    );
    assert!(!std::fs::read_to_string(folder.report()).unwrap().contains("No such file"));
}

#[test]
fn exports_that_end_early_are_no_violation() {
    for (entries, events) in [(0, 0), (200, 50), (50, 200)] {
        let mut run = with_payouts(SEED, ORDERS, PER_ROUND);
        run.log.truncate(entries);
        run.events.truncate(events);

        let (_root, folder) = stop(run);
        assert_all_inconclusive(&folder);
    }
}

fn with_log_ending_at_the_restore(rehearsal: Rehearsal) -> Run {
    let mut run = restored(SEED, Shape::mixed(ORDERS, PER_ROUND), rehearsal);
    let restored_at = run.old.as_ref().unwrap().restore.announced.restored_at_index;
    run.log.retain(|entry| entry.log_index <= restored_at);
    run
}

#[test]
fn log_that_ends_at_the_restore_is_no_violation() {
    let (_root, folder) = stop(with_log_ending_at_the_restore(Rehearsal::FLOOR));
    assert_all_inconclusive(&folder);
}

#[test]
fn log_that_ends_at_the_restore_hides_no_serial_issued_twice() {
    let without_gap = Rehearsal { skips_serials: false, ..Rehearsal::FLOOR };
    let (_root, folder) = stop(with_log_ending_at_the_restore(without_gap));
    assert!(check_guarded(&folder).violated.contains(&"V2".to_owned()));
}

#[test]
fn files_that_a_full_disk_tore_hide_no_violation() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    run.events.remove(50);
    let (_root, folder) = stop(run);

    for file in [folder.log(), folder.events()].map(|it| it.with_extension("unfinished")) {
        let whole = std::fs::read(&file).unwrap();
        std::fs::write(file, &whole[..whole.len() - 1]).unwrap();
    }
    std::fs::write(folder.root().join("alerts.json"), "").unwrap();

    assert_eq!(check_guarded(&folder).violated, ["V21"]);
}

#[test]
fn failed_check_keeps_the_exit_code_and_names_recheck() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    run.facts.serial_key.clear();

    let (_root, folder) = stop(run);
    let result = check_guarded(&folder);
    assert_eq!(result.exit, Exit::Guarded);
    assert!(result.summary().contains("stampede-chaos recheck"), "{}", result.summary());
}
