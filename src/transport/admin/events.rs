//! Conversion of audit records to ledger events: the commands that took effect, in log order.

use std::iter::once;

use crate::domain::{Command, DrillId, OrderId, Outcome, PaymentName, PaymentOutcome, ReversedPayment, Rupiah};
use crate::proto::admin;
use crate::proto::admin::ledger_event::Event;
use crate::storage::audit::{AuditRecord, AuditedCommand};
use crate::transport::wire;

/// Returns the events of one record in a drill's ledger or the real one, or none if its entry
/// changed nothing there.
#[must_use]
pub(crate) fn events(record: &AuditRecord, drill: Option<DrillId>) -> Vec<admin::LedgerEvent> {
    let of_one = |(offset, audited)| {
        let event = move |event| admin::LedgerEvent { offset, event: Some(event) };
        command_events(audited, drill).into_iter().map(event)
    };
    (0..).zip(record.body.commands()).flat_map(of_one).collect()
}

fn command_events(audited: &AuditedCommand, drill: Option<DrillId>) -> Vec<Event> {
    let (ledger, command) = audited.command.in_ledger();
    if audited.reply.replayed || ledger != drill {
        return Vec::new();
    }
    let event = match (command, &audited.reply.outcome) {
        (_, Outcome::Refused(_)) => return Vec::new(),
        (Command::ExpireOrders { .. }, _) => {
            let expired = |order: &_| Event::OrderExpired(order_ended(order));
            return audited.expired.iter().map(expired).collect();
        }
        (Command::PlaceOrder { order, account, series, quantity }, Outcome::OrderPlaced { amount, expires_at }) => {
            Event::OrderPlaced(admin::OrderPlaced {
                order_id: order.to_string(),
                account_id: account.as_str().to_owned(),
                series_code: series.as_str().to_owned(),
                quantity: quantity.get(),
                amount_idr: wire::idr(*amount),
                expires_at_ms: wire::ms(expires_at.0),
            })
        }
        (Command::RecordPayment { payment, order, amount }, Outcome::PaymentRecorded(outcome)) => {
            payment_recorded(payment, *order, *amount, Rupiah::ZERO, outcome)
        }
        (Command::RecordDetailedPayment { payment, order, amount, details }, Outcome::PaymentRecorded(outcome)) => {
            payment_recorded(payment, *order, *amount, details.fee, outcome)
        }
        (_, Outcome::PaymentReversed(reversed)) => return reversal_events(reversed),
        (_, Outcome::EntryCorrected(correction)) => {
            let voided = correction.voids_order.then(|| order_voided(correction.order, Rupiah::ZERO));
            return once(Event::EntryCorrected(wire::correction(correction))).chain(voided).collect();
        }
        (Command::CancelOrder { order }, _) => Event::OrderCancelled(order_ended(order)),
        (Command::VoidOrder { order } | Command::VoidForSellerFault { order }, Outcome::OrderVoided { refund }) => {
            order_voided(*order, *refund)
        }
        (Command::StampDocument { order, document }, Outcome::DocumentStamped { series, number })
        | (Command::StampFromAccount { document, .. }, Outcome::StampedFromAccount { order, series, number }) => {
            Event::DocumentStamped(admin::DocumentStamped {
                order_id: order.to_string(),
                document_sha256: document.as_bytes().to_vec(),
                series_code: series.as_str().to_owned(),
                number: number.get(),
            })
        }
        (Command::SkipSerials { series, .. }, Outcome::SerialsSkipped(gap)) => {
            Event::SerialsSkipped(admin::SerialsSkipped { series_code: series.to_string(), gap: Some(wire::serial_gap(*gap)) })
        }
        (command, _) => match wire::logged_command(command) {
            admin::logged_command::Command::OpenSeries(terms) => Event::SeriesOpened(terms),
            admin::logged_command::Command::SettleRefund(refund) => Event::RefundSettled(refund),
            admin::logged_command::Command::SetPolicy(terms) => Event::PolicySet(terms),
            admin::logged_command::Command::RecordRestore(restore) => Event::HistoryRestored(restore),
            admin::logged_command::Command::RotateSerialKey(rotation) => Event::SerialKeyRotated(rotation),
            // The ledger never produces this outcome. A replay of the audit record would report it.
            _ => return Vec::new(),
        },
    };
    vec![event]
}

fn payment_recorded(payment: &PaymentName, order: OrderId, amount: Rupiah, fee: Rupiah, outcome: &PaymentOutcome) -> Event {
    let serials = match outcome {
        PaymentOutcome::Applied(range) => Some(wire::serial_range(range, Vec::new())),
        _ => None,
    };
    Event::PaymentRecorded(admin::PaymentRecorded {
        payment: Some(wire::payment_name(payment)),
        order_id: order.to_string(),
        amount_idr: wire::idr(amount),
        outcome: wire::payment_outcome(outcome).into(),
        serials,
        fee_idr: wire::idr(fee),
    })
}

/// Also reports the effects by their own events, for consumers that do not know reversals.
fn reversal_events(reversed: &ReversedPayment) -> Vec<Event> {
    let ReversedPayment { payment, order, reversal } = reversed;
    let voided = reversal.voids_order.then(|| order_voided(*order, Rupiah::ZERO));
    let settled = reversal.settles_refund.then(|| {
        Event::RefundSettled(admin::SettleRefundRequest {
            gateway: payment.gateway.to_string(),
            payment_id: payment.payment_id.to_string(),
            amount_idr: wire::idr(reversal.refund_part),
            reference: reversal.reference.to_string(),
        })
    });
    once(Event::PaymentReversed(wire::reversed_payment(reversed))).chain(voided).chain(settled).collect()
}

fn order_voided(order: OrderId, refund: Rupiah) -> Event {
    Event::OrderVoided(admin::OrderVoided { order_id: order.to_string(), refund_idr: wire::idr(refund) })
}

fn order_ended(order: &OrderId) -> admin::OrderEnded {
    admin::OrderEnded { order_id: order.to_string() }
}
