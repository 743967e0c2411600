//! Fees, aliases, reversals and corrections, as a clerk's books. Order 1 is for two stamps at
//! Rp10,000 each.

use stampede_domain::ReversedAmount::{self, Whole};
use stampede_domain::limits::{PARTIAL_REVERSALS_MAX, VOID_WINDOW_MS_DEFAULT};
use stampede_domain::{Command, FeatureLevel, Order, Outcome, PaymentOutcome, Refusal, Rupiah};

use crate::books::Books;
use crate::support::*;

const UUID: &str = "5b0c1d52-7f3e-4c11-9a55-0e6f2a41c001";

const fn total(idr: u64) -> ReversedAmount {
    ReversedAmount::Total(Rupiah::from_idr(idr))
}

fn paid() -> Command {
    pay("p", 1, 20_000)
}

fn paid_with_fee() -> Command {
    with_details(pay("p", 1, 20_141), 141, &[])
}

#[test]
#[rustfmt::skip]
fn every_rupiah_has_its_place() {
    let short = || pay("p", 1, 2_000);
    let used = || stamp_document(1, 1);
    let refund = |amount| reverse("p", "r1", amount);
    let chargeback = |amount| reverse("p", "c1", amount);
    for (commands, sums) in [
        //                                                            received  issued fees   held     due refunded reversed  lost
        (vec![paid_with_fee()],                                        [20_141, 20_000, 141,     0,      0,      0,      0,      0]),
        (vec![with_details(paid(), 141, &[])],                         [20_000,      0,   0,     0, 20_000,      0,      0,      0]),
        (vec![cancel(1), paid_with_fee()],                             [20_141,      0,   0,     0, 20_141,      0,      0,      0]),
        (vec![paid_with_fee(), void(1)],                               [20_141,      0, 141, 5_000, 15_000,      0,      0,      0]),
        (vec![paid_with_fee(), void_for_seller(1)],                    [20_141,      0,   0,     0, 20_141,      0,      0,      0]),
        (vec![paid_with_fee(), refund(Whole)],                         [20_141,      0,   0,     0,      0,      0, 20_141,      0]),
        (vec![paid_with_fee(), refund(part(141))],                     [20_141, 20_000,   0,     0,      0,      0,    141,      0]),
        (vec![paid(), refund(part(10_000))],                           [20_000, 10_000,   0,     0,      0,      0, 10_000,      0]),
        (vec![paid(), refund(part(15_000))],                           [20_000, 10_000,   0,     0,      0,      0, 15_000,  5_000]),
        (vec![paid(), refund(part(15_000)), void(1)],                  [20_000,      0,   0, 5_000,      0,      0, 15_000,      0]),
        (vec![paid(), refund(part(5_000)), void(1)],                   [20_000,      0,   0, 5_000, 10_000,      0,  5_000,      0]),
        (vec![paid(), refund(part(5_000)), void_for_seller(1)],        [20_000,      0,   0,     0, 15_000,      0,  5_000,      0]),
        (vec![paid(), refund(part(5_000)), chargeback(total(10_000))], [20_000, 10_000,   0,     0,      0,      0, 10_000,      0]),
        (vec![paid(), used(), chargeback(Whole)],                      [20_000, 10_000,   0,     0,      0,      0, 20_000, 10_000]),
        (vec![paid(), void(1), chargeback(Whole)],                     [20_000,      0,   0,     0,      0, 15_000,  5_000,      0]),
        (vec![paid(), refund(Whole), chargeback(part(20_000))],        [20_000,      0,   0,     0,      0,      0, 40_000, 20_000]),
        (vec![short(), refund(Whole)],                                 [ 2_000,      0,   0,     0,      0,  2_000,      0,      0]),
        (vec![short(), refund(part(500))],                             [ 2_000,      0,   0,     0,  1_500,    500,      0,      0]),
        (vec![short(), refund(part(500)), settle("p", 1_500, "t")],    [ 2_000,      0,   0,     0,      0,  2_000,      0,      0]),
        (vec![short(), settle("p", 2_000, "t"), refund(Whole)],        [ 2_000,      0,   0,     0,      0,  2_000,      0,      0]),
        (vec![short(), settle("p", 2_000, "t"), chargeback(Whole)],    [ 2_000,      0,   0,     0,      0,  2_000,  2_000,  2_000]),
        (vec![short(), correct("p", 10)],                              [     0,      0,   0,     0,      0,      0,      0,      0]),
        (vec![short(), correct("p", 10), paid()],                      [20_000, 20_000,   0,     0,      0,      0,      0,      0]),
        (vec![short(), settle("p", 2_000, "t"), correct("p", 11)],     [ 2_000,      0,   0,     0,  2_000,      0,      0,      0]),
        (vec![paid_with_fee(), correct("p", 10), pay("p", 2, 20_000)], [20_000, 20_000,   0,     0,      0,      0,      0,      0]),
        (vec![paid(), used(), correct("p", 10)],                       [     0, 10_000,   0,     0,      0,      0,      0, 10_000]),
        (vec![paid(), void(1), correct("p", 10)],                      [     0,      0,   0,     0,      0,      0,      0,      0]),
    ] {
        assert_eq!(Books::of(commands.clone()).all_sums(), sums, "{commands:?}");
    }
}

#[test]
fn nothing_is_owed_or_stamped_after_the_money_has_gone_back() {
    let mut books = Books::of([paid(), reverse("p", "c1", Whole)]);
    for command in [void(1), void_for_seller(1), stamp_document(1, 1)] {
        books.refuses(&command, Refusal::OrderVoided);
    }
    let mut books = Books::of([paid(), reverse("p", "r1", part(10_000)), stamp_document(1, 1)]);
    books.refuses(&stamp_document(1, 2), Refusal::OrderExhausted);
    let order = books.ledger.peek::<Order>(&order_id(1)).unwrap();
    assert_eq!([100, 101].map(|number| order.voided_at(stamp(number)).is_some()), [false, true]);
    let mut books = Books::of([pay("p", 1, 2_000), reverse("p", "r1", part(500))]);
    books.refuses(&settle("p", 2_000, "t"), Refusal::RefundAmountWrong);
}

#[test]
fn reversal_counts_once_however_it_is_reported() {
    let mut books =
        Books::of([paid(), reverse("p", "r1", part(4_000)), reverse("p", "r2", total(9_000))]);
    for (again, log_index) in [
        (reverse("p", "r1", total(4_000)), 11),
        (reverse("p", "r2", part(5_000)), 12),
        (reverse("p", "late", total(3_000)), 11),
    ] {
        books.replays_entry(&again, log_index);
    }
    books
        .refuses(&reverse("p", "r1", part(5_000)), Refusal::ReversalReused { field: "amount_idr" });
    books.refuses(&reverse("p", "r3", part(11_001)), Refusal::ReversalTooLarge);
    books.refuses(&reverse("q", "r1", Whole), Refusal::PaymentUnknown);
    (2..PARTIAL_REVERSALS_MAX)
        .for_each(|nth| assert!(!books.run(&reverse("p", &format!("n{nth}"), part(1))).replayed));
    books.refuses(&reverse("p", "one-more", part(1)), Refusal::ReversalsFull);
    let last = books.run(&reverse("p", "c1", Whole)).place.log_index;
    books.replays_entry(&reverse("p", "r9", Whole), last);
    assert_eq!(books.all_sums(), [20_000, 0, 0, 0, 0, 0, 20_000, 0]);
}

#[test]
fn chargeback_is_never_taken_for_a_repeat_of_a_refund() {
    Books::of([paid(), reverse("p", "r1", Whole)])
        .refuses(&reverse("p", "c1", Whole), Refusal::ReversalTooLarge);
}

#[test]
fn bounced_payout_is_due_again_after_an_earlier_reversal() {
    let mut books = Books::of([
        paid(),
        reverse("p", "r1", part(10_000)),
        void_for_seller(1),
        settle("p", 10_000, "t"),
        correct("p", 13),
    ]);
    assert_eq!(books.all_sums(), [20_000, 0, 0, 0, 10_000, 0, 10_000, 0]);
    let settled_by_gateway = books.run(&reverse("p", "r2", Whole)).place.log_index;
    books.refuses(&correct("p", settled_by_gateway), Refusal::PaymentReversed);
}

#[test]
fn seller_voids_at_any_time_but_only_once() {
    let mut books = Books::of([paid(), pay("q", 2, 20_000), void(2)]);
    books.now_ms += VOID_WINDOW_MS_DEFAULT + 1;
    books.refuses(&void(1), Refusal::VoidWindowClosed);
    let voided = books.run(&void_for_seller(1));
    assert_eq!(voided.outcome, Outcome::OrderVoided { refund: Rupiah::from_idr(20_000) });
    books.replays_entry(&void_for_seller(1), voided.place.log_index);
    books.refuses(&void(1), Refusal::OrderVoided);
    books.refuses(&void_for_seller(2), Refusal::OrderVoided);
}

#[test]
fn correction_undoes_only_the_entry_that_it_names() {
    let mut books = Books::of([pay("p", 1, 2_000), settle("p", 2_000, "t")]);
    books.refuses(&paid(), Refusal::PaymentIdReused { field: "amount_idr" });
    books.refuses(&correct("p", 10), Refusal::RefundSettled);
    books.refuses(&correct("p", 9), Refusal::EntryUnknown);
    books.refuses(&correct("q", 10), Refusal::PaymentUnknown);
    let [_, corrected] = [11, 10].map(|entry| books.run(&correct("p", entry)).place.log_index);
    let true_payment = books.run(&paid());
    assert!(matches!(true_payment.outcome, Outcome::PaymentRecorded(PaymentOutcome::Applied(_))));
    books.replays_entry(&correct("p", 10), corrected);
    books.refuses(&correct("q", 10), Refusal::CorrectionReused { field: "payment_id" });
    books.run(&reverse("p", "r1", part(1)));
    books.refuses(&correct("p", true_payment.place.log_index), Refusal::PaymentReversed);
}

#[test]
fn report_without_a_fee_repeats_one_with_it() {
    for (first, second) in [
        (paid_with_fee(), paid()),
        (paid_with_fee(), pay("p", 1, 20_141)),
        (paid(), paid_with_fee()),
    ] {
        Books::of([first]).replays_entry(&second, 10);
    }
    let mut books = Books::of([paid_with_fee()]);
    books.refuses(
        &with_details(pay("p", 1, 20_141), 140, &[]),
        Refusal::PaymentIdReused { field: "fee_idr" },
    );
    books.refuses(
        &with_details(pay("p", 1, 20_142), 142, &[]),
        Refusal::PaymentIdReused { field: "amount_idr" },
    );
}

#[test]
fn two_ids_of_one_payment_count_once_in_either_order() {
    let xendit =
        |id: &str, ids: &[&str]| with_details(pay_through("xendit", id, 1, 20_000), 0, ids);
    let pairs = ["ewc_", "qrpy_", "plc_", "py-", "ddpy-"]
        .map(|prefix| [xendit(&format!("{prefix}{UUID}"), &[]), xendit(UUID, &[])]);
    let linked = [
        [xendit("1476", &["57fb"]), xendit("57fb", &[])],
        [xendit("invoice", &[&format!("ewc_{UUID}")]), xendit(UUID, &[])],
    ];
    for [notified, reported] in pairs.into_iter().chain(linked) {
        Books::of([notified.clone()]).replays_entry(&reported, 10);
        Books::of([reported]).replays_entry(&notified, 10);
    }
    // Both are second payments: a shared alias alone, and another gateway's prefix, prove nothing.
    for pair in [
        [xendit("py-1", &["pr-1"]), xendit("py-2", &["pr-1"])],
        [pay(UUID, 1, 20_000), pay(&format!("ewc_{UUID}"), 1, 20_000)],
    ] {
        assert_eq!(Books::of(pair).all_sums(), [40_000, 20_000, 0, 0, 20_000, 0, 0, 0]);
    }
}

#[test]
fn exclusive_id_confirms_one_payment_until_that_is_corrected() {
    let confirmed = |payment, order| with_details(pay(payment, order, 20_000), 0, &["!T"]);
    let mut books = Books::of([confirmed("p", 1)]);
    books.refuses(&confirmed("q", 2), Refusal::PaymentIdReused { field: "order_id" });
    books.replays_entry(&confirmed("p-2", 1), 10);
    books.run(&correct("p", 10));
    assert!(!books.run(&confirmed("q", 2)).replayed);
    assert!(
        matches!(books.run(&reverse("T", "r1", Whole)).outcome, Outcome::PaymentReversed(it) if it.payment == payment_name("q"))
    );
}

#[test]
fn level_0_keeps_its_rules() {
    let books = Books::of([pay_through("xendit", &format!("ewc_{UUID}"), 1, 20_000)]);
    let at_level_0 = |command: &Command| outcome_at(&books.ledger, FeatureLevel::BASE, command);
    assert_eq!(
        at_level_0(&pay_through("xendit", UUID, 1, 20_000)),
        Outcome::PaymentRecorded(PaymentOutcome::AlreadyPaid)
    );
    for command in
        [paid_with_fee(), reverse("p", "r1", Whole), correct("p", 10), void_for_seller(1)]
    {
        assert_eq!(at_level_0(&command), Outcome::Refused(Refusal::LevelTooLow));
    }
}

#[test]
#[cfg_attr(debug_assertions, should_panic(expected = "an exact subtraction"))]
fn only_a_debug_build_rejects_an_exact_subtraction_below_zero() {
    let [one, two] = [1, 2].map(Rupiah::from_idr);
    assert_eq!(one.minus_or_zero(two), Rupiah::ZERO);
    assert_eq!(one.minus_exact(two), Rupiah::ZERO);
}
