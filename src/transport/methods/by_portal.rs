//! Counters of new orders by portal, with a bounded number of label values.
//!
//! Clients cannot create label values. A portal gets one only if credentials name it or a quota was
//! set for it. A label value stays until the node stops, so one portal never displaces another.

use std::collections::BTreeMap;

use metrics::{Counter, counter};
use parking_lot::Mutex;
use stampede_base::metrics::Registry;
use stampede_domain::portal::PortalName;

use crate::limits;

/// The label value shared by all portals that do not have their own.
pub const OTHER: &str = "_other";

/// The new orders of one request, by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OrderCounts {
    /// Orders that reached the ledger, whatever it decided.
    pub admitted: u64,
    pub shed: u64,
    pub over_portal_limit: u64,
    pub over_account_limit: u64,
}

#[derive(Debug)]
struct OrderCounters {
    admitted: Counter,
    shed: Counter,
    over_portal_limit: Counter,
    over_account_limit: Counter,
}

impl OrderCounters {
    fn register(registry: &Registry, portal: &str) -> Self {
        let refusals = |limit: &'static str| {
            counter!(
                description: "New orders that a quota refused, by its limit",
                "stampede_portal_quota_refusals_total",
                "portal" => portal.to_owned(),
                "limit" => limit,
            )
        };

        registry.register(|| Self {
            admitted: counter!(
                description: "New orders that reached the ledger, in calls, batches and streams",
                "stampede_portal_orders_admitted_total",
                "portal" => portal.to_owned(),
            ),
            shed: counter!(
                description: "New orders shed because of overload; a portal's batch that is shed \
                              unread counts as one",
                "stampede_portal_orders_shed_total",
                "portal" => portal.to_owned(),
            ),
            over_portal_limit: refusals("portal"),
            over_account_limit: refusals("account"),
        })
    }
}

#[derive(Debug)]
pub struct PortalCounters {
    pub(crate) registry: Registry,
    /// Always has [`PortalName::NONE`].
    labelled: Mutex<BTreeMap<PortalName, OrderCounters>>,
    other: OrderCounters,
}

impl Default for PortalCounters {
    fn default() -> Self {
        let registry = Registry::default();
        let unnamed = OrderCounters::register(&registry, PortalName::NONE.as_str());
        let other = OrderCounters::register(&registry, OTHER);
        Self { registry, labelled: Mutex::new([(PortalName::NONE, unnamed)].into()), other }
    }
}

impl PortalCounters {
    /// Adds to a portal's counts. A new portal gets its own label value unless the limit is
    /// reached.
    pub fn add(&self, portal: Option<PortalName>, more: OrderCounts) {
        let portal = portal.unwrap_or(PortalName::NONE);
        let mut labelled = self.labelled.lock();
        // The comparison is `<=` because the entry `_none` does not count towards the limit.
        let has_label =
            labelled.len() <= limits::PORTAL_LABELS_MAX || labelled.contains_key(&portal);
        let register = || OrderCounters::register(&self.registry, portal.as_str());
        let counters: &OrderCounters =
            if has_label { labelled.entry(portal).or_insert_with(register) } else { &self.other };

        counters.admitted.increment(more.admitted);
        counters.shed.increment(more.shed);
        counters.over_portal_limit.increment(more.over_portal_limit);
        counters.over_account_limit.increment(more.over_account_limit);
    }

    /// Returns the portals that have their own label value.
    pub fn labelled(&self) -> Vec<PortalName> {
        self.labelled.lock().keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use stampede_base::metrics::publish::Page;

    use super::*;

    #[test]
    fn later_portals_are_counted_together_and_displace_nobody() {
        let counters = PortalCounters::default();
        let one = OrderCounts { shed: 1, ..OrderCounts::default() };
        let portal = |number: usize| PortalName::new(&format!("p{number}")).unwrap();
        (0..limits::PORTAL_LABELS_MAX + 5)
            .chain([0])
            .for_each(|number| counters.add(Some(portal(number)), one));
        counters.add(None, one);

        assert_eq!(counters.labelled().len(), limits::PORTAL_LABELS_MAX + 1);
        let page = Page::render(|page| counters.registry.publish(page));
        for (portal, shed) in [("p0", 2), ("_none", 1), (OTHER, 5)] {
            let line = format!("shed_total{{portal=\"{portal}\"}} {shed}\n");
            assert!(page.contains(&line), "{page}");
        }
    }
}
