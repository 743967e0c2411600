//! Repeats of entries that were corrected, and a clerk's consent to record one again.

use stampede_domain::CorrectionReason;
use stampede_domain::limits::CORRECTED_ENTRIES_MAX;
use stampede_domain::payment::clerk_record::ClerkRecord;

use super::*;

const UUID: &str = "0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d";

fn allow(log_index: u64) -> Command {
    Action::AllowEntry { payment: payment_name("p"), entry: Place { log_index, offset: 0 } }.into()
}

#[test]
fn repeat_of_a_corrected_payment_changes_nothing_until_a_clerk_allows_it() {
    let wrong = pay("p", 1, 200_000);
    let mut books = Books::of([wrong.clone(), correct("p", 10)]);
    books.refuses(&wrong, Refusal::PaymentCorrected);
    books.refuses(&by(Role::Gateway, "midtrans", wrong.clone()), Refusal::PaymentCorrected);
    assert_eq!(books.sums(), [0; 7]);

    books.refuses(&allow(11), Refusal::EntryUnknown);
    books.refuses(&by(Role::Gateway, "midtrans", allow(10)), Refusal::NotPermitted);
    books.does([allow(10)]);
    let second_entry = books.next_index;
    books.does([wrong.clone(), correct("p", second_entry)]);

    // A late repeat of the consent does not cover the second correction.
    books.replays(&allow(10));
    books.refuses(&wrong, Refusal::PaymentCorrected);
}

#[test]
fn true_payment_may_differ_from_the_corrected_one_in_any_field() {
    let wrong = pay("p", 1, 24_000);
    for right in [pay("p", 1, 20_000), pay("p", 2, 24_000), with_details(wrong.clone(), 4_000, &[])]
    {
        let mut books = Books::of([wrong.clone(), correct("p", 10), right]);
        let right_entry = books.next_index - 1;

        // The first correction outlives a second one.
        books.does([correct("p", right_entry)]);
        books.refuses(&wrong, Refusal::PaymentCorrected);
    }
}

#[test]
fn report_without_the_fee_is_a_repeat_and_a_further_transaction_is_not() {
    let report = |transaction, fee_idr| with_details(pay("p", 1, 24_000), fee_idr, &[transaction]);
    let mut books = Books::of([report("!t-1", 4_000), correct("p", 10)]);

    books.refuses(&report("!t-1", 0), Refusal::PaymentCorrected);
    books.refuses(&pay("p", 1, 24_000), Refusal::PaymentCorrected);
    books.does([report("!t-2", 4_000)]);
}

#[test]
fn corrected_payment_is_recognised_by_every_id_and_spelling() {
    let report = |id: &str, other_ids: &[&str]| {
        with_details(pay_through("xendit", id, 1, 5_000), 0, other_ids)
    };
    let prefixed = format!("py-{UUID}");
    let wrong = report(&prefixed, &["request"]);
    let payment = report_of(&wrong).name;
    let entry = Place { log_index: 10, offset: 0 };
    let reason = CorrectionReason::new("test sample").unwrap();
    let correction = Command::new(Action::CorrectEntry { payment: payment.clone(), entry, reason });
    let repeats = [report(UUID, &[]), report("request", &[]), report("invoice", &[&prefixed])];

    for repeat in repeats {
        let mut books = Books::of([wrong.clone(), correction.clone()]);
        books.refuses(&repeat, Refusal::PaymentCorrected);
        books.does([Command::new(Action::AllowEntry { payment: payment.clone(), entry }), repeat]);
    }

    // Another payment of the same payment request is other money.
    Books::of([wrong, correction, report("py-other", &["request"])]);
}

#[test]
fn repeat_of_a_corrected_settlement_leaves_the_refund_due() {
    let wrong = settle("p", 15_000, "t-1");
    let mut books = Books::of([pay("p", 1, 15_000), wrong.clone(), correct("p", 11)]);
    books.refuses(&wrong, Refusal::SettlementCorrected);
    let by_link = paid_out(1, PaidOut::Link(1, idr(15_000)), "t-1");
    books.refuses(&by_link, Refusal::SettlementCorrected);
    assert_eq!(books.status("p").0, RefundState::Due);

    // The payment is recorded again for its true order, and the bank's file still has the row.
    books.does([correct("p", 10), pay("p", 2, 15_000)]);
    books.refuses(&wrong, Refusal::SettlementCorrected);

    books.does([allow(11), wrong]);
    assert_eq!(books.status("p").0, RefundState::Paid);
}

#[test]
fn refusal_says_why_and_how_to_insist() {
    for refusal in [Refusal::PaymentCorrected, Refusal::SettlementCorrected] {
        let message = refusal.to_string();
        assert!(message.contains("corrected") && message.contains("payment allow"), "{message}");
    }
}

#[test]
fn one_id_keeps_a_bounded_number_of_corrected_entries() {
    let mut books = Books::of([]);
    for amount_idr in 1..=CORRECTED_ENTRIES_MAX as u64 + 1 {
        let entry = books.next_index;
        books.does([pay("p", 1, amount_idr), correct("p", entry)]);
    }
    books.refuses(&pay("p", 1, 2), Refusal::PaymentCorrected);
    books.does([pay("p", 1, 1)]);
}

#[test]
fn level_four_keeps_no_corrected_entry() {
    let mut books = Books::of([pay("p", 1, 5_000)]);
    run_at(&mut books, FeatureLevel::FOUR, &correct("p", 10));
    assert_eq!(books.ledger.get::<ClerkRecord>(&payment_name("p")), Ok(None));

    assert_level_too_low(&books.ledger, FeatureLevel::FOUR, &allow(10));
    books.does([pay("p", 1, 5_000)]);
}
