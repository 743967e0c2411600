//! `order history`: everything that the ledger did or refused for one order.

use serde_json::{Value, json};
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::console_service_client::ConsoleServiceClient as Client;
use stampede_proto::admin::order_event::Event;
use stampede_proto::admin::{
    Correction, GetOrderHistoryRequest, OrderChange, OrderEvent, RefusedCommand, TransferFailed,
};
use stampede_proto::v1::{Order, PaymentName, PaymentOutcome, Refund};
use uuid::Uuid;

use crate::output::{self, Record, rupiah, short_name};

const COLUMNS: [&str; 7] =
    ["happened_at_ms", "position", "event", "reason", "payment", "caller", "details"];

pub(super) async fn run(global: &Global, order_id: Uuid) -> Result<(), Failure> {
    let message = GetOrderHistoryRequest { order_id: order_id.to_string() };
    let call = Call::read("reading the order's history");
    let history = global.admins().send(&call, Client::get_order_history, &message).await?;

    let search_the_logs = format!(
        "search the nodes' logs for {order_id}: they have most calls that never reached the \
         ledger, such as a notification with a wrong token. A shed order is logged only with its \
         request id and trace id"
    );
    if history.events.is_empty() {
        let message = "no command in the ledger names this order";
        return Err(Failure::new(Code::NotFound, message, search_the_logs));
    }

    let order = history.order.unwrap_or_default();
    let is_paid = history.events.iter().any(|it| matches!(it.event, Some(Event::Payment(_))));
    let rows = history.events.into_iter().map(|event| row(event, &order)).collect();
    output::print_records(global.output, &COLUMNS, rows);

    if history.incomplete {
        note!("this history is too long to show whole: `stampede audit export` has every command");
    }
    if !is_paid {
        note!("the ledger has no payment for this order. If the buyer has paid, {search_the_logs}");
    }
    Ok(())
}

/// The columns that depend on the kind of event.
#[derive(Default)]
struct Facts {
    event: String,
    reason: Value,
    payment: Option<PaymentName>,
    details: String,
}

impl Facts {
    fn new(event: &str, payment: Option<PaymentName>, details: String) -> Self {
        Self { event: event.to_owned(), reason: Value::Null, payment, details }
    }
}

fn row(event: OrderEvent, order: &Order) -> Record {
    let position = event.position.unwrap_or_default();
    let unknown = || Facts { event: "unknown".to_owned(), ..Facts::default() };
    let facts = event.event.map_or_else(unknown, |event| describe(event, order));
    let values = [
        json!(event.at_ms),
        json!(format!("{}.{}", position.log_index, position.offset)),
        json!(facts.event),
        facts.reason,
        json!(facts.payment.map(|name| format!("{}/{}", name.gateway, name.payment_id))),
        json!(event.caller.filter(|caller| !caller.is_empty())),
        json!(facts.details),
    ];
    COLUMNS.into_iter().zip(values).collect()
}

fn describe(event: Event, order: &Order) -> Facts {
    match event {
        Event::Change(change) => describe_change(change, order),
        Event::Refused(refused) => describe_refusal(refused),
        Event::Payment(payment) => {
            let outcome = payment.outcome();
            let facts = Facts::new("payment_recorded", payment.name, rupiah(payment.amount_idr));
            if outcome == PaymentOutcome::Applied {
                return facts;
            }
            Facts { reason: short_name(outcome.as_str_name(), "PAYMENT_OUTCOME_"), ..facts }
        }
        Event::Stamping(stamping) => {
            let stamp = format!("number {} of {}", stamping.number, stamping.series_code);
            Facts::new("document_stamped", None, stamp)
        }
        Event::Seal(seal) => {
            let stamp = format!("number {} of {}", seal.number, seal.series_code);
            Facts::new("seal_recorded", None, stamp)
        }
        Event::RefundDue(refund) => describe_refund("refund_due", refund),
        Event::RefundPartPaid(refund) => describe_refund("refund_part_paid", refund),
        Event::RefundSettled(refund) => describe_refund("refund_settled", refund),
        Event::Reversal(reversed) => {
            let reversal = reversed.reversal.unwrap_or_default();
            Facts {
                reason: short_name(reversal.kind().as_str_name(), "REVERSAL_KIND_"),
                ..Facts::new("payment_reversed", reversed.payment, rupiah(reversal.amount_idr))
            }
        }
        Event::WrongEntry(correction) => describe_correction("wrong_entry", correction),
        Event::Correction(correction) => describe_correction("entry_corrected", correction),
        Event::TransferFailed(failed) => describe_failure("transfer_failed", failed),
        Event::DisputeWon(failed) => describe_failure("dispute_won", failed),
    }
}

fn describe_change(change: i32, order: &Order) -> Facts {
    let stamps = format!("{} of series {}", order.quantity, order.series_code);
    let (event, details) = match OrderChange::try_from(change).unwrap_or_default() {
        OrderChange::Placed => ("order_placed", format!("{stamps}, {}", rupiah(order.amount_idr))),
        OrderChange::Issued => ("order_issued", stamps),
        OrderChange::Cancelled => ("order_cancelled", String::new()),
        OrderChange::Expired => ("order_expired", String::new()),
        OrderChange::Voided => ("order_voided", String::new()),
        OrderChange::Unspecified => ("unknown", String::new()),
    };
    Facts::new(event, None, details)
}

fn describe_refusal(refused: RefusedCommand) -> Facts {
    let action = refused.action().as_str_name().trim_start_matches("REFUSED_ACTION_");
    let details = if refused.series_code.is_empty() {
        refused.message
    } else {
        format!("{} of series {}: {}", refused.quantity, refused.series_code, refused.message)
    };
    Facts {
        event: format!("{}_refused", action.to_ascii_lowercase()),
        reason: json!(refused.reason),
        payment: refused.payment,
        details,
    }
}

fn describe_refund(event: &str, refund: Refund) -> Facts {
    Facts {
        reason: short_name(refund.reason().as_str_name(), "REFUND_REASON_"),
        ..Facts::new(event, refund.payment, rupiah(refund.amount_idr))
    }
}

fn describe_correction(event: &str, correction: Correction) -> Facts {
    let details = format!("{}: {}", rupiah(correction.amount_idr), correction.reason);
    Facts::new(event, correction.payment, details)
}

fn describe_failure(event: &str, failed: TransferFailed) -> Facts {
    let transfer = failed.transfer.unwrap_or_default();
    let details = format!("{}, reference {}", rupiah(transfer.amount_idr), transfer.reference);
    Facts::new(event, failed.payment, details)
}
