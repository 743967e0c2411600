//! The `[balancer]` table: a load balancer in front of the nodes, and the buyers who use it.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{Rate, Share, Span};

/// A load balancer, and its objectives.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Balancer {
    /// The real load balancer that carries the purchases: `haproxy` or `nginx`. Without one, the
    /// tool sends the purchases to the ready nodes in turn, and does not retry them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<BalancerProgram>,
    /// If `true`, every probe must pass (V22).
    pub nodes_stay_ready: bool,
    /// If `true`, no new term may begin from the warm-up until the last buyer has left (V22).
    pub leader_stays: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purchases: Option<Purchases>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum BalancerProgram {
    Haproxy,
    Nginx,
}

impl BalancerProgram {
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.into_str()
    }

    /// Whether it probes the nodes. If not, it finds a failed node only by delaying a call.
    #[must_use]
    pub const fn has_active_checks(self) -> bool {
        matches!(self, Self::Haproxy)
    }
}

/// Purchases through the load balancer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Purchases {
    /// The arrival rate of purchases.
    pub rate: Rate,
    /// The objective: the share of purchases that must succeed during each fault (V14).
    pub succeed: Share,
    /// The time from the start of a fault until purchases count. Every fault must last longer.
    pub grace: Span,
    /// With `program`: the longest time that any purchase may take, even within `grace` (V14).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait_max: Option<Span>,
}

impl Default for Purchases {
    fn default() -> Self {
        Self {
            rate: Rate::new(10),
            succeed: Share::from_percent(99),
            grace: Span::from_millis(5_000),
            wait_max: None,
        }
    }
}
