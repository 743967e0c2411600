//! Tests of the check that unknown outcomes are resolved (V12).

use stampede_chaos_history::{
    Bounds, Consistency, OrderSeen, PaymentOutcome, PaymentSeen, Read, RefundReason, RefundSeen,
    RunFacts, SettlementSeen, WriteAnswer,
};
use stampede_chaos_model::{Answer, Reply};

use super::*;
use crate::evidence::{Answered, Evidence};
use crate::fixtures::{
    ORDER, OTHER_ORDER, at, call, get_payment, logged, not_done, open_series, order, pay, payment,
    place, placed_at, policy, refund, run_check, settle, shard_with, unknown, written,
};

const HEAL_MS: u64 = 100;
const FRESH_MS: u64 = 150;
const LOOK: Request = Request::GetOrder { order: ORDER, consistency: Consistency::Linearizable };
const CANCEL: Request = Request::CancelOrder { order: ORDER };

fn ms([sent_ms, ended_ms]: [u64; 2]) -> [u64; 2] {
    [sent_ms * MS, ended_ms * MS]
}

/// The heal is at 100 ms and a fresh write at 150 ms. The bound is 500 ms.
fn evidence() -> Evidence {
    let bounds = Bounds { known_within_ms: 500, ..Bounds::default() };
    Evidence {
        phases: vec![(HEAL_MS * MS, Phase::Heal)],
        fresh_write_ns: Some(FRESH_MS * MS),
        facts: RunFacts { bounds, ..RunFacts::default() },
        ..Evidence::default()
    }
}

/// The response to a read at index 5.
fn read(answer: ReadAnswer) -> Outcome {
    Outcome::Read(Read { read_index: Some(5), ledger_time_ms: 1, answer })
}

fn absent() -> (Request, Outcome) {
    (LOOK, read(ReadAnswer::Absent))
}

fn asked(purpose: Purpose, times: [u64; 2], (request, outcome): (Request, Outcome)) -> Op {
    let mut op = call(2, ms(times), request, outcome);
    op.invoke.purpose = purpose;
    op
}

fn check(ops: Vec<Op>) -> Finding {
    run_check(&evidence(), &shard_with(ops), unknowns_become_known)
}

/// Checks an order that was given up at 20 ms, followed by `others`.
fn after_giving_up(others: Vec<Op>) -> Finding {
    check([vec![call(1, ms([10, 20]), place(3), unknown())], others].concat())
}

/// Counts the checks, violations and inconclusive reasons of [`after_giving_up`].
fn known(others: Vec<Op>) -> (u64, u64, usize) {
    after_giving_up(others).counts()
}

#[test]
fn fresh_write_delay_at_one_node_is_not_counted() {
    let late = |purpose| known(vec![asked(purpose, [700, 710], (place(3), placed_at(5)))]);
    assert_eq!([Purpose::FreshWrite, Purpose::Retry].map(late), [(1, 0, 0), (1, 1, 0)]);
}

#[test]
fn absence_is_not_final_without_a_fresh_write() {
    let shard = shard_with(vec![
        call(1, ms([10, 20]), place(3), unknown()),
        asked(Purpose::Ask, [200, 210], absent()),
    ]);
    let doubts = |fresh_write_ns| {
        run_check(&Evidence { fresh_write_ns, ..evidence() }, &shard, unknowns_become_known)
            .conclude()
            .inconclusive
            .len()
    };
    assert_eq!([Some(FRESH_MS * MS), None].map(doubts), [0, 1]);
}

#[test]
fn retry_or_linearizable_read_resolves_an_unknown() {
    let placed = || (place(3), placed_at(5));
    let stale = (Request::GetOrder { order: ORDER, consistency: Consistency::Stale }, absent().1);
    let of_another = (
        Request::GetOrder { order: OTHER_ORDER, consistency: Consistency::Linearizable },
        absent().1,
    );
    let retry = |times, called| vec![asked(Purpose::Retry, times, called)];
    for (others, expected) in [
        (retry([30, 40], placed()), (1, 0, 0)),
        (retry([30, 600], absent()), (1, 0, 0)),
        (retry([30, 601], absent()), (1, 1, 0)),
        // The call is given up at 20 ms. A retry that is sent earlier does not resolve it.
        (retry([20, 40], absent()), (1, 0, 0)),
        (retry([19, 40], absent()), (1, 0, 1)),
        (retry([30, 40], stale), (1, 0, 1)),
        (retry([30, 40], of_another), (1, 0, 1)),
        (retry([30, 40], (place(2), placed().1)), (1, 0, 1)),
        (retry([30, 40], (CANCEL, written(6, WriteAnswer::Cancelled))), (1, 0, 1)),
        (retry([30, 40], (place(3), not_done("NO_LEADER"))), (1, 0, 1)),
        (vec![], (1, 0, 1)),
    ] {
        assert_eq!(known(others.clone()), expected, "{others:?}");
    }
}

#[test]
fn messages_describe_late_and_unresolved_outcomes() {
    let message_for = |others: Vec<Op>| {
        let finding = after_giving_up(others);
        [finding.texts(), finding.reasons()].concat().join("; ")
    };
    let question = |outcome| asked(Purpose::Ask, [200, 210], (LOOK, outcome));
    let late = || message_for(vec![asked(Purpose::Retry, [30, 1_000], absent())]);
    for (text, expected) in [
        (message_for(vec![]), "it was never retried or looked up"),
        (message_for(vec![question(unknown())]), "no retry or lookup resolved it"),
        (late(), "became known 900 ms after"),
        (late(), "the bound is 500 ms"),
    ] {
        assert!(text.contains(expected), "{text}: {expected}");
    }
}

#[test]
fn bound_counts_from_heal_call_end_or_lookup() {
    assert_eq!(known(vec![asked(Purpose::Ask, [5_000, 5_500], absent())]), (1, 0, 0));
    assert_eq!(known(vec![asked(Purpose::Ask, [5_000, 5_501], absent())]), (1, 1, 0));
    let late = |times| {
        vec![
            asked(Purpose::Ask, [5_000, 5_100], (LOOK, unknown())),
            asked(Purpose::Ask, times, absent()),
        ]
    };
    assert_eq!((known(late([5_200, 5_500])), known(late([5_200, 5_501]))), ((1, 0, 0), (1, 1, 0)));
    // The call was given up long after the heal.
    let given_up_at = |ended_ms: u64, known_ms: u64| {
        let given_up = call(1, ms([10, ended_ms]), place(3), unknown());
        let message_for = asked(Purpose::Retry, [ended_ms, known_ms], absent());
        check(vec![given_up, message_for]).violations
    };
    assert_eq!((given_up_at(1_000, 1_500), given_up_at(1_000, 1_501)), (0, 1));
}

#[test]
fn late_response_resolves_a_call_but_no_read_resolves_a_stamp() {
    let mut late = call(1, ms([10, 20]), place(3), unknown());
    let outcome = placed_at(5);
    late.answers.push(Answered { at_ns: 90 * MS, outcome, is_late: true });
    assert_eq!(check(vec![late.clone()]).inconclusive.len(), 0);
    let stamp = call(
        1,
        ms([10, 20]),
        Request::StampDocument { order: ORDER, document: [7; 32] },
        unknown(),
    );
    let read = asked(Purpose::Retry, [30, 40], absent());
    assert_eq!(check(vec![stamp, read]).inconclusive.len(), 1);
    // A completed write was never unknown, and a lost read needs no resolution.
    let done = call(1, ms([10, 20]), CANCEL, written(5, WriteAnswer::Cancelled));
    let lost_read = call(1, ms([10, 20]), LOOK, unknown());
    assert_eq!(check(vec![done, lost_read]).checked, 0);
}

#[test]
fn each_kind_of_write_is_resolved_by_its_record() {
    let set = || Request::SetPolicy { version: 1, void_refund_percent: 60, void_window_ms: 1 };
    for (request, question, outcome) in [
        (pay("one"), get_payment(), read(ReadAnswer::Absent)),
        (settle("one", 1), get_payment(), read(ReadAnswer::Absent)),
        (set(), Request::GetPolicy, read(ReadAnswer::Policy(policy(1, None)))),
        (CANCEL, LOOK, read(ReadAnswer::Absent)),
        (Request::VoidOrder { order: ORDER }, LOOK, read(ReadAnswer::Absent)),
        (open_series(1, 10), open_series(1, 10), written(5, WriteAnswer::SeriesOpened)),
    ] {
        let given_up = call(1, ms([10, 20]), request.clone(), unknown());
        let message_for = asked(Purpose::Ask, [200, 210], (question, outcome));
        let finding = check(vec![given_up, message_for]);
        assert_eq!((finding.checked, finding.inconclusive.len()), (1, 0), "{request:?}");
    }
}

/// Counts violations when a call was given up, a lookup at `asked_ms` returned `answer` at index 5,
/// and the call is in the log at `log_index`.
fn came_after(
    request: Request,
    asked_ms: u64,
    shown: (Request, ReadAnswer),
    log_index: u64,
) -> u64 {
    let command = logged(log_index, request.clone(), Answer::Cancelled);
    came_as(request, asked_ms, shown, command)
}

fn came_as(
    request: Request,
    asked_ms: u64,
    (question, answer): (Request, ReadAnswer),
    command: Command,
) -> u64 {
    let given_up = call(1, ms([10, 20]), request, unknown());
    let lookup = asked(Purpose::Ask, [asked_ms, asked_ms + 10], (question, read(answer)));
    let mut shard = shard_with(vec![given_up, lookup]);
    shard.commands = vec![command];
    run_check(&evidence(), &shard, unknowns_become_known).violations
}

#[test]
fn write_absent_after_a_fresh_write_never_appears() {
    let absent = || (LOOK, ReadAnswer::Absent);
    assert_eq!(came_after(place(3), 200, absent(), 6), 1);
    assert_eq!(came_after(place(3), FRESH_MS, absent(), 6), 1);
    assert_eq!(came_after(place(3), FRESH_MS - 1, absent(), 6), 0, "a node may still have had it");
    assert_eq!(came_after(place(3), 200, absent(), 5), 0, "it is at the index of the lookup");
    let command = |request, replayed, answer| Command {
        place: at(6),
        request,
        reply: Reply { place: at(6), replayed, answer },
    };
    assert_eq!(
        came_as(place(3), 200, absent(), command(place(3), true, Answer::Cancelled)),
        0,
        "a replay has no effect"
    );
    let refused = Answer::Refused { reason: "STOCK_EXHAUSTED".into(), differs: vec![] };
    assert_eq!(came_as(place(3), 200, absent(), command(place(3), false, refused)), 0);
    assert_eq!(
        came_as(place(3), 200, absent(), command(place(2), false, Answer::Cancelled)),
        0,
        "it is another request"
    );
    // A completed call needs no lookup, whatever an older state shows.
    let done = call(1, ms([10, 20]), CANCEL, written(6, WriteAnswer::Cancelled));
    let waits = (LOOK, read(ReadAnswer::Order(Box::new(order(OrderState::AwaitingPayment)))));
    let given_up = call(3, ms([10, 20]), place(3), unknown());
    let mut shard = shard_with(vec![done, asked(Purpose::Ask, [200, 210], waits), given_up]);
    shard.commands = vec![command(CANCEL, false, Answer::Cancelled)];
    assert_eq!(run_check(&evidence(), &shard, unknowns_become_known).violations, 0);
}

#[test]
fn absence_is_inferred_from_the_record_state() {
    let order_is = |state| (LOOK, ReadAnswer::Order(Box::new(order(state))));
    let stamped = OrderSeen { stamped: 1, ..order(OrderState::Issued) };
    let payment_is = |refund| {
        let seen = PaymentSeen { refund, ..payment(PaymentOutcome::AlreadyPaid) };
        (get_payment(), ReadAnswer::Payment(Box::new(seen)))
    };
    let settled = SettlementSeen { reference: "back".into(), place: at(4), settled_at_ms: 40 };
    let due = || refund(RefundReason::AlreadyPaid);
    let policy_is = |version| (Request::GetPolicy, ReadAnswer::Policy(policy(version, None)));
    let set = || Request::SetPolicy { version: 2, void_refund_percent: 60, void_window_ms: 1 };
    let void = || Request::VoidOrder { order: ORDER };
    for (request, shown, is_denied) in [
        (CANCEL, order_is(OrderState::AwaitingPayment), true),
        (CANCEL, order_is(OrderState::Cancelled), false),
        (void(), order_is(OrderState::Issued), true),
        (void(), order_is(OrderState::Voided), false),
        (settle("one", 1), payment_is(None), true),
        (settle("one", 1), payment_is(Some(due().into())), true),
        (
            settle("one", 1),
            payment_is(Some(RefundSeen { settled: Some(settled), ..due() }.into())),
            false,
        ),
        (set(), policy_is(1), true),
        (set(), policy_is(2), false),
        (place(3), order_is(OrderState::AwaitingPayment), false),
        (pay("one"), payment_is(None), false),
        (place(3), (LOOK, ReadAnswer::Order(Box::new(stamped))), false),
    ] {
        assert_eq!(
            came_after(request.clone(), 200, shown.clone(), 6),
            u64::from(is_denied),
            "{request:?} {shown:?}"
        );
    }
}
