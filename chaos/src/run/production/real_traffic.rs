//! The guard `guards.real_traffic`, which stops a run when customers' calls keep failing.
//!
//! The guard reads each node's metrics, which leave out the calls of drills. A call that reaches no
//! node appears in no metric. Only an alert from outside the cluster can detect such failures.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use stampede_chaos_client::{NodeAddress, channel};
use stampede_chaos_cluster::Cluster;
use stampede_chaos_proto::admin::GetMetricsRequest;
use stampede_chaos_proto::admin::support_service_client::SupportServiceClient;
use stampede_chaos_scenario::RealTraffic;
use stampede_chaos_util::metrics_text::samples;
use tokio::time::{Instant, sleep_until, timeout};

use crate::limits;

/// The status codes that the availability objective counts as failures.
const FAILURES: [&str; 6] =
    ["Unavailable", "DeadlineExceeded", "Internal", "Unknown", "DataLoss", "ResourceExhausted"];
/// The latency bucket of the calls that took at most a second.
const FAST: &str = "1.0";

/// Waits until the guard trips, and returns the reason.
pub(crate) async fn trip(limit: RealTraffic, cluster: &Cluster) -> String {
    let mut guard = Guard { limit, last: BTreeMap::new(), streak: None };
    let client = |address: NodeAddress| {
        (address.node, SupportServiceClient::new(channel(&address.admin, &address.door)))
    };
    let mut nodes: Vec<_> = cluster.addresses().into_iter().map(client).collect();
    let mut seen_at = Instant::now();
    loop {
        // A paused node takes the whole interval to time out, and must not delay the next reading.
        let next_reading = Instant::now() + limits::GUARD_INTERVAL;
        let read = nodes.iter_mut().map(async |(node, support)| {
            let metrics =
                timeout(limits::GUARD_INTERVAL, support.get_metrics(GetMetricsRequest {}))
                    .await
                    .ok()?
                    .ok()?;
            Some((*node, Calls::parse(&metrics.get_ref().page)))
        });
        let counted = join_all(read).await.into_iter().flatten().collect::<Vec<_>>();
        let now = Instant::now();
        if !counted.is_empty() {
            seen_at = now;
        } else if now - seen_at >= limit.lasts.get() {
            return format!(
                "guards.real_traffic: no node has given its metrics for {}",
                limit.lasts
            );
        }
        if let Some(reason) = guard.observe(counted, now) {
            return reason;
        }
        sleep_until(next_reading).await;
    }
}

/// Real unary calls and notifications since a node's start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Calls {
    all: u64,
    failed: u64,
    slow: u64,
}

impl Calls {
    fn parse(page: &str) -> Self {
        let mut calls = Self::default();
        let mut timed = 0;
        let mut fast = 0;
        let mut refused = 0;
        for sample in samples(page) {
            let count = sample.value;
            let has = |label: &str, value: &str| sample.label(label) == Some(value);
            let is_call =
                has("grpc_type", "unary") && has("grpc_service", "stampede.v1.IssuanceService");
            let mut add = |has_failed: bool| {
                calls.all += count;
                calls.failed += if has_failed { count } else { 0 };
            };
            match sample.name {
                "grpc_server_handled_total" if is_call => {
                    add(FAILURES.iter().any(|code| has("grpc_code", code)))
                }
                "stampede_webhook_notices_total" => add(has("outcome", "unavailable")),
                "grpc_server_handling_seconds_count" if is_call => timed += count,
                "grpc_server_handling_seconds_bucket" if is_call && has("le", FAST) => {
                    fast += count
                }
                "stampede_stock_exhausted_refusals_total"
                | "stampede_quota_exceeded_refusals_total" => refused += count,
                _ => {}
            }
        }
        Self {
            failed: calls.failed.saturating_sub(refused),
            slow: timed.saturating_sub(fast),
            ..calls
        }
    }

    /// The calls since the reading `last`. A lower total means that the node has restarted and
    /// counts from 0 again.
    fn since(self, last: Self) -> Self {
        let last = if self.all < last.all { Self::default() } else { last };
        Self {
            all: self.all - last.all,
            failed: self.failed.saturating_sub(last.failed),
            slow: self.slow.saturating_sub(last.slow),
        }
    }
}

struct Guard {
    limit: RealTraffic,
    last: BTreeMap<u16, Calls>,
    /// The current streak of readings above the limit: its start, its failed or slow calls, and all
    /// its calls. A reading without calls does not end the streak.
    streak: Option<(Instant, u64, u64)>,
}

impl Guard {
    fn observe(&mut self, counted: Vec<(u16, Calls)>, now: Instant) -> Option<String> {
        let new = counted
            .into_iter()
            .filter_map(|(node, calls)| Some(calls.since(self.last.insert(node, calls)?)));
        // A call that timed out is both failed and slow. Taking the larger count instead of the sum
        // avoids counting it twice.
        let (bad, all) = new.fold((0, 0), |(bad, all), calls| {
            (bad + calls.failed.max(calls.slow), all + calls.all)
        });
        if all == 0 {
            return None;
        }
        if bad * 1_000_000 <= all * u64::from(self.limit.failing.ppm()) {
            self.streak = None;
            return None;
        }
        let (since, bad_sum, all_sum) = self.streak.get_or_insert((now, 0, 0));
        *bad_sum += bad;
        *all_sum += all;
        let RealTraffic { failing, lasts } = self.limit;
        (now - *since >= lasts.get()).then(|| {
            format!(
                "guards.real_traffic: {bad_sum} of {all_sum} real calls failed or took over 1 s; \
                 above {failing} for {lasts}"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_real_failures_count() {
        let call = "grpc_type=\"unary\",grpc_service=\"stampede.v1.IssuanceService\"";
        let page = format!(
            "grpc_server_handled_total{{{call},grpc_code=\"OK\"}} \
             90\ngrpc_server_handled_total{{{call},grpc_code=\"NotFound\"}} \
             3\ngrpc_server_handled_total{{{call},grpc_code=\"Unavailable\"}} \
             5\ngrpc_server_handled_total{{{call},grpc_code=\"ResourceExhausted\"}} \
             2\ngrpc_server_handled_total{{grpc_type=\"unary\",grpc_service=\"admin\",grpc_code=\"\
             Unavailable\"}} 50\ngrpc_server_handling_seconds_bucket{{le=\"1.0\",{call}}} \
             96\ngrpc_server_handling_seconds_count{{{call}}} \
             100\nstampede_webhook_notices_total{{outcome=\"unavailable\"}} \
             1\nstampede_stock_exhausted_refusals_total 1\nstampede_quota_exceeded_refusals_total \
             1\n"
        );
        assert_eq!(Calls::parse(&page), Calls { all: 101, failed: 6, slow: 4 });
    }

    /// Returns the second at which the guard trips, given each second's failed calls out of 10.
    fn trips_at(failures: &[u64]) -> Option<usize> {
        let mut guard =
            Guard { limit: RealTraffic::default(), last: BTreeMap::new(), streak: None };
        let start = Instant::now();
        let mut calls = Calls { all: 500, failed: 400, slow: 0 };
        (0..).zip(failures).position(|(second, failed)| {
            calls = Calls { all: calls.all + 10, failed: calls.failed + failed, slow: 0 };
            guard.observe(vec![(1, calls)], start + Duration::from_secs(second)).is_some()
        })
    }

    #[test]
    fn an_election_does_not_trip_it_but_lasting_failures_do() {
        assert_eq!(trips_at(&[[10, 10, 10, 0, 0]; 5].concat()), None);
        assert_eq!(trips_at(&[2; 30]), None);
        assert_eq!(trips_at(&[3; 30]), Some(11));
    }
}
