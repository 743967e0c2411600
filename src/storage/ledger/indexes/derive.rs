//! Derivation of every index from the records, for a check or a rebuild. The result must equal the
//! indexes that `entry_writer` and `IndexWriter` maintain incrementally.

use stampede_domain::{Correction, DrillId, Order, Payment, Refund, Stamping};

use super::accounts::plain;
use super::disputes::disputed_key;
use super::ended_orders::ended_key;
use super::events::EventRows;
use super::references::reference_key;
use super::sales::SalesCount;
use super::{holder_keys, stamping_without_order, unapplied_key};
use crate::StorageError;
use crate::codec::{AuditOutline, Encoding};
use crate::files::rocks;
use crate::keys::{self, Key, Table};
use crate::ledger::source::{ReadSource, Records};
use crate::ledger::view;

/// The further tables of the index by account.
pub(super) const ACCOUNT_PARTS: [Table; 2] = [Table::OrderPages, Table::AccountEndings];

/// One index table, of the real ledger or of all drills.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Index {
    pub(super) is_for_drills: bool,
    pub(super) tag: u8,
}

impl Index {
    /// The pages of orders and the endings are checked and rebuilt with their accounts' rows.
    pub(super) fn with_table(drill: Option<DrillId>, table: Table) -> Self {
        let table = if ACCOUNT_PARTS.contains(&table) { Table::AccountRows } else { table };
        Self { is_for_drills: drill.is_some(), tag: table as u8 }
    }

    /// Returns the index to which a derived entry belongs.
    pub(super) fn from_key(key: &[u8]) -> Self {
        let is_for_drills = key[0] == Table::Drills as u8;
        let tag_at = if is_for_drills { keys::DRILL_PREFIX_BYTES } else { 0 };
        Self { is_for_drills, tag: key[tag_at] }
    }

    /// Whether a starting node may have to build this index (`rebuild`). That applies to the
    /// indexes that earlier releases do not maintain.
    pub(super) const fn is_built_at_start(self) -> bool {
        self.tag >= Table::Accounts as u8
    }
}

/// Derives the index entries from one ledger's records, and passes each full key and value to
/// `visit`. Entries are not combined into groups or account rows here (see `groups` and
/// `accounts::plain`). `is_wanted` only saves work: `visit` may still get entries of other indexes.
pub(super) fn for_each_entry(
    records: &Records<'_, impl ReadSource>,
    is_wanted: impl Fn(Index) -> bool,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    if let Some(drill) = records.drill
        && view::totals(records)?.orders_awaiting_payment > 0
    {
        visit(&keys::unpaid_drill(drill), &[])?;
    }
    let mut add = |key, value: &[u8]| visit(&keys::in_ledger(records.drill, key), value);
    let mut sales = SalesCount::default();
    let mut events = EventRows::default();
    for_each_row(records, Table::Orders, |_, value| {
        let order = Order::decode(value)?;
        sales.count(&order);
        events.add_order(&order);
        add_order_entries(&order, &mut add)
    })?;
    for_each_row(records, Table::Payments, |key, value| {
        let payment = Payment::decode(value)?;
        events.add_payment(&payment);
        events.look_up_orders(records)?;
        payment.alias_names().try_for_each(|alias| {
            add(keys::alias(&alias), payment.name.payment_id.as_str().as_bytes())
        })?;
        disputed_key(&payment).map_or(Ok(()), |disputed| add(disputed, &[]))?;
        unapplied_key(None, &payment).map_or(Ok(()), |unapplied| add(unapplied, key))
    })?;
    for_each_row(records, Table::Refunds, |key, value| {
        let refund = Refund::decode(value)?;
        if refund.settled.is_none() { add(keys::refund_due(refund.due), key) } else { Ok(()) }
    })?;
    let mut order = None::<Order>;
    for_each_row(records, Table::Stampings, |_, value| {
        let stamping = Stamping::decode(value)?;
        // The stampings of one order are adjacent.
        if order.as_ref().is_none_or(|order| order.id != stamping.order) {
            order = records.get::<Order>(&stamping.order)?;
        }
        let order = order.as_ref().ok_or_else(stamping_without_order)?;
        events.add_event(&order.account, stamping.place);
        holder_keys(order, &stamping)
            .try_for_each(|key| add(key, &keys::holder_value(order.id, 1)))?;
        let listed = keys::listed_stamping(&order.account, order.placed, stamping.place);
        add(listed, &keys::listed_stamping_value(&stamping))?;
        let value = keys::account_stamping_value(&stamping);
        let plain = |key| Key::account_stamping(&order.account, key, Some(stamping.place));
        stamping.account_keys().try_for_each(|key| add(plain(key).to_vec(), &value))?;
        stamping.serials().try_for_each(|(series, number)| {
            add(keys::document(series, number), stamping.key().as_bytes())
        })
    })?;

    // The remaining indexes cover only the real ledger.
    if records.drill.is_some() {
        return Ok(());
    }
    sales.finish(records, &mut add)?;
    let of_trail = [Table::References, Table::EventEntries];
    if of_trail.into_iter().any(|table| is_wanted(Index::with_table(None, table))) {
        add_trail_entries(records, events, &mut add)?;
    }
    Ok(())
}

/// Adds the references, and completes the events that the other records gave.
fn add_trail_entries(
    records: &Records<'_, impl ReadSource>,
    mut events: EventRows,
    add: &mut impl FnMut(Vec<u8>, &[u8]) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    for_each_row(records, Table::Corrections, |_, value| {
        events.add_correction(&Correction::decode(value)?);
        events.look_up_orders(records)
    })?;
    for_each_row(records, Table::Audit, |_, value| {
        let record = AuditOutline::decode(value.to_vec())?;
        let expired = record.expired()?;
        for decoded in record.rare_commands() {
            records.source.throttle()?;
            let (command, reply) = decoded?;
            events.add_command(records, &command, &reply, &expired)?;
            if let Some(key) = reference_key(&command, &reply) {
                add(key, &[])?;
            }
        }
        events.look_up_orders(records)
    })?;
    events.into_keys().try_for_each(|key| add(key, &[]))
}

fn add_order_entries(
    order: &Order,
    add: &mut impl FnMut(Vec<u8>, &[u8]) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    for entry in plain::entries(order) {
        entry.encode(&order.account, &mut *add)?;
    }
    if order.is_awaiting_payment() {
        add(keys::expiry(order.reserved_until, order.id), &[])?;
    }
    if let Some(key) = ended_key(order) {
        add(key, &[])?;
    }
    let Some(issue) = order.issue() else { return Ok(()) };
    add(
        keys::holder(order.series, issue.first),
        &keys::holder_value(order.id, order.quantity.get()),
    )
}

/// Visits a table in key order. The keys are passed without a drill's prefix.
pub(in crate::ledger) fn for_each_row(
    records: &Records<'_, impl ReadSource>,
    table: Table,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let mut cursor = records.scan(table.start(), table.end());
    cursor.seek_to_first();
    while let Some((key, value)) = cursor.item() {
        records.source.throttle()?;
        visit(key, value)?;
        cursor.next();
    }
    cursor.status().map_err(rocks("scan the ledger"))
}
