//! Conversion of a transaction's status at Midtrans into a [`Statement`].

use serde::Deserialize;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::key::{attempt_of_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{Payment, Rupiah, limits};
use stampede_gateways::midtrans::returns::refund_reference;
use stampede_input::gateway::midtrans_method;

use crate::statement::{
    Amount, GatewayError, Lenient, Statement, Text, Transfer, TransferState, is_rupiah,
};

/// The response of the status API.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Transaction {
    pub(super) status_code: Text,
    transaction_id: Text,
    order_id: Text,
    transaction_status: Lenient<Status>,
    fraud_status: Text,
    payment_type: Text,
    currency: Text,
    gross_amount: Amount,
    refund_amount: Amount,
    refunds: Lenient<Vec<Lenient<Refund>>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Capture,
    Settlement,
    Refund,
    PartialRefund,
    Chargeback,
    PartialChargeback,
    /// Any other status confirms no payment.
    #[serde(other)]
    Other,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Refund {
    refund_key: Text,
    refund_amount: Amount,
    bank_confirmed_at: Text,
}

/// Whether the status belongs to a DANA or BI-SNAP transaction. Midtrans finds such a transaction
/// even without the SNAP header, but then shows the transaction's id as `order_id`.
pub(super) fn is_snap(body: &Transaction) -> bool {
    body.order_id.text() == body.transaction_id.text() || method(body) == Some(PaymentMethod::Dana)
}

fn method(body: &Transaction) -> Option<PaymentMethod> {
    body.payment_type.text().and_then(midtrans_method)
}

pub(super) fn parse(payment: &Payment, body: &Transaction) -> Result<Statement, GatewayError> {
    let missing = |field| GatewayError::missing("the status", field);
    let transaction = body.transaction_id.id().ok_or(missing("transaction_id"))?;
    let order_id = body.order_id.text().ok_or(missing("order_id"))?;
    let status = *body.transaction_status.get().ok_or(missing("transaction_status"))?;
    let gross = body.gross_amount.rupiah().filter(|_| is_rupiah(&body.currency));

    let is_all_returned = matches!(status, Status::Refund | Status::Chargeback);
    let is_part_returned = matches!(status, Status::PartialRefund | Status::PartialChargeback);
    let is_accepted =
        body.fraud_status.optional_text("fraud_status")?.is_none_or(|fraud| fraud == "accept");
    let is_kept = matches!(status, Status::Settlement | Status::Capture) && is_accepted;
    let is_paid = is_kept || is_all_returned || is_part_returned;

    let (listed, transfers) = parse_refunds(payment, body)?;
    let stated = body.refund_amount.rupiah_or_zero("refund_amount")?;
    let mut returned = listed.max(stated);
    // If a partial refund has no stated amount, assume that the whole payment went back.
    if is_all_returned || (is_part_returned && returned == Rupiah::ZERO) {
        let whole = body.gross_amount.rupiah().ok_or(missing("gross_amount"))?;
        returned = returned.max(whole);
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
        obstacle: (status == Status::Capture).then_some(Obstacle::NotSettled),
        returned,
        transfers,
    })
}

/// Returns the sum of all listed refunds, and those that have one of our keys. A refund is paid
/// once it has `bank_confirmed_at`.
fn parse_refunds(
    payment: &Payment,
    body: &Transaction,
) -> Result<(Rupiah, Vec<Transfer>), GatewayError> {
    let mut listed = Rupiah::ZERO;
    let mut confirmed = Rupiah::ZERO;
    let mut transfers = Vec::new();
    for refund in body.refunds.optional("refunds")?.into_iter().flatten() {
        let no_amount = || GatewayError::missing("a refund", "refund_amount");
        let refund = refund.get().ok_or_else(no_amount)?;
        let amount = refund.refund_amount.rupiah().ok_or_else(no_amount)?;
        let key = refund.refund_key.optional_text("refund_key")?.unwrap_or_default();
        let is_confirmed = refund.bank_confirmed_at.optional_text("bank_confirmed_at")?.is_some();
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
        return Err(GatewayError::SumTooLarge);
    }
    Ok((listed, transfers))
}

fn has_come_back(payment: &Payment, key: &str) -> bool {
    let reference = refund_reference(&payment.name, key);
    reference.is_some_and(|reference| payment.failure(&reference).is_some())
}
