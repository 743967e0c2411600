//! The events that portals get from their feed and as webhooks (`events.proto`).

use stampede_chaos_history::{PaymentName, Place, order_id, order_text, wire};
use stampede_chaos_proto::admin::ledger_event::Event as LedgerEvent;
use stampede_chaos_proto::v1::{self, Event};

use crate::{Ledger, LoggedCommand, Reply, command_events};

const ORDER_VOIDED: &str = "order.voided";
const REFUND_DUE: &str = "refund.due";
const REFUND_PAID: &str = "refund.paid";

impl Ledger {
    /// The events of the command that was executed last, without their ids, which are opaque.
    pub fn portal_events(
        &self,
        place: Place,
        command: &LoggedCommand,
        reply: &Reply,
    ) -> Vec<Event> {
        let position = Some(v1::Position { log_index: place.log_index, offset: place.offset });
        let events = command_events(command, reply)
            .into_iter()
            .flat_map(|event| self.events_for(event))
            .flatten();
        events.map(|event| Event { time_ms: self.now_ms, position, ..event }).collect()
    }

    fn events_for(&self, event: LedgerEvent) -> [Option<Event>; 2] {
        let only = match event {
            LedgerEvent::PaymentRecorded(it) => {
                let kind = if it.serials.is_some() { "order.paid" } else { REFUND_DUE };
                self.about_payment(kind, it.payment, it.amount_idr)
            }
            LedgerEvent::OrderExpired(it) => Some(self.about_order("order.expired", it.order_id)),
            LedgerEvent::OrderVoided(it) => {
                let issued =
                    order_id(&it.order_id).and_then(|id| self.orders.get(&id)?.issued.as_ref());
                let payment = issued.map(|issued| wire::name_message(&issued.paid_by));
                let voided = Event { payment, ..self.about_order(ORDER_VOIDED, it.order_id) };
                let due = Event {
                    r#type: REFUND_DUE.into(),
                    amount_idr: it.refund_idr,
                    ..voided.clone()
                };
                return [Some(voided), (it.refund_idr > 0).then_some(due)];
            }
            LedgerEvent::DocumentStamped(it) => {
                let document_sha256 = it.document_sha256;
                let document_ref = it.document_ref;
                let series_code = it.series_code;
                let document = Some(v1::StampedDocument {
                    document_sha256,
                    document_ref,
                    series_code,
                    number: it.number,
                });
                Some(Event { document, ..self.about_order("document.stamped", it.order_id) })
            }
            LedgerEvent::RefundSettled(it) => {
                let payment = v1::PaymentName { gateway: it.gateway, payment_id: it.payment_id };
                self.about_payment(REFUND_PAID, Some(payment), it.amount_idr)
            }
            LedgerEvent::TransferFailed(it) => {
                let due_idr =
                    it.transfer.map(|failure| failure.made_due_idr).filter(|due_idr| *due_idr > 0);
                due_idr.and_then(|due_idr| self.about_payment(REFUND_DUE, it.payment, due_idr))
            }
            LedgerEvent::EntryCorrected(it) if it.outcome() == v1::PaymentOutcome::Unspecified => {
                self.about_payment(REFUND_DUE, it.payment, it.amount_idr)
            }
            LedgerEvent::SeriesOpened(..)
            | LedgerEvent::OrderPlaced(..)
            | LedgerEvent::OrderCancelled(..)
            | LedgerEvent::PolicySet(..)
            | LedgerEvent::HistoryRestored(..)
            | LedgerEvent::SerialsSkipped(..)
            | LedgerEvent::SerialKeyRotated(..)
            | LedgerEvent::PaymentReversed(..)
            | LedgerEvent::EntryCorrected(..)
            | LedgerEvent::RefundStep(..)
            | LedgerEvent::SealRecorded(..) => None,
        };
        [only, None]
    }

    /// The account is empty if the order is unknown, so that no portal is told.
    fn about_order(&self, kind: &str, order: String) -> Event {
        let account = order_id(&order)
            .and_then(|id| self.orders.get(&id))
            .map(|order| order.account.to_string());
        Event {
            r#type: kind.into(),
            account_id: account.unwrap_or_default(),
            order_id: order,
            ..Event::default()
        }
    }

    fn about_payment(
        &self,
        kind: &str,
        id: Option<v1::PaymentName>,
        amount_idr: i64,
    ) -> Option<Event> {
        let id = id.map(|id| PaymentName {
            gateway: id.gateway.into(),
            payment_id: id.payment_id.into(),
        })?;
        let (name, payment) = self.find_payment(&id)?;
        Some(Event {
            payment: Some(wire::name_message(name)),
            amount_idr,
            ..self.about_order(kind, order_text(payment.order))
        })
    }
}
