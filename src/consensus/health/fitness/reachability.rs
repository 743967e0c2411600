//! Detection of a node that alone cannot reach the backup target, a gateway or a portal.
//!
//! The nodes notice the start and the end of a shared outage at different times. So one node's
//! failure and another's success prove nothing. The failure is this node's own only if a peer
//! succeeded between two of this node's failed attempts.
//!
//! Nobody probes a [`Route`] until a call on it has failed on some node. Then every node does.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use super::Fitness;
use crate::limits;
use crate::proto::FitnessReport;

/// A destination outside the cluster. Reports and operators know it by its display form.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Route {
    /// Every node calls the gateways.
    Gateway(String),
    /// Only the leader calls the portals.
    Portal(String),
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gateway(name) => write!(f, "gateway {name}"),
            Self::Portal(name) => write!(f, "portal {name}"),
        }
    }
}

impl Route {
    /// Returns `None` for a kind of route that this release does not know.
    fn from_report(text: &str) -> Option<Self> {
        match text.split_once(' ')? {
            ("gateway", name) => Some(Self::Gateway(name.to_owned())),
            ("portal", name) => Some(Self::Portal(name.to_owned())),
            _ => None,
        }
    }

    fn reached_ms_ago(&self, peer: &FitnessReport) -> Option<u64> {
        peer.routes_reached_ms_ago.get(&self.to_string()).copied()
    }
}

#[derive(Debug, Default)]
pub(super) struct Reachability {
    target: Access,
    routes: BTreeMap<Route, Access>,
}

impl Fitness {
    /// Records an attempt to write to the backup target. `succeeded` is `None` if the attempt
    /// proves nothing.
    pub fn record_target_write(&mut self, succeeded: Option<bool>, took: Duration) {
        let began = self.measured.now.saturating_sub(took);
        let latest = self.measured.latest_success(|peer| peer.target_written_ms_ago);
        let target = &mut self.reach.target;
        *target = succeeded.map_or(Access::Unknown, |it| target.after(it, began, latest));
    }

    /// Records that a call on `route` has failed, for whatever reason.
    pub fn suspect_route(&mut self, route: Route) {
        if self.reach.routes.len() < limits::ROUTES_PROBED_MAX {
            self.reach.routes.entry(route).or_default();
        }
    }

    /// Returns the routes that are suspect here, or failing on any node.
    pub fn routes_to_probe(&mut self) -> Vec<Route> {
        let of_peers = self.measured.voter_reports().flat_map(|peer| &peer.failing_routes);
        let of_peers: Vec<Route> = of_peers.filter_map(|text| Route::from_report(text)).collect();

        self.reach.routes.retain(|route, it| it.reached_at().is_none() || of_peers.contains(route));
        of_peers.into_iter().for_each(|route| self.suspect_route(route));
        self.reach.routes.keys().cloned().collect()
    }

    /// Records an attempt to connect. `connected` is `None` if this node has no such route.
    pub fn record_probe(&mut self, route: Route, connected: Option<bool>, took: Duration) {
        let began = self.measured.now.saturating_sub(took);
        let latest = self.measured.latest_success(|peer| route.reached_ms_ago(peer));

        let before = self.reach.routes.remove(&route).unwrap_or_default();
        if let Some(connected) = connected {
            self.reach.routes.insert(route, before.after(connected, began, latest));
        }
    }

    pub(super) fn lacks_target(&self) -> bool {
        self.reach.target == Access::FailingAlone
    }

    /// Returns the routes that fail on this node, but not on all others.
    pub fn lacking_routes(&self) -> impl Iterator<Item = &Route> {
        let lacking = self.reach.routes.iter().filter(|(_, it)| **it == Access::FailingAlone);
        lacking.map(|(route, _)| route)
    }

    /// Whether `peer` has every route that this node has, and one that it lacks. That relation has
    /// no cycles, so leadership cannot move in a circle.
    pub(crate) fn has_better_routes(&self, peer: &FitnessReport) -> bool {
        let fails_here = |text: &String| {
            let access = Route::from_report(text).and_then(|route| self.reach.routes.get(&route));
            access.is_some_and(|it| it.is_failing())
        };
        peer.failing_routes.iter().all(fails_here)
            && self.lacking_routes().any(|route| route.reached_ms_ago(peer).is_some())
    }

    /// Whether the peers should get the notifications, because this node cannot confirm them. At
    /// least half of the running nodes must be able to.
    pub(super) fn leaves_gateways_to_peers(&self) -> bool {
        let can_serve = |peer: &FitnessReport| {
            let mut gateways = self.lacking_routes().filter(|it| matches!(it, Route::Gateway(_)));
            gateways.any(|route| route.reached_ms_ago(peer).is_some())
                && self.has_better_routes(peer)
        };
        let able = self.measured.ready_peers().filter(|peer| can_serve(peer)).count();
        2 * able > self.measured.voter_reports().count()
    }
}

impl Reachability {
    /// Returns a report that has only the target and the routes. `ms_ago` gives the age of a time.
    pub(super) fn report(&self, ms_ago: impl Fn(Duration) -> u64) -> FitnessReport {
        let failing = self.routes.iter().filter(|(_, access)| access.is_failing());
        let reached = self
            .routes
            .iter()
            .filter_map(|(route, access)| Some((route.to_string(), ms_ago(access.reached_at()?))));

        FitnessReport {
            is_target_failing: self.target.is_failing(),
            target_written_ms_ago: self.target.reached_at().map(&ms_ago),
            failing_routes: failing.map(|(route, _)| route.to_string()).collect(),
            routes_reached_ms_ago: reached.collect(),
            ..FitnessReport::default()
        }
    }
}

/// The state of one destination. Times are durations since the node started.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Access {
    /// No attempt has been made, or the last one proves nothing.
    #[default]
    Unknown,
    Reached {
        at: Duration,
    },
    Failing {
        since: Duration,
    },
    /// A peer has succeeded since the first failure. The next attempt decides.
    FailingAfterPeer,
    FailingAlone,
}

impl Access {
    /// Returns the state after an attempt. `peer_reached_at` is the start of the latest successful
    /// attempt of any peer.
    fn after(self, succeeded: bool, began: Duration, peer_reached_at: Option<Duration>) -> Self {
        if succeeded {
            return Self::Reached { at: began };
        }

        let since = match self {
            Self::Unknown | Self::Reached { .. } => began,
            Self::Failing { since } => since,
            Self::FailingAfterPeer | Self::FailingAlone => {
                return peer_reached_at
                    .map_or(Self::Failing { since: began }, |_| Self::FailingAlone);
            }
        };

        if peer_reached_at > Some(since) { Self::FailingAfterPeer } else { Self::Failing { since } }
    }

    const fn is_failing(self) -> bool {
        !matches!(self, Self::Unknown | Self::Reached { .. })
    }

    const fn reached_at(self) -> Option<Duration> {
        if let Self::Reached { at } = self { Some(at) } else { None }
    }
}
