//! The money of one payment, apart from its stamps and its refund.

use super::Payment;
use crate::names::Rupiah;
use crate::refund::Refund;

/// The parts that make every payment add up: amount + lost = valid stamps + refund + reversed +
/// fees + held.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Balance {
    /// Money that reversals took back, apart from what paid the refund.
    pub reversed: Rupiah,
    /// The part of the fee that was not returned.
    pub fees: Rupiah,
    /// Kept from voided stamps.
    pub held: Rupiah,
    /// The value of stamps that were used or are still valid although their money was returned, and
    /// money that was returned twice.
    pub lost: Rupiah,
}

impl Balance {
    /// Returns the balance of `payment`. `stamps` is the value of its stamps that are not void.
    #[must_use]
    pub fn of(payment: &Payment, stamps: Rupiah, refund: Option<&Refund>) -> Self {
        Self::with_withdrawn(payment, payment.withdrawn(), stamps, refund)
    }

    /// Returns the balance that the payment has once its reversals have withdrawn `reversed`.
    pub(crate) fn with_withdrawn(
        payment: &Payment,
        reversed: Rupiah,
        stamps: Rupiah,
        refund: Option<&Refund>,
    ) -> Self {
        let refund_total = refund.map_or(Rupiah::ZERO, Refund::total);
        let given = stamps.plus(refund_total).plus(reversed);
        let lost = given.minus_or_zero(payment.amount);
        let kept = payment.amount.minus_or_zero(given);
        let fees = kept.min(payment.fee);
        let held = kept.minus_exact(fees);

        let sources = payment.amount.plus(lost);
        let uses = given.plus(fees).plus(held);
        assert!(sources == uses, "the money of a payment is conserved");
        Self { reversed, fees, held, lost }
    }
}
