//! Incomplete evidence. It is the tool's failure, so the verdict is neither held nor violated.

use super::*;

#[test]
fn missing_call_record_is_inconclusive() {
    cannot_confirm("V20", |run| {
        let at = run.records.iter().position(|record| {
            matches!(record, Record::Invoke(Invoke { request: Request::GetOrder { .. }, .. }))
        });
        run.records.remove(at.unwrap());
    });
}

#[test]
fn unfinished_run_is_inconclusive() {
    cannot_confirm("V20", |run| run.records.truncate(run.records.len() - 1));
}

#[test]
fn missing_scan_is_inconclusive() {
    cannot_confirm("V1", |run| {
        run.scans.remove(&2);
    });
}

#[test]
fn unreadable_scan_is_inconclusive() {
    for nodes in [&[2][..], &[1, 2, 3]] {
        cannot_confirm("V20", |run| {
            for (_, scan) in run.scans.iter_mut().filter(|(node, _)| nodes.contains(node)) {
                scan[1_000].item = None;
            }
        });
    }
}

#[test]
fn hole_in_the_log_is_inconclusive() {
    cannot_confirm("V11", |run| {
        run.log.remove(300);
    });
}

#[test]
fn log_without_its_beginning_is_inconclusive() {
    cannot_confirm("V11", |run| run.log.retain(|entry| entry.log_index >= 300));
}

#[test]
fn torn_history_is_inconclusive() {
    let (_root, run) = clean(SEED, ORDERS, PER_ROUND).write_temporary();
    let bytes = std::fs::read(run.history()).unwrap();
    std::fs::write(run.history(), &bytes[..bytes.len() - 3]).unwrap();
    let verdict = recheck(&run).unwrap();
    assert_exit(&verdict, Exit::Inconclusive);
    assert!(summary(&verdict).contains("torn"));
}

#[test]
fn duplicate_return_is_inconclusive() {
    cannot_confirm("V20", |run| {
        let answer = answer(run, 50, is_issue).clone();
        let end = run.records.len() - 1;
        run.records.insert(end, Record::Return(answer));
    });
}

#[test]
fn read_without_return_is_inconclusive() {
    cannot_confirm("V20", |run| {
        let op = answer(run, 50, is_issued_order).op;
        run.records.retain(|record| !matches!(record, Record::Return(answer) if answer.op == op));
    });
}

#[test]
fn write_without_call_record_is_inconclusive() {
    cannot_confirm("V9", |run| {
        let op = answer(run, 500, is_issue).op;
        run.records.retain(|record| !matches!(record, Record::Invoke(invoke) if invoke.op == op));
    });
}

#[test]
fn issued_order_without_its_first_call_is_inconclusive() {
    cannot_confirm("V3", |run| {
        let issue = answer(run, 400, is_issue).op;
        let Request::RecordPayment { order: wanted, .. } = request_of(run, issue) else {
            unreachable!()
        };
        run.records.retain(|record| {
            !matches!(record, Record::Invoke(Invoke { request: Request::PlaceOrder { order, .. }, .. }) if *order == wanted)
        });
    });
}

#[test]
fn every_prefix_of_a_clean_history_is_inconclusive() {
    for (orders, per_round, cuts) in [(400, 24, 150), (ORDERS, PER_ROUND, 20)] {
        let mut run = clean(SEED, orders, per_round);
        let length = run.records.len();
        for cut in (0..length - 1).step_by(length / cuts).rev() {
            run.records.truncate(cut);
            let verdict = verdict_of(&run);
            assert_eq!(
                verdict.exit(),
                Exit::Inconclusive,
                "{orders} orders, cut at {cut}: {}",
                summary(&verdict)
            );
        }
    }
}

#[test]
fn replica_scanned_too_early_is_inconclusive() {
    cannot_confirm("V1", |run| {
        let items = run.scans.get_mut(&3).unwrap();
        items.truncate(1);
        let header = header_of(items);
        let totals = Some(stampede_chaos_proto::admin::Totals::default());
        *header = ScanHeader { node_id: 3, totals, ..Default::default() };
    });
}

#[test]
fn log_exported_too_early_is_inconclusive() {
    let verdict = inconclusive("V11", |run| run.log.truncate(200));
    let v11 = finding_of(&verdict, "V11");
    for why in [
        "responses name a position outside the exported log",
        "reads have an index beyond the exported log",
    ] {
        assert!(
            v11.inconclusive.iter().any(|message| message.text.contains(why)),
            "{why}: {v11:?}"
        );
    }
}

#[test]
fn short_log_does_not_excuse_a_wrong_position() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    run.log.truncate(200);
    // Use several orders, because they are checked in separate shards.
    let moved = (400..408).map(|nth| {
        let elsewhere = written(answer(&mut run, nth - 380, is_placed)).receipt;
        let answer = answer(&mut run, nth, is_placed);
        written(answer).receipt = Receipt { replayed: true, ..elsewhere };
        answer.op.0
    });
    let moved: Vec<u64> = moved.collect();
    let verdict = verdict_of(&run);
    let v11 = finding_of(&verdict, "V11");
    let named: Vec<u64> = v11.shown.iter().flat_map(|shown| shown.ops.clone()).collect();
    assert!(moved.iter().all(|op| named.contains(op)), "{moved:?}: {}", summary(&verdict));
}

#[test]
fn run_without_reads_holds() {
    holds(|run| {
        let reads = invokes(run).filter(|invoke| !invoke.request.is_write());
        let ops: Vec<OpId> = reads.map(|invoke| invoke.op).collect();
        drop_calls(run, &ops);
    });
}

#[test]
fn bounced_payout_beyond_the_exported_log_is_inconclusive() {
    let mut run = crate::fixtures::payouts::with_payouts(SEED, ORDERS, PER_ROUND);
    run.log.truncate(200);

    let verdict = verdict_of(&run);

    assert_exit(&verdict, Exit::Inconclusive);
    let v6 = finding_of(&verdict, "V6");
    assert!(v6.inconclusive.iter().any(|why| why.text.contains("too short to explain")), "{v6:?}");
}
