//! Incremental count of the sales by day and portal.
//!
//! The tally scans all orders once, and then follows the audit trail. Each step reads the newest
//! state of the ledger, so a long count pins no snapshot. Still, nothing is counted twice. The scan
//! counts the sales from before the tally started, and the trail supplies the later sales. For
//! voids, the tally remembers how many stamps of each order it has counted and adds only the
//! difference, so the trail does not repeat a void that the scan already saw.

use std::collections::{BTreeMap, BTreeSet};

use stampede_domain::portal::PortalName;
use stampede_domain::{LedgerView as _, Order, OrderId};
use stampede_storage::codec::decode_audit_record;
use stampede_storage::{PageBudget, RocksView, StorageError};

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

/// Sales by day and portal. All portals beyond [`limits::CONSOLE_SALES_PORTALS_MAX`] share the key
/// `None`.
pub(super) type Sums = BTreeMap<(Day, Option<PortalName>), Sum>;

pub(super) struct Tally {
    pub(super) sums: Sums,
    pub(super) orders_read: u64,
    /// Disputes are counted here too, so that the audit trail is read only once.
    pub(super) disputes: DisputeCount,
    /// The key at which the scan of orders continues, or `None` once the scan has ended.
    scan: Option<Vec<u8>>,
    /// The log index of the next audit record to count. It does not advance until the scan has
    /// ended.
    next_index: u64,
    portals: BTreeSet<PortalName>,
    /// For each order with void stamps, how many of them have been counted.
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

    /// Reads up to about `work` orders, and as many payments and commands, or fewer on a slow
    /// machine. Returns whether the sums have caught up with `view`. The view must not be older
    /// than the view of an earlier step.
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
        let mut budget = PageBudget::new();
        let mut has_time = true;
        while self.scan.is_none() && examined < work && has_time {
            let page = view.audit_page(self.next_index)?;
            if page.is_empty() {
                break;
            }
            for bytes in page {
                let record = decode_audit_record(&bytes)?;
                for command in trail::executed(&record) {
                    self.count_command(view, &command)?;
                    self.disputes.follow(view, &command)?;
                    has_time = budget.spend();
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
            let already_counted = self.voided.insert(order.id, void).unwrap_or(0);
            let more = void.saturating_sub(already_counted);
            let void_value_idr = order.value_of(more).as_idr().into();
            self.add(order, &Sum { void_stamps: more.into(), void_value_idr, ..Sum::default() });
        }
    }

    fn add(&mut self, order: &Order, more: &Sum) {
        let Some(issue) = order.issue() else { return };
        let portal = portal_of(order);
        if self.portals.len() < limits::CONSOLE_SALES_PORTALS_MAX {
            self.portals.insert(portal);
        }
        self.sums
            .entry((Day::containing(issue.at), self.portals.get(&portal).copied()))
            .or_default()
            .add(more);
    }
}
