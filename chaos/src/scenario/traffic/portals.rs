//! The `[portals]` table: the buyers order through several portals, each with its own API key.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::wire::portals::{
    DELIVERY_MS, FLOOD_MULTIPLE, KEPT_PPM, NOISY, PORTALS, Reaction, SURGE_DELIVERY_MS,
    portal_index, portal_name,
};
use stampede_chaos_model::{ACCOUNT_QUOTA_EXCEEDED, PORTAL_QUOTA_EXCEEDED};

use crate::{FaultKind, Rate, Scenario, Share, Span};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Portals {
    /// The number of portals, among which the buyers are divided evenly. Webhooks need at least 3,
    /// or 4 with `selective`.
    pub count: u32,
    /// The most unpaid stamps of one portal.
    pub portal_quota: u32,
    /// The most unpaid stamps of one account. Documents and account buyers need at least 4.
    pub account_quota: u32,
    pub flood: Option<Flood>,
    pub webhooks: Option<Webhooks>,
}

impl Default for Portals {
    fn default() -> Self {
        Self {
            // With many portals, the dead endpoint has little to catch up on.
            count: 8,
            // The quotas let a rush through.
            portal_quota: 50_000,
            account_quota: 10,
            flood: None,
            webhooks: None,
        }
    }
}

/// A further portal that floods the cluster throughout the fault phase, and pays for nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Flood {
    /// The flood's rate, as a multiple of the rate at which the cluster accepts or refuses orders.
    pub times_capacity: u32,
    /// The flood's maximum rate, which limits the size of the history.
    pub orders: Rate,
    /// Orders in one call.
    pub batch: u32,
    /// Concurrent calls.
    pub senders: u32,
    /// The objective: the share of each other portal's orders that is accepted at once.
    pub others_keep: Share,
}

impl Default for Flood {
    fn default() -> Self {
        Self {
            times_capacity: 10,
            orders: Rate::new(300_000),
            batch: 250,
            senders: 240,
            others_keep: Share::from_percent(90),
        }
    }
}

/// Every portal reads its feed and has a webhook endpoint. The first endpoint's secret is rotated.
/// The second endpoint is flaky and the third is dead, until the drain phase begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Webhooks {
    /// Deliveries that the flaky endpoint answers with an error.
    pub errors: Share,
    /// Deliveries after which the flaky endpoint closes the connection without a response.
    pub lost_responses: Share,
    /// The objective: the 95th percentile of the time from an event to a healthy endpoint. Events
    /// before the warm-up, and from a surge until its queue has drained, do not count.
    pub(crate) delivered_within: Span,
    /// The same objective for the events from a surge's start until its queue has drained.
    pub(crate) surge_delivered_within: Option<Span>,
    /// The fourth endpoint subscribes to only some event types, and must receive no others. It
    /// answers `order.paid` with 400 until the drain phase, but still counts as healthy.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub selective: bool,
}

impl Default for Webhooks {
    fn default() -> Self {
        Self {
            errors: Share::from_percent(1),
            lost_responses: Share::from_percent(1),
            // The events after a surge wait until its backlog of webhooks is delivered.
            delivered_within: Span::from_millis(15_000),
            surge_delivered_within: None,
            selective: false,
        }
    }
}

impl Portals {
    /// The names of the portals that need a key.
    pub fn names(&self) -> Vec<String> {
        (0..self.count).map(portal_name).chain(self.flood.map(|_| NOISY.to_owned())).collect()
    }
}

impl Scenario {
    /// The start of the account ids of this buyer's portal.
    #[inline]
    pub fn account_prefix_of(&self, buyer: u32) -> String {
        let portal_prefix = |portals: Portals| {
            format!("{}.account-", portal_name(portal_index(buyer, portals.count)))
        };
        self.portals.map_or_else(|| self.cluster.account_prefix(), portal_prefix)
    }

    /// Whether the run offers more load than the cluster can serve. In such a run, V22 requires
    /// that no payment is shed.
    pub fn is_overload(&self) -> bool {
        self.bounds.goodput_share.is_some()
            || self.portals.is_some_and(|portals| portals.flood.is_some())
    }

    /// The settings that V32 and V33 need, and the minimum count of each mishap that makes these
    /// checks conclusive.
    pub fn required_portals(&self) -> BTreeMap<String, u64> {
        let Some(Portals { count, flood, webhooks, .. }) = self.portals else {
            return BTreeMap::new();
        };
        let mut required =
            vec![(PORTALS, count), (ACCOUNT_QUOTA_EXCEEDED, 1), (PORTAL_QUOTA_EXCEEDED, 1)];
        if let Some(flood) = flood {
            required.extend([
                (FLOOD_MULTIPLE, flood.times_capacity),
                (KEPT_PPM, flood.others_keep.ppm()),
            ]);
        }
        if let Some(webhooks) = webhooks {
            let ms = |bound: Span| u32::try_from(bound.ms()).unwrap_or(u32::MAX);
            required.push((DELIVERY_MS, ms(webhooks.delivered_within)));
            required.extend(webhooks.surge_delivered_within.map(|it| (SURGE_DELIVERY_MS, ms(it))));
            let reactions =
                [Reaction::Accepted, Reaction::Error, Reaction::LostResponse, Reaction::Silence];
            let kills = self.requires(FaultKind::KILL_LEADER);
            let names =
                reactions.map(Reaction::name).into_iter().chain(["events", "after_rotation"]);
            required.extend(names.chain(kills.then_some("leader_kills")).map(|name| (name, 1)));
            required.extend(webhooks.selective.then_some((Reaction::Refused.name(), 1)));
        }
        required.into_iter().map(|(name, least)| (name.to_owned(), least.into())).collect()
    }
}
