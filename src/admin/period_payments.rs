//! The forms of `ListPayments` that read a period instead of the table of payments.

use std::time::Duration;

use stampede_domain::{LedgerView as _, Payment};
use stampede_proto::admin::{ListPaymentsRequest, ListPaymentsResponse, StatementScope};
use stampede_proto::v1;
use stampede_storage::{Page, RocksView, StorageError};
use stampede_transport::errors::Failure;
use stampede_transport::wire::filters::PaymentFilter;
use stampede_transport::wire::{self, validate};

use super::Admin;

impl Admin {
    /// Serves a request that has `by_time`.
    pub(super) async fn payments_by_time(
        &self,
        request: &ListPaymentsRequest,
        within: Duration,
    ) -> Result<ListPaymentsResponse, Failure> {
        let size = validate::page_size(request.page_size)?;
        let filter = validate::payment_filter(request)?;
        let shown = format!("by time {filter:?} {:?}", self.handler.drill());

        let read = move |view: &RocksView, from: &[u8]| {
            let period = filter.recorded.from..filter.recorded.until;
            let page = view.recorded_payments_page(&period, filter.gateway.as_ref(), from, size)?;
            Ok(Page { records: select(view, &filter, page.records)?, next: page.next })
        };
        let (mark, payments, next_page_token) =
            self.lists.page(&self.handler, &request.page_token, shown, within, read).await?;
        Ok(ListPaymentsResponse {
            mark: Some(mark),
            payments,
            next_page_token,
            statement_orders_read: None,
        })
    }

    /// Serves a request whose `statement` is `scope`.
    pub(super) async fn payments_of_statement(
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
            let response = ListPaymentsResponse {
                payments: select(view, &filter, page.payments)?,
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

/// Converts the payments that match `filter`, each with its refund.
fn select(
    view: &RocksView,
    filter: &PaymentFilter,
    payments: Vec<Payment>,
) -> Result<Vec<v1::Payment>, StorageError> {
    let context = wire::refund_context(&view.totals()?);
    let mut selected = Vec::new();
    for payment in payments {
        if let Some(found) = filter.select(view, payment)? {
            selected.push(wire::payment_with_refund(view, &found, &context)?);
        }
    }
    Ok(selected)
}
