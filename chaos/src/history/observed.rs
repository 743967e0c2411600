//! Ledger records exactly as responses and scans showed them.

use super::payments::ReversalSeen;
use super::refunds::{FailureSeen, PartSeen, PayoutSeen};
use super::values::PaymentId;
pub use super::values::PaymentOutcome;
use super::values::{OrderId, PaymentName, Place, SeriesCode, Text};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum OrderState {
    AwaitingPayment,
    Issued,
    Cancelled,
    Expired,
    Voided,
}

#[derive(Debug, Clone, PartialEq)]
pub struct OrderSeen {
    pub order: OrderId,
    pub account: Text,
    pub series: SeriesCode,
    pub quantity: u32,
    pub amount_idr: i64,
    pub state: OrderState,
    pub placed: Place,
    pub placed_at_ms: i64,
    pub expires_at_ms: i64,
    pub settled: Option<Place>,
    pub settled_at_ms: i64,
    pub serials: Option<SerialsSeen>,
    pub paid_by: Option<PaymentName>,
    /// 0 if it was never issued.
    pub issued_at_ms: i64,
    /// The number of stamps that are on documents. They are counted from the start of `serials`.
    pub stamped: u32,
    /// The number of stamps that a reversal or a correction voided. They are counted from the end
    /// of `serials`.
    pub revoked: u32,
}

impl OrderSeen {
    /// The stamps that are issued and not void, whether used or not.
    #[must_use]
    #[inline]
    pub fn valid_stamps(&self) -> u32 {
        let serials = self.serials.as_ref().filter(|_| self.state == OrderState::Issued);
        serials.map_or(0, |serials| serials.quantity.saturating_sub(self.revoked))
    }

    #[must_use]
    #[inline]
    pub fn face_value_idr(&self) -> i64 {
        self.amount_idr / i64::from(self.quantity.max(1))
    }

    /// The value of the stamps that are issued and not void.
    #[must_use]
    #[inline]
    pub fn valid_value_idr(&self) -> i64 {
        let revoked_idr = self.face_value_idr().wrapping_mul(self.revoked.into());
        if self.state == OrderState::Issued { self.amount_idr.wrapping_sub(revoked_idr) } else { 0 }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct PaymentSeen {
    pub payment: PaymentName,
    pub order: OrderId,
    pub amount_idr: i64,
    pub outcome: PaymentOutcome,
    pub recorded: Place,
    pub recorded_at_ms: i64,
    /// Absent in a scan, which lists refunds separately.
    pub refund: Option<Box<RefundSeen>>,
    /// The part of the amount that was paid on top of the price.
    pub fee_idr: i64,
    pub aliases: Vec<PaymentId>,
    /// Oldest first, without those that were undone.
    pub reversals: Vec<ReversalSeen>,
    /// The seller's loss: the amount by which the buyer's valid stamps and returned money together
    /// exceed the payment.
    pub lost_idr: i64,
    pub method: Option<Text>,
    pub open_disputes: Vec<Text>,
    /// Oldest first.
    pub failures: Vec<FailureSeen>,
    /// The references of the payout links that have paid, even if they then bounced.
    pub paid_links: Vec<Text>,
}

/// Refund due for one payment.
#[derive(Debug, Clone, PartialEq)]
pub struct RefundSeen {
    pub payment: PaymentName,
    pub order: OrderId,
    pub amount_idr: i64,
    pub reason: RefundReason,
    pub due: Place,
    pub due_at_ms: i64,
    /// `None` while the refund is still due.
    pub settled: Option<SettlementSeen>,
    /// The part of the refund that was paid earlier. `amount_idr` does not include this part.
    pub returned_idr: i64,
    /// `None` if the node's release does not report payouts.
    pub payout: Option<Box<PayoutSeen>>,
}

impl RefundSeen {
    /// The amount that became due.
    #[must_use]
    #[inline]
    pub const fn total_idr(&self) -> i64 {
        self.amount_idr.wrapping_add(self.returned_idr)
    }

    /// The settlements that paid only a part of the refund.
    #[inline]
    pub fn parts(&self) -> &[PartSeen] {
        self.payout.as_ref().map_or(&[], |payout| &payout.parts)
    }
}

/// The reason for a refund: the payment's outcome, or a later void of its order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum RefundReason {
    OrderUnknown,
    OrderCancelled,
    OrderVoided,
    AlreadyPaid,
    WrongAmount,
    NoStock,
    /// The payment issued stamps, and they were voided.
    Void,
    /// The payment issued stamps, which the seller voided for its own fault.
    SellerFault,
    /// A reversal voided stamps of the payment, and its money came back to the seller.
    ReversalUndone,
}

impl RefundReason {
    /// Whether the payment issued stamps that were voided later.
    #[must_use]
    #[inline]
    pub const fn is_void(self) -> bool {
        matches!(self, Self::Void | Self::SellerFault)
    }

    /// The reason to refund a payment with this outcome, or `None` if it issued stamps.
    #[must_use]
    pub const fn of(outcome: PaymentOutcome) -> Option<Self> {
        match outcome {
            PaymentOutcome::Applied => None,
            PaymentOutcome::OrderUnknown => Some(Self::OrderUnknown),
            PaymentOutcome::OrderCancelled => Some(Self::OrderCancelled),
            PaymentOutcome::OrderVoided => Some(Self::OrderVoided),
            PaymentOutcome::AlreadyPaid => Some(Self::AlreadyPaid),
            PaymentOutcome::WrongAmount => Some(Self::WrongAmount),
            PaymentOutcome::NoStock => Some(Self::NoStock),
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct SettlementSeen {
    pub reference: Text,
    pub place: Place,
    pub settled_at_ms: i64,
}

/// A stamp on a document, as a scan shows it.
#[derive(Debug, Clone, PartialEq)]
pub struct StampingSeen {
    pub series: SeriesCode,
    pub number: u64,
    pub place: Place,
    pub stamped_at_ms: i64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct PolicySeen {
    pub version: u32,
    pub void_refund_percent: u32,
    pub void_window_ms: i64,
    /// `None` for version 0, the default policy.
    pub set: Option<Place>,
    pub set_at_ms: i64,
}

/// Serial numbers as an answer showed them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SerialsSeen {
    pub series: SeriesCode,
    pub first_number: u64,
    pub quantity: u32,
    pub codes: CodesSeen,
}

/// A hash of the printed codes. The checker computes the codes itself and compares the hashes, so
/// ten thousand codes take the space of one. Build it with [`CodesSeen::of`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CodesSeen {
    /// 0 if the response carried no codes.
    pub count: u32,
    /// First eight bytes of BLAKE3 over the codes, each followed by a line feed.
    pub fold: u64,
}

impl CodesSeen {
    pub fn of<'a>(codes: impl IntoIterator<Item = &'a str>) -> Self {
        let mut codes = codes.into_iter().peekable();
        // Most responses have no codes, and a hasher is expensive to set up.
        if codes.peek().is_none() {
            return Self::default();
        }
        let mut hasher = blake3::Hasher::new();
        let mut count = 0;
        for code in codes {
            hasher.update(code.as_bytes()).update(b"\n");
            count += 1;
        }
        let mut first = [0; 8];
        first.copy_from_slice(&hasher.finalize().as_bytes()[..8]);
        Self { count, fold: u64::from_le_bytes(first) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LedgerTotals {
    pub orders_awaiting_payment: u64,
    pub orders_issued: u64,
    pub orders_cancelled: u64,
    pub orders_expired: u64,
    pub serials_issued: u64,
    pub payments_applied: u64,
    pub payments_refund_due: u64,
    pub received_idr: i64,
    pub issued_value_idr: i64,
    pub refund_due_idr: i64,
    pub orders_voided: u64,
    pub serials_voided: u64,
    pub stampings: u64,
    pub refunds_due: u64,
    pub refunds_settled: u64,
    pub held_idr: i64,
    pub refunded_idr: i64,
    pub policy_version: u32,
    pub fees_idr: i64,
    pub reversed_idr: i64,
    pub lost_idr: i64,
    pub reversals: u64,
    pub corrections: u64,
}

impl LedgerTotals {
    /// received + lost - (issued + fees + held + refund due + refunded + reversed), which must be
    /// 0. The totals are untrusted, so the result can have any size and sign.
    #[must_use]
    pub fn unaccounted_idr(&self) -> i128 {
        let spent = [
            self.issued_value_idr,
            self.fees_idr,
            self.held_idr,
            self.refund_due_idr,
            self.refunded_idr,
            self.reversed_idr,
        ];
        i128::from(self.received_idr) + i128::from(self.lost_idr)
            - spent.into_iter().map(i128::from).sum::<i128>()
    }
}
