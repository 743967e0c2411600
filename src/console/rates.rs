//! Order rate and latency percentiles, from the members' counters at two times.

use std::collections::BTreeMap;
use std::time::Instant;

use stampede_base::metrics::quantile;
use stampede_consensus::proto::SummaryResponse;

/// The summaries of the members that responded to one survey, by node id, and when each arrived.
pub(super) type Sample = BTreeMap<u64, (Instant, SummaryResponse)>;

/// Returns how fast the ledger's count of orders grew between the samples. Only nodes in contact
/// with a leader count, because a node that catches up would look like a burst of orders.
pub(super) fn orders_per_second(before: &Sample, now: &Sample) -> Option<f64> {
    let furthest = |sample: &Sample| {
        let current = sample
            .values()
            .filter(|(_, summary)| summary.report.as_ref().is_some_and(|it| it.leader_id != 0));
        current.filter_map(|(at, summary)| Some((summary.orders?, *at))).max()
    };
    let (earlier, since) = furthest(before)?;
    let (orders, at) = furthest(now)?;
    let seconds = at.saturating_duration_since(since).as_secs_f64();
    (seconds > 0.0).then(|| orders.saturating_sub(earlier) as f64 / seconds)
}

/// Returns the 99th percentile of the calls that `nodes` finished between the samples.
pub(super) fn p99_ms(
    before: &Sample,
    now: &Sample,
    nodes: impl IntoIterator<Item = u64>,
) -> Option<f64> {
    let started =
        |summary: &SummaryResponse| summary.report.as_ref().map(|report| report.started_at_ms);
    let mut finished = BTreeMap::<u64, u64>::new();
    for node in nodes {
        // Skip a node that restarted between the samples, because its counters were reset.
        let pair = before
            .get(&node)
            .zip(now.get(&node))
            .filter(|((_, before), (_, now))| started(before) == started(now));
        let Some(((_, before), (_, now))) = pair else { continue };
        for (earlier, bucket) in before.latencies.iter().zip(&now.latencies) {
            *finished.entry(bucket.bound_us).or_default() +=
                bucket.calls.saturating_sub(earlier.calls);
        }
    }
    let cumulative = finished.into_iter().scan(0, |sum, (bound_us, calls)| {
        *sum += calls;
        let bound_ms = if bound_us == u64::MAX { f64::INFINITY } else { bound_us as f64 / 1e3 };
        Some((bound_ms, *sum as f64))
    });
    quantile(0.99, &[], &cumulative.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use stampede_consensus::proto::LatencyBucket;
    use stampede_proto::admin::NodeReport;

    use super::*;

    /// Each tuple gives a node's leader, its start time, its count of orders, and its numbers of
    /// calls that took up to 1 ms, up to 2 ms, and longer.
    fn sample(at: Instant, nodes: &[(u64, i64, u64, [u64; 3])]) -> Sample {
        let summary = |&(leader_id, started_at_ms, orders, calls): &(u64, i64, u64, [u64; 3])| {
            SummaryResponse {
                report: Some(NodeReport { leader_id, started_at_ms, ..NodeReport::default() }),
                orders: Some(orders),
                latencies: ([1_000, 2_000, u64::MAX].into_iter().zip(calls))
                    .map(|(bound_us, calls)| LatencyBucket { bound_us, calls })
                    .collect(),
                ..SummaryResponse::default()
            }
        };
        (1..).zip(nodes.iter().map(|node| (at, summary(node)))).collect()
    }

    #[test]
    fn order_rate_follows_the_furthest_node_that_has_a_leader() {
        let start = Instant::now();
        let none = [0; 3];
        let now = sample(start + Duration::from_secs(4), &[(1, 0, 130, none), (1, 0, 140, none)]);
        let before = sample(start, &[(1, 0, 100, none), (1, 0, 90, none)]);
        assert_eq!(orders_per_second(&before, &now), Some(10.0));
        let leaderless = sample(start, &[(0, 0, 5, none)]);
        assert_eq!(orders_per_second(&leaderless, &now), None, "a node that catches up");
        assert_eq!(orders_per_second(&now, &now), None);
    }

    #[test]
    fn p99_covers_only_calls_between_the_samples_and_skips_a_restarted_node() {
        let at = Instant::now();
        let before = sample(at, &[(1, 7, 0, [0, 0, 500]), (1, 7, 0, [0; 3]), (1, 7, 0, [0; 3])]);
        let now =
            sample(at, &[(1, 7, 0, [100, 0, 500]), (1, 7, 0, [0, 100, 0]), (1, 8, 0, [0, 0, 900])]);
        let p99_us = |nodes: &[u64]| {
            p99_ms(&before, &now, nodes.iter().copied()).map(|ms| (ms * 1e3).round())
        };
        assert_eq!([p99_us(&[1]), p99_us(&[2]), p99_us(&[3])], [Some(990.0), Some(1_990.0), None]);
        assert_eq!(p99_us(&[1, 2, 3, 4]), Some(1_980.0));
    }
}
