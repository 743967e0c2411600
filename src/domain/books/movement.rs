//! Movements: the records behind the figures of the books.

use strum::FromRepr;

use super::amounts::Amounts;
use crate::names::{LedgerTime, OrderId, PaymentName, Place, SeriesCode, SettlementReference};

/// The money and the stamps that one command moved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Movement {
    pub kind: MovementKind,
    pub place: Place,
    pub at: LedgerTime,
    /// Set if money moved.
    pub payment: Option<PaymentName>,
    /// Set if stamps moved.
    pub series: Option<SeriesCode>,
    pub order: Option<OrderId>,
    /// The reference of the transfer, if there was one.
    pub reference: Option<SettlementReference>,
    pub amounts: Amounts,
}

impl Movement {
    /// Drops the payment or the series if it was not affected. Returns `None` if nothing moved.
    pub(super) fn trimmed(mut self) -> Option<Self> {
        if self.amounts.money().is_zero() {
            self.payment = None;
        }
        if self.amounts.stamps().is_zero() {
            self.series = None;
        }
        (!self.amounts.is_zero()).then_some(self)
    }
}

/// The kind of a movement. The numbers are stored on disk. They equal the numbers of
/// `stampede.admin.v1.MovementKind`, which describes each kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, FromRepr)]
#[repr(u8)]
pub enum MovementKind {
    SeriesOpened = 1,
    Sale = 2,
    UnappliedPayment = 3,
    Stamping = 4,
    Void = 5,
    Payout = 6,
    GatewayRefund = 7,
    Chargeback = 8,
    FailedTransfer = 9,
    Correction = 10,
    SerialsSkipped = 11,
    Replacement = 12,
    Recovery = 13,
}

impl MovementKind {
    pub fn from_number(number: i32) -> Option<Self> {
        u8::try_from(number).ok().and_then(Self::from_repr)
    }

    /// Whether a movement of this kind can be derived from its audit record alone.
    pub const fn is_routine(self) -> bool {
        matches!(self, Self::Sale | Self::UnappliedPayment | Self::Stamping)
    }
}
