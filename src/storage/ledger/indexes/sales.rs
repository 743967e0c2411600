//! Index of the sales: one row of sums for each day and portal of the real ledger.
//!
//! An order counts on the day of its issue, and so do its void stamps. The first
//! [`limits::SALES_PORTALS_MAX`] portals that made a sale have rows of their own. All later portals
//! share one row a day.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf as _, BufMut as _};
use stampede_domain::portal::PortalName;
use stampede_domain::refund::policy::day_of;
use stampede_domain::{Order, Place};

use super::derive::for_each_row;
use crate::codec::{Encoding, corrupt};
use crate::keys::{self, Table};
use crate::ledger::buffer::WriteBuffer;
use crate::ledger::source::{ReadSource, Records};
use crate::ledger::view::RocksView;
use crate::{StorageError, limits};

/// Sales by day and portal. The portals beyond the limit share the key `None`.
pub type SalesRows = BTreeMap<(u64, Option<PortalName>), SalesSum>;

/// Void stamps are included in `stamps` and `value_idr`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SalesSum {
    pub orders: u64,
    pub stamps: u64,
    pub value_idr: u128,
    pub void_stamps: u64,
    pub void_value_idr: u128,
}

impl SalesSum {
    const STORED_BYTES: usize = 3 * size_of::<u64>() + 2 * size_of::<u128>();

    /// The sums saturate, so that a faulty row cannot stop an apply.
    pub const fn include(&mut self, more: &Self) {
        self.orders = self.orders.saturating_add(more.orders);
        self.stamps = self.stamps.saturating_add(more.stamps);
        self.value_idr = self.value_idr.saturating_add(more.value_idr);
        self.void_stamps = self.void_stamps.saturating_add(more.void_stamps);
        self.void_value_idr = self.void_value_idr.saturating_add(more.void_value_idr);
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes: Vec<u8> = Vec::with_capacity(Self::STORED_BYTES);
        bytes.put_u64(self.orders);
        bytes.put_u64(self.stamps);
        bytes.put_u128(self.value_idr);
        bytes.put_u64(self.void_stamps);
        bytes.put_u128(self.void_value_idr);
        bytes
    }

    fn decode(mut bytes: &[u8]) -> Result<Self, StorageError> {
        if bytes.len() != Self::STORED_BYTES {
            return Err(corrupt("index", "a sum of sales has the wrong length"));
        }
        Ok(Self {
            orders: bytes.get_u64(),
            stamps: bytes.get_u64(),
            value_idr: bytes.get_u128(),
            void_stamps: bytes.get_u64(),
            void_value_idr: bytes.get_u128(),
        })
    }
}

/// What one order adds to the sales.
pub(super) struct Sale {
    issued: Place,
    day: u64,
    portal: PortalName,
    sum: SalesSum,
}

impl Sale {
    /// Returns what `order` adds beyond its earlier version, or `None` if that is nothing. An order
    /// is issued once, and a void stamp never becomes valid again, so the sums only grow.
    pub(super) fn since(before: Option<&Order>, order: &Order) -> Option<Self> {
        let issue = order.issue()?;
        let counted = before.filter(|before| before.issue().is_some());
        let valid_before = counted.map_or(order.quantity.get(), Order::valid_stamps);
        let voided = valid_before.saturating_sub(order.valid_stamps());

        let mut sum = SalesSum::default();
        if counted.is_none() {
            sum.orders = 1;
            sum.stamps = order.quantity.get().into();
            sum.value_idr = order.amount.as_idr().into();
        } else if voided == 0 {
            return None;
        }
        sum.void_stamps = voided.into();
        sum.void_value_idr = order.value_of(voided).as_idr().into();
        Some(Self { issued: issue.place, day: day_of(issue.at), portal: order.portal_name(), sum })
    }
}

/// The writer of the index. It keeps all rows in memory, so that an apply reads none.
pub(in crate::ledger) struct SalesKeeper {
    rows: SalesRows,
    /// The portals that have rows of their own.
    portals: BTreeSet<PortalName>,
}

impl SalesKeeper {
    pub(in crate::ledger) fn load(source: &impl ReadSource) -> Result<Self, StorageError> {
        let rows = stored_rows(source)?;
        let portals = rows.keys().filter_map(|(_, portal)| *portal).collect();
        Ok(Self { rows, portals })
    }

    /// Adds the sales of one entry, and writes each changed row once.
    pub(super) fn write(&mut self, buffer: &WriteBuffer, mut sales: Vec<Sale>) {
        // The earliest sales get the last rows for new portals.
        sales.sort_unstable_by_key(|sale| sale.issued);
        let mut added = SalesRows::new();
        for sale in sales {
            if self.portals.len() < limits::SALES_PORTALS_MAX {
                self.portals.insert(sale.portal);
            }
            let portal = self.portals.get(&sale.portal).copied();
            added.entry((sale.day, portal)).or_default().include(&sale.sum);
        }

        for ((day, portal), more) in added {
            let sum = self.rows.entry((day, portal)).or_default();
            sum.include(&more);
            buffer.put(&keys::sales(day, portal), &sum.encode());
        }
    }
}

/// Derives the rows from all orders, which may come in any order.
#[derive(Default)]
pub(super) struct SalesCount {
    rows: SalesRows,
    /// The portals that sold earliest, each with its first sale.
    first_sales: BTreeMap<PortalName, Place>,
    has_overflowed: bool,
}

impl SalesCount {
    pub(super) fn count(&mut self, order: &Order) {
        let Some(sale) = Sale::since(None, order) else { return };
        let first = self.first_sales.entry(sale.portal).or_insert(sale.issued);
        *first = sale.issued.min(*first);

        if self.first_sales.len() > limits::SALES_PORTALS_MAX {
            let latest = self.first_sales.values().copied().max();
            self.first_sales.retain(|_, first| Some(*first) != latest);
            self.has_overflowed = true;
        }
        if !self.has_overflowed {
            self.rows.entry((sale.day, Some(sale.portal))).or_default().include(&sale.sum);
        }
    }

    /// Passes each row to `add`. If there were too many portals, this reads the orders again,
    /// because only now is it known which portals share a row.
    pub(super) fn finish(
        mut self,
        records: &Records<'_, impl ReadSource>,
        add: &mut impl FnMut(Vec<u8>, &[u8]) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        if self.has_overflowed {
            self.rows.clear();
            for_each_row(records, Table::Orders, |_, value| {
                let Some(sale) = Sale::since(None, &Order::decode(value)?) else { return Ok(()) };
                let portal = self.first_sales.contains_key(&sale.portal).then_some(sale.portal);
                self.rows.entry((sale.day, portal)).or_default().include(&sale.sum);
                Ok(())
            })?;
        }

        for ((day, portal), sum) in self.rows {
            add(keys::sales(day, portal), &sum.encode())?;
        }
        Ok(())
    }
}

impl RocksView {
    /// Returns all sales of the real ledger. It reads one row for each day and portal.
    ///
    /// # Errors
    /// A row could not be read.
    pub fn sales(&self) -> Result<SalesRows, StorageError> {
        stored_rows(self.state())
    }
}

fn stored_rows(source: &impl ReadSource) -> Result<SalesRows, StorageError> {
    let mut rows = SalesRows::new();
    for_each_row(&Records::real(source), Table::Sales, |key, value| {
        rows.insert(keys::decode_sales(key)?, SalesSum::decode(value)?);
        Ok(())
    })?;
    Ok(rows)
}
