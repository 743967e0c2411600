//! Invariants of the indexes by account: each look-up must agree with the records.
//!
//! The state digest does not cover indexes, yet a stamping from an account depends on them.
//! So they need this separate check.

use std::collections::BTreeMap;

use super::Violation;
use crate::ledger::{LedgerView, MemoryLedger};
use crate::{AccountId, DocumentDigest, Order, OrderId, Place, Stamping};

/// Compares the look-ups of `indexed` with `records`. Both must show the same state of the ledger.
///
/// # Errors
/// `indexed` could not be read.
pub fn account_indexes_match_records<V: LedgerView>(
    records: &MemoryLedger,
    indexed: &V,
) -> Result<Vec<Violation>, V::Error> {
    let mut unused: BTreeMap<&AccountId, BTreeMap<Place, OrderId>> = BTreeMap::new();
    for order in records.all::<Order>() {
        let issued = order.issue().filter(|_| order.unused_stamps() > 0);
        unused
            .entry(&order.account)
            .or_default()
            .extend(issued.map(|issue| (issue.place, order.id)));
    }
    let mut earliest: BTreeMap<(&AccountId, DocumentDigest), &Stamping> = BTreeMap::new();
    for stamping in records.all::<Stamping>() {
        let Some(order) = records.peek::<Order>(&stamping.order) else { continue };
        for key in stamping.account_keys() {
            let first = earliest.entry((&order.account, key)).or_insert(stamping);
            *first = std::cmp::min_by_key(*first, stamping, |stamping| stamping.place);
        }
    }

    let mut found = Vec::new();
    for (account, orders) in unused {
        // `next_unused` must return the account's orders one after another, and then `None`.
        let starts = [None].into_iter().chain(orders.keys().copied().map(Some));
        for (after, expected) in starts.zip(orders.values().copied().map(Some).chain([None])) {
            if indexed.next_unused(account, after)?.map(|order| order.id) != expected {
                found.push(Violation::IndexWrong {
                    account: account.clone(),
                    index: "unused stamps",
                });
                break;
            }
        }
    }
    for ((account, document), stamping) in earliest {
        if indexed.account_stamping(account, document)?.as_ref() != Some(stamping) {
            found.push(Violation::IndexWrong {
                account: account.clone(),
                index: "stamped documents",
            });
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{ISSUED, clean};
    use super::*;
    use crate::{Change, OrderState};

    fn wrong_indexes(records: &MemoryLedger, indexed: &MemoryLedger) -> Vec<&'static str> {
        let Ok(found) = account_indexes_match_records(records, indexed);
        found
            .into_iter()
            .map(
                |it| {
                    if let Violation::IndexWrong { index, .. } = it {
                        index
                    } else {
                        panic!("{it}")
                    }
                },
            )
            .collect()
    }

    #[test]
    fn missing_and_surplus_entries_are_detected() {
        assert_eq!(wrong_indexes(&clean(), &clean()), [""; 0]);
        let mut used_up = clean();
        used_up.damage_order(ISSUED, |order| {
            order.state = OrderState::Issued {
                issue: order.issue().expect("it is issued").clone(),
                stamped: 3,
            };
        });
        assert_eq!(wrong_indexes(&clean(), &used_up), ["unused stamps"]);
        assert_eq!(wrong_indexes(&used_up, &clean()), ["unused stamps"]);
        let unstamped = clean().without(|change| matches!(change, Change::Stamping(_)));
        assert_eq!(wrong_indexes(&clean(), &unstamped), ["stamped documents"]);
    }
}
