//! Tests of the linearizability search.

use stampede_chaos_history::{
    OrderSeen, PaymentReversed, ProviderEvent, ProviderStep, ReversalEffect, ReversalKind,
    ReversalSeen, ReversedAmount, SerialsSeen,
};
use stampede_chaos_model::Answer;

use super::*;
use crate::evidence::{Command, Shard};
use crate::fixtures::{
    FIRST_NUMBER, ORDER, at, call, found_by, logged, name, order, pay, place, read, refused,
    reverse, serials, shard_with, unknown, written,
};

type Called = (Request, Outcome);

const CANCEL: Request = Request::CancelOrder { order: ORDER };
const VOID: Request = Request::VoidOrder { order: ORDER };
const LOOK: Request = Request::GetOrder { order: ORDER, consistency: Consistency::Linearizable };

fn stamp(document: u8) -> Request {
    Request::StampDocument { order: ORDER, document: [document; 32] }
}

fn placed() -> Called {
    (place(3), written(1, WriteAnswer::Placed { amount_idr: 30_000, expires_at_ms: 60_020 }))
}

fn paid(payment_id: &str, outcome: PaymentOutcome, first_number: Option<u64>) -> Called {
    let serials = first_number.map(|first_number| SerialsSeen { first_number, ..serials() });
    (pay(payment_id), written(1, WriteAnswer::Recorded { outcome, serials }))
}

fn noticed(payment_id: &str, outcome: PaymentOutcome) -> Called {
    (pay(payment_id), written(1, WriteAnswer::Noticed { outcome }))
}

fn issued() -> Called {
    paid("one", PaymentOutcome::Applied, Some(FIRST_NUMBER))
}

fn cancelled() -> Called {
    (CANCEL, written(1, WriteAnswer::Cancelled))
}

fn voided(refund_idr: i64) -> Called {
    (VOID, written(1, WriteAnswer::Voided { refund_idr }))
}

fn stamped(document: u8, number: u64) -> Called {
    (stamp(document), written(1, WriteAnswer::Stamped { series: *b"A24", number, code: "".into() }))
}

fn seen(state: OrderState, stamped: u32) -> Called {
    (LOOK, read(ReadAnswer::Order(Box::new(OrderSeen { stamped, ..order(state) }))))
}

fn seen_with(first_number: u64) -> Called {
    let serials = Some(SerialsSeen { first_number, ..serials() });
    (LOOK, read(ReadAnswer::Order(Box::new(OrderSeen { serials, ..order(OrderState::Issued) }))))
}

fn rejected(request: Request, reason: &str) -> Called {
    (request, refused(reason))
}

/// Calls that do not overlap in time.
fn in_turn(called: &[Called]) -> Vec<Op> {
    let ops = (1..).zip(called).map(|(op, (request, outcome))| {
        call(op, [op * 10, op * 10 + 5], request.clone(), outcome.clone())
    });
    ops.collect()
}

fn explained(ops: &[Op]) -> Option<bool> {
    explain(&calls(&ops.iter().collect::<Vec<_>>(), &Restore::default()))
}

/// The states in which `last` is possible as the next call.
fn explained_in(last: &Called) -> Vec<&'static str> {
    let paths = [
        ("nothing", vec![]),
        ("waiting", vec![placed()]),
        ("expired", vec![placed(), seen(OrderState::Expired, 0)]),
        ("cancelled", vec![placed(), cancelled()]),
        ("issued", vec![placed(), issued()]),
        ("stamped", vec![placed(), issued(), stamped(1, FIRST_NUMBER)]),
        ("voided", vec![placed(), issued(), voided(7_500)]),
    ];
    let states = paths.into_iter().filter_map(|(state, path)| {
        assert_eq!(explained(&in_turn(&path)), Some(true), "{state}");
        (explained(&in_turn(&[path, vec![last.clone()]].concat())) == Some(true)).then_some(state)
    });
    states.collect()
}

const ALL: [&str; 7] =
    ["nothing", "waiting", "expired", "cancelled", "issued", "stamped", "voided"];

#[test]
fn write_succeeds_only_in_valid_states() {
    use PaymentOutcome::{
        AlreadyPaid, Applied, NoStock, OrderCancelled, OrderUnknown, OrderVoided, WrongAmount,
    };
    let rows: [(Called, &[&str]); 22] = [
        (placed(), &ALL),
        ((place(2), placed().1), &["nothing"]),
        (cancelled(), &["waiting", "cancelled"]),
        // An unpaid order may expire at any time.
        (paid("two", Applied, Some(FIRST_NUMBER)), &["waiting", "expired"]),
        (issued(), &["waiting", "expired", "issued", "stamped", "voided"]),
        (paid("one", Applied, Some(FIRST_NUMBER + 1)), &["waiting", "expired"]),
        (noticed("one", Applied), &["waiting", "expired", "issued", "stamped", "voided"]),
        (noticed("two", AlreadyPaid), &["issued", "stamped"]),
        (paid("one", AlreadyPaid, None), &[]),
        (paid("two", OrderUnknown, None), &["nothing"]),
        (paid("two", OrderCancelled, None), &["cancelled"]),
        (paid("two", OrderVoided, None), &["voided"]),
        (paid("two", WrongAmount, None), &["waiting", "expired"]),
        (paid("two", NoStock, None), &["waiting", "expired"]),
        (voided(7_500), &["issued", "voided"]),
        (voided(7_501), &["issued"]),
        (stamped(1, FIRST_NUMBER), &["issued", "stamped"]),
        (stamped(2, FIRST_NUMBER), &["issued"]),
        (stamped(2, FIRST_NUMBER + 1), &["stamped"]),
        ((VOID, cancelled().1), &[]),
        ((stamp(1), cancelled().1), &[]),
        ((pay("two"), cancelled().1), &[]),
    ];
    for (last, states) in rows {
        assert_eq!(explained_in(&last), states, "{last:?}");
    }
}

#[test]
fn refusal_is_possible_only_in_matching_states() {
    let rows: [(Called, &[&str]); 15] = [
        (rejected(place(2), "ORDER_ID_REUSED"), &ALL[1..]),
        (rejected(place(3), "ORDER_ID_REUSED"), &[]),
        (rejected(place(3), "SERIES_UNKNOWN"), &["nothing"]),
        (rejected(place(3), "STOCK_EXHAUSTED"), &["nothing"]),
        (rejected(place(3), PORTAL_QUOTA_EXCEEDED), &["nothing"]),
        (rejected(CANCEL, "ORDER_UNKNOWN"), &["nothing"]),
        (rejected(CANCEL, "ORDER_ISSUED"), &["issued", "stamped"]),
        (rejected(CANCEL, "ORDER_EXPIRED"), &["waiting", "expired"]),
        (rejected(CANCEL, "ORDER_VOIDED"), &["voided"]),
        (rejected(VOID, "ORDER_NOT_ISSUED"), &["waiting", "expired", "cancelled"]),
        (rejected(VOID, "ORDER_STAMPED"), &["stamped"]),
        (rejected(VOID, "VOID_WINDOW_CLOSED"), &["issued"]),
        (rejected(stamp(2), "ORDER_EXHAUSTED"), &["stamped"]),
        (rejected(stamp(1), "ORDER_EXHAUSTED"), &[]),
        // The id may belong to another order's payment.
        (rejected(pay("one"), "PAYMENT_ID_REUSED"), &ALL),
    ];
    for (last, states) in rows {
        assert_eq!(explained_in(&last), states, "{last:?}");
    }
}

#[test]
fn read_returns_the_current_state() {
    let rows: [(Called, &[&str]); 12] = [
        ((LOOK, read(ReadAnswer::Absent)), &["nothing"]),
        (seen(OrderState::AwaitingPayment, 0), &["waiting"]),
        (seen(OrderState::Expired, 0), &["waiting", "expired"]),
        (seen(OrderState::Cancelled, 0), &["cancelled"]),
        (seen(OrderState::Issued, 0), &["issued"]),
        (seen(OrderState::Issued, 1), &["stamped"]),
        (seen(OrderState::Voided, 0), &["voided"]),
        (seen_with(FIRST_NUMBER + 1), &[]),
        ((LOOK, read(ReadAnswer::SerialForged)), &[]),
        ((LOOK, cancelled().1), &[]),
        ((LOOK, unknown()), &ALL),
        ((CANCEL, Outcome::NotDone { reason: "NO_LEADER".into() }), &ALL),
    ];
    for (last, states) in rows {
        assert_eq!(explained_in(&last), states, "{last:?}");
    }
}

#[test]
fn unknown_call_takes_effect_after_sending_or_never() {
    let sent = || (pay("one"), unknown());
    let sees_issued = || seen(OrderState::Issued, 0);
    let sees_waiting = || seen(OrderState::AwaitingPayment, 0);
    for (called, expected) in [
        (vec![placed(), sent(), sees_issued()], true),
        (vec![placed(), sent(), sees_waiting()], true),
        (vec![placed(), sent(), sees_waiting(), sees_issued()], true),
        (vec![placed(), sent(), sees_issued(), sees_waiting()], false),
        (vec![placed(), sees_issued(), sent()], false),
        (
            vec![placed(), sent(), seen_with(7), paid("one", PaymentOutcome::Applied, Some(8))],
            false,
        ),
        (vec![placed(), issued(), (VOID, unknown()), voided(5)], true),
        (vec![placed(), issued(), (stamp(1), unknown()), seen(OrderState::Issued, 1)], true),
    ] {
        assert_eq!(explained(&in_turn(&called)), Some(expected), "{called:?}");
    }
    let mut forged = in_turn(&[placed(), sent(), sees_issued()]);
    forged[1].invoke.purpose = Purpose::Forged;
    assert_eq!(explained(&forged), Some(false), "a forged notification issues nothing");
}

#[test]
fn unknown_payment_has_the_outcome_that_its_repeat_reports() {
    let sent = (pay("two"), unknown());
    let repeated = noticed("two", PaymentOutcome::WrongAmount);
    assert_eq!(explained(&in_turn(&[placed(), sent, issued(), repeated.clone()])), Some(true));
    assert_eq!(
        explained(&in_turn(&[placed(), issued(), repeated])),
        Some(false),
        "it would be a second payment"
    );
}

#[test]
fn reversal_voids_an_order_only_if_it_voids_stamps_and_none_is_used() {
    let kind = ReversalKind::Chargeback;
    let amount = ReversedAmount::Rest;
    let reversed = |stamps_voided| {
        let effect =
            ReversalEffect { kind, amount_idr: 1, refund_part_idr: 0, stamps_voided, loss_idr: 0 };
        (reverse(kind, amount), written(1, WriteAnswer::ReversalNoticed(effect)))
    };
    for (called, expected) in [
        (vec![placed(), issued(), reversed(3), seen(OrderState::Voided, 0)], true),
        (vec![placed(), issued(), reversed(1), seen(OrderState::Issued, 0)], true),
        (vec![placed(), issued(), reversed(0), seen(OrderState::Voided, 0)], false),
        (vec![placed(), issued(), seen(OrderState::Voided, 0), reversed(3)], false),
        (
            vec![
                placed(),
                issued(),
                stamped(1, FIRST_NUMBER),
                reversed(2),
                seen(OrderState::Voided, 1),
            ],
            false,
        ),
    ] {
        assert_eq!(explained(&in_turn(&called)), Some(expected), "{called:?}");
    }
}

/// The command that records the refund of the whole payment `one`.
fn voiding_refund() -> Command {
    let kind = ReversalKind::Refund;
    let place = at(7);
    let effect = ReversalEffect {
        kind,
        amount_idr: 30_000,
        refund_part_idr: 0,
        stamps_voided: 3,
        loss_idr: 0,
    };
    let reversal = ReversalSeen {
        reference: "r".into(),
        effect,
        settles_refund: false,
        voids_order: true,
        place,
        reversed_at_ms: 0,
    };
    let reversed = PaymentReversed { payment: name("one"), order: ORDER, reversal };
    let answer = Answer::Reversed(Box::new(reversed));
    logged(7, reverse(kind, ReversedAmount::Rest), answer)
}

/// The lost history refunded `one` as the order's second payment. After the restore, `one` is the
/// first payment to reach the ledger.
#[test]
fn refund_of_a_lost_history_voids_the_order_without_a_call() {
    let violations = |restored_ns: u64, alter: fn(&mut Shard)| {
        let mut shard = shard_with(in_turn(&[
            placed(),
            (pay("one"), unknown()),
            issued(),
            rejected(VOID, "ORDER_VOIDED"),
            paid("two", PaymentOutcome::OrderVoided, None),
        ]));
        let accepted = ProviderStep::TransferAccepted {
            key: "k".into(),
            reference: "r".into(),
            is_link: false,
        };
        for step in [accepted, ProviderStep::TransferPaid { reference: "r".into() }] {
            shard.provider.push(ProviderEvent {
                at_ns: 16,
                payment: name("one"),
                order: ORDER,
                amount_idr: 30_000,
                step,
            });
        }
        shard.commands.push(voiding_refund());
        alter(&mut shard);
        found_by(|it| search_orders(&recovery::with_hidden_calls(&shard, restored_ns), it))
            .violations
    };
    assert_eq!(violations(18, |_| {}), 0);
    assert_eq!(violations(0, |_| {}), 1, "no restore");
    assert_eq!(violations(46, |_| {}), 1, "void before the restore");
    assert_eq!(violations(18, |shard| shard.commands.clear()), 1, "not in the log");
    assert_eq!(violations(18, |shard| shard.provider.truncate(1)), 1, "never paid");
    assert_eq!(
        violations(18, |shard| shard.provider[0].payment = name("two")),
        1,
        "another payment"
    );
}

#[test]
fn concurrent_calls_linearize_in_either_order() {
    let ops = |(state, sent_ns): (OrderState, u64)| {
        let [(place, placed), (cancel, cancelled), (look, saw)] =
            [placed(), cancelled(), seen(state, 0)];
        [
            call(1, [0, 5], place, placed),
            call(2, [10, 20], cancel, cancelled),
            call(3, [sent_ns, 30], look, saw),
        ]
    };
    for (look, expected) in [
        ((OrderState::AwaitingPayment, 12), true),
        ((OrderState::Cancelled, 12), true),
        ((OrderState::AwaitingPayment, 20), true),
        ((OrderState::AwaitingPayment, 21), false),
        ((OrderState::Cancelled, 21), true),
        ((OrderState::Expired, 12), false),
    ] {
        assert_eq!(explained(&ops(look)), Some(expected), "{look:?}");
    }
}

#[test]
fn search_covers_unknown_calls_and_a_sample() {
    let sampled =
        |last: u8| [[0; 14].as_slice(), &[0, last]].concat().try_into().expect("sixteen bytes");
    let ops = |order: OrderId, outcome: Outcome| {
        [call(1, [0, 5], Request::CancelOrder { order }, outcome)]
    };
    let done = || cancelled().1;
    for (order, outcome, expected) in
        [(sampled(100), done(), 1), (sampled(99), done(), 0), (sampled(99), unknown(), 1)]
    {
        assert_eq!(
            found_by(|it| search_orders(&ops(order, outcome), it)).checked,
            expected,
            "{order:?}"
        );
    }
    let reads = [Consistency::Stale, Consistency::Linearizable].map(|consistency| {
        let order = sampled(if consistency == Consistency::Stale { 100 } else { 200 });
        call(1, [0, 5], Request::GetOrder { order, consistency }, read(ReadAnswer::Absent))
    });
    let finding = found_by(|it| search_orders(&reads, it));
    assert_eq!((finding.checked, finding.violations), (1, 0), "a stale read is not searched");
}

#[test]
fn order_with_too_many_calls_is_inconclusive() {
    for (count, checked) in [(CALLS_MAX, 1), (CALLS_MAX + 1, 0)] {
        let mut called = vec![placed(); count - 1];
        called.push((pay("one"), unknown()));
        let finding = found_by(|it| search_orders(&in_turn(&called), it)).conclude();
        assert_eq!(
            (finding.checked, finding.inconclusive.len()),
            (checked, usize::from(checked == 0)),
            "{count} calls"
        );
    }
}
