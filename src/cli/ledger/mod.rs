//! Commands that read or change the ledger: orders, payments, refunds, stamps, series and settings.

mod approve;
pub(super) mod books;
pub(super) mod events;
pub(super) mod list;
pub(super) mod order;
mod order_history;
pub(super) mod payment;
pub(super) mod portal;
pub(super) mod reconcile;
pub(super) mod recovery;
pub(super) mod refund;
pub(super) mod report;
pub(super) mod serial_key;
pub(super) mod series;
pub(super) mod settings;
pub(super) mod stamp;
mod transfers;
pub(super) mod void;
pub(super) mod webhook;

use serde_json::{Value, json};
use stampede_base::exit::{Code, Failure, has_reason};
use stampede_client::connection::Call;
use stampede_client::{Global, terminal};
use stampede_proto::admin::GetRefundPolicyRequest;
use stampede_proto::admin::refund_service_client::RefundServiceClient;
use stampede_proto::v1::{PresentState, Receipt};

use super::output::{Record, short_name};

/// Asks at the terminal before a step that cannot be undone. `flags` are the flags that skip the
/// question, which the error suggests.
fn confirm(question: &str, flags: &str) -> Result<(), Failure> {
    let message = match terminal::prompt(&format!("{question} Type yes to record this:")).as_deref()
    {
        Some("yes") => return Ok(()),
        Some(_) => "not confirmed: nothing was changed",
        None => {
            "this cannot be undone, and there is no terminal to confirm it on: nothing was changed"
        }
    };
    Err(Failure::new(Code::RefusedForSafety, message, format!("skip the question with {flags}")))
}

/// Returns the commit info of a write as output fields.
fn describe_commit_info(receipt: Option<Receipt>) -> Record {
    let receipt = receipt.unwrap_or_default();
    let position = receipt.position.unwrap_or_default();
    vec![
        ("log_index", json!(position.log_index)),
        ("offset", json!(position.offset)),
        ("replayed", json!(receipt.replayed)),
        ("term", json!(receipt.term)),
    ]
}

/// Returns the present state of the order, payment and stamp as output fields. Parts that the
/// response lacks are left out.
fn describe_present(present: Option<PresentState>) -> Record {
    let PresentState { order, payment, stamp, .. } = present.unwrap_or_default();
    let mut record = Record::new();
    if let Some(order) = order {
        record.push(("order_state", short_name(order.state().as_str_name(), "ORDER_STATE_")));
        record.push(("order_unused", json!(order.unused)));
    }
    if let Some(payment) = payment {
        let refund_state =
            payment.refund.map(|refund| short_name(refund.state().as_str_name(), "REFUND_STATE_"));
        record.push(("payment_reversed_idr", json!(payment.reversed_idr)));
        record.push(("payment_disputed", json!(payment.disputed)));
        record.push(("refund_state", json!(refund_state)));
    }
    record.extend(
        stamp.map(|stamp| {
            ("stamp_status", short_name(stamp.status().as_str_name(), "SERIAL_STATUS_"))
        }),
    );
    record
}

/// Returns the output field with the recovery receipt of a sale or a stamping.
fn describe_recovery_receipt(text: String) -> (&'static str, Value) {
    ("recovery_receipt", json!(Some(text).filter(|text| !text.is_empty())))
}

/// Returns the log index of the ledger's present state. A claim, a retry or an approval states it,
/// so that a repeat which arrives late cannot undo a later step.
async fn read_index(global: &Global) -> Result<u64, Failure> {
    let call = Call::read("reading the ledger's position");
    let request = GetRefundPolicyRequest {};
    let got = global.admins().send(&call, RefundServiceClient::get_refund_policy, &request).await?;
    Ok(got.mark.unwrap_or_default().read_index)
}
