//! Calls about accounts and documents, and the other reads of [`Query`].

mod console;

use stampede_chaos_history::wire::accounts as reports;
use stampede_chaos_history::{
    DocumentCall, OrderId, Outcome, Query, ReadAnswer, Report, WriteAnswer, order_id, order_text,
    series_code,
};
use stampede_chaos_proto::admin::admin_service_client::AdminServiceClient;
use stampede_chaos_proto::admin::refund_service_client::RefundServiceClient;
use stampede_chaos_proto::v1::document_service_client::DocumentServiceClient;
use stampede_chaos_proto::v1::event_service_client::EventServiceClient;
use stampede_chaos_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_chaos_proto::v1::stamp_service_client::StampServiceClient;
use stampede_chaos_proto::{admin, v1};
use tonic::Status;

use super::convert::{self, read, wire_consistency, written};
use super::deadline::Deadline;
use super::{Channel, Receipts};

const PNG_SIGNATURE: &[u8] = b"\x89PNG\r\n\x1a\n";

/// The connections to one node's client and admin ports.
#[derive(Clone)]
pub(crate) struct AccountClients {
    pub(crate) portal: Channel,
    pub(crate) admin: Channel,
}

impl AccountClients {
    pub(crate) async fn write(
        self,
        request: &DocumentCall,
        deadline: Deadline,
        receipts: &Receipts,
    ) -> Result<Outcome, Status> {
        let mut issuance = IssuanceServiceClient::new(self.portal.clone());
        Ok(match request {
            DocumentCall::StampFromAccount { .. } => {
                let stamp = deadline.on(stamp_from_account(request));
                receipts.stamp_used(issuance.stamp_from_account(stamp).await?.into_inner())
            }
            DocumentCall::StampDocument { order, document, reference } => {
                let stamp = v1::StampDocumentRequest {
                    order_id: order_text(*order),
                    document_sha256: document.to_vec(),
                    document_ref: reference.to_string(),
                    allow_placeholder: false,
                };
                let stamped = issuance.stamp_document(deadline.on(stamp)).await?.into_inner();
                receipts.stamp_used(with_order(*order, stamped))
            }
            DocumentCall::RecordSeal { code, document, file } => {
                let seal = v1::RecordSealRequest {
                    code: code.to_string(),
                    document_sha256: document.to_vec(),
                    sealed_sha256: file.to_vec(),
                };
                let mut documents = DocumentServiceClient::new(self.portal);
                receipts.sealed(documents.record_seal(deadline.on(seal)).await?.into_inner())
            }
        })
    }

    pub(crate) async fn query(self, query: Query, deadline: Deadline) -> Result<Outcome, Status> {
        let mut issuance = IssuanceServiceClient::new(self.portal.clone());
        let mut stamps = StampServiceClient::new(self.portal.clone());
        let mut refunds = RefundServiceClient::new(self.admin.clone());

        Ok(match query {
            Query::GetBalance { account, consistency } => {
                let get = v1::GetBalanceRequest {
                    account_id: account.into(),
                    consistency: wire_consistency(consistency),
                };
                balance_read(issuance.get_balance(deadline.on(get)).await?.into_inner())
            }
            Query::GetStock { consistency } => {
                let get = v1::GetStockRequest { consistency: wire_consistency(consistency) };
                stock_read(issuance.get_stock(deadline.on(get)).await?.into_inner())
            }
            Query::ListAccountOrders { account, states, page_size, page_token, .. } => {
                let states = states
                    .into_iter()
                    .map(|state| convert::wire_order_state(state).into())
                    .collect();
                let list = v1::ListAccountOrdersRequest {
                    account_id: account.into(),
                    states,
                    page_size,
                    page_token: page_token.into(),
                    consistency: 0,
                };
                let page = issuance.list_account_orders(deadline.on(list)).await?.into_inner();
                let orders = convert::orders_page(&page.orders, &page.next_page_token);
                read(page.mark, orders, "ListAccountOrders")
            }
            Query::ListAccountStamps {
                account,
                document,
                reference,
                page_size,
                page_token,
                ..
            } => {
                let list = v1::ListAccountStampsRequest {
                    account_id: account.into(),
                    document_sha256: document.map(Vec::from).unwrap_or_default(),
                    document_ref: reference.into(),
                    page_size,
                    page_token: page_token.into(),
                    consistency: 0,
                };
                let mut documents = DocumentServiceClient::new(self.portal);
                stamps_listed(documents.list_account_stamps(deadline.on(list)).await?.into_inner())
            }
            Query::CheckStamp { code, document, order } => {
                let check =
                    v1::CheckStampRequest { code: code.into(), document_sha256: document.to_vec() };
                let checked = stamps.check_stamp(deadline.on(check)).await?.into_inner();
                let order_id = order_text(order);
                convert::serial_read(v1::VerifySerialResponse { order_id, ..checked })
            }
            Query::GetStampQr { code } => {
                let get = v1::GetStampQrRequest { code: code.into(), format: 0 };
                qr_read(stamps.get_stamp_qr(deadline.on(get)).await?.into_inner())
            }
            Query::ListEvents { start_time_ms, page_size } => {
                let list = v1::ListEventsRequest { start_time_ms, page_size, ..Default::default() };
                let mut feed = EventServiceClient::new(self.portal);
                let page = feed.list_events(deadline.on(list)).await?.into_inner();
                report(None, reports::events(&page), "ListEvents")
            }
            Query::ListSeries => {
                let list = admin::ListSeriesRequest {};
                let mut operator = AdminServiceClient::new(self.admin);
                let page = operator.list_series(deadline.on(list)).await?.into_inner();
                report(page.mark, reports::series_list(&page), "ListSeries")
            }
            Query::GetRefundPolicy => {
                let get = admin::GetRefundPolicyRequest {};
                let response = refunds.get_refund_policy(deadline.on(get)).await?.into_inner();
                let policy = response.policy.map(|policy| Report::RefundPolicy { policy });
                report(response.mark, policy, "GetRefundPolicy")
            }
            Query::ListRefunds { account, page_size } => {
                let account_id = account.into();
                let list =
                    admin::ListRefundsRequest { account_id, page_size, ..Default::default() };
                let page = refunds.list_refunds(deadline.on(list)).await?.into_inner();
                report(page.mark, reports::refund_list(&page), "ListRefunds")
            }
            console_query => console::query(self.admin, console_query, deadline).await?,
        })
    }
}

pub(crate) fn stamp_from_account(request: &DocumentCall) -> v1::StampFromAccountRequest {
    let DocumentCall::StampFromAccount { account, document, reference } = request else {
        unreachable!("matched by the caller")
    };
    v1::StampFromAccountRequest {
        account_id: account.to_string(),
        document_sha256: document.to_vec(),
        document_ref: reference.to_string(),
        allow_placeholder: false,
    }
}

/// Converts a `StampDocumentResponse` to a `StampFromAccountResponse` by adding the order id.
pub(crate) fn with_order(
    order: OrderId,
    response: v1::StampDocumentResponse,
) -> v1::StampFromAccountResponse {
    v1::StampFromAccountResponse {
        receipt: response.receipt,
        order_id: order_text(order),
        series_code: response.series_code,
        number: response.number,
        code: response.code,
        recovery_receipt: response.recovery_receipt,
        present: response.present,
        ..Default::default()
    }
}

pub(crate) fn stamp_used(response: v1::StampFromAccountResponse) -> Outcome {
    let number = response.number;
    let code = response.code.into();
    let stamp = order_id(&response.order_id).zip(series_code(&response.series_code));
    let answer =
        stamp.map(|(order, series)| WriteAnswer::StampUsed { order, series, number, code });
    written(response.receipt, answer, "a stamping")
}

pub(crate) fn report(mark: Option<v1::ReadMark>, report: Option<Report>, what: &str) -> Outcome {
    read(mark, report.map(Box::new).map(ReadAnswer::Report), what)
}

pub(crate) fn balance_read(response: v1::GetBalanceResponse) -> Outcome {
    report(response.mark, reports::balance(&response), "GetBalance")
}

pub(crate) fn stock_read(response: v1::GetStockResponse) -> Outcome {
    report(response.mark, reports::stock(&response), "GetStock")
}

pub(crate) fn stamps_listed(response: v1::ListAccountStampsResponse) -> Outcome {
    report(response.mark, reports::stamps(&response), "ListAccountStamps")
}

fn qr_read(response: v1::GetStampQrResponse) -> Outcome {
    let is_png = response.content_type == "image/png" && response.image.starts_with(PNG_SIGNATURE);
    report(None, Some(Report::Qr { url: response.url.into(), is_png }), "GetStampQr")
}
