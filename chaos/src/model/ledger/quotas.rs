//! Model rules for quotas: limits on the stamps that unpaid orders reserve (`quotas.proto`).
//!
//! The model starts counting unpaid stamps when the first quota is set, which spares most drills
//! the work. It then counts every open order, although a node omits the orders that were placed
//! below feature level 2. The model cannot do the same, because the log does not show the level. No
//! drill sets a quota while such an order is open.

use std::collections::{BTreeMap, BTreeSet};

use stampede_chaos_history::{OrderState, Place, Text};
use stampede_chaos_proto::admin::quota_limit::Limit;
use stampede_chaos_proto::admin::{
    ListQuotasResponse, PortalQuota, QuotaLimit, QuotaTerms, SetQuotaRequest,
};
use stampede_chaos_util::hash::Map;

use crate::ledger::Ledger;
use crate::reply::{Answer, Reply, executed, refused, replay};

pub const ACCOUNT_QUOTA_EXCEEDED: &str = "ACCOUNT_QUOTA_EXCEEDED";
pub const PORTAL_QUOTA_EXCEEDED: &str = "PORTAL_QUOTA_EXCEEDED";
/// The name of the default quota.
const DEFAULT: &str = "";
/// The portal name for accounts whose id has no portal prefix.
const UNNAMED: &str = "_none";
const NAME_CHARS_MAX: usize = 32;

/// The portal that orders for an account. The log names no callers, so the model takes the portal
/// from the prefix of the account id. A drill always gives a portal's credentials that same name.
pub fn portal_of(account: &str) -> &str {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_name =
        |name: &&str| (1..=NAME_CHARS_MAX).contains(&name.len()) && name.bytes().all(is_allowed);
    account.split_once('.').map(|(prefix, _)| prefix).filter(is_name).unwrap_or(UNNAMED)
}

pub fn is_quota_refusal(reason: &str) -> bool {
    [ACCOUNT_QUOTA_EXCEEDED, PORTAL_QUOTA_EXCEEDED].contains(&reason)
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Quotas {
    /// Each portal's quota, with the position at which it was set.
    terms: BTreeMap<Text, (QuotaTerms, Place)>,
    /// The number of unpaid stamps. In both maps, an entry is removed when it reaches zero.
    unpaid_by_portal: Map<Text, u64>,
    unpaid_by_account: Map<Text, u64>,
}

impl Quotas {
    fn terms_of(&self, portal: &str) -> QuotaTerms {
        self.terms.get(portal).map(|(terms, _)| *terms).unwrap_or_default()
    }

    fn limit(&self, portal: &str, kind: fn(QuotaTerms) -> Option<QuotaLimit>) -> Option<u64> {
        match [portal, DEFAULT].into_iter().find_map(|name| kind(self.terms_of(name))?.limit)? {
            Limit::Stamps(stamps) => Some(stamps),
            Limit::Unlimited(_) => None,
        }
    }

    /// Returns the reason to refuse a new order, if any. An order may reach a limit, but not exceed
    /// it.
    pub(crate) fn refusal(&self, account: &str, quantity: u32) -> Option<&'static str> {
        if self.terms.is_empty() {
            return None;
        }
        let portal = portal_of(account);
        let exceeds = |unpaid: &Map<Text, u64>, holder: &str, limit: Option<u64>| {
            limit
                .is_some_and(|limit| unpaid.get(holder).unwrap_or(&0) + u64::from(quantity) > limit)
        };
        if exceeds(
            &self.unpaid_by_account,
            account,
            self.limit(portal, |terms| terms.account_limit),
        ) {
            return Some(ACCOUNT_QUOTA_EXCEEDED);
        }
        exceeds(&self.unpaid_by_portal, portal, self.limit(portal, |terms| terms.portal_limit))
            .then_some(PORTAL_QUOTA_EXCEEDED)
    }

    /// Adds to the unpaid stamps of an account and its portal. `stamps` may be negative.
    pub(crate) fn count(&mut self, account: &str, stamps: i64) {
        if self.terms.is_empty() {
            return;
        }
        for (counts, holder) in [
            (&mut self.unpaid_by_portal, portal_of(account)),
            (&mut self.unpaid_by_account, account),
        ] {
            let before = counts.get(holder).copied().unwrap_or(0);
            match before.checked_add_signed(stamps).expect("an order is counted before it ends") {
                0 => counts.remove(holder),
                unpaid => counts.insert(holder.into(), unpaid),
            };
        }
    }
}

impl Ledger {
    pub(crate) fn set_quota(&mut self, place: Place, request: &SetQuotaRequest) -> Reply {
        let portal = request.portal.as_str();
        let terms = request.terms.unwrap_or_default();
        let quotas = &mut self.quotas;
        if let Some((_, set)) = quotas.terms.get(portal).filter(|(there, _)| *there == terms) {
            return replay(*set, Answer::PolicySet);
        }
        if quotas.terms_of(portal).version.checked_add(1) != Some(terms.version) {
            return refused(place, "QUOTA_STALE", vec![]);
        }
        let is_first = quotas.terms.is_empty();
        quotas.terms.insert(portal.into(), (terms, place));
        if is_first {
            let open =
                self.orders.values().filter(|order| order.state == OrderState::AwaitingPayment);
            open.for_each(|order| quotas.count(&order.account, order.quantity.into()));
        }
        executed(place, Answer::PolicySet)
    }

    /// The response to `ListQuotas` for all portals, without its read position.
    pub fn listed_quotas(&self) -> ListQuotasResponse {
        let quotas = &self.quotas;
        let names: BTreeSet<&Text> =
            quotas.terms.keys().chain(quotas.unpaid_by_portal.keys()).collect();
        let listed = |name: &Text| PortalQuota {
            portal: name.to_string(),
            terms: Some(quotas.terms_of(name)),
            portal_stamps_max: quotas.limit(name, |terms| terms.portal_limit),
            account_stamps_max: quotas.limit(name, |terms| terms.account_limit),
            unpaid_stamps: quotas.unpaid_by_portal.get(name).copied().unwrap_or(0),
        };
        let portals = names.into_iter().filter(|name| **name != DEFAULT).map(listed).collect();
        ListQuotasResponse {
            mark: None,
            default_terms: Some(quotas.terms_of(DEFAULT)),
            portals,
            incomplete: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::Request;

    use super::*;
    use crate::LoggedCommand;
    use crate::ledger::tests::{SERIES, cancel, expire, outcomes, pay, replayed};

    fn set(portal: &str, version: u32, limits: [Option<Limit>; 2]) -> LoggedCommand {
        let [portal_limit, account_limit] =
            limits.map(|limit| limit.map(|limit| QuotaLimit { limit: Some(limit) }));
        let terms = Some(QuotaTerms { version, portal_limit, account_limit });
        LoggedCommand::SetQuota(Box::new(SetQuotaRequest { portal: portal.into(), terms }))
    }

    fn place(order: u8, account: &str, quantity: u32) -> LoggedCommand {
        LoggedCommand::Client(Request::PlaceOrder {
            order: [order; 16],
            account: account.into(),
            series: SERIES,
            quantity,
        })
    }

    fn check(rows: &[(i64, LoggedCommand, &str)]) -> Ledger {
        let (ledger, replies) = replayed(
            &rows.iter().map(|(at_ms, command, _)| (*at_ms, command.clone())).collect::<Vec<_>>(),
        );
        assert_eq!(outcomes(&replies), rows.iter().map(|row| row.2).collect::<Vec<_>>());
        ledger
    }

    #[test]
    fn open_orders_count_until_they_are_paid_cancelled_or_expired() {
        let ledger = check(&[
            (0, place(1, "a.x", 1), "Placed"),
            (0, set("", 1, [Some(Limit::Stamps(2)), Some(Limit::Stamps(1))]), "PolicySet"),
            (0, place(2, "a.y", 9), "STOCK_EXHAUSTED"),
            (0, place(2, "a.x", 2), ACCOUNT_QUOTA_EXCEEDED),
            (0, place(2, "a.y", 1), "Placed"),
            (0, place(2, "a.y", 1), "Placed again"),
            (0, place(3, "a.z", 1), PORTAL_QUOTA_EXCEEDED),
            (0, place(3, "b.z", 1), "Placed"),
            (0, pay("p", 1, 10_000), "Applied"),
            (0, place(4, "a.x", 1), "Placed"),
            (0, cancel(2), "Cancelled"),
            (500, place(5, "a.y", 1), "Placed"),
            (1_000, expire(9), "Expired"),
            (1_000, pay("late", 4, 10_000), "Applied"),
        ]);
        let listed: Vec<_> = ledger
            .listed_quotas()
            .portals
            .into_iter()
            .map(|it| (it.portal, it.unpaid_stamps))
            .collect();
        assert_eq!(listed, [("a".to_owned(), 1)]);
    }

    #[test]
    fn own_limits_outrank_the_default_and_versions_are_consecutive() {
        let nothing = [Some(Limit::Stamps(0)); 2];
        let unlimited = Some(Limit::Unlimited(true));
        check(&[
            (0, set("", 2, nothing), "QUOTA_STALE"),
            (0, set("", 1, nothing), "PolicySet"),
            (0, set("", 1, nothing), "PolicySet again"),
            (0, set("a", 1, [None, unlimited]), "PolicySet"),
            (0, place(1, "a.x", 1), PORTAL_QUOTA_EXCEEDED),
            (0, set("a", 1, [unlimited; 2]), "QUOTA_STALE"),
            (0, set("a", 2, [unlimited; 2]), "PolicySet"),
            (0, set("a", 1, [None, unlimited]), "QUOTA_STALE"),
            (0, place(1, "a.x", 1), "Placed"),
            (0, place(2, "x", 1), ACCOUNT_QUOTA_EXCEEDED),
        ]);
    }

    #[test]
    fn portal_is_the_valid_name_before_the_first_dot() {
        assert_eq!(
            ["shop-1.a.b", "shop", ".a", "Shop.a"].map(portal_of),
            ["shop-1", UNNAMED, UNNAMED, UNNAMED]
        );
    }
}
