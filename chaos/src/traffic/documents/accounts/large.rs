//! One account with many unused orders, which buys and stamps whenever an account buyer arrives.
//!
//! A node keeps up to 16 unused orders in the account's own record, and a longer queue under
//! separate keys. No other buyer is certain to reach that second form.

use std::sync::Arc;

use rand::RngExt;
use stampede_chaos_history::wire::uploads::mark_direct;
use stampede_chaos_history::{HistoryClosed, OrderId, Outcome, Purpose, Request};
use stampede_chaos_model::PORTAL_QUOTA_EXCEEDED;
use stampede_chaos_scenario::Scenario;

use super::{AccountBuyer, Purchase, draw_purchase};
use crate::{Workload, limits};

/// The account's place among the account buyers. It is the last, which no arrival reaches.
const PLACE: u32 = (1 << 25) - 1;

pub(super) struct LargeAccount {
    buyer: AccountBuyer,
    /// The orders that are still to be placed, each with its charge.
    planned: Vec<Purchase>,
    /// The orders that were paid, oldest first.
    paid: Vec<OrderId>,
}

impl LargeAccount {
    pub(super) fn new(
        workload: &Arc<Workload>,
        scenario: &Scenario,
        (seed, epoch_ms): (u64, u64),
    ) -> Self {
        let mut buyer = AccountBuyer::new(workload, scenario, (seed, epoch_ms), PLACE);
        let owner = (buyer.number, &buyer.account);
        let planned = (1..=limits::LARGE_ACCOUNT_ORDERS_MAX)
            .map(|nth| draw_purchase(scenario, owner, nth, epoch_ms, &mut buyer.rng))
            .collect();
        Self { buyer, planned, paid: Vec::new() }
    }

    /// Places one order, or as many as make the account large, and then uses one stamp. The balance
    /// is read after each step. Once all its orders are placed, the account is only read.
    pub(super) async fn visit(&mut self) -> Result<(), HistoryClosed> {
        while self.buy().await? {
            self.buyer.read_balance().await?;
            if self.is_large() {
                self.use_stamp().await?;
                break;
            }
        }
        self.buyer.read_balance().await
    }

    fn is_large(&self) -> bool {
        self.paid.len() >= limits::LARGE_ACCOUNT_ORDERS_MIN
    }

    /// Places and pays the next order. Returns false if it is refused, or if none is left. Until
    /// the account is large, it waits for room in its portal's quota, because this visit may be
    /// the last.
    async fn buy(&mut self) -> Result<bool, HistoryClosed> {
        while let Some((place, charge)) = self.planned.pop() {
            match self.buyer.send(Purpose::Traffic, place).await? {
                Outcome::Written(_) => {
                    self.paid.push(charge.order);
                    self.buyer.pay(charge).await?;
                    return Ok(true);
                }
                Outcome::Refused { reason, .. }
                    if reason == PORTAL_QUOTA_EXCEEDED && !self.is_large() =>
                {
                    tokio::time::sleep(limits::LARGE_ACCOUNT_QUOTA_PAUSE).await;
                }
                _ => break,
            }
        }
        Ok(false)
    }

    /// Takes a stamp from the front of the account's queue, or from an order anywhere in it.
    async fn use_stamp(&mut self) -> Result<Outcome, HistoryClosed> {
        let rng = &mut self.buyer.rng;
        let document = mark_direct(rng.random());
        if rng.random() {
            return self.buyer.stamp(Purpose::Traffic, document, "").await;
        }

        let order = self.paid[rng.random_range(0..self.paid.len())];
        self.buyer.send(Purpose::Traffic, Request::StampDocument { order, document }).await
    }
}
