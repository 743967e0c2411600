//! The fields of an audit line for the commands of a recovery and of serial leases.

use serde_json::{Map, Value, json};
use stampede_domain::recovery::{RecoveryCommand, RecoveryOutcome};
use stampede_domain::{AccountId, Outcome, Rupiah};

use super::line::{outcome_fields, serial_fields};
use super::{documents, money};

pub(super) fn command(command: &RecoveryCommand) -> Value {
    match command {
        RecoveryCommand::Begin(terms) => json!({
            "command": "BEGIN_RECOVERY",
            "holds_traffic": terms.holds_traffic,
            "is_rehearsal": terms.is_rehearsal,
            "knows_all_series": terms.knows_all_series,
            "needs_new_key": terms.needs_new_key,
        }),
        RecoveryCommand::Resume => json!({"command": "RESUME_TRAFFIC"}),
        RecoveryCommand::Finish => json!({"command": "FINISH_RECOVERY"}),
        RecoveryCommand::RestoreSale(sale) => {
            let mut fields = money::payment(&sale.report(), true);
            fields["command"] = json!("RESTORE_SALE");
            fields["account_id"] = json!(sale.account.as_ref().map(AccountId::as_str));
            fields["lost_serials"] = serial_fields(&sale.serials);
            fields
        }
        RecoveryCommand::RestoreStamping(stamping) => {
            let fields = json!({
                "command": "RESTORE_STAMPING",
                "order_id": stamping.order.to_string(),
                "document_sha256": stamping.document.to_string(),
                "series": stamping.series.as_str(),
                "number": stamping.number.get(),
                "stamped_at_ms": stamping.at.0,
            });
            documents::with_reference(fields, stamping.reference)
        }
        RecoveryCommand::RestoreSeal(sealed) => documents::seal("RESTORE_SEAL", sealed),
        RecoveryCommand::ReapplyPayment { payment } => {
            json!({"command": "REAPPLY_PAYMENT", "payment": payment.to_string()})
        }
        RecoveryCommand::RecordLostPayout { payment, amount, reference } => json!({
            "command": "RECORD_LOST_PAYOUT",
            "payment": payment.to_string(),
            "paid_out_idr": amount.as_idr(),
            "reference": reference.as_str(),
        }),
        RecoveryCommand::SetLeases(change) => json!({
            "command": "SET_LEASES",
            "revision": change.revision,
            "target": change.target.as_deref(),
            "lease_record": change.record,
            "ceilings": change.ceilings.iter().map(|(series, ceiling)| (series.to_string(), json!(ceiling))).collect::<Map<_, _>>(),
        }),
    }
}

/// Returns the name of the outcome, and its fields. A sale is rendered with the outcome of its
/// payment, or as `ORDER_PLACED` if it recorded no payment.
pub(super) fn outcome(outcome: &RecoveryOutcome) -> (&'static str, Value) {
    match outcome {
        RecoveryOutcome::Done => ("DONE", json!({})),
        RecoveryOutcome::VoidedAndSettled { order } => {
            ("VOIDED_AND_SETTLED", json!({"order_id": order.to_string()}))
        }
        RecoveryOutcome::Sold(sale) => {
            let payment_outcome = sale
                .recorded
                .as_ref()
                .map(|(.., outcome)| outcome_fields(&Outcome::PaymentRecorded(outcome.clone())));
            let (name, fields) = payment_outcome.unwrap_or(("ORDER_PLACED", Map::new()));
            let mut fields = Value::Object(fields);
            fields["order_id"] = json!(sale.order.to_string());
            fields["placed_idr"] = json!(sale.placed.map(Rupiah::as_idr));
            fields["corrected_entry"] =
                json!(sale.corrected.as_ref().map(|correction| correction.entry.to_string()));
            fields["corrected_idr"] =
                json!(sale.corrected.as_ref().map(|correction| correction.amount.as_idr()));
            if let Some((payment, amount, fee, _)) = &sale.recorded {
                fields["recorded_as"] = json!(payment.to_string());
                fields["paid_idr"] = json!(amount.as_idr());
                fields["fee_idr"] = json!(fee.as_idr());
            }
            (name, fields)
        }
    }
}
