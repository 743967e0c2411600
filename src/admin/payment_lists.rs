//! `ListPayments`: chooses the index, the table or the part of the audit trail that a page reads.

use std::time::Duration;

use stampede_api::wire::filters::PaymentFilter;
use stampede_api::wire::{self, validate};
use stampede_domain::refund::status::RefundContext;
use stampede_domain::{LedgerView as _, Payment};
use stampede_net::errors::Failure;
use stampede_proto::admin::{ListPaymentsRequest, ListPaymentsResponse, StatementScope};
use stampede_proto::v1;
use stampede_storage::{Page, RocksView, SortedKeys, StorageError};

use super::Admin;

impl Admin {
    pub(super) async fn payments_page(
        &self,
        request: &ListPaymentsRequest,
        within: Duration,
    ) -> Result<ListPaymentsResponse, Failure> {
        if let Some(scope) = &request.statement {
            return self.payments_of_statement(request, scope, within).await;
        }
        let size = validate::page_size(request.page_size)?;
        let filter = validate::payment_filter(request)?;
        let is_by_time = request.by_time;
        let shown = format!("{filter:?} {is_by_time} {:?}", self.handler.drill());

        let read = move |view: &RocksView, sorted: &mut SortedKeys, from: &[u8]| {
            let context = wire::refund_context(&view.totals()?);
            let pick = |payment: Payment| select(view, &filter, &context, payment);
            let period = filter.recorded.from..filter.recorded.until;
            let gateway = filter.gateway.as_ref();
            if is_by_time {
                view.recorded_payments_page(&period, gateway, from, size, pick)
            } else if let Some(order) = filter.order {
                view.order_payments_page(order, from, size, pick)
            } else if let Some(account) = &filter.account {
                view.account_payments_page(account, sorted, from, size, pick)
            } else {
                view.period_payments_page(&period, gateway, sorted, from, size, pick)
            }
        };
        let (mark, payments, next_page_token) =
            self.lists.sorted_page(&self.handler, &request.page_token, shown, within, read).await?;
        Ok(ListPaymentsResponse {
            mark: Some(mark),
            payments,
            next_page_token,
            statement_orders_read: None,
        })
    }

    /// Serves a request whose `statement` is `scope`.
    async fn payments_of_statement(
        &self,
        request: &ListPaymentsRequest,
        scope: &StatementScope,
        within: Duration,
    ) -> Result<ListPaymentsResponse, Failure> {
        let size = validate::page_size(request.page_size)?;
        let filter = validate::payment_filter(request)?;
        let query = validate::statement_query(scope)?;
        // The orders are left out, because they change from page to page.
        let fixed = (&query.gateway, &query.period, query.has_transfers);
        let shown = format!("statement {fixed:?} {filter:?} {:?}", self.handler.drill());

        // The whole response is the page's only record.
        let read = move |view: &RocksView, from: &[u8]| {
            let context = wire::refund_context(&view.totals()?);
            let Some(page) = view.statement_page(&query, &context, from, size)? else {
                return Ok(Page { records: Vec::new(), next: None });
            };
            let mut payments = Vec::new();
            for payment in page.payments {
                payments.extend(select(view, &filter, &context, payment)?);
            }
            let response = ListPaymentsResponse {
                payments,
                statement_orders_read: Some(page.orders_read as u64),
                ..ListPaymentsResponse::default()
            };
            Ok(Page { records: vec![response], next: page.next })
        };
        let (mark, mut records, next_page_token) =
            self.lists.page(&self.handler, &request.page_token, shown, within, read).await?;
        let response = records.pop().unwrap_or_default();
        Ok(ListPaymentsResponse { mark: Some(mark), next_page_token, ..response })
    }
}

/// Converts the payment with its refund, if it matches `filter`.
fn select(
    view: &RocksView,
    filter: &PaymentFilter,
    context: &RefundContext,
    payment: Payment,
) -> Result<Option<v1::Payment>, StorageError> {
    let selected = filter.select(view, payment)?;
    selected.map(|found| wire::payment_with_refund(view, &found, context)).transpose()
}
