//! Mutations of a live drill: its own ledger, the real totals (V26), and earlier drills (V27).

use stampede_chaos_proto::admin;
use stampede_chaos_report::summary::Summary;

use super::*;
use crate::fixtures::live::{FIRST_INDEX, live};

fn earlier_run() -> EarlierRun {
    let retried = vec![Retried {
        request: "payment p".into(),
        first: "at 4.0".into(),
        again: "at 4.0".into(),
    }];
    EarlierRun { drill_id: 7, registered: "ab".into(), found: "ab".into(), retried }
}

/// Returns the verdict and the report.
fn check(earlier: Option<&[EarlierRun]>, alter: impl FnOnce(&mut Run)) -> (Verdict, String) {
    let mut run = live(SEED, ORDERS, PER_ROUND);
    alter(&mut run);
    let (_root, run) = run.write_temporary();
    if let Some(earlier) = earlier {
        EarlierRun::write_all(earlier, &run).unwrap();
    }
    (recheck(&run).unwrap(), std::fs::read_to_string(run.report()).unwrap())
}

fn violates(id: &str, text: &str, alter: impl FnOnce(&mut Run)) {
    assert_violates(&check(Some(&[]), alter).0, &[(id, text)]);
}

fn still_holds(alter: impl FnOnce(&mut Run)) {
    let (verdict, _) = check(Some(&[]), alter);
    assert_exit(&verdict, Exit::Held);
}

/// Alters the real totals from the middle of the run on.
fn later_real_totals(run: &mut Run, alter: impl Fn(u16, &mut LedgerTotals)) {
    let middle = FIRST_INDEX.midpoint(last_index(run));
    for record in &mut run.records {
        match record {
            Record::RealTotals(sample) if sample.log_index > middle => {
                alter(sample.node, &mut sample.totals)
            }
            _ => {}
        }
    }
}

#[test]
fn clean_live_drill_holds_and_names_its_narrowed_checks() {
    let narrowed = |verdict: &Verdict| {
        verdict.narrowed.iter().map(|it| it.checks.last().unwrap().clone()).collect::<Vec<_>>()
    };
    let (first, report) = check(Some(&[]), |_| ());
    assert_eq!((first.exit(), first.drill_id), (Exit::Held, Some(1 << 40)), "{}", summary(&first));
    assert_eq!(narrowed(&first), ["V21", "V13", "V16", "V19", "V26", "V27"]);
    assert!(
        first.narrowed.iter().all(|it| report.contains(&it.why)),
        "the report gives every reason"
    );

    let (second, _) = check(Some(&[earlier_run()]), |_| ());
    assert_eq!(second.exit(), Exit::Held, "{}", summary(&second));
    assert_eq!(narrowed(&second), ["V21", "V13", "V16", "V19", "V26"]);
    let local = verdict_of(&clean(SEED, ORDERS, PER_ROUND));
    let checked = |verdict: &Verdict| {
        verdict.invariants[..12].iter().map(|finding| finding.checked).collect::<Vec<_>>()
    };
    assert_eq!(checked(&second), checked(&local), "V1 to V12 examine as much as in a local run");
    assert_eq!((local.narrowed, local.drill_id), (Vec::new(), None));
}

#[test]
fn v1_order_missing_from_the_earliest_scan() {
    violates("V1", "is missing", |run| {
        let items = run.scans.get_mut(&1).unwrap();
        items.remove(
            items.iter().position(|item| matches!(item.item, Some(Item::Order(_)))).unwrap(),
        );
    });
}

#[test]
fn v11_write_went_to_another_ledger() {
    violates("V11", "holds another command", |run| {
        let place = written(answer(run, 500, is_issue)).receipt.place;
        let entry = run.log.iter_mut().find(|entry| entry.log_index == place.log_index).unwrap();
        entry.commands[place.offset as usize] = admin::LoggedCommand::default();
    });
}

#[test]
fn v13_scans_at_different_indexes_differ() {
    violates("V13", "hold different records", |run| {
        header_of(run.scans.get_mut(&3).unwrap()).scanned_digest = "other".into();
    });
}

#[test]
fn v16_applied_index_goes_back_only_in_a_newer_process() {
    let fall_back = |uptime_ms: Option<u64>| {
        move |run: &mut Run| {
            let is_sample = |record: &Record| matches!(record, Record::Status(_));
            let at = run.records.iter().position(is_sample).unwrap();
            let Record::Status(mut sample) = run.records[at].clone() else {
                unreachable!("it was found above")
            };
            sample.at_ns += 1;
            sample.applied_index -= 1;
            sample.digest = "".into();
            sample.totals = None;
            sample.uptime_ms = uptime_ms.map_or(sample.uptime_ms, Appended);
            run.records.insert(at + 1, Record::Status(sample));
        }
    };
    violates("V16", "applied index went back", fall_back(None));
    still_holds(fall_back(Some(30)));
}

#[test]
fn log_that_begins_after_the_run_is_inconclusive() {
    let (verdict, _) = check(Some(&[]), |run| drop(run.log.remove(0)));
    assert_eq!(verdict.exit_on(FailOn::Safety), Exit::Inconclusive, "{}", summary(&verdict));
}

#[test]
fn v26_real_totals_do_not_balance() {
    violates("V26", "do not balance", |run| {
        later_real_totals(run, |_, totals| totals.received_idr += 1)
    });
}

#[test]
fn v26_replicas_differ_at_one_index() {
    violates("V26", "without a real command", |run| {
        later_real_totals(run, |node, totals| totals.refunds_due += u64::from(node == 2));
    });
}

#[test]
fn v26_real_count_falls() {
    violates("V26", "applied payments fell from 9 to 8", |run| {
        later_real_totals(run, |_, totals| totals.payments_applied -= 1)
    });
}

#[test]
fn v26_drill_orders_count_as_real() {
    violates("V26", "count of orders rose", |run| {
        later_real_totals(run, |_, totals| totals.orders_expired += 1)
    });
}

#[test]
fn v26_real_totals_change_while_only_the_drill_writes() {
    violates("V26", "without a real command", |run| {
        run.log
            .iter_mut()
            .for_each(|entry| entry.commands.retain(|logged| logged.command.is_some()));
    });
}

#[test]
fn v26_received_money_falls_only_with_a_correction() {
    let take_back = |corrections| {
        move |run: &mut Run| {
            later_real_totals(run, |_, totals| {
                totals.received_idr = 80_000;
                totals.issued_value_idr = 80_000;
                totals.corrections = corrections;
                totals.orders_issued = 8;
                totals.orders_voided = 1;
                totals.serials_issued = 8;
                totals.serials_voided = 1;
            });
        }
    };
    violates("V26", "without a correction", take_back(0));
    still_holds(take_back(1));
}

#[test]
fn missing_real_totals_or_retries_are_inconclusive() {
    let without_totals = check(Some(&[]), |run| {
        run.records.retain(|record| !matches!(record, Record::RealTotals(_)))
    });
    for ((verdict, _), rule) in
        [(without_totals, "V26.real_ledger"), (check(None, |_| ()), "V27.earlier_runs")]
    {
        assert_eq!(Summary::of(&verdict).safety, format!("inconclusive: {rule}"));
    }
}

#[test]
fn v27_earlier_drill_lost_a_record_or_answers_differently() {
    let lost = EarlierRun { found: "cd".into(), ..earlier_run() };
    assert_violates(
        &check(Some(&[earlier_run(), lost]), |_| ()).0,
        &[("V27", "not as it left them")],
    );
    let mut executed_again = earlier_run();
    executed_again.retried[0].again = "executed as new: at 9.0".into();
    assert_violates(
        &check(Some(&[executed_again]), |_| ()).0,
        &[("V27", "payment p was answered")],
    );
}
