//! Counters of new orders by portal, with a bounded number of label values.
//!
//! Clients cannot create label values. A portal gets one only if credentials name it or a quota was
//! set for it. A label value stays until the node stops, so one portal never displaces another.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use stampede_base::metrics::publish::Page;
use stampede_domain::portal::PortalName;

use crate::limits;

/// The label value shared by all portals that do not have their own.
pub const OTHER: &str = "_other";

/// New orders, by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OrderCounts {
    /// Orders that reached the ledger, whatever it decided.
    pub admitted: u64,
    pub shed: u64,
    pub over_portal_limit: u64,
    pub over_account_limit: u64,
}

impl OrderCounts {
    const fn add(&mut self, more: Self) {
        self.admitted += more.admitted;
        self.shed += more.shed;
        self.over_portal_limit += more.over_portal_limit;
        self.over_account_limit += more.over_account_limit;
    }
}

#[derive(Debug)]
pub struct PortalCounters {
    /// Always has [`PortalName::NONE`].
    labelled: Mutex<BTreeMap<PortalName, OrderCounts>>,
    other: Mutex<OrderCounts>,
}

impl Default for PortalCounters {
    fn default() -> Self {
        let unnamed = (PortalName::NONE, OrderCounts::default());
        Self { labelled: Mutex::new([unnamed].into()), other: Mutex::default() }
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
        if has_label {
            labelled.entry(portal).or_default().add(more);
        } else {
            self.other.lock().add(more);
        }
    }

    pub(crate) fn publish(&self, page: &mut Page) {
        let labelled = self.labelled.lock().clone();
        let other = *self.other.lock();
        let all = || {
            let own = labelled.iter().map(|(portal, counts)| (portal.as_str(), *counts));
            own.chain([(OTHER, other)]).map(|(portal, counts)| (("portal", portal), counts))
        };

        page.counters(
            "stampede_portal_orders_admitted_total",
            "New orders that reached the ledger, in calls, batches and streams",
            all().map(|(portal, counts)| ([portal], counts.admitted)),
        );
        page.counters(
            "stampede_portal_orders_shed_total",
            "New orders shed because of overload; a portal's batch that is shed unread counts as \
             one",
            all().map(|(portal, counts)| ([portal], counts.shed)),
        );

        let refusals = all().flat_map(|(portal, counts)| {
            [
                ([portal, ("limit", "portal")], counts.over_portal_limit),
                ([portal, ("limit", "account")], counts.over_account_limit),
            ]
        });
        page.counters(
            "stampede_portal_quota_refusals_total",
            "New orders that a quota refused, by its limit",
            refusals,
        );
    }

    /// Returns the portals that have their own label value.
    pub fn labelled(&self) -> Vec<PortalName> {
        self.labelled.lock().keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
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
        let page = Page::render(|page| counters.publish(page));
        for (portal, shed) in [("p0", 2), ("_none", 1), (OTHER, 5)] {
            let line = format!("shed_total{{portal=\"{portal}\"}} {shed}\n");
            assert!(page.contains(&line), "{page}");
        }
    }
}
