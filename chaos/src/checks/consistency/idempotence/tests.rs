//! Tests of the idempotence checks (V8, V17).

use smallvec::SmallVec;
use stampede_chaos_history::{
    CodesSeen, PaymentOutcome, PaymentReversed, Request, ReversalEffect, ReversalKind,
    ReversalSeen, ReversedAmount, SerialsSeen,
};

use super::*;
use crate::case::groups;
use crate::evidence::Answered;
use crate::fixtures::{
    ORDER, SERIES, calls, check_calls, name, open_series, pay, place, placed_at, refused, reverse,
    run_check, serials, settle, shard_with, unknown, written,
};

fn replayed(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Written(mut written) => {
            written.receipt.replayed = true;
            Outcome::Written(written)
        }
        other => other,
    }
}

/// Returns the number of items checked, and the ops that each violation names.
fn same_id(called: &[(Request, Outcome)]) -> (u64, Vec<Vec<u64>>) {
    let finding = check_calls(calls(called), same_id_same_response);
    (finding.checked, finding.shown.into_iter().map(|shown| shown.ops).collect())
}

#[test]
fn id_has_one_body_one_response_and_one_first_execution() {
    let other_answer = || written(5, WriteAnswer::Placed { amount_idr: 1, expires_at_ms: 60_020 });
    type Row = ([(Request, Outcome); 2], u64, &'static [&'static [u64]]);
    let rows: [Row; 10] = [
        ([(place(3), placed_at(5)), (place(3), replayed(placed_at(5)))], 1, &[]),
        ([(place(3), placed_at(5)), (place(3), replayed(placed_at(6)))], 1, &[&[1, 2]]),
        ([(place(3), placed_at(5)), (place(3), replayed(other_answer()))], 1, &[&[1, 2]]),
        ([(place(3), placed_at(5)), (place(2), replayed(placed_at(5)))], 1, &[&[1, 2]]),
        ([(place(3), placed_at(5)), (place(3), placed_at(5))], 1, &[&[1, 2]]),
        // A different body is refused. The same body is never refused once it was accepted.
        ([(place(3), placed_at(5)), (place(2), refused("ORDER_ID_REUSED"))], 1, &[]),
        ([(place(3), placed_at(5)), (place(3), refused("STOCK_EXHAUSTED"))], 0, &[&[1, 2]]),
        ([(place(3), refused("STOCK_EXHAUSTED")), (place(3), placed_at(10))], 0, &[]),
        // The refusal and the success name the same log position. V11 reports that conflict.
        ([(place(3), refused("STOCK_EXHAUSTED")), (place(3), placed_at(9))], 0, &[]),
        ([(place(3), placed_at(5)), (place(2), unknown())], 0, &[]),
    ];
    for (called, checked, broken) in rows {
        let (looked_at, named) = same_id(&called);
        assert_eq!(looked_at, checked, "{called:?}");
        assert_eq!(named, broken, "{called:?}");
    }
}

#[test]
fn reversal_has_one_effect_by_webhook_and_by_call() {
    let kind = ReversalKind::Refund;
    let amount = ReversedAmount::Part(1);
    let request = reverse(kind, amount);
    let effect =
        ReversalEffect { kind, amount_idr: 1, refund_part_idr: 0, stamps_voided: 0, loss_idr: 1 };
    let reversal = ReversalSeen {
        reference: "r".into(),
        effect,
        settles_refund: false,
        voids_order: false,
        place: Place::default(),
        reversed_at_ms: 0,
    };
    let reversed = PaymentReversed { payment: name("one"), order: ORDER, reversal };
    let by_call = replayed(written(5, WriteAnswer::Reversed(Box::new(reversed))));

    let other_effect = ReversalEffect { stamps_voided: 1, ..effect };
    for (log_index, noticed, violations) in [(5, effect, 0), (4, effect, 1), (5, other_effect, 1)] {
        let by_webhook = written(log_index, WriteAnswer::ReversalNoticed(noticed));
        let (_, named) =
            same_id(&[(request.clone(), by_webhook), (request.clone(), by_call.clone())]);
        assert_eq!(named.len(), violations, "{noticed:?} at {log_index}");
    }
}

#[test]
fn late_response_belongs_to_the_same_call() {
    let mut ops = calls(&[(place(3), placed_at(5))]);
    let late = Answered { is_late: true, ..ops[0].answers[0].clone() };
    ops[0].answers.push(late);
    let finding = check_calls(ops, same_id_same_response);
    assert_eq!((finding.checked, finding.violations), (1, 0));
}

#[test]
fn violation_says_when_only_the_codes_differ() {
    let stamped = |log_index, number, code: &str| {
        written(log_index, WriteAnswer::Stamped { series: SERIES, number, code: code.into() })
    };
    let names_codes = |second| {
        let stamp = || Request::StampDocument { order: ORDER, document: [1; 32] };
        let both = calls(&[(stamp(), stamped(5, 7, "one")), (stamp(), replayed(second))]);
        check_calls(both, same_id_same_response).shown[0].text.ends_with("with different codes")
    };
    assert_eq!(
        [stamped(5, 7, "two"), stamped(5, 8, "one"), stamped(6, 7, "one")].map(names_codes),
        [true, false, false]
    );
}

#[test]
fn omitted_codes_do_not_make_responses_differ() {
    let with = |count, fold| {
        let serials = Some(SerialsSeen { codes: CodesSeen { count, fold }, ..serials() });
        WriteAnswer::Recorded { outcome: PaymentOutcome::Applied, serials }
    };
    let noticed = |outcome| WriteAnswer::Noticed { outcome };
    for (one, two, expected) in [
        (with(3, 7), with(3, 7), true),
        (with(3, 7), with(0, 0), true),
        (with(0, 0), with(3, 7), true),
        (with(3, 7), with(3, 8), false),
        (with(3, 7), noticed(PaymentOutcome::Applied), true),
        (noticed(PaymentOutcome::Applied), with(3, 7), true),
        (noticed(PaymentOutcome::AlreadyPaid), with(3, 7), false),
        (with(3, 7), noticed(PaymentOutcome::AlreadyPaid), false),
    ] {
        let both = [written(5, one.clone()), written(5, two.clone()), written(6, two.clone())];
        let both = both.map(|outcome| {
            if let Outcome::Written(written) = outcome { written } else { unreachable!() }
        });
        assert_eq!(same_response(&both[0], &both[1]), expected, "{one:?} {two:?}");
        assert!(!same_response(&both[0], &both[2]), "at another place: {one:?} {two:?}");
    }
}

#[test]
fn each_kind_of_write_has_its_own_id() {
    let document = [7; 32];
    let policy =
        |void_window_ms| Request::SetPolicy { version: 1, void_refund_percent: 60, void_window_ms };
    let requests = [
        open_series(1, 1),
        open_series(1, 2),
        place(1),
        place(2),
        pay("one"),
        Request::CancelOrder { order: ORDER },
        Request::VoidOrder { order: ORDER },
        Request::StampDocument { order: ORDER, document },
        settle("one", 1),
        settle("one", 2),
        policy(1),
        policy(2),
    ];
    let called: Vec<_> = requests.into_iter().map(|request| (request, unknown())).collect();
    let ops = calls(&called);
    let mut sizes: Vec<usize> = groups(&ops).values().map(SmallVec::len).collect();
    sizes.sort_unstable();
    assert_eq!(sizes, [1, 1, 1, 1, 2, 2, 2, 2]);
}

fn accepted(log_index: u64) -> Outcome {
    written(log_index, WriteAnswer::Noticed { outcome: PaymentOutcome::Applied })
}

/// Without a log, the responses' positions are not checked.
fn check_without_a_log(ops: Vec<Op>) -> Finding {
    let mut evidence = Evidence::default();
    evidence.log.hole = Some("there is none".into());
    run_check(&evidence, &shard_with(ops), one_effect_per_notification)
}

#[test]
fn accepted_notification_is_never_refused_later() {
    for (other, violations) in [(replayed(accepted(5)), 0), (refused("PAYMENT_ID_REUSED"), 1)] {
        let ops = calls(&[(pay("one"), accepted(5)), (pay("one"), other.clone())]);
        assert_eq!(check_without_a_log(ops).violations, violations, "{other:?}");
    }
}

#[test]
fn forged_notification_is_never_accepted() {
    for (outcome, violations) in [(accepted(5), 1), (refused("FORGED"), 0), (unknown(), 0)] {
        let mut ops = calls(&[(pay("one"), outcome.clone())]);
        ops[0].invoke.purpose = Purpose::Forged;
        let finding = check_without_a_log(ops);
        assert_eq!((finding.checked, finding.violations), (1, violations), "{outcome:?}");
    }
}

#[test]
fn notification_is_looked_up_only_within_a_complete_log() {
    for (hole, log_index, violations) in [(None, 5, 1), (None, 6, 0), (Some("a gap"), 5, 0)] {
        let mut evidence = Evidence::default();
        // The log ends at index 5 and holds no notification.
        evidence.log.first_index = 6;
        evidence.log.hole = hole.map(String::from);
        let shard = shard_with(calls(&[(pay("one"), accepted(log_index))]));
        let finding = run_check(&evidence, &shard, one_effect_per_notification);
        assert_eq!(finding.violations, violations, "{hole:?} {log_index}");
    }
}
