//! `StampDocument`: puts the order's next unused stamp on a document. A retry with the same
//! document gets the same stamp, so a broken connection cannot waste one.

use super::Step;
use crate::domain::decision::{Change, Decision, Outcome, Refusal};
use crate::domain::ledger::LedgerView;
use crate::domain::names::{DocumentDigest, OrderId};
use crate::domain::order::{Order, OrderState};
use crate::domain::stamping::Stamping;

pub(super) fn decide<V: LedgerView>(view: &V, step: Step, id: OrderId, document: DocumentDigest) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let Some(order) = view.order(id)? else { return refused(Refusal::OrderUnknown) };
    if let Some(there) = view.stamping(id, document)? {
        let outcome = Outcome::DocumentStamped { series: there.series, number: there.number };
        return Ok(Decision::replayed(there.place, outcome));
    }
    match order.state {
        OrderState::Issued { .. } if order.unused_stamps() > 0 => {}
        OrderState::Issued { .. } => return refused(Refusal::OrderExhausted),
        OrderState::Voided { .. } => return refused(Refusal::OrderVoided),
        OrderState::AwaitingPayment | OrderState::Cancelled { .. } | OrderState::Expired { .. } => {
            return refused(Refusal::OrderNotIssued);
        }
    }
    let (Stamping { series, number, .. }, changes) = use_next_stamp(view, step, order, document)?;
    Ok(Decision::done(step.place, Outcome::DocumentStamped { series, number }, changes))
}

/// The caller has seen that the order has an unused stamp, and none on this document.
pub(super) fn use_next_stamp<V: LedgerView>(
    view: &V,
    step: Step,
    mut order: Order,
    document: DocumentDigest,
) -> Result<(Stamping, Vec<Change>), V::Error> {
    let number = order.stamp_number(order.stamped()).expect("the order has an unused stamp");
    if let OrderState::Issued { stamped, .. } = &mut order.state {
        *stamped += 1;
    }
    let stamping = Stamping { order: order.id, document, series: order.series, number, place: step.place, at: step.now };
    let mut totals = view.totals()?;
    totals.stampings += 1;
    Ok((stamping, vec![Change::Order(order), Change::Stamping(stamping), Change::Totals(totals)]))
}
