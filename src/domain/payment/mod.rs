//! Payments: their outcomes and refunds, and the reversals and corrections that undo them.

mod balance;
pub mod clerk_record;
mod correction;
pub mod method;
pub mod refund;
mod reversal;

pub use balance::Balance;
pub use correction::{Correction, CorrectionReason, Undone};
use method::PaymentMethod;
pub use reversal::{Reversal, ReversalKind, ReversedAmount, ReversedPayment};

use super::names::{
    InvalidValue, LedgerTime, OrderId, PaymentId, PaymentName, Place, Rupiah, SettlementReference,
    checked_range,
};
use super::series::SerialRange;
use crate::level::FeatureLevel;
use crate::limits;
use crate::refund::failure::FailedTransfer;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Payment {
    pub name: PaymentName,
    pub order: OrderId,
    /// What the buyer paid, including the fee.
    pub amount: Rupiah,
    pub outcome: PaymentOutcome,
    pub recorded: Place,
    pub recorded_at: LedgerTime,
    /// The part of `amount` that was paid on top of the price.
    pub fee: Rupiah,
    /// Further ids by which the gateway names this payment. No other payment has the same alias.
    pub aliases: Vec<PaymentId>,
    /// Oldest first, without those that were undone.
    pub reversals: Vec<Reversal>,
    /// The seller's loss: the amount by which the buyer's stamps and returned money exceed `amount`
    /// ([`Balance::lost`]).
    pub lost: Rupiah,
    /// `None` if its report named no method.
    pub method: Option<PaymentMethod>,
    /// The references of its disputes, open or not.
    pub disputes: Vec<SettlementReference>,
    /// Oldest first.
    pub failures: Vec<FailedTransfer>,
    /// The references of the payout links that have paid, including links that bounced later.
    pub paid_links: Vec<SettlementReference>,
}

impl Payment {
    /// Returns the reversals that the payment's gateway knows of. This leaves out payout links that
    /// paid too much, which are also recorded as reversals.
    pub fn gateway_reversals(&self) -> impl Iterator<Item = &Reversal> {
        self.reversals.iter().filter(|reversal| !self.paid_links.contains(&reversal.reference))
    }

    /// The sum of [`Self::gateway_reversals`].
    pub fn reversed_at_gateway(&self) -> Rupiah {
        self.gateway_reversals().map(|reversal| reversal.amount).sum()
    }

    pub fn failure(&self, reference: &SettlementReference) -> Option<&FailedTransfer> {
        self.failures.iter().find(|failure| failure.reference == *reference)
    }

    pub fn has_reversal(&self, reference: &SettlementReference) -> bool {
        self.reversals.iter().any(|reversal| reversal.reference == *reference)
    }

    /// The reversals whose money came back, in the order in which it did.
    pub fn undone_reversals(&self) -> impl Iterator<Item = &Reversal> {
        self.failures.iter().filter_map(|failure| failure.reversal.as_ref())
    }

    /// Returns the disputes that have not ended. A lost dispute ends with a reversal, and a won
    /// dispute ends with a failed transfer.
    pub fn open_disputes(&self) -> impl Iterator<Item = &SettlementReference> {
        self.disputes
            .iter()
            .filter(|dispute| !self.has_reversal(dispute) && self.failure(dispute).is_none())
    }

    pub fn is_disputed(&self) -> bool {
        self.open_disputes().next().is_some()
    }

    /// The sum of the reversals.
    #[must_use]
    pub fn reversed(&self) -> Rupiah {
        self.reversals.iter().map(|reversal| reversal.amount).sum()
    }

    /// The part of the reversals that was not owed as a refund.
    #[must_use]
    pub fn withdrawn(&self) -> Rupiah {
        self.reversed().minus_or_zero(self.refund_parts())
    }

    /// The part of the reversals that paid the refund.
    pub(crate) fn refund_parts(&self) -> Rupiah {
        self.reversals.iter().map(|reversal| reversal.refund_part).sum()
    }

    /// The aliases, as names.
    pub fn alias_names(&self) -> impl Iterator<Item = PaymentName> + '_ {
        self.aliases.iter().map(|id| self.name.with_id(id.clone()))
    }
}

/// A payment as its gateway or a clerk reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentReport {
    pub name: PaymentName,
    pub order: OrderId,
    /// What the buyer paid, including the fee.
    pub amount: Rupiah,
    pub details: PaymentDetails,
}

impl PaymentReport {
    /// Returns a report without details.
    pub fn new(name: PaymentName, order: OrderId, amount: Rupiah) -> Self {
        Self { name, order, amount, details: PaymentDetails::default() }
    }
}

/// What a gateway reports about a payment besides its id, order and amount.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PaymentDetails {
    /// The part of the amount that was paid on top of the price.
    pub fee: Rupiah,
    /// Ids by which a statement or a refund may name the payment. They need not be unique.
    pub other_ids: Vec<PaymentId>,
    /// An id that no other payment may have, such as that of the transaction that confirmed it.
    pub exclusive_id: Option<PaymentId>,
    /// How the buyer paid. This field needs feature level 2, and a repeated report does not change
    /// it.
    pub method: Option<PaymentMethod>,
}

impl PaymentDetails {
    pub const fn is_empty(&self) -> bool {
        let Self { fee, other_ids, exclusive_id, method } = self;
        fee.as_idr() == 0 && other_ids.is_empty() && exclusive_id.is_none() && method.is_none()
    }

    /// The lowest feature level whose log can hold these details.
    pub(crate) const fn level(&self) -> FeatureLevel {
        if self.method.is_some() {
            FeatureLevel::TWO
        } else if self.is_empty() {
            FeatureLevel::BASE
        } else {
            FeatureLevel::ONE
        }
    }

    /// The ids that the payment has besides its own.
    pub fn further_ids(&self) -> impl Iterator<Item = &PaymentId> {
        self.exclusive_id.iter().chain(&self.other_ids)
    }

    /// Checks the limits, for a payment of `amount`.
    ///
    /// # Errors
    /// The first field that breaks its limit, by its name in the request.
    pub fn check(&self, amount: Rupiah) -> Result<(), (&'static str, InvalidValue)> {
        checked_range(self.fee.as_idr().into(), 0, amount.as_idr().saturating_sub(1))
            .map_err(|limit| ("fee_idr", limit))?;
        let count = self.other_ids.len() as i128;
        let max = limits::PAYMENT_OTHER_IDS_MAX as u64;
        checked_range(count, 0, max).map(drop).map_err(|limit| ("other_ids", limit))
    }
}

/// After `Applied`, listed in order of precedence: the first reason that applies is recorded. Every
/// outcome except `Applied` creates a [`Refund`](super::Refund) of the full amount. The proto files
/// keep the same order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PaymentOutcome {
    Applied(SerialRange),
    OrderUnknown,
    OrderCancelled,
    OrderVoided,
    /// A second payment of an issued order.
    AlreadyPaid,
    WrongAmount,
    /// The order had expired, and its series has too few free stamps left.
    NoStock,
}

impl PaymentOutcome {
    /// Returns the stamps that the payment issued, or `None` if it became a refund due.
    #[must_use]
    pub const fn serials(&self) -> Option<SerialRange> {
        match self {
            Self::Applied(serials) => Some(*serials),
            Self::OrderUnknown
            | Self::OrderCancelled
            | Self::OrderVoided
            | Self::AlreadyPaid
            | Self::WrongAmount
            | Self::NoStock => None,
        }
    }
}
