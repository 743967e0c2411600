//! Orders and their states.

use super::names::{
    AccountId, LedgerTime, OrderId, PaymentName, Place, Quantity, Rupiah, SeriesCode, StampNumber,
};
use super::portal::{PortalName, QuotaHolder};
use super::series::SerialRange;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    pub id: OrderId,
    pub account: AccountId,
    pub series: SeriesCode,
    pub quantity: Quantity,
    /// Quantity times the face value at the time of placing.
    pub amount: Rupiah,
    pub placed: Place,
    pub placed_at: LedgerTime,
    /// The buyer's deadline.
    pub expires_at: LedgerTime,
    /// When the order may expire. It is never before the deadline, and only ever moves later.
    pub reserved_until: LedgerTime,
    /// A void was refused while the order was unpaid. Another copy of it may still be in flight.
    pub is_void_refused: bool,
    pub state: OrderState,
    /// Set once a reversal or a correction of its payment has taken stamps back.
    pub revoked: Option<Revoked>,
    /// The portal that placed it. An order from below feature level 2, or one that a receipt put
    /// back, has none.
    pub portal: Option<PortalName>,
}

/// The stamps at the end of an order's range that are void because their money was taken back. If
/// all of an order's stamps are revoked, the order is voided.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Revoked {
    pub stamps: u32,
    /// When a stamp was last revoked.
    pub at: LedgerTime,
}

/// `AwaitingPayment → Issued | Cancelled | Expired`, `Expired → Issued` (late payment, stock left),
/// `Issued → Voided`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OrderState {
    /// Its stamps are reserved.
    AwaitingPayment,
    Issued {
        issue: Issue,
        /// Stamps put on documents so far, in the order of their numbers: the next one is
        /// `issue.first + stamped`. After a restore, other serials may stand in for them.
        stamped: u32,
    },
    Cancelled {
        place: Place,
        at: LedgerTime,
    },
    Expired {
        place: Place,
        at: LedgerTime,
    },
    /// None of its stamps was used, and all are permanently void.
    Voided {
        issue: Issue,
        place: Place,
        at: LedgerTime,
    },
}

/// Stamps and the payment that they were issued for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issue {
    pub first: StampNumber,
    pub paid_by: PaymentName,
    pub place: Place,
    pub at: LedgerTime,
}

impl Order {
    #[must_use]
    pub const fn is_awaiting_payment(&self) -> bool {
        matches!(self.state, OrderState::AwaitingPayment)
    }

    #[must_use]
    pub const fn is_issued(&self) -> bool {
        matches!(self.state, OrderState::Issued { .. })
    }

    /// Returns the portal whose sale this is. If the order records none, the name is derived from
    /// its account.
    #[must_use]
    pub fn portal_name(&self) -> PortalName {
        self.portal.unwrap_or_else(|| PortalName::for_order(None, &self.account))
    }

    /// Returns the quotas that the order counts against while it awaits payment.
    pub fn quota_holders(&self) -> impl Iterator<Item = QuotaHolder> {
        self.portal.into_iter().flat_map(|portal| {
            [QuotaHolder::Portal(portal), QuotaHolder::Account(self.account.clone())]
        })
    }

    /// Returns the issue of the order's stamps, even if the order was voided since.
    #[must_use]
    pub const fn issue(&self) -> Option<&Issue> {
        match &self.state {
            OrderState::Issued { issue, .. } | OrderState::Voided { issue, .. } => Some(issue),
            OrderState::AwaitingPayment
            | OrderState::Cancelled { .. }
            | OrderState::Expired { .. } => None,
        }
    }

    /// Returns the order's serials, once it is issued. Void serials still belong to the order.
    #[must_use]
    pub fn serials(&self) -> Option<SerialRange> {
        self.issue().map(|issue| SerialRange {
            series: self.series,
            first: issue.first,
            quantity: self.quantity,
        })
    }

    /// Whether the serial is in the range that was issued to this order.
    pub fn holds(&self, series: SeriesCode, number: StampNumber) -> bool {
        self.serials().is_some_and(|serials| serials.contains(series, number))
    }

    /// Stamps put on documents.
    #[must_use]
    pub const fn stamped(&self) -> u32 {
        match self.state {
            OrderState::Issued { stamped, .. } => stamped,
            _ => 0,
        }
    }

    #[must_use]
    pub fn revoked_stamps(&self) -> u32 {
        self.revoked.map_or(0, |revoked| revoked.stamps)
    }

    /// Stamps that are issued and not void, whether used or not. They are the first of its range.
    #[must_use]
    pub fn valid_stamps(&self) -> u32 {
        if self.is_issued() { self.quantity.get() - self.revoked_stamps() } else { 0 }
    }

    /// Valid stamps that are on no document. Once an order is issued, their number only falls.
    #[must_use]
    pub fn unused_stamps(&self) -> u32 {
        self.valid_stamps().saturating_sub(self.stamped())
    }

    /// The number of its `nth` stamp, counted from 0, or `None` if it has no such stamp.
    #[must_use]
    pub(crate) fn stamp_number(&self, nth: u32) -> Option<StampNumber> {
        let issue = self.issue().filter(|_| nth < self.quantity.get())?;
        StampNumber::new(issue.first.get() + u64::from(nth)).ok()
    }

    /// Returns the price of `stamps` stamps of this order.
    #[must_use]
    pub fn value_of(&self, stamps: u32) -> Rupiah {
        Rupiah::from_idr(self.amount.as_idr() / u64::from(self.quantity.get()) * u64::from(stamps))
    }

    /// When one of its stamps became void, or `None` if it is valid.
    #[must_use]
    pub fn voided_at(&self, number: StampNumber) -> Option<LedgerTime> {
        let first_void = self.issue()?.first.get() + u64::from(self.valid_stamps());
        match self.state {
            OrderState::Voided { at, .. } => Some(at),
            _ => self.revoked.filter(|_| number.get() >= first_void).map(|revoked| revoked.at),
        }
    }

    /// Returns the position and time of the order's last change of state, or `None` while it awaits
    /// payment.
    #[must_use]
    pub const fn settled(&self) -> Option<(Place, LedgerTime)> {
        match &self.state {
            OrderState::AwaitingPayment => None,
            OrderState::Issued { issue: Issue { place, at, .. }, .. }
            | OrderState::Cancelled { place, at }
            | OrderState::Expired { place, at }
            | OrderState::Voided { place, at, .. } => Some((*place, *at)),
        }
    }
}
