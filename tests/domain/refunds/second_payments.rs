//! Refunds of an order that has several payments. The refund in question is that of `midtrans/p`.

use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::command::RefundCommand;
use stampede_domain::{Payment, PaymentDetails, PaymentReport, Refund};

use super::*;

const PRICE: u64 = 20_000;
const SAME_MONEY: Option<Obstacle> = Some(Obstacle::SameMoney);
const RETURNED: Option<Obstacle> = Some(Obstacle::FirstPaymentReturned);

fn by_hand(amount_idr: u64) -> Command {
    pay_through("manual", "receipt", 1, amount_idr)
}

/// Adds the method, which a gateway's notification has.
fn notified(payment: Command) -> Command {
    let details = PaymentDetails { method: Some(PaymentMethod::Qris), ..Default::default() };
    PaymentReport { details, ..report_of(&payment) }.into()
}

fn start_for(amount_idr: u64) -> Command {
    of_p(RefundStep::Start { number: 1, channel: Channel::Refund, amount: idr(amount_idr) })
}

fn correct_receipt(log_index: u64) -> Command {
    let Action::CorrectEntry { entry, reason, .. } = correct("p", log_index).action else {
        unreachable!()
    };
    let payment = report_of(&by_hand(PRICE)).name;
    Action::CorrectEntry { payment, entry, reason }.into()
}

#[track_caller]
fn assert_doubt(books: &Books, doubt: Option<Obstacle>) {
    let payer = if doubt.is_some() { Payer::Clerk } else { Payer::Leader };
    assert_eq!(books.status("p"), (RefundState::Due, payer, doubt));
}

#[test]
fn refund_is_in_doubt_in_every_sequence_of_a_receipt_and_its_notification() {
    let late = || notified(pay("p", 1, PRICE));
    let stories = [
        (vec![by_hand(PRICE), late()], PRICE),
        (vec![by_hand(PRICE), void(1), late()], PRICE),
        (vec![cancel(1), by_hand(PRICE), late()], PRICE),
        (vec![cancel(1), late(), by_hand(PRICE)], PRICE),
        // The clerk helps a buyer whose fee was taken for a wrong amount.
        (vec![notified(pay("p", 1, 24_000)), by_hand(PRICE)], 24_000),
        (vec![late(), by_hand(PRICE), void(1)], 15_000),
    ];
    for (story, due_idr) in stories {
        let mut books = Books::of(story);
        assert_eq!(books.status("p"), (RefundState::Due, Payer::Clerk, SAME_MONEY));

        books.does([policy(1, |policy| policy.payout_links = true)]);
        assert_doubt(&books, SAME_MONEY);
        books.refuses(&start_for(due_idr), Refusal::RefundNotAutomatic);

        books.does([claim("b")]);
        assert_eq!(books.status("p"), (RefundState::InFlight, Payer::Clerk, SAME_MONEY));
    }
}

#[test]
fn two_payments_are_separate_only_if_they_were_reported_alike() {
    let generated = "0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d";
    let at = |gateway, id| pay_through(gateway, id, 1, PRICE);
    let plain = || at("midtrans", "p");
    for (first, second, doubt) in [
        (at("midtrans", "q"), plain(), None),
        (notified(at("midtrans", "q")), notified(plain()), None),
        (notified(at("xendit", generated)), notified(plain()), None),
        (with_details(at("midtrans", "q"), 0, &["t"]), notified(plain()), None),
        (at("midtrans", "q"), notified(plain()), SAME_MONEY),
        (notified(at("midtrans", "q")), plain(), SAME_MONEY),
        (notified(at("midtrans", generated)), notified(plain()), SAME_MONEY),
        (at("xendit", "q"), notified(plain()), SAME_MONEY),
        (notified(at("xendit", "7001200002397")), notified(plain()), SAME_MONEY),
        (notified(at("bank", "q")), notified(plain()), SAME_MONEY),
        (notified(at("manual", "q")), notified(plain()), SAME_MONEY),
    ] {
        let books = Books::of([first.clone(), second, policy(1, |_| {})]);
        assert_eq!(books.status("p").2, doubt, "{first:?}");
    }
}

#[test]
fn two_manual_payments_may_be_the_same_money() {
    let second = pay_through("manual", "other-receipt", 1, PRICE);
    let books = Books::of([by_hand(PRICE), second.clone()]);
    let name = &report_of(&second).name;
    let refund = books.ledger.peek::<Refund>(name).unwrap();
    let payment = books.ledger.peek::<Payment>(name).unwrap();

    let Ok(totals) = books.ledger.totals();
    let Ok(status) = totals.refund_context(LedgerTime(1)).status_in(&books.ledger, refund, payment);
    assert_eq!(status.obstacle, SAME_MONEY);
    assert!(!status.is_payable_by_hand());
}

#[test]
fn second_payment_waits_while_the_seller_may_not_hold_the_first() {
    let paid_twice = || Books::of([pay("first", 1, PRICE), pay("p", 1, PRICE), policy(1, |_| {})]);
    let of_first = |step: RefundStep| step.into_command(payment_name("first"));
    let dispute = || of_first(RefundStep::OpenDispute { reference: reference("d") });

    // A retry does not end the doubt while the dispute is open.
    let mut books = paid_twice();
    books.does([dispute(), of_p(RefundStep::Retry)]);
    assert_doubt(&books, RETURNED);
    books.does([of_first(RefundStep::FailTransfer { reference: reference("d") })]);
    assert_doubt(&books, None);

    // The buyer keeps a used stamp, for which only the second payment pays.
    for undoing in [reverse("first", "r", Whole), correct("first", 10)] {
        let mut books = paid_twice();
        books.does([stamp_document(1, 1), undoing]);
        assert_doubt(&books, RETURNED);
        books.refuses(&start_for(PRICE), Refusal::RefundNotAutomatic);
        books.does([of_p(RefundStep::Retry), start_for(PRICE)]);
    }

    // Unused stamps become void, so the buyer has nothing for the second payment.
    for undoing in [reverse("first", "r", Whole), correct("first", 10)] {
        let mut books = paid_twice();
        books.does([undoing]);
        assert_doubt(&books, None);
    }
}

#[test]
fn clerk_decides_by_a_correction_or_a_retry_which_covers_nothing_later() {
    let in_doubt = || Books::of([by_hand(PRICE), pay("p", 1, PRICE), policy(1, |_| {})]);

    let mut books = in_doubt();
    books.does([correct("p", 11)]);
    books.refuses(&pay("p", 1, PRICE), Refusal::PaymentCorrected);
    assert_eq!(books.sums(), [PRICE, 0, 0, 0, 0, 0, 0]);

    let mut books = in_doubt();
    books.does([correct_receipt(10)]);
    assert_doubt(&books, None);

    let mut books = in_doubt();
    books.does([of_p(RefundStep::Retry)]);
    books.replays(&of_p(RefundStep::Retry));
    assert_doubt(&books, None);
    books.does([pay_through("manual", "third", 1, PRICE)]);
    assert_doubt(&books, SAME_MONEY);

    // The clerk had read the ledger before the third payment.
    let retry =
        RefundCommand { payment: payment_name("p"), step: RefundStep::Retry, read_index: Some(14) };
    books.does([retry.into()]);
    assert_doubt(&books, SAME_MONEY);
}

#[test]
fn request_is_not_repeated_once_its_refund_is_in_doubt() {
    let mut books = Books::automatic();
    books.does([start(1), by_hand(PRICE)]);
    let resend = of_p(RefundStep::Resend { number: 1, sends: 1 });
    books.refuses(&resend, Refusal::RefundNotAutomatic);
}

#[test]
fn level_four_replays_the_attempt_that_it_started() {
    let mut books = Books::of([by_hand(PRICE), pay("p", 1, PRICE), policy(1, |_| {})]);
    let outcome = run_at(&mut books, FeatureLevel::FOUR, &start_for(PRICE));
    assert!(matches!(outcome, Outcome::Refund(_)), "{outcome:?}");
    assert_eq!(books.refund().payout.step_index, 0);
}

#[test]
fn retry_ends_only_the_doubt_that_the_refund_showed() {
    let mut books = Books::automatic();
    books.does([defer(Obstacle::StatusLagging), by_hand(PRICE)]);
    assert_doubt(&books, SAME_MONEY);

    books.does([defer(Obstacle::BooksDiffer)]);
    assert_doubt(&books, Some(Obstacle::BooksDiffer));
    books.does([of_p(RefundStep::Retry)]);
    assert_doubt(&books, SAME_MONEY);
}

#[test]
fn retry_during_a_dispute_ends_no_doubt() {
    let mut books = Books::automatic();
    let reference = SettlementReference::new("d-1").unwrap();
    books.does([by_hand(PRICE), of_p(RefundStep::OpenDispute { reference: reference.clone() })]);

    books.does([of_p(RefundStep::Retry), of_p(RefundStep::FailTransfer { reference })]);
    assert_doubt(&books, SAME_MONEY);
}
