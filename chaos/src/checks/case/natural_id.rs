//! Natural ids (idempotency keys) of writes, and the grouping of calls by them.

use smallvec::SmallVec;

use crate::checks::evidence::Op;
use crate::history::{Digest, OrderId, PaymentName, Request, SeriesCode};
use crate::util::hash::Map;

/// The id that makes a write idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum NaturalId<'a> {
    Series(SeriesCode),
    Order(OrderId),
    Payment(&'a PaymentName),
    Cancel(OrderId),
    Void(OrderId),
    Stamp(OrderId, Digest),
    Settlement(&'a PaymentName),
    Policy(u32),
}

impl<'a> NaturalId<'a> {
    /// Returns `None` for a read.
    #[must_use]
    pub fn of(request: &'a Request) -> Option<Self> {
        match request {
            Request::OpenSeries { series, .. } | Request::OpenSeriesWithFloor { series, .. } => Some(Self::Series(*series)),
            Request::PlaceOrder { order, .. } => Some(Self::Order(*order)),
            Request::RecordPayment { payment, .. } => Some(Self::Payment(payment)),
            Request::CancelOrder { order } => Some(Self::Cancel(*order)),
            Request::VoidOrder { order } => Some(Self::Void(*order)),
            Request::StampDocument { order, document } => Some(Self::Stamp(*order, *document)),
            Request::SettleRefund { payment, .. } => Some(Self::Settlement(payment)),
            Request::SetPolicy { version, .. } => Some(Self::Policy(*version)),
            Request::GetOrder { .. }
            | Request::GetPayment { .. }
            | Request::VerifySerial { .. }
            | Request::GetPolicy
            | Request::ListRefundsDue { .. }
            | Request::ListOrders(_)
            | Request::ListPayments(_) => None,
        }
    }
}

/// The writes with each id, in call order. Most ids have one or two.
pub type Groups<'a> = Map<NaturalId<'a>, SmallVec<[&'a Op; 2]>>;

#[must_use]
pub fn groups(ops: &[Op]) -> Groups<'_> {
    let mut groups: Groups<'_> = Map::with_capacity_and_hasher(ops.len(), Default::default());
    for op in ops {
        if let Some(id) = NaturalId::of(&op.invoke.request) {
            groups.entry(id).or_default().push(op);
        }
    }
    groups
}
