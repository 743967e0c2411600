//! Check of the ids that a command would add to the permanent ledger.
//!
//! [`validate`](crate::wire::validate) sees only the request, but these rules need more. They need
//! the caller's account prefix, to find a personal number that follows it. They also need the
//! ledger, because an existing account or order stays usable even if its id breaks a rule. The
//! ledger is read only for an id that breaks a rule.

use std::collections::BTreeSet;
use std::time::Instant;

use stampede_consensus::Consistency;
use stampede_domain::description::Effect;
use stampede_domain::{AccountId, Command, LedgerView, Order, OrderId};
use stampede_input::personal;
use stampede_net::errors::Failure;
use stampede_net::security::Rights;

use super::Issuance;
use crate::ledger_node::LedgerNode;
use crate::wire::validate::BadField;

const PERSONAL: &str = "must not end in a phone, identity or tax number, because it is stored \
                        permanently: use an opaque id (if the number is none of those, put a \
                        letter directly before it)";
const DOTS: &str = "must not be . or .., which HTTP clients remove from a path";
const BLANK: &str = "must not be the nil or the max UUID, which stand for a missing value: \
                     generate a new UUID for each order";

/// An id that the ledger may already have.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Id {
    Account(AccountId),
    Order(OrderId),
}

/// A rule that a command breaks. If `id` is set and the ledger already has that id, the command is
/// accepted anyway.
pub(super) struct BrokenRule {
    id: Option<Id>,
    bad: BadField,
}

impl BrokenRule {
    pub(super) fn find(command: &Command, rights: &Rights) -> Option<Self> {
        let caller = rights.caller();
        let prefix = caller.as_ref().and_then(|caller| caller.accounts());
        let description = command.action.describe();

        if let Effect::Stamping { reference: Some(reference), .. } = description.effect
            && personal::follows_prefix(reference.as_str(), prefix)
        {
            return Some(Self { id: None, bad: BadField::new("document_ref", PERSONAL) });
        }
        if let Some(account) = description.account
            && let Some(broken) = Self::about_account(account, prefix)
        {
            return Some(broken);
        }

        let Effect::Order { .. } = description.effect else { return None };
        Self::about_order(description.order?)
    }

    fn about_order(order: OrderId) -> Option<Self> {
        if ![[0; 16], [0xff; 16]].contains(order.as_bytes()) {
            return None;
        }
        Some(Self { id: Some(Id::Order(order)), bad: BadField::new("order_id", BLANK) })
    }

    fn about_account(account: &AccountId, prefix: Option<&str>) -> Option<Self> {
        let limit = match account.as_str() {
            "." | ".." => DOTS,
            id if personal::has_personal_length(id) || personal::follows_prefix(id, prefix) => {
                PERSONAL
            }
            _ => return None,
        };
        Some(Self {
            id: Some(Id::Account(account.clone())),
            bad: BadField::new("account_id", limit),
        })
    }
}

impl<N: LedgerNode> Issuance<N> {
    /// Checks the new ids of a command. The caller's right to give the command was checked before.
    pub(super) async fn check_new_ids(
        &self,
        command: &Command,
        rights: &Rights,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let Some(rule) = BrokenRule::find(command, rights) else { return Ok(()) };
        self.excuse_known_ids(vec![rule], deadline)
            .await?
            .remove(0)
            .map_or(Ok(()), |bad| Err(bad.into()))
    }

    /// Returns the error for each broken rule, or `None` where the ledger already has the id.
    pub(super) async fn excuse_known_ids(
        &self,
        broken_rules: Vec<BrokenRule>,
        deadline: Instant,
    ) -> Result<Vec<Option<BadField>>, Failure> {
        let mut unknown: BTreeSet<_> =
            broken_rules.iter().filter_map(|rule| rule.id.clone()).collect();
        // Ids are never removed, so a stale read can prove that an id exists. Only ids that seem to
        // be missing need a linearizable read.
        for consistency in [Consistency::Stale, Consistency::Linearizable] {
            if unknown.is_empty() {
                break;
            }
            let look_up = move |view: &N::View| {
                let mut rest = BTreeSet::new();
                for id in unknown {
                    let is_unknown = match (&id, N::indexed(view)) {
                        (Id::Order(order), _) => view.get::<Order>(order)?.is_none(),
                        (Id::Account(account), Some(indexed)) => {
                            indexed.newest_orders_page(account, None, 1, |_| true)?.0.is_empty()
                        }
                        (Id::Account(_), None) => true,
                    };
                    if is_unknown {
                        rest.insert(id);
                    }
                }
                Ok(rest)
            };
            let within = deadline.saturating_duration_since(Instant::now());
            let (_, still_unknown) = self.handler.read(consistency, within, look_up).await?;
            unknown = still_unknown;
        }
        Ok(broken_rules
            .into_iter()
            .map(|it| it.id.is_none_or(|id| unknown.contains(&id)).then_some(it.bad))
            .collect())
    }
}
