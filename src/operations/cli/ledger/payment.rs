//! `payment get|list`: recorded payments and their outcomes.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::list;
use crate::operations::cli::Global;
use crate::operations::cli::connection::Call;
use crate::operations::cli::exit::Failure;
use crate::operations::cli::output::{self, Format, Record};
use crate::proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use crate::proto::v1::{GetPaymentRequest, Payment, RefundReason};

#[derive(Debug, Subcommand)]
pub(crate) enum PaymentCommand {
    /// Show a payment, its order, and whether it issued stamps or why a refund is due
    Get(PaymentArgs),
    /// List payments and their outcomes by gateway and id as of one moment, optionally filtered
    List(list::PaymentsArgs),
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
        (gateway.to_owned(), payment_id.to_owned())
    }
}

pub(crate) async fn run(global: &Global, command: PaymentCommand) -> Result<(), Failure> {
    match command {
        PaymentCommand::Get(args) => get(global, &args).await,
        PaymentCommand::List(args) => list::payments(global, args).await,
    }
}

async fn get(global: &Global, args: &PaymentArgs) -> Result<(), Failure> {
    let (gateway, payment_id) = args.name();
    let message = GetPaymentRequest { gateway, payment_id, ..GetPaymentRequest::default() };
    let call = Call::read("reading the payment");
    let got = global
        .servers()
        .call(&call, async |to| Client::new(to.channel()).get_payment(to.request(message.clone())).await)
        .await?;
    let payment = got.payment.unwrap_or_default();
    let refund = payment.refund.clone();
    let settled = refund.as_ref().and_then(|refund| refund.settled.clone());
    let mut record = describe(global.output, payment);
    record.extend([
        ("due_at_ms", json!(refund.map(|refund| refund.due_at_ms))),
        ("settled_at_ms", json!(settled.as_ref().map(|settled| settled.settled_at_ms))),
        ("reference", json!(settled.map(|settled| settled.reference))),
    ]);
    output::print_record(global.output, record);
    Ok(())
}

pub(crate) const COLUMNS: [&str; 7] = ["payment", "order_id", "amount_idr", "recorded_at_ms", "state", "refund_idr", "reason"];

/// Builds a payment's output record. `state` uses the values that `--state` accepts.
pub(crate) fn describe(format: Format, payment: Payment) -> Record {
    let name = payment.name.unwrap_or_default();
    let refund = payment.refund.as_ref();
    let state = match refund {
        None => "applied",
        Some(refund) if refund.settled.is_none() => "refund_due",
        Some(_) => "refunded",
    };
    vec![
        ("payment", json!(format!("{}/{}", name.gateway, name.payment_id))),
        ("order_id", json!(payment.order_id)),
        ("amount_idr", json!(payment.amount_idr)),
        ("recorded_at_ms", json!(payment.recorded_at_ms)),
        ("state", json!(state)),
        ("refund_idr", json!(refund.map(|refund| refund.amount_idr))),
        ("reason", json!(refund.map(|refund| reason(format, refund.reason())))),
    ]
}

/// Formats a refund reason: a sentence in a table, otherwise the label value that the metrics use.
pub(crate) fn reason(format: Format, reason: RefundReason) -> Value {
    if format != Format::Table {
        return super::order::short_name(reason.as_str_name(), "REFUND_REASON_");
    }
    json!(match reason {
        RefundReason::Unspecified => "unknown reason: this program is older than the nodes",
        RefundReason::OrderUnknown => "the order does not exist",
        RefundReason::OrderCancelled => "the order was cancelled before the payment arrived",
        RefundReason::OrderVoided => "the order was voided before the payment arrived",
        RefundReason::AlreadyPaid => "the order was already paid",
        RefundReason::WrongAmount => "the amount differs from the order's price",
        RefundReason::NoStock => "the order was paid too late, and no stamps were left",
        RefundReason::Void => "the buyer voided the order",
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain;

    #[test]
    fn accepts_two_arguments_or_slash_form() {
        let name = |words: &[&str]| PaymentArgs { payment: words.iter().map(|&word| word.to_owned()).collect() }.name();
        let expected = ("midtrans".to_owned(), "p-1".to_owned());
        assert_eq!((name(&["midtrans", "p-1"]), name(&["midtrans/p-1"])), (expected.clone(), expected));
        assert_eq!(name(&["midtrans"]), ("midtrans".to_owned(), String::new()));
    }

    #[test]
    fn reason_is_metric_label_in_json_and_sentence_in_table() {
        let on_the_wire = (1..).map_while(|number| RefundReason::try_from(number).ok());
        let names: Vec<_> = on_the_wire.clone().map(|known| reason(Format::Json, known)).collect();
        assert_eq!(names, domain::RefundReason::ALL.map(|reason| json!(reason.name())));
        for known in on_the_wire {
            assert!(reason(Format::Table, known).as_str().unwrap().contains(' '), "{known:?}");
        }
    }
}
