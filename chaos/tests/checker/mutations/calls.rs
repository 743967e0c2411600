//! Mutations of the responses to calls (V8 to V12, V17, V22).

use super::after_issue::is_issued_serial;
use super::*;
use crate::fixtures::{place_order, wire_command};

#[test]
fn v8_v17_repeated_notification_takes_effect_again() {
    flags_answer(&["V17", "V8"], 30, is_repeated_issue, execute_again);
}

#[test]
fn v8_v17_accepted_notification_refused_on_repeat() {
    flags(&["V17", "V8", "V11"], |run| {
        let place = Some(Place { log_index: last_index(run), offset: 0 });
        let answer = answer(run, 30, is_repeated_issue);
        answer.outcome = Outcome::Refused {
            reason: "PAYMENT_ID_REUSED".into(),
            field: "amount_idr".into(),
            place,
            term: 3,
        };
        answer.op
    });
}

#[test]
fn v9_refused_call_took_effect() {
    flags_answer(&["V9"], 500, is_issue, |answer| {
        answer.outcome = refused("STOCK_EXHAUSTED", None);
    });
}

#[test]
fn v9_not_done_call_took_effect() {
    flags_answer(&["V9"], 500, is_placed, |answer| {
        answer.outcome = Outcome::NotDone { reason: "NO_LEADER".into() };
    });
}

fn is_not_done(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::NotDone { .. })
}

/// Turns the first call that was not done into `asked`, rejected with `DISK_LOW`.
fn reject_with_disk_low(run: &mut Run, asked: Request) -> OpId {
    let answer = answer(run, 0, is_not_done);
    answer.outcome = Outcome::NotDone { reason: "DISK_LOW".into() };
    let op = answer.op;
    invoke_of(run, op).request = asked;
    op
}

#[test]
fn v9_disk_low_for_a_call_that_is_no_new_order() {
    let order = [0xd1; 16];
    // A new order may be rejected.
    holds(|run| {
        reject_with_disk_low(run, place_order(order, 1));
    });
    flags(&["V9"], |run| reject_with_disk_low(run, Request::CancelOrder { order }));
}

#[test]
fn v10_issued_order_awaits_payment_again() {
    flags_answer(&["V10", "V11"], 200, is_issued_order, |answer| {
        shown_order(answer).state = OrderState::AwaitingPayment;
    });
}

#[test]
fn v10_v11_stale_read() {
    flags_answer(&["V11", "V10"], 700, is_issued_order, |answer| {
        let read = read_of(answer);
        read.read_index = read.read_index.map(|index| index - 10);
    });
}

#[test]
fn v11_swapped_positions() {
    flags(&["V11"], |run| {
        let other = written(answer(run, 100, is_placed)).receipt;
        let answer = answer(run, 600, is_placed);
        let op = answer.op;
        let mine = std::mem::replace(&mut written(answer).receipt, other);
        written(self::answer(run, 100, is_placed)).receipt = mine;
        op
    });
}

#[test]
fn v11_swapped_positions_within_an_entry() {
    flags(&["V11"], |run| {
        let one = answer(run, 600, is_placed);
        let op = one.op;
        let mine = written(one).receipt.place;
        let is_beside = |outcome: &Outcome| match outcome {
            Outcome::Written(there) => {
                there.receipt.place.log_index == mine.log_index && there.receipt.place != mine
            }
            _ => false,
        };
        let beside = written(answer(run, 0, |outcome| is_placed(outcome) && is_beside(outcome)));
        let other = std::mem::replace(&mut beside.receipt.place, mine);
        written(answer_of(run, op)).receipt.place = other;
        op
    });
}

#[test]
fn v11_reordered_commands_within_an_entry() {
    flags(&["V11"], |run| {
        let is_wanted =
            |entry: &&mut ExportLogResponse| entry.log_index > 100 && entry.commands.len() > 1;
        run.log.iter_mut().find(is_wanted).unwrap().commands.swap(0, 1);
    });
}

#[test]
fn v11_read_at_an_uncommitted_index() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    // A cancelled order never changes, so the read's content stays correct.
    let is_cancelled = |outcome: &Outcome| matches!(shown(outcome), Some(ReadAnswer::Order(order)) if order.state == OrderState::Cancelled);
    let answer = answer(&mut run, 20, is_cancelled);
    let op = answer.op.0;
    let next = read_of(answer).read_index.unwrap() + 1;
    let time_ms = run.log.iter().find(|entry| entry.log_index == next).unwrap().proposed_at_ms;
    let read = read_of(answer_of(&mut run, OpId(op)));
    read.read_index = Some(next);
    read.ledger_time_ms = time_ms;
    let verdict = verdict_of(&run);
    let v11 = finding_of(&verdict, "V11");
    let is_early = |shown: &Violation| {
        shown.ops.contains(&op) && shown.text.contains("had been reported before it was sent")
    };
    assert!(!v11.shown.is_empty() && v11.shown.iter().all(is_early), "{}", summary(&verdict));
}

/// Each call with its response.
fn ops(run: &Run) -> Vec<Op> {
    let mut ops: Vec<Op> = Vec::new();
    for record in &run.records {
        match record {
            Record::Invoke(invoke) => {
                ops.push(Op {
                    nth: u32::try_from(ops.len()).unwrap(),
                    invoke: invoke.clone(),
                    answers: Default::default(),
                });
            }
            Record::Return(Return { op, at_ns, outcome }) => {
                let op = ops.iter_mut().rfind(|there| there.invoke.op == *op).unwrap();
                op.answers.push(Answered {
                    at_ns: *at_ns,
                    outcome: outcome.clone(),
                    is_late: false,
                });
            }
            _ => {}
        }
    }
    ops
}

#[test]
fn v11_search_alone_finds_an_impossible_response() {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    let sampled = |answer: &&mut Return| match &answer.outcome {
        Outcome::Read(Read { answer: ReadAnswer::Order(order), .. }) => {
            order.state == OrderState::Issued
                && u16::from_be_bytes([order.order[14], order.order[15]]).is_multiple_of(100)
        }
        _ => false,
    };
    let answer = answers(&mut run).find(sampled).unwrap();
    read_of(answer).answer = ReadAnswer::Absent;
    let op = answer.op;
    let mut finding = Finding::new("V11", "the search alone");
    linearizability_search::search_orders(&ops(&run), &mut finding);
    assert!(finding.shown.iter().any(|shown| shown.ops.contains(&op.0)), "{finding:?}");
}

#[test]
fn v12_call_without_response_stays_unknown() {
    cannot_confirm("V12", |run| {
        let op = answer(run, 0, |outcome| {
            matches!(outcome, Outcome::Written(Written { answer: WriteAnswer::SeriesOpened, .. }))
        })
        .op;
        run.records.retain(|record| !matches!(record, Record::Return(answer) if answer.op == op));
    });
}

fn is_refused(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Refused { place: Some(_), .. })
}

#[test]
fn v17_accepted_notification_missing_from_log() {
    flags_answer(&["V17", "V11"], 30, is_issue, |answer| {
        written(answer).receipt.place.offset += 5_000;
    });
}

#[test]
fn v9_refusal_without_position() {
    flags_answer(&["V9"], 3, is_refused, |answer| {
        let Outcome::Refused { place, .. } = &mut answer.outcome else { unreachable!() };
        *place = None;
    });
}

#[test]
fn v9_unlisted_refusal_reason() {
    // A timeout that never reached the log is reported as a refusal.
    flags_answer(&["V9"], 0, is_not_done, |answer| {
        answer.outcome = refused_unlogged("OUTCOME_UNKNOWN");
    });
}

#[test]
fn v9_refused_command_that_no_client_sent() {
    flags(&["V9"], |run| {
        let op = answer(run, 5, is_refused_for("ORDER_ID_REUSED")).op;
        drop_calls(run, &[op]);
    });
}

#[test]
fn v11_reused_id_without_differing_field() {
    flags_answer(&["V11"], 5, is_refused_for("ORDER_ID_REUSED"), |answer| {
        let Outcome::Refused { field, .. } = &mut answer.outcome else { unreachable!() };
        *field = "".into();
    });
}

#[test]
fn v9_refused_read() {
    flags_answer(&["V9"], 200, is_issued_order, |answer| {
        answer.outcome = refused("ORDER_EXPIRED", None);
    });
}

#[test]
fn v11_only_unanswered_reads_is_inconclusive() {
    cannot_confirm("V11", |run| {
        for answer in answers(run).filter(|answer| matches!(answer.outcome, Outcome::Read(_))) {
            answer.outcome = unknown();
        }
    });
}

#[test]
fn v9_later_unknown_call_does_not_explain_an_effect() {
    flags(&["V9"], |run| {
        let answer = answer(run, 500, is_placed);
        answer.outcome = Outcome::NotDone { reason: "NO_LEADER".into() };
        let op = answer.op;
        let request = request_of(run, op);
        let at_ns = heal_ns(run) + 50_000_000;
        append(run, at_ns, Purpose::Retry, request, at_ns + 1_000, unknown());
        op
    });
}

#[test]
fn v11_read_without_index() {
    for is_stale in [false, true] {
        flags(&["V11"], |run| {
            let answer = answer(run, 200, is_issued_order);
            let op = answer.op;
            let read = read_of(answer);
            read.read_index = None;
            if let Request::GetOrder { consistency, .. } = &mut invoke_of(run, op).request
                && is_stale
            {
                *consistency = Consistency::Stale;
            }
            op
        });
    }
}

#[test]
fn v11_first_execution_reported_as_replay() {
    let is_cancel = |outcome: &Outcome| {
        matches!(outcome, Outcome::Written(Written { answer: WriteAnswer::Cancelled, .. }))
    };
    flags_answer(&["V11"], 20, is_cancel, |answer| written(answer).receipt.replayed = true);
}

#[test]
fn v11_times_differ_from_the_log() {
    flags_answer(&["V11"], 200, is_issued_order, |answer| read_of(answer).ledger_time_ms += 1);
    flags_answer(&["V11"], 200, is_issued_serial, |answer| {
        let ReadAnswer::SerialIssued { issued_at_ms, .. } = &mut read_of(answer).answer else {
            unreachable!()
        };
        *issued_at_ms += 1;
    });
}

/// Appends a call with an unknown outcome, one second after the heal.
fn unknown_order(run: &mut Run) -> (OpId, u64) {
    run.facts.bounds.known_within_ms = 500;
    let at_ns = heal_ns(run) + 1_000_000_000;
    let place = place_order([7; 16], 1);
    (append(run, at_ns, Purpose::Retry, place, at_ns + 1_000, unknown()), at_ns)
}

/// Appends a lookup that reports that order as absent.
fn ask_for_it(run: &mut Run, purpose: Purpose, consistency: Consistency, asked_ns: u64) {
    let absent = Outcome::Read(Read {
        read_index: Some(last_index(run)),
        ledger_time_ms: 0,
        answer: ReadAnswer::Absent,
    });
    let question = Request::GetOrder { order: [7; 16], consistency };
    append(run, asked_ns, purpose, question, asked_ns + 1_000, absent);
}

fn unknown_and_asked(run: &mut Run, consistency: Consistency, after_ms: u64) -> OpId {
    let (op, at_ns) = unknown_order(run);
    ask_for_it(run, Purpose::Retry, consistency, at_ns + after_ms * 1_000_000);
    op
}

#[test]
fn v12_bound_counts_from_the_end_of_the_call() {
    holds(|run| {
        unknown_and_asked(run, Consistency::Linearizable, 400);
    });
    misses(&["V12"], |run| unknown_and_asked(run, Consistency::Linearizable, 600));
}

#[test]
fn v12_time_before_the_lookup_is_not_counted() {
    holds(|run| {
        let (_, at_ns) = unknown_order(run);
        ask_for_it(run, Purpose::Ask, Consistency::Linearizable, at_ns + 9_000_000_000);
    });
    misses(&["V12"], |run| {
        let (op, at_ns) = unknown_order(run);
        let question = Request::GetOrder { order: [7; 16], consistency: Consistency::Linearizable };
        let asked_ns = at_ns + 9_000_000_000;
        append(run, asked_ns, Purpose::Ask, question, asked_ns + 400_000_000, unknown());
        ask_for_it(run, Purpose::Ask, Consistency::Linearizable, at_ns + 9_600_000_000);
        op
    });
}

#[test]
fn v12_absent_write_takes_effect_later() {
    flags(&["V12"], |run| {
        let (op, at_ns) = unknown_order(run);
        ask_for_it(run, Purpose::Ask, Consistency::Linearizable, at_ns + 1_000_000_000);
        append_entry(run).commands.push(wire_command(&place_order([7; 16], 1)));
        op
    });
}

#[test]
fn v12_stale_read_resolves_nothing() {
    cannot_confirm("V12", |run| {
        unknown_and_asked(run, Consistency::Stale, 400);
    });
}

#[test]
fn v22_payment_shed_while_order_admitted() {
    flags_answer(&["V22"], 400, is_issue, |answer| {
        answer.outcome = Outcome::NotDone { reason: "OVERLOADED".into() };
    });
}

#[test]
fn v22_timed_out_payment_counts_only_under_overload() {
    for goodput_share in [None, Some(0.01)] {
        let mut run = clean(SEED, ORDERS, PER_ROUND);
        run.facts.bounds.goodput_share = goodput_share;
        let answer = answer(&mut run, 400, is_issue);
        answer.at_ns += 10_000_000_000;
        answer.outcome = Outcome::NotDone { reason: "NOT_IN_TIME".into() };
        let verdict = verdict_of(&run);
        let v22 = finding_of(&verdict, "V22");
        assert_eq!(v22.violations > 0, goodput_share.is_some(), "{}", summary(&verdict));
    }
}

#[test]
fn v22_surge_with_low_goodput_or_no_shedding() {
    cannot_confirm("V22", |run| run.facts.bounds.goodput_share = Some(0.01));
    let verdict = violated(&["V22"], |run| {
        // No surge issues a thousand times what the run issues at its best.
        run.facts.bounds.goodput_share = Some(1_000.0);
    });
    // Goodput is an objective. Safety is inconclusive, because nothing was shed and the order of
    // shedding went untested.
    assert_eq!(
        (verdict.safety, verdict.objectives),
        (Some(Ruling::Inconclusive), Some(Objectives::Missed))
    );
}

#[test]
fn v11_logged_order_has_another_account() {
    flags(&["V11"], |run| {
        let wanted = answer(run, 500, is_placed).op;
        if let Request::PlaceOrder { account, .. } = &mut invoke_of(run, wanted).request {
            *account = "another-account".into();
        }
        wanted
    });
}
