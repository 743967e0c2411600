//! Probes of the routes to gateways and portals, after a call on one has failed on any node.

use futures_util::future::join_all;
use stampede_api::Handler;
use stampede_consensus::health::fitness::Route;
use stampede_gateways::endpoint::Endpoint;
use stampede_input::gateway::Source;
use stampede_peers::ClusterNode;
use stampede_refunds::Apis;
use tokio::time::{Instant, sleep, timeout};

use crate::limits::{ROUTE_PROBE_PAUSE, ROUTE_PROBE_TIMEOUT};

struct Prober {
    handler: Handler<ClusterNode>,
    midtrans: Option<Endpoint>,
    xendit: Option<Endpoint>,
}

/// Probes the routes that the node's fitness measure asks for, until `closed` completes.
pub(super) fn start(
    handler: Handler<ClusterNode>,
    apis: &Apis,
    closed: impl Future<Output = ()> + Send + 'static,
) {
    let midtrans = apis.midtrans.as_ref().map(|(endpoint, _)| endpoint.clone());
    let xendit = apis.xendit.as_ref().map(|(endpoint, _)| endpoint.clone());
    let prober = Prober { handler, midtrans, xendit };
    tokio::spawn(async move {
        tokio::select! {
            () = prober.run() => {}
            () = closed => {}
        }
    });
}

impl Prober {
    async fn run(&self) {
        loop {
            let routes = self.handler.node().health().fitness().routes_to_probe();
            join_all(routes.into_iter().map(|route| self.probe(route))).await;
            sleep(ROUTE_PROBE_PAUSE).await;
        }
    }

    async fn probe(&self, route: Route) {
        let begun = Instant::now();
        let attempt = timeout(ROUTE_PROBE_TIMEOUT, self.connects(&route));
        let connected = attempt.await.unwrap_or(Some(false));
        self.handler.node().health().fitness().record_probe(route, connected, begun.elapsed());
    }

    /// Returns `None` if this node has no such route.
    async fn connects(&self, route: &Route) -> Option<bool> {
        let gateway = match route {
            Route::Gateway(gateway) => gateway,
            Route::Portal(portal) => {
                return stampede_webhooks::accepts_connections(&self.handler, portal).await;
            }
        };

        let endpoint = match gateway.parse().ok()? {
            Source::Midtrans => self.midtrans.as_ref()?,
            Source::Xendit => self.xendit.as_ref()?,
        };
        Some(endpoint.accepts_connections().await)
    }
}
