//! The counts of acknowledged, lost and duplicated orders that open a summary.

use std::collections::BTreeSet;

use stampede_chaos_history::{Outcome, Record, Request, SerialsSeen};
use stampede_chaos_report::summary::Summary;

use crate::fixtures::{Rehearsal, Run, Shape, clean, restored};
use crate::mutations::{answer, delete_order, is_issue, serials, verdict_of};

fn counts(run: &Run) -> String {
    Summary::of(&verdict_of(run)).orders
}

#[track_caller]
fn assert_counts(run: &Run, ending: &str) {
    let counts = counts(run);
    assert!(counts.ends_with(ending), "{counts}");
}

/// The serials in the response that issued the n-th order.
fn issued(run: &mut Run, nth: usize) -> &mut SerialsSeen {
    serials(answer(run, nth, is_issue))
}

#[test]
fn retried_order_is_acknowledged_once() {
    let run = clean(7, 600, 12);
    let mut written = BTreeSet::new();
    let mut orders = BTreeSet::new();
    for record in run.records.iter().rev() {
        if let Record::Return(answer) | Record::LateReturn(answer) = record
            && matches!(answer.outcome, Outcome::Written(_))
        {
            written.insert(answer.op.0);
        } else if let Record::Invoke(call) = record
            && let Request::PlaceOrder { order, .. } = call.request
            && written.contains(&call.op.0)
        {
            orders.insert(order);
        }
    }
    assert_eq!(counts(&run), format!("{} acknowledged, 0 lost, 0 issued twice", orders.len()));
}

#[test]
fn order_that_every_replica_lacks_is_lost_once() {
    let mut run = clean(7, 600, 12);
    let first = issued(&mut run, 100).first_number;
    delete_order(&mut run, first);
    assert_counts(&run, " acknowledged, 1 lost, 0 issued twice");
}

#[test]
fn order_with_two_ranges_is_issued_twice() {
    let mut run = clean(7, 600, 12);
    issued(&mut run, 100).first_number += 100_000;
    assert_counts(&run, ", 1 issued twice");
}

#[test]
fn run_without_scans_has_only_lower_bounds() {
    let mut run = clean(7, 600, 12);
    run.scans.clear();
    assert_counts(&run, ", unknown whether any were lost, unknown whether any were issued twice");

    *issued(&mut run, 100) = issued(&mut run, 10).clone();
    assert_counts(&run, ", unknown whether any were lost, at least 2 issued twice");
}

#[test]
fn restore_shows_its_announced_loss_and_a_serial_that_it_sold_again() {
    let held = counts(&restored(7, Shape::mixed(1_000, 8), Rehearsal::FLOOR));
    assert!(held.ends_with("the restore announced, 0 lost otherwise, 0 issued twice"), "{held}");
    assert!(!held.contains(", 0 lost as"), "{held}");

    let low_floor = Rehearsal { floor_short_by: 1, ..Rehearsal::FLOOR };
    assert_counts(&restored(7, Shape::mixed(1_000, 8), low_floor), ", at least 2 issued twice");
}
