//! The calls that may void stamps without naming their order: reversals and corrections.

use stampede_chaos_history::{OrderId, PaymentName, Request};
use stampede_chaos_util::hash::{Map, Set};

use crate::evidence::Op;

/// Returns each reversal and correction among `ops`, with the order of the payment that it names.
#[must_use]
pub(crate) fn revocations(ops: &[Op]) -> Vec<(OrderId, &Op)> {
    let calls: Vec<(&PaymentName, &Op)> =
        ops.iter().filter_map(|op| Some((taken_back(&op.invoke.request)?, op))).collect();
    if calls.is_empty() {
        return Vec::new();
    }
    let wanted: Set<&PaymentName> = calls.iter().map(|(payment, _)| *payment).collect();
    let orders: Map<&PaymentName, OrderId> = ops
        .iter()
        .filter_map(|op| match &op.invoke.request {
            Request::RecordPayment { payment, order, .. } if wanted.contains(payment) => {
                Some((payment, *order))
            }
            _ => None,
        })
        .collect();
    calls.into_iter().filter_map(|(payment, op)| Some((*orders.get(payment)?, op))).collect()
}

const fn taken_back(request: &Request) -> Option<&PaymentName> {
    match request {
        Request::ReversePayment { payment, .. } | Request::CorrectEntry { payment, .. } => {
            Some(payment)
        }
        _ => None,
    }
}
