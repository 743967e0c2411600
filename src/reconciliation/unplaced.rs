//! Xendit's refunds, chargebacks and payout links, whose rows need not name an order. They wait
//! here for a payment of the ledger that knows their id or key.
//!
//! Several payments may know one row, as when a clerk has recorded its id on the wrong payment. The
//! one with the strongest [`Evidence`] owns it, in whatever sequence the payments are offered.

use std::collections::HashMap;
use std::ops::Range;

use stampede_domain::refund::key::{link_of_key, refund_key};
use stampede_domain::{Gateway, OrderId, PaymentId, PaymentName};
use stampede_input::gateway::{Source, is_reserved_order_id};

use super::movement::Way;
use super::recorded::Recorded;
use super::statement::{Entry, Line, key_of};
use crate::limits::{STATEMENT_TIME_TOLERANCE_MS, STATEMENT_TRANSFERS_MAX};

#[derive(Default)]
pub(super) struct Unplaced {
    rows: Vec<Row>,
    /// Indexes of `rows`, by everything that may identify their payment.
    by_clue: HashMap<String, Vec<usize>>,
    /// The time in which the ledger has probably recorded the rows, if there are any.
    pub(super) span: Option<Range<i64>>,
}

struct Row {
    /// The order that the row itself names.
    order: Option<OrderId>,
    entry: Entry,
    owner: Option<Owner>,
}

/// A payment that knows a row. The least one owns the row.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Owner {
    evidence: Evidence,
    name: String,
    order: Option<OrderId>,
}

/// How a payment knows a row, strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    /// The row has the key of the payment's refund or link, which no other payment has.
    Key,
    /// The row names the payment's order, and has one of the payment's ids.
    OrderAndId,
    /// The row names the payment's order, and the payment has a transfer with the row's id.
    OrderAndTransfer,
    Id,
    Transfer,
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

        self.rows.push(Row { order, entry, owner: None });
        Ok(())
    }

    /// Makes this payment of `order` the owner of each row that it knows better than any so far.
    pub(super) fn offer(&mut self, payment: &Recorded, order: Option<OrderId>) {
        if self.by_clue.is_empty() {
            return;
        }
        for (clue, evidence) in clues_of(payment) {
            for &index in self.by_clue.get(&clue).into_iter().flatten() {
                let row = &mut self.rows[index];
                let is_order_named = order.is_some() && order == row.order;
                let evidence = match evidence {
                    Evidence::Id if is_order_named => Evidence::OrderAndId,
                    Evidence::Transfer if is_order_named => Evidence::OrderAndTransfer,
                    other => other,
                };
                let candidate = Owner { evidence, name: payment.name(), order };
                if row.owner.as_ref().is_none_or(|owner| candidate < *owner) {
                    row.owner = Some(candidate);
                }
            }
        }
    }

    /// Whether no further payment can take a row, once all payments of the orders that the rows
    /// name have been offered.
    pub(super) fn are_owners_certain(&self) -> bool {
        let is_certain = |owner: &Owner| owner.evidence <= Evidence::OrderAndTransfer;
        self.rows.iter().all(|row| row.owner.as_ref().is_some_and(is_certain))
    }

    pub(super) fn forget_owners(&mut self) {
        for row in &mut self.rows {
            row.owner = None;
        }
    }

    /// Returns each row with its sort key: by owner, and then those that have none.
    pub(super) fn into_entries(mut self) -> impl Iterator<Item = (String, Entry)> {
        self.rows.sort_by_cached_key(|row| {
            (row.owner.is_none(), row.owner.as_ref().map(|owner| owner.name.clone()))
        });
        self.rows.into_iter().filter_map(Row::into_entry)
    }
}

impl Row {
    /// Returns `None` for a row of a reserved order, and for a link without an owner, because a
    /// link names no order.
    fn into_entry(self) -> Option<(String, Entry)> {
        let Self { order, entry, owner } = self;
        if let Some(owner) = owner {
            let order = owner.order.filter(|order| !is_reserved_order_id(*order))?;
            return Some((order.to_string(), Entry { owner: Some(owner.name), ..entry }));
        }
        if matches!(entry.way, Way::Link(_)) {
            return None;
        }

        let own_sort_key = || {
            let id = entry.transfer.clone().unwrap_or_else(|| entry.location.to_string());
            format!("transfer {id}")
        };
        Some((order.map_or_else(own_sort_key, |order| order.to_string()), entry))
    }
}

/// Returns everything by which a row may identify this payment.
fn clues_of(payment: &Recorded) -> Vec<(String, Evidence)> {
    let mut clues = vec![(payment.name(), Evidence::Key)];
    if payment.gateway != Source::Xendit.name() {
        return clues;
    }

    clues.extend(payment.ids().map(|id| (key_of(Source::Xendit, id), Evidence::Id)));
    for transfer in &payment.transfers {
        clues.push((key_of(Source::Xendit, &transfer.reference), Evidence::Transfer));
    }
    if let (Ok(gateway), Ok(payment_id)) =
        (Gateway::new(&payment.gateway), PaymentId::new(&payment.payment_id))
    {
        let key = refund_key(&PaymentName { gateway, payment_id }, 1);
        clues.extend(stem(key.as_str()).map(|stem| (stem, Evidence::Key)));
    }
    clues
}
