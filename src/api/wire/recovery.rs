//! Wire forms of the recovery commands. Each produces the same events as the ordinary commands that
//! it replaces, so a consumer of events needs no knowledge of recovery.

use stampede_domain::recovery::{
    LostSale, RecoveryCommand, RecoveryOutcome, RecoveryTerms, SaleEffects,
};
use stampede_domain::stamping::DocumentRef;
use stampede_domain::{LedgerTime, Outcome, PaymentOutcome, SeriesCode};
use stampede_proto::admin;
use stampede_proto::admin::ledger_event::Event;
use stampede_proto::admin::recovery_command::Command as Logged;

use super::history::{
    document_stamped, order_ended, order_voided, payment_recorded, refund_settled, sealed_file,
};
use super::{correction, idr, ms, payment_name, payments, serial_range};

pub(crate) const fn terms(terms: RecoveryTerms) -> admin::RecoveryTerms {
    let RecoveryTerms { holds_traffic, is_rehearsal, knows_all_series, needs_new_key } = terms;
    admin::RecoveryTerms { holds_traffic, is_rehearsal, knows_all_series, needs_new_key }
}

pub(super) fn logged(command: &RecoveryCommand) -> admin::RecoveryCommand {
    let command = match command {
        RecoveryCommand::Begin(begun) => Logged::Begin(terms(*begun)),
        RecoveryCommand::Resume => Logged::Resume(admin::ResumeTrafficRequest::default()),
        RecoveryCommand::Finish => Logged::Finish(admin::FinishRecoveryRequest::default()),
        RecoveryCommand::RestoreSale(sale) => Logged::RestoreSale(admin::LostSale {
            payment: Some(payments::record_request(&sale.report())),
            account_id: sale.account.as_ref().map(ToString::to_string).unwrap_or_default(),
            serials: Some(serial_range(&sale.serials, Vec::new())),
        }),
        RecoveryCommand::RestoreStamping(stamping) => {
            Logged::RestoreStamping(admin::LostStamping {
                order_id: stamping.order.to_string(),
                document_sha256: stamping.document.as_bytes().to_vec(),
                series_code: stamping.series.to_string(),
                number: stamping.number.get(),
                stamped_at_ms: ms(stamping.at.0),
                document_ref: DocumentRef::text_of(stamping.reference),
            })
        }
        RecoveryCommand::RestoreSeal(sealed) => Logged::RestoreSeal(sealed_file(sealed)),
        RecoveryCommand::ReapplyPayment { payment } => {
            Logged::ReapplyPayment(payment_name(payment))
        }
        RecoveryCommand::RecordLostPayout { payment, amount, reference } => {
            Logged::RecordLostPayout(admin::RecordLostPayoutRequest {
                gateway: payment.gateway.to_string(),
                payment_id: payment.payment_id.to_string(),
                amount_idr: idr(*amount),
                reference: reference.to_string(),
            })
        }
        RecoveryCommand::SetLeases(change) => {
            let ceiling = |(series, ceiling): &(SeriesCode, u64)| admin::SeriesCeiling {
                series_code: series.to_string(),
                ceiling: *ceiling,
            };
            Logged::SetLeases(admin::LeaseChange {
                revision: change.revision,
                target: change.target.as_deref().unwrap_or_default().to_owned(),
                record: change.record,
                ceilings: change.ceilings.iter().map(ceiling).collect(),
            })
        }
    };
    admin::RecoveryCommand { command: Some(command) }
}

/// Returns the events of a recovery command that took effect at `now`. The caller handles
/// reversals.
pub(super) fn events(command: &RecoveryCommand, outcome: &Outcome, now: LedgerTime) -> Vec<Event> {
    let outcome =
        if let Outcome::Recovery(outcome) = outcome { &**outcome } else { &RecoveryOutcome::Done };
    match command {
        RecoveryCommand::RestoreSale(sale) => {
            let RecoveryOutcome::Sold(effects) = outcome else { return Vec::new() };
            sale_events(Some(sale), effects, now)
        }
        RecoveryCommand::ReapplyPayment { .. } => {
            let RecoveryOutcome::Sold(effects) = outcome else { return Vec::new() };
            sale_events(None, effects, now)
        }
        RecoveryCommand::RestoreStamping(stamping) => vec![document_stamped(stamping)],
        RecoveryCommand::RestoreSeal(sealed) => vec![Event::SealRecorded(sealed_file(sealed))],
        RecoveryCommand::RecordLostPayout { payment, amount, reference } => {
            let voided = if let RecoveryOutcome::VoidedAndSettled { order } = outcome {
                Some(*order)
            } else {
                None
            };
            let settled = refund_settled(payment, *amount, reference);
            voided.map(|order| order_voided(order, *amount)).into_iter().chain([settled]).collect()
        }
        RecoveryCommand::Begin(_)
        | RecoveryCommand::Resume
        | RecoveryCommand::Finish
        | RecoveryCommand::SetLeases(_) => Vec::new(),
    }
}

fn sale_events(sale: Option<&LostSale>, effects: &SaleEffects, now: LedgerTime) -> Vec<Event> {
    let mut events = Vec::new();
    if let Some((sale, amount)) = sale.zip(effects.placed) {
        events.push(Event::OrderPlaced(admin::OrderPlaced {
            order_id: sale.order.to_string(),
            account_id: sale.account.as_ref().map(ToString::to_string).unwrap_or_default(),
            series_code: sale.serials.series.to_string(),
            quantity: sale.serials.quantity.get(),
            amount_idr: idr(amount),
            expires_at_ms: ms(now.0),
        }));
        if !matches!(effects.recorded, Some((.., PaymentOutcome::Applied(_)))) {
            events.push(Event::OrderExpired(order_ended(&sale.order)));
        }
    }
    events.extend(
        effects.corrected.as_ref().map(|corrected| Event::EntryCorrected(correction(corrected))),
    );
    let recorded = effects.recorded.as_ref();
    events.extend(recorded.map(|(payment, amount, fee, outcome)| {
        payment_recorded(payment, effects.order, *amount, *fee, outcome)
    }));
    events
}
