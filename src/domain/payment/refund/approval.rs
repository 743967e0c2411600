//! Approvals: one clerk's consent to a manual entry that another clerk is about to make.
//!
//! An approval is kept under the payment name that the entry will use, and replaces the earlier
//! one. It need not be removed after use, because each entry takes effect only once.

use crate::caller::Caller;
use crate::limits;
use crate::names::{LedgerTime, OrderId, Place, Rupiah, SettlementReference};
use crate::payment::{ReversalKind, ReversedAmount};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Approval {
    pub entry: ManualEntry,
    pub by: Caller,
    pub place: Place,
    pub at: LedgerTime,
}

impl Approval {
    /// Whether the approval is still valid at `now`. The end of its validity is inclusive.
    #[must_use]
    pub const fn is_valid_at(&self, now: LedgerTime) -> bool {
        now.0 <= self.at.0.saturating_add(limits::APPROVAL_VALID_MS)
    }
}

/// An entry by which a clerk states that money came in, went out or came back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ManualEntry {
    Payment {
        order: OrderId,
        amount: Rupiah,
    },
    /// A `SettleRefund`, or a `RecordLostPayout` after a restore.
    Settlement {
        amount: Rupiah,
        reference: SettlementReference,
    },
    Correction {
        entry: Place,
    },
    Reversal {
        reference: SettlementReference,
        kind: ReversalKind,
        amount: ReversedAmount,
    },
    FailedTransfer {
        reference: SettlementReference,
    },
    AbandonedAttempt {
        number: u32,
    },
}
