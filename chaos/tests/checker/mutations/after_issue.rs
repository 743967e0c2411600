//! Mutations of what follows an issue: voids, stamps on documents, refunds and the policy (V2 to
//! V12).

use stampede_chaos_proto::v1;

use super::*;

fn is_void(outcome: &Outcome) -> bool {
    matches!(executed(outcome), Some(WriteAnswer::Voided { .. }))
}

fn is_stamp(outcome: &Outcome) -> bool {
    matches!(executed(outcome), Some(WriteAnswer::Stamped { .. }))
}

pub(super) fn is_repeated_stamp(outcome: &Outcome) -> bool {
    matches!(replayed(outcome), Some(WriteAnswer::Stamped { .. }))
}

fn is_settlement(outcome: &Outcome) -> bool {
    matches!(executed(outcome), Some(WriteAnswer::RefundSettled))
}

pub(super) fn is_page(outcome: &Outcome) -> bool {
    matches!(shown(outcome), Some(ReadAnswer::RefundsDue { refunds, .. }) if refunds.len() > 1)
}

#[test]
fn clean_run_covers_voids_stamps_refunds_and_policies() {
    let verdict = holds(|run| {
        let outcomes: Vec<&Outcome> = answers(run).map(|answer| &answer.outcome).collect();
        let count = |wanted: &dyn Fn(&Outcome) -> bool| {
            outcomes.iter().filter(|outcome| wanted(outcome)).count()
        };
        assert!(count(&is_void) > 50 && count(&is_stamp) > 100 && count(&is_repeated_stamp) > 20);
        assert!(count(&is_settlement) > 20 && count(&is_page) > 10);
        for reason in [
            "ORDER_NOT_ISSUED",
            "ORDER_STAMPED",
            "ORDER_VOIDED",
            "ORDER_EXHAUSTED",
            "REFUND_REUSED",
            "REFUND_AMOUNT_WRONG",
            "POLICY_VERSION_REUSED",
            "POLICY_VERSION_SKIPPED",
        ] {
            assert!(count(&is_refused_for(reason)) > 0, "no call is refused for {reason}");
        }
    });
    let failures: Vec<&str> =
        verdict.failures_2024.iter().map(|failure| failure.id.as_str()).collect();
    assert_eq!(
        failures,
        ["paid-but-no-quota", "paid-twice", "burned-stamp", "unreachable", "unknown"]
    );
}

#[test]
fn v2_voided_serial_sold_again() {
    flags(&["V2", "V11"], |run| {
        let op = answer(run, 5, is_void).op;
        let Request::VoidOrder { order: voided } = request_of(run, op) else { unreachable!() };
        let first = issued_numbers(run, voided);
        let answer = answer(run, 500, is_issue);
        let shown = serials(answer);
        shown.first_number = first;
        shown.codes = SerialCodes::new(KEY).fold(SERIES, first, shown.quantity);
        answer.op
    });
}

/// First number of an order's serials, from a scan.
fn issued_numbers(run: &Run, wanted: OrderId) -> u64 {
    let text = order_text(wanted);
    let found = run.scans[&1].iter().find_map(|item| match &item.item {
        Some(Item::Order(order)) if order.order_id == text => {
            order.serials.as_ref().map(|serials| serials.first_number)
        }
        _ => None,
    });
    found.unwrap()
}

/// Changes the number in the response to a stamping, and prints its code to match.
fn renumber(answer: &mut Return, change: fn(u64) -> u64) {
    let WriteAnswer::Stamped { number, code, .. } = &mut written(answer).answer else {
        unreachable!()
    };
    *number = change(*number);
    *code = SerialCodes::new(KEY).code(SERIES, *number).into();
}

#[test]
fn v2_v8_document_with_two_stamps() {
    flags_answer(&["V2", "V8", "V11"], 10, is_repeated_stamp, |answer| {
        renumber(answer, |number| number + 1);
    });
}

#[test]
fn v2_stamp_on_two_documents() {
    flags(&["V2"], |run| {
        in_scans(run, |items| {
            let stamping = items.iter_mut().find_map(|item| match &mut item.item {
                Some(Item::Stamping(stamping)) => Some(stamping),
                _ => None,
            });
            stamping.unwrap().document_sha256[31] ^= 1;
        });
    });
}

#[test]
fn v3_stamp_with_wrong_printed_code() {
    flags_answer(&["V3"], 10, is_stamp, |answer| {
        let WriteAnswer::Stamped { number, code, .. } = &mut written(answer).answer else {
            unreachable!()
        };
        *code = SerialCodes::new(KEY).code(SERIES, *number + 1).into();
    });
}

#[test]
fn v3_stamp_outside_its_series() {
    flags_answer(&["V3", "V11"], 10, is_stamp, |answer| renumber(answer, |_| 5));
}

pub(super) fn is_issued_serial(outcome: &Outcome) -> bool {
    matches!(shown(outcome), Some(ReadAnswer::SerialIssued { .. }))
}

#[test]
fn v2_serial_verified_for_another_order() {
    flags(&["V2", "V11"], |run| {
        let Outcome::Read(other) = answer(run, 0, is_issued_serial).outcome.clone() else {
            unreachable!()
        };
        let answer = answer(run, 200, is_issued_serial);
        read_of(answer).answer = other.answer;
        answer.op
    });
}

#[test]
fn v3_wrong_verification_of_genuine_and_forged_codes() {
    flags_answer(&["V3"], 200, is_issued_serial, |answer| {
        read_of(answer).answer = ReadAnswer::SerialForged;
    });
    flags(&["V3"], |run| {
        let index = last_index(run);
        let is_forged = |outcome: &Outcome| matches!(outcome, Outcome::Read(read) if read.answer == ReadAnswer::SerialForged);
        let answer = answer(run, 200, is_forged);
        let read = read_of(answer);
        read.read_index = Some(index);
        read.answer = ReadAnswer::SerialUnknown;
        answer.op
    });
}

#[test]
fn v4_orders_of_a_missing_series() {
    flags(&["V4"], |run| drop_scanned(run, |item| matches!(item, Item::Series(_))));
}

#[test]
fn v4_series_forgets_voided_serials() {
    flags(&["V4"], |run| {
        in_records(run, |item| {
            if let Item::Series(series) = item {
                series.voided = 0;
            }
        });
    });
}

pub(super) fn scanned_refund(
    items: &mut [ScanLedgerResponse],
    reason: v1::RefundReason,
) -> &mut v1::Refund {
    let refund = items.iter_mut().find_map(|item| match &mut item.item {
        Some(Item::Refund(refund)) if refund.reason() == reason => Some(refund),
        _ => None,
    });
    refund.unwrap()
}

fn show_as_issued(run: &mut Run, order_id: &str) {
    in_records(run, |item| {
        if let Item::Order(order) = item
            && order.order_id == order_id
        {
            order.state = v1::OrderState::Issued.into();
        }
    });
}

#[test]
fn v5_refund_for_issued_stamps() {
    flags(&["V5"], |run| {
        let voided =
            scanned_refund(run.scans.get_mut(&1).unwrap(), v1::RefundReason::Void).order_id.clone();
        show_as_issued(run, &voided);
    });
}

#[test]
fn v5_acknowledged_void_lost() {
    flags(&["V5"], |run| {
        let op = answer(run, 5, is_void).op;
        let Request::VoidOrder { order } = request_of(run, op) else { unreachable!() };
        let id = order_text(order);
        drop_scanned(run, |item| matches!(item, Item::Refund(refund) if refund.order_id == id));
        show_as_issued(run, &id);
        op
    });
}

/// Removes the refund of a second payment from every scan.
pub(super) fn lose_a_refund(run: &mut Run) {
    in_scans(run, |items| {
        let name = scanned_refund(items, v1::RefundReason::AlreadyPaid).payment.clone();
        items.retain(|item| !matches!(&item.item, Some(Item::Refund(it)) if it.payment == name));
    });
}

#[test]
fn v5_unapplied_payment_without_refund() {
    flags(&["V5", "V1"], lose_a_refund);
}

#[test]
fn v5_v10_void_after_stamp() {
    flags_answer(&["V5", "V10", "V11"], 3, is_refused_for("ORDER_STAMPED"), |answer| {
        accept(answer, WriteAnswer::Voided { refund_idr: 7_500 });
    });
}

#[test]
fn v6_held_money_lost() {
    flags(&["V6"], |run| last_totals(run).held_idr -= 1);
}

pub(super) fn is_payout(event: &ProviderEvent) -> bool {
    matches!(event.step, ProviderStep::PaidOut { .. })
}

/// The n-th payout in the provider's records.
fn paid_out(run: &mut Run, n: usize) -> &mut ProviderEvent {
    bookings(run).filter(|event| is_payout(event)).nth(n).unwrap()
}

#[test]
fn v7_settled_refund_without_payout() {
    flags(&["V7"], |run| {
        let payment = paid_out(run, 7).payment.clone();
        drop_bookings(run, |event| event.payment == payment && is_payout(event));
    });
}

#[test]
fn v7_v1_accepted_settlement_still_due() {
    flags(&["V7", "V1"], |run| {
        let op = answer(run, 7, is_settlement).op;
        let Request::SettleRefund { payment, .. } = request_of(run, op) else { unreachable!() };
        in_records(run, |item| {
            if let Item::Refund(refund) = item
                && refund.payment.as_ref().unwrap().payment_id == *payment.payment_id
            {
                refund.settled = None;
            }
        });
        op
    });
}

#[test]
fn v7_payout_of_wrong_amount() {
    flags(&["V7"], |run| {
        paid_out(run, 7).amount_idr += 1;
    });
}

#[test]
fn v8_refund_settled_twice() {
    flags_answer(&["V8", "V11"], 7, is_refused_for("REFUND_REUSED"), |answer| {
        accept(answer, WriteAnswer::RefundSettled);
    });
}

#[test]
fn v8_v11_repeated_void_with_different_refund() {
    let is_replay =
        |outcome: &Outcome| matches!(replayed(outcome), Some(WriteAnswer::Voided { .. }));
    flags_answer(&["V8", "V11"], 3, is_replay, |answer| {
        let WriteAnswer::Voided { refund_idr } = &mut written(answer).answer else {
            unreachable!()
        };
        *refund_idr += 1;
    });
}

#[test]
fn v9_refused_stamp_took_effect() {
    flags_answer(&["V9"], 20, is_stamp, |answer| {
        let place = written(answer).receipt.place;
        answer.outcome = refused("ORDER_EXHAUSTED", Some(place));
    });
}

#[test]
fn v10_voided_order_issued_again() {
    let is_voided = |outcome: &Outcome| matches!(shown(outcome), Some(ReadAnswer::Order(order)) if order.state == OrderState::Voided);
    flags_answer(&["V10", "V11"], 5, is_voided, |answer| {
        shown_order(answer).state = OrderState::Issued;
    });
}

#[test]
fn v11_refund_page_omits_the_oldest() {
    flags(&["V11"], omit_the_oldest_refund);
}

pub(super) fn omit_the_oldest_refund(run: &mut Run) -> OpId {
    let answer = answer(run, 5, is_page);
    let ReadAnswer::RefundsDue { refunds, .. } = &mut read_of(answer).answer else {
        unreachable!()
    };
    refunds.remove(0);
    answer.op
}

#[test]
fn v11_stamped_serial_reported_as_unused() {
    let is_stamped =
        |outcome: &Outcome| matches!(shown(outcome), Some(ReadAnswer::SerialStamped { .. }));
    flags_answer(&["V11"], 5, is_stamped, |answer| {
        let read = read_of(answer);
        let ReadAnswer::SerialStamped { order, issued_at_ms, .. } = read.answer else {
            unreachable!()
        };
        read.answer = ReadAnswer::SerialIssued { order, issued_at_ms };
    });
}

#[test]
fn v11_wrong_policy_returned() {
    let is_policy = |outcome: &Outcome| matches!(shown(outcome), Some(ReadAnswer::Policy(_)));
    flags_answer(&["V11"], 0, is_policy, |answer| {
        let ReadAnswer::Policy(policy) = &mut read_of(answer).answer else { unreachable!() };
        policy.void_refund_percent += 1;
    });
}
