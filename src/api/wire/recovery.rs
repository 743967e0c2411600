//! Wire forms of the recovery commands.

use stampede_domain::SeriesCode;
use stampede_domain::recovery::{RecoveryCommand, RecoveryTerms};
use stampede_domain::stamping::DocumentRef;
use stampede_proto::admin;
use stampede_proto::admin::recovery_command::Command as Logged;

use super::history::sealed_file;
use super::{idr, ms, payment_name, payments, serial_range};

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
