//! Wire forms of the ledger's history: the commands in a log export, and the events that commands
//! produced.

use std::iter::once;

use stampede_domain::recovery::LostStamping;
use stampede_domain::refund::command::{PaidOut, RefundCommand, RefundOutcome, RefundStep};
use stampede_domain::series::{SeriesTerms, StateChange};
use stampede_domain::stamping::{DocumentRef, SealedFile, Seals, StampSource};
use stampede_domain::{
    Action, Command, DocumentDigest, DrillId, LedgerTime, OrderId, Outcome, PaymentName,
    PaymentOutcome, PolicyTerms, ReversedPayment, Rupiah, SettlementReference,
};
use stampede_proto::admin::ledger_event::Event;
use stampede_proto::admin::logged_command::Command as Logged;
use stampede_proto::{admin, v1};
use stampede_storage::audit::{AuditRecord, AuditedCommand};

use super::{idr, key_rotation, ms, payments, portals, recovery, refunds};

/// Converts a command as it is stored in the log.
#[must_use]
pub fn logged_command(command: &Command) -> admin::LoggedCommand {
    let action = logged_action(&command.action);
    let Some(drill) = command.drill else { return action };

    let in_drill = admin::DrillCommand { drill_id: drill.get(), command: Some(Box::new(action)) };
    admin::LoggedCommand { command: Some(Logged::Drill(Box::new(in_drill))) }
}

/// Converts a command's action, without the drill that it is for.
#[must_use]
pub fn logged_action(action: &Action) -> admin::LoggedCommand {
    let logged = match action {
        Action::OpenSeries(terms) => Logged::OpenSeries(series_terms(terms)),
        Action::PlaceOrder { order, account, series, quantity } => {
            Logged::PlaceOrder(v1::PlaceOrderRequest {
                order_id: order.to_string(),
                account_id: account.as_str().to_owned(),
                series_code: series.as_str().to_owned(),
                quantity: quantity.get(),
            })
        }
        Action::RecordPayment(report) => Logged::RecordPayment(payments::record_request(report)),
        Action::ReversePayment { payment, reference, kind, amount } => {
            Logged::ReversePayment(payments::reverse_request(payment, reference, *kind, *amount))
        }
        Action::CorrectEntry { payment, entry, reason } => {
            Logged::CorrectEntry(payments::correct_request(payment, *entry, reason))
        }
        Action::CancelOrder { order } => {
            Logged::CancelOrder(v1::CancelOrderRequest { order_id: order.to_string() })
        }
        Action::VoidOrder { order, paid_by, is_seller_fault } => {
            let request = void_request(*order, paid_by.as_ref());
            if *is_seller_fault {
                Logged::VoidForSellerFault(request)
            } else {
                Logged::VoidOrder(request)
            }
        }
        Action::StampDocument { source, document, reference } => {
            logged_stamp(source, *document, *reference)
        }
        Action::RecordSeal(sealed) => Logged::RecordSeal(sealed_file(sealed)),
        Action::SettleRefund { payment, amount, reference } => {
            Logged::SettleRefund(settlement(payment, *amount, reference))
        }
        Action::SetPolicy(terms) => Logged::SetPolicy(policy_terms(*terms)),
        Action::ExpireOrders { limit } => {
            Logged::ExpireOrders(admin::ExpireOrders { limit: *limit })
        }
        Action::HoldOrders { order, for_ms } => Logged::HoldOrders(admin::HoldOrders {
            order_id: order.map(|order| order.to_string()).unwrap_or_default(),
            for_ms: ms(*for_ms),
        }),
        Action::RecordRestore { old_cluster, at_ms } => {
            Logged::RecordRestore(restore(*old_cluster, *at_ms))
        }
        Action::SkipSerials { series, floor } => Logged::SkipSerials(admin::SkipSerials {
            series_code: series.as_str().to_owned(),
            floor: *floor,
        }),
        Action::SetSeriesState(change) => Logged::SetSeriesState(state_change(*change)),
        Action::RotateSerialKey { from, to } => Logged::RotateSerialKey(key_rotation(*from, *to)),
        Action::Recovery(command) => Logged::Recovery(recovery::logged(command)),
        Action::Portal(command) => portals::logged(command),
        Action::Refund(command) => Logged::Refund(refunds::logged(command)),
        Action::AllowEntry { payment, entry } => {
            Logged::Refund(refunds::logged_allow(payment, *entry))
        }
        Action::SetRefundPolicy(policy) => Logged::Refund(refunds::logged_policy(policy)),
    };
    admin::LoggedCommand { command: Some(logged) }
}

fn void_request(order: OrderId, paid_by: Option<&PaymentName>) -> v1::VoidOrderRequest {
    let v1::PaymentName { gateway, payment_id } =
        paid_by.map(super::payment_name).unwrap_or_default();
    v1::VoidOrderRequest { order_id: order.to_string(), gateway, payment_id }
}

fn state_change(change: StateChange) -> admin::SetSeriesStateRequest {
    admin::SetSeriesStateRequest {
        series_code: change.series.as_str().to_owned(),
        state: super::series_state(change.state).into(),
        version: change.version,
    }
}

fn series_terms(terms: &SeriesTerms) -> admin::OpenSeriesRequest {
    admin::OpenSeriesRequest {
        series_code: terms.code().as_str().to_owned(),
        first_number: terms.first_number().get(),
        capacity: terms.capacity(),
        face_value_idr: idr(terms.face_value()),
        payment_window_ms: ms(terms.payment_window_ms()),
        floor: terms.floor(),
    }
}

fn policy_terms(terms: PolicyTerms) -> admin::SetPolicyRequest {
    admin::SetPolicyRequest {
        version: terms.version(),
        void_refund_percent: terms.void_refund_percent().get(),
        void_window_ms: ms(terms.void_window_ms()),
    }
}

fn restore(old_cluster: [u8; 16], at_ms: u64) -> admin::RecordRestore {
    admin::RecordRestore {
        old_cluster_id: uuid::Uuid::from_bytes(old_cluster).to_string(),
        restored_at_ms: ms(at_ms),
    }
}

/// Converts a logged stamping back to its request. `allow_placeholder` is always false: only the
/// node that received the request needs that flag, so the log does not keep it.
fn logged_stamp(
    source: &StampSource,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Logged {
    let document_sha256 = document.as_bytes().to_vec();
    let document_ref = DocumentRef::text_of(reference);
    match source {
        StampSource::Order(order) => Logged::StampDocument(v1::StampDocumentRequest {
            order_id: order.to_string(),
            document_sha256,
            document_ref,
            allow_placeholder: false,
        }),
        StampSource::Account(account) => Logged::StampFromAccount(v1::StampFromAccountRequest {
            account_id: account.as_str().to_owned(),
            document_sha256,
            document_ref,
            allow_placeholder: false,
        }),
    }
}

pub(super) fn sealed_file(sealed: &SealedFile) -> admin::SealedFile {
    admin::SealedFile {
        series_code: sealed.series.to_string(),
        number: sealed.number.get(),
        document_sha256: sealed.document.as_bytes().to_vec(),
        sealed_sha256: sealed.file.as_bytes().to_vec(),
    }
}

pub fn seals(seals: &Seals) -> admin::Seals {
    let files = seals.files.iter().map(|seal| admin::Seal {
        series_code: seals.series.to_string(),
        number: seals.number.get(),
        sealed_sha256: seal.file.as_bytes().to_vec(),
        position: Some(super::position(seal.place)),
        recorded_at_ms: ms(seal.at.0),
    });
    admin::Seals { files: files.collect() }
}

/// Returns the events of one audit record in the ledger of `drill`, or in the real ledger if
/// `drill` is `None`. The list is empty if the record changed nothing in that ledger.
#[must_use]
pub fn events(record: &AuditRecord, drill: Option<DrillId>) -> Vec<admin::LedgerEvent> {
    let events_at = |(offset, audited)| {
        let event = move |event| admin::LedgerEvent { offset, event: Some(event) };
        command_events(audited, drill, record.ledger_time).into_iter().map(event)
    };
    (0..).zip(record.body.commands()).flat_map(events_at).collect()
}

fn command_events(audited: &AuditedCommand, drill: Option<DrillId>, now: LedgerTime) -> Vec<Event> {
    let command = &audited.command.action;
    if audited.reply.replayed || audited.command.drill != drill {
        return Vec::new();
    }
    let outcome = &audited.reply.outcome;
    if let Outcome::Refused(_) = outcome {
        return Vec::new();
    }
    // Check this for every command, because a payout can result in a reversal too.
    if let Outcome::PaymentReversed(reversed) = outcome {
        return reversal_events(reversed);
    }

    // The `else` branches below should never run, because a command's outcome always matches its
    // kind. A replay of the audit trail would report a record in which it does not.
    let event = match command {
        Action::OpenSeries(terms) => Event::SeriesOpened(series_terms(terms)),
        Action::SetSeriesState(change) => Event::SeriesStateSet(state_change(*change)),
        Action::ExpireOrders { .. } | Action::HoldOrders { .. } => {
            let expired = |order: &_| Event::OrderExpired(order_ended(order));
            return audited.expired.iter().map(expired).collect();
        }
        Action::PlaceOrder { order, account, series, quantity } => {
            let Outcome::OrderPlaced { amount, expires_at } = outcome else { return Vec::new() };
            Event::OrderPlaced(admin::OrderPlaced {
                order_id: order.to_string(),
                account_id: account.as_str().to_owned(),
                series_code: series.as_str().to_owned(),
                quantity: quantity.get(),
                amount_idr: idr(*amount),
                expires_at_ms: ms(expires_at.0),
            })
        }
        Action::RecordPayment(report) => {
            let Outcome::PaymentRecorded(outcome) = outcome else { return Vec::new() };
            payment_recorded(&report.name, report.order, report.amount, report.details.fee, outcome)
        }
        Action::Recovery(command) => return recovery::events(command, outcome, now),
        Action::Refund(command) => refund_event(command, outcome),
        Action::SetRefundPolicy(policy) => Event::RefundStep(refunds::logged_policy(policy)),
        Action::AllowEntry { payment, entry } => {
            Event::RefundStep(refunds::logged_allow(payment, *entry))
        }
        Action::CorrectEntry { .. } => {
            let Outcome::EntryCorrected(correction) = outcome else { return Vec::new() };
            let voided =
                correction.voids_order.then(|| order_voided(correction.order, Rupiah::ZERO));
            return once(Event::EntryCorrected(super::correction(correction)))
                .chain(voided)
                .collect();
        }
        Action::CancelOrder { order } => Event::OrderCancelled(order_ended(order)),
        Action::VoidOrder { order, .. } => {
            let Outcome::OrderVoided { refund } = outcome else { return Vec::new() };
            order_voided(*order, *refund)
        }
        Action::StampDocument { .. } => {
            return LostStamping::made_by(command, outcome, now)
                .iter()
                .map(document_stamped)
                .collect();
        }
        Action::RecordSeal(sealed) => Event::SealRecorded(sealed_file(sealed)),
        Action::SkipSerials { series, .. } => {
            let Outcome::SerialsSkipped(gap) = outcome else { return Vec::new() };
            Event::SerialsSkipped(admin::SerialsSkipped {
                series_code: series.to_string(),
                gap: Some(super::serial_gap(*gap)),
            })
        }
        Action::SettleRefund { payment, amount, reference } => {
            refund_settled(payment, *amount, reference)
        }
        Action::SetPolicy(terms) => Event::PolicySet(policy_terms(*terms)),
        Action::RecordRestore { old_cluster, at_ms } => {
            Event::HistoryRestored(restore(*old_cluster, *at_ms))
        }
        Action::RotateSerialKey { from, to } => Event::SerialKeyRotated(key_rotation(*from, *to)),
        Action::ReversePayment { .. } | Action::Portal(_) => return Vec::new(),
    };
    vec![event]
}

/// Returns the event of a refund command that took effect. The caller handles reversals.
fn refund_event(command: &RefundCommand, outcome: &Outcome) -> Event {
    if let RefundStep::RecordPayout { paid: PaidOut::Link(_, amount), reference, .. } =
        &command.step
        && *outcome == Outcome::RefundSettled
    {
        return refund_settled(&command.payment, *amount, reference);
    }
    let Outcome::Refund(outcome) = outcome else {
        return Event::RefundStep(refunds::logged(command));
    };
    match &**outcome {
        RefundOutcome::TransferFailed(failed) => {
            Event::TransferFailed(refunds::transfer_failed(failed))
        }
        RefundOutcome::Done => Event::RefundStep(refunds::logged(command)),
    }
}

pub(super) fn refund_settled(
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> Event {
    Event::RefundSettled(settlement(payment, amount, reference))
}

fn settlement(
    payment: &PaymentName,
    amount: Rupiah,
    reference: &SettlementReference,
) -> admin::SettleRefundRequest {
    admin::SettleRefundRequest {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        amount_idr: idr(amount),
        reference: reference.to_string(),
    }
}

pub(super) fn payment_recorded(
    payment: &PaymentName,
    order: OrderId,
    amount: Rupiah,
    fee: Rupiah,
    outcome: &PaymentOutcome,
) -> Event {
    let serials = outcome.serials().map(|range| super::serial_range(&range, Vec::new()));
    Event::PaymentRecorded(admin::PaymentRecorded {
        payment: Some(super::payment_name(payment)),
        order_id: order.to_string(),
        amount_idr: idr(amount),
        outcome: super::payment_outcome(outcome).into(),
        serials,
        fee_idr: idr(fee),
    })
}

/// Returns the event of a reversal, followed by ordinary events for the void and the settlement
/// that it caused, if any. Those serve consumers that do not know reversals.
fn reversal_events(reversed: &ReversedPayment) -> Vec<Event> {
    let ReversedPayment { payment, order, reversal } = reversed;
    let voided = reversal.voids_order.then(|| order_voided(*order, Rupiah::ZERO));
    let settled = reversal
        .settles_refund
        .then(|| refund_settled(payment, reversal.refund_part, &reversal.reference));
    once(Event::PaymentReversed(super::reversed_payment(reversed)))
        .chain(voided)
        .chain(settled)
        .collect()
}

pub(super) fn document_stamped(stamping: &LostStamping) -> Event {
    Event::DocumentStamped(admin::DocumentStamped {
        order_id: stamping.order.to_string(),
        document_sha256: stamping.document.as_bytes().to_vec(),
        series_code: stamping.series.to_string(),
        number: stamping.number.get(),
        document_ref: DocumentRef::text_of(stamping.reference),
    })
}

pub(super) fn order_voided(order: OrderId, refund: Rupiah) -> Event {
    Event::OrderVoided(admin::OrderVoided { order_id: order.to_string(), refund_idr: idr(refund) })
}

pub(super) fn order_ended(order: &OrderId) -> admin::OrderEnded {
    admin::OrderEnded { order_id: order.to_string() }
}
