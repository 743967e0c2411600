//! `payment get|list|reverse|correct|allow|dispute|reinstate`: payments and what became of them.

mod allow;
pub(super) mod correct;
pub(super) mod reverse;
pub(super) mod status;
pub(super) mod undo;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Format, Global};
use stampede_input as input;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{GetPaymentRequest, Payment, Position, RefundReason};
use stampede_reconciliation::sums::withdrawn_idr;

use super::list;
use crate::help::examples;
use crate::output::{self, Record, short_name};

#[derive(Debug, Subcommand)]
pub(crate) enum PaymentCommand {
    /// Show a payment, its order, and whether it issued stamps or why a refund is due
    #[command(after_help = examples!("stampede payment get xendit/inv-1"))]
    Get(PaymentArgs),
    /// List payments and their outcomes by gateway and id as of one moment, optionally filtered
    List(list::PaymentsArgs),
    /// Record a refund or chargeback at the gateway that no notification has recorded
    ///
    /// The money first pays the payment's refund, if one is due. The rest voids unused stamps, or
    /// is a loss if they are used. If the money comes back, use `payment reinstate`.
    #[command(after_help = examples!("stampede payment reverse xendit/inv-1 --kind chargeback --reference dispute-7"))]
    Reverse(reverse::ReverseArgs),
    /// Undo a wrong payment, or a wrong settlement of its refund, by a correcting entry
    ///
    /// A corrected payment leaves the ledger, so the true one can be recorded under its id. Stamps
    /// that it issued are voided. After a corrected settlement the refund is due again. The ledger
    /// refuses every repeat of the wrong entry.
    ///
    /// If a refund was paid both by hand and at the gateway, give the --entry that `payment get`
    /// advises. That books the second transfer.
    #[command(after_help = examples!("stampede payment correct manual/receipt-1 --reason wrong-order"))]
    Correct(correct::CorrectArgs),
    /// Allow a corrected payment or settlement to be recorded again, if it was right after all
    #[command(after_help = examples!("stampede payment allow manual/receipt-1"))]
    Allow(allow::AllowArgs),
    /// Record that the buyer's bank disputes a payment, which holds its refund
    ///
    /// End the dispute under the same reference: with `payment reverse --kind chargeback` if it is
    /// lost, or with `payment reinstate` if it is won.
    #[command(after_help = examples!("stampede payment dispute xendit/inv-1 --reference dispute-7"))]
    Dispute(undo::DisputeArgs),
    /// Record that a dispute was won, or that the money of a reversal came back
    ///
    /// Stamps that the reversal voided stay void, so their value becomes a refund due. So does what
    /// it had paid of a refund.
    #[command(after_help = examples!("stampede payment reinstate xendit/inv-1 --reference dispute-7"))]
    Reinstate(undo::UndoArgs),
}

/// Arguments that identify a payment.
#[derive(Debug, Clone, Args)]
pub(crate) struct PaymentArgs {
    /// Gateway and payment id, as two arguments or joined by a slash as in lists: midtrans/p-1
    #[arg(value_names = ["GATEWAY", "PAYMENT_ID"], num_args = 1..=2, required = true)]
    payment: Vec<String>,
}

impl PaymentArgs {
    /// Returns the gateway and payment id. A missing part is left empty, for the node to reject.
    pub(crate) fn name(&self) -> (String, String) {
        let name = self.payment.join("/");
        let (gateway, payment_id) = name.split_once('/').unwrap_or((&name, ""));
        (input::trim(gateway).to_ascii_lowercase(), input::trim(payment_id).to_owned())
    }

    /// Like [`Self::name`], but returns `None` if the command was given no payment.
    pub(super) fn optional_name(&self) -> Option<(String, String)> {
        (!self.payment.is_empty()).then(|| self.name())
    }
}

pub(crate) async fn run(global: &Global, command: PaymentCommand) -> Result<(), Failure> {
    match command {
        PaymentCommand::Get(args) => get(global, &args).await,
        PaymentCommand::List(args) => list::payments(global, args).await,
        PaymentCommand::Reverse(args) => reverse::run(global, args).await,
        PaymentCommand::Correct(args) => correct::run(global, args).await,
        PaymentCommand::Allow(args) => allow::run(global, args).await,
        PaymentCommand::Dispute(args) => undo::dispute(global, args).await,
        PaymentCommand::Reinstate(args) => undo::run(global, args, undo::Undo::Reversal).await,
    }
}

pub(super) async fn fetch(
    global: &Global,
    (gateway, payment_id): (String, String),
) -> Result<Payment, Failure> {
    let message = GetPaymentRequest { gateway, payment_id, ..GetPaymentRequest::default() };
    let call = Call::read("reading the payment");
    let got = global.servers().send(&call, Client::get_payment, &message).await?;
    Ok(got.payment.unwrap_or_default())
}

/// Formats a position as `--entry` takes it.
fn entry(position: Position) -> String {
    format!("{}.{}", position.log_index, position.offset)
}

async fn get(global: &Global, args: &PaymentArgs) -> Result<(), Failure> {
    let payment = fetch(global, args.name()).await?;
    status::warn_of_assumed_duplicates(&payment);
    if let Some(refund) = &payment.refund {
        status::warn_of_other_payments(refund);
    }

    let reversals = payment.reversals.iter().map(|reversal| {
        json!(format!(
            "{} {} of {}",
            reverse::kind_name(reversal),
            reversal.reference,
            output::rupiah(reversal.amount_idr)
        ))
    });
    let more = [
        ("aliases", json!(payment.aliases)),
        ("reversals", reversals.collect()),
        ("entry", json!(payment.recorded.map(entry))),
    ];
    let refund = payment.refund.clone();
    let details = status::details(&payment);
    let settled = refund.as_ref().and_then(|refund| refund.settled.clone());
    let mut record = describe(global.output, payment);
    record.extend([
        ("due_at_ms", json!(refund.map(|refund| refund.due_at_ms))),
        ("settled_at_ms", json!(settled.as_ref().map(|settled| settled.settled_at_ms))),
        ("reference", json!(settled.as_ref().map(|settled| &settled.reference))),
    ]);
    record.extend(more);
    record
        .push(("settlement_entry", json!(settled.and_then(|settled| settled.position).map(entry))));
    record.extend(details);
    output::print_record(global.output, record);
    Ok(())
}

pub(crate) const COLUMNS: [&str; 14] = [
    "payment",
    "order_id",
    "amount_idr",
    "recorded_at_ms",
    "state",
    "refund_idr",
    "reason",
    "fee_idr",
    "reversed_idr",
    "lost_idr",
    "method",
    "refund_state",
    "refund_payer",
    "obstacle",
];

/// Builds a payment's output record. `state` uses the values that `--state` accepts.
pub(crate) fn describe(format: Format, payment: Payment) -> Record {
    let reversed_idr = withdrawn_idr(&payment);
    let name = payment.name.unwrap_or_default();
    let refund = payment.refund.as_ref();
    let state = match refund {
        Some(refund) if refund.settled.is_none() => "refund_due",
        _ if reversed_idr > 0 => "reversed",
        Some(_) => "refunded",
        None => "applied",
    };
    let mut record = vec![
        ("payment", json!(format!("{}/{}", name.gateway, name.payment_id))),
        ("order_id", json!(payment.order_id)),
        ("amount_idr", json!(payment.amount_idr)),
        ("recorded_at_ms", json!(payment.recorded_at_ms)),
        ("state", json!(state)),
        ("refund_idr", json!(refund.map(|refund| refund.amount_idr))),
        ("reason", json!(refund.map(|refund| reason(format, refund.reason())))),
        ("fee_idr", json!(payment.fee_idr)),
        ("reversed_idr", json!(reversed_idr)),
        ("lost_idr", json!(payment.lost_idr)),
        ("method", status::non_empty(&payment.method)),
    ];
    record.extend(status::summary(refund));
    record
}

/// Formats a refund reason: a sentence in a table, otherwise the label value that the metrics use.
pub(crate) fn reason(format: Format, reason: RefundReason) -> Value {
    if format != Format::Table {
        return short_name(reason.as_str_name(), "REFUND_REASON_");
    }
    json!(match reason {
        RefundReason::Unspecified => "unknown reason: this program is older than the nodes",
        RefundReason::OrderUnknown => "the order does not exist",
        RefundReason::OrderCancelled => "the order was cancelled before the payment arrived",
        RefundReason::OrderVoided => "the order was voided before the payment arrived",
        RefundReason::AlreadyPaid => "the order was already paid",
        RefundReason::WrongAmount => "the amount differs from the order's price",
        RefundReason::NoStock => "the order was paid too late, and no stamps were left for sale",
        RefundReason::Void => "the buyer voided the order",
        RefundReason::SellerFault => "the seller voided the order for its own fault",
        RefundReason::ReversalUndone => "a reversal voided its stamps, and the money came back",
    })
}

#[cfg(test)]
mod tests {
    use stampede_domain as domain;
    use strum::IntoEnumIterator;

    use super::*;

    #[test]
    fn accepts_two_arguments_or_slash_form() {
        let name = |words: &[&str]| {
            PaymentArgs { payment: words.iter().map(|&word| word.to_owned()).collect() }.name()
        };
        let expected = ("midtrans".to_owned(), "p-1".to_owned());
        assert_eq!(name(&["midtrans", "p-1"]), expected);
        assert_eq!(name(&["Midtrans/p-1 "]), expected);
        assert_eq!(name(&["midtrans"]), ("midtrans".to_owned(), String::new()));
    }

    #[test]
    fn reason_is_metric_label_in_json_and_sentence_in_table() {
        let on_the_wire = (1..).map_while(|number| RefundReason::try_from(number).ok());
        let names: Vec<_> = on_the_wire.clone().map(|known| reason(Format::Json, known)).collect();
        let in_the_ledger = domain::RefundReason::iter().map(|reason| json!(reason.name()));
        assert_eq!(names, in_the_ledger.collect::<Vec<_>>());
        for known in on_the_wire {
            assert!(reason(Format::Table, known).as_str().unwrap().contains(' '), "{known:?}");
        }
    }
}
