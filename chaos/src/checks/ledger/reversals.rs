//! Part of V5: in a scan, a payment's fee, stamps, refund and reversals fit together.
//!
//! These rules use only the scanned records, so they also guard the model.

use crate::checks::Finding;
use crate::checks::evidence::ScanRecords;
use crate::history::{OrderSeen, PaymentOutcome, PaymentSeen, RefundSeen, withdrawn_idr};

/// The order that this payment issued.
fn issued_by<'a>(records: &'a ScanRecords, payment: &PaymentSeen) -> Option<&'a OrderSeen> {
    records.orders.get(&payment.order).filter(|_| payment.outcome == PaymentOutcome::Applied)
}

/// What the buyer has of a payment: valid stamps, its refund, and money that went back unowed.
pub(super) fn given_idr(records: &ScanRecords, payment: &PaymentSeen) -> i64 {
    let stamps_idr = issued_by(records, payment).map_or(0, OrderSeen::valid_value_idr);
    let refund_idr = records.refunds.get(&payment.payment).map_or(0, RefundSeen::total_idr);
    stamps_idr.wrapping_add(refund_idr).wrapping_add(withdrawn_idr(&payment.reversals))
}

pub(super) fn money_is_given_once(finding: &mut Finding, node: u16, records: &ScanRecords) {
    for payment in records.payments.values() {
        let of_stamps = issued_by(records, payment).and_then(|order| stamps_fault(payment, order));
        let of_refund = || refund_fault(records, payment);
        if let Some(fault) = of_stamps.or_else(of_refund).or_else(|| loss_fault(records, payment)) {
            finding.violated(&[], None, || format!("node {node}: payment {}: {fault}", payment.payment.payment_id));
        }
    }
    for correction in records.corrections.values().filter(|correction| correction.outcome == Some(PaymentOutcome::Applied)) {
        if records.orders.get(&correction.order).is_some_and(|order| order.valid_stamps() > order.stamped) {
            let id = &correction.payment.payment_id;
            finding.violated(&[], None, || format!("node {node}: payment {id} was corrected, but its unused stamps are valid"));
        }
    }
}

fn stamps_fault(payment: &PaymentSeen, order: &OrderSeen) -> Option<String> {
    let price_idr = payment.amount_idr.wrapping_sub(payment.fee_idr);
    if price_idr != order.amount_idr {
        return Some(format!("without its fee it is {price_idr}, but it issued stamps for {}", order.amount_idr));
    }
    let paid_for = withdrawn_idr(&payment.reversals) / order.face_value_idr().max(1);
    let expected = paid_for.min(order.quantity.saturating_sub(order.stamped).into());
    // A void of the whole order may come before the reversals.
    let is_void_anyway = order.valid_stamps() == 0 && i64::from(order.revoked) <= expected;
    (i64::from(order.revoked) != expected && !is_void_anyway)
        .then(|| format!("its reversals pay for {expected} unused stamps, but {} are void", order.revoked))
}

/// Money that goes back while a refund is due pays that refund, so that it is not owed twice.
fn refund_fault(records: &ScanRecords, payment: &PaymentSeen) -> Option<String> {
    let refund = records.refunds.get(&payment.payment)?;
    // Not the refund's own position, which the correction of a settlement moves.
    let due = issued_by(records, payment).map_or(Some(payment.recorded), |order| order.settled)?;
    let is_while_due = |place| place > due && refund.settled.as_ref().is_none_or(|settled| place < settled.place);
    let while_due = payment.reversals.iter().filter(|reversal| is_while_due(reversal.place));
    let returned_idr = while_due.map(|reversal| reversal.effect.amount_idr).fold(0, i64::wrapping_add);
    (returned_idr != refund.returned_idr)
        .then(|| format!("{returned_idr} went back while its refund was due, but the refund fell by {}", refund.returned_idr))
}

fn loss_fault(records: &ScanRecords, payment: &PaymentSeen) -> Option<String> {
    let (given_idr, amount_idr, lost_idr) = (given_idr(records, payment), payment.amount_idr, payment.lost_idr);
    (given_idr.wrapping_sub(amount_idr).max(0) != lost_idr)
        .then(|| format!("its buyer paid {amount_idr} and has {given_idr} in stamps and money, but the loss is {lost_idr}"))
}
