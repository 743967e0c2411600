//! Encoding of the commands and outcomes of a recovery, and of its state in other records.

use stampede_domain::recovery::{
    LeaseChange, LostSale, LostStamping, OpenRecovery, Recovery, RecoveryCommand, RecoveryCounts,
    RecoveryOutcome, RecoveryTerms, SaleEffects, SerialLeases,
};
use stampede_domain::stamping::DocumentRef;
use stampede_domain::{
    AccountId, LedgerTime, PaymentDetails, PaymentReport, Quantity, Rupiah, SeriesCode,
    SettlementReference, StampNumber,
};

use super::command::{paid_amount, report_from_proto, report_to_proto};
use super::correction::{correction_from_proto, correction_to_proto};
use super::reply::{recorded_from_proto, recorded_to_proto};
use super::stamping::{sealed_from_proto, sealed_to_proto};
use super::{
    checked, corrupt, document, document_bytes, order_id, order_id_bytes, payment_name, required,
    serial_range,
};
use crate::proto::recovery_command::Command as Kind;
use crate::proto::recovery_outcome::Outcome as OutcomeKind;
use crate::{StorageError, proto};

const COMMAND: &str = "recovery command";
const OUTCOME: &str = "recovery outcome";

pub(super) fn command_to_proto(command: &RecoveryCommand) -> proto::RecoveryCommand {
    let kind = match command {
        RecoveryCommand::Begin(terms) => Kind::Begin(terms_to_proto(*terms)),
        RecoveryCommand::Resume => Kind::Resume(proto::Done {}),
        RecoveryCommand::Finish => Kind::Finish(proto::Done {}),
        RecoveryCommand::RestoreSale(sale) => Kind::RestoreSale(Box::new(proto::LostSale {
            payment: Some(report_to_proto(&sale.report())),
            account_id: sale.account.as_ref().map(ToString::to_string).unwrap_or_default(),
            series_code: sale.serials.series.to_string(),
            first_number: sale.serials.first.get(),
            quantity: sale.serials.quantity.get(),
        })),
        RecoveryCommand::RestoreStamping(stamping) => Kind::RestoreStamping(proto::LostStamping {
            order_id: order_id_bytes(stamping.order),
            document_sha256: document_bytes(stamping.document),
            series_code: stamping.series.to_string(),
            number: stamping.number.get(),
            at_ms: stamping.at.0,
            document_ref: DocumentRef::text_of(stamping.reference),
        }),
        RecoveryCommand::RestoreSeal(sealed) => Kind::RestoreSeal(sealed_to_proto(sealed)),
        RecoveryCommand::ReapplyPayment { payment } => {
            Kind::ReapplyPayment(proto::ReapplyPayment {
                gateway: payment.gateway.to_string(),
                payment_id: payment.payment_id.to_string(),
            })
        }
        RecoveryCommand::RecordLostPayout { payment, amount, reference } => {
            Kind::RecordLostPayout(proto::SettleRefund {
                gateway: payment.gateway.to_string(),
                payment_id: payment.payment_id.to_string(),
                amount_idr: amount.as_idr(),
                reference: reference.to_string(),
            })
        }
        RecoveryCommand::SetLeases(LeaseChange { revision, target, record, ceilings }) => {
            let ceiling = |(series, ceiling): &(SeriesCode, u64)| proto::SeriesCeiling {
                series_code: series.to_string(),
                ceiling: *ceiling,
            };
            let leases = leases_to_proto(&SerialLeases {
                revision: *revision,
                target: target.clone(),
                record: *record,
            });
            Kind::SetLeases(proto::LeaseChange {
                leases: Some(leases),
                ceilings: ceilings.iter().map(ceiling).collect(),
            })
        }
    };
    proto::RecoveryCommand { command: Some(kind) }
}

pub(super) fn command_from_proto(
    command: &proto::RecoveryCommand,
) -> Result<RecoveryCommand, StorageError> {
    let series = |code: &str| checked(COMMAND, "series_code", SeriesCode::new(code));
    Ok(match required(COMMAND, "kind", command.command.as_ref())? {
        Kind::Begin(terms) => RecoveryCommand::Begin(terms_from_proto(*terms)),
        Kind::Resume(_) => RecoveryCommand::Resume,
        Kind::Finish(_) => RecoveryCommand::Finish,
        Kind::RestoreSale(sale) => {
            let PaymentReport { name: payment, order, amount, details } =
                report_from_proto(required(COMMAND, "payment", sale.payment.as_ref())?)?;
            let account =
                (!sale.account_id.is_empty()).then(|| AccountId::new(&sale.account_id)).transpose();
            let account = checked(COMMAND, "account_id", account)?;
            let quantity = checked(COMMAND, "quantity", Quantity::new(sale.quantity))?;
            let serials =
                serial_range(COMMAND, series(&sale.series_code)?, sale.first_number, quantity)?;
            RecoveryCommand::RestoreSale(LostSale {
                order,
                account,
                serials,
                payment,
                amount,
                details,
            })
        }
        Kind::RestoreStamping(stamping) => RecoveryCommand::RestoreStamping(LostStamping {
            order: order_id(COMMAND, &stamping.order_id)?,
            document: document(COMMAND, &stamping.document_sha256)?,
            series: series(&stamping.series_code)?,
            number: checked(COMMAND, "number", StampNumber::new(stamping.number))?,
            at: LedgerTime(stamping.at_ms),
            reference: checked(
                COMMAND,
                "document_ref",
                DocumentRef::optional(&stamping.document_ref),
            )?,
        }),
        Kind::RestoreSeal(sealed) => RecoveryCommand::RestoreSeal(sealed_from_proto(sealed)?),
        Kind::ReapplyPayment(it) => RecoveryCommand::ReapplyPayment {
            payment: payment_name(COMMAND, &it.gateway, &it.payment_id)?,
        },
        Kind::RecordLostPayout(payout) => RecoveryCommand::RecordLostPayout {
            payment: payment_name(COMMAND, &payout.gateway, &payout.payment_id)?,
            amount: paid_amount(COMMAND, payout.amount_idr)?,
            reference: checked(COMMAND, "reference", SettlementReference::new(&payout.reference))?,
        },
        Kind::SetLeases(change) => {
            let SerialLeases { revision, target, record } =
                leases_from_proto(required(COMMAND, "leases", change.leases.as_ref())?);
            let ceilings =
                change.ceilings.iter().map(|it| Ok((series(&it.series_code)?, it.ceiling)));
            RecoveryCommand::SetLeases(LeaseChange {
                revision,
                target,
                record,
                ceilings: ceilings.collect::<Result<_, _>>()?,
            })
        }
    })
}

pub(super) fn outcome_to_proto(outcome: &RecoveryOutcome) -> proto::RecoveryOutcome {
    let kind = match outcome {
        RecoveryOutcome::Done => OutcomeKind::Done(proto::Done {}),
        RecoveryOutcome::VoidedAndSettled { order } => {
            OutcomeKind::VoidedOrderId(order_id_bytes(*order))
        }
        RecoveryOutcome::Sold(sale) => OutcomeKind::Sold(Box::new(proto::SaleEffects {
            order_id: order_id_bytes(sale.order),
            placed_idr: sale.placed.map(Rupiah::as_idr),
            corrected: sale.corrected.as_ref().map(correction_to_proto),
            payment: sale.recorded.as_ref().map(|(payment, amount, fee, _)| {
                let details = PaymentDetails { fee: *fee, ..PaymentDetails::default() };
                report_to_proto(&PaymentReport {
                    name: payment.clone(),
                    order: sale.order,
                    amount: *amount,
                    details,
                })
            }),
            recorded: sale.recorded.as_ref().map(|(.., outcome)| recorded_to_proto(outcome)),
        })),
    };
    proto::RecoveryOutcome { outcome: Some(kind) }
}

pub(super) fn outcome_from_proto(
    outcome: &proto::RecoveryOutcome,
) -> Result<RecoveryOutcome, StorageError> {
    Ok(match required(OUTCOME, "kind", outcome.outcome.as_ref())? {
        OutcomeKind::Done(_) => RecoveryOutcome::Done,
        OutcomeKind::VoidedOrderId(id) => {
            RecoveryOutcome::VoidedAndSettled { order: order_id(OUTCOME, id)? }
        }
        OutcomeKind::Sold(sale) => RecoveryOutcome::Sold(SaleEffects {
            order: order_id(OUTCOME, &sale.order_id)?,
            placed: sale.placed_idr.map(Rupiah::from_idr),
            corrected: sale.corrected.as_ref().map(correction_from_proto).transpose()?,
            recorded: match (&sale.payment, &sale.recorded) {
                (Some(payment), Some(recorded)) => {
                    let PaymentReport { name, amount, details, .. } = report_from_proto(payment)?;
                    Some((name, amount, details.fee, recorded_from_proto(OUTCOME, recorded)?))
                }
                (None, None) => None,
                _ => return Err(corrupt(OUTCOME, "has only one of a payment and its outcome")),
            },
        }),
    })
}

/// Returns `None` for the default, so that the encoding of the totals is unchanged in a ledger
/// without a recovery or serial leases.
pub(super) fn state_to_proto(state: &Recovery) -> Option<proto::RecoveryState> {
    let counts = &state.counts;
    (*state != Recovery::default()).then(|| proto::RecoveryState {
        began_at_index: state.began_at_index,
        terms: Some(terms_to_proto(state.terms)),
        open: state.open.map(|open| proto::OpenRecovery {
            since_index: open.since_index,
            since_ms: open.since.0,
        }),
        void_delay_ms: state.void_delay_ms,
        finished_at_ms: state.finished_at.0,
        unconfirmed_stamps: counts.unconfirmed_stamps,
        unconfirmed_value_idr: counts.unconfirmed_value.as_idr(),
        surplus_stamps: counts.surplus_stamps,
        surplus_value_idr: counts.surplus_value.as_idr(),
        sales_restored: counts.sales_restored,
        stampings_restored: counts.stampings_restored,
        payments_reapplied: counts.payments_reapplied,
        lost_payouts: counts.lost_payouts,
        leases: Some(leases_to_proto(&state.leases)),
    })
}

pub(super) fn state_from_proto(
    state: Option<&proto::RecoveryState>,
) -> Result<Recovery, StorageError> {
    let Some(state) = state else { return Ok(Recovery::default()) };
    let what = "recovery state";
    Ok(Recovery {
        began_at_index: state.began_at_index,
        terms: terms_from_proto(required(what, "terms", state.terms)?),
        open: state.open.map(|open| OpenRecovery {
            since_index: open.since_index,
            since: LedgerTime(open.since_ms),
        }),
        void_delay_ms: state.void_delay_ms,
        finished_at: LedgerTime(state.finished_at_ms),
        counts: RecoveryCounts {
            unconfirmed_stamps: state.unconfirmed_stamps,
            unconfirmed_value: Rupiah::from_idr(state.unconfirmed_value_idr),
            surplus_stamps: state.surplus_stamps,
            surplus_value: Rupiah::from_idr(state.surplus_value_idr),
            sales_restored: state.sales_restored,
            stampings_restored: state.stampings_restored,
            payments_reapplied: state.payments_reapplied,
            lost_payouts: state.lost_payouts,
        },
        leases: leases_from_proto(required(what, "leases", state.leases.as_ref())?),
    })
}

const fn terms_to_proto(terms: RecoveryTerms) -> proto::RecoveryTerms {
    let RecoveryTerms { holds_traffic, is_rehearsal, knows_all_series, needs_new_key } = terms;
    proto::RecoveryTerms { holds_traffic, is_rehearsal, knows_all_series, needs_new_key }
}

const fn terms_from_proto(terms: proto::RecoveryTerms) -> RecoveryTerms {
    let proto::RecoveryTerms { holds_traffic, is_rehearsal, knows_all_series, needs_new_key } =
        terms;
    RecoveryTerms { holds_traffic, is_rehearsal, knows_all_series, needs_new_key }
}

fn leases_to_proto(leases: &SerialLeases) -> proto::SerialLeases {
    proto::SerialLeases {
        revision: leases.revision,
        target: leases.target.as_deref().map(str::to_owned),
        record: leases.record,
    }
}

fn leases_from_proto(leases: &proto::SerialLeases) -> SerialLeases {
    SerialLeases {
        revision: leases.revision,
        target: leases.target.as_deref().map(Into::into),
        record: leases.record,
    }
}
