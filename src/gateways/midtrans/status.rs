//! Interpretation of a GET Status response, which is authoritative but may lag.

use serde::Deserialize;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{PaymentId, Rupiah};

use super::{Charge, Meaning, Returned, Status, amount_of, interpret};
use crate::ReportedStatus;
use crate::fields::{check_currency, read_json};

/// Current status of a charge, which may differ from what a notification reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChargeStatus {
    /// It was paid. Some or all of the money may have gone back since.
    Paid(Confirmed),
    /// The charge has ended, but not by a refund or chargeback. The text is Midtrans' status. The
    /// transaction's id is set after a cancellation or a denial, because these can also end a paid
    /// transaction.
    Ended(String, Option<PaymentId>),
    /// The notified transaction has ended, and another transaction with its `order_id` is paid. The
    /// id is set as for `Ended`.
    Superseded(Option<PaymentId>),
    /// Not paid, or not with this amount. The text is Midtrans' status.
    NotPaid(String),
    /// The merchant that owns the key has no such charge.
    NotFound,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmed {
    pub amount: Rupiah,
    pub(crate) fee: Option<Rupiah>,
    pub returned: Option<Returned>,
    /// Midtrans' id of the attempt that paid.
    pub(crate) transaction: Option<PaymentId>,
    /// Only the notification's unsigned `transaction_id` links the response to the charge. That
    /// transaction must confirm no other payment.
    pub(crate) is_sole_link: bool,
    /// Whether another transaction with the same `order_id` was paid too.
    pub(crate) has_twin: bool,
    pub method: Option<PaymentMethod>,
}

/// The id by which Midtrans was asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum AskedBy {
    Order,
    Transaction(PaymentId),
}

/// Whether the response names a different transaction than the notification of `charge` did.
pub(super) fn is_of_another_attempt(charge: &Charge, body: &[u8]) -> bool {
    let current = read_json::<StatusResponse>(body).ok();
    current
        .as_ref()
        .and_then(|current| current.status.transaction())
        .is_some_and(|id| charge.transaction.as_ref().map(PaymentId::as_str) != Some(id))
}

/// Whether a response says that Midtrans has no such transaction.
pub(super) fn is_not_found(body: &[u8]) -> bool {
    read_json::<StatusResponse>(body).is_ok_and(|response| response.status_code == "404")
}

/// Returns the transaction's id if a response has it in place of the merchant's `order_id`.
pub(super) fn transaction_without_order(body: &[u8]) -> Option<PaymentId> {
    let response: StatusResponse = read_json(body).ok()?;
    response.status.transaction_id().filter(|id| id.as_str() == response.order_id)
}

#[derive(Deserialize)]
struct StatusResponse {
    #[serde(default)]
    status_code: String,
    #[serde(default)]
    order_id: String,
    #[serde(default)]
    gross_amount: String,
    #[serde(flatten)]
    status: Status,
}

impl StatusResponse {
    /// Whether this response is about `charge`. For some methods, such as DANA, the response hides
    /// the merchant's id, so the transaction's id must match instead.
    fn describes(&self, charge: &Charge, asked: &AskedBy) -> bool {
        let transaction = self.status.transaction();
        let is_same_transaction = transaction.is_some()
            && transaction == charge.transaction.as_ref().map(PaymentId::as_str);
        let hides_order = *asked == AskedBy::Order || transaction == Some(&self.order_id);
        self.order_id == charge.order_id || (is_same_transaction && hides_order)
    }
}

/// Parses a GET Status response. Returns `None` if Midtrans does not accept the server key.
/// Midtrans reports that, like any other failure, in the `status_code` of the body, and the HTTP
/// status may still be 200.
///
/// # Errors
/// The response is not the status of this charge.
pub(super) fn parse_status(
    charge: &Charge,
    asked: &AskedBy,
    body: &[u8],
) -> Result<Option<ChargeStatus>, String> {
    let current: StatusResponse =
        read_json(body).map_err(|why| format!("invalid response: {why}"))?;
    match current.status_code.as_str() {
        "200" | "201" | "202" | "407" => {}
        "401" => return Ok(None),
        "404" => return Ok(Some(ChargeStatus::NotFound)),
        other => return Err(format!("status_code {other:?}")),
    }
    let status = &current.status;
    let is_ours = current.describes(charge, asked);
    if !is_ours && *asked != AskedBy::Order {
        return Ok(Some(ChargeStatus::NotFound));
    }
    let amount = amount_of(&current.gross_amount)
        .filter(|_| check_currency(status.currency.as_deref()).is_ok());
    let returned = status.returned(amount);
    let transaction = status.transaction_id();
    match interpret(&current.status_code, status) {
        Meaning::Paid => {}
        Meaning::Other(ReportedStatus::Reversed(_)) if returned.is_some() => {}
        Meaning::Other(ReportedStatus::Reversed(words))
            if status.transaction_status.starts_with("partial_") =>
        {
            return Ok(Some(ChargeStatus::NotPaid(format!("{words} and no refund_amount"))));
        }
        Meaning::Other(ReportedStatus::Reversed(words) | ReportedStatus::Ended(words)) => {
            let may_reverse = status.is_cancelled_or_denied();
            return Ok(Some(ChargeStatus::Ended(words, transaction.filter(|_| may_reverse))));
        }
        Meaning::Other(ReportedStatus::Unknown(words)) => {
            return Ok(Some(ChargeStatus::NotPaid(words)));
        }
        Meaning::Other(_) => {
            return Ok(Some(ChargeStatus::NotPaid(status.transaction_status.clone())));
        }
    }
    if !is_ours {
        return Err("the response describes a different charge".to_owned());
    }
    let Some(amount) = amount.filter(|amount| charge.amount.is_none_or(|signed| signed == *amount))
    else {
        return Ok(Some(ChargeStatus::NotPaid(format!(
            "paid with gross_amount {}",
            current.gross_amount
        ))));
    };
    let is_sole_link = *asked != AskedBy::Order && current.order_id != charge.order_id;
    let fee = status.fee(amount);
    let method = status.method();
    Ok(Some(ChargeStatus::Paid(Confirmed {
        amount,
        fee,
        returned,
        transaction,
        is_sole_link,
        has_twin: false,
        method,
    })))
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use stampede_domain::OrderId;

    use super::*;

    const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";

    fn status(
        asked: &AskedBy,
        order_id: &str,
        status_code: &str,
        gross_amount: &str,
        status: &str,
    ) -> Result<Option<ChargeStatus>, String> {
        let amount = Some(Rupiah::from_idr(20_000));
        let transaction = PaymentId::new("T1").ok();
        let charge =
            Charge { amount, transaction, ..Charge::for_order(OrderId::parse(ORDER).unwrap()) };
        let transaction = if *asked == AskedBy::Order { "T2" } else { "T1" };
        let body = json!({
            "order_id": order_id, "status_code": status_code, "gross_amount": gross_amount, "transaction_status": status,
            "fraud_status": "accept", "transaction_id": transaction,
        });
        parse_status(&charge, asked, body.to_string().as_bytes())
    }

    fn paid(
        returned: Option<Returned>,
        transaction: &str,
        is_sole_link: bool,
    ) -> Result<Option<ChargeStatus>, String> {
        let amount = Rupiah::from_idr(20_000);
        let transaction = PaymentId::new(transaction).ok();
        let confirmed = Confirmed {
            amount,
            fee: None,
            returned,
            transaction,
            is_sole_link,
            has_twin: false,
            method: None,
        };
        Ok(Some(ChargeStatus::Paid(confirmed)))
    }

    #[test]
    fn current_status_must_match_charge_and_amount() {
        let answer = |order_id, status_code, gross_amount, transaction_status| {
            status(&AskedBy::Order, order_id, status_code, gross_amount, transaction_status)
        };
        let whole = Some(Returned::WHOLE);
        for transaction_status in ["capture", "settlement"] {
            assert_eq!(
                answer(ORDER, "200", "20000.00", transaction_status),
                paid(None, "T2", false)
            );
        }
        assert_eq!(answer(ORDER, "200", "20000.00", "refund"), paid(whole, "T2", false));
        for (transaction_status, reversal) in [("cancel", true), ("deny", true), ("expire", false)]
        {
            let ended = answer(ORDER, "202", "20000.00", transaction_status);
            assert!(
                matches!(ended, Ok(Some(ChargeStatus::Ended(words, it))) if words.starts_with(transaction_status) && it.is_some() == reversal)
            );
        }
        assert_eq!(
            answer(ORDER, "201", "20000.00", "pending"),
            Ok(Some(ChargeStatus::NotPaid("pending".to_owned())))
        );
        assert!(matches!(
            answer(ORDER, "200", "10000.00", "settlement"),
            Ok(Some(ChargeStatus::NotPaid(_)))
        ));
        assert!(matches!(
            answer(ORDER, "200", "20000.00", "partial_refund"),
            Ok(Some(ChargeStatus::NotPaid(_)))
        ));
        assert!(answer("another", "200", "20000.00", "settlement").is_err());
        assert!(answer("another", "200", "20000.00", "refund").is_err());
        assert_eq!(answer("", "401", "", ""), Ok(None));
        assert_eq!(answer("", "404", "", ""), Ok(Some(ChargeStatus::NotFound)));
        for no_status in ["", "400", "429", "500", "503"] {
            assert!(answer(ORDER, no_status, "20000.00", "settlement").is_err(), "{no_status}");
        }
    }

    #[test]
    fn transaction_of_another_order_confirms_nothing() {
        let id = PaymentId::new("T1").unwrap();
        let answer = |order_id| {
            status(&AskedBy::Transaction(id.clone()), order_id, "200", "20000.00", "settlement")
        };
        assert_eq!(answer(ORDER), paid(None, "T1", false));
        assert_eq!(answer("T1"), paid(None, "T1", true));
        assert_eq!(answer("another"), Ok(Some(ChargeStatus::NotFound)));
    }
}
