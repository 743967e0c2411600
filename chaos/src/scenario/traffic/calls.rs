//! The `[calls]` table: the calls that the traffic's buyers do not send.

use serde::{Deserialize, Serialize};

use crate::{Rate, Share, Span, Surge};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Calls {
    /// Further buyers, who stamp from their accounts and use every read. They arrive steadily.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account_buyers: Option<Rate>,
    /// The bulk load puts each of its stamps on a document.
    #[serde(default)]
    pub stamp_bulk: bool,
    /// Nodes get a second serial key when they restart, and the operator rotates to it after the
    /// heal.
    #[serde(default)]
    pub rotate_serial_key: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub balancer: Option<Balancer>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub surge: Option<Surge>,
}

/// A load balancer, and its objectives.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Balancer {
    /// The real load balancer that carries the purchases. Without one, the tool sends each purchase
    /// to one ready node, and does not retry it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<BalancerProgram>,
    /// Every probe must pass.
    pub nodes_stay_ready: bool,
    /// No new term may begin.
    pub leader_stays: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purchases: Option<Purchases>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum BalancerProgram {
    Haproxy,
    Nginx,
}

impl BalancerProgram {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Haproxy => "haproxy",
            Self::Nginx => "nginx",
        }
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
    pub rate: Rate,
    /// The share that must succeed during each fault.
    pub succeed: Share,
    /// The time from the start of a fault until purchases count.
    pub grace: Span,
    /// The longest time that any purchase may take, even within the grace.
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
