//! Unary calls, each on the connection and in the role of its kind of caller.

use std::sync::Arc;
use std::time::Duration;

use stampede_chaos_history::{Outcome, Request};
use stampede_chaos_network::Role;
use stampede_chaos_proto::admin::admin_service_client::AdminServiceClient;
use stampede_chaos_proto::admin::payment_service_client::PaymentServiceClient;
use stampede_chaos_proto::v1::RedeemReceiptRequest;
use stampede_chaos_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_chaos_proto::v1::receipt_service_client::ReceiptServiceClient;
use tonic::Status;

use super::accounts::AccountClients;
use super::deadline::Deadline;
use super::operators::{call_admin, call_payments};
use super::refunds::RefundClients;
use super::{Channel, NodeAddress, Receipts, channel, convert, issuance_client};
use crate::{limits, outcome_of_status};

/// Matches the requests that go to the admin port.
macro_rules! operator_requests {
    () => {
        Request::OpenSeries { .. }
            | Request::OpenSeriesWithFloor { .. }
            | Request::SettleRefund { .. }
            | Request::SetPolicy { .. }
            | Request::SetSeriesState { .. }
            | Request::RotateSerialKey { .. }
            | Request::GetPolicy
            | Request::ListRefundsDue { .. }
            | Request::ListOrders(_)
            | Request::ListPayments(_)
    };
}
pub(crate) use operator_requests;

/// Matches the requests that go to the admin port's refund service.
macro_rules! refund_requests {
    () => {
        Request::Refund { .. } | Request::SetRefundPolicy(_)
    };
}
pub(crate) use refund_requests;

/// Matches the requests that go to the admin port's payment service.
macro_rules! clerk_requests {
    () => {
        Request::ReversePayment { .. }
            | Request::CorrectEntry { .. }
            | Request::VoidForSellerFault { .. }
    };
}
pub(crate) use clerk_requests;

/// Clients for unary calls, one for each connection.
#[derive(Clone)]
pub(crate) struct Unary {
    public: IssuanceServiceClient<Channel>,
    /// Payments do not come from the portal. They have their own connection, so that none queues
    /// behind a rush of orders in the tool.
    gateways: IssuanceServiceClient<Channel>,
    /// Reads payments in a clerk's role, because a portal may not see a payment for an unknown
    /// order.
    payment_reads: IssuanceServiceClient<Channel>,
    redemptions: ReceiptServiceClient<Channel>,
    pub(crate) operators: AdminServiceClient<Channel>,
    clerks: PaymentServiceClient<Channel>,
    pub(crate) refunds: RefundClients,
    accounts: AccountClients,
}

impl Unary {
    pub(crate) fn new(NodeAddress { client, admin, door: dialer, .. }: &NodeAddress) -> Self {
        let portal = channel(client, &dialer.in_role(Role::Portal));
        let public = IssuanceServiceClient::new(portal.clone())
            .max_decoding_message_size(limits::MESSAGE_BYTES_MAX);
        // One connection carries the payments of both gateways, which only a clerk may record.
        let clerk = || issuance_client(client, &dialer.in_role(Role::Clerk));
        let payment_reads = if dialer.has_tls() { clerk() } else { public.clone() };
        let [as_admin, as_clerk, as_second_clerk] =
            [dialer.clone(), dialer.in_role(Role::Clerk), dialer.in_role(Role::SecondClerk)]
                .map(|dialer| channel(admin, &dialer));
        let redemptions = ReceiptServiceClient::new(channel(client, &dialer.in_role(Role::Portal)));
        Self {
            public,
            gateways: clerk(),
            payment_reads,
            redemptions,
            operators: AdminServiceClient::new(as_admin.clone()),
            clerks: PaymentServiceClient::new(as_clerk.clone()),
            accounts: AccountClients { portal, admin: as_admin.clone() },
            refunds: RefundClients::new(as_admin, as_clerk, as_second_clerk),
        }
    }

    /// Returns these clients with the portal's calls moved to the connection `portal`.
    pub(crate) fn through(self, portal: Channel) -> Self {
        Self { public: IssuanceServiceClient::new(portal), ..self }
    }

    /// The client for a batch that holds `request`. Payments need a different role from other
    /// commands.
    pub(crate) fn for_command(self, request: &Request) -> IssuanceServiceClient<Channel> {
        if matches!(request, Request::RecordPayment { .. }) { self.gateways } else { self.public }
    }
}

pub(crate) async fn call_unary(
    clients: Unary,
    request: Request,
    deadline: Option<Duration>,
    receipts: Arc<Receipts>,
) -> Outcome {
    let is_read = !request.is_write();
    let result = send(clients, request, Deadline(deadline), &receipts).await;
    result.unwrap_or_else(|status| outcome_of_status(&status, is_read))
}

async fn send(
    mut clients: Unary,
    request: Request,
    deadline: Deadline,
    receipts: &Receipts,
) -> Result<Outcome, Status> {
    Ok(match &request {
        Request::PlaceOrder { .. } => {
            let place = deadline.on(convert::place_order(&request));
            receipts.placed(clients.public.place_order(place).await?.into_inner())
        }
        Request::RecordPayment { .. } => {
            let record = deadline.on(convert::record_payment(&request));
            receipts.recorded(clients.gateways.record_payment(record).await?.into_inner())
        }
        Request::CancelOrder { .. } => {
            let cancel = deadline.on(convert::cancel_order(&request));
            receipts.cancelled(clients.public.cancel_order(cancel).await?.into_inner())
        }
        Request::VoidOrder { .. } => {
            let void = deadline.on(convert::void_order(&request));
            receipts.voided(clients.public.void_order(void).await?.into_inner())
        }
        Request::StampDocument { .. } => {
            let stamp = deadline.on(convert::stamp_document(&request));
            receipts.stamped(clients.public.stamp_document(stamp).await?.into_inner())
        }
        Request::GetOrder { order, consistency } => {
            let get = deadline.on(convert::get_order(order, *consistency));
            receipts.order_read(clients.public.get_order(get).await?.into_inner())
        }
        Request::GetPayment { payment, consistency } => {
            let get = deadline.on(convert::get_payment(payment, *consistency));
            convert::payment_read(clients.payment_reads.get_payment(get).await?.into_inner())
        }
        Request::VerifySerial { code, consistency, document } => {
            let verify = deadline.on(convert::verify_serial(code, *consistency, document.as_ref()));
            convert::serial_read(clients.public.verify_serial(verify).await?.into_inner())
        }
        Request::RedeemReceipt { account, receipt, .. } => {
            let redeem = deadline.on(RedeemReceiptRequest {
                recovery_receipt: receipt.to_string(),
                account_id: account.to_string(),
            });
            convert::redeemed(clients.redemptions.redeem_receipt(redeem).await?.into_inner())
        }
        Request::Document(call) => clients.accounts.write(call, deadline, receipts).await?,
        Request::Query(query) => clients.accounts.query((**query).clone(), deadline).await?,
        clerk_requests!() => call_payments(clients.clerks, request, deadline, receipts).await?,
        refund_requests!() => clients.refunds.call(request, deadline).await?,
        operator_requests!() => call_admin(clients.operators, request, deadline, receipts).await?,
    })
}
