//! Commands of a recovery and of serial leases, and their outcomes.

use std::sync::Arc;

use crate::domain::command::Command;
use crate::domain::decision::Outcome;
use crate::domain::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentName, Rupiah, SeriesCode, SettlementReference, StampNumber,
};
use crate::domain::payment::{Correction, PaymentDetails, PaymentOutcome};
use crate::domain::series::SerialRange;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryCommand {
    /// Written by a restore, after its gaps. It opens the recovery, and ends any serial leases.
    Begin(RecoveryTerms),
    /// Ends the hold on traffic.
    Resume,
    /// States that the payouts of the lost history are recorded, and releases refunds and voids.
    Finish,
    /// Puts a lost sale back. The node has verified its receipt.
    RestoreSale(LostSale),
    /// Puts a lost stamping back. The node has verified its receipt.
    RestoreStamping(LostStamping),
    /// Proposed by the leader. Issues an order for a payment that arrived ahead of it.
    ReapplyPayment { payment: PaymentName },
    /// Records a transfer to a buyer that the lost history may have made.
    RecordLostPayout { payment: PaymentName, amount: Rupiah, reference: SettlementReference },
    /// Proposed by the leader, once the target has the ceilings.
    SetLeases(LeaseChange),
}

impl From<RecoveryCommand> for Command {
    fn from(command: RecoveryCommand) -> Self {
        Self::Recovery(Box::new(command))
    }
}

/// What a restore knows, and what its operator asked for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecoveryTerms {
    /// Orders, payments, stampings and voids are refused until `Resume`.
    pub holds_traffic: bool,
    /// They are refused for good, and so are receipts. No later restore clears this.
    pub is_rehearsal: bool,
    /// Leases prove that no lost history issued a series that the ledger lacks, so a new series
    /// needs no floor.
    pub knows_all_series: bool,
    /// Another restore of this history may have opened any series, so a new one needs a serial key
    /// that was added after this restore.
    pub needs_new_key: bool,
}

/// An order and the payment that issued it, as a receipt states them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostSale {
    pub order: OrderId,
    /// Needed only if the ledger lacks the order.
    pub account: Option<AccountId>,
    pub serials: SerialRange,
    pub payment: PaymentName,
    /// Including the fee.
    pub amount: Rupiah,
    pub details: PaymentDetails,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LostStamping {
    pub order: OrderId,
    pub document: DocumentDigest,
    pub series: SeriesCode,
    pub number: StampNumber,
    pub at: LedgerTime,
}

/// New values for [`super::SerialLeases`] and for the ceilings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseChange {
    /// The revision that it replaces. It is refused at any other.
    pub revision: u64,
    /// `None` ends the leases, and clears every ceiling.
    pub target: Option<Arc<str>>,
    pub record: u64,
    /// A series that is not listed keeps its ceiling, unless the target changes. An unknown one is
    /// ignored.
    pub ceilings: Vec<(SeriesCode, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "an outcome has it in a box")]
pub enum RecoveryOutcome {
    /// The command says all that happened. It is also the outcome of every replay of a sale.
    Done,
    /// Of `RestoreSale` and `ReapplyPayment`.
    Sold(SaleEffects),
    /// A lost payout was the refund of a lost void. The order is voided, and its refund settled.
    VoidedAndSettled { order: OrderId },
}

impl From<RecoveryOutcome> for Outcome {
    fn from(outcome: RecoveryOutcome) -> Self {
        Self::Recovery(Box::new(outcome))
    }
}

/// The steps that completed a sale, in their order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaleEffects {
    pub order: OrderId,
    /// The price of the order, if the ledger lacked it. It is placed as one that has expired.
    pub placed: Option<Rupiah>,
    /// The earlier record of the payment, as a refund due, which is undone.
    pub corrected: Option<Correction>,
    /// The payment as it is recorded now: its name, amount, fee and outcome.
    pub recorded: Option<(PaymentName, Rupiah, Rupiah, PaymentOutcome)>,
}
