//! Settlements: the records of payouts.

use crate::names::{LedgerTime, Place, SettlementReference};

/// The payout of a refund.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settlement {
    /// The payer's reference for the transfer.
    pub reference: SettlementReference,
    pub place: Place,
    pub at: LedgerTime,
}
