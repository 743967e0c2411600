//! Calls about accounts and documents, and the other reads of [`Query`].

mod console;

use std::time::Duration;

use stampede_chaos_history::wire::{self, accounts as reports};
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

use super::convert::{self, or_unknown, read, wire_consistency, written};
use super::{Channel, Receipts, call};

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
        deadline: Option<Duration>,
        receipts: &Receipts,
    ) -> Outcome {
        let mut issuance = IssuanceServiceClient::new(self.portal.clone());
        match request {
            DocumentCall::StampFromAccount { .. } => {
                call!(
                    issuance,
                    stamp_from_account,
                    stamp_from_account(request),
                    false,
                    deadline,
                    |it| receipts.stamp_used(it)
                )
            }
            DocumentCall::StampDocument { order, document, reference } => {
                let order_id = order_text(*order);
                let document_ref = reference.to_string();
                let stamp = v1::StampDocumentRequest {
                    order_id,
                    document_sha256: document.to_vec(),
                    document_ref,
                    allow_placeholder: false,
                };
                call!(issuance, stamp_document, stamp, false, deadline, |it| receipts
                    .stamp_used(with_order(*order, it)))
            }
            DocumentCall::RecordSeal { code, document, file } => {
                let seal = v1::RecordSealRequest {
                    code: code.to_string(),
                    document_sha256: document.to_vec(),
                    sealed_sha256: file.to_vec(),
                };
                call!(
                    DocumentServiceClient::new(self.portal),
                    record_seal,
                    seal,
                    false,
                    deadline,
                    |it| receipts.sealed(it)
                )
            }
        }
    }

    pub(crate) async fn query(self, query: Query, deadline: Option<Duration>) -> Outcome {
        macro_rules! get {
            ($client:ident, $port:ident, $method:ident, $message:expr, $outcome:expr) => {
                call!($client::new(self.$port), $method, $message, true, deadline, $outcome)
            };
        }
        match query {
            Query::GetBalance { account, consistency } => {
                let get = v1::GetBalanceRequest {
                    account_id: account.into(),
                    consistency: wire_consistency(consistency),
                };
                get!(IssuanceServiceClient, portal, get_balance, get, balance_read)
            }
            Query::GetStock { consistency } => {
                let get = v1::GetStockRequest { consistency: wire_consistency(consistency) };
                get!(IssuanceServiceClient, portal, get_stock, get, stock_read)
            }
            Query::ListAccountOrders { account, states, page_size, page_token, .. } => {
                let states = states
                    .into_iter()
                    .map(|state| convert::wire_order_state(state).into())
                    .collect();
                let account_id = account.into();
                let page_token = page_token.into();
                let list = v1::ListAccountOrdersRequest {
                    account_id,
                    states,
                    page_size,
                    page_token,
                    consistency: 0,
                };
                get!(IssuanceServiceClient, portal, list_account_orders, list, orders_listed)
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
                get!(DocumentServiceClient, portal, list_account_stamps, list, stamps_listed)
            }
            Query::CheckStamp { code, document, order } => {
                let check =
                    v1::CheckStampRequest { code: code.into(), document_sha256: document.to_vec() };
                let with_order_id = |it| {
                    convert::serial_read(v1::VerifySerialResponse {
                        order_id: order_text(order),
                        ..it
                    })
                };
                get!(StampServiceClient, portal, check_stamp, check, with_order_id)
            }
            Query::GetStampQr { code } => {
                get!(
                    StampServiceClient,
                    portal,
                    get_stamp_qr,
                    v1::GetStampQrRequest { code: code.into(), format: 0 },
                    qr_read
                )
            }
            Query::ListEvents { start_time_ms, page_size } => {
                let list = v1::ListEventsRequest { start_time_ms, page_size, ..Default::default() };
                get!(EventServiceClient, portal, list_events, list, |it| report(
                    None,
                    reports::events(&it),
                    "ListEvents"
                ))
            }
            Query::ListSeries => get!(
                AdminServiceClient,
                admin,
                list_series,
                admin::ListSeriesRequest {},
                series_listed
            ),
            Query::GetRefundPolicy => {
                get!(
                    RefundServiceClient,
                    admin,
                    get_refund_policy,
                    admin::GetRefundPolicyRequest {},
                    policy_read
                )
            }
            Query::ListRefunds { page_size } => {
                let list = admin::ListRefundsRequest { page_size, ..Default::default() };
                get!(RefundServiceClient, admin, list_refunds, list, refunds_listed)
            }
            console_query => console::query(self.admin, console_query, deadline).await,
        }
    }
}

pub(crate) fn stamp_from_account(request: &DocumentCall) -> v1::StampFromAccountRequest {
    let DocumentCall::StampFromAccount { account, document, reference } = request else {
        unreachable!("matched by the caller")
    };
    let account_id = account.to_string();
    let document_ref = reference.to_string();
    v1::StampFromAccountRequest {
        account_id,
        document_sha256: document.to_vec(),
        document_ref,
        allow_placeholder: false,
    }
}

/// Converts a `StampDocumentResponse` to a `StampFromAccountResponse` by adding the order id.
pub(crate) fn with_order(
    order: OrderId,
    response: v1::StampDocumentResponse,
) -> v1::StampFromAccountResponse {
    let v1::StampDocumentResponse {
        receipt,
        series_code,
        number,
        code,
        recovery_receipt,
        present,
        ..
    } = response;
    let order_id = order_text(order);
    v1::StampFromAccountResponse {
        receipt,
        order_id,
        series_code,
        number,
        code,
        recovery_receipt,
        present,
        ..Default::default()
    }
}

pub(crate) fn stamp_used(response: v1::StampFromAccountResponse) -> Outcome {
    let number = response.number;
    let code = response.code.into();
    let stamp = order_id(&response.order_id).zip(series_code(&response.series_code));
    let answer =
        stamp.map(|(order, series)| WriteAnswer::StampUsed { order, series, number, code });
    or_unknown(answer.and_then(|answer| written(response.receipt, answer)), "a stamping")
}

pub(crate) fn report(mark: Option<v1::ReadMark>, report: Option<Report>, what: &str) -> Outcome {
    or_unknown(report.map(|report| read(mark, ReadAnswer::Report(Box::new(report)))), what)
}

pub(crate) fn balance_read(response: v1::GetBalanceResponse) -> Outcome {
    report(response.mark, reports::balance(&response), "GetBalance")
}

pub(crate) fn stock_read(response: v1::GetStockResponse) -> Outcome {
    report(response.mark, reports::stock(&response), "GetStock")
}

fn orders_listed(response: v1::ListAccountOrdersResponse) -> Outcome {
    let orders = response.orders.iter().map(wire::order).collect::<Option<Vec<_>>>();
    let answer = orders.map(|orders| ReadAnswer::Orders {
        orders,
        next_page_token: response.next_page_token.into(),
    });
    or_unknown(answer.map(|answer| read(response.mark, answer)), "ListAccountOrders")
}

pub(crate) fn stamps_listed(response: v1::ListAccountStampsResponse) -> Outcome {
    report(response.mark, reports::stamps(&response), "ListAccountStamps")
}

fn qr_read(response: v1::GetStampQrResponse) -> Outcome {
    let is_png = response.content_type == "image/png" && response.image.starts_with(PNG_SIGNATURE);
    report(None, Some(Report::Qr { url: response.url.into(), is_png }), "GetStampQr")
}

fn series_listed(response: admin::ListSeriesResponse) -> Outcome {
    report(response.mark, reports::series_list(&response), "ListSeries")
}

fn policy_read(response: admin::GetRefundPolicyResponse) -> Outcome {
    report(
        response.mark,
        response.policy.map(|policy| Report::RefundPolicy { policy }),
        "GetRefundPolicy",
    )
}

fn refunds_listed(response: admin::ListRefundsResponse) -> Outcome {
    report(response.mark, reports::refund_list(&response), "ListRefunds")
}
