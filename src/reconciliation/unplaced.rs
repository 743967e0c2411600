//! Xendit's refunds, chargebacks and payout links, whose rows need not name an order. They wait
//! here for a payment of the ledger that knows their id or key.

use std::collections::HashMap;
use std::ops::Range;

use stampede_domain::refund::key::{link_of_key, refund_key};
use stampede_domain::{Gateway, PaymentId, PaymentName};
use stampede_input::gateway::Source;

use super::movement::Way;
use super::recorded::Recorded;
use super::statement::{Entry, Line, key_of};
use crate::limits::{STATEMENT_TIME_TOLERANCE_MS, STATEMENT_TRANSFERS_MAX};

#[derive(Default)]
pub(super) struct Unplaced {
    /// Each row, with the sort key to use if no payment claims it. A claimed row becomes `None`.
    rows: Vec<Option<(String, Entry)>>,
    /// Indexes of `rows`, by everything that may identify their payment.
    by_clue: HashMap<String, Vec<usize>>,
    /// The time in which the ledger has probably recorded the rows, if there are any.
    pub(super) span: Option<Range<i64>>,
}

/// Returns the clue that all refund keys of a payment share: a digest of the key without its
/// attempt number.
fn stem(key: &str) -> Option<String> {
    key.rsplit_once('-').map(|(stem, _)| format!("key {}", key_of(Source::Midtrans, stem)))
}

impl Unplaced {
    pub(super) fn add(&mut self, Line { order, reference, entry }: Line) -> Result<(), String> {
        if self.rows.len() == STATEMENT_TRANSFERS_MAX {
            return Err(format!("it has more than {STATEMENT_TRANSFERS_MAX} refunds: split it"));
        }
        let clues = match link_of_key(&reference) {
            Some((payment, _)) => vec![Some(payment.to_string())],
            None => vec![
                stem(&reference),
                entry.transfer.clone(),
                entry.key.clone().filter(|_| entry.key != entry.transfer),
            ],
        };
        for clue in clues.into_iter().flatten() {
            self.by_clue.entry(clue).or_default().push(self.rows.len());
        }
        let time = self.span.get_or_insert(entry.time.clone());
        time.start = time.start.min(entry.time.start - STATEMENT_TIME_TOLERANCE_MS);
        time.end = time.end.max(entry.time.end + STATEMENT_TIME_TOLERANCE_MS);

        let own_sort_key = || {
            format!(
                "transfer {}",
                entry.transfer.clone().unwrap_or_else(|| entry.location.to_string())
            )
        };
        self.rows.push(Some((order.map_or_else(own_sort_key, |order| order.to_string()), entry)));
        Ok(())
    }

    /// Removes the rows of this payment, and names it as their owner.
    pub(super) fn take(&mut self, payment: &Recorded) -> Vec<Entry> {
        if self.by_clue.is_empty() {
            return Vec::new();
        }
        let mut clues = vec![payment.name()];
        if payment.gateway == Source::Xendit.name() {
            let ids =
                payment.ids().chain(payment.transfers.iter().map(|transfer| &transfer.reference));
            clues.extend(ids.map(|id| key_of(Source::Xendit, id)));
            if let (Ok(gateway), Ok(payment_id)) =
                (Gateway::new(&payment.gateway), PaymentId::new(&payment.payment_id))
            {
                clues.extend(stem(refund_key(&PaymentName { gateway, payment_id }, 1).as_str()));
            }
        }
        let mut indexes: Vec<_> =
            clues.iter().filter_map(|clue| self.by_clue.remove(clue)).flatten().collect();
        indexes.sort_unstable();
        let rows = indexes.into_iter().filter_map(|index| self.rows[index].take());
        rows.map(|(_, entry)| Entry { owner: Some(payment.name()), ..entry }).collect()
    }

    pub(super) fn has_unclaimed(&self) -> bool {
        self.rows.iter().any(Option::is_some)
    }

    /// Returns the rows that no payment claimed. Links are left out, because they name no order.
    pub(super) fn rest(self) -> impl Iterator<Item = (String, Entry)> {
        self.rows.into_iter().flatten().filter(|(_, entry)| !matches!(entry.way, Way::Link(_)))
    }
}
