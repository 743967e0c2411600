//! Result of a command: the reply, and the changes to the ledger.

use std::fmt;

use super::ledger::Change;
use super::names::{LedgerTime, OrderId, Place, Rupiah, SeriesCode, StampNumber};
use super::payment::{Correction, PaymentOutcome, ReversedPayment};
use super::recovery::RecoveryOutcome;
use super::series::SerialGap;
use crate::refund::command::RefundOutcome;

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
    SeriesStateSet,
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
    Recovery(Box<RecoveryOutcome>),
    Refund(Box<RefundOutcome>),
    /// `count` is the number of the stamp's seals, up to and including this seal.
    SealRecorded {
        count: u32,
    },
    /// The outcome of every [`Action::Portal`](super::Action::Portal) that is not refused.
    PortalUpdated,
}

impl Outcome {
    /// Returns the series of the stamps that were issued or put on a document, and the number after
    /// the last of them. A restore that discards this outcome must skip to that number.
    pub fn issued_end(&self) -> Option<(SeriesCode, u64)> {
        let payment = match self {
            // A stamping may have taken a replacement serial.
            Self::DocumentStamped { series, number }
            | Self::StampedFromAccount { series, number, .. } => {
                return Some((*series, number.get() + 1));
            }
            Self::PaymentRecorded(payment) => payment,
            Self::Recovery(outcome) => match &**outcome {
                RecoveryOutcome::Sold(sale) => {
                    let (.., payment) = sale.recorded.as_ref()?;
                    payment
                }
                RecoveryOutcome::Done | RecoveryOutcome::VoidedAndSettled { .. } => return None,
            },
            Self::SeriesOpened
            | Self::SeriesStateSet
            | Self::OrderPlaced { .. }
            | Self::OrderCancelled
            | Self::OrderVoided { .. }
            | Self::RefundSettled
            | Self::PolicySet
            | Self::OrdersExpired { .. }
            | Self::RestoreRecorded
            | Self::SerialsSkipped(_)
            | Self::SerialKeyRotated
            | Self::Refused(_)
            | Self::PaymentReversed(_)
            | Self::EntryCorrected(_)
            | Self::Refund(_)
            | Self::SealRecorded { .. }
            | Self::PortalUpdated => return None,
        };

        let range = payment.serials()?;
        Some((range.series, range.first.get() + u64::from(range.quantity.get())))
    }
}

impl From<RefundOutcome> for Outcome {
    fn from(outcome: RefundOutcome) -> Self {
        Self::Refund(Box::new(outcome))
    }
}

/// The values of [`Refusal::may_pass`].
const TEMPORARY: bool = true;
const PERMANENT: bool = false;

macro_rules! refusals {
    ($( $variant:ident $({ $field:ident })? $name:literal $may_pass:ident $message:literal; )*) => {
        /// Listed in order of precedence: the first that applies is returned.
        /// `proto/stampede/v1/issuance.proto` and the table test keep the same order. A refused
        /// command has no effect.
        ///
        /// A refusal with a `field` means that the id was used for a different request, and names
        /// the first field that differs.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Refusal { $( $variant $({ $field: &'static str })?, )* }

        impl fmt::Display for Refusal {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self { $( Self::$variant $({ $field })? => write!(f, $message), )* }
            }
        }

        impl Refusal {
            /// Every refusal. Those that name a field get `field`.
            pub fn all(field: &'static str) -> impl Iterator<Item = Self> {
                [ $( Self::$variant $({ $field: field })?, )* ].into_iter()
            }

            /// Stable name on the wire. The repeat of a corrected entry has the name of a reused
            /// id, and its [`Self::field`] tells the two apart.
            #[must_use]
            pub const fn reason(self) -> &'static str {
                match self { $( Self::$variant { .. } => $name, )* }
            }

            /// Returns whether a later ledger state could accept the same command: stock is freed,
            /// the order is placed or paid, the payment arrives, or the policy changes. A caller
            /// with an earlier attempt still in flight then cannot conclude that the command will
            /// never take effect. (A cancelled order is never issued, but gets the same refusal as
            /// one that still may be.)
            ///
            /// The other refusals are permanent, because a recorded id, use or amount stays until a
            /// clerk corrects it or the gateway reverses it.
            #[must_use]
            pub const fn may_pass(self) -> bool {
                match self { $( Self::$variant { .. } => $may_pass, )* }
            }

            /// The field that goes with a `*_REUSED` name on the wire: the one that differs, or
            /// [`Self::CORRECTION_FIELD`].
            #[must_use]
            pub const fn field(self) -> Option<&'static str> {
                match self {
                    $( $( Self::$variant { $field } => Some($field), )? )*
                    Self::PaymentCorrected | Self::SettlementCorrected => {
                        Some(Self::CORRECTION_FIELD)
                    }
                    _ => None,
                }
            }
        }
    };
}

refusals! {
    LevelTooLow "LEVEL_TOO_LOW" TEMPORARY
        "the command needs a higher feature level: upgrade every node, then run `stampede upgrade finalize`";
    NotPermitted "NOT_PERMITTED" PERMANENT "the caller's role does not allow this command";
    Rehearsal "REHEARSAL" PERMANENT "this cluster is a rehearsal of a restore, and never sells, stamps or pays out";
    TrafficHeld "TRAFFIC_HELD" TEMPORARY "the cluster was restored, and holds traffic until `stampede recover resume`";
    NotRestored "NOT_RESTORED" PERMANENT "the cluster was not restored, so it has no recovery";
    LeaseStale "LEASE_STALE" PERMANENT "the serial leases have changed meanwhile";
    QuotaStale "QUOTA_STALE" TEMPORARY "the version must be one higher than that of the limits in force: read them again";
    EndpointStale "ENDPOINT_STALE" TEMPORARY "the endpoint has changed meanwhile: read it again";
    EndpointUnknown "ENDPOINT_UNKNOWN" TEMPORARY "the portal has no webhook endpoint";
    TransferFailed "TRANSFER_FAILED" PERMANENT
        "the transfer with this reference is recorded as failed: a new transfer needs a reference of its own";
    SeriesReused { field } "SERIES_REUSED" PERMANENT "the series exists with a different {field}";
    OrderIdReused { field } "ORDER_ID_REUSED" PERMANENT "the order exists with a different {field}";
    PaymentIdReused { field } "PAYMENT_ID_REUSED" PERMANENT "the payment exists with a different {field}";
    RefundReused { field } "REFUND_REUSED" PERMANENT "the refund was settled with a different {field}";
    PolicyVersionReused { field } "POLICY_VERSION_REUSED" PERMANENT "the policy version exists with a different {field}";
    ReversalReused { field } "REVERSAL_REUSED" PERMANENT "the reversal exists with a different {field}";
    CorrectionReused { field } "CORRECTION_REUSED" PERMANENT "the entry was corrected with a different {field}";
    DocumentRefReused { field } "DOCUMENT_REF_REUSED" PERMANENT
        "this document_ref already has a stamp, with a different {field}: send the first request unchanged, or give a new \
         reference to use another stamp";
    SerialKeyReused "SERIAL_KEY_REUSED" PERMANENT "the ledger has used this serial key before";
    OtherSerialKey "OTHER_SERIAL_KEY" PERMANENT "the ledger's current serial key is a different one";
    FloorRequired "FLOOR_REQUIRED" PERMANENT
        "the cluster was restored, and the lost history may have issued this series: give a floor above every number that it \
         issued, or the first number if this code is new";
    NewKeyRequired "NEW_KEY_REQUIRED" TEMPORARY
        "another restore of this history may have sold any series: add a serial key with `stampede serial-key rotate` first";
    SeriesUnknown "SERIES_UNKNOWN" TEMPORARY "no such series";
    SeriesClosed "SERIES_CLOSED" PERMANENT "the series is closed for good: use another series that is on sale";
    SeriesStale "SERIES_STALE" TEMPORARY "the version must be one higher than that of the series' state: read the series again";
    SeriesPaused "SERIES_PAUSED" TEMPORARY
        "an operator has paused the series: order from another series that is on sale, or try again after it is resumed";
    StockExhausted "STOCK_EXHAUSTED" TEMPORARY "the series has too few free stamps: it is sold out, or a restore has retired it";
    AccountQuotaExceeded "ACCOUNT_QUOTA_EXCEEDED" TEMPORARY
        "the order would exceed the account's quota of unpaid stamps: retry when one of its orders is paid, cancelled or expired";
    PortalQuotaExceeded "PORTAL_QUOTA_EXCEEDED" TEMPORARY
        "the order would exceed the portal's quota of unpaid stamps: retry when one of its orders is paid, cancelled or expired";
    OrderUnknown "ORDER_UNKNOWN" TEMPORARY "no such order";
    RefundUnknown "REFUND_UNKNOWN" TEMPORARY "no refund is due for this payment";
    OrderNotIssued "ORDER_NOT_ISSUED" TEMPORARY "the order is not paid, so it has no stamps";
    OrderIssued "ORDER_ISSUED" PERMANENT "the order is already paid and issued";
    OrderExpired "ORDER_EXPIRED" PERMANENT "the order has expired";
    OrderVoided "ORDER_VOIDED" PERMANENT "the order is voided";
    OrderStamped "ORDER_STAMPED" PERMANENT "some of the order's stamps are already used on documents";
    OrderExhausted "ORDER_EXHAUSTED" PERMANENT "all of the order's valid stamps are already used on documents";
    BalanceExhausted "BALANCE_EXHAUSTED" TEMPORARY "the account has no unused stamp";
    NoReplacement "NO_REPLACEMENT" TEMPORARY
        "the stamp was sold before a restore and needs a new serial, but no series of its face value has one: open a series";
    StampNotOnDocument "STAMP_NOT_ON_DOCUMENT" TEMPORARY "the stamp is not on this document";
    SealsFull "SEALS_FULL" PERMANENT
        "the label of this stamp has been placed as often as is allowed: use one of the earlier files, or repeat its request";
    AttemptStale "ATTEMPT_STALE" TEMPORARY
        "the refund or its attempt has changed meanwhile: read it again, and send that read's index as read_index";
    AttemptOpen "ATTEMPT_OPEN" TEMPORARY
        "a gateway may be paying this refund: wait for the attempt to end, or abandon it ten minutes after its last request";
    RefundClaimed "REFUND_CLAIMED" TEMPORARY "another clerk or batch is paying this refund: ask the clerk, or end the claim";
    RecoveryOpen "RECOVERY_OPEN" TEMPORARY
        "the history that a restore lost may have used or paid this: it is held until `stampede recover finish`";
    PaymentDisputed "PAYMENT_DISPUTED" TEMPORARY "the refund is held until the dispute of its payment is won or lost";
    RefundNotAutomatic "REFUND_NOT_AUTOMATIC" TEMPORARY "the refund policy does not pay this refund in this way";
    DailyCapReached "DAILY_CAP_REACHED" TEMPORARY "today's automatic refunds have reached their cap: try again tomorrow";
    VoidWindowClosed "VOID_WINDOW_CLOSED" TEMPORARY "the window for voiding the order has closed";
    PaymentNotNamed "PAYMENT_NOT_NAMED" PERMANENT
        "this void may be a late copy of one from before the payment: read the order, and send the gateway and payment_id of its paid_by";
    RefundAmountWrong "REFUND_AMOUNT_WRONG" PERMANENT "the amount differs from the refund due for this payment";
    PolicyVersionSkipped "POLICY_VERSION_SKIPPED" TEMPORARY "the version must be one higher than that of the policy in force";
    PaymentUnknown "PAYMENT_UNKNOWN" TEMPORARY "no such payment";
    EntryUnknown "ENTRY_UNKNOWN" TEMPORARY "neither the payment nor its settlement was recorded at this position";
    PaymentReversed "PAYMENT_REVERSED" PERMANENT "the payment has a reversal since that entry, so it cannot be corrected";
    RefundSettled "REFUND_SETTLED" TEMPORARY "the payment's refund is settled: correct the settlement first";
    ReversalTooLarge "REVERSAL_TOO_LARGE" PERMANENT "the payment has less left to reverse";
    ReversalsFull "REVERSALS_FULL" PERMANENT "the payment has too many partial reversals: only the rest can be reversed";
    TransfersFull "TRANSFERS_FULL" PERMANENT "the payment has too many disputes or failed transfers to record another";
    CallerUnknown "CALLER_UNKNOWN" PERMANENT "two clerks can be told apart only if they authenticate: turn on security first";
    ReceiptConflict "RECEIPT_CONFLICT" TEMPORARY
        "the ledger contradicts this genuine receipt, so a serial may have been issued twice: keep it, and notify the operator";
    LeaseExhausted "LEASE_EXHAUSTED" TEMPORARY "the series has reached its serial lease, which the leader extends in the backup target";
    PaymentCorrected "PAYMENT_ID_REUSED" PERMANENT
        "a clerk has corrected this entry, so it is not recorded again: if it is right after all, run `stampede payment allow` \
         and then repeat it";
    SettlementCorrected "REFUND_REUSED" PERMANENT
        "a clerk has corrected this entry, so it is not recorded again: if it is right after all, run `stampede payment allow` \
         and then repeat it";
    ApprovalRequired "APPROVAL_REQUIRED" TEMPORARY
        "an entry of this amount needs a second clerk: ask one to run the same command with --approve, then run it again";
}

impl std::error::Error for Refusal {}

impl Refusal {
    /// The field on the wire that marks the repeat of a corrected entry.
    pub const CORRECTION_FIELD: &'static str = "correction";

    /// The inverse of [`Self::reason`] and [`Self::field`]. Only the `*_REUSED` names use `field`.
    #[must_use]
    pub fn of_reason(reason: &str, field: &'static str) -> Option<Self> {
        Some(match Self::all(field).find(|refusal| refusal.reason() == reason)? {
            Self::PaymentIdReused { field: Self::CORRECTION_FIELD } => Self::PaymentCorrected,
            Self::RefundReused { field: Self::CORRECTION_FIELD } => Self::SettlementCorrected,
            refusal => refusal,
        })
    }
}
