//! Lease keeper: decides on the leader when to renew or check the lease, and how large the lease
//! should be. `renewal` then updates the target and the ledger.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use stampede_admin::limits::LEASE_TICK;
use stampede_base::exit::Failure;
use stampede_domain::description::Effect;
use stampede_domain::recovery::SerialLeases;
use stampede_domain::{Action, LedgerView as _, Order, OrderId, Series, SeriesCode};
use stampede_storage::{LedgerStore as _, RocksView, StorageError};
use tokio::time::{Instant, sleep};

use super::renewal::Progress;
use super::sizing::{Sales, Stock};
use super::task::Task;
use crate::limits::{LEASE_DEMAND_LIFETIME, LEASE_IDLE_TICK, LEASE_RETRY_DELAY};

pub(super) struct Keeper<'a> {
    pub(super) task: &'a Task,
    sales: Sales,
    /// The largest refused order of each series.
    demands: BTreeMap<SeriesCode, Demand>,
    /// The Raft term, lease revision and time of the last check that found nothing to change.
    settled: Option<(u64, u64, Instant)>,
    retry_at: Instant,
}

/// An order that was refused, or whose late payment was refused, because the lease was too small.
struct Demand {
    order: OrderId,
    quantity: u64,
    at: Instant,
}

impl<'a> Keeper<'a> {
    pub(super) fn new(task: &'a Task) -> Self {
        let sales = Sales::new(task.settings.lease_ahead);
        Self { task, sales, demands: BTreeMap::new(), settled: None, retry_at: Instant::now() }
    }

    pub(super) async fn run(mut self) {
        loop {
            let term =
                self.task.node.replica().leader_term().filter(|_| !self.task.stats.is_held());
            // A read error can be ignored here, because other code stops the node on such errors.
            let pause = match (self.observe().ok().flatten(), term) {
                (Some((leases, series)), Some(term)) => {
                    self.lead(term, &leases, &series).await;
                    LEASE_TICK
                }
                _ => {
                    *self.task.stats.lease_failure.lock() = None;
                    LEASE_IDLE_TICK
                }
            };
            sleep(pause).await;
        }
    }

    /// Reads this node's ledger. Returns `None` if there is no lease to keep. Followers run this
    /// too, so that a new leader already knows the sales rates.
    fn observe(&mut self) -> Result<Option<(SerialLeases, Vec<Series>)>, StorageError> {
        let view = self.task.node.ledger().view();
        let recovery = view.totals()?.recovery;
        if recovery.terms.is_rehearsal {
            self.task.stats.hints.is_enabled.store(false, Ordering::Relaxed);
            return Ok(None);
        }
        if recovery.leases.target.is_none() && self.task.lease_location().is_none() {
            return Ok(None);
        }
        let series = view.all_series()?;
        let now = Instant::now();
        self.sales.observe(&series, now);
        let window = self.task.settings.lease_ahead.as_secs_f64();
        let rate =
            |series: &Series| (series.code, self.sales.expected(series, now) as f64 / window);
        *self.task.stats.rates.lock() = series.iter().map(rate).collect();
        self.update_demands(&view, now)?;
        Ok(Some((recovery.leases, series)))
    }

    fn update_demands(&mut self, view: &RocksView, now: Instant) -> Result<(), StorageError> {
        for command in self.task.node.take_beyond_lease() {
            let Some(description) = command.real_action().map(Action::describe) else { continue };
            let Some(order) = description.order else { continue };
            let (series, quantity) = match description.effect {
                Effect::Order { series, quantity } => (series, quantity),
                Effect::Payment(_) => {
                    let Some(placed) = view.get::<Order>(&order)? else { continue };
                    (placed.series, placed.quantity)
                }
                // Other commands need at most one serial, for a replacement code. Any renewal
                // provides that much.
                _ => continue,
            };
            let demand = Demand { order, quantity: quantity.get().into(), at: now };
            if self.demands.get(&series).is_none_or(|known| known.quantity <= demand.quantity) {
                self.demands.insert(series, demand);
            }
        }
        for (series, demand) in std::mem::take(&mut self.demands) {
            let is_met = view
                .get::<Order>(&demand.order)?
                .is_some_and(|order| order.is_awaiting_payment() || order.issue().is_some());
            if !is_met && now - demand.at < LEASE_DEMAND_LIFETIME {
                self.demands.insert(series, demand);
            }
        }
        Ok(())
    }

    async fn lead(&mut self, term: u64, leases: &SerialLeases, series: &[Series]) {
        let stats = &self.task.stats;
        let interval = self.task.settings.poll_interval;
        let is_settled = self.settled.is_some_and(|(settled_term, revision, at)| {
            settled_term == term && revision == leases.revision && at.elapsed() < interval
        });
        let must_wait = !self.task.node.level().sells() || Instant::now() < self.retry_at;
        if must_wait || (is_settled && !self.is_short(series)) {
            return;
        }
        self.settled = None;
        match self.reconcile(leases).await {
            Ok(Progress::Settled) => {
                self.settled = Some((term, leases.revision, Instant::now()));
                *stats.lease_failure.lock() = None;
            }
            Ok(Progress::Unfinished) => {}
            Err(_) if self.task.node.replica().leader_term() != Some(term) => {}
            Err(failure) => {
                let is_urgent = leases.target.is_some() && self.is_short(series);
                let delay = if is_urgent { interval.min(LEASE_RETRY_DELAY) } else { interval };
                self.retry_at = Instant::now() + delay;
                stats.failures.add(1);
                if stats.lease_failure.lock().replace(failure.clone()).is_none() {
                    let Failure { message, next, .. } = failure;
                    tracing::warn!(
                        event = "lease_failed",
                        reason = message,
                        next,
                        "the serial lease is not kept"
                    );
                }
            }
        }
    }

    /// Returns the stock of `series`, and the number of stamps that its next lease should cover.
    /// The series' largest refused order is counted as reserved stock.
    fn need(&self, series: &Series) -> (Stock, u64) {
        let refused_stamps = self.demands.get(&series.code).map_or(0, |demand| demand.quantity);
        let stock = Stock::from_series(series).with_order(refused_stamps);
        let expected_sales = self.sales.expected(series, Instant::now());
        (stock, expected_sales.max(self.task.settings.lease_stamps_min))
    }

    pub(super) fn is_short(&self, series: &[Series]) -> bool {
        series.iter().any(|series| {
            let (stock, wanted) = self.need(series);
            stock.is_short(series.recovery.ceiling, wanted)
        })
    }

    pub(super) fn next_ceiling(&self, series: &Series) -> u64 {
        let (stock, wanted) = self.need(series);
        stock.ceiling(wanted).max(series.recovery.ceiling)
    }
}
