//! The flood of a noisy portal: batches of orders that it never pays, and retries without a pause.
//!
//! Batches make the flood cheap for the tool, which shares its cores with the nodes. Batches are
//! cheap for the nodes too, so a capacity that was measured with single orders would be far too
//! low. The flood therefore offers a multiple of the number of orders that the cluster has decided
//! (accepted or refused) since the flood began.

use std::ops::Range;
use std::sync::atomic::Ordering;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use stampede_chaos_client::BatchCall;
use stampede_chaos_history::wire::portals::NOISY;
use stampede_chaos_history::{HistoryClosed, Outcome, Purpose, Request};
use stampede_chaos_scenario::Flood;
use tokio::time::{Instant, interval, sleep_until};

use super::PortalTraffic;
use crate::{limits, plan};

/// The flood numbers its orders from here. The operator's orders have lower numbers.
const FIRST_ORDER: u64 = 1 << 32;

/// The total number of orders that a flood may have offered after `elapsed`, given the number that
/// the cluster has `decided`.
fn allowance(flood: Flood, elapsed: std::time::Duration, decided: u64) -> u64 {
    let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
    let batches_min =
        1 + u64::try_from(elapsed.as_millis() / limits::FLOOD_INTERVAL_MAX.as_millis())
            .unwrap_or_default();
    let wanted = decided * u64::from(flood.times_capacity) + batches_min * u64::from(flood.batch);
    wanted.min(elapsed_ms * u64::from(flood.orders.per_second()) / 1_000)
}

impl PortalTraffic {
    /// Floods the cluster during `time`, and then waits for the calls that are still in flight.
    pub(super) async fn flood(
        &self,
        flood: Flood,
        time: Range<Instant>,
    ) -> Result<(), HistoryClosed> {
        sleep_until(time.start).await;
        let workload = &self.workload;
        let session = self.workload.provider.session();
        let nodes: Vec<u16> = workload.client.node_ids().collect();
        let placed_before = workload.gauges.placed.load(Ordering::Relaxed);
        let mut nodes = nodes.into_iter().cycle();
        let mut ticks = interval(limits::FLOOD_TICK);
        let mut in_flight = FuturesUnordered::new();
        let mut shed = Vec::<Vec<Request>>::new();
        let mut offered = 0;
        let mut decided = 0;
        let mut next_order = FIRST_ORDER;
        while Instant::now() < time.end {
            let placed_by_others = workload.gauges.placed.load(Ordering::Relaxed) - placed_before;
            let allowed = allowance(flood, time.start.elapsed(), decided + placed_by_others);
            while in_flight.len() < flood.senders as usize
                && offered + u64::from(flood.batch) <= allowed
            {
                let (purpose, requests) = match shed.pop() {
                    Some(requests) => (Purpose::Retry, requests),
                    None => (Purpose::Traffic, self.new_orders(&mut next_order, flood.batch)),
                };
                offered += requests.len() as u64;
                in_flight.push(self.offer(
                    session,
                    nodes.next().expect("a cluster has nodes"),
                    purpose,
                    requests,
                ));
            }
            tokio::select! {
                Some(result) = in_flight.next() => {
                    let (count, rest) = result?;
                    decided += count;
                    shed.extend((!rest.is_empty()).then_some(rest));
                }
                _ = ticks.tick() => {}
            }
        }
        while in_flight.next().await.transpose()?.is_some() {}
        Ok(())
    }

    fn new_orders(&self, next: &mut u64, count: u32) -> Vec<Request> {
        let traffic = &self.scenario.traffic;
        let now_ms = self.now_ms();
        let series = plan::code_of(&traffic.series[0]);
        let order = |number: u64| Request::PlaceOrder {
            order: Self::order_id(now_ms, number),
            account: ecow::eco_format!("{NOISY}.{}", number % u64::from(traffic.accounts)),
            series,
            quantity: traffic.stamps_per_order_max,
        };
        let first = std::mem::replace(next, *next + u64::from(count));
        (first..*next).map(order).collect()
    }

    /// Sends one batch. Returns how many orders the ledger decided, and the requests that ended
    /// *not done*. An order with an unknown outcome is looked up after the heal.
    async fn offer(
        &self,
        session: u32,
        node: u16,
        purpose: Purpose,
        requests: Vec<Request>,
    ) -> Result<(u64, Vec<Request>), HistoryClosed> {
        let client = &self.workload.client;
        let call = BatchCall {
            session,
            intended_ns: client.recorder().now_ns(),
            node,
            purpose,
            requests: &requests,
        };
        let results = client.send_batch(call, &|_, _, _| None).await?;
        let mut decided = 0;
        let mut not_done = Vec::new();
        for (request, (_, outcome)) in requests.into_iter().zip(results) {
            match outcome {
                Outcome::NotDone { .. } => not_done.push(request),
                Outcome::Unknown { .. } => self.workload.left_unknown.lock().push(request),
                Outcome::Written(_) | Outcome::Read(_) | Outcome::Refused { .. } => decided += 1,
            }
        }
        Ok((decided, not_done))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use stampede_chaos_scenario::{Rate, Share};

    use super::*;

    #[test]
    fn flood_follows_the_decided_orders_between_its_minimum_and_its_limit() {
        let orders = Rate::try_from("50000/s".to_owned()).unwrap();
        let flood = Flood {
            times_capacity: 10,
            orders,
            batch: 10,
            senders: 1,
            others_keep: Share::default(),
        };
        assert_eq!(
            [0, 1_000, 9_000].map(|decided| allowance(flood, Duration::from_secs(1), decided)),
            [210, 10_210, 50_000]
        );
    }
}
