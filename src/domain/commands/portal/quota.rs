//! `SetQuota`, and the counting of unpaid orders against their quotas.
//!
//! A lower limit cancels nothing: it refuses new orders until enough of the open ones have ended.

use std::collections::BTreeMap;

use stampede_base::planted::PortalBug;

use crate::commands::Step;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::LedgerTime;
use crate::order::Order;
use crate::portal::{PortalName, Quota, QuotaHolder, QuotaSetting, QuotaTerms};

pub(super) fn set<V: LedgerView>(
    view: &V,
    step: Step,
    portal: Option<PortalName>,
    terms: QuotaTerms,
) -> Result<Decision, V::Error> {
    let quota = view.quota_or_unused(portal.map_or(QuotaHolder::Default, QuotaHolder::Portal))?;
    if let Some(setting) = quota.setting.filter(|setting| setting.terms == terms) {
        return Ok(Decision::replayed(setting.place, Outcome::PortalUpdated));
    }
    if quota.terms().version.checked_add(1) != Some(terms.version) {
        return Ok(Decision::refused(step.place, Refusal::QuotaStale));
    }
    let quota = Quota { setting: Some(QuotaSetting { terms, place: step.place }), ..quota };
    Ok(Decision::done(step.place, Outcome::PortalUpdated, vec![Change::Quota(quota)]))
}

/// Returns the quotas of `portal` and of the account with the new order added, or a refusal if the
/// order would exceed a limit.
pub(in crate::commands) fn charge<V: LedgerView>(
    view: &V,
    portal: PortalName,
    order: &Order,
) -> Result<Result<[Quota; 2], Refusal>, V::Error> {
    let charged = |holder| {
        let quota = view.quota_or_unused(holder)?;
        let unpaid = quota.unpaid + u64::from(order.quantity.get());
        Ok(Quota { unpaid, expires_by: quota.expires_by.max(order.reserved_until), ..quota })
    };
    let portal_quota = charged(QuotaHolder::Portal(portal))?;
    let account_quota = charged(QuotaHolder::Account(order.account.clone()))?;
    let own = portal_quota.terms();
    let default = view.quota_or_unused(QuotaHolder::Default)?.terms();
    // A limit is the most that may be unpaid, so reaching it is allowed.
    let account_limit =
        own.account.or(default.account).filter(|_| !PortalBug::IgnoreAccountQuota.is_active());
    Ok(if account_limit.is_some_and(|limit| account_quota.unpaid > limit) {
        Err(Refusal::AccountQuotaExceeded)
    } else if own.portal.or(default.portal).is_some_and(|limit| portal_quota.unpaid > limit) {
        Err(Refusal::PortalQuotaExceeded)
    } else {
        Ok([portal_quota, account_quota])
    })
}

/// Adds the changes that remove `orders` from their quotas. The orders must have been awaiting
/// payment until this command.
pub(in crate::commands) fn release<V: LedgerView>(
    view: &V,
    orders: &[Order],
    changes: &mut Vec<Change>,
) -> Result<(), V::Error> {
    let mut released = BTreeMap::<_, u64>::new();
    for order in orders {
        for holder in order.quota_holders() {
            *released.entry(holder).or_default() += u64::from(order.quantity.get());
        }
    }
    for (holder, stamps) in released {
        let quota = view.quota_or_unused(holder)?;
        changes.push(match quota.unpaid.saturating_sub(stamps) {
            0 if quota.setting.is_none() => Change::QuotaRemoved(quota.holder),
            0 => Change::Quota(Quota { unpaid: 0, expires_by: LedgerTime(0), ..quota }),
            unpaid => Change::Quota(Quota { unpaid, ..quota }),
        });
    }
    Ok(())
}
