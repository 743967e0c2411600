//! The prefill, which gives a run old data: paid orders that are placed before the warm-up, and
//! sent again during the run.
//!
//! Its calls are recorded and checked like all others.

use std::sync::Arc;

use anyhow::{Context, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::sync::watch;

use super::charge::{Charge, payment_name};
use super::retry::RetryableCall;
use super::{Workload, plan};
use crate::client::{Gateway, Transport};
use crate::history::{HistoryClosed, Outcome, Purpose, Request};
use crate::limits;
use crate::scenario::Scenario;

/// Keeps these buyers' numbers apart from those of the arrivals and the capacity probe.
const FIRST_BUYER: u32 = 1 << 28;

pub(crate) struct Prefill {
    market: Arc<Workload>,
    scenario: Scenario,
    seed: u64,
    epoch_ms: u64,
}

impl Prefill {
    pub(crate) fn new(market: &Arc<Workload>, scenario: &Scenario, seed: u64, epoch_ms: u64) -> Self {
        Self { market: Arc::clone(market), scenario: scenario.clone(), seed, epoch_ms }
    }

    /// The nth order, for one stamp of the first series, and its charge. Their ids are older than
    /// any of the run.
    fn purchase(&self, nth: u32) -> (Request, Charge) {
        let (number, traffic) = (FIRST_BUYER + nth, &self.scenario.traffic);
        let buyer =
            plan::buyer(&self.scenario, self.seed, number, self.epoch_ms.saturating_sub((traffic.prefill - nth).into()));
        let (order, first) = (buyer.order, &traffic.series[0]);
        let series = first.code.as_bytes().try_into().expect("checked: three characters");
        let charge = Charge::plain(payment_name(Gateway::Midtrans, number, 1, order), order, first.face_value_idr.into());
        let charge = Charge { first_node: buyer.first_node, way: Transport::Stream, ..charge };
        (Request::PlaceOrder { order, account: buyer.account, series, quantity: 1 }, charge)
    }

    async fn send(&self, purpose: Purpose, request: Request, first_node: usize) -> Result<Option<Outcome>, HistoryClosed> {
        let (session, intended_ns) = (self.market.provider.session(), self.market.client.recorder().now_ns());
        self.market
            .until_known(RetryableCall { session, intended_ns, purpose, request, first_node, way: Transport::Stream })
            .await
    }

    /// Places and pays every order.
    ///
    /// # Errors
    /// The cluster does not accept one.
    pub(crate) async fn fill(&self) -> anyhow::Result<()> {
        let buy = |nth| async move {
            let (place, charge) = self.purchase(nth);
            let placed = self.send(Purpose::Traffic, place, charge.first_node).await?;
            ensure!(matches!(placed, Some(Outcome::Written(_))), "an order was not accepted: {placed:?}");
            let paid = self.market.provider.charge(&self.market, charge).await.context("a notification was not delivered")?;
            ensure!(matches!(paid, Outcome::Written(_)), "a payment was not accepted: {paid:?}");
            Ok(())
        };
        stream::iter(0..self.scenario.traffic.prefill).map(buy).buffer_unordered(limits::PREFILL_BUYERS).try_collect().await
    }

    /// Sends random orders and their payments again, until `stop`.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub(crate) async fn retry(self, stop: watch::Receiver<bool>) -> Result<(), HistoryClosed> {
        let (orders, mut rng) = (self.scenario.traffic.prefill, ChaCha8Rng::seed_from_u64(self.seed));
        while orders > 0 && !*stop.borrow() {
            let (place, charge) = self.purchase(rng.random_range(0..orders));
            for request in [place, charge.notice()] {
                self.send(Purpose::Duplicate, request, charge.first_node).await?;
            }
            tokio::time::sleep(limits::PREFILL_RETRY_INTERVAL).await;
        }
        Ok(())
    }
}
