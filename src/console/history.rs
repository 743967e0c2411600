//! History of one order, rebuilt from the ledger's records of it.
//!
//! The records keep the position and the time of each step, with exceptions: a late payment
//! overwrites its order's expiry, a failed transfer removes the settlement that it undoes, and a
//! refund keeps only its last attempt. Refusals and corrections come from the audit trail, which
//! has an index of them.

use stampede_api::wire;
use stampede_consensus::Consistency;
use stampede_domain::refund::failure::FailedTransferOf;
use stampede_domain::stamping::Seals;
use stampede_domain::{
    Correction, LedgerTime, LedgerView as _, Order, OrderId, OrderState, Outcome, Payment, Place,
    Refund, RefundReason, ReversalKind, ReversedPayment, Rupiah, Stamping,
};
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_proto::admin::order_event::Event;
use stampede_proto::admin::{self, OrderChange, OrderEvent};
use stampede_proto::v1;
use stampede_storage::{RocksView, StorageError, TrailList};

use super::{callers, refusals};
use crate::{Sources, limits};

pub(super) struct History {
    pub(super) id: OrderId,
    /// `None` if the order was never placed.
    pub(super) order: Option<Order>,
    pub(super) events: Vec<OrderEvent>,
    pub(super) refunds: Vec<v1::Refund>,
    /// The time at which the refunds' statuses were evaluated.
    pub(super) now: LedgerTime,
    /// A limit was reached, so events may be missing.
    pub(super) is_incomplete: bool,
}

type TimedEvent = (Place, LedgerTime, Event);

/// Serves `GetOrderHistory`. An operator may call it, so it shows no account, code or document.
pub(super) async fn get(
    sources: &Sources,
    order_id: &str,
    call: &Call,
) -> Result<admin::GetOrderHistoryResponse, Failure> {
    let id = OrderId::parse(order_id).map_err(|error| Failure::invalid("order_id", error))?;
    let handler = &sources.handler;
    let (mark, view) =
        handler.read(Consistency::Linearizable, call.budget, |view| Ok(view.clone())).await?;
    let look_up = move || read(&view, id, false);
    let history = handler.look_up_page_about(id.to_string(), call.deadline.into(), look_up).await?;

    let mut response = admin::GetOrderHistoryResponse { mark: Some(mark), ..Default::default() };
    if let Some(history) = history {
        let order = history.order.map(|order| wire::order(&order, Vec::new()));
        response.order = order.map(|order| v1::Order { account_id: String::new(), ..order });
        response.events = history.events;
        response.incomplete = history.is_incomplete;
    }
    Ok(response)
}

/// Returns `None` if no command names the order.
pub(super) fn read(
    view: &RocksView,
    id: OrderId,
    shows_documents: bool,
) -> Result<Option<History>, StorageError> {
    let order = view.get::<Order>(&id)?;
    let paid = view.payments_of_order(id, limits::SEARCH_PAYMENTS_MAX)?;
    let corrections =
        view.trail_list(TrailList::CorrectionsOfOrder(id), limits::SEARCH_CORRECTIONS_MAX + 1)?;
    let refused = refusals::read(view, id, paid.payments.iter().map(|(it, _)| &it.name))?;
    let mut events = Vec::new();
    let mut refunds = Vec::new();
    let context = wire::refund_context(&view.totals()?);
    let stampings = order
        .as_ref()
        .map_or(Ok(Vec::new()), |order| view.stampings_of_order(order, usize::MAX))?;
    let seals = seal_events(view, &stampings, shows_documents)?;
    let is_incomplete = paid.has_more
        || corrections.len() > limits::SEARCH_CORRECTIONS_MAX
        || refused.len() > limits::SEARCH_REFUSALS_MAX
        || seals.len() > limits::SEARCH_SEALS_MAX;
    events.extend(order.iter().flat_map(changes));
    events.extend(stampings.iter().map(|stamping| stamping_event(stamping, shows_documents)));
    events.extend(seals.into_iter().take(limits::SEARCH_SEALS_MAX));
    for (payment, refund) in &paid.payments {
        events.extend(payment_events(payment));
        events.extend(
            refund.iter().flat_map(|refund| refund_events(refund, payment, order.as_ref())),
        );
        if let Some(refund) = refund {
            refunds.push(wire::refund_in(view, refund, &context)?);
        }
    }
    for corrected in corrections.iter().take(limits::SEARCH_CORRECTIONS_MAX) {
        if let Outcome::EntryCorrected(correction) = &corrected.reply.outcome {
            events.extend(correction_events(view, correction)?);
        }
    }
    for command in refused.iter().take(limits::SEARCH_REFUSALS_MAX) {
        let event = refusals::to_wire(command).map(Event::Refused);
        events.extend(event.map(|event| (command.reply.place, command.at, event)));
    }
    // `callers::read` skips the last places when it reaches its limit. An order may have very many
    // stampings and seals, so they go last.
    events.sort_by_key(|(_, _, event)| matches!(event, Event::Stamping(_) | Event::Seal(_)));
    let places: Vec<Place> = events.iter().map(|(place, ..)| *place).collect();
    let callers = callers::read(view, &places)?;
    events.sort_by_key(|(place, _, event)| (*place, rank(event)));
    let to_wire = |(place, at, event): TimedEvent| OrderEvent {
        position: Some(wire::position(place)),
        at_ms: wire::ms(at.0),
        event: Some(event),
        caller: callers.get(&place).cloned(),
    };
    let history = History {
        id,
        order,
        events: events.into_iter().map(to_wire).collect(),
        refunds,
        now: context.now,
        is_incomplete,
    };
    Ok(Some(history).filter(|history| !history.events.is_empty()))
}

/// Orders the events of one command: the cause, then the change of the order, then the refund.
const fn rank(event: &Event) -> u8 {
    match event {
        Event::Payment(_)
        | Event::WrongEntry(_)
        | Event::Stamping(_)
        | Event::Seal(_)
        | Event::Reversal(_)
        | Event::Correction(_)
        | Event::TransferFailed(_)
        | Event::DisputeWon(_)
        | Event::Refused(_) => 0,
        Event::Change(_) => 1,
        Event::RefundDue(_) | Event::RefundSettled(_) | Event::RefundPartPaid(_) => 2,
    }
}

fn changes(order: &Order) -> impl Iterator<Item = TimedEvent> {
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

fn stamping_event(stamping: &Stamping, shows_documents: bool) -> TimedEvent {
    let mut shown = wire::stamping(stamping);
    if !shows_documents {
        shown =
            admin::Stamping { document_sha256: Vec::new(), document_ref: String::new(), ..shown };
    }
    (stamping.place, stamping.at, Event::Stamping(shown))
}

/// Returns the seals of these stampings. It stops reading once it has found more than
/// [`limits::SEARCH_SEALS_MAX`].
fn seal_events(
    view: &RocksView,
    stampings: &[Stamping],
    shows_documents: bool,
) -> Result<Vec<TimedEvent>, StorageError> {
    let mut events = Vec::new();
    for (series, number) in stampings.iter().flat_map(Stamping::serials) {
        let Some(seals) = view.get::<Seals>(&(series, number))? else { continue };
        for (seal, whole) in seals.files.iter().zip(wire::seals(&seals).files) {
            let shown = if shows_documents {
                whole
            } else {
                admin::Seal { sealed_sha256: Vec::new(), ..whole }
            };
            events.push((seal.place, seal.at, Event::Seal(shown)));
        }
        if events.len() > limits::SEARCH_SEALS_MAX {
            break;
        }
    }
    Ok(events)
}

fn payment_events(payment: &Payment) -> Vec<TimedEvent> {
    let recorded = v1::Payment {
        reversals: Vec::new(),
        failed_transfers: Vec::new(),
        ..wire::payment(payment, None)
    };
    let reversals = payment.reversals.iter().chain(payment.undone_reversals()).map(|reversal| {
        let reversed = ReversedPayment {
            payment: payment.name.clone(),
            order: payment.order,
            reversal: reversal.clone(),
        };
        (reversal.place, reversal.at, Event::Reversal(wire::reversed_payment(&reversed)))
    });
    let failures = payment.failures.iter().map(|failure| {
        let failed = FailedTransferOf {
            payment: payment.name.clone(),
            order: payment.order,
            failure: failure.clone(),
        };
        let was_chargeback = failure
            .reversal
            .as_ref()
            .is_some_and(|reversal| reversal.kind == ReversalKind::Chargeback);
        let is_dispute = was_chargeback || payment.disputes.contains(&failure.reference);
        let event = if is_dispute { Event::DisputeWon } else { Event::TransferFailed };
        (failure.place, failure.at, event(wire::transfer_failed(&failed)))
    });
    [(payment.recorded, payment.recorded_at, Event::Payment(recorded))]
        .into_iter()
        .chain(reversals)
        .chain(failures)
        .collect()
}

fn refund_events(refund: &Refund, payment: &Payment, order: Option<&Order>) -> Vec<TimedEvent> {
    // `refund.due` changes when a settlement is undone. To show when the refund first fell due, use
    // the position of the command that caused the refund.
    let cause = match (refund.reason, payment.outcome.serials()) {
        (RefundReason::ReversalUndone, _) => {
            payment.failures.iter().find(|it| it.made_due > Rupiah::ZERO).map(|it| it.place)
        }
        (_, Some(_)) => order.and_then(Order::settled).map(|(voided, _)| voided),
        (_, None) => Some(payment.recorded),
    };
    let whole = wire::refund(refund);
    let bare = v1::Refund {
        returned_idr: 0,
        settled: None,
        attempt: None,
        claim: None,
        parts: Vec::new(),
        ..whole.clone()
    };
    let due =
        Event::RefundDue(v1::Refund { amount_idr: wire::idr(refund.total()), ..bare.clone() });
    let mut events = vec![(cause.unwrap_or(refund.due), refund.due_at, due)];
    for (part, shown) in refund.payout.parts.iter().zip(&whole.parts) {
        let paid = v1::Refund {
            amount_idr: shown.amount_idr,
            settled: shown.settlement.clone(),
            ..bare.clone()
        };
        events.push((part.settlement.place, part.settlement.at, Event::RefundPartPaid(paid)));
    }
    events.extend(
        refund
            .settled
            .as_ref()
            .map(|settled| (settled.place, settled.at, Event::RefundSettled(whole))),
    );
    events
}

/// Returns two events: the wrong entry and its correction. The correction removed the wrong entry
/// from the ledger, so that entry's time comes from the audit trail.
fn correction_events(
    view: &RocksView,
    correction: &Correction,
) -> Result<[TimedEvent; 2], StorageError> {
    let entered_at = view.ledger_time_at(correction.entry.log_index)?;
    let shown = wire::correction(correction);
    Ok([
        (correction.entry, entered_at, Event::WrongEntry(shown.clone())),
        (correction.place, correction.at, Event::Correction(shown)),
    ])
}
