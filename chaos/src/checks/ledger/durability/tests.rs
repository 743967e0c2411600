//! Tests of the durability check (V1).

use stampede_chaos_history::{
    OrderSeen, PaymentSeen, RefundReason, RefundSeen, SerialsSeen, StampingSeen,
};
use stampede_chaos_proto::admin::Series;

use super::*;
use crate::fixtures::{
    AMOUNT_IDR, ORDER, SERIES, at, call, open_series, order, pay, payment, place, policy, records,
    refund, run_check, scan, serials, settle, settlement, shard_with, written,
};

const PLACED: WriteAnswer = WriteAnswer::Placed { amount_idr: AMOUNT_IDR, expires_at_ms: 60_020 };

/// Whether a call that was acknowledged at an index is lost.
fn is_lost_of(
    scan: &Scan,
    records: &ScanRecords,
    request: Request,
    log_index: u64,
    answer: WriteAnswer,
) -> bool {
    let op = call(1, [1, 2], request, written(log_index, answer));
    let Outcome::Written(written) = &op.answers[0].outcome else { unreachable!() };
    find_loss(scan, records, &op, written).is_some()
}

fn is_lost(records: &ScanRecords, request: Request, log_index: u64, answer: WriteAnswer) -> bool {
    is_lost_of(&scan(1, 9), records, request, log_index, answer)
}

#[test]
fn placed_order_must_be_stored_unchanged() {
    let there = || order(OrderState::AwaitingPayment);
    for (orders, expected) in [
        (vec![there()], false),
        (vec![], true),
        (vec![OrderSeen { placed: at(3), ..there() }], true),
        (vec![OrderSeen { quantity: 2, ..there() }], true),
        (vec![OrderSeen { account: "other".into(), ..there() }], true),
    ] {
        assert_eq!(
            is_lost(&records(&orders, &[], &[]), place(3), 2, PLACED),
            expected,
            "{orders:?}"
        );
    }
}

#[test]
fn recorded_payment_must_be_stored_unchanged() {
    let answer = || WriteAnswer::Recorded { outcome: PaymentOutcome::AlreadyPaid, serials: None };
    let there = || payment(PaymentOutcome::AlreadyPaid);
    for (payments, expected) in [
        (vec![there()], false),
        (vec![], true),
        (vec![PaymentSeen { recorded: at(6), ..there() }], true),
        (vec![PaymentSeen { order: [2; 16], ..there() }], true),
        (vec![PaymentSeen { amount_idr: 1, ..there() }], true),
        (vec![PaymentSeen { outcome: PaymentOutcome::NoStock, ..there() }], true),
    ] {
        assert_eq!(
            is_lost(&records(&[], &payments, &[]), pay("one"), 5, answer()),
            expected,
            "{payments:?}"
        );
    }
}

#[test]
fn issued_order_keeps_its_serials_even_if_voided() {
    let recorded = |serials| WriteAnswer::Recorded { outcome: PaymentOutcome::Applied, serials };
    let noticed = || WriteAnswer::Noticed { outcome: PaymentOutcome::Applied };
    let issued = || order(OrderState::Issued);
    let others = || SerialsSeen { first_number: 7, ..serials() };
    let expired = OrderSeen { serials: Some(serials()), ..order(OrderState::Expired) };
    for (there, answer, expected) in [
        (Some(issued()), recorded(Some(serials())), false),
        (Some(issued()), noticed(), false),
        (
            Some(OrderSeen { settled: Some(at(8)), ..order(OrderState::Voided) }),
            recorded(Some(serials())),
            false,
        ),
        (None, recorded(Some(serials())), true),
        (Some(issued()), recorded(None), true),
        (Some(issued()), recorded(Some(others())), true),
        (Some(OrderSeen { serials: None, ..issued() }), recorded(None), true),
        (Some(OrderSeen { serials: None, ..issued() }), noticed(), true),
        (Some(OrderSeen { settled: Some(at(8)), ..issued() }), recorded(Some(serials())), true),
        (Some(expired), recorded(Some(serials())), true),
    ] {
        let orders: Vec<OrderSeen> = there.into_iter().collect();
        let records = records(&orders, &[payment(PaymentOutcome::Applied)], &[]);
        assert_eq!(
            is_lost(&records, pay("one"), 5, answer.clone()),
            expected,
            "{orders:?} {answer:?}"
        );
    }
}

#[test]
fn cancel_and_void_must_be_stored_at_their_position() {
    use OrderState::{Cancelled, Expired, Issued, Voided};
    let void = WriteAnswer::Voided { refund_idr: 1 };
    for (request, answer, state, other) in [
        (Request::CancelOrder { order: ORDER }, WriteAnswer::Cancelled, Cancelled, Expired),
        (Request::VoidOrder { order: ORDER }, void, Voided, Issued),
    ] {
        let lost = |orders: &[OrderSeen]| {
            is_lost(&records(orders, &[], &[]), request.clone(), 5, answer.clone())
        };
        assert!(!lost(&[order(state)]), "{state:?}");
        assert!(lost(&[]) && lost(&[order(other)]), "{state:?}");
        assert!(lost(&[OrderSeen { settled: Some(at(6)), ..order(state) }]), "{state:?}");
    }
}

#[test]
fn stamp_must_be_on_its_document() {
    let document = [7; 32];
    let stamped = WriteAnswer::Stamped { series: SERIES, number: 1_000, code: "".into() };
    for (there, expected) in [
        (Some((6, 1_000)), false),
        (Some((6, 1_001)), true),
        (Some((7, 1_000)), true),
        (None, true),
    ] {
        let stamping = |(index, number)| StampingSeen {
            series: SERIES,
            number,
            place: at(index),
            stamped_at_ms: 60,
        };
        let mut records = records(&[], &[], &[]);
        records.stampings.extend(there.map(|there| ((ORDER, document), stamping(there))));
        let request = Request::StampDocument { order: ORDER, document };
        assert_eq!(is_lost(&records, request, 6, stamped.clone()), expected, "{there:?}");
    }
}

#[test]
fn settlement_must_be_stored_unchanged() {
    let settled = |index, reference: &str, amount_idr| {
        let settled = Some(settlement(reference, index));
        RefundSeen { amount_idr, settled, ..refund(RefundReason::AlreadyPaid) }
    };
    for (refunds, expected) in [
        (vec![settled(7, "back", AMOUNT_IDR)], false),
        (vec![settled(8, "back", AMOUNT_IDR)], true),
        (vec![settled(7, "other", AMOUNT_IDR)], true),
        (vec![settled(7, "back", 1)], true),
        (vec![refund(RefundReason::AlreadyPaid)], true),
        (vec![], true),
    ] {
        let request = settle("one", AMOUNT_IDR);
        let lost = is_lost(&records(&[], &[], &refunds), request, 7, WriteAnswer::RefundSettled);
        assert_eq!(lost, expected, "{refunds:?}");
    }
}

#[test]
fn series_and_policies_must_be_stored() {
    let series = |series_code: &str| Scan {
        series: vec![Series { series_code: series_code.into(), ..Series::default() }],
        ..scan(1, 9)
    };
    let open = open_series(1, 10);
    let none = ScanRecords::default();
    let opened = |scan: &Scan| !is_lost_of(scan, &none, open.clone(), 1, WriteAnswer::SeriesOpened);
    assert!(opened(&series("A24")) && !opened(&series("B24")) && !opened(&scan(1, 9)));
    let policy =
        |version, index| Scan { policies: vec![policy(version, Some(at(index)))], ..scan(1, 9) };
    let set = Request::SetPolicy { version: 1, void_refund_percent: 60, void_window_ms: 1 };
    let is_set = |scan: &Scan| !is_lost_of(scan, &none, set.clone(), 6, WriteAnswer::PolicySet);
    assert!(
        is_set(&policy(1, 6))
            && !is_set(&policy(2, 6))
            && !is_set(&policy(1, 7))
            && !is_set(&scan(1, 9))
    );
}

/// Node 1 has applied nine entries and holds the order; node 2 has applied four and does not.
fn with_lagging_replica(there: OrderSeen, ops: Vec<Op>) -> Finding {
    let scans = [(1, scan(1, 9)), (2, scan(2, 4))].into_iter().collect();
    let evidence = Evidence { scans, ..Evidence::default() };
    let mut shard = shard_with(ops);
    shard.scans = [(1, records(&[there], &[], &[]))].into_iter().collect();
    run_check(&evidence, &shard, no_acknowledged_op_is_lost)
}

#[test]
fn lagging_replica_loses_only_what_it_applied() {
    // No replica has applied index 10, so lag is not the explanation there.
    for (log_index, expected) in [(4, (1, 0)), (5, (0, 1)), (10, (1, 0))] {
        let there = OrderSeen { placed: at(log_index), ..order(OrderState::AwaitingPayment) };
        let placing = call(1, [1, 2], place(3), written(log_index, PLACED));
        let finding = with_lagging_replica(there, vec![placing]);
        assert_eq!(finding.problems(), expected, "{log_index}: {finding:?}");
    }
}

#[test]
fn lagging_replica_is_checked_up_to_its_index() {
    let there = OrderSeen { placed: at(4), ..order(OrderState::Cancelled) };
    let cancel =
        call(1, [1, 2], Request::CancelOrder { order: ORDER }, written(5, WriteAnswer::Cancelled));
    let placing = call(2, [1, 2], place(3), written(4, PLACED));
    let finding = with_lagging_replica(there, vec![cancel, placing]);
    assert_eq!(finding.problems(), (1, 1), "{finding:?}");
    assert_eq!(finding.shown[0].ops, [2]);
}
