//! Approvals: one clerk's consent to a manual entry that another clerk is about to make.
//!
//! A payment has at most one, the latest. It is not used up, because each entry takes effect only
//! once.

use crate::caller::Caller;
use crate::limits;
use crate::names::{LedgerTime, OrderId, PaymentName, Place, Rupiah, SettlementReference};
use crate::payment::{ReversalKind, ReversedAmount};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Approval {
    /// As the entry will name it. The payment need not exist yet.
    pub payment: PaymentName,
    pub entry: ManualEntry,
    pub by: Caller,
    pub place: Place,
    pub at: LedgerTime,
}

impl Approval {
    /// Whether it still holds at `now`. Its last moment counts.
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
    /// Also a payout of the history that a restore lost.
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
