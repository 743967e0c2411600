//! Load of this node: the calls that it has shed, and a short history for the console's charts.

use std::sync::Arc;
use std::time::Instant;

use stampede_api::wire;
use stampede_base::clock;
use stampede_consensus::admission::PriorityClass;
use stampede_net::connection::shutdown::stopped;
use stampede_net::methods::CallKind;
use stampede_net::metrics::CallMetrics;
use stampede_peers::ClusterNode;
use stampede_proto::admin::{LoadSample, ShedCalls};
use tokio::sync::watch;
use tonic::Code;

use super::rates::{self, Sample};
use super::summary;
use crate::limits;

/// Returns the calls that were shed since the process started.
pub(super) fn shed(node: &ClusterNode, calls: &CallMetrics) -> Vec<ShedCalls> {
    // Reads have no priority class, so the counters by class miss them. Count the reads that ended
    // with `RESOURCE_EXHAUSTED` instead, because a read gets that code only when it is shed.
    let reads = calls
        .iter()
        .filter(|it| matches!(it.method.kind, Some(CallKind::Read | CallKind::Public)))
        .filter_map(|method| method.handled().nth(Code::ResourceExhausted as usize))
        .map(|(_, count)| count);
    let classes =
        PriorityClass::ALL.map(|class| (class.name(), node.metrics().shed.of(class).get()));
    let all = classes.into_iter().chain([("read", reads.sum())]);
    all.map(|(class, calls)| ShedCalls { class: class.to_owned(), calls }).collect()
}

/// Keeps the history in `calls` current until the node stops. It reads only counters.
pub(super) async fn keep_sampling(
    node: ClusterNode,
    calls: Arc<CallMetrics>,
    stop: watch::Receiver<bool>,
) {
    let take = || {
        let at = Instant::now();
        let shed = shed(&node, &calls).iter().map(|class| class.calls).sum::<u64>();
        (at, Sample::from([(0, (at, summary::node_summary(&node, &calls, None)))]), shed)
    };
    let sampling = async {
        let mut previous = take();
        loop {
            tokio::time::sleep(limits::CONSOLE_LOAD_INTERVAL).await;
            let (since, before, shed_before) = std::mem::replace(&mut previous, take());
            let (at, now, shed) = &previous;
            let mut history = calls.recent_load.lock();
            if history.len() == limits::CONSOLE_LOAD_SAMPLES_MAX {
                history.pop_front();
            }
            history.push_back(LoadSample {
                at_ms: wire::ms(clock::unix_ms()),
                orders_per_second: rates::orders_per_second(&before, now),
                p99_ms: rates::p99_ms(&before, now, [0]),
                shed_per_second: (shed - shed_before) as f64
                    / at.duration_since(since).as_secs_f64(),
            });
        }
    };
    tokio::select! {
        _ = sampling => {}
        () = stopped(stop) => {}
    }
}
