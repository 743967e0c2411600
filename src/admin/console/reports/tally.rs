//! Incremental count of the sales by day and portal.
//!
//! It reads all orders once, and then follows the audit trail. Each step takes the newest state of
//! the ledger, so a long count pins no snapshot. That is exact for two reasons. An order's issue
//! never changes, and is counted by the scan if it precedes the count's start and from the trail
//! otherwise. Its void stamps are counted as the difference from those already counted, so a void
//! that the scan saw early is not counted again when the trail reaches it.

use std::collections::{BTreeMap, BTreeSet};

use stampede_domain::portal::PortalName;
use stampede_domain::{LedgerView as _, Order, OrderId};
use stampede_storage::codec::decode_audit_record;
use stampede_storage::{RocksView, StorageError};

use super::days::Day;
use super::disputes::DisputeCount;
use super::{portal_of, trail};
use crate::limits;

/// Void stamps are included in `stamps` and `value_idr`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Sum {
    pub(super) orders: u64,
    pub(super) stamps: u64,
    pub(super) value_idr: u128,
    pub(super) void_stamps: u64,
    pub(super) void_value_idr: u128,
}

impl Sum {
    pub(super) const fn add(&mut self, other: &Self) {
        self.orders += other.orders;
        self.stamps += other.stamps;
        self.value_idr += other.value_idr;
        self.void_stamps += other.void_stamps;
        self.void_value_idr += other.void_value_idr;
    }
}

/// `None` stands for all portals beyond [`limits::CONSOLE_SALES_PORTALS_MAX`].
pub(super) type Sums = BTreeMap<(Day, Option<PortalName>), Sum>;

pub(super) struct Tally {
    pub(super) sums: Sums,
    pub(super) orders_read: u64,
    /// It shares the reading of the audit trail.
    pub(super) disputes: DisputeCount,
    /// The key at which the scan continues, until it has ended.
    scan: Option<Vec<u8>>,
    /// The first audit record that is not counted. It stays the same during the scan.
    next_index: u64,
    portals: BTreeSet<PortalName>,
    /// The void stamps that are counted, for the orders that have any.
    voided: BTreeMap<OrderId, u32>,
}

impl Tally {
    pub(super) fn starting_at(view: &RocksView) -> Self {
        Self {
            sums: Sums::new(),
            orders_read: 0,
            disputes: DisputeCount::new(),
            scan: Some(Vec::new()),
            next_index: view.index().map_or(0, |applied| applied + 1),
            portals: BTreeSet::new(),
            voided: BTreeMap::new(),
        }
    }

    /// Reads about `work` each of orders, payments and commands. Returns whether the sums are now
    /// those of `view`, which must not be older than that of any earlier step.
    pub(super) fn step(&mut self, view: &RocksView, work: usize) -> Result<bool, StorageError> {
        if let Some(from) = &self.scan {
            let page = view.orders_page(from, work, |_| true)?;
            for order in &page.records {
                if order.issue().is_some_and(|issue| issue.place.log_index < self.next_index) {
                    self.count_sale(order);
                }
            }
            self.orders_read += page.records.len() as u64;
            self.scan = page.next;
        }
        let has_all_payments = self.disputes.scan(view, work)?;
        let mut examined = 0;
        while self.scan.is_none() && examined < work {
            let page = view.audit_page(self.next_index)?;
            if page.is_empty() {
                break;
            }
            for bytes in page {
                let record = decode_audit_record(&bytes)?;
                for command in trail::executed(&record) {
                    self.count_command(view, &command)?;
                    self.disputes.follow(view, &command)?;
                }
                examined += trail::cost(&record);
                self.next_index += 1;
            }
        }
        Ok(self.scan.is_none() && has_all_payments && view.index() < Some(self.next_index))
    }

    fn count_command(
        &mut self,
        view: &RocksView,
        command: &trail::Executed<'_>,
    ) -> Result<(), StorageError> {
        if let Some((_, id, true)) = command.recorded() {
            view.order(id)?.iter().for_each(|order| self.count_sale(order));
        } else if let Some(id) = command.affected_order(view)? {
            view.order(id)?.iter().for_each(|order| self.count_voids(order));
        }
        Ok(())
    }

    fn count_sale(&mut self, order: &Order) {
        let stamps = order.quantity.get().into();
        let value_idr = order.amount.as_idr().into();
        self.add(order, &Sum { orders: 1, stamps, value_idr, ..Sum::default() });
        self.count_voids(order);
    }

    fn count_voids(&mut self, order: &Order) {
        let void = order.issue().map_or(0, |_| order.quantity.get() - order.valid_stamps());
        if void > 0 {
            // A void stamp never becomes valid again.
            let more = void.saturating_sub(self.voided.insert(order.id, void).unwrap_or(0));
            let void_value_idr = order.value_of(more).as_idr().into();
            self.add(order, &Sum { void_stamps: more.into(), void_value_idr, ..Sum::default() });
        }
    }

    fn add(&mut self, order: &Order, more: &Sum) {
        let (Some(issue), portal) = (order.issue(), portal_of(order)) else { return };
        if self.portals.len() < limits::CONSOLE_SALES_PORTALS_MAX {
            self.portals.insert(portal);
        }
        self.sums
            .entry((Day::of(issue.at), self.portals.get(&portal).copied()))
            .or_default()
            .add(more);
    }
}
