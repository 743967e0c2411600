//! History of one order, rebuilt from the ledger's records of it.
//!
//! The audit trail has every command, but no index by order. The records keep the position and the
//! time of each step, with one exception: a late payment overwrites its order's expiry.

use crate::domain::{
    Correction, LedgerTime, LedgerView as _, Order, OrderId, OrderState, Payment, PaymentOutcome, Place, Refund,
    ReversedPayment,
};
use crate::limits;
use crate::proto::admin::order_event::Event;
use crate::proto::admin::{self, OrderChange, OrderEvent};
use crate::proto::v1;
use crate::storage::{RocksView, StorageError};
use crate::transport::wire;

pub(super) struct History {
    pub(super) id: OrderId,
    /// `None` if payments name an order that was never placed.
    pub(super) order: Option<Order>,
    pub(super) events: Vec<OrderEvent>,
    /// A limit was reached, so events may be missing.
    pub(super) is_incomplete: bool,
}

type Timed = (Place, LedgerTime, Event);

/// Returns `None` if no record names the order.
pub(super) fn read(view: &RocksView, id: OrderId, shows_documents: bool) -> Result<Option<History>, StorageError> {
    let order = view.order(id)?;
    let paid = view.payments_of_order(id, limits::SEARCH_PAYMENTS_MAX)?;
    let corrections = view.corrections_page(limits::SEARCH_CORRECTIONS_MAX, |correction| correction.order == id)?;
    let mut events = Vec::new();
    if let Some(order) = &order {
        events.extend(changes(order));
        for stamping in view.stampings_of_order(order, usize::MAX)? {
            let whole = wire::stamping(&stamping);
            let shown = if shows_documents { whole } else { admin::Stamping { document_sha256: Vec::new(), ..whole } };
            events.push((stamping.place, stamping.at, Event::Stamping(shown)));
        }
    }
    for (payment, refund) in &paid.payments {
        events.extend(of_payment(payment));
        events.extend(refund.iter().flat_map(|refund| of_refund(refund, payment, order.as_ref())));
    }
    for correction in &corrections.records {
        events.extend(of_correction(view, correction)?);
    }
    events.sort_by_key(|(place, _, event)| (*place, rank(event)));
    let to_wire = |(place, at, event): Timed| OrderEvent {
        position: Some(wire::position(place)),
        at_ms: wire::ms(at.0),
        event: Some(event),
    };
    let history = History {
        id,
        order,
        events: events.into_iter().map(to_wire).collect(),
        is_incomplete: paid.has_more || corrections.next.is_some(),
    };
    Ok(Some(history).filter(|history| !history.events.is_empty()))
}

/// Orders the events of one command: the cause, then the change of the order, then the refund.
const fn rank(event: &Event) -> u8 {
    match event {
        Event::Payment(_) | Event::WrongEntry(_) | Event::Stamping(_) | Event::Reversal(_) | Event::Correction(_) => 0,
        Event::Change(_) => 1,
        Event::RefundDue(_) | Event::RefundSettled(_) => 2,
    }
}

fn changes(order: &Order) -> impl Iterator<Item = Timed> {
    let issued = order.issue().map(|issue| (issue.place, issue.at, OrderChange::Issued));
    let ended = match order.state {
        OrderState::Cancelled { place, at } => Some((place, at, OrderChange::Cancelled)),
        OrderState::Expired { place, at } => Some((place, at, OrderChange::Expired)),
        OrderState::Voided { place, at, .. } => Some((place, at, OrderChange::Voided)),
        OrderState::AwaitingPayment | OrderState::Issued { .. } => None,
    };
    let all = [Some((order.placed, order.placed_at, OrderChange::Placed)), issued, ended];
    all.into_iter().flatten().map(|(place, at, change)| (place, at, Event::Change(change.into())))
}

fn of_payment(payment: &Payment) -> Vec<Timed> {
    let recorded = v1::Payment { reversals: Vec::new(), ..wire::payment(payment, None) };
    let reversals = payment.reversals.iter().map(|reversal| {
        let reversed = ReversedPayment { payment: payment.name.clone(), order: payment.order, reversal: reversal.clone() };
        (reversal.place, reversal.at, Event::Reversal(wire::reversed_payment(&reversed)))
    });
    [(payment.recorded, payment.recorded_at, Event::Payment(recorded))].into_iter().chain(reversals).collect()
}

fn of_refund(refund: &Refund, payment: &Payment, order: Option<&Order>) -> impl Iterator<Item = Timed> + use<> {
    // Correcting a settlement moves `refund.due`, so the first position comes from its cause.
    let fell_due = match payment.outcome {
        PaymentOutcome::Applied(_) => order.and_then(Order::settled).map_or(refund.due, |(voided, _)| voided),
        _ => payment.recorded,
    };
    let due = v1::Refund { amount_idr: wire::idr(refund.total()), returned_idr: 0, settled: None, ..wire::refund(refund) };
    let settled =
        refund.settled.as_ref().map(|settled| (settled.place, settled.at, Event::RefundSettled(wire::refund(refund))));
    [Some((fell_due, refund.due_at, Event::RefundDue(due))), settled].into_iter().flatten()
}

/// The wrong entry has left the ledger, so its time comes from the audit trail.
fn of_correction(view: &RocksView, correction: &Correction) -> Result<[Timed; 2], StorageError> {
    let (entered_at, shown) = (view.ledger_time_at(correction.entry.log_index)?, wire::correction(correction));
    Ok([
        (correction.entry, entered_at, Event::WrongEntry(shown.clone())),
        (correction.place, correction.at, Event::Correction(shown)),
    ])
}
