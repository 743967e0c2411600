//! `--approve`: a second clerk runs the first clerk's command with this flag, which approves the
//! manual entry instead of recording it.

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
pub(super) use stampede_proto::admin::manual_entry::Entry;
use stampede_proto::admin::refund_service_client::RefundServiceClient as Client;
use stampede_proto::admin::reverse_payment_request::Amount;
use stampede_proto::admin::{
    ApproveEntryRequest, ManualEntry, ReversePaymentRequest, manual_entry,
};
use stampede_proto::v1::{Receipt, RecordPaymentRequest};

use super::{describe_commit_info, read_index};
use crate::output::{self, Record};

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ApproveArgs {
    /// As the second clerk, consent to this entry instead of making it. Another clerk then runs the
    /// same command without --approve, within seven days
    #[arg(long)]
    pub(super) approve: bool,
}

pub(super) fn payment(request: &RecordPaymentRequest) -> Entry {
    Entry::Payment(manual_entry::Payment {
        order_id: request.order_id.clone(),
        amount_idr: request.amount_idr,
    })
}

pub(super) fn reversal(request: &ReversePaymentRequest) -> Entry {
    let amount = request.amount.map(|amount| match amount {
        Amount::AmountIdr(idr) => manual_entry::reversal::Amount::AmountIdr(idr),
        Amount::TotalIdr(idr) => manual_entry::reversal::Amount::TotalIdr(idr),
    });
    Entry::Reversal(manual_entry::Reversal {
        reference: request.reference.clone(),
        kind: request.kind,
        amount,
    })
}

/// Approves one entry. The clerk who then records the entry must name the payment by the same
/// gateway and id.
pub(super) async fn send(
    global: &Global,
    (gateway, payment_id): (&str, &str),
    entry: Entry,
) -> Result<Option<Receipt>, Failure> {
    let call =
        Call::write("approving the entry", "the other clerk's command", "repeat the command");
    let entry = Some(ManualEntry { entry: Some(entry) });
    let message = ApproveEntryRequest {
        gateway: gateway.to_owned(),
        payment_id: payment_id.to_owned(),
        entry,
        read_index: read_index(global).await?,
    };
    Ok(global.admins().send(&call, Client::approve_entry, &message).await?.receipt)
}

/// Approves the one entry of a command, and prints it.
pub(super) async fn run(global: &Global, name: (&str, &str), entry: Entry) -> Result<(), Failure> {
    let mut record = vec![("payment", json!(format!("{}/{}", name.0, name.1)))];
    record.extend(describe(&entry));
    record.extend(describe_commit_info(send(global, name, entry).await?));
    output::print_record(global.output, record);
    note!(
        "approved, and not yet recorded: another clerk now runs the same command without --approve"
    );
    Ok(())
}

pub(super) fn describe(entry: &Entry) -> Record {
    let (kind, fields) = match entry {
        Entry::Payment(paid) => (
            "payment",
            vec![("order_id", json!(paid.order_id)), ("amount_idr", json!(paid.amount_idr))],
        ),
        Entry::Settlement(it) => (
            "settlement",
            vec![("amount_idr", json!(it.amount_idr)), ("reference", json!(it.reference))],
        ),
        Entry::Correction(at) => {
            ("correction", vec![("entry", json!(format!("{}.{}", at.log_index, at.offset)))])
        }
        Entry::Reversal(reversal) => {
            let amount = reversal.amount.map(|amount| match amount {
                manual_entry::reversal::Amount::AmountIdr(idr) => ("amount_idr", json!(idr)),
                manual_entry::reversal::Amount::TotalIdr(idr) => ("total_idr", json!(idr)),
            });
            let kind = output::short_name(reversal.kind().as_str_name(), "REVERSAL_KIND_");
            (
                "reversal",
                [("kind", kind), ("reference", json!(reversal.reference))]
                    .into_iter()
                    .chain(amount)
                    .collect(),
            )
        }
        Entry::FailedTransfer(reference) => {
            ("failed_transfer", vec![("reference", json!(reference))])
        }
        Entry::AbandonedAttempt(number) => ("abandoned_attempt", vec![("attempt", json!(number))]),
    };
    [vec![("approved", json!(kind))], fields].concat()
}
