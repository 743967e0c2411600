//! Running totals of refunds due, by reason. They are updated as refunds fall due and are settled,
//! so monitoring never has to read refund records.
//!
//! The totals are neither replicated nor stored. They are computed from the index of refunds due
//! when a ledger is opened or installed.

use stampede_domain::{Refund, RefundReason};
use strum::{EnumCount, IntoEnumIterator};

use super::source::{ReadSource, Records};
use super::view::{Watermarks, refunds_due};
use crate::{StorageError, limits};

/// The refunds due as of one log index.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RefundsDue([DueTotal; RefundReason::COUNT]);

/// The refunds due for one reason.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DueTotal {
    pub refunds: u64,
    /// Their sum in rupiah, which can exceed the range of a `u64`.
    pub amount_idr: u128,
}

impl RefundsDue {
    /// Computes the totals by reading every refund that is due.
    pub(super) fn count(
        source: &Records<'_, impl ReadSource>,
        watermarks: &Watermarks,
    ) -> Result<Self, StorageError> {
        let mut counted = Self::default();
        let mut after = None;
        loop {
            let page = refunds_due(source, after, limits::REFUNDS_COUNT_PAGE_SIZE, watermarks)?;
            page.iter().for_each(|refund| counted.add(refund));
            match page.last() {
                Some(last) => after = Some(last.due),
                None => return Ok(counted),
            }
        }
    }

    /// Adds a newly written refund to the totals, if the refund is due.
    pub(super) fn add(&mut self, refund: &Refund) {
        if refund.settled.is_none() {
            let due = &mut self.0[refund.reason as usize];
            due.refunds += 1;
            due.amount_idr += u128::from(refund.amount.as_idr());
        }
    }

    /// Undoes `add` for a refund whose record was replaced or removed.
    pub(super) fn remove(&mut self, refund: &Refund) {
        if refund.settled.is_none() {
            let due = &mut self.0[refund.reason as usize];
            due.refunds -= 1;
            due.amount_idr -= u128::from(refund.amount.as_idr());
        }
    }

    /// Yields every reason, including those with nothing due.
    pub fn by_reason(&self) -> impl Iterator<Item = (RefundReason, DueTotal)> + '_ {
        RefundReason::iter().zip(self.0)
    }
}
