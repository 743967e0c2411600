//! A portal's reads: the orders and the balance of one account, and the stock.
//!
//! An account can have any number of orders. So its indexes are read one page at a time, which
//! always leaves a read thread free for other calls.

use std::collections::BTreeMap;
use std::time::Duration;

use stampede_domain::{Order, SeriesCode};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_proto::v1;
use stampede_storage::RocksView;

use super::Issuance;
use crate::ledger_node::LedgerNode;
use crate::wire::filters::matches_any;
use crate::wire::{self, validate};

impl<N: LedgerNode> Issuance<N> {
    /// Lists an account's orders. The page token is the position at which an order was placed.
    /// Positions never change and are the same on every node, so a node keeps no state between
    /// pages.
    pub(super) async fn account_orders(
        &self,
        request: &v1::ListAccountOrdersRequest,
        call: &Call,
    ) -> Result<v1::ListAccountOrdersResponse, Failure> {
        let account = validate::account_id(&request.account_id)?;
        let states = validate::order_states(&request.states)?;
        let size = validate::page_size(request.page_size)?;
        let from = validate::page_after(&request.page_token)?;
        call.rights.check_account(&account)?;
        let (mark, view) = self.indexed_view(request.consistency, call.budget).await?;
        let is_wanted = move |order: &Order| matches_any(&states, wire::order_state(&order.state));
        let subject = account.as_str().to_owned();
        let read = move || view.newest_orders_page(&account, from, size, is_wanted);
        let (orders, next) =
            self.handler.look_up_page_about(subject, call.deadline.into(), read).await?;
        Ok(v1::ListAccountOrdersResponse {
            mark: Some(mark),
            orders: orders.iter().map(|order| wire::order(order, Vec::new())).collect(),
            next_page_token: next
                .map(|next| format!("{}.{}", next.log_index, next.offset))
                .unwrap_or_default(),
        })
    }

    pub(super) async fn balance(
        &self,
        request: &v1::GetBalanceRequest,
        call: &Call,
    ) -> Result<v1::GetBalanceResponse, Failure> {
        let account = validate::account_id(&request.account_id)?;
        call.rights.check_account(&account)?;
        let (mark, view) = self.indexed_view(request.consistency, call.budget).await?;
        let mut unused = BTreeMap::<SeriesCode, u64>::new();
        let mut from = None;
        loop {
            let view = view.clone();
            let account = account.clone();
            let subject = account.to_string();
            let read = move || view.balance_page(&account, from);
            let page = if from.is_none() {
                self.handler.look_up(call.deadline.into(), read).await?
            } else {
                self.handler.look_up_page_about(subject, call.deadline.into(), read).await?
            };
            page.unused
                .into_iter()
                .for_each(|(series, stamps)| *unused.entry(series).or_default() += stamps);
            from = page.next;
            if from.is_none() {
                break;
            }
        }
        let series_balance = |(series, unused): (&SeriesCode, &u64)| v1::SeriesBalance {
            series_code: series.to_string(),
            unused: *unused,
        };
        Ok(v1::GetBalanceResponse {
            mark: Some(mark),
            unused: unused.values().sum(),
            series: unused.iter().map(series_balance).collect(),
        })
    }

    pub(super) async fn stock(
        &self,
        request: &v1::GetStockRequest,
        call: &Call,
    ) -> Result<v1::GetStockResponse, Failure> {
        let all_series = |view: &N::View| N::indexed(view).map(RocksView::all_series).transpose();
        let (mark, series) = self
            .handler
            .read(validate::consistency(request.consistency)?, call.budget, all_series)
            .await?;
        Ok(v1::GetStockResponse {
            mark: Some(mark),
            series: series.ok_or_else(no_lists)?.iter().map(wire::series_stock).collect(),
        })
    }

    pub(super) async fn indexed_view(
        &self,
        consistency: i32,
        within: Duration,
    ) -> Result<(v1::ReadMark, RocksView), Failure> {
        let indexed = |view: &N::View| Ok(N::indexed(view).cloned());
        let (mark, view) =
            self.handler.read(validate::consistency(consistency)?, within, indexed).await?;
        Ok((mark, view.ok_or_else(no_lists)?))
    }
}

fn no_lists() -> Failure {
    Failure::new(Reason::LevelTooLow, "this node's store cannot list records")
}
