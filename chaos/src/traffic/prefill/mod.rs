//! The prefill, which gives a run old data: requests of every kind that are sent before the
//! warm-up, and again during the run.
//!
//! Ordinary buyers come first. Plain paid orders follow, and push the first buyers' records out of
//! the nodes' memory. All calls are recorded and checked like any others.

mod old_requests;

use std::sync::Arc;

use anyhow::{Context, ensure};
use futures_util::future::BoxFuture;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::{Gateway, Transport};
use stampede_chaos_history::{HistoryClosed, Outcome, Purpose, Request};
use stampede_chaos_scenario::{Scenario, Share};
use tokio::sync::watch;

use self::old_requests::Sample;
use super::charge::{Charge, payment_name};
use super::documents::accounts::AccountBuyer;
use super::retry::RetryableCall;
use super::{Workload, buyer, operator, plan, run_concurrently};
use crate::limits;

pub(super) use self::old_requests::OldRequests;

/// Keeps these buyers' numbers apart from those of the arrivals and the capacity probe.
const FIRST_BUYER: u32 = 1 << 28;

pub struct Prefill {
    workload: Arc<Workload>,
    scenario: Scenario,
    seed: u64,
    epoch_ms: u64,
}

impl Prefill {
    pub fn new(workload: &Arc<Workload>, scenario: &Scenario, seed: u64, epoch_ms: u64) -> Self {
        Self { workload: Arc::clone(workload), scenario: scenario.clone(), seed, epoch_ms }
    }

    /// The `nth` prefill order, for one stamp of the first series, and its charge. The order's id
    /// has an earlier time than the ids of the run's own orders.
    fn purchase(&self, nth: u32) -> (Request, Charge) {
        let number = FIRST_BUYER + nth;
        let traffic = &self.scenario.traffic;
        let buyer = plan::buyer(
            &self.scenario,
            self.seed,
            number,
            self.epoch_ms.saturating_sub((traffic.prefill - nth).into()),
        );
        let order = buyer.order;
        let first = &traffic.series[0];
        let series = plan::code_of(first);
        let payment = payment_name(Gateway::Midtrans, number, 1, order);
        let charge = Charge::plain(payment, order, first.face_value_idr.into());
        let charge = Charge { first_node: buyer.first_node, way: Transport::Stream, ..charge };
        (Request::PlaceOrder { order, account: buyer.account, series, quantity: 1 }, charge)
    }

    async fn send(
        &self,
        purpose: Purpose,
        request: Request,
        first_node: usize,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let call = self.workload.call(self.workload.provider.session(), purpose, request);
        self.workload
            .until_known(RetryableCall { first_node, way: Transport::Stream, ..call })
            .await
    }

    /// Runs one ordinary buyer. If the scenario has a clerk, the buyer's refunds are paid at once.
    async fn buy_as_usual(&self, nth: u32) -> Result<(), HistoryClosed> {
        let workload = &self.workload;
        let number = FIRST_BUYER + self.scenario.traffic.prefill + nth;
        let now_ns = workload.now_ns();
        let plan =
            plan::buyer(&self.scenario, self.seed, number, self.epoch_ms + now_ns / 1_000_000);
        let payments: Vec<_> = plan.payments.iter().map(|charge| charge.payment.clone()).collect();
        buyer::buy(workload, plan, now_ns).await?;
        let has_clerk = self.scenario.traffic.shares.settle_refund > Share::default();
        for payment in payments
            .iter()
            .filter(|payment| has_clerk && !workload.provider.is_kept_from_clerk(payment))
        {
            workload.pay_if_due(payment).await?;
        }
        Ok(())
    }

    async fn send_every_kind(&self) -> Result<(), HistoryClosed> {
        let workload = &self.workload;
        let scenario = &self.scenario;
        if let Some(policy) = &scenario.traffic.policy {
            operator::set_policy(workload, policy).await?;
        }
        let accounts = scenario.calls.account_buyers.map_or(0, |_| limits::OLD_ACCOUNT_BUYERS);
        let with_account = |nth| {
            Box::pin(AccountBuyer::new(workload, scenario, (self.seed, self.epoch_ms), nth).run())
        };
        run_concurrently(limits::PREFILL_BUYERS, (0..accounts).map(with_account)).await?;
        let buyers = 0..scenario.traffic.prefill.min(limits::OLD_BUYERS_MAX);
        run_concurrently(limits::PREFILL_BUYERS, buyers.map(|nth| self.buy_as_usual(nth))).await
    }

    /// Sends requests of every kind, and then places and pays every order.
    ///
    /// # Errors
    /// The cluster does not accept one.
    pub fn fill(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            self.send_every_kind().await?;
            let buy = |nth| async move {
                let (place, charge) = self.purchase(nth);
                let placed = self.send(Purpose::Traffic, place, charge.first_node).await?;
                ensure!(
                    matches!(placed, Some(Outcome::Written(_))),
                    "an order was not accepted: {placed:?}"
                );
                let paid = self
                    .workload
                    .provider
                    .charge(&self.workload, charge)
                    .await
                    .context("a notification was not delivered")?;
                ensure!(
                    matches!(paid, Outcome::Written(_)),
                    "a payment was not accepted: {paid:?}"
                );
                Ok(())
            };
            let orders = 0..self.scenario.traffic.prefill;
            run_concurrently(limits::PREFILL_BUYERS, orders.map(buy)).await
        })
    }

    /// Repeats random prefilled orders and their payments until `stop`, and repeats each sampled
    /// request once. The rest of the sample is sent after `stop`, so that a slow machine tests as
    /// many requests as a fast one.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub fn retry(
        self,
        stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, Result<(), HistoryClosed>> {
        Box::pin(async move {
            let orders = self.scenario.traffic.prefill;
            let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
            let mut old = self
                .workload
                .old_requests
                .as_ref()
                .map(OldRequests::take)
                .unwrap_or_default()
                .into_iter();
            while orders > 0 && !*stop.borrow() {
                let (place, charge) = self.purchase(rng.random_range(0..orders));
                for request in [place, charge.notice()] {
                    self.send(Purpose::Duplicate, request, charge.first_node).await?;
                }
                self.repeat(old.by_ref().take(limits::OLD_REQUESTS_AT_ONCE).collect()).await?;
                tokio::time::sleep(limits::PREFILL_RETRY_INTERVAL).await;
            }
            self.repeat(old.collect()).await
        })
    }

    async fn repeat(&self, requests: Sample) -> Result<(), HistoryClosed> {
        let repeat = |(request, way)| async move {
            self.workload.insist(Purpose::Duplicate, request, way).await.map(drop)
        };
        run_concurrently(limits::OLD_REQUESTS_IN_FLIGHT_MAX, requests.into_iter().map(repeat)).await
    }
}
