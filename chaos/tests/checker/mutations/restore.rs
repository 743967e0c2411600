//! Runs with a restore. V24 checks what spans the two clusters, and the other checks excuse only
//! the announced loss.

use stampede_chaos_proto::admin;

use super::*;
use crate::fixtures::{Rehearsal, restored};

fn run_of(rehearsal: Rehearsal) -> Run {
    restored(SEED, Shape::mixed(ORDERS, PER_ROUND), rehearsal)
}

fn facts(run: &mut Run) -> &mut RestoreFacts {
    &mut run.old.as_mut().unwrap().restore
}

#[track_caller]
fn assert_violated(run: &Run, id: &str, words: &str) {
    assert_violates(&verdict_of(run), &[(id, words)]);
}

#[track_caller]
fn assert_inconclusive(run: &Run, words: &str) {
    let verdict = verdict_of(run);
    assert_eq!(verdict.exit_on(FailOn::Safety), Exit::Inconclusive, "{}", summary(&verdict));
    assert!(
        finding_of(&verdict, "V24").inconclusive.iter().any(|why| why.text.contains(words)),
        "{words}: {}",
        summary(&verdict)
    );
}

fn altered(alter: impl FnOnce(&mut Run)) -> Run {
    let mut run = run_of(Rehearsal::FLOOR);
    alter(&mut run);
    run
}

/// The first response that acknowledged an issue which the restore lost.
fn lost_issue(run: &mut Run) -> &mut Return {
    let kept_through = facts(run).announced.kept_through;
    let is_lost = |outcome: &Outcome| matches!(outcome, Outcome::Written(lost) if lost.receipt.place.log_index > kept_through);
    answer(run, 0, |outcome| is_issue(outcome) && is_lost(outcome))
}

fn verification(run: &mut Run) -> &mut Return {
    answer(run, 0, |outcome| matches!(shown(outcome), Some(ReadAnswer::SerialInGap)))
}

#[test]
fn restore_with_a_floor_or_a_retired_series_holds() {
    for rehearsal in [Rehearsal::FLOOR, Rehearsal::RETIRE] {
        let verdict = verdict_of(&run_of(rehearsal));
        assert_exit(&verdict, Exit::Held);
        assert!(finding_of(&verdict, "V24").checked > u64::from(ORDERS) / 2);
    }
}

#[test]
fn v24_restore_without_its_gap_issues_serials_twice() {
    let run = run_of(Rehearsal { skips_serials: false, ..Rehearsal::FLOOR });
    assert_violated(&run, "V24", "was reported both for order");
    // The new buyers go elsewhere, so only the scans show it.
    let run = run_of(Rehearsal { skips_serials: false, ..Rehearsal::RETIRE });
    assert_violated(&run, "V24", "are none, but");
}

#[test]
fn v24_floor_one_too_low_issues_a_serial_twice() {
    let run = run_of(Rehearsal { floor_short_by: 1, ..Rehearsal::FLOOR });
    assert_violated(&run, "V24", "was reported both for order");
    assert_violated(&run, "V2", "was reported both for order");
    assert_violated(&run, "V24", "is in no announced gap");
}

#[test]
fn v24_announcement_contradicts_the_evidence() {
    type Alteration = fn(&mut RestoreFacts);
    let alterations: [(Alteration, &str); 10] = [
        (|facts| facts.announced.gaps[0].first_number -= 1, "were announced"),
        (|facts| facts.floors.clear(), "but had to skip to"),
        (
            |facts| *facts.floors.values_mut().next().unwrap() += 500,
            "can still issue numbers that it had to skip",
        ),
        (|facts| facts.announced.restored_at_index += 1, "is not followed by the restore record"),
        (|facts| facts.announced.cluster_id = "old".into(), "has the old id"),
        (|facts| facts.kept_at_least += 1, "but its source had"),
        (|facts| facts.old_audit_head = Some("08".into()), "the old cluster's audit record"),
        (|facts| facts.new_audit_head = Some("08".into()), "the new cluster's audit record"),
        (|facts| facts.lost_cursor = Some(CursorRefusal::default()), "was not refused"),
        (|facts| facts.lost_cursor.as_mut().unwrap().restored_at_index = None, "was not refused"),
    ];
    for (alter, words) in alterations {
        assert_violated(&altered(|run| alter(facts(run))), "V24", words);
    }
}

#[test]
fn v24_more_is_lost_than_announced() {
    // Through the entries that have the lost orders and their payments.
    assert_violated(
        &altered(|run| facts(run).announced.kept_through += 4),
        "V24",
        "beyond the announced loss",
    );
}

#[test]
fn v24_more_is_kept_than_announced() {
    let run = altered(|run| {
        facts(run).announced.kept_through -= 1;
        facts(run).kept_at_least -= 1;
    });
    assert_violated(&run, "V24", "is not followed by the restore record");
    assert_violated(&run, "V9", "LOST_IN_RESTORE");
}

#[test]
fn v24_kept_order_is_missing() {
    let run = altered(|run| {
        for scan in run.scans.values_mut() {
            let order = scan.iter().position(|item| matches!(item.item, Some(Item::Order(_))));
            scan.remove(order.unwrap());
        }
    });
    assert_violated(&run, "V24", "beyond the announced loss");
}

#[test]
fn v24_lost_serial_verifies_as_unknown() {
    let run = altered(|run| read_of(verification(run)).answer = ReadAnswer::SerialUnknown);
    assert_violated(&run, "V24", "was not verified as in a gap");
    assert_violated(&run, "V11", "is in a gap, but was reported as");
}

#[test]
fn v24_stale_read_may_lack_the_gap_only_before_the_restore() {
    let stale_unknown = |is_of_empty_node: bool| {
        altered(|run| {
            let Return { op, outcome: Outcome::Read(read), .. } = verification(run) else {
                unreachable!()
            };
            read.answer = ReadAnswer::SerialUnknown;
            if is_of_empty_node {
                read.read_index = Some(0);
                read.ledger_time_ms = 0;
            }
            let op = *op;
            if let Request::VerifySerial { consistency, .. } = &mut invoke_of(run, op).request {
                *consistency = Consistency::Stale;
            }
        })
    };
    assert_eq!(finding_of(&verdict_of(&stale_unknown(true)), "V24").violations, 0);
    assert_violated(&stale_unknown(false), "V24", "was not verified as in a gap");
}

#[test]
fn v24_restore_commands_without_a_restore() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    let skip = admin::logged_command::Command::SkipSerials(admin::SkipSerials {
        series_code: "A24".into(),
        floor: 0,
    });
    run.log[0].commands.push(admin::LoggedCommand { command: Some(skip) });
    assert_violated(&run, "V24", "there was no restore");
}

#[test]
fn gap_without_a_restore_violates_v1() {
    flags(&["V1"], |run| {
        in_records(run, |item| {
            if let Item::Series(series) = item {
                series.gaps.push(admin::SerialGap { first_number: 900_000, end_number: 900_001 });
            }
        });
    });
}

#[test]
fn lost_response_is_still_checked_against_the_old_log() {
    let run = altered(|run| serials(lost_issue(run)).first_number += 1);
    assert_violated(&run, "V11", "in the old cluster");
}

#[test]
fn response_of_the_new_cluster_is_never_excused() {
    let run = altered(|run| {
        let last = answers(run).filter(|answer| is_issue(&answer.outcome)).count() - 1;
        written(answer(run, last, is_issue)).receipt.place.log_index -= 1;
    });
    assert_violated(&run, "V1", "differs from the response");
}

#[test]
fn restore_without_coverage_is_inconclusive() {
    assert_inconclusive(
        &run_of(Rehearsal { lost: 0, ..Rehearsal::FLOOR }),
        "no acknowledged issue was lost",
    );
    assert_inconclusive(
        &run_of(Rehearsal { new: 0, ..Rehearsal::FLOOR }),
        "no issue was acknowledged after the restore",
    );
    assert_inconclusive(
        &altered(|run| verification(run).outcome = unknown()),
        "no lost serial was verified",
    );
    assert_inconclusive(
        &altered(|run| facts(run).lost_cursor = None),
        "no cursor from the lost history",
    );
    assert_inconclusive(&altered(|run| facts(run).old_audit_head = None), "was not exported");
    assert_inconclusive(
        &altered(|run| drop(run.old.as_mut().unwrap().log.remove(300))),
        "in the old cluster",
    );
}
