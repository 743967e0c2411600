//! Tasks that connect a node's fitness measure with the side that serves clients.

use std::sync::Arc;

use stampede_api::Handler;
use stampede_base::clock;
use stampede_consensus::health::fitness::Step;
use stampede_consensus::limits::{CALL_DEADLINE_MAX, FITNESS_READ_INTERVAL};
use stampede_health::fitness;
use stampede_peers::ClusterNode;
use stampede_storage::LedgerStore as _;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{Instant, interval, sleep};

use crate::limits::HEALTH_INTERVAL;
use crate::metrics::Metrics;

/// Publishes the result of `/readyz` for gRPC health, and for the node's peers.
pub(super) fn watch(metrics: Arc<Metrics<ClusterNode>>) -> watch::Receiver<bool> {
    let (ready, is_ready) = watch::channel(false);
    tokio::spawn(async move {
        let mut ticks = interval(HEALTH_INTERVAL);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                () = ready.closed() => return,
            }

            let mut failing = metrics.readiness();
            failing.retain(|check| !check.is_ok);
            let fails_others = failing.iter().any(|check| check.name != fitness::CHECK);
            metrics.observed.health().fitness().set_fails_other_checks(fails_others);

            let now = failing.is_empty();
            ready.send_if_modified(|before| std::mem::replace(before, now) != now);
        }
    });
    is_ready
}

/// Times reads of the ledger until `closed`. They pass through the runtime `clients` and the read
/// pool, as a client's reads do.
pub(super) async fn time_ledger_reads(
    handler: Handler<ClusterNode>,
    clients: Handle,
    closed: impl Future<Output = ()>,
) {
    let timing = async {
        loop {
            handler.node().health().fitness().begin(Step::Ledger);
            if let Ok(true) = clients.spawn(read_any_record(handler.clone())).await {
                handler.node().health().fitness().finish(Step::Ledger);
            }
            sleep(FITNESS_READ_INTERVAL).await;
        }
    };
    tokio::select! {
        _ = timing => {}
        () = closed => {}
    }
}

/// Reads a different record each time, so that the cache does not hide a slow disk. Returns false
/// if the read was shed or timed out.
async fn read_any_record(handler: Handler<ClusterNode>) -> bool {
    let node = handler.node().clone();
    let read = move || {
        let view = node.ledger().view();
        let index = clock::unix_ms() % (view.index().unwrap_or(0) + 1);
        // Only the time matters here. The scrub looks for corruption.
        let _record = view.audit_record(index);
        Ok(())
    };
    handler.look_up(Instant::now() + CALL_DEADLINE_MAX, read).await.is_ok()
}
