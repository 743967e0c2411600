//! The rules of `payments.proto`, on order 1 with three stamps of Rp10,000.

use stampede_chaos_history::{LedgerTotals, PaymentDetails, Request};

use super::*;
use crate::LoggedCommand;
use ReversalKind::{Chargeback, Refund};
use ReversedAmount::{Part, Rest, Total};

const ORDER: [u8; 16] = [1; 16];
/// Where [`run`] executes its first request.
const FIRST: u64 = 3;
const VOID: Request = Request::VoidOrder { order: ORDER };
const SELLER_VOID: Request = Request::VoidForSellerFault { order: ORDER };

fn name(id: &str) -> PaymentName {
    PaymentName { gateway: "xendit".into(), payment_id: id.into() }
}

fn pay_as(id: &str, amount_idr: i64, details: PaymentDetails) -> Request {
    Request::RecordPayment {
        payment: name(id),
        order: ORDER,
        amount_idr,
        details: details.stated(),
    }
}

fn pay(amount_idr: i64, fee_idr: i64) -> Request {
    pay_as("p", amount_idr, PaymentDetails { fee_idr, ..PaymentDetails::default() })
}

fn back(reference: &str, kind: ReversalKind, amount: ReversedAmount) -> Request {
    Request::ReversePayment { payment: name("p"), reference: reference.into(), kind, amount }
}

fn stamp(document: u8) -> Request {
    Request::StampDocument { order: ORDER, document: [document; 32] }
}

fn settle(amount_idr: i64) -> Request {
    Request::SettleRefund { payment: name("p"), amount_idr, reference: "t".into() }
}

fn correct(log_index: u64) -> Request {
    Request::CorrectEntry {
        payment: name("p"),
        entry: Place { log_index, offset: 0 },
        reason: "mistyped".into(),
    }
}

/// Returns the totals, and how the last request ended. The money must add up after every request.
fn run(requests: &[Request]) -> (LedgerTotals, String) {
    let series = *b"A24";
    let open = Request::OpenSeries {
        series,
        first_number: 1,
        capacity: 9,
        face_value_idr: 10_000,
        payment_window_ms: 1,
    };
    let place = Request::PlaceOrder { order: ORDER, account: "a".into(), series, quantity: 3 };
    let mut ledger = Ledger::default();
    let mut last = String::new();
    for (log_index, request) in (1..).zip([open, place].iter().chain(requests)) {
        let reply = ledger.apply(
            Place { log_index, offset: 0 },
            0,
            &LoggedCommand::Client(request.clone()),
        );
        assert_eq!(ledger.totals.unaccounted_idr(), 0, "{request:?}");
        last = match reply.answer {
            Answer::Refused { reason, .. } => reason.into(),
            _ if reply.replayed => format!("repeats {}", reply.place.log_index - FIRST),
            _ => "done".into(),
        };
    }
    (ledger.totals, last)
}

#[test]
fn money_goes_to_the_refund_then_stamps_then_held_money_then_the_fee() {
    let paid = || pay(34_000, 4_000);
    // Thousands of rupiah: issued, fees, held, due, refunded, reversed, lost.
    let rows: [(&[Request], [i64; 7]); 17] = [
        (&[paid()], [30, 4, 0, 0, 0, 0, 0]),
        (&[pay(30_000, 4_000)], [0, 0, 0, 30, 0, 0, 0]),
        (
            &[paid(), back("a", Refund, Rest), back("b", Chargeback, Part(34_000))],
            [0, 0, 0, 0, 0, 68, 34],
        ),
        (&[paid(), back("a", Chargeback, Rest)], [0, 0, 0, 0, 0, 34, 0]),
        (&[paid(), back("a", Refund, Part(13_000))], [20, 1, 0, 0, 0, 13, 0]),
        (&[paid(), back("a", Refund, Part(6_000))], [30, 0, 0, 0, 0, 6, 2]),
        (
            &[paid(), back("a", Refund, Part(6_000)), back("b", Refund, Total(10_000))],
            [20, 4, 0, 0, 0, 10, 0],
        ),
        (&[paid(), stamp(1), back("a", Chargeback, Rest)], [10, 0, 0, 0, 0, 34, 10]),
        (
            &[paid(), VOID, back("a", Refund, Part(2_500)), back("b", Refund, Total(25_000))],
            [0, 4, 5, 0, 22, 2, 0],
        ),
        (&[pay(9_000, 0), back("a", Chargeback, Part(4_000))], [0, 0, 0, 5, 4, 0, 0]),
        (&[pay(9_000, 0), settle(9_000), back("a", Refund, Rest)], [0, 0, 0, 0, 9, 0, 0]),
        (&[pay(9_000, 0), settle(9_000), back("a", Chargeback, Rest)], [0, 0, 0, 0, 9, 9, 9]),
        (&[paid(), back("a", Refund, Part(10_000)), SELLER_VOID], [0, 0, 0, 24, 0, 10, 0]),
        (&[paid(), back("a", Refund, Part(25_000)), VOID], [0, 4, 5, 0, 0, 25, 0]),
        (&[paid(), stamp(1), correct(FIRST)], [10, 0, 0, 0, 0, 0, 10]),
        (&[pay(3_000, 0), correct(FIRST), paid()], [30, 4, 0, 0, 0, 0, 0]),
        (&[pay(9_000, 0), settle(9_000), correct(FIRST + 1)], [0, 0, 0, 9, 0, 0, 0]),
    ];
    for (requests, expected) in rows {
        let LedgerTotals {
            issued_value_idr,
            fees_idr,
            held_idr,
            refund_due_idr,
            refunded_idr,
            reversed_idr,
            lost_idr,
            ..
        } = run(requests).0;
        let sums = [
            issued_value_idr,
            fees_idr,
            held_idr,
            refund_due_idr,
            refunded_idr,
            reversed_idr,
            lost_idr,
        ];
        assert_eq!(sums.map(|idr| idr / 1_000), expected, "{requests:?}");
    }
}

#[test]
fn repeats_and_refusals_follow_the_protocol() {
    let paid = || pay(34_000, 4_000);
    let part = || back("a", Refund, Part(10_000));
    let linked = |id, other: &str| {
        pay_as(
            id,
            30_000,
            PaymentDetails { other_ids: vec![other.into()], ..PaymentDetails::default() },
        )
    };
    let uuid = "0195a3c2-7b1e-7c3d-9f00-5a6b7c8d9e0f";
    let rows: [(&[Request], &str); 21] = [
        (&[paid(), pay(30_000, 0)], "repeats 0"),
        (&[paid(), pay(34_000, 0)], "repeats 0"),
        (&[paid(), pay(34_000, 3_000)], "PAYMENT_ID_REUSED"),
        (&[linked("q", "p"), pay(30_000, 0)], "repeats 0"),
        (&[paid(), linked("q", "p")], "repeats 0"),
        (&[linked(uuid, "a"), linked(&format!("ewc_{uuid}"), "b")], "repeats 0"),
        (&[linked(&format!("new_{uuid}"), "a"), linked(uuid, "b")], "repeats 0"),
        (&[part()], "PAYMENT_UNKNOWN"),
        (&[paid(), back("a", Refund, Rest), back("b", Chargeback, Rest)], "REVERSAL_TOO_LARGE"),
        (&[paid(), part(), back("a", Refund, Total(10_000))], "repeats 1"),
        (&[paid(), part(), back("b", Refund, Total(9_000))], "repeats 1"),
        (&[paid(), part(), back("a", Chargeback, Part(10_000))], "REVERSAL_REUSED"),
        (&[paid(), part(), back("b", Refund, Part(24_001))], "REVERSAL_TOO_LARGE"),
        (&[paid(), part(), stamp(1), stamp(2), stamp(3)], "ORDER_EXHAUSTED"),
        (&[paid(), back("a", Refund, Rest), VOID], "ORDER_VOIDED"),
        (&[paid(), SELLER_VOID, VOID], "ORDER_VOIDED"),
        (&[paid(), SELLER_VOID, SELLER_VOID], "repeats 1"),
        (&[paid(), correct(1)], "ENTRY_UNKNOWN"),
        (&[paid(), part(), correct(FIRST)], "PAYMENT_REVERSED"),
        (&[pay(9_000, 0), settle(9_000), correct(FIRST)], "REFUND_SETTLED"),
        (&[pay(3_000, 0), correct(FIRST), paid(), correct(FIRST)], "repeats 1"),
    ];
    for (requests, expected) in rows {
        assert_eq!(run(requests).1, expected, "{requests:?}");
    }
}

#[test]
fn only_the_rest_follows_sixteen_reversals() {
    let parts = (0..PARTIAL_REVERSALS_MAX).map(|nth| back(&nth.to_string(), Refund, Part(1)));
    let ending = |last| {
        run(&[pay(30_000, 0)].into_iter().chain(parts.clone()).chain([last]).collect::<Vec<_>>()).1
    };
    assert_eq!(
        [ending(back("z", Refund, Part(1))), ending(back("z", Refund, Rest))],
        ["REVERSALS_FULL", "done"]
    );
}
