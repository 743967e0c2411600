//! The provider's side of automatic refunds: the APIs of Midtrans and Xendit that the nodes call,
//! the resulting transfers, and the notifications about them.
//!
//! The provider does not keep the nodes from paying twice. Like a real gateway, it refuses to
//! refund more than it received. But it accepts two refunds of half a payment each, and it pays a
//! payout link regardless of any refund. Every step enters the provider's books in the history
//! before a node can learn of it, and V30 checks those books.
//!
//! `http` serves `midtrans` and `xendit`, which read and change the `accounts` unless `losses`
//! interferes. `transfers` moves the money, `recipients` claims the payout links, and `notify`
//! reports the results. `portal` plays the portal, and `policy` the operator.
//!
//! The provider follows the gateways' documentation, and never the product's clients. Comments name
//! their source, which is an SDK or a page of docs.midtrans.com or docs.xendit.co. A page is named
//! by the last part of its address, such as refund-transaction. "Assumption" marks a behaviour that
//! no source describes.

mod accounts;
mod http;
mod losses;
mod midtrans;
mod mishaps;
mod notify;
mod policy;
mod portal;
mod recipients;
#[cfg(test)]
mod tests;
mod transfers;
mod xendit;

use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use anyhow::{Context, ensure};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_chaos_client::{GatewaySecrets, NodeAddress};
use stampede_chaos_scenario::{RefundTimes, Refunds, Scenario};
use stampede_chaos_util::slowdown::Deadline;
use stampede_chaos_util::task_group::TaskGroup;

use self::mishaps::Mishaps;
use self::notify::Notifier;
use self::portal::Portal;
use super::Workload;
use crate::limits;

pub(super) use self::accounts::Accounts;

pub struct RefundProvider {
    workload: Arc<Workload>,
    terms: Refunds,
    seed: u64,
    mishaps: Mishaps,
    times: RefundTimes,
    secrets: GatewaySecrets,
    notifier: Notifier,
    portal: Portal,
    tasks: TaskGroup,
    /// Slow requests, transfers and notifications that are in flight.
    unfinished: AtomicU32,
    /// Transfers that were paid, including those that bounced later.
    paid: AtomicU32,
    low_balance_since: Mutex<Option<Instant>>,
}

impl RefundProvider {
    fn new(
        workload: &Arc<Workload>,
        scenario: &Scenario,
        nodes: &[NodeAddress],
        seed: u64,
    ) -> Option<Arc<Self>> {
        Some(Arc::new(Self {
            workload: Arc::clone(workload),
            terms: scenario.refunds?,
            seed,
            mishaps: Mishaps::default(),
            times: scenario.refund_times(),
            secrets: GatewaySecrets::default(),
            notifier: Notifier::new(nodes),
            portal: Portal::new(nodes),
            tasks: TaskGroup::new(limits::REFUND_TASKS_MAX),
            unfinished: AtomicU32::new(0),
            paid: AtomicU32::new(0),
            low_balance_since: Mutex::default(),
        }))
    }

    /// Serves the APIs and turns automatic refunds on, if the scenario has them.
    ///
    /// # Errors
    /// The nodes cannot reach the tool, or they refuse the refund policy.
    pub fn start<'a>(
        workload: &'a Arc<Workload>,
        scenario: &'a Scenario,
        (nodes, listener): (&'a [NodeAddress], Option<&'a TcpListener>),
        seed: u64,
    ) -> BoxFuture<'a, anyhow::Result<Option<Arc<Self>>>> {
        Box::pin(async move {
            let Some(provider) = Self::new(workload, scenario, nodes, seed) else {
                return Ok(None);
            };
            let listener =
                listener.context("refunds need nodes that the tool started")?.try_clone()?;
            listener.set_nonblocking(true)?;
            provider
                .spawn(Arc::clone(&provider).serve(tokio::net::TcpListener::from_std(listener)?));
            provider.turn_refunds_on().await?;
            provider.spawn(Arc::clone(&provider).run_portal());
            Ok(Some(provider))
        })
    }

    /// Waits until every refund is paid and nothing is in flight, or until none has been paid for
    /// `refunds.stall_max`. V30 reports a refund that is left.
    ///
    /// # Errors
    /// A notification is still not acknowledged.
    pub fn wait_paid(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            let progress =
                || (self.paid.load(Ordering::SeqCst), self.unfinished.load(Ordering::SeqCst));
            let mut paid_before = progress().0;
            let mut stall = Deadline::after(self.terms.stall_max.get());
            while !stall.has_passed() {
                let (paid, unfinished) = progress();
                if unfinished == 0 && self.portal.shows_all_paid().await && progress() == (paid, 0)
                {
                    return Ok(());
                }
                if paid != paid_before {
                    paid_before = paid;
                    stall = Deadline::after(self.terms.stall_max.get());
                }
                tokio::time::sleep(limits::REFUND_INTERVAL).await;
            }
            let left = progress().1;
            ensure!(
                left == 0,
                "{left} notifications of refunds were not acknowledged within refunds.stall_max"
            );
            Ok(())
        })
    }

    /// Closes the books: nothing is served, paid or reported any more.
    pub async fn close(&self) {
        // Repeat the cancellation, because a task may spawn another just as it is cancelled.
        while tokio::time::timeout(limits::REFUND_INTERVAL, self.tasks.send_away()).await.is_err() {
        }
    }

    fn accounts(&self) -> &Accounts {
        &self.workload.provider.accounts
    }

    /// Runs `task` until the books are closed.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let _is_admitted = self.tasks.admit(task);
    }

    /// Like [`Self::spawn`], but the run does not end until `work` has finished.
    fn begin(self: &Arc<Self>, work: impl Future<Output = ()> + Send + 'static) {
        self.unfinished.fetch_add(1, Ordering::SeqCst);
        let provider = Arc::clone(self);
        self.spawn(async move {
            work.await;
            provider.unfinished.fetch_sub(1, Ordering::SeqCst);
        });
    }
}
