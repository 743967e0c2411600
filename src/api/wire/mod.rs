//! Conversion of domain values to the messages of the public API and the admin API.
//!
//! The functions are total: everything that the ledger can hold has a wire form. Serial codes are
//! passed in by the caller, which has the key.

pub(crate) mod documents;
pub mod filters;
mod history;
mod payments;
pub mod portals;
pub(crate) mod recovery;
mod refunds;
pub mod repairs;
pub mod status;
pub mod validate;
pub mod validate_refunds;
pub mod waiting;

pub use history::{events, logged_action, logged_command, seals};
pub use payments::{correction, payment_state_of, reversed_payment};
pub use refunds::{
    approval, corrected_entry, payment_with_refund, refund, refund_context, refund_in,
    refund_payer, refund_policy, refund_state, refund_with_status, transfer_failed,
};
use stampede_domain::stamping::{DocumentRef, SerialOrigin};
use stampede_domain::{
    KeyCheck, Order, OrderState, Payment, PaymentName, PaymentOutcome, Place, Policy, PolicyTerms,
    Refund, RefundReason, Rupiah, SerialGap, SerialRange, Series, SeriesState, Stamping, Totals,
};
use stampede_proto::{admin, v1};

#[must_use]
pub fn position(place: Place) -> v1::Position {
    v1::Position { log_index: place.log_index, offset: place.offset }
}

/// Builds the commit info for the response to a write.
#[must_use]
pub fn receipt(place: Place, replayed: bool, term: u64) -> v1::Receipt {
    v1::Receipt { position: Some(position(place)), replayed, term }
}

/// Converts an amount, saturating at 2^63 - 1 rupiah. Reaching that takes nine million payments of
/// the maximum amount. For comparison, four million orders of two stamps are worth less than 2^37.
#[must_use]
pub fn idr(amount: Rupiah) -> i64 {
    i64::try_from(amount.as_idr()).unwrap_or(i64::MAX)
}

/// Converts a Unix time or a duration in milliseconds.
#[must_use]
pub fn ms(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

#[must_use]
pub fn payment_outcome(outcome: &PaymentOutcome) -> v1::PaymentOutcome {
    match outcome {
        PaymentOutcome::Applied(_) => v1::PaymentOutcome::Applied,
        PaymentOutcome::OrderUnknown => v1::PaymentOutcome::RefundDueOrderUnknown,
        PaymentOutcome::OrderCancelled => v1::PaymentOutcome::RefundDueOrderCancelled,
        PaymentOutcome::OrderVoided => v1::PaymentOutcome::RefundDueOrderVoided,
        PaymentOutcome::AlreadyPaid => v1::PaymentOutcome::RefundDueAlreadyPaid,
        PaymentOutcome::WrongAmount => v1::PaymentOutcome::RefundDueWrongAmount,
        PaymentOutcome::NoStock => v1::PaymentOutcome::RefundDueNoStock,
    }
}

#[must_use]
pub(crate) fn serial_range(range: &SerialRange, codes: Vec<String>) -> v1::SerialRange {
    v1::SerialRange {
        series_code: range.series.as_str().to_owned(),
        first_number: range.first.get(),
        quantity: range.quantity.get(),
        codes,
    }
}

#[must_use]
pub fn payment_name(name: &PaymentName) -> v1::PaymentName {
    v1::PaymentName {
        gateway: name.gateway.as_str().to_owned(),
        payment_id: name.payment_id.as_str().to_owned(),
    }
}

#[must_use]
pub fn order_state(state: &OrderState) -> v1::OrderState {
    match state {
        OrderState::AwaitingPayment => v1::OrderState::AwaitingPayment,
        OrderState::Issued { .. } => v1::OrderState::Issued,
        OrderState::Cancelled { .. } => v1::OrderState::Cancelled,
        OrderState::Expired { .. } => v1::OrderState::Expired,
        OrderState::Voided { .. } => v1::OrderState::Voided,
    }
}

/// `refund` is the payment's refund, whether due or settled.
#[must_use]
pub(crate) fn payment_state(refund: Option<&Refund>) -> admin::PaymentState {
    match refund {
        None => admin::PaymentState::Applied,
        Some(refund) if refund.settled.is_none() => admin::PaymentState::RefundDue,
        Some(_) => admin::PaymentState::Refunded,
    }
}

/// `codes` are the order's serial codes, or empty if they are omitted.
#[must_use]
pub fn order(order: &Order, codes: Vec<String>) -> v1::Order {
    let settled = order.settled();
    let issue = order.issue();
    v1::Order {
        order_id: order.id.to_string(),
        account_id: order.account.as_str().to_owned(),
        series_code: order.series.as_str().to_owned(),
        quantity: order.quantity.get(),
        amount_idr: idr(order.amount),
        state: order_state(&order.state).into(),
        placed: Some(position(order.placed)),
        placed_at_ms: ms(order.placed_at.0),
        expires_at_ms: ms(order.expires_at.0),
        settled: settled.map(|(place, _)| position(place)),
        settled_at_ms: settled.map_or(0, |(_, at)| ms(at.0)),
        serials: order.serials().map(|range| serial_range(&range, codes)),
        paid_by: issue.map(|issue| payment_name(&issue.paid_by)),
        issued_at_ms: issue.map_or(0, |issue| ms(issue.at.0)),
        stamped: order.stamped(),
        revoked: order.revoked_stamps(),
    }
}

/// `refund` is the payment's refund, whether due or settled, or `None` if it has none or it is
/// omitted.
#[must_use]
pub fn payment(payment: &Payment, refund: Option<v1::Refund>) -> v1::Payment {
    v1::Payment {
        name: Some(payment_name(&payment.name)),
        order_id: payment.order.to_string(),
        amount_idr: idr(payment.amount),
        outcome: payment_outcome(&payment.outcome).into(),
        recorded: Some(position(payment.recorded)),
        recorded_at_ms: ms(payment.recorded_at.0),
        refund,
        fee_idr: idr(payment.fee),
        aliases: payment.aliases.iter().map(ToString::to_string).collect(),
        reversals: payment.reversals.iter().map(payments::reversal).collect(),
        lost_idr: idr(payment.lost),
        method: payments::method(payment.method),
        open_disputes: payment.open_disputes().map(ToString::to_string).collect(),
        failed_transfers: payment.failures.iter().map(refunds::failed_transfer).collect(),
        paid_links: payment.paid_links.iter().map(ToString::to_string).collect(),
    }
}

#[must_use]
pub const fn refund_reason(reason: RefundReason) -> v1::RefundReason {
    match reason {
        RefundReason::OrderUnknown => v1::RefundReason::OrderUnknown,
        RefundReason::OrderCancelled => v1::RefundReason::OrderCancelled,
        RefundReason::OrderVoided => v1::RefundReason::OrderVoided,
        RefundReason::AlreadyPaid => v1::RefundReason::AlreadyPaid,
        RefundReason::WrongAmount => v1::RefundReason::WrongAmount,
        RefundReason::NoStock => v1::RefundReason::NoStock,
        RefundReason::Void => v1::RefundReason::Void,
        RefundReason::SellerFault => v1::RefundReason::SellerFault,
        RefundReason::ReversalUndone => v1::RefundReason::ReversalUndone,
    }
}

#[must_use]
pub fn stamping(stamping: &Stamping) -> admin::Stamping {
    let origin = match stamping.recovery.origin {
        SerialOrigin::Own => admin::StampingOrigin::Unspecified,
        SerialOrigin::Replacement => admin::StampingOrigin::Replacement,
        SerialOrigin::Restored => admin::StampingOrigin::Restored,
        SerialOrigin::Surplus => admin::StampingOrigin::Surplus,
    };
    admin::Stamping {
        order_id: stamping.order.to_string(),
        document_sha256: stamping.document.as_bytes().to_vec(),
        series_code: stamping.series.as_str().to_owned(),
        number: stamping.number.get(),
        position: Some(position(stamping.place)),
        stamped_at_ms: ms(stamping.at.0),
        origin: origin.into(),
        other_serials: stamping
            .serials()
            .skip(1)
            .map(|(series, number)| admin::StampSerial {
                series_code: series.to_string(),
                number: number.get(),
            })
            .collect(),
        document_ref: DocumentRef::text_of(stamping.reference),
    }
}

/// Converts a policy. `None` yields the initial policy.
#[must_use]
pub fn policy(policy: Option<&Policy>) -> admin::Policy {
    let terms = policy.map_or(PolicyTerms::INITIAL, |policy| policy.terms);
    admin::Policy {
        version: terms.version(),
        void_refund_percent: terms.void_refund_percent().get(),
        void_window_ms: ms(terms.void_window_ms()),
        set: policy.map(|policy| position(policy.set)),
        set_at_ms: policy.map_or(0, |policy| ms(policy.set_at.0)),
    }
}

#[must_use]
pub fn series(series: &Series) -> admin::Series {
    admin::Series {
        series_code: series.code.as_str().to_owned(),
        first_number: series.first_number.get(),
        capacity: series.capacity,
        face_value_idr: idr(series.face_value),
        payment_window_ms: ms(series.payment_window_ms),
        issued: series.issued,
        reserved: series.reserved,
        opened: Some(position(series.opened)),
        voided: series.voided,
        gaps: series.gaps.iter().copied().map(serial_gap).collect(),
        ceiling: series.recovery.ceiling,
        replacements: series.recovery.replacements,
        restored: series.recovery.restored,
        state: series_state(series.state()).into(),
        state_version: series.state_version(),
    }
}

#[must_use]
pub(crate) fn series_stock(series: &Series) -> v1::SeriesStock {
    let is_on_sale = series.state() == SeriesState::OnSale;
    v1::SeriesStock {
        series_code: series.code.as_str().to_owned(),
        state: series_state(series.state()).into(),
        free: if is_on_sale { series.free() } else { 0 },
        face_value_idr: idr(series.face_value),
        payment_window_ms: ms(series.payment_window_ms),
    }
}

const fn series_state(state: SeriesState) -> v1::SeriesState {
    match state {
        SeriesState::OnSale => v1::SeriesState::OnSale,
        SeriesState::Paused => v1::SeriesState::Paused,
        SeriesState::Closed => v1::SeriesState::Closed,
    }
}

#[must_use]
pub(crate) const fn serial_gap(gap: SerialGap) -> admin::SerialGap {
    admin::SerialGap { first_number: gap.first, end_number: gap.end }
}

#[must_use]
pub fn totals(totals: &Totals) -> admin::Totals {
    admin::Totals {
        orders_awaiting_payment: totals.orders_awaiting_payment,
        orders_issued: totals.orders_issued,
        orders_cancelled: totals.orders_cancelled,
        orders_expired: totals.orders_expired,
        serials_issued: totals.serials_issued,
        payments_applied: totals.payments.applied,
        payments_refund_due: totals.payments.refund_due(),
        received_idr: idr(totals.received),
        issued_value_idr: idr(totals.issued_value()),
        refund_due_idr: idr(totals.refund_due()),
        ledger_time_ms: ms(totals.ledger_time.0),
        orders_voided: totals.orders_voided,
        serials_voided: totals.serials_voided,
        stampings: totals.stampings,
        refunds_due: totals.refunds_due(),
        refunds_settled: totals.refunds_settled,
        held_idr: idr(totals.held),
        refunded_idr: idr(totals.refunded),
        policy_version: totals.policy_version,
        restored_at_index: totals.restored_at_index,
        fees_idr: idr(totals.fees),
        reversed_idr: idr(totals.reversed),
        lost_idr: idr(totals.lost),
        reversals: totals.reversals,
        corrections: totals.corrections,
    }
}

#[must_use]
pub fn key_rotation(from: KeyCheck, to: KeyCheck) -> admin::SerialKeyRotation {
    admin::SerialKeyRotation { from_key_check: hex::encode(from), to_key_check: hex::encode(to) }
}
