//! Failed transfers: a dispute that the seller won, a refund that the gateway reversed, or a payout
//! that bounced. They are kept permanently, so that a late report of success changes nothing.

use crate::names::{LedgerTime, OrderId, PaymentName, Place, Rupiah, SettlementReference};
use crate::payment::Reversal;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedTransfer {
    /// Identifies the transfer within its payment.
    pub reference: SettlementReference,
    /// The reversal that this failure undid. It is no longer in the payment's `reversals`.
    pub reversal: Option<Reversal>,
    /// The money that came back. It is 0 if the transfer was never recorded.
    pub amount: Rupiah,
    /// The amount by which the refund due grew.
    pub made_due: Rupiah,
    /// The part of `made_due` that was not owed before. It pays for stamps that the reversal
    /// voided.
    pub newly_owed: Rupiah,
    pub place: Place,
    pub at: LedgerTime,
}

impl FailedTransfer {
    /// Returns the failure of a transfer that was never recorded as a success. It moves no money.
    pub(crate) const fn unrecorded(
        reference: SettlementReference,
        place: Place,
        at: LedgerTime,
    ) -> Self {
        Self {
            reference,
            reversal: None,
            amount: Rupiah::ZERO,
            made_due: Rupiah::ZERO,
            newly_owed: Rupiah::ZERO,
            place,
            at,
        }
    }
}

/// A failed transfer together with its payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedTransferOf {
    /// The name under which the payment is recorded, which the request may not have used.
    pub payment: PaymentName,
    pub order: OrderId,
    pub failure: FailedTransfer,
}
