//! Columns of the books: a balance, or the change that a movement makes to it.

use crate::names::Rupiah;
use crate::series::Series;
use crate::totals::Totals;

/// The first eight fields are in rupiah, as in [`Totals`]. The other fields count stamps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Amounts {
    pub received: i64,
    pub refunded: i64,
    pub reversed: i64,
    pub issued_value: i64,
    pub fees: i64,
    pub held: i64,
    pub refund_due: i64,
    pub lost: i64,
    /// Stamps that can still be issued, whether they are reserved or not.
    pub stock: i64,
    /// Stamps that are sold and not void, whether they are used or not.
    pub issued: i64,
    pub voided: i64,
    pub used: i64,
}

pub(super) const fn signed(amount: Rupiah) -> i64 {
    amount.as_idr().cast_signed()
}

impl Amounts {
    /// Fills the columns of money and of used stamps. [`Self::from_series`] fills the other
    /// columns.
    pub(super) fn from_totals(totals: &Totals) -> Self {
        Self {
            received: signed(totals.received),
            refunded: signed(totals.refunded),
            reversed: signed(totals.reversed),
            issued_value: signed(totals.issued_value()),
            fees: signed(totals.fees),
            held: signed(totals.held),
            refund_due: signed(totals.refund_due()),
            lost: signed(totals.lost),
            used: totals.stampings.cast_signed(),
            ..Self::default()
        }
    }

    pub(super) fn from_series(series: &Series) -> Self {
        Self {
            stock: series.remaining().cast_signed(),
            issued: series.issued.cast_signed(),
            voided: series.voided.cast_signed(),
            ..Self::default()
        }
    }

    /// The money that came in and has not gone back.
    pub const fn balance(&self) -> i64 {
        self.received.wrapping_sub(self.refunded).wrapping_sub(self.reversed)
    }

    pub(super) const fn money(self) -> Self {
        Self { stock: 0, issued: 0, voided: 0, used: 0, ..self }
    }

    pub(super) fn stamps(self) -> Self {
        self.minus(self.money())
    }

    pub(super) fn is_zero(&self) -> bool {
        *self == Self::default()
    }

    /// Adds column by column. An overflow wraps, because huge reported payments must not stop a
    /// node.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        self.combine(other, i64::wrapping_add)
    }

    pub(super) fn minus(self, other: Self) -> Self {
        self.combine(other, i64::wrapping_sub)
    }

    fn combine(self, other: Self, operation: impl Fn(i64, i64) -> i64) -> Self {
        let left = self.to_array();
        let right = other.to_array();
        Self::from_array(std::array::from_fn(|column| operation(left[column], right[column])))
    }

    /// The columns in their stored order.
    pub const fn to_array(self) -> [i64; 12] {
        [
            self.received,
            self.refunded,
            self.reversed,
            self.issued_value,
            self.fees,
            self.held,
            self.refund_due,
            self.lost,
            self.stock,
            self.issued,
            self.voided,
            self.used,
        ]
    }

    pub const fn from_array(columns: [i64; 12]) -> Self {
        let [received, refunded, reversed, issued_value, fees, held, refund_due, lost, ..] =
            columns;
        let [.., stock, issued, voided, used] = columns;
        Self {
            received,
            refunded,
            reversed,
            issued_value,
            fees,
            held,
            refund_due,
            lost,
            stock,
            issued,
            voided,
            used,
        }
    }
}
