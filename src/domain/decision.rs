//! Result of a command: the reply, and the changes to the ledger.

use super::drill::DrillId;
use super::names::{LedgerTime, OrderId, PaymentName, Place, Rupiah, SeriesCode, StampNumber};
use super::order::Order;
use super::payment::{Correction, Payment, PaymentOutcome, ReversedPayment};
use super::policy::Policy;
use super::refund::Refund;
use super::series::{SerialGap, Series};
use super::stamping::Stamping;
use super::totals::Totals;

/// A record's new value, or its removal. Storage derives its indexes from these.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Series(Series),
    Order(Order),
    Payment(Payment),
    Refund(Refund),
    Stamping(Stamping),
    Policy(Policy),
    Totals(Totals),
    Correction(Box<Correction>),
    /// Only a correction removes a payment or a refund.
    PaymentRemoved(PaymentName),
    RefundRemoved(PaymentName),
    /// A change of a drill's ledger.
    Drill(Box<(DrillId, Self)>),
}

impl Change {
    #[must_use]
    pub fn in_drill(self, drill: DrillId) -> Self {
        Self::Drill(Box::new((drill, self)))
    }

    /// The drill whose ledger it changes, if any, and the change within that ledger.
    #[must_use]
    pub fn in_ledger(&self) -> (Option<DrillId>, &Self) {
        if let Self::Drill(drill) = self { (Some(drill.0), &drill.1) } else { (None, self) }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub reply: Reply,
    /// Empty for refusals and replays.
    pub changes: Vec<Change>,
}

impl Decision {
    pub(super) const fn done(place: Place, outcome: Outcome, changes: Vec<Change>) -> Self {
        Self { reply: Reply { place, replayed: false, outcome }, changes }
    }

    pub(super) const fn refused(place: Place, refusal: Refusal) -> Self {
        Self::done(place, Outcome::Refused(refusal), Vec::new())
    }

    /// Repeats the reply of the execution at `original`.
    pub(super) const fn replayed(original: Place, outcome: Outcome) -> Self {
        Self { reply: Reply { place: original, replayed: true, outcome }, changes: Vec::new() }
    }
}

/// The ledger's reply to one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// The position at which the command executed. For a replay, the original position.
    pub place: Place,
    pub replayed: bool,
    pub outcome: Outcome,
}

/// Contains only immutable facts, so that a replay can give the same reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    SeriesOpened,
    OrderPlaced {
        amount: Rupiah,
        expires_at: LedgerTime,
    },
    PaymentRecorded(PaymentOutcome),
    OrderCancelled,
    /// `refund` is the amount that fell due.
    OrderVoided {
        refund: Rupiah,
    },
    DocumentStamped {
        series: SeriesCode,
        number: StampNumber,
    },
    RefundSettled,
    PolicySet,
    OrdersExpired {
        count: u32,
    },
    RestoreRecorded,
    SerialsSkipped(SerialGap),
    SerialKeyRotated,
    Refused(Refusal),
    PaymentReversed(Box<ReversedPayment>),
    EntryCorrected(Box<Correction>),
    /// `order` is the one that the stamp was taken from.
    StampedFromAccount {
        order: OrderId,
        series: SeriesCode,
        number: StampNumber,
    },
}

/// Listed in order of precedence: the first that applies is returned.
/// `proto/stampede/v1/issuance.proto` and the table test keep the same order. A refused command has
/// no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Refusal {
    #[error("the command needs a higher feature level: upgrade every node, then run `stampede upgrade finalize`")]
    LevelTooLow,
    #[error("the caller's role does not allow this command")]
    NotPermitted,
    /// The id was used for a different request. `field` is the first that differs.
    #[error("the series exists with a different {field}")]
    SeriesReused { field: &'static str },
    #[error("the order exists with a different {field}")]
    OrderIdReused { field: &'static str },
    #[error("the payment exists with a different {field}")]
    PaymentIdReused { field: &'static str },
    #[error("the refund was settled with a different {field}")]
    RefundReused { field: &'static str },
    #[error("the policy version exists with a different {field}")]
    PolicyVersionReused { field: &'static str },
    #[error("the reversal exists with a different {field}")]
    ReversalReused { field: &'static str },
    #[error("the entry was corrected with a different {field}")]
    CorrectionReused { field: &'static str },
    #[error("the ledger has used this serial key before")]
    SerialKeyReused,
    #[error("the ledger's current serial key is a different one")]
    OtherSerialKey,
    #[error(
        "the cluster was restored, and the lost history may have issued this series: give a floor above every number that it \
         issued, or the first number if this code is new"
    )]
    FloorRequired,
    #[error("no such series")]
    SeriesUnknown,
    #[error("the series has too few free stamps")]
    StockExhausted,
    #[error("no such order")]
    OrderUnknown,
    #[error("no refund is due for this payment")]
    RefundUnknown,
    #[error("the order is not paid, so it has no stamps")]
    OrderNotIssued,
    #[error("the order is already paid and issued")]
    OrderIssued,
    #[error("the order has expired")]
    OrderExpired,
    #[error("the order is voided")]
    OrderVoided,
    #[error("some of the order's stamps are already used on documents")]
    OrderStamped,
    #[error("all of the order's valid stamps are already used on documents")]
    OrderExhausted,
    #[error("the account has no unused stamp")]
    BalanceExhausted,
    #[error("the window for voiding the order has closed")]
    VoidWindowClosed,
    #[error("the amount differs from the refund due for this payment")]
    RefundAmountWrong,
    #[error("the version must be one higher than that of the policy in force")]
    PolicyVersionSkipped,
    #[error("no such payment")]
    PaymentUnknown,
    #[error("neither the payment nor its settlement was recorded at this position")]
    EntryUnknown,
    #[error("the payment has a reversal since that entry, so it cannot be corrected")]
    PaymentReversed,
    #[error("the payment's refund is settled: correct the settlement first")]
    RefundSettled,
    #[error("the payment has less left to reverse")]
    ReversalTooLarge,
    #[error("the payment has too many partial reversals: only the rest can be reversed")]
    ReversalsFull,
}

impl Refusal {
    /// Stable name on the wire.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::LevelTooLow => "LEVEL_TOO_LOW",
            Self::NotPermitted => "NOT_PERMITTED",
            Self::SeriesReused { .. } => "SERIES_REUSED",
            Self::OrderIdReused { .. } => "ORDER_ID_REUSED",
            Self::PaymentIdReused { .. } => "PAYMENT_ID_REUSED",
            Self::RefundReused { .. } => "REFUND_REUSED",
            Self::PolicyVersionReused { .. } => "POLICY_VERSION_REUSED",
            Self::ReversalReused { .. } => "REVERSAL_REUSED",
            Self::CorrectionReused { .. } => "CORRECTION_REUSED",
            Self::SerialKeyReused => "SERIAL_KEY_REUSED",
            Self::OtherSerialKey => "OTHER_SERIAL_KEY",
            Self::FloorRequired => "FLOOR_REQUIRED",
            Self::SeriesUnknown => "SERIES_UNKNOWN",
            Self::StockExhausted => "STOCK_EXHAUSTED",
            Self::OrderUnknown => "ORDER_UNKNOWN",
            Self::RefundUnknown => "REFUND_UNKNOWN",
            Self::OrderNotIssued => "ORDER_NOT_ISSUED",
            Self::OrderIssued => "ORDER_ISSUED",
            Self::OrderExpired => "ORDER_EXPIRED",
            Self::OrderVoided => "ORDER_VOIDED",
            Self::OrderStamped => "ORDER_STAMPED",
            Self::OrderExhausted => "ORDER_EXHAUSTED",
            Self::BalanceExhausted => "BALANCE_EXHAUSTED",
            Self::VoidWindowClosed => "VOID_WINDOW_CLOSED",
            Self::RefundAmountWrong => "REFUND_AMOUNT_WRONG",
            Self::PolicyVersionSkipped => "POLICY_VERSION_SKIPPED",
            Self::PaymentUnknown => "PAYMENT_UNKNOWN",
            Self::EntryUnknown => "ENTRY_UNKNOWN",
            Self::PaymentReversed => "PAYMENT_REVERSED",
            Self::RefundSettled => "REFUND_SETTLED",
            Self::ReversalTooLarge => "REVERSAL_TOO_LARGE",
            Self::ReversalsFull => "REVERSALS_FULL",
        }
    }

    /// Parses a wire name. `field` is used only by the refusals that name a field.
    #[must_use]
    pub fn of_reason(reason: &str, field: &'static str) -> Option<Self> {
        let all = [
            Self::LevelTooLow,
            Self::NotPermitted,
            Self::SeriesReused { field },
            Self::OrderIdReused { field },
            Self::PaymentIdReused { field },
            Self::RefundReused { field },
            Self::PolicyVersionReused { field },
            Self::ReversalReused { field },
            Self::CorrectionReused { field },
            Self::SerialKeyReused,
            Self::OtherSerialKey,
            Self::FloorRequired,
            Self::SeriesUnknown,
            Self::StockExhausted,
            Self::OrderUnknown,
            Self::RefundUnknown,
            Self::OrderNotIssued,
            Self::OrderIssued,
            Self::OrderExpired,
            Self::OrderVoided,
            Self::OrderStamped,
            Self::OrderExhausted,
            Self::BalanceExhausted,
            Self::VoidWindowClosed,
            Self::RefundAmountWrong,
            Self::PolicyVersionSkipped,
            Self::PaymentUnknown,
            Self::EntryUnknown,
            Self::PaymentReversed,
            Self::RefundSettled,
            Self::ReversalTooLarge,
            Self::ReversalsFull,
        ];
        all.into_iter().find(|refusal| refusal.reason() == reason)
    }

    /// Returns whether a later ledger state could accept the same command: stock is freed, the
    /// order is placed or paid, the payment arrives, or the policy changes. A caller with an
    /// earlier attempt still in flight then cannot conclude that the command will never take
    /// effect. (A cancelled order is never issued, but gets the same refusal as one that still may
    /// be.)
    ///
    /// The other refusals are permanent, because a recorded id, use or amount stays until a clerk
    /// corrects it or the gateway reverses it.
    #[must_use]
    pub const fn may_pass(self) -> bool {
        match self {
            Self::LevelTooLow
            | Self::SeriesUnknown
            | Self::StockExhausted
            | Self::OrderUnknown
            | Self::RefundUnknown
            | Self::OrderNotIssued
            | Self::BalanceExhausted
            | Self::VoidWindowClosed
            | Self::PolicyVersionSkipped
            | Self::PaymentUnknown
            | Self::EntryUnknown
            | Self::RefundSettled => true,
            Self::NotPermitted
            | Self::SeriesReused { .. }
            | Self::OrderIdReused { .. }
            | Self::PaymentIdReused { .. }
            | Self::RefundReused { .. }
            | Self::PolicyVersionReused { .. }
            | Self::SerialKeyReused
            | Self::OtherSerialKey
            | Self::FloorRequired
            | Self::OrderIssued
            | Self::OrderExpired
            | Self::OrderVoided
            | Self::OrderStamped
            | Self::OrderExhausted
            | Self::RefundAmountWrong
            | Self::ReversalReused { .. }
            | Self::CorrectionReused { .. }
            | Self::PaymentReversed
            | Self::ReversalTooLarge
            | Self::ReversalsFull => false,
        }
    }

    /// The field that differs, for the `*_REUSED` refusals.
    #[must_use]
    pub const fn field(self) -> Option<&'static str> {
        match self {
            Self::SeriesReused { field }
            | Self::OrderIdReused { field }
            | Self::PaymentIdReused { field }
            | Self::RefundReused { field }
            | Self::PolicyVersionReused { field }
            | Self::ReversalReused { field }
            | Self::CorrectionReused { field } => Some(field),
            _ => None,
        }
    }
}
