//! Disputes, reversed refunds and bounced payouts.

use super::*;

#[test]
fn failed_transfer_gives_the_buyer_what_is_owed_and_no_more() {
    let paid = pay("p", 1, 20_000);
    let with_fee = with_details(pay("p", 1, 22_500), 2_500, &[]);
    let chargeback = reverse("p", "c", Whole);
    let used = stamp_document(1, 1);
    // The sums are issued value, fees, held, due, refunded, reversed and lost.
    let table = [
        (
            "a won dispute",
            vec![paid.clone(), chargeback.clone(), fail("c")],
            [0, 0, 0, 20_000, 0, 0, 0],
        ),
        (
            "with a fee",
            vec![with_fee.clone(), chargeback.clone(), fail("c")],
            [0, 0, 0, 22_500, 0, 0, 0],
        ),
        (
            "one stamp was used",
            vec![with_fee, used.clone(), chargeback.clone(), fail("c")],
            [10_000, 2_500, 0, 10_000, 0, 0, 0],
        ),
        (
            "both were used",
            vec![paid.clone(), used, stamp_document(1, 2), chargeback.clone(), fail("c")],
            [20_000, 0, 0, 0, 0, 0, 0],
        ),
        (
            "after a void",
            vec![paid.clone(), void(1), chargeback.clone(), fail("c")],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        (
            "before a void",
            vec![paid.clone(), reverse("p", "r", part(19_000)), void(1), fail("r")],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        (
            "then a void",
            vec![paid.clone(), reverse("p", "r", part(10_000)), fail("r"), void(1)],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        (
            "a bounce",
            vec![paid.clone(), void(1), settle("p", 15_000, "t"), fail("t")],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        (
            "a bounce after a chargeback",
            vec![paid.clone(), void(1), settle("p", 15_000, "t"), chargeback.clone(), fail("t")],
            [0, 0, 0, 0, 15_000, 5_000, 0],
        ),
        (
            "a chargeback after a payout is won",
            vec![paid.clone(), void(1), settle("p", 15_000, "t"), chargeback, fail("c")],
            [0, 0, 5_000, 0, 15_000, 0, 0],
        ),
        (
            "a clerk's refund at the gateway fails",
            vec![
                paid.clone(),
                void(1),
                settle("p", 15_000, "t"),
                reverse("p", "r", part(15_000)),
                fail("r"),
            ],
            [0, 0, 5_000, 15_000, 0, 0, 0],
        ),
        (
            "a second chargeback voids the other stamp",
            vec![
                paid.clone(),
                reverse("p", "c1", part(10_000)),
                fail("c1"),
                settle("p", 10_000, "t"),
                reverse("p", "c2", part(10_000)),
            ],
            [0, 0, 0, 0, 10_000, 10_000, 0],
        ),
        (
            "the first of two payouts bounces",
            vec![
                paid,
                reverse("p", "c", part(10_000)),
                fail("c"),
                settle("p", 10_000, "t"),
                void(1),
                settle("p", 5_000, "u"),
                fail("t"),
            ],
            [0, 0, 5_000, 10_000, 5_000, 0, 0],
        ),
    ];
    for (story, commands, sums) in table {
        assert_eq!(Books::of(commands).sums(), sums, "{story}");
    }
}

#[test]
fn failed_reference_never_pays_again_in_either_order() {
    let mut books =
        Books::of([pay("p", 1, 15_000), settle("p", 15_000, "t1"), fail("t1"), fail("r1")]);
    assert_eq!(
        books.status("p"),
        (RefundState::Bounced, Payer::Clerk, Some(Obstacle::PayoutBounced))
    );
    books.refuses(&settle("p", 15_000, "t1"), Refusal::TransferFailed);
    books.refuses(&reverse("p", "r1", part(15_000)), Refusal::TransferFailed);
    books.does([settle("p", 15_000, "t2")]);
    books.replays(&fail("t1"));
    assert_eq!(books.status("p").0, RefundState::Paid);
}

#[test]
fn repeated_void_has_its_first_result_after_a_failed_transfer() {
    let mut books =
        Books::of([pay("p", 1, 20_000), reverse("p", "r", part(10_000)), void(1), fail("r")]);
    assert_eq!(books.run(&void(1)).outcome, Outcome::OrderVoided { refund: idr(5_000) });
}

#[test]
fn unconfirmed_bounce_is_not_paid_again_automatically() {
    let mut books = Books::automatic();
    books.does([settle("p", 15_000, "t"), reverse("p", "r", part(15_000)), fail("r")]);
    assert_eq!(
        books.status("p"),
        (RefundState::Bounced, Payer::Clerk, Some(Obstacle::PayoutBounced))
    );

    let mut books = Books::automatic();
    books.does([settle("p", 15_000, "t"), by(Role::Gateway, "midtrans", fail("t"))]);
    books.refuses(&start(1), Refusal::RefundNotAutomatic);
    books.does([of_p(RefundStep::Retry), start(1), accept(1, Channel::Refund, "r1")]);
    for id in ["r1", stampede_domain::refund::key::refund_key(&payment_name("p"), 2).as_str()] {
        books.refuses(&by(Role::Clerk, "sari", fail(id)), Refusal::AttemptOpen);
    }
}

#[test]
fn dispute_holds_the_refund_until_it_ends_in_any_order() {
    let open = |id| of_p(RefundStep::OpenDispute { reference: reference(id) });
    let mut books = Books::automatic();
    books.does([fail("c0"), open("c1")]);
    books.replays(&open("c0"));
    assert_eq!(books.status("p"), (RefundState::Due, Payer::Nobody, Some(Obstacle::Disputed)));
    books.refuses(&start(1), Refusal::PaymentDisputed);
    books.refuses(&claim("b"), Refusal::PaymentDisputed);
    books.does([fail("c1")]);
    assert_eq!(books.status("p"), (RefundState::Due, Payer::Leader, None));
}
