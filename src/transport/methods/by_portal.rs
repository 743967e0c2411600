//! Counters of new orders by portal, with a bounded number of label values.
//!
//! Clients cannot create label values. A portal gets one only if credentials name it or a quota was
//! set for it. A label value stays until the node stops, so one portal never displaces another.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use stampede_base::metrics::publish;
use stampede_domain::portal::PortalName;

use crate::limits;

/// The label value shared by all portals that do not have their own.
pub const OTHER: &str = "_other";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OrderCounts {
    /// Orders that reached the ledger, whatever it decided.
    pub admitted: u64,
    pub shed: u64,
    pub over_portal_limit: u64,
    pub over_account_limit: u64,
}

#[derive(Debug, Clone)]
pub struct CountsByPortal {
    /// Always has [`PortalName::NONE`].
    pub labelled: BTreeMap<PortalName, OrderCounts>,
    pub other: OrderCounts,
}

#[derive(Debug)]
pub struct PortalCounters(Mutex<CountsByPortal>);

impl Default for PortalCounters {
    fn default() -> Self {
        let labelled = [(PortalName::NONE, OrderCounts::default())].into();
        Self(Mutex::new(CountsByPortal { labelled, other: OrderCounts::default() }))
    }
}

impl PortalCounters {
    /// Adds to a portal's counts. A new portal gets its own label value unless the limit is
    /// reached.
    pub fn add(&self, portal: Option<PortalName>, more: OrderCounts) {
        let portal = portal.unwrap_or(PortalName::NONE);
        let CountsByPortal { labelled, other } = &mut *self.0.lock();
        // The comparison is `<=` because the entry `_none` does not count towards the limit.
        let has_label =
            labelled.len() <= limits::PORTAL_LABELS_MAX || labelled.contains_key(&portal);
        let counts = if has_label { labelled.entry(portal).or_default() } else { other };
        counts.admitted += more.admitted;
        counts.shed += more.shed;
        counts.over_portal_limit += more.over_portal_limit;
        counts.over_account_limit += more.over_account_limit;
    }

    pub fn get(&self) -> CountsByPortal {
        self.0.lock().clone()
    }
}

pub(crate) fn publish_orders(counts: &CountsByPortal) {
    let labelled =
        || counts.labelled.iter().map(|(portal, counts)| (("portal", portal.as_str()), counts));
    let all = || labelled().chain([(("portal", OTHER), &counts.other)]);
    publish::counters(
        "stampede_portal_orders_admitted_total",
        "New orders that reached the ledger, in calls, batches and streams",
        all().map(|(portal, counts)| ([portal], counts.admitted)),
    );
    publish::counters(
        "stampede_portal_orders_shed_total",
        "New orders shed because of overload; a portal's batch that is shed unread counts as one",
        all().map(|(portal, counts)| ([portal], counts.shed)),
    );
    let refusals = all().flat_map(|(portal, counts)| {
        [
            ([portal, ("limit", "portal")], counts.over_portal_limit),
            ([portal, ("limit", "account")], counts.over_account_limit),
        ]
    });
    publish::counters(
        "stampede_portal_quota_refusals_total",
        "New orders that a quota refused, by its limit",
        refusals,
    );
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
        let CountsByPortal { labelled, other } = counters.get();
        assert_eq!(labelled.len(), limits::PORTAL_LABELS_MAX + 1);
        assert_eq!(
            [labelled[&portal(0)].shed, labelled[&PortalName::NONE].shed, other.shed],
            [2, 1, 5]
        );
    }
}
