//! Natural ids (idempotency keys) of writes, and the grouping of calls by them.

use smallvec::SmallVec;
use stampede_chaos_history::{
    Digest, DocumentCall, OrderId, PaymentName, Place, Purpose, RefundStep, Request, SeriesCode,
    Text, read_requests,
};
use stampede_chaos_util::hash::Map;

use crate::evidence::Op;

/// The id that makes a write idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum NaturalId<'a> {
    Series(SeriesCode),
    /// A change of the state of a series, with its version.
    SeriesState(SeriesCode, u64),
    Order(OrderId),
    Payment(&'a PaymentName),
    Cancel(OrderId),
    Void(OrderId),
    Stamp(OrderId, Digest),
    Settlement(&'a PaymentName),
    Policy(u32),
    Reversal(&'a PaymentName, &'a Text),
    Correction(Place),
    SellerVoid(OrderId),
    RefundPolicy(u32),
    RefundStep(&'a PaymentName, &'a RefundStep),
    /// The whole call is the id. V11 checks a reference that is used again with another document.
    Document(&'a DocumentCall),
    /// A rotation is identified by its new key.
    KeyRotation(&'a Text),
    /// A wrong payment, whose correction frees its id for the true one.
    WrongPayment(&'a PaymentName),
    /// A wrong settlement, whose correction frees its id for the true one.
    WrongSettlement(&'a PaymentName),
}

impl<'a> NaturalId<'a> {
    /// Returns `None` for requests without an id of their own: reads, recovery receipts (which
    /// repeat another write), and refund steps that only the leader proposes.
    #[must_use]
    pub fn of(request: &'a Request) -> Option<Self> {
        match request {
            Request::OpenSeries { series, .. } | Request::OpenSeriesWithFloor { series, .. } => {
                Some(Self::Series(*series))
            }
            Request::PlaceOrder { order, .. } => Some(Self::Order(*order)),
            Request::RecordPayment { payment, .. } => Some(Self::Payment(payment)),
            Request::ReversePayment { payment, reference, .. } => {
                Some(Self::Reversal(payment, reference))
            }
            Request::CorrectEntry { entry, .. } => Some(Self::Correction(*entry)),
            Request::VoidForSellerFault { order } => Some(Self::SellerVoid(*order)),
            Request::CancelOrder { order } => Some(Self::Cancel(*order)),
            Request::VoidOrder { order } => Some(Self::Void(*order)),
            Request::StampDocument { order, document } => Some(Self::Stamp(*order, *document)),
            Request::SettleRefund { payment, .. } => Some(Self::Settlement(payment)),
            Request::SetPolicy { version, .. } => Some(Self::Policy(*version)),
            Request::SetRefundPolicy(policy) => Some(Self::RefundPolicy(policy.version)),
            Request::Refund { payment, step, .. } => {
                (!step.is_of_leader()).then_some(Self::RefundStep(payment, step))
            }
            Request::Document(call) => Some(Self::Document(call)),
            Request::SetSeriesState { series, version, .. } => {
                Some(Self::SeriesState(*series, *version))
            }
            Request::RotateSerialKey { to, .. } => Some(Self::KeyRotation(to)),
            Request::RedeemReceipt { .. } | read_requests!() => None,
        }
    }

    /// The id that a wrong entry with this id is grouped under.
    pub(super) fn mistaken(self) -> Self {
        match self {
            Self::Payment(name) => Self::WrongPayment(name),
            Self::Settlement(name) => Self::WrongSettlement(name),
            other => other,
        }
    }
}

/// The writes with each id, in call order. Most ids have one or two.
pub(crate) type Groups<'a> = Map<NaturalId<'a>, SmallVec<[&'a Op; 2]>>;

#[must_use]
pub(crate) fn groups(ops: &[Op]) -> Groups<'_> {
    let mut groups: Groups<'_> = Map::with_capacity_and_hasher(ops.len(), Default::default());
    for op in ops {
        if let Some(id) = NaturalId::of(&op.invoke.request) {
            let id = if op.invoke.purpose == Purpose::Mistake { id.mistaken() } else { id };
            groups.entry(id).or_default().push(op);
        }
    }
    groups
}
