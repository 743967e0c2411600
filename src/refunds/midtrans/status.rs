//! Conversion of a transaction's status at Midtrans into a [`Statement`].

use serde_json::Value;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::key::{attempt_of_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{Payment, Rupiah, limits};
use stampede_gateways::midtrans::returns::refund_reference;
use stampede_input::gateway::midtrans_method;

use crate::statement::{Statement, Transfer, TransferState, id, is_in_rupiah, rupiah, text};

/// Whether the status belongs to a DANA or BI-SNAP transaction. Midtrans finds such a transaction
/// even without the SNAP header, but then shows the transaction's id as `order_id`.
pub(super) fn is_snap(body: &Value) -> bool {
    body["order_id"] == body["transaction_id"] || method(body) == Some(PaymentMethod::Dana)
}

fn method(body: &Value) -> Option<PaymentMethod> {
    text(&body["payment_type"]).and_then(midtrans_method)
}

pub(super) fn parse(payment: &Payment, body: &Value) -> Result<Statement, String> {
    let transaction = id(&body["transaction_id"]).ok_or("the status has no transaction_id")?;
    let order_id = text(&body["order_id"]).ok_or("the status has no order_id")?;
    let status = text(&body["transaction_status"]).ok_or("the status has no transaction_status")?;
    let gross = rupiah(&body["gross_amount"]).filter(|_| is_in_rupiah(body));

    let is_all_returned = matches!(status, "refund" | "chargeback");
    let is_part_returned = matches!(status, "partial_refund" | "partial_chargeback");
    let is_accepted = text(&body["fraud_status"]).is_none_or(|fraud| fraud == "accept");
    let is_kept = matches!(status, "settlement" | "capture") && is_accepted;
    let is_paid = is_kept || is_all_returned || is_part_returned;

    let (listed, transfers) = parse_refunds(payment, body)?;
    let stated = rupiah(&body["refund_amount"]).unwrap_or_default();
    let mut returned = listed.max(stated);
    // If a partial refund has no stated amount, assume that the whole payment went back.
    if is_all_returned || (is_part_returned && returned == Rupiah::ZERO) {
        returned = returned.max(gross.unwrap_or_default());
    }

    // Midtrans may put the transaction's id in `order_id`. Report no merchant id then, so that the
    // order is not checked. The exception is a payment that is named by the transaction's id,
    // because only that check ties such a payment to its order.
    let hides_order = order_id == transaction.as_str() && payment.name.payment_id != transaction;
    Ok(Statement {
        id: transaction,
        other_id: None,
        merchant_id: (!hides_order).then(|| order_id.to_owned()),
        received: gross.filter(|_| is_paid),
        method: method(body),
        obstacle: (status == "capture").then_some(Obstacle::NotSettled),
        returned,
        transfers,
    })
}

/// Returns the sum of all listed refunds, and those that have one of our keys. A refund is paid
/// once it has `bank_confirmed_at`.
fn parse_refunds(payment: &Payment, body: &Value) -> Result<(Rupiah, Vec<Transfer>), String> {
    let mut listed = Rupiah::ZERO;
    let mut confirmed = Rupiah::ZERO;
    let mut transfers = Vec::new();
    for refund in body["refunds"].as_array().into_iter().flatten() {
        let amount = rupiah(&refund["refund_amount"]).ok_or("a refund has no refund_amount")?;
        let key = text(&refund["refund_key"]).unwrap_or_default();
        let is_confirmed = text(&refund["bank_confirmed_at"]).is_some();
        listed = listed.plus(amount);
        // Leave out a refund that came back, because the ledger's total excludes it too.
        if is_confirmed && !has_come_back(payment, key) {
            confirmed = confirmed.plus(amount);
        }
        if let Some(number) = attempt_of_key(&payment.name, key)
            && amount > Rupiah::ZERO
        {
            transfers.push(Transfer {
                number,
                reference: refund_key(&payment.name, number),
                amount,
                total: Some(if is_confirmed { confirmed } else { listed }),
                state: if is_confirmed { TransferState::Paid } else { TransferState::Pending },
                cause: Obstacle::TransferFailed,
            });
        }
    }
    if listed.as_idr() > limits::PAYMENT_AMOUNT_IDR_MAX {
        return Err("the sum of the refunds is too large".to_owned());
    }
    Ok((listed, transfers))
}

fn has_come_back(payment: &Payment, key: &str) -> bool {
    let reference = refund_reference(&payment.name, key);
    reference.is_some_and(|reference| payment.failure(&reference).is_some())
}
