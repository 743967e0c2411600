//! Tests of the checks for the five failures of 2024.

use stampede_chaos_history::{
    OrderState, PaymentSeen, ProcessEvent, ProcessStep, Receipt, RefundReason, RefundSeen,
    StampingSeen, Written,
};
use stampede_chaos_util::stats::MS;

use super::*;
use crate::State;
use crate::evidence::Op;
use crate::fixtures::{
    AMOUNT_IDR, ORDER, at, call, fault, logged, name, order, paid_at, pay, payment, records,
    refund, scan, shard_with, unknown, with_case, written,
};

/// How often the run reached a failure's situation, and how often the failure happened.
type Tally = (u64, u64);

fn tallies(of_orders: &OrderFailures) -> [Tally; 3] {
    of_orders.findings.each_ref().map(|finding| (finding.checked, finding.violations))
}

fn with_tallies(tallies: [Tally; 3]) -> OrderFailures {
    let mut of_orders = OrderFailures::default();
    for (finding, tally) in of_orders.findings.iter_mut().zip(tallies) {
        (finding.checked, finding.violations) = tally;
    }
    of_orders
}

/// The tallies of paid but no quota, paid twice and burned stamp, for one replica that has applied
/// nine entries.
fn counted(ops: Vec<Op>, records: ScanRecords) -> [Tally; 3] {
    counted_with(ops, Vec::new(), records)
}

/// As `counted`, with a log.
fn counted_with(ops: Vec<Op>, commands: Vec<Command>, records: ScanRecords) -> [Tally; 3] {
    let scans = [(1, scan(1, 9))].into_iter().collect();
    let mut shard = shard_with(ops);
    shard.commands = commands;
    shard.scans = [(1, records)].into_iter().collect();
    with_case(&Evidence { scans, ..Evidence::default() }, &shard, |case| {
        tallies(&OrderFailures::of(case))
    })
}

#[test]
fn accepted_payment_has_serials_or_a_refund() {
    use PaymentOutcome::{AlreadyPaid, Applied};
    let issued = || order(OrderState::Issued);
    let unserved = OrderSeen { serials: None, ..issued() };
    let of_another = OrderSeen { paid_by: Some(name("two")), ..issued() };
    let owed = refund(RefundReason::AlreadyPaid);
    for (op, records, expected) in [
        (paid_at(5), records(&[issued()], &[payment(Applied)], &[]), (1, 0)),
        (paid_at(5), records(&[], &[payment(AlreadyPaid)], &[owed]), (1, 0)),
        (paid_at(5), records(&[], &[], &[]), (1, 1)),
        (paid_at(5), records(&[], &[payment(Applied)], &[]), (1, 1)),
        (paid_at(5), records(&[unserved], &[payment(Applied)], &[]), (1, 1)),
        (paid_at(5), records(&[of_another], &[payment(Applied)], &[]), (1, 1)),
        (paid_at(5), records(&[issued()], &[payment(AlreadyPaid)], &[]), (1, 1)),
        (paid_at(9), records(&[], &[], &[]), (1, 1)),
        // The replica is lagging.
        (paid_at(10), records(&[], &[], &[]), (1, 0)),
        (call(1, [1, 2], pay("one"), unknown()), records(&[], &[], &[]), (0, 0)),
    ] {
        assert_eq!(counted(vec![op.clone()], records)[0], expected, "{op:?}");
    }
    let too_few = OrderSeen { quantity: 4, ..issued() };
    assert_eq!(
        counted(vec![paid_at(5)], records(&[too_few], &[payment(Applied)], &[]))[0],
        (1, 1),
        "one stamp is missing"
    );
    let refunds_alone = records(&[], &[], &[refund(RefundReason::AlreadyPaid)]);
    assert_eq!(counted(vec![paid_at(5)], refunds_alone)[0], (1, 1), "a refund without its payment");
}

#[test]
fn logged_payment_counts_without_a_response() {
    let lost = call(1, [1, 2], pay("one"), unknown());
    let answer = Answer::Recorded { outcome: PaymentOutcome::Applied, serials: None };
    let logged = |log_index| logged(log_index, pay("one"), answer.clone());
    assert_eq!(
        counted_with(vec![lost.clone()], vec![logged(5)], records(&[], &[], &[]))[0],
        (1, 1)
    );
    assert_eq!(
        counted_with(vec![lost], vec![logged(10)], records(&[], &[], &[]))[0],
        (1, 0),
        "the replica is lagging"
    );
}

#[test]
fn second_payment_is_refunded_in_full() {
    use PaymentOutcome::{AlreadyPaid, Applied};
    let named = |id, outcome| PaymentSeen { payment: name(id), ..payment(outcome) };
    let owed = |amount_idr| RefundSeen {
        payment: name("two"),
        amount_idr,
        ..refund(RefundReason::AlreadyPaid)
    };
    let of_another_order = PaymentSeen { order: [2; 16], ..named("two", Applied) };
    let outcome = |payment: &PaymentSeen| WriteAnswer::Noticed { outcome: payment.outcome };
    let reported = |(op, payment): (u64, &PaymentSeen)| {
        let PaymentSeen { payment: name, order, amount_idr, .. } = payment.clone();
        call(
            op,
            [op, op],
            Request::RecordPayment { payment: name, order, amount_idr, details: None },
            written(5, outcome(payment)),
        )
    };
    for (payments, refunds, expected) in [
        (vec![named("one", Applied)], vec![], (0, 0)),
        (vec![named("one", Applied), named("two", AlreadyPaid)], vec![owed(AMOUNT_IDR)], (1, 0)),
        (
            vec![named("one", Applied), named("two", AlreadyPaid)],
            vec![owed(AMOUNT_IDR - 1)],
            (1, 1),
        ),
        (vec![named("one", Applied), named("two", AlreadyPaid)], vec![], (1, 1)),
        (vec![named("one", Applied), named("two", Applied)], vec![], (1, 1)),
        (vec![named("one", Applied), of_another_order], vec![], (0, 0)),
    ] {
        let ops: Vec<Op> = (1..).zip(&payments).map(reported).collect();
        assert_eq!(
            counted(ops.clone(), records(&[], &payments, &refunds))[1],
            expected,
            "{payments:?}"
        );
        // No replica has a record of the second payment.
        let forgotten = counted(ops, records(&[], &payments[..1], &[]))[1];
        assert_eq!(forgotten, (expected.0, expected.0), "{payments:?}");
    }
}

#[test]
fn retried_stamp_gets_the_same_serial() {
    let document = [7; 32];
    let stamp =
        |op, outcome| call(op, [1, 2], Request::StampDocument { order: ORDER, document }, outcome);
    let stamped =
        |number| written(6, WriteAnswer::Stamped { series: *b"A24", number, code: "".into() });
    let on = |number: Option<u64>| {
        let mut records = records(&[], &[], &[]);
        let seen =
            |number| StampingSeen { series: *b"A24", number, place: at(6), stamped_at_ms: 60 };
        records.stampings.extend(number.map(|number| ((ORDER, document), seen(number))));
        records
    };
    let mut never_answered = stamp(1, unknown());
    never_answered.answers.clear();
    for (ops, number, expected) in [
        (vec![stamp(1, unknown()), stamp(2, stamped(5))], Some(5), (1, 0)),
        (vec![stamp(1, unknown()), stamp(2, stamped(5))], None, (1, 0)),
        (vec![stamp(1, unknown()), stamp(2, stamped(5))], Some(6), (1, 1)),
        (vec![stamp(1, unknown()), stamp(2, stamped(5)), stamp(3, stamped(6))], Some(5), (1, 1)),
        (vec![never_answered, stamp(2, stamped(5))], Some(5), (1, 0)),
        // No response was lost, or no serial was returned afterwards.
        (vec![stamp(1, stamped(5)), stamp(2, stamped(5))], Some(6), (0, 0)),
        (vec![stamp(1, unknown()), stamp(2, unknown())], Some(5), (0, 0)),
        (vec![stamp(1, unknown()), stamp(2, written(6, WriteAnswer::Cancelled))], Some(5), (0, 0)),
    ] {
        assert_eq!(counted(ops.clone(), on(number))[2], expected, "{ops:?} {number:?}");
    }
    // The lost call used up number 5, but the retry and the replica have another number.
    let first = || {
        logged(
            6,
            Request::StampDocument { order: ORDER, document },
            Answer::Stamped { series: *b"A24", number: 5 },
        )
    };
    let tries = |number| vec![stamp(1, unknown()), stamp(2, stamped(number))];
    assert_eq!(counted_with(tries(6), vec![first()], on(Some(6)))[2], (1, 1));
    assert_eq!(counted_with(tries(5), vec![first()], on(Some(5)))[2], (1, 0));
    let counts = |stamped| {
        let mut records = on(Some(5));
        records.orders.insert(ORDER, OrderSeen { stamped, ..order(OrderState::Issued) });
        records
    };
    assert_eq!(
        [1, 2].map(|stamped| counted(tries(5), counts(stamped))[2]),
        [(1, 0), (1, 1)],
        "two are used up, but only one is on a document"
    );
}

#[test]
fn shard_results_add_up() {
    let of = |n| [(n, 2 * n), (3 * n, 4 * n), (5 * n, 6 * n)];
    let mut all = with_tallies(of(2));
    all.merge(with_tallies(of(3)));
    assert_eq!(tallies(&all), of(5));
}

/// Node 3 is down from 100 to 200 ms.
fn an_outage() -> Evidence {
    let step = |at_ms: u64, step| ProcessEvent { at_ns: at_ms * MS, node: 3, step };
    let exited = ProcessStep::Exited { code: None, signal: Some(9) };
    let mut evidence = Evidence { last_ns: 300 * MS, ..crate::fixtures::three_nodes() };
    evidence.processes.extend([step(100, exited), step(200, ProcessStep::Ready)]);
    evidence
}

#[test]
fn only_writes_within_an_outage_are_counted() {
    let accepted = |sent_ms: u64, answered_ms: u64| {
        let write = Acknowledged {
            intended_ns: sent_ms * MS,
            invoked_ns: sent_ms * MS,
            returned_ns: answered_ms * MS,
        };
        accepted_in_outages(&an_outage(), &[write])
    };
    assert_eq!([accepted(100, 100), accepted(100, 199), accepted(150, 160)], [1; 3]);
    assert_eq!(
        [accepted(99, 100), accepted(90, 99), accepted(100, 200), accepted(201, 202)],
        [0; 4]
    );
}

#[test]
fn orders_and_payments_both_continue_during_an_outage() {
    // `orders` and `payments` count the accepted and the failed calls. `faults` is the number of
    // faults at that time.
    let happens_beside = |faults: u32, orders: [usize; 2], payments: [usize; 2]| {
        let mut evidence = an_outage();
        let slow = |number| fault(number, "slow-leader", 1, 90 * MS..150 * MS);
        evidence.faults.extend((0..faults).flat_map(slow));
        evidence.facts.bounds.first_success_ms = 10;
        for (request, [accepted, not]) in
            [(crate::fixtures::place(3), orders), (pay("one"), payments)]
        {
            let done = written(5, WriteAnswer::Cancelled);
            let calls = vec![(done, accepted), (unknown(), not)]
                .into_iter()
                .flat_map(|(outcome, count)| vec![outcome; count]);
            let calls = calls.map(|outcome| {
                CallSummary::of(&call(1, [120 * MS, 130 * MS], request.clone(), outcome))
            });
            evidence.moments.extend(calls);
        }
        unreachable(&evidence, &[], None).violations
    };
    let happens = |orders, payments| happens_beside(1, orders, payments);
    assert_eq!(happens([1, TRIED_MIN], [1, TRIED_MIN]), 0);
    assert_eq!(happens([TRIED_MIN, 0], [0, TRIED_MIN]), 1, "no payment gets through");
    assert_eq!(happens([0, TRIED_MIN], [0, TRIED_MIN - 1]), 1, "too few payments to say");
    assert_eq!(
        happens_beside(2, [0, TRIED_MIN], [0, TRIED_MIN]),
        0,
        "the outage cannot be attributed to one fault"
    );
}

#[test]
fn failures_include_the_findings_of_their_invariants() {
    let due = Request::ListRefundsDue { page_size: 1, page_token: "".into(), after: None };
    let read = crate::fixtures::read(stampede_chaos_history::ReadAnswer::Absent);
    let other = |op| CallSummary::of(&call(op, [1, 2], pay("one"), read.clone()));
    let unanswered = CallSummary::of(&call(4, [1, 2], due.clone(), unknown()));
    let summaries =
        vec![CallSummary::of(&call(1, [1, 2], due, read.clone())), unanswered, other(2), other(3)];
    let evidence = Evidence { moments: summaries, ..an_outage() };
    let found = |id: &str, checked, violations| {
        let mut finding = Finding::new(id, "");
        finding.checked = checked;
        finding.violations = violations;
        finding
    };
    let findings = [found("V1", 70, 7), found("V12", 20, 2), found("V14", 30, 3)];
    let mut replay = Replay::default();
    replay.wrong_refund_lists = 10;
    let write = Acknowledged { intended_ns: 110 * MS, invoked_ns: 110 * MS, returned_ns: 120 * MS };
    let reported = |findings: &[Finding]| -> Vec<(String, u64, u64)> {
        let failures = failures_2024(
            &evidence,
            &replay,
            &[write],
            with_tallies([(1, 2), (3, 4), (5, 6)]),
            findings,
        );
        failures
            .into_iter()
            .map(|failure| (failure.id, failure.checked, failure.violations))
            .collect()
    };
    let expected = |unreachable, unknown: (u64, u64)| {
        [
            ("paid-but-no-quota".to_owned(), 1, 2),
            ("paid-twice".to_owned(), 3, 4),
            ("burned-stamp".to_owned(), 5, 6),
            ("unreachable".to_owned(), 1, unreachable),
            ("unknown".to_owned(), unknown.0, unknown.1),
        ]
    };
    assert_eq!(reported(&findings), expected(3, (21, 12)));
    assert_eq!(reported(&[]), expected(0, (1, 10)));
}

#[test]
fn replayed_response_counts_as_accepted() {
    let replayed = Written {
        receipt: Receipt { place: at(5), replayed: true, term: 1 },
        answer: WriteAnswer::Noticed { outcome: PaymentOutcome::Applied },
    };
    assert_eq!(call(1, [1, 2], pay("one"), Outcome::Written(replayed)).accepted_at(), Some(5));
    assert_eq!(
        call(1, [1, 2], pay("one"), crate::fixtures::refused("PAYMENT_ID_REUSED")).accepted_at(),
        None
    );
}

#[test]
fn untried_failure_is_inconclusive_only_if_provoked() {
    let of = |provoked: &[String]| conclude(new(FailureOf2024::BurnedStamp), provoked);
    assert_eq!(of(&[]).state(), State::NotProvoked);
    assert_eq!(of(&["unknown".to_owned()]).state(), State::NotProvoked);
    let provoked = of(&["burned-stamp".to_owned()]);
    assert!(
        provoked.state() == State::Inconclusive
            && provoked.inconclusive[0].text.contains("never reached that situation"),
        "{provoked:?}"
    );
    let mut finding = new(FailureOf2024::BurnedStamp);
    finding.checked = 3;
    assert_eq!(conclude(finding, &["burned-stamp".to_owned()]).state(), State::Held);
}

#[test]
fn verdict_of_an_older_tool_is_readable() {
    let old =
        r#"{"name":"paid-twice","what":"whole","shown_by":["V5"],"checked":7,"violations":0}"#;
    let old: Finding = serde_json::from_str(old).unwrap();
    assert_eq!((old.state(), old.checked), (State::Held, 7));
}

#[test]
fn payment_refused_in_the_log_is_not_counted() {
    let refused = logged(
        5,
        pay("one"),
        Answer::Refused { reason: "PAYMENT_ID_REUSED".into(), differs: vec![] },
    );
    assert_eq!(counted_with(Vec::new(), vec![refused], records(&[], &[], &[]))[0], (0, 0));
}

#[test]
fn lost_payment_is_reported_with_its_name_and_calls() {
    let evidence =
        Evidence { scans: [(1, scan(1, 9))].into_iter().collect(), ..Evidence::default() };
    let shard = shard_with(vec![paid_at(5), call(2, [3, 4], pay("one"), unknown())]);
    let reported =
        with_case(&evidence, &shard, |case| OrderFailures::of(case).findings[0].shown[0].clone());
    assert_eq!(reported.ops, [1, 2]);
    assert!(reported.text.starts_with("payment midtrans/one was accepted"), "{reported:?}");
}

#[test]
fn adjacent_faults_do_not_excuse_an_outage() {
    let mut evidence = an_outage();
    evidence.facts.bounds.first_success_ms = 10;
    for (number, from_ms, to_ms) in [(1, 50, 100), (2, 100, 200), (3, 200, 250)] {
        evidence.faults.extend(fault(number, "slow-leader", 1, from_ms * MS..to_ms * MS));
    }
    let unanswered = call(1, [120 * MS, 130 * MS], pay("one"), unknown());
    evidence.moments.resize_with(TRIED_MIN, || CallSummary::of(&unanswered));
    let found = unreachable(&evidence, &[], None);
    assert!(
        found.violations == 1 && found.shown[0].text.ends_with("payments was accepted"),
        "{found:?}"
    );
}
