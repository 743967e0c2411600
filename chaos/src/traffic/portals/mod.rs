//! The traffic of a scenario with `[portals]`, besides their buyers: the operator's `quotas`, the
//! `flood` of a noisy portal, and each portal's `events` with its `receiver` of webhooks.
//!
//! The responses and webhooks are written to `portals.bin`, from which V32 and V33 are checked.

mod events;
mod flood;
mod quotas;
mod receiver;
mod restore;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::{Context, ensure};
use futures_util::future::{BoxFuture, OptionFuture};
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_client::{Channel, NodeAddress, channel, outcome_of_status};
use stampede_chaos_history::delimited::SharedWriter;
use stampede_chaos_history::wire::portals::{Entry, Seen};
use stampede_chaos_history::{OrderId, Outcome, RunFolder};
use stampede_chaos_scenario::{Portals, Scenario};
use stampede_chaos_util::slowdown::{Deadline, timeout};
use stampede_chaos_util::task_group::TaskGroup;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};
use tonic::{Response, Status};

use super::Workload;
use crate::limits;
use crate::plan::order_id_at;

pub struct PortalTraffic {
    workload: Arc<Workload>,
    scenario: Scenario,
    terms: Portals,
    seed: u64,
    epoch_ms: u64,
    admins: Vec<Channel>,
    /// Counts the calls, so that each one starts at the next node.
    calls: AtomicUsize,
    evidence: SharedWriter,
    /// One for each portal, if the scenario has webhooks.
    feeds: Vec<events::Feed>,
    connections: TaskGroup,
    /// Once this is set, every endpoint accepts every webhook.
    is_healed: AtomicBool,
    /// Gets a permit for each of the operator's changes under load.
    changes_made: Semaphore,
}

impl PortalTraffic {
    /// Sets the default quota and the endpoints. Returns `None` if the scenario has no portals.
    pub fn start<'a>(
        workload: &'a Arc<Workload>,
        scenario: &'a Scenario,
        nodes: &'a [NodeAddress],
        folder: &'a RunFolder,
        (seed, epoch_ms): (u64, u64),
    ) -> BoxFuture<'a, anyhow::Result<Option<Arc<Self>>>> {
        Box::pin(async move {
            let Some(terms) = scenario.portals else { return Ok(None) };
            let feeds = terms.webhooks.map_or(0, |_| terms.count);
            let traffic = Arc::new(Self {
                workload: Arc::clone(workload),
                scenario: scenario.clone(),
                terms,
                seed,
                epoch_ms,
                admins: nodes.iter().map(|node| channel(&node.admin, &node.door)).collect(),
                calls: AtomicUsize::new(0),
                evidence: SharedWriter::create(&folder.portals())
                    .context("creating portals.bin")?,
                feeds: (0..feeds).map(events::Feed::new).collect(),
                connections: TaskGroup::new(limits::ENDPOINT_CONNECTIONS_MAX),
                is_healed: AtomicBool::new(false),
                changes_made: Semaphore::new(0),
            });
            traffic.set_default_quota().await.context("setting the default quota")?;
            traffic.set_endpoints().await.context("setting the portals' endpoints")?;
            Ok(Some(traffic))
        })
    }

    /// Runs from the start of the warm-up until the last buyer has arrived.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, anyhow::Result<()>> {
        Box::pin(async move {
            let start = Instant::now();
            let phases = self.scenario.phases;
            let faults_start = start + phases.warm_up.get();
            let faults = faults_start..faults_start + phases.faults.get();
            // A disaster waits until the quotas are changed and the secret is rotated, to test that
            // the restore keeps both changes. With a disaster, make the changes as early as
            // possible.
            let change_at = match self.scenario.disaster {
                Some(_) => faults.start,
                None => faults.start + phases.faults.get() / 4,
            };
            let end = faults.end + phases.settle.get();
            let (flooded, changed, read) = tokio::join!(
                OptionFuture::from(self.terms.flood.map(|flood| self.flood(flood, faults))),
                self.watch_and_change_quotas(change_at, end),
                self.follow_events(change_at, end),
            );
            flooded.transpose()?;
            changed.context("changing the quotas")?;
            read.context("following the portals' events")
        })
    }

    /// Collects the final quotas and events, once the ledger is at rest at `log_index`. This
    /// changes the endpoints, and so appends to the log.
    pub fn audit(&self, log_index: u64) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            self.list_quotas().await.context("listing the quotas")?;
            self.finish_events(log_index).await.context("waiting for the portals' events")
        })
    }

    /// Finishes writing `portals.bin`.
    pub fn close(&self) -> anyhow::Result<()> {
        self.evidence.finish().context("writing portals.bin")
    }

    fn record(&self, seen: Seen) {
        self.evidence.write(&Entry { seen: Some(seen) });
    }

    fn now_ms(&self) -> u64 {
        self.workload.now_ms(self.epoch_ms)
    }

    /// A UUID of version 7. `tail` must be unique among the portals' own orders.
    fn order_id(now_ms: u64, tail: u64) -> OrderId {
        // Leave the first three bytes unused, because the UUID's version and variant overwrite
        // parts of them.
        let mut bytes = [0; 10];
        bytes[3..].copy_from_slice(&tail.to_be_bytes()[1..]);
        order_id_at(now_ms, bytes)
    }

    /// Sends an idempotent call to each node in turn, until it succeeds or is refused.
    async fn until_answered<T, F>(
        &self,
        nodes: &[Channel],
        call: impl Fn(Channel) -> F,
    ) -> anyhow::Result<Result<T, Status>>
    where
        F: Future<Output = tonic::Result<Response<T>>>,
    {
        let end = Deadline::after(limits::PORTAL_CALL_DEADLINE);
        let mut next = self.calls.fetch_add(1, Ordering::Relaxed);
        loop {
            let why = match timeout(ADMIN_DEADLINE, call(nodes[next % nodes.len()].clone())).await {
                Ok(Ok(response)) => return Ok(Ok(response.into_inner())),
                Ok(Err(status))
                    if matches!(outcome_of_status(&status, false), Outcome::Refused { .. }) =>
                {
                    return Ok(Err(status));
                }
                Ok(Err(status)) => status.message().to_owned(),
                Err(_) => "no response".to_owned(),
            };
            ensure!(!end.has_passed(), why);
            next += 1;
            sleep(limits::PORTAL_RETRY_PAUSE).await;
        }
    }

    /// As [`Self::until_answered`] at the admin ports, but a refusal is an error too.
    async fn until_served<T, F>(&self, call: impl Fn(Channel) -> F) -> anyhow::Result<T>
    where
        F: Future<Output = tonic::Result<Response<T>>>,
    {
        let answer = self.until_answered(&self.admins, call).await?;
        answer.map_err(|refusal| anyhow::anyhow!("{}", refusal.message()))
    }
}
