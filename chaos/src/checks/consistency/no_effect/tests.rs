//! Tests of the check that refused calls have no effect (V9).

use stampede_chaos_history::{OrderList, PaymentList, PaymentOutcome, ReadAnswer, WriteAnswer};
use stampede_chaos_model::Answer;

use super::*;
use crate::evidence::Evidence;
use crate::fixtures::{
    AMOUNT_IDR, ORDER, at, call, check_calls, get_payment, logged, name, pay, place, placed_at,
    read, refused, run_check, shard_with, unknown, written,
};

fn replayed_at(log_index: u64) -> Outcome {
    let Outcome::Written(mut answer) = placed_at(5) else { unreachable!() };
    answer.receipt.place = at(log_index);
    answer.receipt.replayed = true;
    Outcome::Written(answer)
}

/// An order that was placed at log index 5.
fn command(is_replay: bool) -> Command {
    let answer = Answer::Placed { amount_idr: AMOUNT_IDR, expires_at_ms: 60_020 };
    let mut command = logged(5, place(3), answer);
    command.reply.replayed = is_replay;
    command
}

/// Index 5 was reported at `shown_ns`, if ever.
fn check(
    op: Option<Op>,
    command: Command,
    shown_ns: Option<u64>,
    alter: impl FnOnce(&mut Evidence),
) -> Finding {
    let mut evidence = Evidence::default();
    evidence.shown.extend(shown_ns.map(|at_ns| (5, at_ns)));
    alter(&mut evidence);
    let mut shard = shard_with(op.into_iter().collect());
    shard.commands = vec![command];
    run_check(&evidence, &shard, refused_had_no_effect)
}

fn caused(op: Option<Op>, command: Command, shown_ns: Option<u64>) -> (u64, usize) {
    check(op, command, shown_ns, |_| {}).problems()
}

#[test]
fn stamping_without_a_call_is_left_to_v31_only_if_its_buyer_uses_a_sealer() {
    let violations = |(account, has_sealers): (&str, bool)| {
        let placing = Request::PlaceOrder {
            order: ORDER,
            account: account.into(),
            series: *b"A24",
            quantity: 1,
        };
        let stamp = Request::StampDocument { order: ORDER, document: [7; 32] };
        let stamping = logged(6, stamp, Answer::Stamped { series: *b"A24", number: 1 });
        let placed = call(1, [10, 20], placing, placed_at(5));
        let sealers = has_sealers.then(|| ("uploads".to_owned(), 1));
        let add_sealers =
            |evidence: &mut Evidence| evidence.facts.required_documents.extend(sealers);
        check(Some(placed), stamping, None, add_sealers).violations
    };
    assert_eq!(
        [("account-documents-1", true), ("account-documents-1", false), ("account-1", true)]
            .map(violations),
        [0, 1, 1]
    );
}

#[test]
fn effect_needs_a_call_that_may_have_caused_it() {
    let sent = |outcome| Some(call(1, [10, 20], place(3), outcome));
    for (op, shown_ns, expected) in [
        (sent(placed_at(5)), Some(20), 0),
        (sent(unknown()), Some(30), 0),
        (sent(unknown()), None, 0),
        // A call that is sent just as the index is reported may still be the cause.
        (sent(unknown()), Some(10), 0),
        (sent(unknown()), Some(9), 1),
        (sent(Outcome::NotDone { reason: "NO_LEADER".into() }), None, 1),
        (sent(refused("STOCK_EXHAUSTED")), None, 1),
        (
            sent(written(6, WriteAnswer::Placed { amount_idr: AMOUNT_IDR, expires_at_ms: 1 })),
            None,
            1,
        ),
        // A node retried the call at the new leader.
        (sent(replayed_at(5)), Some(20), 0),
        (sent(replayed_at(5)), Some(9), 1),
        (Some(call(1, [10, 20], place(2), unknown())), None, 1),
        (None, None, 1),
    ] {
        assert_eq!(
            caused(op.clone(), command(false), shown_ns),
            (expected, 0),
            "{op:?} {shown_ns:?}"
        );
    }
    let mut forged = call(1, [10, 20], place(3), unknown());
    forged.invoke.purpose = Purpose::Forged;
    assert_eq!(caused(Some(forged), command(false), None), (1, 0));
}

#[test]
fn command_without_effect_must_have_been_sent_in_time() {
    let not_done =
        || Some(call(1, [10, 20], place(3), Outcome::NotDone { reason: "NO_LEADER".into() }));
    assert_eq!(caused(not_done(), command(true), None), (0, 0));
    assert_eq!(caused(not_done(), command(true), Some(9)), (1, 0));
    assert_eq!(caused(None, command(true), None), (1, 0));
    let refused = Answer::Refused { reason: "STOCK_EXHAUSTED".into(), differs: vec![] };
    assert_eq!(caused(not_done(), logged(5, place(3), refused), None), (0, 0));
}

#[test]
fn incomplete_history_is_inconclusive() {
    let without = |shown_ns, alter: fn(&mut Evidence)| {
        check(None, command(false), shown_ns, alter).problems()
    };
    assert_eq!(without(None, |evidence| evidence.lacks_calls = true), (0, 1));
    assert_eq!(without(Some(1), |evidence| evidence.lacks_calls = true), (0, 1));
    assert_eq!(without(None, |evidence| evidence.history_is_cut = true), (0, 1));
    // The index was reported, so the history must have its call.
    assert_eq!(without(Some(1), |evidence| evidence.history_is_cut = true), (1, 0));
}

#[test]
fn violation_says_why_no_call_is_the_cause() {
    let texts = |op: Option<Op>, is_replay, shown_ns: Option<u64>| {
        check(op, command(is_replay), shown_ns, |_| {}).texts().join("\n")
    };
    let sent = |outcome| Some(call(1, [10, 20], place(3), outcome));
    let not_done = || Outcome::NotDone { reason: "NO_LEADER".into() };
    let mut forged = call(1, [10, 20], place(3), unknown());
    forged.invoke.purpose = Purpose::Forged;
    for (message, expected) in [
        (texts(sent(not_done()), false, None), "whose response was: not done: NO_LEADER"),
        (texts(Some(forged), false, None), "is a forged notification"),
        (texts(None, false, None), "no client sent the command at position 5.0"),
        (texts(sent(unknown()), false, Some(9)), "no call accounts for the effect"),
        (
            texts(sent(not_done()), true, Some(9)),
            "was already committed when a client first sent it",
        ),
    ] {
        assert!(message.contains(expected), "{message}: {expected}");
    }
}

/// A refusal without a log position.
fn nowhere(reason: &str) -> Outcome {
    Outcome::Refused { reason: reason.into(), field: "".into(), place: None, term: 0 }
}

fn refusals_of(op: Op) -> u64 {
    check_calls(vec![op], refused_had_no_effect).violations
}

#[test]
fn unlisted_refusal_names_its_call_and_node() {
    let op = call(1, [10, 20], place(3), refused("CREDENTIALS_INVALID"));
    let finding = check_calls(vec![op], refused_had_no_effect);
    let text = &finding.shown[0].text;
    assert!(text.starts_with("the call \"place order ") && text.contains(" to node "), "{text}");
}

#[test]
fn refusal_needs_a_listed_reason_and_a_position() {
    let list = |as_of| Request::ListOrders(Box::new(OrderList { as_of, ..OrderList::default() }));
    let payments =
        |as_of| Request::ListPayments(Box::new(PaymentList { as_of, ..PaymentList::default() }));
    for (request, outcome, expected) in [
        (place(3), refused("STOCK_EXHAUSTED"), 0),
        (place(3), refused(ACCOUNT_QUOTA_EXCEEDED), 0),
        (place(3), refused(PORTAL_QUOTA_EXCEEDED), 0),
        (place(3), nowhere("STOCK_EXHAUSTED"), 1),
        (place(3), refused("ORDER_ISSUED"), 1),
        (pay("one"), refused("PAYMENT_ID_REUSED"), 0),
        (pay("one"), nowhere("FORGED"), 1),
        (list(Some(5)), nowhere("LIST_EXPIRED"), 0),
        (list(None), nowhere("LIST_EXPIRED"), 1),
        (payments(Some(5)), nowhere("LIST_EXPIRED"), 0),
        (payments(None), nowhere("LIST_EXPIRED"), 1),
        (get_payment(), nowhere("ORDER_UNKNOWN"), 1),
        (get_payment(), read(ReadAnswer::Absent), 0),
    ] {
        assert_eq!(
            refusals_of(call(1, [10, 20], request.clone(), outcome.clone())),
            expected,
            "{request:?} {outcome:?}"
        );
    }
}

#[test]
fn forged_notification_is_refused_unprocessed() {
    let accepted = written(5, WriteAnswer::Noticed { outcome: PaymentOutcome::Applied });
    // V17 reports a forged notification that was accepted.
    for (outcome, expected) in
        [(nowhere("FORGED"), 0), (refused("PAYMENT_ID_REUSED"), 1), (unknown(), 0), (accepted, 0)]
    {
        let mut op = call(1, [10, 20], pay("one"), outcome.clone());
        op.invoke.purpose = Purpose::Forged;
        assert_eq!(refusals_of(op), expected, "{outcome:?}");
    }
}

#[test]
fn low_disks_reject_orders_and_their_batches_but_never_payments() {
    let cancel = || Request::CancelOrder { order: ORDER };
    for (request, batch, expected) in
        [(place(3), 0, 0), (cancel(), 1, 0), (cancel(), 0, 1), (pay("one"), 1, 1)]
    {
        let mut op =
            call(1, [10, 20], request.clone(), Outcome::NotDone { reason: DISK_LOW.into() });
        op.invoke.batch = batch;
        assert_eq!(refusals_of(op), expected, "{request:?} in batch {batch}");
    }
}

/// The ledger does not store the position of an `Unclaim`. If a node retries that step, the
/// response is therefore a replay that names the retry's position.
#[test]
fn step_without_a_kept_position_may_be_reported_as_a_later_replay() {
    let violations = |step: RefundStep, replayed_index| {
        let request = Request::refund_step(&name("one"), step);
        let op = call(1, [10, 20], request.clone(), replayed_at(replayed_index));
        caused(Some(op), logged(5, request, Answer::StepTaken), Some(20)).0
    };
    let unclaim = || RefundStep::Unclaim("b".into());
    let claim = || RefundStep::Claim("b".into());
    assert_eq!(
        [
            violations(unclaim(), 6),
            violations(unclaim(), 4),
            violations(claim(), 6),
            violations(claim(), 5)
        ],
        [0, 1, 1, 0]
    );
}
