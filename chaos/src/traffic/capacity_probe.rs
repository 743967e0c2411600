//! The capacity probe, which measures how many orders a second the cluster serves on this machine.
//! Scenarios scale their load by the result, so that on any machine a rush stays within the
//! capacity and a surge exceeds it.
//!
//! The probe runs before the arrivals, as a closed loop with enough concurrent buyers to keep the
//! cluster busy. Its buyers are recorded and checked like all others, and never get ahead of the
//! rate that the plan states.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::future::BoxFuture;
use stampede_chaos_history::HistoryClosed;
use stampede_chaos_scenario::limits::{CAPACITY_PROBE_LENGTH, CAPACITY_PROBE_WARM_UP};
use stampede_chaos_scenario::{Rate, Scenario, Share, Span};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Workload, buyer, plan};
use crate::limits;

/// Keeps the probe's buyer numbers apart from those of the arrivals.
const FIRST_BUYER: u32 = 1 << 29;

/// Returns the orders issued a second. All buyers have left when it returns.
///
/// # Errors
/// None was issued, or the history can no longer be written.
pub fn measure_capacity<'a>(
    workload: &'a Arc<Workload>,
    scenario: &'a Scenario,
    rate_max: Rate,
    seed: u64,
    epoch_ms: u64,
) -> BoxFuture<'a, anyhow::Result<u32>> {
    Box::pin(async move {
        let (scenario, concurrency) = probe_scenario(scenario);
        let scenario = Arc::new(scenario);
        let next = Arc::new(AtomicU32::new(0));
        let start = Instant::now();
        let end = start + CAPACITY_PROBE_LENGTH;
        let mut buyers = JoinSet::new();
        for _ in 0..concurrency {
            let workload = Arc::clone(workload);
            let scenario = Arc::clone(&scenario);
            let next = Arc::clone(&next);
            buyers.spawn(async move {
                while Instant::now() < end {
                    let nth = next.fetch_add(1, Ordering::Relaxed);
                    let Some(after) = earliest_start(nth, rate_max) else { break };
                    if start.elapsed() < after {
                        sleep_until(start + after).await;
                    }

                    let now_ns = workload.now_ns();
                    let number = FIRST_BUYER + nth;
                    let plan = plan::buyer(&scenario, seed, number, epoch_ms + now_ns / 1_000_000);
                    buyer::buy(&workload, plan, now_ns).await?;
                }
                Ok::<(), HistoryClosed>(())
            });
        }
        sleep(CAPACITY_PROBE_WARM_UP).await;
        let from = Instant::now();
        let before = workload.gauges.issued.load(Ordering::Relaxed);
        sleep_until(end).await;
        let issued = workload.gauges.issued.load(Ordering::Relaxed) - before;
        let took_ms = u64::try_from(from.elapsed().as_millis())
            .context("the probe's duration is out of range")?;
        while let Some(left) = buyers.join_next().await {
            left.context("a buyer panicked")??;
        }
        ensure!(
            issued > 0,
            "the cluster issued nothing in {took_ms} ms, before any fault was injected"
        );
        u32::try_from(issued * 1_000 / took_ms.max(1))
            .context("the measured capacity is out of range")
    })
}

/// The time before which this buyer may not start. `None` if the probe is over by then.
fn earliest_start(nth: u32, rate_max: Rate) -> Option<Duration> {
    let after = Duration::from_secs(nth.into()) / rate_max.per_second();
    (after < CAPACITY_PROBE_LENGTH).then_some(after)
}

/// Returns the scenario that the probe's buyers follow, and the number of buyers. With a bound on
/// the goodput, they behave like all others, because V22 compares the probe's goodput with the
/// surge's. Otherwise they never pause, so that the probe measures the cluster and not the think
/// time.
fn probe_scenario(scenario: &Scenario) -> (Scenario, u32) {
    let mut probe = scenario.clone();
    let traffic = &mut probe.traffic;
    if scenario.bounds.goodput_share.is_some() {
        return (probe, limits::SURGE_PROBE_BUYERS);
    }
    for pause in [
        &mut traffic.think_time_max,
        &mut traffic.notice_delay_max,
        &mut traffic.repeat_delay_max,
        &mut traffic.void_delay_max,
    ] {
        *pause = Span::default();
    }
    traffic.shares.pay_late = Share::default();
    (probe, limits::CAPACITY_PROBE_BUYERS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_starts_no_more_buyers_than_the_plan_states() {
        let rate_max = Scenario::load("leader-kill").unwrap().0.probe_rate_max().unwrap();
        let starts: Vec<_> = (0..).map_while(|nth| earliest_start(nth, rate_max)).collect();

        assert_eq!(starts.iter().filter(|after| after.as_secs() == 0).count(), 2_400);
        assert_eq!(starts.len(), 24_000);
    }
}
