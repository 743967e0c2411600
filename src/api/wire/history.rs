//! Wire forms of the ledger's history: the commands in a log export, and the events that commands
//! produced.

use std::iter::once;

use stampede_domain::event::Transfer;
use stampede_domain::recovery::{LostSale, SaleEffects};
use stampede_domain::series::{SeriesTerms, StateChange};
use stampede_domain::stamping::{DocumentRef, SealedFile, Seals, StampSource};
use stampede_domain::{
    Action, Command, DocumentDigest, DrillId, Event, LedgerTime, OrderId, PaymentName,
    PaymentOutcome, PolicyTerms, ReversedPayment, Rupiah, SettlementReference,
};
use stampede_proto::admin::ledger_event::Event as Shown;
use stampede_proto::admin::logged_command::Command as Logged;
use stampede_proto::{admin, v1};
use stampede_storage::audit::AuditRecord;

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
    let mut events = Vec::new();
    for (offset, audited) in (0..).zip(record.body.commands()) {
        let Some(event) = audited.event(drill) else { continue };
        let shown = show(event, &audited.expired, record.ledger_time);
        events.extend(
            shown.into_iter().map(|event| admin::LedgerEvent { offset, event: Some(event) }),
        );
    }
    events
}

/// A recovery shows as the ordinary commands that it replaces, so a consumer of events needs no
/// knowledge of recovery.
fn show(event: Event<'_>, expired: &[OrderId], now: LedgerTime) -> Vec<Shown> {
    let shown = match event {
        Event::SeriesOpened(terms) => Shown::SeriesOpened(series_terms(terms)),
        Event::SeriesStateSet(change) => Shown::SeriesStateSet(state_change(change)),
        Event::SerialsSkipped { series, gap } => Shown::SerialsSkipped(admin::SerialsSkipped {
            series_code: series.to_string(),
            gap: Some(super::serial_gap(gap)),
        }),
        Event::SerialKeyRotated { from, to } => Shown::SerialKeyRotated(key_rotation(from, to)),

        Event::OrderPlaced { order, account, series, quantity, amount, expires_at } => {
            Shown::OrderPlaced(admin::OrderPlaced {
                order_id: order.to_string(),
                account_id: account.as_str().to_owned(),
                series_code: series.as_str().to_owned(),
                quantity: quantity.get(),
                amount_idr: idr(amount),
                expires_at_ms: ms(expires_at.0),
            })
        }
        Event::OrderCancelled(order) => Shown::OrderCancelled(order_ended(order)),
        Event::OrderVoided { order, refund } => order_voided(order, refund),
        Event::OrdersExpired => {
            return expired.iter().map(|order| Shown::OrderExpired(order_ended(*order))).collect();
        }
        Event::PolicySet(terms) => Shown::PolicySet(policy_terms(terms)),

        Event::PaymentRecorded { report, outcome } => {
            payment_recorded(&report.name, report.order, report.amount, report.details.fee, outcome)
        }
        Event::PaymentReversed(reversed) => return reversal_events(reversed),
        Event::EntryCorrected(correction) => {
            let voided =
                correction.voids_order.then(|| order_voided(correction.order, Rupiah::ZERO));
            let corrected = Shown::EntryCorrected(super::correction(correction));
            return once(corrected).chain(voided).collect();
        }
        Event::EntryAllowed { payment, entry } => {
            Shown::RefundStep(refunds::logged_allow(payment, entry))
        }

        Event::RefundSettled(transfer) => refund_settled(transfer),
        Event::TransferFailed(failed) => Shown::TransferFailed(refunds::transfer_failed(failed)),
        Event::RefundStepTaken(command) => Shown::RefundStep(refunds::logged(command)),
        Event::RefundPolicySet(policy) => Shown::RefundStep(refunds::logged_policy(policy)),

        Event::DocumentStamped(stamp) | Event::StampingRestored { stamp, .. } => {
            Shown::DocumentStamped(admin::DocumentStamped {
                order_id: stamp.order.to_string(),
                document_sha256: stamp.document.as_bytes().to_vec(),
                series_code: stamp.series.to_string(),
                number: stamp.number.get(),
                document_ref: DocumentRef::text_of(stamp.reference.copied()),
            })
        }
        Event::SealRecorded(sealed) => Shown::SealRecorded(sealed_file(sealed)),

        Event::RestoreRecorded { old_cluster, at_ms } => {
            Shown::HistoryRestored(restore(old_cluster, at_ms))
        }
        Event::SaleRestored { sale, effects } => return sale_events(Some(sale), effects, now),
        Event::PaymentReapplied(effects) => return sale_events(None, effects, now),
        Event::VoidRestored { order, transfer } => {
            return vec![order_voided(order, transfer.amount), refund_settled(transfer)];
        }

        Event::PortalUpdated
        | Event::RecoveryBegun(_)
        | Event::TrafficResumed
        | Event::RecoveryFinished
        | Event::LeasesSet(_) => return Vec::new(),
    };
    vec![shown]
}

fn sale_events(sale: Option<&LostSale>, effects: &SaleEffects, now: LedgerTime) -> Vec<Shown> {
    let mut events = Vec::new();
    if let Some((sale, amount)) = sale.zip(effects.placed) {
        events.push(Shown::OrderPlaced(admin::OrderPlaced {
            order_id: sale.order.to_string(),
            account_id: sale.account.as_ref().map(ToString::to_string).unwrap_or_default(),
            series_code: sale.serials.series.to_string(),
            quantity: sale.serials.quantity.get(),
            amount_idr: idr(amount),
            expires_at_ms: ms(now.0),
        }));
        if !matches!(effects.recorded, Some((.., PaymentOutcome::Applied(_)))) {
            events.push(Shown::OrderExpired(order_ended(sale.order)));
        }
    }
    if let Some(correction) = &effects.corrected {
        events.push(Shown::EntryCorrected(super::correction(correction)));
    }
    if let Some((payment, amount, fee, outcome)) = &effects.recorded {
        events.push(payment_recorded(payment, effects.order, *amount, *fee, outcome));
    }
    events
}

fn refund_settled(Transfer { payment, amount, reference }: Transfer<'_>) -> Shown {
    Shown::RefundSettled(settlement(payment, amount, reference))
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

fn payment_recorded(
    payment: &PaymentName,
    order: OrderId,
    amount: Rupiah,
    fee: Rupiah,
    outcome: &PaymentOutcome,
) -> Shown {
    let serials = outcome.serials().map(|range| super::serial_range(&range, Vec::new()));
    Shown::PaymentRecorded(admin::PaymentRecorded {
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
fn reversal_events(reversed: &ReversedPayment) -> Vec<Shown> {
    let ReversedPayment { payment, order, reversal } = reversed;
    let voided = reversal.voids_order.then(|| order_voided(*order, Rupiah::ZERO));
    let transfer =
        Transfer { payment, amount: reversal.refund_part, reference: &reversal.reference };
    let settled = reversal.settles_refund.then(|| refund_settled(transfer));
    once(Shown::PaymentReversed(super::reversed_payment(reversed)))
        .chain(voided)
        .chain(settled)
        .collect()
}

fn order_voided(order: OrderId, refund: Rupiah) -> Shown {
    Shown::OrderVoided(admin::OrderVoided { order_id: order.to_string(), refund_idr: idr(refund) })
}

fn order_ended(order: OrderId) -> admin::OrderEnded {
    admin::OrderEnded { order_id: order.to_string() }
}
