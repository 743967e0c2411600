//! Outbound webhooks: the leader delivers each portal's events to its endpoint, at least once.
//!
//! Each endpoint has its own task, so a slow endpoint does not delay the others. A delivery is
//! recorded in the ledger only after it has succeeded. A new leader therefore repeats the
//! deliveries that the old leader had not yet recorded, and skips no event.

pub(crate) mod address;
pub mod endpoints;
pub mod limits;
pub mod metrics;
mod outbox;
mod overflow;
mod schedule;
pub(crate) mod secret;
pub(crate) mod sender;
mod streaks;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;

use stampede_api::events::Feed;
use stampede_api::handler::Handler;
use stampede_domain::LedgerView as _;
use stampede_domain::portal::{Endpoint, EndpointState, PortalName};
use stampede_peers::ClusterNode;
use stampede_storage::{LedgerStore as _, RocksView, StorageError};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, MissedTickBehavior, interval};

use self::metrics::DeliveryMetrics;

#[derive(Clone)]
pub struct Deliveries {
    pub handler: Handler<ClusterNode>,
    pub feed: Arc<Feed>,
    pub metrics: Arc<DeliveryMetrics>,
}

/// Returns each endpoint, with a flag that says whether it is held after a restore. A rehearsal
/// gets an empty list: it is a copy of a cluster that may still be running, so it must not send
/// events to the portals.
fn endpoints_to_serve(view: &RocksView) -> Result<Vec<(bool, Endpoint)>, StorageError> {
    let totals = view.totals()?;
    let endpoints = if totals.recovery.terms.is_rehearsal { Vec::new() } else { view.endpoints()? };
    Ok(endpoints
        .into_iter()
        .map(|endpoint| (endpoint.is_held(totals.restored_at_index), endpoint))
        .collect())
}

/// Whether this node can connect to the portal's endpoint. Returns `None` if the portal gets no
/// events. The caller sets the time limit.
pub async fn accepts_connections(handler: &Handler<ClusterNode>, portal: &str) -> Option<bool> {
    let view = handler.node().ledger().view();
    let deadline = Instant::now() + stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
    let endpoints = handler.look_up(deadline, move || endpoints_to_serve(&view)).await.ok()?;
    let (is_held, endpoint) = endpoints.into_iter().find(|(_, it)| it.portal.as_str() == portal)?;
    if is_held || endpoint.state != EndpointState::Active {
        return None;
    }

    let allowed = address::networks(&endpoint.target.allowed_networks).ok()?;
    let destination = address::Destination::new(&endpoint.target.url, allowed).ok()?;
    Some(destination.accepts_connections().await)
}

impl Deliveries {
    /// Keeps one worker running for each active endpoint while this node leads. When an admin
    /// changes an endpoint, its worker is replaced. This function never returns.
    pub async fn run(self) {
        let mut tasks = JoinSet::new();
        let mut workers = BTreeMap::<(u64, PortalName, u32), AbortHandle>::new();
        let mut ticks = interval(limits::ENDPOINT_SCAN_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            ticks.tick().await;
            let Some((term, endpoints)) = self.survey().await else { continue };
            self.metrics.follow(&endpoints);

            let active = endpoints
                .iter()
                .filter(|(is_held, endpoint)| !is_held && endpoint.state == EndpointState::Active);
            let wanted: Vec<_> =
                active.map(|(_, endpoint)| (term, endpoint.portal, endpoint.version)).collect();

            workers
                .iter()
                .filter(|(key, _)| !wanted.contains(key))
                .for_each(|(_, worker)| worker.abort());
            workers.retain(|key, worker| wanted.contains(key) && !worker.is_finished());
            while tasks.try_join_next().is_some() {}

            for key @ (_, portal, version) in wanted {
                workers
                    .entry(key)
                    .or_insert_with(|| tasks.spawn(worker::run(self.clone(), portal, version)));
            }
            debug_assert!(
                workers.keys().all(|(started_in, ..)| *started_in == term),
                "no worker of an earlier term is kept"
            );
        }
    }

    /// Returns the Raft term and the endpoints that this node serves, or `None` if the read failed.
    async fn survey(&self) -> Option<(u64, Vec<(bool, Endpoint)>)> {
        let node = self.handler.node();
        let status = node.status();
        if !status.leads() || !status.level.sells() || node.health().doubts_ledger() {
            return Some((status.term, Vec::new()));
        }

        let view = node.ledger().view();
        let deadline = Instant::now() + stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
        let look_up = move || endpoints_to_serve(&view);
        let endpoints = self.handler.look_up(deadline, look_up).await.ok()?;
        Some((status.term, endpoints))
    }
}
