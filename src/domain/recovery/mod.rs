//! The ledger's state after a restore, and the serial leases that prepare for one.
//!
//! The lost history may have used, voided or paid out anything that was unused or due at the
//! recovery point. So after a restore:
//!
//! - A stamp that was sold before is *unconfirmed*. Its first use gets a *replacement* serial, and
//!   its own serial goes onto a document only by the receipt of a lost stamping.
//! - While the recovery is *open*, no refund is settled and no buyer voids an order.
//!   A payment that arrived ahead of its lost order issues that order's stamps once it is placed.
//!
//! With *serial leases*, a series issues only below a ceiling that the backup target knows, so a
//! restore can continue above it.

mod command;
pub(crate) mod receipt;

use std::sync::Arc;

pub use command::{LeaseChange, LostSale, LostStamping, RecoveryCommand, RecoveryOutcome, RecoveryTerms, SaleEffects};

use super::names::{LedgerTime, Rupiah, SeriesCode, StampNumber};
use super::order::Order;
use super::series::Series;
use crate::limits;
use crate::planted::RestoreBug;

/// The part of the totals that concerns restores. Its default is that of a ledger without any.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The log index at which the latest recovery began, or 0.
    pub began_at_index: u64,
    /// As the latest restore gave them. `Resume` clears `holds_traffic`.
    pub terms: RecoveryTerms,
    /// Set until the payouts of the lost history are reconciled.
    pub open: Option<OpenRecovery>,
    /// How long recoveries were open in all, and when the last one ended.
    pub void_delay_ms: u64,
    pub finished_at: LedgerTime,
    pub counts: RecoveryCounts,
    pub leases: SerialLeases,
}

/// Where an open recovery began. A second restore during it changes neither field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenRecovery {
    pub since_index: u64,
    /// The ledger's time at the recovery point.
    pub since: LedgerTime,
}

/// What is known, and what cannot be known, of the lost histories.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecoveryCounts {
    /// Stamps that may be on a lost document although the buyer can use them again: those that were
    /// unused at the latest restore or whose sale was put back, less those that a receipt explains.
    pub unconfirmed_stamps: u64,
    /// An upper bound of their value, which is exact if all series have one face value.
    pub unconfirmed_value: Rupiah,
    /// Stampings that were put back when their order had no unused stamp left. They are a loss.
    pub surplus_stamps: u64,
    pub surplus_value: Rupiah,
    pub sales_restored: u64,
    pub stampings_restored: u64,
    pub payments_reapplied: u64,
    pub lost_payouts: u64,
}

/// Where the ceilings of the series are recorded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SerialLeases {
    /// Counts the changes, so that a delayed [`LeaseChange`] cannot undo a later one.
    pub revision: u64,
    /// The backup target that has the ceilings. Without one, no ceiling applies.
    pub target: Option<Arc<str>>,
    /// The number of the target's lease record that the ceilings come from.
    pub record: u64,
}

/// The part of a series that concerns restores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SeriesRecovery {
    /// With serial leases, the series issues only numbers below this one.
    pub ceiling: u64,
    /// Serials that went onto documents in place of unconfirmed ones. No order's range has them.
    pub replacements: u64,
    /// Serials in its gaps that belong to an order again, because their sale was put back.
    pub restored: u64,
}

/// The part of a stamping that concerns restores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StampingRecovery {
    pub origin: Origin,
    /// Serials that lost histories put on the same document. They use no further stamp.
    pub others: [Option<(SeriesCode, StampNumber)>; limits::OTHER_SERIALS_MAX],
}

/// Where the serial of a stamping comes from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Origin {
    /// It is the next of the order's own range.
    #[default]
    Own,
    /// It is new, because the order is unconfirmed.
    Replacement,
    /// A receipt put it back.
    Restored,
    /// A receipt put it back when the order had no unused stamp, so it used none.
    Surplus,
}

impl Recovery {
    /// Whether the ledger was restored at a feature level that has these rules.
    #[must_use]
    pub const fn has_begun(&self) -> bool {
        self.began_at_index > 0
    }

    /// Whether a lost history may have put the unused serials of `order` on documents. `series` is
    /// the order's.
    #[must_use]
    pub fn is_unconfirmed(&self, order: &Order, series: &Series) -> bool {
        let is_from_before =
            |issue: &super::Issue| issue.place.log_index < self.began_at_index || series.is_skipped(issue.first.get());
        self.has_begun() && order.issue().is_some_and(is_from_before)
    }

    /// The start of the void window of an order. The time in which voids were refused does not count.
    #[must_use]
    pub fn void_window_start(&self, issued_at: LedgerTime) -> LedgerTime {
        LedgerTime(issued_at.0 + self.void_delay_ms.min(self.finished_at.0.saturating_sub(issued_at.0)))
    }

    /// Whether the series may issue `stamps` more.
    #[must_use]
    pub fn lease_covers(&self, series: &Series, stamps: u64) -> bool {
        // The ceiling is exclusive, as is the sum.
        self.leases.target.is_none()
            || series.next_number() + stamps <= series.recovery.ceiling
            || RestoreBug::IssueAboveCeiling.is_active()
    }
}
