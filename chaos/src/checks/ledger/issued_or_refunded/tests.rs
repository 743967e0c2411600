//! Tests of the check that a payment is issued or refunded (V5).

use stampede_chaos_history::Consistency;

use super::*;
use crate::fixtures::{
    AMOUNT_IDR, ORDER, at, call, calls, found_by, get_payment, name, order, pay, payment, policy,
    read, records, refund, scan, settlement, verify, written,
};

const LOOK: Request = Request::GetOrder { order: ORDER, consistency: Consistency::Linearizable };

/// The ops that each violation names.
fn broken_by(called: &[(Request, Outcome)]) -> Vec<Vec<u64>> {
    let ops = calls(called);
    let mut finding = Finding::default();
    let (mistakes, transfers, revocable) = Default::default();
    let mut seen = Observations::new(&mistakes, &transfers, &revocable);
    ops.iter().for_each(|op| seen.see_call(&mut finding, op));
    seen.conclude(&mut finding);
    finding.shown.into_iter().map(|shown| shown.ops).collect()
}

fn paid(payment_id: &str, outcome: PaymentOutcome) -> (Request, Outcome) {
    (pay(payment_id), written(5, WriteAnswer::Recorded { outcome, serials: None }))
}

fn noticed(payment_id: &str, outcome: PaymentOutcome) -> (Request, Outcome) {
    (pay(payment_id), written(5, WriteAnswer::Noticed { outcome }))
}

fn shown_payment(outcome: PaymentOutcome, refund: Option<RefundSeen>) -> (Request, Outcome) {
    let seen = PaymentSeen { refund: refund.map(Box::new), ..payment(outcome) };
    (get_payment(), read(ReadAnswer::Payment(Box::new(seen))))
}

fn shown_order(state: OrderState, stamped: u32) -> (Request, Outcome) {
    (LOOK, read(ReadAnswer::Order(Box::new(OrderSeen { stamped, ..order(state) }))))
}

fn verified(answer: ReadAnswer) -> (Request, Outcome) {
    (verify("", None), read(answer))
}

#[test]
fn payment_has_one_outcome_and_order_one_applied_payment() {
    use PaymentOutcome::{AlreadyPaid, Applied};
    let first_and_second: &[&[u64]] = &[&[1, 2]];
    type Row = ([(Request, Outcome); 2], &'static [&'static [u64]]);
    let rows: [Row; 8] = [
        ([paid("one", Applied), noticed("one", Applied)], &[]),
        ([paid("one", Applied), noticed("one", AlreadyPaid)], first_and_second),
        ([noticed("one", AlreadyPaid), paid("one", Applied)], first_and_second),
        ([paid("one", Applied), shown_payment(AlreadyPaid, None)], first_and_second),
        ([paid("one", Applied), paid("two", Applied)], first_and_second),
        ([shown_order(OrderState::Issued, 0), paid("two", Applied)], first_and_second),
        ([paid("one", Applied), paid("two", AlreadyPaid)], &[]),
        ([paid("one", AlreadyPaid), paid("two", AlreadyPaid)], &[]),
    ];
    for (called, expected) in rows {
        assert_eq!(broken_by(&called), expected, "{called:?}");
    }
}

#[test]
fn refund_never_changes_and_is_settled_once() {
    let due = || refund(RefundReason::AlreadyPaid);
    let settled = |reference| RefundSeen { settled: Some(settlement(reference, 7)), ..due() };
    for (shown, expected) in [
        (vec![due(), due()], vec![]),
        (vec![due(), RefundSeen { amount_idr: 1, ..due() }], vec![vec![1, 2]]),
        (vec![due(), RefundSeen { due: at(6), ..due() }], vec![vec![1, 2]]),
        // This reason also contradicts the payment's outcome.
        (
            vec![RefundSeen { reason: RefundReason::NoStock, ..due() }, due()],
            vec![vec![1, 2], vec![1]],
        ),
        (vec![due(), settled("a"), due(), settled("a")], vec![]),
        (vec![settled("a"), settled("b")], vec![vec![1, 2]]),
        (vec![due(), settled("a"), settled("b")], vec![vec![2, 3]]),
        (vec![settled("a"), due(), settled("b")], vec![vec![1, 3]]),
    ] {
        let called: Vec<_> = shown
            .into_iter()
            .map(|refund| shown_payment(PaymentOutcome::AlreadyPaid, Some(refund)))
            .collect();
        let mut broken = broken_by(&called);
        broken.iter_mut().for_each(|ops| ops.dedup());
        assert_eq!(broken, expected, "{called:?}");
    }
}

#[test]
fn refund_reason_matches_the_payment_outcome() {
    use PaymentOutcome::{AlreadyPaid, Applied};
    for (outcome, reason, is_broken) in [
        (Applied, RefundReason::Void, false),
        (AlreadyPaid, RefundReason::AlreadyPaid, false),
        (AlreadyPaid, RefundReason::WrongAmount, true),
        (AlreadyPaid, RefundReason::Void, true),
        (Applied, RefundReason::AlreadyPaid, true),
    ] {
        let broken = broken_by(&[shown_payment(outcome, Some(refund(reason)))]);
        assert_eq!(!broken.is_empty(), is_broken, "{outcome:?} {reason:?}");
    }
}

#[test]
fn observed_void_contradicts_observed_stamp() {
    let document = [7; 32];
    let voids = [
        shown_order(OrderState::Voided, 0),
        (Request::VoidOrder { order: ORDER }, written(6, WriteAnswer::Voided { refund_idr: 1 })),
        verified(ReadAnswer::SerialVoided { order: ORDER, issued_at_ms: 50, voided_at_ms: 60 }),
        shown_payment(PaymentOutcome::Applied, Some(refund(RefundReason::Void))),
    ];
    let stamps = [
        shown_order(OrderState::Issued, 1),
        (
            Request::StampDocument { order: ORDER, document },
            written(6, WriteAnswer::Stamped { series: *b"A24", number: 1_000, code: "".into() }),
        ),
        verified(ReadAnswer::SerialStamped {
            order: ORDER,
            issued_at_ms: 50,
            stamped_at_ms: 60,
            document_matches: true,
        }),
    ];
    for void in &voids {
        for stamp in &stamps {
            assert_eq!(broken_by(&[void.clone(), stamp.clone()]), [[1, 2]], "{void:?} {stamp:?}");
        }
        let shows_no_stamp = [shown_order(OrderState::Issued, 0), void.clone()];
        assert!(broken_by(&shows_no_stamp).is_empty(), "{void:?}");
    }
    let paid_back =
        shown_payment(PaymentOutcome::AlreadyPaid, Some(refund(RefundReason::AlreadyPaid)));
    assert!(
        broken_by(&[paid_back, stamps[1].clone()]).is_empty(),
        "a refund of another payment voids nothing"
    );
}

fn second(outcome: PaymentOutcome) -> PaymentSeen {
    PaymentSeen { payment: name("two"), ..payment(outcome) }
}

#[test]
fn scanned_order_is_issued_only_with_an_applied_payment() {
    use OrderState::{AwaitingPayment, Expired, Issued, Voided};
    use PaymentOutcome::{AlreadyPaid, Applied};
    let of_another = PaymentSeen { order: [2; 16], ..payment(Applied) };
    let not_issued = OrderSeen { paid_by: Some(name("one")), ..order(AwaitingPayment) };
    for (records, expected) in [
        (records(&[order(AwaitingPayment)], &[], &[]), 0),
        (records(&[order(Expired)], &[payment(PaymentOutcome::NoStock)], &[]), 0),
        (records(&[order(Issued)], &[payment(Applied), second(AlreadyPaid)], &[]), 0),
        (records(&[order(Voided)], &[payment(Applied)], &[]), 0),
        (records(&[order(Issued)], &[], &[]), 1),
        (records(&[order(Issued)], &[payment(AlreadyPaid)], &[]), 1),
        (records(&[not_issued], &[payment(Applied)], &[]), 1),
        (records(&[order(Issued)], &[payment(Applied), second(Applied)], &[]), 1),
        (records(&[], &[payment(Applied)], &[]), 1),
        // The order has no payment, and the payment has no order.
        (records(&[order(Issued)], &[of_another], &[]), 2),
        (ScanRecords { doubled: vec!["order".into()], ..ScanRecords::default() }, 1),
    ] {
        let finding = found_by(|it| orders_match_payments(it, 1, &records));
        assert_eq!(finding.violations, expected, "{records:?}");
    }
}

#[test]
fn scanned_payment_has_a_refund_only_without_stamps() {
    use OrderState::{Issued, Voided};
    use PaymentOutcome::{AlreadyPaid, Applied};
    let void = |amount_idr| RefundSeen { amount_idr, ..refund(RefundReason::Void) };
    let whole = || refund(RefundReason::AlreadyPaid);
    for (state, outcome, refund, expected) in [
        (Issued, Applied, None, 0),
        (Voided, Applied, None, 1),
        (Voided, Applied, Some(void(1)), 0),
        (Voided, Applied, Some(void(AMOUNT_IDR)), 0),
        (Voided, Applied, Some(void(0)), 1),
        (Voided, Applied, Some(void(AMOUNT_IDR + 1)), 1),
        (Issued, Applied, Some(void(1)), 1),
        (Voided, Applied, Some(whole()), 1),
        (Issued, AlreadyPaid, Some(whole()), 0),
        (Issued, AlreadyPaid, None, 1),
        (Issued, AlreadyPaid, Some(RefundSeen { amount_idr: AMOUNT_IDR - 1, ..whole() }), 1),
        (Issued, AlreadyPaid, Some(RefundSeen { reason: RefundReason::WrongAmount, ..whole() }), 1),
    ] {
        let refunds: Vec<RefundSeen> = refund.into_iter().collect();
        let records = records(&[order(state)], &[payment(outcome)], &refunds);
        let finding = found_by(|it| refunds_match_payments(it, 1, &records));
        assert_eq!(
            (finding.checked, finding.violations),
            (1, expected),
            "{state:?} {outcome:?} {refunds:?}"
        );
    }
    let finding = found_by(|it| refunds_match_payments(it, 1, &records(&[], &[], &[whole()])));
    assert_eq!(finding.violations, 1, "a refund without a payment");
}

#[test]
fn voided_order_stays_voided_on_caught_up_replicas() {
    let void = call(
        1,
        [1, 1],
        Request::VoidOrder { order: ORDER },
        written(6, WriteAnswer::Voided { refund_idr: 1 }),
    );
    for (state, applied, expected) in [
        (OrderState::Voided, 9, 0),
        (OrderState::Issued, 9, 1),
        (OrderState::Issued, 6, 1),
        (OrderState::Issued, 5, 0),
    ] {
        let (mistakes, transfers, revocable) = Default::default();
        let mut seen = Observations::new(&mistakes, &transfers, &revocable);
        let mut finding = Finding::default();
        seen.see_call(&mut finding, &void);
        seen.stays_void(&mut finding, (1, &scan(1, applied), &records(&[order(state)], &[], &[])));
        assert_eq!(finding.violations, expected, "{state:?} after {applied}");
    }
}

#[test]
fn policy_version_is_stored_once() {
    let policy = |version| policy(version, Some(at(1)));
    for (versions, violations) in [([1, 2, 3], 0), ([1, 2, 1], 1)] {
        let replica = Scan { policies: versions.map(policy).to_vec(), ..scan(1, 9) };
        let evidence =
            Evidence { scans: [(1, replica)].into_iter().collect(), ..Evidence::default() };
        assert_eq!(no_policy_twice(&evidence).violations, violations, "{versions:?}");
    }
}
