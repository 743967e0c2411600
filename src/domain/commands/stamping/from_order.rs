//! `StampDocument` from an order: puts its next unused stamp on a document. A retry with the same
//! document gets the same stamp, so a broken connection cannot waste one.
//!
//! If the request has a reference, the reference identifies it within the order's account. A new
//! reference uses a stamp even if the document is already stamped. A known reference never uses
//! another stamp.

use super::next_stamp::use_next_stamp;
use crate::commands::{Step, first_unequal};
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::names::{DocumentDigest, OrderId};
use crate::order::{Order, OrderState};
use crate::planted;
use crate::stamping::reference::{order_index_key, stamping_key};
use crate::stamping::{DocumentRef, Stamping};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    id: OrderId,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Result<Decision, V::Error> {
    let refused = |refusal| Ok(Decision::refused(step.place, refusal));
    let outcome = |Stamping { series, number, .. }| Outcome::DocumentStamped { series, number };
    let Some(order) = view.get::<Order>(&id)? else { return refused(Refusal::OrderUnknown) };
    if let Some(earlier) = earlier_stamping(view, step, &order, document, reference)? {
        return match first_unequal([
            ("document_sha256", earlier.document == document),
            ("order_id", earlier.order == id),
        ]) {
            Some(field) => refused(Refusal::DocumentRefReused { field }),
            None => Ok(Decision::replayed(earlier.place, outcome(earlier))),
        };
    }
    match order.state {
        OrderState::Issued { .. } if order.unused_stamps() > 0 => {}
        OrderState::Issued { .. } => return refused(Refusal::OrderExhausted),
        OrderState::Voided { .. } => return refused(Refusal::OrderVoided),
        OrderState::AwaitingPayment | OrderState::Cancelled { .. } | OrderState::Expired { .. } => {
            return refused(Refusal::OrderNotIssued);
        }
    }
    Ok(match use_next_stamp(view, step, order, document, reference)? {
        Ok((stamping, changes)) => Decision::done(step.place, outcome(stamping), changes),
        Err(refusal) => Decision::refused(step.place, refusal),
    })
}

/// Returns the stamping that the request repeats, or whose reference it reuses.
fn earlier_stamping<V: LedgerView>(
    view: &V,
    step: Step,
    order: &Order,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Result<Option<Stamping>, V::Error> {
    match (view.get::<Stamping>(&(order.id, stamping_key(document, reference)))?, reference) {
        (Some(same), _) => Ok(Some(same)),
        (None, Some(reference)) => {
            let earlier = view.account_stamping(&order.account, reference.index_key())?;
            Ok(earlier.filter(|earlier| !planted::ignores_reference(earlier.document, document)))
        }
        // The request may be a retry that omits its reference, and must not use a second stamp. So
        // look for this order's stamping of the document under any reference.
        (None, None) if step.rules.finds_stampings_under_any_reference() && order.stamped() > 0 => {
            let earliest =
                view.account_stamping(&order.account, order_index_key(order.id, document))?;
            Ok(earliest.filter(|earliest| earliest.document == document))
        }
        (None, None) => Ok(None),
    }
}
