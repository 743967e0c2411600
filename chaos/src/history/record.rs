//! Record types of a history.
//!
//! A record holds the request and the response, not an interpretation: a timeout is
//! [`Outcome::Unknown`], never a failure. Times are nanoseconds since the start of the run, on the
//! tool's single monotonic clock.

use stampede_chaos_proto::admin::RefundPolicy;
use stampede_chaos_proto::v1::{PresentState, SeriesState};

use super::accounts::{DocumentCall, Query, Report};
use super::cluster::{FaultEvent, Footprint, Phase, ProcessEvent, StatusSample};
use super::lists::{OrderList, PaymentList};
use super::live::RealTotals;
use super::observed::{
    OrderSeen, PaymentOutcome, PaymentSeen, PolicySeen, RefundSeen, SerialsSeen,
};
use super::payments::{
    CorrectionSeen, PaymentDetails, PaymentReversed, ReversalEffect, ReversalKind, ReversedAmount,
};
use super::refunds::{RefundStep, TransferFailed};

pub use super::books::{ProviderEvent, ProviderStep};
pub use super::values::{Consistency, Digest, OpId, OrderId, PaymentName, Place, SeriesCode, Text};

#[derive(Debug, Clone, PartialEq)]
pub enum Record {
    Invoke(Invoke),
    /// At most one per op. An op without one has an unknown outcome.
    Return(Return),
    /// The response to a call that the tool had abandoned, and whose `Return` is therefore unknown.
    LateReturn(Return),
    Fault(FaultEvent),
    Process(ProcessEvent),
    Provider(ProviderEvent),
    /// Boxed, because it is twice as large as the next largest variant.
    Status(Box<StatusSample>),
    /// A state digest that a node reported for a log index.
    Digest {
        at_ns: u64,
        node: u16,
        log_index: u64,
        digest: Text,
    },
    Phase {
        at_ns: u64,
        phase: Phase,
    },
    MachineSync(MachineSync),
    Footprint {
        at_ns: u64,
        node: u16,
        taken: Footprint,
    },
    RealTotals(Box<RealTotals>),
    /// The present state in the response to a repeat of the command at `first`.
    Present {
        at_ns: u64,
        first: Place,
        state: PresentState,
    },
}

/// The duration of a small write and sync on the disk that holds the run's folder. No fault touches
/// that disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MachineSync {
    /// When the write began.
    pub at_ns: u64,
    pub took_ns: u64,
}

impl MachineSync {
    #[must_use]
    pub const fn end_ns(self) -> u64 {
        self.at_ns.saturating_add(self.took_ns)
    }
}

/// Why a call was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// The first attempt of a request in the scenario's traffic.
    Traffic,
    /// The same request again, because the answer was unknown or *not done*.
    Retry,
    /// A deliberate repeat of a request, such as a repeated notification or an impatient buyer's
    /// second click.
    Duplicate,
    /// The same id with another body, on purpose.
    Conflict,
    /// A call after the heal that resolves an unknown outcome.
    Ask,
    /// A new write after the heal, which shows that the cluster still accepts writes.
    FreshWrite,
    /// A notification that the gateway did not sign. It must be rejected without effect.
    Forged,
    /// A clerk's wrong entry, which is corrected before the true one is sent under the same id.
    Mistake,
    /// A write that `stampede reconcile` or a node may make on the tool's behalf. The tool sees no
    /// response to it.
    Indirect,
}

/// Written before the call is sent.
#[derive(Debug, Clone, PartialEq)]
pub struct Invoke {
    pub op: OpId,
    pub at_ns: u64,
    /// The time at which the open-loop schedule planned to send the call. Latency is measured from
    /// this time. It is never later than `at_ns`.
    pub intended_ns: u64,
    /// The worker or buyer. The calls of one session are sequential.
    pub session: u32,
    /// Node id that was called.
    pub node: u16,
    pub purpose: Purpose,
    /// The call was sent through REST, and not over gRPC or as a webhook notification.
    pub through_rest: bool,
    /// The number of the batch call that carried the command, counted from 1. 0 for a unary call.
    pub batch: u64,
    pub request: Request,
}

impl Invoke {
    /// A unary gRPC call that is sent on time, in session 1 to node 1.
    pub const fn unary(op: OpId, at_ns: u64, purpose: Purpose, request: Request) -> Self {
        Self {
            op,
            at_ns,
            intended_ns: at_ns,
            session: 1,
            node: 1,
            purpose,
            through_rest: false,
            batch: 0,
            request,
        }
    }
}

/// The complete request. Two requests are the same exactly if these values are equal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    OpenSeries {
        series: SeriesCode,
        first_number: u64,
        capacity: u64,
        face_value_idr: i64,
        payment_window_ms: i64,
    },
    /// A restored cluster opens a new series only if it is given the first number to issue.
    OpenSeriesWithFloor {
        series: SeriesCode,
        first_number: u64,
        capacity: u64,
        face_value_idr: i64,
        payment_window_ms: i64,
        floor: u64,
    },
    PlaceOrder {
        order: OrderId,
        account: Text,
        series: SeriesCode,
        quantity: u32,
    },
    RecordPayment {
        payment: PaymentName,
        order: OrderId,
        amount_idr: i64,
        /// Build it with [`PaymentDetails::stated`].
        details: Option<Box<PaymentDetails>>,
    },
    ReversePayment {
        payment: PaymentName,
        reference: Text,
        kind: ReversalKind,
        amount: ReversedAmount,
    },
    CorrectEntry {
        payment: PaymentName,
        entry: Place,
        reason: Text,
    },
    VoidForSellerFault {
        order: OrderId,
    },
    CancelOrder {
        order: OrderId,
    },
    VoidOrder {
        order: OrderId,
    },
    StampDocument {
        order: OrderId,
        document: Digest,
    },
    SettleRefund {
        payment: PaymentName,
        amount_idr: i64,
        reference: Text,
    },
    SetPolicy {
        version: u32,
        void_refund_percent: u32,
        void_window_ms: i64,
    },
    SetRefundPolicy(RefundPolicy),
    /// A step of a payout, a dispute or a failed transfer.
    Refund {
        payment: PaymentName,
        /// For a clerk's claim, retry or approval: the log index up to which the clerk had read the
        /// ledger. A step with 0 is never stale.
        read_index: u64,
        step: Box<RefundStep>,
    },
    /// The receipt is opaque, so `order` and `stamping` record what it stands for.
    RedeemReceipt {
        order: OrderId,
        /// The document and its serial. `None` for the receipt of a sale.
        stamping: Option<Box<(Digest, SeriesCode, u64)>>,
        account: Text,
        receipt: Text,
    },
    GetOrder {
        order: OrderId,
        consistency: Consistency,
    },
    GetPayment {
        payment: PaymentName,
        consistency: Consistency,
    },
    VerifySerial {
        code: Text,
        consistency: Consistency,
        document: Option<Digest>,
    },
    GetPolicy,
    /// `page_token` is opaque, so `after` records what it stands for: the position at which the
    /// last refund of the previous page became due.
    ListRefundsDue {
        page_size: u32,
        page_token: Text,
        after: Option<Place>,
    },
    ListOrders(Box<OrderList>),
    ListPayments(Box<PaymentList>),
    Document(Box<DocumentCall>),
    Query(Box<Query>),
    /// `from` and `to` are the check values of the old and the new key. The tool sends only `to`,
    /// and the node fills in the key that is in force.
    RotateSerialKey {
        from: Text,
        to: Text,
    },
    SetSeriesState {
        series: SeriesCode,
        state: SeriesState,
        version: u64,
    },
}

/// A pattern for every read. Unlike `_`, it lets the compiler report a forgotten write.
#[macro_export]
macro_rules! read_requests {
    () => {
        $crate::Request::GetOrder { .. }
            | $crate::Request::GetPayment { .. }
            | $crate::Request::VerifySerial { .. }
            | $crate::Request::GetPolicy
            | $crate::Request::ListRefundsDue { .. }
            | $crate::Request::ListOrders(_)
            | $crate::Request::ListPayments(_)
            | $crate::Request::Query(_)
    };
}

/// A pattern for every write. Unlike `_`, it lets the compiler report a forgotten read.
#[macro_export]
macro_rules! write_requests {
    () => {
        $crate::Request::OpenSeries { .. }
            | $crate::Request::OpenSeriesWithFloor { .. }
            | $crate::Request::PlaceOrder { .. }
            | $crate::Request::RecordPayment { .. }
            | $crate::Request::ReversePayment { .. }
            | $crate::Request::CorrectEntry { .. }
            | $crate::Request::VoidForSellerFault { .. }
            | $crate::Request::CancelOrder { .. }
            | $crate::Request::VoidOrder { .. }
            | $crate::Request::StampDocument { .. }
            | $crate::Request::SettleRefund { .. }
            | $crate::Request::SetPolicy { .. }
            | $crate::Request::SetRefundPolicy(_)
            | $crate::Request::Refund { .. }
            | $crate::Request::RedeemReceipt { .. }
            | $crate::Request::Document(_)
            | $crate::Request::RotateSerialKey { .. }
            | $crate::Request::SetSeriesState { .. }
    };
}

impl Request {
    #[must_use]
    pub const fn is_write(&self) -> bool {
        match self {
            write_requests!() => true,
            read_requests!() => false,
        }
    }

    pub fn refund_step(payment: &PaymentName, step: RefundStep) -> Self {
        Self::clerk_step(payment, 0, step)
    }

    pub fn clerk_step(payment: &PaymentName, read_index: u64, step: RefundStep) -> Self {
        Self::Refund { payment: payment.clone(), read_index, step: Box::new(step) }
    }

    /// Removes the method from the report of a payment, and returns it.
    #[inline]
    pub fn take_method(&mut self) -> Option<Text> {
        let Self::RecordPayment { details, .. } = self else { return None };
        let method = details.as_mut()?.method.take()?;
        details.take_if(|rest| **rest == PaymentDetails::default());
        Some(method)
    }

    /// The id of the order, if this is a `PlaceOrder` request.
    #[must_use]
    pub const fn placed_order(&self) -> Option<OrderId> {
        if let Self::PlaceOrder { order, .. } = self { Some(*order) } else { None }
    }

    /// Writes are always linearizable, and so are reads unless they ask to be stale. In a list of
    /// orders or payments, only the first page is linearizable. Later pages are read at the first
    /// page's log index.
    #[must_use]
    pub const fn is_linearizable(&self) -> bool {
        match self {
            Self::ListOrders(list) => list.as_of.is_none(),
            Self::ListPayments(list) => list.as_of.is_none(),
            Self::Query(query) => !query.is_stale(),
            Self::GetOrder { consistency, .. }
            | Self::GetPayment { consistency, .. }
            | Self::VerifySerial { consistency, .. } => {
                matches!(consistency, Consistency::Linearizable)
            }
            Self::GetPolicy | Self::ListRefundsDue { .. } | write_requests!() => true,
        }
    }
}

/// Written when the call returns, or when the tool abandons it.
#[derive(Debug, Clone, PartialEq)]
pub struct Return {
    pub op: OpId,
    pub at_ns: u64,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// A write was answered with success.
    Written(Written),
    /// A read was answered. `ORDER_UNKNOWN` and `PAYMENT_UNKNOWN` answers of reads are
    /// [`ReadAnswer::Absent`], not refusals.
    Read(Read),
    /// `effect: none`: the call had no effect and never will.
    Refused { reason: Text, field: Text, place: Option<Place>, term: u64 },
    /// `effect: retry`: nothing was proposed.
    NotDone { reason: Text },
    /// `effect: unknown`, a timeout, a broken connection, or an error that states no effect.
    Unknown { why: Text },
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Receipt {
    pub place: Place,
    pub replayed: bool,
    pub term: u64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Written {
    pub receipt: Receipt,
    pub answer: WriteAnswer,
}

#[derive(Debug, Clone, PartialEq)]
pub enum WriteAnswer {
    SeriesOpened,
    Placed {
        amount_idr: i64,
        expires_at_ms: i64,
    },
    Recorded {
        outcome: PaymentOutcome,
        serials: Option<SerialsSeen>,
    },
    /// The response to a gateway's notification, which contains no serials.
    Noticed {
        outcome: PaymentOutcome,
    },
    Cancelled,
    Voided {
        refund_idr: i64,
    },
    Stamped {
        series: SeriesCode,
        number: u64,
        code: Text,
    },
    RefundSettled,
    PolicySet,
    Reversed(Box<PaymentReversed>),
    /// The response to a gateway's notification of a reversal.
    ReversalNoticed(ReversalEffect),
    Corrected(Box<CorrectionSeen>),
    /// The code is empty for the receipt of a sale.
    Redeemed {
        order: OrderId,
        code: Text,
    },
    /// The response to a step of a payout or to a new refund policy. It only confirms success.
    StepTaken,
    Claimed {
        amount_idr: i64,
    },
    TransferFailed(Box<TransferFailed>),
    /// The response to a [`DocumentCall`] that stamps.
    StampUsed {
        order: OrderId,
        series: SeriesCode,
        number: u64,
        code: Text,
    },
    SealRecorded,
}

impl WriteAnswer {
    /// The outcome of a payment, or `None` for any other write.
    #[must_use]
    pub const fn payment_outcome(&self) -> Option<PaymentOutcome> {
        match self {
            Self::Recorded { outcome, .. } | Self::Noticed { outcome } => Some(*outcome),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct Read {
    /// The log index at which the read was served. It is absent for a forged serial, or if the
    /// server wrongly omitted it; the checker distinguishes the two.
    pub read_index: Option<u64>,
    pub ledger_time_ms: i64,
    pub answer: ReadAnswer,
}

#[derive(Debug, Clone, PartialEq)]
pub enum ReadAnswer {
    /// No such order, or payment.
    Absent,
    Order(Box<OrderSeen>),
    Payment(Box<PaymentSeen>),
    SerialForged,
    SerialUnknown,
    /// The serial is in a gap, so a write that the restore lost may have issued it.
    SerialInGap,
    SerialIssued {
        order: OrderId,
        issued_at_ms: i64,
    },
    /// The stamp was issued before a restore, so it may be on a document that the ledger does not
    /// know.
    SerialUnconfirmed {
        order: OrderId,
        issued_at_ms: i64,
    },
    SerialStamped {
        order: OrderId,
        issued_at_ms: i64,
        stamped_at_ms: i64,
        document_matches: bool,
    },
    SerialVoided {
        order: OrderId,
        issued_at_ms: i64,
        voided_at_ms: i64,
    },
    Policy(PolicySeen),
    RefundsDue {
        refunds: Vec<RefundSeen>,
        next_page_token: Text,
    },
    Orders {
        orders: Vec<OrderSeen>,
        next_page_token: Text,
    },
    Payments {
        payments: Vec<PaymentSeen>,
        next_page_token: Text,
    },
    Report(Box<Report>),
}
