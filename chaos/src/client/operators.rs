//! Calls to the admin port: series, the policy, refunds, lists, reversals and corrections.

use stampede_chaos_history::{Outcome, ReadAnswer, Request, WriteAnswer, wire};
use stampede_chaos_proto::admin;
use stampede_chaos_proto::admin::admin_service_client::AdminServiceClient;
use stampede_chaos_proto::admin::payment_service_client::PaymentServiceClient;
use tonic::Status;

use super::convert::{self, read, written};
use super::deadline::Deadline;
use super::{Channel, Receipts};

pub(crate) async fn call_admin(
    mut client: AdminServiceClient<Channel>,
    request: Request,
    deadline: Deadline,
    receipts: &Receipts,
) -> Result<Outcome, Status> {
    Ok(match request {
        Request::OpenSeries { .. } | Request::OpenSeriesWithFloor { .. } => {
            let open = wire::open_series_request(&request).expect("matched above");
            let response = client.open_series(deadline.on(open)).await?.into_inner();
            written(response.receipt, WriteAnswer::SeriesOpened, "OpenSeries")
        }
        Request::SetSeriesState { .. } => {
            let set = wire::set_series_state_request(&request).expect("matched above");
            let response = client.set_series_state(deadline.on(set)).await?.into_inner();
            written(response.receipt, WriteAnswer::StepTaken, "SetSeriesState")
        }
        Request::SettleRefund { payment, amount_idr, reference } => {
            let settle = admin::SettleRefundRequest {
                gateway: payment.gateway.into(),
                payment_id: payment.payment_id.to_string(),
                amount_idr,
                reference: reference.into(),
            };
            let response = client.settle_refund(deadline.on(settle)).await?.into_inner();
            let outcome = written(response.receipt, WriteAnswer::RefundSettled, "SettleRefund");
            receipts.with_state(response.present, outcome)
        }
        Request::SetPolicy { version, void_refund_percent, void_window_ms } => {
            let set = admin::SetPolicyRequest { version, void_refund_percent, void_window_ms };
            let response = client.set_policy(deadline.on(set)).await?.into_inner();
            written(response.receipt, WriteAnswer::PolicySet, "SetPolicy")
        }
        Request::RotateSerialKey { to, .. } => {
            let rotate = admin::RotateSerialKeyRequest { key_check: to.into() };
            let response = client.rotate_serial_key(deadline.on(rotate)).await?.into_inner();
            written(response.receipt, WriteAnswer::StepTaken, "a rotation")
        }
        Request::GetPolicy => {
            let get = deadline.on(admin::GetPolicyRequest {});
            policy_read(client.get_policy(get).await?.into_inner())
        }
        Request::ListRefundsDue { page_size, page_token, .. } => {
            let list = admin::ListRefundsDueRequest {
                page_size,
                page_token: page_token.into(),
                ..Default::default()
            };
            refunds_listed(client.list_refunds_due(deadline.on(list)).await?.into_inner())
        }
        Request::ListOrders(list) => {
            let list = deadline.on(convert::list_orders(*list));
            let page = client.list_orders(list).await?.into_inner();
            read(page.mark, convert::orders_page(&page.orders, &page.next_page_token), "ListOrders")
        }
        Request::ListPayments(list) => {
            let list = deadline.on(convert::list_payments(*list));
            payments_listed(client.list_payments(list).await?.into_inner())
        }
        other => unreachable!("not an admin request: {other:?}"),
    })
}

pub(crate) async fn call_payments(
    mut client: PaymentServiceClient<Channel>,
    request: Request,
    deadline: Deadline,
    receipts: &Receipts,
) -> Result<Outcome, Status> {
    Ok(if let Some(reverse) = wire::reverse_payment_request(&request) {
        payment_reversed(client.reverse_payment(deadline.on(reverse)).await?.into_inner(), receipts)
    } else if let Some(correct) = wire::correct_entry_request(&request) {
        entry_corrected(client.correct_entry(deadline.on(correct)).await?.into_inner())
    } else {
        let void = deadline.on(convert::void_order(&request));
        receipts.voided(client.void_for_seller_fault(void).await?.into_inner())
    })
}

fn payment_reversed(response: admin::ReversePaymentResponse, receipts: &Receipts) -> Outcome {
    let reversed = response.reversed.as_ref().and_then(wire::payment_reversed);
    let answer = reversed.map(|seen| WriteAnswer::Reversed(seen.into()));
    receipts.with_state(response.present, written(response.receipt, answer, "ReversePayment"))
}

fn entry_corrected(response: admin::CorrectEntryResponse) -> Outcome {
    let correction = response.correction.as_ref().and_then(wire::correction);
    let answer = correction.map(|seen| WriteAnswer::Corrected(seen.into()));
    written(response.receipt, answer, "CorrectEntry")
}

fn policy_read(response: admin::GetPolicyResponse) -> Outcome {
    let policy = response.policy.as_ref().map(wire::policy).map(ReadAnswer::Policy);
    read(response.mark, policy, "GetPolicy")
}

fn refunds_listed(response: admin::ListRefundsDueResponse) -> Outcome {
    let refunds = response.refunds.iter().map(wire::refund).collect::<Option<Vec<_>>>();
    let next_page_token = response.next_page_token.as_str().into();
    let answer = refunds.map(|refunds| ReadAnswer::RefundsDue { refunds, next_page_token });
    read(response.mark, answer, "ListRefundsDue")
}

fn payments_listed(response: admin::ListPaymentsResponse) -> Outcome {
    let payments = response.payments.iter().map(wire::payment).collect::<Option<Vec<_>>>();
    let next_page_token = response.next_page_token.as_str().into();
    let answer = payments.map(|payments| ReadAnswer::Payments { payments, next_page_token });
    read(response.mark, answer, "ListPayments")
}
