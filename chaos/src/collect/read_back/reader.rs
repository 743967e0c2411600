//! The calls of a read-back, each of which returns one page of rows.

use stampede_chaos_client::{Channel, NodeAddress, channel};
use stampede_chaos_proto::admin::admin_service_client::AdminServiceClient;
use stampede_chaos_proto::admin::book_service_client::BookServiceClient;
use stampede_chaos_proto::admin::refund_service_client::RefundServiceClient;
use stampede_chaos_proto::admin::report_service_client::ReportServiceClient;
use stampede_chaos_proto::v1::document_service_client::DocumentServiceClient;
use stampede_chaos_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_chaos_proto::{admin, v1};
use stampede_chaos_util::slowdown::timeout;
use tonic::{Code, Status};

use super::lookup::Lookup;
use super::rows::{self, Row, Rows};
use crate::books::is_temporary;
use crate::limits::{self, READ_BACK_PAGE_RECORDS};

/// Look-ups use stale reads. The node has already applied everything in its own scan, so it need
/// not ask the leader.
const STALE: i32 = v1::ReadConsistency::Stale as i32;

#[derive(Default)]
struct RowPage {
    rows: Vec<Row>,
    /// Empty on the last page.
    next_token: String,
}

impl RowPage {
    fn new(rows: impl IntoIterator<Item = Row>, next_token: String) -> Self {
        Self { rows: rows.into_iter().collect(), next_token }
    }
}

pub(super) struct Reader {
    admin: Channel,
    client: Channel,
}

impl Reader {
    pub(super) fn connect(address: &NodeAddress) -> Self {
        let admin = channel(&address.admin, &address.door);
        let client = channel(&address.client, &address.door);
        Self { admin, client }
    }

    /// Reads every page.
    pub(super) async fn read(&self, lookup: &Lookup) -> Result<Rows, Status> {
        let mut rows = Rows::default();
        let mut token = String::new();
        loop {
            let page = timeout(limits::READ_BACK_DEADLINE, self.page(lookup, &token)).await;
            let page = page.map_err(|_| Status::deadline_exceeded("no page arrived in time"))??;
            for row in page.rows {
                rows.add(row);
            }
            if page.next_token.is_empty() {
                return Ok(rows);
            }
            if page.next_token == token {
                return Err(Status::internal("a page names itself as the next one"));
            }
            token = page.next_token;
        }
    }

    /// Reads one page. A list needs a leader, so the call is retried during an election.
    async fn page(&self, lookup: &Lookup, token: &str) -> Result<RowPage, Status> {
        loop {
            match self.call(lookup, token.to_owned()).await {
                Err(status) if is_temporary(&status) => {}
                Err(status) if status.code() == Code::NotFound => return Ok(RowPage::default()),
                result => return result,
            }
            tokio::time::sleep(limits::READ_RETRY_PAUSE).await;
        }
    }

    async fn call(&self, lookup: &Lookup, token: String) -> Result<RowPage, Status> {
        match lookup.clone() {
            Lookup::Orders => self.orders(token).await,
            Lookup::Payments => self.payments(None, token).await,
            Lookup::UnappliedPayments(order) => self.payments(Some(order), token).await,
            Lookup::UnpaidRefunds => self.unpaid_refunds(token).await,
            Lookup::RefundsDue => self.refunds_due(token).await,
            Lookup::NewestOrders => self.newest_orders(token).await,
            Lookup::NewestPayments => self.newest_payments(token).await,
            Lookup::NewestRefunds => self.newest_refunds(token).await,
            Lookup::Movements(kind) => self.movements(kind, token).await,
            Lookup::AccountOrders(account) => self.account_orders(account, token).await,
            Lookup::Balance(account) => self.balance(account).await,
            Lookup::Holder(order) => self.holder(order).await,
            Lookup::Alias { gateway, alias } => self.payment(gateway, alias).await,
            Lookup::AccountStamps(account) => self.stamps(stamps_request(account, token)).await,
            Lookup::Document { account, digest } => {
                let mut request = stamps_request(account, token);
                request.document_sha256 = digest;
                self.stamps(request).await
            }
            Lookup::Reference { account, reference } => {
                let mut request = stamps_request(account, token);
                request.document_ref = reference;
                self.stamps(request).await
            }
        }
    }

    async fn orders(&self, page_token: String) -> Result<RowPage, Status> {
        let page_size = READ_BACK_PAGE_RECORDS;
        let request = admin::ListOrdersRequest { page_size, page_token, ..Default::default() };
        let mut service = AdminServiceClient::new(self.admin.clone());
        let page = service.list_orders(request).await?.into_inner();
        Ok(RowPage::new(page.orders.iter().map(rows::order), page.next_page_token))
    }

    /// With an `order`, it returns only the payments that issued nothing.
    async fn payments(&self, order: Option<String>, page_token: String) -> Result<RowPage, Status> {
        let request = admin::ListPaymentsRequest {
            order_id: order.clone().unwrap_or_default(),
            page_size: READ_BACK_PAGE_RECORDS,
            page_token,
            ..Default::default()
        };
        let mut service = AdminServiceClient::new(self.admin.clone());
        let mut page = service.list_payments(request).await?.into_inner();
        if order.is_some() {
            page.payments.retain(|payment| payment.outcome() != v1::PaymentOutcome::Applied);
        }
        Ok(RowPage::new(page.payments.iter().map(rows::payment), page.next_page_token))
    }

    async fn unpaid_refunds(&self, page_token: String) -> Result<RowPage, Status> {
        let page_size = READ_BACK_PAGE_RECORDS;
        let request = admin::ListRefundsRequest { page_size, page_token, ..Default::default() };
        let mut service = RefundServiceClient::new(self.admin.clone());
        let page = service.list_refunds(request).await?.into_inner();
        Ok(RowPage::new(page.refunds.iter().map(rows::refund), page.next_page_token))
    }

    async fn refunds_due(&self, page_token: String) -> Result<RowPage, Status> {
        let request = admin::ListRefundsDueRequest {
            page_size: READ_BACK_PAGE_RECORDS,
            page_token,
            ..Default::default()
        };
        let mut service = AdminServiceClient::new(self.admin.clone());
        let page = service.list_refunds_due(request).await?.into_inner();
        let count = page.refunds.len() as u64 + page.refunds_skipped + page.refunds_held;
        Ok(RowPage::new([rows::refunds_due(count)], page.next_page_token))
    }

    async fn newest_orders(&self, token: String) -> Result<RowPage, Status> {
        let mut service = ReportServiceClient::new(self.admin.clone());
        let page = service.list_newest_orders(newest_request(token)).await?.into_inner();
        let orders = page.records.iter().filter_map(|record| record.order.as_ref());
        Ok(RowPage::new(orders.map(rows::order), page.next_page_token))
    }

    async fn newest_payments(&self, token: String) -> Result<RowPage, Status> {
        let mut service = ReportServiceClient::new(self.admin.clone());
        let page = service.list_newest_payments(newest_request(token)).await?.into_inner();
        let payments = page.records.iter().filter_map(|record| record.payment.as_ref());
        Ok(RowPage::new(payments.map(rows::payment), page.next_page_token))
    }

    async fn newest_refunds(&self, token: String) -> Result<RowPage, Status> {
        let mut service = ReportServiceClient::new(self.admin.clone());
        let page = service.list_newest_refunds(newest_request(token)).await?.into_inner();
        let payments = page.records.iter().filter_map(|record| record.payment.as_ref());
        let refunds = payments.filter_map(|payment| payment.refund.as_ref());
        Ok(RowPage::new(refunds.map(rows::refund), page.next_page_token))
    }

    async fn movements(
        &self,
        kind: admin::MovementKind,
        page_token: String,
    ) -> Result<RowPage, Status> {
        let request = admin::ListMovementsRequest {
            kind: kind.into(),
            page_size: READ_BACK_PAGE_RECORDS,
            page_token,
            ..Default::default()
        };
        let mut service = BookServiceClient::new(self.admin.clone());
        let page = service.list_movements(request).await?.into_inner();
        let mut found = Vec::new();
        for movement in page.records {
            found.extend(rows::amounts(movement.amounts.unwrap_or_default()));
            found.extend(movement.payment.map(|payment| rows::movements(&payment.gateway, 1)));
            if !movement.series_code.is_empty() {
                found.push(rows::movements(&movement.series_code, 1));
            }
        }
        Ok(RowPage::new(found, page.next_page_token))
    }

    fn issuance(&self) -> IssuanceServiceClient<Channel> {
        IssuanceServiceClient::new(self.client.clone())
    }

    async fn account_orders(
        &self,
        account_id: String,
        page_token: String,
    ) -> Result<RowPage, Status> {
        let request = v1::ListAccountOrdersRequest {
            account_id,
            states: Vec::new(),
            page_size: READ_BACK_PAGE_RECORDS,
            page_token,
            consistency: STALE,
        };
        let page = self.issuance().list_account_orders(request).await?.into_inner();
        Ok(RowPage::new(page.orders.iter().map(rows::order), page.next_page_token))
    }

    async fn balance(&self, account_id: String) -> Result<RowPage, Status> {
        let request = v1::GetBalanceRequest { account_id, consistency: STALE };
        let balance = self.issuance().get_balance(request).await?.into_inner();
        let unused =
            balance.series.iter().map(|it| rows::unused_stamps(&it.series_code, it.unused));
        Ok(RowPage::new(unused, String::new()))
    }

    async fn payment(&self, gateway: String, payment_id: String) -> Result<RowPage, Status> {
        let request = v1::GetPaymentRequest { gateway, payment_id, consistency: STALE };
        let found = self.issuance().get_payment(request).await?.into_inner();
        Ok(RowPage::new(found.payment.as_ref().map(rows::payment), String::new()))
    }

    async fn holder(&self, order_id: String) -> Result<RowPage, Status> {
        let request = v1::GetOrderRequest { order_id, consistency: STALE };
        let response = self.issuance().get_order(request).await?.into_inner();
        let order = response.order.unwrap_or_default();
        let mut found = vec![rows::order(&order)];
        // Some roles get no codes.
        let codes = order.serials.unwrap_or_default().codes;
        if let Some(code) = codes.first()
            && self.verify(code, &[]).await?.order_id != order.order_id
        {
            found.push((format!("another holder, or none, for code {code}"), 1));
        }
        Ok(RowPage::new(found, String::new()))
    }

    /// Lists an account's stamps. If the request names a document, each stamp is also verified with
    /// that document and with its sealed files.
    async fn stamps(&self, request: v1::ListAccountStampsRequest) -> Result<RowPage, Status> {
        let document = request.document_sha256.clone();
        let mut service = DocumentServiceClient::new(self.client.clone());
        let page = service.list_account_stamps(request).await?.into_inner();
        let mut found = Vec::new();
        for stamp in page.stamps {
            found.push(rows::stamp(&stamp));
            let code = stamp.code;
            if document.is_empty() || code.is_empty() {
                continue;
            }
            let mut files = stamp.sealed_sha256;
            files.push(document.clone());
            for file in files {
                if !self.verify(&code, &file).await?.document_matches {
                    found.push((format!("code {code}, which does not verify with its file"), 1));
                }
            }
        }
        Ok(RowPage::new(found, page.next_page_token))
    }

    async fn verify(&self, code: &str, file: &[u8]) -> Result<v1::VerifySerialResponse, Status> {
        let request = v1::VerifySerialRequest {
            code: code.to_owned(),
            consistency: STALE,
            document_sha256: file.to_vec(),
        };
        Ok(self.issuance().verify_serial(request).await?.into_inner())
    }
}

fn newest_request(page_token: String) -> admin::ListNewestRequest {
    admin::ListNewestRequest { page_size: READ_BACK_PAGE_RECORDS, page_token, ..Default::default() }
}

fn stamps_request(account_id: String, page_token: String) -> v1::ListAccountStampsRequest {
    v1::ListAccountStampsRequest {
        account_id,
        page_size: READ_BACK_PAGE_RECORDS,
        page_token,
        consistency: STALE,
        ..Default::default()
    }
}
