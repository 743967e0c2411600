//! Conversion between protobuf messages and history records.
//!
//! A response that lacks a required field has an unknown outcome, whose reason names the call.

use stampede_chaos_history::{
    Consistency, Digest, OrderId, OrderList, OrderState, Outcome, PaymentList, PaymentName,
    PaymentState, Read, ReadAnswer, Request, WriteAnswer, Written, wire,
};
use stampede_chaos_model::{order_id, order_text, series_code, series_text};
use stampede_chaos_proto::{admin, v1};

pub(crate) fn command(request: &Request) -> v1::Command {
    let command = match request {
        Request::PlaceOrder { .. } => v1::command::Command::PlaceOrder(place_order(request)),
        Request::RecordPayment { .. } => {
            v1::command::Command::RecordPayment(record_payment(request))
        }
        Request::CancelOrder { .. } => v1::command::Command::CancelOrder(cancel_order(request)),
        Request::VoidOrder { .. } => v1::command::Command::VoidOrder(void_order(request)),
        Request::StampDocument { .. } => {
            v1::command::Command::StampDocument(stamp_document(request))
        }
        Request::Document(call) => {
            v1::command::Command::StampFromAccount(super::accounts::stamp_from_account(call))
        }
        other => unreachable!("not a batch command: {other:?}"),
    };
    v1::Command { command: Some(command) }
}

pub(crate) fn place_order(request: &Request) -> v1::PlaceOrderRequest {
    let Request::PlaceOrder { order, account, series, quantity } = request else {
        unreachable!("matched by the caller")
    };
    v1::PlaceOrderRequest {
        order_id: order_text(*order),
        account_id: account.to_string(),
        series_code: series_text(*series),
        quantity: *quantity,
    }
}

pub(crate) fn record_payment(request: &Request) -> v1::RecordPaymentRequest {
    wire::record_payment_request(request).expect("matched by the caller")
}

pub(crate) fn cancel_order(request: &Request) -> v1::CancelOrderRequest {
    let Request::CancelOrder { order } = request else { unreachable!("matched by the caller") };
    v1::CancelOrderRequest { order_id: order_text(*order) }
}

pub(crate) fn void_order(request: &Request) -> v1::VoidOrderRequest {
    let (Request::VoidOrder { order } | Request::VoidForSellerFault { order }) = request else {
        unreachable!("matched by the caller")
    };
    v1::VoidOrderRequest { order_id: order_text(*order), ..Default::default() }
}

pub(crate) fn stamp_document(request: &Request) -> v1::StampDocumentRequest {
    let Request::StampDocument { order, document } = request else {
        unreachable!("matched by the caller")
    };
    v1::StampDocumentRequest {
        order_id: order_text(*order),
        document_sha256: document.to_vec(),
        ..Default::default()
    }
}

pub(crate) fn wire_consistency(consistency: Consistency) -> i32 {
    match consistency {
        Consistency::Linearizable => v1::ReadConsistency::Linearizable.into(),
        Consistency::Stale => v1::ReadConsistency::Stale.into(),
    }
}

pub(crate) fn get_order(order: &OrderId, consistency: Consistency) -> v1::GetOrderRequest {
    v1::GetOrderRequest { order_id: order_text(*order), consistency: wire_consistency(consistency) }
}

pub(crate) fn get_payment(
    payment: &PaymentName,
    consistency: Consistency,
) -> v1::GetPaymentRequest {
    v1::GetPaymentRequest {
        gateway: payment.gateway.to_string(),
        payment_id: payment.payment_id.to_string(),
        consistency: wire_consistency(consistency),
    }
}

pub(crate) fn verify_serial(
    code: &str,
    consistency: Consistency,
    document: Option<&Digest>,
) -> v1::VerifySerialRequest {
    let document_sha256 = document.map(|digest| digest.to_vec()).unwrap_or_default();
    v1::VerifySerialRequest {
        code: code.to_owned(),
        consistency: wire_consistency(consistency),
        document_sha256,
    }
}

pub(crate) const fn wire_order_state(state: OrderState) -> v1::OrderState {
    match state {
        OrderState::AwaitingPayment => v1::OrderState::AwaitingPayment,
        OrderState::Issued => v1::OrderState::Issued,
        OrderState::Cancelled => v1::OrderState::Cancelled,
        OrderState::Expired => v1::OrderState::Expired,
        OrderState::Voided => v1::OrderState::Voided,
    }
}

const fn wire_payment_state(state: PaymentState) -> admin::PaymentState {
    match state {
        PaymentState::Applied => admin::PaymentState::Applied,
        PaymentState::RefundDue => admin::PaymentState::RefundDue,
        PaymentState::Refunded => admin::PaymentState::Refunded,
        PaymentState::Reversed => admin::PaymentState::Reversed,
    }
}

pub(crate) fn list_orders(list: OrderList) -> admin::ListOrdersRequest {
    admin::ListOrdersRequest {
        page_size: list.page_size,
        page_token: list.page_token.into(),
        states: list.states.into_iter().map(|state| wire_order_state(state).into()).collect(),
        account_id: list.account.unwrap_or_default().into(),
        placed_from_ms: list.placed.from_ms,
        placed_until_ms: list.placed.until_ms,
    }
}

pub(crate) fn list_payments(list: PaymentList) -> admin::ListPaymentsRequest {
    admin::ListPaymentsRequest {
        page_size: list.page_size,
        page_token: list.page_token.into(),
        states: list.states.into_iter().map(|state| wire_payment_state(state).into()).collect(),
        gateway: list.gateway.unwrap_or_default().into(),
        recorded_from_ms: list.recorded.from_ms,
        recorded_until_ms: list.recorded.until_ms,
        ..admin::ListPaymentsRequest::default()
    }
}

/// Turns `None`, a response that lacks a required field, into an unknown outcome.
fn or_unknown(outcome: Option<Outcome>, what: &str) -> Outcome {
    outcome.unwrap_or_else(|| Outcome::Unknown {
        why: format!("{what} was answered without a part that it must have").into(),
    })
}

/// The outcome of the write `what`. It is unknown without the commit info or the answer.
pub(crate) fn written(
    commit_info: Option<v1::Receipt>,
    answer: impl Into<Option<WriteAnswer>>,
    what: &str,
) -> Outcome {
    let parts = wire::receipt(commit_info).zip(answer.into());
    or_unknown(parts.map(|(receipt, answer)| Outcome::Written(Written { receipt, answer })), what)
}

pub(crate) fn placed(response: v1::PlaceOrderResponse) -> Outcome {
    let answer = WriteAnswer::Placed {
        amount_idr: response.amount_idr,
        expires_at_ms: response.expires_at_ms,
    };
    written(response.receipt, answer, "PlaceOrder")
}

pub(crate) fn recorded(response: v1::RecordPaymentResponse) -> Outcome {
    let serials = match &response.serials {
        Some(range) => wire::serials(range).map(Some),
        None => Some(None),
    };
    let answer = wire::payment_outcome(response.outcome).zip(serials);
    let answer = answer.map(|(outcome, serials)| WriteAnswer::Recorded { outcome, serials });
    written(response.receipt, answer, "RecordPayment")
}

pub(crate) fn cancelled(response: v1::CancelOrderResponse) -> Outcome {
    written(response.receipt, WriteAnswer::Cancelled, "CancelOrder")
}

pub(crate) fn voided(response: v1::VoidOrderResponse) -> Outcome {
    let answer = WriteAnswer::Voided { refund_idr: response.refund_idr };
    written(response.receipt, answer, "VoidOrder")
}

pub(crate) fn stamped(response: v1::StampDocumentResponse) -> Outcome {
    let number = response.number;
    let code = response.code.into();
    let answer = series_code(&response.series_code).map(|series| WriteAnswer::Stamped {
        series,
        number,
        code,
    });
    written(response.receipt, answer, "StampDocument")
}

pub(crate) fn redeemed(response: v1::RedeemReceiptResponse) -> Outcome {
    let answer = order_id(&response.order_id)
        .map(|order| WriteAnswer::Redeemed { order, code: response.code.into() });
    written(response.receipt, answer, "RedeemReceipt")
}

/// The outcome of the read `what`. It is unknown without the answer.
pub(crate) fn read(mark: Option<v1::ReadMark>, answer: Option<ReadAnswer>, what: &str) -> Outcome {
    // A missing read position is not an error here. It is recorded as `None`, and the checker
    // decides whether this response needed one.
    let ledger_time_ms = mark.map(|mark| mark.ledger_time_ms).unwrap_or_default();
    let read_index = mark.map(|mark| mark.read_index);
    or_unknown(
        answer.map(|answer| Outcome::Read(Read { read_index, ledger_time_ms, answer })),
        what,
    )
}

pub(crate) fn order_read(response: v1::GetOrderResponse) -> Outcome {
    let order = response.order.as_ref().and_then(wire::order).map(Box::new);
    read(response.mark, order.map(ReadAnswer::Order), "GetOrder")
}

pub(crate) fn payment_read(response: v1::GetPaymentResponse) -> Outcome {
    let payment = response.payment.as_ref().and_then(wire::payment).map(Box::new);
    read(response.mark, payment.map(ReadAnswer::Payment), "GetPayment")
}

pub(crate) fn orders_page(orders: &[v1::Order], next_page_token: &str) -> Option<ReadAnswer> {
    let orders = orders.iter().map(wire::order).collect::<Option<_>>()?;
    Some(ReadAnswer::Orders { orders, next_page_token: next_page_token.into() })
}

pub(crate) fn serial_read(response: v1::VerifySerialResponse) -> Outcome {
    let v1::VerifySerialResponse {
        issued_at_ms,
        stamped_at_ms,
        voided_at_ms,
        document_matches,
        ..
    } = response;
    let holder = || order_id(&response.order_id);
    let answer = match response.status() {
        // The tool verifies a code only at the ledger whose key made it. `TEST` and `FORGED`
        // therefore both mean that the ledger does not accept the code as its own.
        v1::SerialStatus::Forged | v1::SerialStatus::Test => Some(ReadAnswer::SerialForged),
        v1::SerialStatus::Unknown => Some(ReadAnswer::SerialUnknown),
        v1::SerialStatus::Gap => Some(ReadAnswer::SerialInGap),
        v1::SerialStatus::Issued if response.unconfirmed => {
            holder().map(|order| ReadAnswer::SerialUnconfirmed { order, issued_at_ms })
        }
        v1::SerialStatus::Issued => {
            holder().map(|order| ReadAnswer::SerialIssued { order, issued_at_ms })
        }
        v1::SerialStatus::Stamped => holder().map(|order| ReadAnswer::SerialStamped {
            order,
            issued_at_ms,
            stamped_at_ms,
            document_matches,
        }),
        v1::SerialStatus::Voided => {
            holder().map(|order| ReadAnswer::SerialVoided { order, issued_at_ms, voided_at_ms })
        }
        v1::SerialStatus::Unspecified => None,
    };
    read(response.mark, answer, "VerifySerial")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_without_commit_info_is_unknown() {
        assert!(matches!(placed(v1::PlaceOrderResponse::default()), Outcome::Unknown { .. }));
        assert!(matches!(order_read(v1::GetOrderResponse::default()), Outcome::Unknown { .. }));
        let unspecified = v1::RecordPaymentResponse {
            receipt: Some(v1::Receipt {
                position: Some(v1::Position::default()),
                ..Default::default()
            }),
            ..Default::default()
        };
        assert!(matches!(recorded(unspecified), Outcome::Unknown { .. }));
    }
}
