//! Part of V5: in a scan, a payment's fee, stamps, refund and reversals fit together.
//!
//! These rules use only the scanned records, so they also catch a bug that the checker's model
//! shares with the product.

use stampede_chaos_history::{
    OrderSeen, OrderState, PaymentOutcome, PaymentSeen, RefundReason, RefundSeen, undone_reversals,
    withdrawn_idr,
};

use crate::Finding;
use crate::evidence::ScanRecords;

/// The order that this payment issued.
fn issued_by<'a>(records: &'a ScanRecords, payment: &PaymentSeen) -> Option<&'a OrderSeen> {
    records.orders.get(&payment.order).filter(|_| payment.outcome == PaymentOutcome::Applied)
}

/// The value that the buyer got for a payment: valid stamps, plus the refund, plus reversals.
/// Reversed money that paid the refund is counted only once.
pub(super) fn given_idr(records: &ScanRecords, payment: &PaymentSeen) -> i64 {
    let stamps_idr = issued_by(records, payment).map_or(0, OrderSeen::valid_value_idr);
    let refund_idr = records.refunds.get(&payment.payment).map_or(0, RefundSeen::total_idr);
    stamps_idr.wrapping_add(refund_idr).wrapping_add(withdrawn_idr(&payment.reversals))
}

pub(super) fn money_is_given_once(finding: &mut Finding, node: u16, records: &ScanRecords) {
    for payment in records.payments.values() {
        let fault = issued_by(records, payment)
            .and_then(|order| stamps_fault(payment, order))
            .or_else(|| refund_fault(records, payment))
            .or_else(|| loss_fault(records, payment));
        if let Some(fault) = fault {
            finding.violated(&[], None, || {
                format!("node {node}: payment {}: {fault}", payment.payment.payment_id)
            });
        }
    }
    for correction in records
        .corrections
        .values()
        .filter(|correction| correction.outcome == Some(PaymentOutcome::Applied))
    {
        if records
            .orders
            .get(&correction.order)
            .is_some_and(|order| order.valid_stamps() > order.stamped)
        {
            let id = &correction.payment.payment_id;
            finding.violated(&[], None, || {
                format!("node {node}: payment {id} was corrected, but its unused stamps are valid")
            });
        }
    }
}

/// Whether the refund is right for a payment with an undone reversal. The stamps that the reversal
/// voided stay void, so the buyer must have their price back or be owed it. But a refund that is
/// still due must not give the buyer more than was paid.
pub(super) fn fits_undone_reversal(
    payment: &PaymentSeen,
    order: &OrderSeen,
    refund: Option<&RefundSeen>,
) -> bool {
    let total_idr = refund.map_or(0, RefundSeen::total_idr);
    let back_idr = total_idr.wrapping_add(withdrawn_idr(&payment.reversals));
    let for_stamps_idr =
        payment.failures.iter().map(|failure| failure.newly_owed_idr).fold(0, i64::wrapping_add);
    let fits_its_reason = match refund.map(|refund| refund.reason) {
        None | Some(RefundReason::ReversalUndone) => total_idr == for_stamps_idr,
        Some(RefundReason::Void) => order.state == OrderState::Voided,
        Some(RefundReason::SellerFault) => {
            order.state == OrderState::Voided && back_idr >= payment.amount_idr
        }
        Some(_) => false,
    };
    let is_due = refund.is_some_and(|refund| refund.settled.is_none());
    let revoked_idr = order.face_value_idr().wrapping_mul(order.revoked.into());
    let exceeds_payment = || back_idr.wrapping_add(order.valid_value_idr()) > payment.amount_idr;
    fits_its_reason && back_idr >= revoked_idr && !(is_due && exceeds_payment())
}

fn stamps_fault(payment: &PaymentSeen, order: &OrderSeen) -> Option<String> {
    let price_idr = payment.amount_idr.wrapping_sub(payment.fee_idr);
    if price_idr != order.amount_idr {
        return Some(format!(
            "without its fee it is {price_idr}, but it issued stamps for {}",
            order.amount_idr
        ));
    }
    let paid_for = withdrawn_idr(&payment.reversals) / order.face_value_idr().max(1);
    let mut expected = paid_for.min(order.quantity.saturating_sub(order.stamped).into());
    if undone_reversals(&payment.failures).next().is_some() {
        // Stamps stay void even if the reversal that voided them is undone.
        let all = payment.reversals.iter().chain(undone_reversals(&payment.failures));
        let voided: i64 = all.map(|reversal| i64::from(reversal.effect.stamps_voided)).sum();
        expected = expected.max(voided);
    }
    // If the whole order was voided before a reversal, that reversal found no stamps to void. So
    // `revoked` may be lower than expected.
    let is_void_anyway = order.valid_stamps() == 0 && i64::from(order.revoked) <= expected;
    (i64::from(order.revoked) != expected && !is_void_anyway).then(|| {
        format!("its reversals pay for {expected} unused stamps, but {} are void", order.revoked)
    })
}

/// Checks that money which was returned while a refund was due reduced that refund. Otherwise the
/// buyer would get the money twice.
fn refund_fault(records: &ScanRecords, payment: &PaymentSeen) -> Option<String> {
    let refund = records.refunds.get(&payment.payment)?;
    let by_hand_idr = refund.parts().iter().map(|part| part.amount_idr).fold(0, i64::wrapping_add);
    if payment.failures.iter().any(|failure| failure.amount_idr > 0) {
        return revised_refund_fault(payment, refund, by_hand_idr);
    }
    // Find where the refund first fell due. `refund.due` cannot be used, because correcting a
    // settlement moves it.
    let due = issued_by(records, payment).map_or(Some(payment.recorded), |order| order.settled)?;
    let is_while_due =
        |place| place > due && refund.settled.as_ref().is_none_or(|settled| place < settled.place);
    let while_due = payment.reversals.iter().filter(|reversal| is_while_due(reversal.place));
    let returned_idr =
        while_due.map(|reversal| reversal.effect.amount_idr).fold(by_hand_idr, i64::wrapping_add);
    (returned_idr != refund.returned_idr).then(|| {
        format!(
            "{returned_idr} went back while its refund was due, but the refund fell by {}",
            refund.returned_idr
        )
    })
}

/// Checks a refund after a transfer has failed: only the remaining transfers count as paid. A
/// settlement and a later reversal may record the same payout, so their sum is only an upper bound.
fn revised_refund_fault(
    payment: &PaymentSeen,
    refund: &RefundSeen,
    by_hand_idr: i64,
) -> Option<String> {
    let by_reversals_idr = payment
        .reversals
        .iter()
        .map(|reversal| reversal.effect.refund_part_idr)
        .fold(0, i64::wrapping_add);
    let paid_idr = if refund.settled.is_some() { refund.total_idr() } else { refund.returned_idr };
    let is_failed =
        |reference: &str| payment.failures.iter().any(|failure| failure.reference == reference);
    if let Some(settled) = refund.settled.as_ref().filter(|settled| is_failed(&settled.reference)) {
        return Some(format!("its refund is settled as {}, which has failed", settled.reference));
    }
    let left_idr = by_reversals_idr.wrapping_add(by_hand_idr);
    (paid_idr < by_reversals_idr.max(by_hand_idr) || refund.returned_idr > left_idr).then(|| {
        format!(
            "its remaining transfers paid {left_idr} of its refund, but that fell by {}",
            refund.returned_idr
        )
    })
}

fn loss_fault(records: &ScanRecords, payment: &PaymentSeen) -> Option<String> {
    let given_idr = given_idr(records, payment);
    let amount_idr = payment.amount_idr;
    let lost_idr = payment.lost_idr;
    (given_idr.wrapping_sub(amount_idr).max(0) != lost_idr).then(|| {
        format!(
            "its buyer paid {amount_idr} and has {given_idr} in stamps and money, but the loss is \
             {lost_idr}"
        )
    })
}
