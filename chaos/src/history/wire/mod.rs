//! Conversion from generated protocol types to history records. `None` means that the response
//! violates the protocol; the caller then records the outcome as unknown, with the reason.

pub mod accounts;
pub mod console;
pub(super) mod json;
mod payments;
pub mod portals;
mod refunds;
#[cfg(test)]
pub(super) mod shapes;
pub mod uploads;

pub use payments::*;
pub use refunds::{
    failure_message, refund_command, refund_command_message, transfer_failed,
    transfer_failed_message,
};

use stampede_chaos_proto::{admin, v1};

use super::cluster::NodeRole;
use super::observed::{
    CodesSeen, LedgerTotals, OrderSeen, OrderState, PaymentOutcome, PaymentSeen, PolicySeen,
    RefundReason, RefundSeen, SerialsSeen, SettlementSeen, StampingSeen,
};
use super::record::{Digest, OrderId, PaymentName, Place, Receipt, Request};
use super::{PayoutSeen, order_id, series_code, series_text};

/// Converts a field that may be absent. The outer `None` means that it is malformed.
#[allow(clippy::option_option, reason = "the caller returns the outer one with `?`")]
fn optional<W, T>(wire: Option<&W>, convert: impl Fn(&W) -> Option<T>) -> Option<Option<T>> {
    wire.map_or(Some(None), |wire| convert(wire).map(Some))
}

#[must_use]
#[inline]
pub fn place(wire: v1::Position) -> Place {
    Place { log_index: wire.log_index, offset: wire.offset }
}

#[must_use]
#[inline]
pub fn receipt(wire: Option<v1::Receipt>) -> Option<Receipt> {
    let wire = wire?;
    Some(Receipt { place: place(wire.position?), replayed: wire.replayed, term: wire.term })
}

fn name(gateway: &str, payment_id: &str) -> PaymentName {
    PaymentName { gateway: gateway.into(), payment_id: payment_id.into() }
}

#[must_use]
pub fn payment_name(wire: &v1::PaymentName) -> PaymentName {
    name(&wire.gateway, &wire.payment_id)
}

#[must_use]
pub fn payment_outcome(wire: i32) -> Option<PaymentOutcome> {
    match v1::PaymentOutcome::try_from(wire).ok()? {
        v1::PaymentOutcome::Unspecified => None,
        v1::PaymentOutcome::Applied => Some(PaymentOutcome::Applied),
        v1::PaymentOutcome::RefundDueOrderUnknown => Some(PaymentOutcome::OrderUnknown),
        v1::PaymentOutcome::RefundDueOrderCancelled => Some(PaymentOutcome::OrderCancelled),
        v1::PaymentOutcome::RefundDueOrderVoided => Some(PaymentOutcome::OrderVoided),
        v1::PaymentOutcome::RefundDueAlreadyPaid => Some(PaymentOutcome::AlreadyPaid),
        v1::PaymentOutcome::RefundDueWrongAmount => Some(PaymentOutcome::WrongAmount),
        v1::PaymentOutcome::RefundDueNoStock => Some(PaymentOutcome::NoStock),
    }
}

#[must_use]
pub fn order_state(wire: i32) -> Option<OrderState> {
    match v1::OrderState::try_from(wire).ok()? {
        v1::OrderState::Unspecified => None,
        v1::OrderState::AwaitingPayment => Some(OrderState::AwaitingPayment),
        v1::OrderState::Issued => Some(OrderState::Issued),
        v1::OrderState::Cancelled => Some(OrderState::Cancelled),
        v1::OrderState::Expired => Some(OrderState::Expired),
        v1::OrderState::Voided => Some(OrderState::Voided),
    }
}

#[must_use]
pub fn serials(wire: &v1::SerialRange) -> Option<SerialsSeen> {
    let codes = CodesSeen::of(wire.codes.iter().map(String::as_str));
    Some(SerialsSeen {
        series: series_code(&wire.series_code)?,
        first_number: wire.first_number,
        quantity: wire.quantity,
        codes,
    })
}

#[must_use]
pub fn order(wire: &v1::Order) -> Option<OrderSeen> {
    Some(OrderSeen {
        order: order_id(&wire.order_id)?,
        account: wire.account_id.as_str().into(),
        series: series_code(&wire.series_code)?,
        quantity: wire.quantity,
        amount_idr: wire.amount_idr,
        state: order_state(wire.state)?,
        placed: place(wire.placed?),
        placed_at_ms: wire.placed_at_ms,
        expires_at_ms: wire.expires_at_ms,
        settled: wire.settled.map(place),
        settled_at_ms: wire.settled_at_ms,
        serials: optional(wire.serials.as_ref(), serials)?,
        paid_by: wire.paid_by.as_ref().map(payment_name),
        issued_at_ms: wire.issued_at_ms,
        stamped: wire.stamped,
        revoked: wire.revoked,
    })
}

#[must_use]
pub fn payment(wire: &v1::Payment) -> Option<PaymentSeen> {
    Some(PaymentSeen {
        payment: payment_name(wire.name.as_ref()?),
        order: order_id(&wire.order_id)?,
        amount_idr: wire.amount_idr,
        outcome: payment_outcome(wire.outcome)?,
        recorded: place(wire.recorded?),
        recorded_at_ms: wire.recorded_at_ms,
        refund: optional(wire.refund.as_ref(), refund)?.map(Box::new),
        fee_idr: wire.fee_idr,
        aliases: wire.aliases.iter().map(|id| id.as_str().into()).collect(),
        reversals: wire.reversals.iter().map(reversal).collect::<Option<_>>()?,
        lost_idr: wire.lost_idr,
        method: (!wire.method.is_empty()).then(|| wire.method.as_str().into()),
        open_disputes: wire.open_disputes.iter().map(|dispute| dispute.as_str().into()).collect(),
        failures: wire.failed_transfers.iter().map(refunds::failure).collect::<Option<_>>()?,
        paid_links: wire.paid_links.iter().map(|link| link.as_str().into()).collect(),
    })
}

fn refund_reason(wire: i32) -> Option<RefundReason> {
    match v1::RefundReason::try_from(wire).ok()? {
        v1::RefundReason::Unspecified => None,
        v1::RefundReason::OrderUnknown => Some(RefundReason::OrderUnknown),
        v1::RefundReason::OrderCancelled => Some(RefundReason::OrderCancelled),
        v1::RefundReason::OrderVoided => Some(RefundReason::OrderVoided),
        v1::RefundReason::AlreadyPaid => Some(RefundReason::AlreadyPaid),
        v1::RefundReason::WrongAmount => Some(RefundReason::WrongAmount),
        v1::RefundReason::NoStock => Some(RefundReason::NoStock),
        v1::RefundReason::Void => Some(RefundReason::Void),
        v1::RefundReason::SellerFault => Some(RefundReason::SellerFault),
        v1::RefundReason::ReversalUndone => Some(RefundReason::ReversalUndone),
    }
}

#[must_use]
pub fn refund(wire: &v1::Refund) -> Option<RefundSeen> {
    let settlement = |settled: &v1::Settlement| {
        let place = place(settled.position?);
        Some(SettlementSeen {
            reference: settled.reference.as_str().into(),
            place,
            settled_at_ms: settled.settled_at_ms,
        })
    };
    Some(RefundSeen {
        payment: payment_name(wire.payment.as_ref()?),
        order: order_id(&wire.order_id)?,
        amount_idr: wire.amount_idr,
        reason: refund_reason(wire.reason)?,
        due: place(wire.due?),
        due_at_ms: wire.due_at_ms,
        returned_idr: wire.returned_idr,
        payout: Some(refunds::payout(wire)?)
            .filter(|payout| *payout != PayoutSeen::default())
            .map(Box::new),
        settled: optional(wire.settled.as_ref(), settlement)?,
    })
}

/// Returns the stamping with its key: the order and the document.
#[must_use]
pub fn stamping(wire: &admin::Stamping) -> Option<((OrderId, Digest), StampingSeen)> {
    let key = (
        order_id(&wire.order_id)?,
        stamping_key(digest(&wire.document_sha256)?, &wire.document_ref),
    );
    let series = series_code(&wire.series_code)?;
    let place = place(wire.position?);
    Some((
        key,
        StampingSeen { series, number: wire.number, place, stamped_at_ms: wire.stamped_at_ms },
    ))
}

/// Identifies a stamping within its order. Without a reference, it is the document's digest.
pub fn stamping_key(document: Digest, reference: &str) -> Digest {
    if reference.is_empty() {
        document
    } else {
        *blake3::keyed_hash(&document, reference.as_bytes()).as_bytes()
    }
}

/// Returns `None` unless the digest has 32 bytes.
#[must_use]
pub fn digest(wire: &[u8]) -> Option<Digest> {
    wire.try_into().ok()
}

#[must_use]
pub fn policy(wire: &admin::Policy) -> PolicySeen {
    PolicySeen {
        version: wire.version,
        void_refund_percent: wire.void_refund_percent,
        void_window_ms: wire.void_window_ms,
        set: wire.set.map(place),
        set_at_ms: wire.set_at_ms,
    }
}

#[must_use]
pub fn totals(wire: &admin::Totals) -> LedgerTotals {
    LedgerTotals {
        orders_awaiting_payment: wire.orders_awaiting_payment,
        orders_issued: wire.orders_issued,
        orders_cancelled: wire.orders_cancelled,
        orders_expired: wire.orders_expired,
        serials_issued: wire.serials_issued,
        payments_applied: wire.payments_applied,
        payments_refund_due: wire.payments_refund_due,
        received_idr: wire.received_idr,
        issued_value_idr: wire.issued_value_idr,
        refund_due_idr: wire.refund_due_idr,
        orders_voided: wire.orders_voided,
        serials_voided: wire.serials_voided,
        stampings: wire.stampings,
        refunds_due: wire.refunds_due,
        refunds_settled: wire.refunds_settled,
        held_idr: wire.held_idr,
        refunded_idr: wire.refunded_idr,
        policy_version: wire.policy_version,
        fees_idr: wire.fees_idr,
        reversed_idr: wire.reversed_idr,
        lost_idr: wire.lost_idr,
        reversals: wire.reversals,
        corrections: wire.corrections,
    }
}

#[must_use]
pub fn node_role(wire: i32) -> NodeRole {
    match admin::NodeRole::try_from(wire) {
        Ok(admin::NodeRole::Uninitialized) => NodeRole::Uninitialized,
        Ok(admin::NodeRole::Learner) => NodeRole::Learner,
        Ok(admin::NodeRole::Follower) => NodeRole::Follower,
        Ok(admin::NodeRole::Candidate) => NodeRole::Candidate,
        Ok(admin::NodeRole::Leader) => NodeRole::Leader,
        Ok(admin::NodeRole::Shutdown) => NodeRole::Shutdown,
        Ok(admin::NodeRole::Unspecified) | Err(_) => NodeRole::Unknown,
    }
}

/// Returns `None` if the series code is malformed.
#[must_use]
pub fn open_series(open: &admin::OpenSeriesRequest) -> Option<Request> {
    let admin::OpenSeriesRequest {
        first_number,
        capacity,
        face_value_idr,
        payment_window_ms,
        floor,
        ..
    } = *open;
    let series = series_code(&open.series_code)?;
    Some(match floor {
        None => Request::OpenSeries {
            series,
            first_number,
            capacity,
            face_value_idr,
            payment_window_ms,
        },
        Some(floor) => Request::OpenSeriesWithFloor {
            series,
            first_number,
            capacity,
            face_value_idr,
            payment_window_ms,
            floor,
        },
    })
}

/// The inverse of [`open_series`]. `None` for any other request.
#[must_use]
pub fn open_series_request(request: &Request) -> Option<admin::OpenSeriesRequest> {
    let (Request::OpenSeries { series, first_number, capacity, face_value_idr, payment_window_ms }
    | Request::OpenSeriesWithFloor {
        series,
        first_number,
        capacity,
        face_value_idr,
        payment_window_ms,
        ..
    }) = *request
    else {
        return None;
    };
    let floor =
        if let Request::OpenSeriesWithFloor { floor, .. } = *request { Some(floor) } else { None };
    let series_code = series_text(series);
    Some(admin::OpenSeriesRequest {
        series_code,
        first_number,
        capacity,
        face_value_idr,
        payment_window_ms,
        floor,
    })
}

/// Returns `None` if the series code is malformed.
#[must_use]
pub fn set_series_state(set: &admin::SetSeriesStateRequest) -> Option<Request> {
    let series = series_code(&set.series_code)?;
    Some(Request::SetSeriesState { series, state: set.state(), version: set.version })
}

/// The inverse of [`set_series_state`]. `None` for any other request.
#[must_use]
pub fn set_series_state_request(request: &Request) -> Option<admin::SetSeriesStateRequest> {
    let Request::SetSeriesState { series, state, version } = *request else { return None };
    let series_code = series_text(series);
    Some(admin::SetSeriesStateRequest { series_code, state: state.into(), version })
}
