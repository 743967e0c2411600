//! The start and stop of the clients that are not buyers.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use stampede_chaos_history::HistoryClosed;
use stampede_chaos_scenario::{Scenario, Share};
use stampede_chaos_traffic::auditor::Auditor;
use stampede_chaos_traffic::clerk::Clerk;
use stampede_chaos_traffic::prefill::Prefill;
use stampede_chaos_traffic::{Workload, incidents, operator};
use stampede_chaos_util::slowdown;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// The actors that run alongside the buyers: the operator, the refund clerk, the auditor, and the
/// client that retries prefilled requests.
pub(crate) struct BackgroundActors {
    stop: watch::Sender<bool>,
    operator: JoinHandle<Result<(), HistoryClosed>>,
    series_operator: JoinHandle<Result<(), HistoryClosed>>,
    clerk: JoinHandle<Result<(), HistoryClosed>>,
    auditor: JoinHandle<Result<(), HistoryClosed>>,
    retrier: JoinHandle<Result<(), HistoryClosed>>,
}

impl BackgroundActors {
    pub(crate) fn start(
        workload: &Arc<Workload>,
        scenario: &Scenario,
        seed: u64,
        epoch_ms: u64,
    ) -> Self {
        let (stop, stopped) = watch::channel(false);
        // The operator sets the void policy, unless a prefill has already set it.
        let policy = scenario.traffic.policy.filter(|_| scenario.traffic.prefill == 0);
        // The policy is set halfway through the traffic. A bulk load has no known length, so there
        // the policy is set after the warm-up.
        let delay = if scenario.traffic.bulk.is_some() {
            scenario.phases.warm_up.get()
        } else {
            scenario.traffic_length() / 2
        };
        // With automatic refunds, the policy is set at once, so that there are partial refunds from
        // the start. Only those can expose a duplicate: a gateway pays a refund twice only if it is
        // at most half of the payment.
        let delay = if scenario.refunds.is_some() { Duration::ZERO } else { delay };
        let operators_workload = Arc::clone(workload);
        let operator = tokio::spawn(async move {
            let Some(policy) = policy else { return Ok(()) };
            tokio::time::sleep(delay).await;
            operator::set_policy(&operators_workload, &policy).await
        });
        let series_operator = start_series_operator(workload, scenario);
        let share = scenario.traffic.shares.settle_refund;
        let clerk = Clerk::new(workload, seed, share, scenario.traffic.shares.wrong_settlement);
        let clerk_stopped = stopped.clone();
        // Approvals are not tested in three cases. A prefill makes the ledger too large, because
        // the model copies its ledger to check an entry that lacks approval. Automatic refunds set
        // their own refund policy. A restore could lose the policy that requires approvals.
        let has_approvals = scenario.refunds.is_none()
            && scenario.disaster.is_none()
            && scenario.traffic.prefill == 0;
        let clerks_workload = Arc::clone(workload);
        let sets_refund_policy =
            scenario.calls.account_buyers.is_some() && scenario.refunds.is_none();
        let clerk = tokio::spawn(async move {
            if has_approvals && clerks_workload.client.has_second_clerk {
                incidents::enter_with_approval(&clerks_workload).await?;
            } else if sets_refund_policy {
                operator::set_refund_policy(&clerks_workload).await?;
            }
            if share == Share::default() { Ok(()) } else { clerk.work(clerk_stopped).await }
        });
        let retrier =
            tokio::spawn(Prefill::new(workload, scenario, seed, epoch_ms).retry(stopped.clone()));
        let auditor = Auditor::new(workload, scenario, seed, epoch_ms);
        let auditor = tokio::spawn(async move {
            match auditor {
                Some(auditor) => auditor.work(stopped).await,
                None => Ok(()),
            }
        });
        Self { stop, operator, series_operator, clerk, auditor, retrier }
    }

    /// Stops the actors, and aborts any that takes longer than `wait`. The calls that an aborted
    /// actor has in flight become unknown, and are looked up later. Returns a problem if the
    /// prefill's requests were not all repeated.
    pub(crate) async fn stop(self, wait: Duration) -> anyhow::Result<Option<String>> {
        self.stop.send_replace(true);
        for actor in [self.operator, self.series_operator, self.clerk, self.auditor] {
            finish_or_abort(actor, wait).await?;
        }
        let has_repeated_all = finish_or_abort(self.retrier, wait).await?;
        Ok((!has_repeated_all).then(|| {
            format!("the prefill's requests were not all repeated within {} s", wait.as_secs())
        }))
    }
}

fn start_series_operator(
    workload: &Arc<Workload>,
    scenario: &Scenario,
) -> JoinHandle<Result<(), HistoryClosed>> {
    let workload = Arc::clone(workload);
    let series = scenario.traffic.series.last().filter(|_| scenario.calls.stop_series).cloned();
    let traffic_length = scenario.traffic_length();

    tokio::spawn(async move {
        let Some(series) = series else { return Ok(()) };
        operator::stop_series(&workload, &series, traffic_length).await
    })
}

/// Returns whether the actor finished.
async fn finish_or_abort(
    mut actor: JoinHandle<Result<(), HistoryClosed>>,
    wait: Duration,
) -> anyhow::Result<bool> {
    let Ok(worked) = slowdown::timeout(wait, &mut actor).await else {
        actor.abort();
        return Ok(false);
    };
    worked.context("a background actor panicked")??;
    Ok(true)
}
