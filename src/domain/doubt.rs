//! Doubts that come from a payment's order: it is unknown, or it has other payments.
//!
//! A buyer must not get both the stamps and the money. So a refund is paid only if the order's
//! other payments are separate money, and the seller still holds the one that bought the stamps.
//! A doubt is derived from the records whenever it is needed, so the sequence in which the payments
//! arrived does not matter. It ends with its cause, or with a clerk's `Retry`.

use crate::ledger::LedgerView;
use crate::legacy::Rules;
use crate::level::FeatureLevel;
use crate::limits;
use crate::names::{PaymentName, Place, Rupiah};
use crate::order::Order;
use crate::payment::{Correction, Payment};
use crate::refund::obstacle::Obstacle;
use crate::refund::status::{RefundContext, RefundStatus};
use crate::refund::{Refund, RefundReason};

/// The gateway of a payment whose id a clerk has made up.
const MANUAL: &str = "manual";
/// The gateways whose notifications and statements stampede reads.
const NOTIFYING_GATEWAYS: [&str; 2] = ["midtrans", "xendit"];
/// The length of the shortest id that those gateways generate, in hexadecimal digits.
const GENERATED_ID_CHARS_MIN: usize = 24;

impl RefundContext {
    /// Returns the status of a refund of `view`.
    ///
    /// # Errors
    /// The order's other payments could not be read.
    pub fn status_in<V: LedgerView>(
        &self,
        view: &V,
        refund: &Refund,
        payment: &Payment,
    ) -> Result<RefundStatus, V::Error> {
        let doubt = from_order(view, view.feature_level()?, refund, payment)?;
        Ok(self.status(refund, payment, doubt))
    }
}

/// Returns the doubt about the refund of `payment`, by the rules of `level`.
///
/// # Errors
/// The view could not be read.
pub fn from_order<V: LedgerView>(
    view: &V,
    level: FeatureLevel,
    refund: &Refund,
    payment: &Payment,
) -> Result<Option<Obstacle>, V::Error> {
    if !Rules::at(level).doubts_other_payments() || refund.settled.is_some() {
        return Ok(None);
    }
    // A clerk's check covers only what the ledger had at that time.
    let is_unchecked = |event: Place| Some(event) > refund.payout.checked;

    let order = view.get::<Order>(&payment.order)?;
    let first = order.as_ref().map_or(Ok(None), |order| issuing_payment(view, order))?;
    let is_returned = match (&order, &first) {
        (_, Some(first)) if first.name == payment.name => false,
        (_, Some(first)) => first.is_disputed() || latest_loss(first).is_some_and(is_unchecked),
        (Some(order), None) => correction_with_loss(view, order)?.is_some_and(is_unchecked),
        (None, None) => false,
    };
    if is_returned {
        return Ok(Some(Obstacle::FirstPaymentReturned));
    }

    let unapplied = view.unapplied_payments(payment.order, limits::ORDER_PAYMENTS_COMPARED_MAX)?;
    let mut others = first.iter().chain(&unapplied).filter(|other| other.name != payment.name);
    let may_be_same = others.any(|other| {
        is_unchecked(other.recorded.max(payment.recorded)) && !are_separate(payment, other)
    });
    if may_be_same {
        return Ok(Some(Obstacle::SameMoney));
    }

    // Another system may share the merchant's account, and have delivered what was paid for.
    let may_be_foreign = Rules::at(level).doubts_unknown_orders()
        && refund.reason == RefundReason::OrderUnknown
        && !refund.payout.is_released;
    Ok(may_be_foreign.then_some(Obstacle::OrderUnknown))
}

/// Returns the payment that issued the order's stamps, unless it was corrected.
///
/// # Errors
/// The view could not be read.
pub fn issuing_payment<V: LedgerView>(
    view: &V,
    order: &Order,
) -> Result<Option<Payment>, V::Error> {
    let Some(issue) = order.issue() else { return Ok(None) };
    // After a correction, the name may belong to a later payment.
    Ok(view.get::<Payment>(&issue.paid_by)?.filter(|payment| payment.recorded == issue.place))
}

/// If the buyer has more from `payment` than was paid, returns the position of its last reversal.
fn latest_loss(payment: &Payment) -> Option<Place> {
    let last = payment.reversals.last().filter(|_| payment.lost > Rupiah::ZERO)?;
    Some(last.place)
}

/// If the order's payment was corrected after stamps were used, returns the correction's position.
fn correction_with_loss<V: LedgerView>(view: &V, order: &Order) -> Result<Option<Place>, V::Error> {
    let Some(issue) = order.issue() else { return Ok(None) };
    let correction = view.get::<Correction>(&issue.place)?;
    Ok(correction.filter(|it| it.loss > Rupiah::ZERO).map(|it| it.place))
}

/// Whether two payments of one order are known to be two sums of money.
///
/// One source does not report the same money under two ids, but a gateway, a portal and a clerk may
/// each report it once. The ledger does not store the source, so it compares how the two look.
fn are_separate(one: &Payment, other: &Payment) -> bool {
    if one.name.gateway != other.name.gateway {
        return is_from_gateway(one) && is_from_gateway(other);
    }
    one.name.gateway.as_str() != MANUAL
        && has_details(one) == has_details(other)
        && has_generated_id(one) == has_generated_id(other)
}

/// An id of digits alone may have been copied from a receipt.
fn is_from_gateway(payment: &Payment) -> bool {
    let PaymentName { gateway, payment_id } = &payment.name;
    let is_number = payment_id.as_str().bytes().all(|byte| byte.is_ascii_digit());
    NOTIFYING_GATEWAYS.contains(&gateway.as_str()) && has_details(payment) && !is_number
}

/// Whether the payment was reported with its method or a further id, as a gateway reports it.
fn has_details(payment: &Payment) -> bool {
    payment.method.is_some() || !payment.aliases.is_empty()
}

/// Whether the id has a UUID or a similar part, which the number on a receipt lacks.
fn has_generated_id(payment: &Payment) -> bool {
    let mut parts =
        payment.name.payment_id.as_str().split(|c: char| !c.is_ascii_hexdigit() && c != '-');
    parts.any(|part| part.len() >= GENERATED_ID_CHARS_MIN)
}
