//! The ledger's state and commands after a restore, and the serial leases that prepare for one.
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

use std::sync::Arc;

use stampede_base::planted::RestoreBug;

use super::command::{Action, Command};
use super::decision::Outcome;
use super::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentName, Rupiah, SeriesCode,
    SettlementReference, StampNumber,
};
use super::order::{Issue, Order};
use super::payment::{Correction, Payment, PaymentDetails, PaymentOutcome, PaymentReport};
use super::series::{SerialRange, Series};
use super::stamping::{DocumentRef, SealedFile};

/// The part of the totals that concerns restores. A ledger that was never restored, and never had
/// serial leases, has the default value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The log index at which the latest recovery began, or 0.
    pub began_at_index: u64,
    /// The terms of the latest restore. `Resume` clears `holds_traffic`.
    pub terms: RecoveryTerms,
    /// Set until the payouts of the lost history are reconciled.
    pub open: Option<OpenRecovery>,
    /// The total time for which recoveries were open, and so refused buyers' voids. `finished_at`
    /// is when the last recovery ended.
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
    /// Stamps that may be on a lost document although the buyer can use them again. The count
    /// includes stamps that were unused at the latest restore, and stamps whose sale was put back.
    /// It falls when a receipt shows how such a stamp was used.
    pub unconfirmed_stamps: u64,
    /// An upper bound of the value of the unconfirmed stamps, which is exact if all series have one
    /// face value.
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

impl Recovery {
    /// Whether the ledger was restored at a feature level that has these rules.
    #[must_use]
    pub const fn has_begun(&self) -> bool {
        self.began_at_index > 0
    }

    /// Whether a lost history may have put the unused serials of `order` on documents. `series` is
    /// the order's series.
    #[must_use]
    pub fn is_unconfirmed(&self, order: &Order, series: &Series) -> bool {
        let is_from_before = |issue: &Issue| {
            issue.place.log_index < self.began_at_index || series.is_skipped(issue.first.get())
        };
        self.has_begun() && order.issue().is_some_and(is_from_before)
    }

    /// Returns the start of an order's void window: `issued_at`, moved later to make up for the
    /// time in which recoveries refused voids.
    #[must_use]
    pub fn void_window_start(&self, issued_at: LedgerTime) -> LedgerTime {
        let until_finish_ms = self.finished_at.0.saturating_sub(issued_at.0);
        let delay_ms = self.void_delay_ms.min(until_finish_ms);
        LedgerTime(issued_at.0 + delay_ms)
    }

    /// Whether the series may issue `stamps` more.
    #[must_use]
    pub fn lease_covers(&self, series: &Series, stamps: u64) -> bool {
        // The sum is one past the last number to issue, and the ceiling is exclusive too.
        self.leases.target.is_none()
            || series.next_number() + stamps <= series.recovery.ceiling
            || RestoreBug::IssueAboveCeiling.is_active()
    }
}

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
    /// Puts a lost seal back, after its stamping. The node has verified its receipt.
    RestoreSeal(SealedFile),
    /// Proposed by the leader. Issues an order for a payment that arrived ahead of it.
    ReapplyPayment { payment: PaymentName },
    /// Records a transfer to a buyer that the lost history may have made.
    RecordLostPayout { payment: PaymentName, amount: Rupiah, reference: SettlementReference },
    /// Proposed by the leader, once the target has the ceilings.
    SetLeases(LeaseChange),
}

impl From<RecoveryCommand> for Command {
    fn from(command: RecoveryCommand) -> Self {
        Self::new(Action::Recovery(Box::new(command)))
    }
}

/// What a restore knows, and what its operator asked for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecoveryTerms {
    /// Orders, payments, stampings and voids are refused until `Resume`.
    pub holds_traffic: bool,
    /// The restore is only a rehearsal, so traffic and recovery receipts are refused permanently.
    /// No later restore clears this flag.
    pub is_rehearsal: bool,
    /// The serial leases prove that the ledger has every series from which a lost history issued
    /// stamps. So a new series needs no floor.
    pub knows_all_series: bool,
    /// A new series needs a serial key that was added after this restore, because another cluster
    /// that was restored from the same history may have opened the same series.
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
    pub reference: Option<DocumentRef>,
}

/// New values for [`SerialLeases`] and for the ceilings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseChange {
    /// The revision that this change replaces. The change is refused if the leases have another
    /// revision.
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
    /// There is nothing more to report. A replayed `RestoreSale` also has this outcome.
    Done,
    /// The outcome of `RestoreSale` and `ReapplyPayment`.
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
    /// The order's price, if the ledger lacked the order. The order was then recreated as expired.
    pub placed: Option<Rupiah>,
    /// The correction that removed the payment's earlier record as a refund due.
    pub corrected: Option<Correction>,
    /// The payment as it is recorded now: its name, amount, fee and outcome.
    pub recorded: Option<(PaymentName, Rupiah, Rupiah, PaymentOutcome)>,
}

impl LostSale {
    pub fn new(report: PaymentReport, account: Option<AccountId>, serials: SerialRange) -> Self {
        let PaymentReport { name, order, amount, details } = report;
        Self { order, account, serials, payment: name, amount, details }
    }

    /// Returns the report of the payment that issued the order.
    pub fn report(&self) -> PaymentReport {
        let details = self.details.clone();
        PaymentReport {
            name: self.payment.clone(),
            order: self.order,
            amount: self.amount,
            details,
        }
    }

    /// Returns the sale of an issued order. `payment` is the payment that issued the order, or
    /// `None` if a correction has removed it.
    pub fn from_order(order: &Order, payment: Option<&Payment>) -> Option<Self> {
        Some(Self {
            order: order.id,
            account: Some(order.account.clone()),
            serials: order.serials()?,
            payment: order.issue()?.paid_by.clone(),
            amount: payment.map_or(order.amount, |payment| payment.amount),
            // A receipt does not carry the payment method. If a refund falls due, the gateway
            // reports the method again.
            details: PaymentDetails {
                method: None,
                ..payment.map(Payment::details).unwrap_or_default()
            },
        })
    }
}
