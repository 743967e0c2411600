//! Metrics by portal: its new orders at this node, and its unpaid stamps in the ledger.
//!
//! Without roles, any prefix of an account id gets a quota record, so a label for each record would
//! be unbounded. `net::methods::by_portal` says which portals get a label.

use std::collections::BTreeMap;

use stampede_base::metrics::publish::Page;
use stampede_domain::Role;
use stampede_domain::portal::{Limit, PortalName, QuotaHolder};
use stampede_net::methods::by_portal::{OTHER, PortalCounters};
use stampede_storage::StorageError;

use super::Observed;

/// The unpaid stamps and the limit of each labelled portal, and the total of all other portals.
#[derive(Debug, Default)]
pub(super) struct Unpaid {
    labelled: Vec<(PortalName, u64, Option<u64>)>,
    other: u64,
}

impl Unpaid {
    /// Reads the quotas from the ledger, and labels the portals that have a quota or an API key.
    /// This blocks the thread.
    pub(super) fn read(
        observed: &impl Observed,
        counters: &PortalCounters,
    ) -> Result<Self, StorageError> {
        let access = observed.access();
        let holders = access.keys.values().filter(|key| key.revoked_at.is_none());
        for key in holders.filter(|key| key.holder.role == Role::Portal) {
            if let Ok(portal) = PortalName::new(key.holder.name()) {
                counters.label(portal);
            }
        }

        let known = counters.labelled();
        let mut default = Limit::Inherited;
        let mut quotas = BTreeMap::new();
        for quota in observed.quotas(&known)? {
            match quota.holder {
                QuotaHolder::Default => default = quota.terms().portal,
                QuotaHolder::Portal(portal) => {
                    if quota.setting.is_some() {
                        counters.label(portal);
                    }
                    quotas.insert(portal, (quota.unpaid, quota.terms().portal));
                }
                QuotaHolder::Account(_) => {}
            }
        }
        let with_quota = |portal| {
            let (unpaid, own) = quotas.remove(&portal).unwrap_or_default();
            (portal, unpaid, own.or(default))
        };
        let labelled = counters.labelled().into_iter().map(with_quota).collect();
        Ok(Self { labelled, other: quotas.values().map(|(unpaid, _)| unpaid).sum() })
    }
}

pub(super) fn publish_unpaid(page: &mut Page, unpaid: &Unpaid) {
    let all = || {
        unpaid
            .labelled
            .iter()
            .map(|(portal, stamps, limit)| ([("portal", portal.as_str())], *stamps, *limit))
    };
    page.gauges(
        "stampede_portal_unpaid_stamps",
        "Stamps that a portal's unpaid orders reserve",
        all()
            .map(|(labels, stamps, _)| (labels, stamps))
            .chain([([("portal", OTHER)], unpaid.other)]),
    );
    page.gauges(
        "stampede_portal_unpaid_stamps_limit",
        "Maximum number of unpaid stamps that a portal may have; absent without a limit",
        all().filter_map(|(labels, _, limit)| Some((labels, limit?))),
    );
}
