//! Clerk records: the approval and the corrected entries under one payment id.
//!
//! A record does not depend on its payment. An approval may come before the payment exists, and a
//! corrected entry stays after the correction has removed the payment.

use crate::names::{OrderId, PaymentId, PaymentName, Place, Rupiah, SettlementReference};
use crate::refund::approval::Approval;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClerkRecord {
    pub payment: PaymentName,
    /// The latest approval.
    pub approval: Option<Approval>,
    /// Oldest first. It is empty below feature level 5.
    pub corrected: Vec<CorrectedEntry>,
}

impl ClerkRecord {
    pub(crate) const fn empty(payment: PaymentName) -> Self {
        Self { payment, approval: None, corrected: Vec::new() }
    }
}

/// What identifies an entry that a correction undid, so that a repeat of it can be refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorrectedEntry {
    /// The position of the wrong entry, which identifies its correction.
    pub entry: Place,
    /// The id under which the payment was recorded.
    pub payment_id: PaymentId,
    /// The further ids of a corrected payment.
    pub aliases: Vec<PaymentId>,
    pub content: EntryContent,
}

/// The fields in which a repeat equals the entry that it repeats.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryContent {
    Payment { order: OrderId, amount: Rupiah, fee: Rupiah },
    Settlement { amount: Rupiah, reference: SettlementReference },
}
