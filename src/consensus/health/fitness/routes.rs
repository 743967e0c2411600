//! Detection of a node that cannot connect to a gateway or a portal, although a peer can.
//!
//! A *route* is the name of such a destination. Nobody probes a route until a call on it has failed
//! on some node. Then every node does, and the results are compared as for the backup target.

use std::time::Duration;

use super::Fitness;
use super::target::TargetAccess;
use crate::limits;
use crate::proto::FitnessReport;

/// Begins the name of a gateway's route. Every node calls the gateways, but only the leader calls
/// the portals.
pub const GATEWAY_ROUTE: &str = "gateway ";
pub const PORTAL_ROUTE: &str = "portal ";

impl Fitness {
    /// Records that a call on `route` has failed, for whatever reason.
    pub fn suspect_route(&mut self, route: String) {
        if self.routes.len() < limits::ROUTES_PROBED_MAX {
            self.routes.entry(route).or_default();
        }
    }

    /// Returns the routes that are suspect here, or failing on any node.
    pub fn routes_to_probe(&mut self) -> Vec<String> {
        let of_peers = self.voter_reports().flat_map(|peer| peer.failing_routes.clone());
        let of_peers: Vec<String> = of_peers.collect();

        self.routes.retain(|route, it| it.written_at().is_none() || of_peers.contains(route));
        of_peers.into_iter().for_each(|route| self.suspect_route(route));
        self.routes.keys().cloned().collect()
    }

    /// Records an attempt to connect. `connected` is `None` if this node has no such route.
    pub fn record_probe(&mut self, route: String, connected: Option<bool>, took: Duration) {
        let began = self.now.saturating_sub(took);
        let reached_at =
            self.latest_success(|peer| peer.routes_reached_ms_ago.get(&route).copied());

        let before = self.routes.remove(&route).unwrap_or_default();
        let access = match connected {
            None => return,
            Some(true) => TargetAccess::Written { at: began },
            Some(false) => before.after_failure(began, reached_at),
        };
        self.routes.insert(route, access);
    }

    /// Returns the routes that fail on this node, but not on all others.
    pub fn lacking_routes(&self) -> impl Iterator<Item = &String> {
        let lacking = self.routes.iter().filter(|(_, it)| **it == TargetAccess::FailingAlone);
        lacking.map(|(route, _)| route)
    }

    pub(super) fn failing_routes(&self) -> impl Iterator<Item = &String> {
        self.routes.iter().filter(|(_, it)| it.is_failing()).map(|(route, _)| route)
    }

    /// Whether `peer` has every route that this node has, and one that it lacks. That relation has
    /// no cycles, so leadership cannot move in a circle.
    pub(crate) fn has_better_routes(&self, peer: &FitnessReport) -> bool {
        let fails_here = |route: &String| self.routes.get(route).is_some_and(|it| it.is_failing());
        let is_reached = |route: &String| peer.routes_reached_ms_ago.contains_key(route);
        peer.failing_routes.iter().all(fails_here) && self.lacking_routes().any(is_reached)
    }

    /// Whether the peers should get the notifications, because this node cannot confirm them. At
    /// least half of the running nodes must be able to.
    pub(super) fn leaves_gateways_to_peers(&self) -> bool {
        let can_serve = |peer: &FitnessReport| {
            let mut gateways = self.lacking_routes().filter(|it| it.starts_with(GATEWAY_ROUTE));
            gateways.any(|route| peer.routes_reached_ms_ago.contains_key(route))
                && self.has_better_routes(peer)
        };
        let able = self.ready_peers().filter(|peer| can_serve(peer)).count();
        2 * able > self.voter_reports().count()
    }
}
