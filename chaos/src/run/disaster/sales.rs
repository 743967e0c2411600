//! Orders and payments for the third cluster of a disaster, one at a time and to each node in turn.
//!
//! The checker has no log of the third cluster, so only the cluster's responses count. A call
//! without a response gave its client no serials, and is not repeated.

use std::time::Duration;

use anyhow::Context;
use futures_util::future::join_all;
use stampede_chaos_client::issuance_client;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::order_text;
use stampede_chaos_history::restore::{Complication, SpareFacts, SpareSale};
use stampede_chaos_network::Role;
use stampede_chaos_proto::admin::ListOrdersRequest;
use stampede_chaos_proto::v1::{
    Order, OrderState, PlaceOrderRequest, RecordPaymentRequest, RecordPaymentResponse,
};
use stampede_chaos_scenario::{Scenario, Series};
use stampede_chaos_util::slowdown::{Deadline, timeout};
use tokio::time::sleep;
use tonic::{Response, Status};
use tonic_types::StatusExt;

use super::read_patiently;
use crate::limits;

/// Some of the orders that await their payment.
pub(super) async fn open_orders(node: &Node) -> anyhow::Result<Vec<Order>> {
    let listed = read_patiently(node, |mut admin| async move {
        let page_size = limits::SPARE_OPEN_ORDERS_MAX;
        let states = vec![OrderState::AwaitingPayment.into()];
        admin
            .list_orders(ListOrdersRequest { page_size, states, ..ListOrdersRequest::default() })
            .await
    });
    Ok(listed.await.context("listing the open orders")?.orders)
}

pub(super) struct Seller<'a> {
    nodes: &'a [Node],
    series: &'a Series,
    account: String,
    /// Orders from before the disaster. A halted cluster must refuse their payments too.
    open_orders: &'a [Order],
    turns: usize,
    facts: SpareFacts,
}

impl<'a> Seller<'a> {
    pub(super) fn new(
        nodes: &'a [Node],
        scenario: &'a Scenario,
        complication: Complication,
        open_orders: &'a [Order],
    ) -> Self {
        let series = scenario
            .traffic
            .series
            .iter()
            .max_by_key(|series| series.share.ppm())
            .expect("a scenario has a series");
        let account = format!("{}spare", scenario.cluster.account_prefix());
        let facts =
            SpareFacts { complication, sales: Vec::new(), halted: false, last_refusal: None };
        Self { nodes, series, account, open_orders, turns: 0, facts }
    }

    /// Sells until the cluster has made [`limits::SPARE_SALES`] sales, has halted, or has run out
    /// of time.
    pub(super) async fn sell_some(&mut self, within: Duration) {
        self.sell(limits::SPARE_SALES, within).await;
    }

    pub(super) async fn sell_until_halted(&mut self) {
        self.sell(usize::MAX, limits::SPARE_DEADLINE).await;
    }

    pub(super) fn into_facts(self) -> SpareFacts {
        self.facts
    }

    async fn sell(&mut self, sales: usize, within: Duration) {
        let deadline = Deadline::after(within);
        while !self.facts.halted && self.facts.sales.len() < sales && !deadline.has_passed() {
            self.take_turn().await;
            self.facts.halted = self.has_halted().await;
            sleep(limits::SPARE_ORDER_INTERVAL).await;
        }
        if self.facts.halted {
            // Try each node once more, to find out whether any still sells after the halt.
            for _ in self.nodes {
                self.take_turn().await;
            }
        }
    }

    /// Whether at least half of the nodes have halted. Nodes halt one by one, and the cluster may
    /// sell for as long as a majority has not halted.
    async fn has_halted(&self) -> bool {
        let statuses = join_all(self.nodes.iter().map(Node::status_patiently)).await;
        let halted = statuses.iter().flatten().filter(|status| status.fork.is_some()).count();
        halted * 2 >= self.nodes.len()
    }

    /// Pays an old order, and places and pays a new one.
    async fn take_turn(&mut self) {
        let turn = self.turns;
        let nodes = self.nodes;
        let open_orders = self.open_orders;
        self.turns += 1;
        let node = &nodes[turn % nodes.len()];
        if let Some(order) = open_orders.get(turn % open_orders.len().max(1)) {
            self.pay(node, &order.order_id, order.amount_idr).await;
        }
        // The ids count down from the highest value, so they cannot collide with the ids of the
        // load's buyers.
        let order_id = order_text((u128::MAX - turn as u128).to_be_bytes());
        let account_id = self.account.clone();
        let series_code = self.series.code.clone();
        let request =
            PlaceOrderRequest { order_id: order_id.clone(), account_id, series_code, quantity: 1 };
        let address = node.address();
        let mut portal = issuance_client(&address.client, &address.door.in_role(Role::Portal));
        if let Some(placed) = self.call(portal.place_order(request)).await {
            self.pay(node, &order_id, placed.amount_idr).await;
        }
    }

    async fn pay(&mut self, node: &Node, order: &str, amount_idr: i64) {
        let gateway = "midtrans".to_owned();
        let payment_id = format!("spare-{order}");
        let order_id = order.to_owned();
        let request = RecordPaymentRequest {
            gateway,
            payment_id,
            order_id,
            amount_idr,
            ..RecordPaymentRequest::default()
        };
        let address = node.address();
        let mut gateway = issuance_client(&address.client, &address.door.in_role(Role::Clerk));
        let paid = self.call(gateway.record_payment(request)).await;
        let Some(RecordPaymentResponse { receipt, serials: Some(serials), .. }) = paid else {
            return;
        };
        let is_after_halt = self.facts.halted && receipt.is_some_and(|receipt| !receipt.replayed);
        // Each order is recorded once, because a repeated payment returns the same serials.
        if self.facts.sales.iter().all(|sale| sale.order != order) {
            let first_number = serials.first_number;
            let end_number = serials.first_number + u64::from(serials.quantity);
            let order = order.to_owned();
            let series = serials.series_code;
            self.facts.sales.push(SpareSale {
                order,
                series,
                first_number,
                end_number,
                is_after_halt,
            });
        }
    }

    async fn call<T>(
        &mut self,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Option<T> {
        let reason = match timeout(ADMIN_DEADLINE, call).await {
            Ok(Ok(response)) => return Some(response.into_inner()),
            Ok(Err(status)) => status
                .get_details_error_info()
                .map_or_else(|| status.message().to_owned(), |info| info.reason),
            Err(_) => "no response".to_owned(),
        };
        self.facts.last_refusal = Some(reason);
        None
    }
}
