//! Secondary indexes: their upkeep, their rebuild and their look-ups.
//!
//! The indexes derive from the records and the audit trail, and the state digest does not cover
//! them. So they exist at every feature level, even for records that an earlier release wrote
//! (`rebuild`). Sales and stampings read and update them with point look-ups only (`accounts`,
//! `groups`).
//!
//! `check` and `repair` cover these indexes, and also the indexes that `entry_writer` maintains.

mod accounts;
pub(super) mod check;
pub(super) mod cross_check;
pub(super) mod derive;
mod disputes;
mod ended_orders;
mod events;
pub(super) mod expiries;
mod groups;
mod reads;
pub(super) mod rebuild;
pub(super) mod references;
pub(super) mod repair;
mod sales;
mod stamps;

pub(super) use accounts::AccountIndex;
pub use ended_orders::EndedState;
pub use events::EventEntries;
use hashbrown::HashMap;
pub use reads::{BalancePage, OrderPayments};
pub(super) use reads::{account_stamping, has_unapplied_payments, next_unused, unapplied_payments};
pub(super) use sales::SalesKeeper;
pub use sales::{SalesRows, SalesSum};
use stampede_domain::ledger::Edit;
use stampede_domain::{
    Change, Command, DrillId, Order, OrderId, Payment, PaymentOutcome, Reply, Stamping,
};
pub use stamps::{StampCursor, StampQuery, UsedStamp};

use self::accounts::writes::AccountWriter;
use self::disputes::disputed_key;
use self::ended_orders::ended_key;
use self::events::EventRows;
use self::references::reference_key;
use self::sales::Sale;
use super::buffer::WriteBuffer;
use super::source::Records;
use super::write_behind::WriteBehind;
use crate::codec::{Expired, corrupt};
use crate::keys::Key;
use crate::{StorageError, keys};

/// Updates the indexes with the edits of one entry.
#[derive(Default)]
pub(super) struct IndexWriter {
    /// The stampings that the entry wrote. The flag is true for a new stamping.
    stampings: Vec<(Option<DrillId>, Stamping, bool)>,
    /// The orders whose stamps the entry used. They are kept so that indexing their stampings need
    /// not decode the orders again.
    stamped: HashMap<(Option<DrillId>, OrderId), Order>,
    accounts: AccountWriter,
    /// The previous versions of the stampings that the entry changed.
    replaced: Vec<(Option<DrillId>, Stamping)>,
    /// The order of each new payment that issued no stamps.
    unapplied: Vec<(Option<DrillId>, OrderId)>,
    sales: Vec<Sale>,
    events: EventRows,
}

impl IndexWriter {
    pub(super) fn new(log_index: u64) -> Self {
        Self { events: EventRows::since(log_index), ..Self::default() }
    }

    pub(super) fn edit(&mut self, buffer: &WriteBuffer, edit: &Edit) {
        let before = edit.before.as_ref().map(|change| change.in_ledger().1);
        let (drill, after) = edit.after.in_ledger();
        if let Some(Change::Payment(payment)) = before {
            remove_payment(buffer, drill, payment);
        }
        if let Change::Order(order) = after {
            let before = if let Some(Change::Order(before)) = before { Some(before) } else { None };
            self.edit_order(buffer, drill, before, order);
        }
        if let Some(Change::Stamping(stamping)) = before {
            self.replaced.push((drill, *stamping));
        }
        if let Change::Stamping(stamping) = after {
            self.stampings.push((drill, *stamping, before.is_none()));
        }
        if let Change::Payment(payment) = after {
            if before.is_none() && payment.outcome.serials().is_none() {
                self.unapplied.push((drill, payment.order));
            }
            add_payment(buffer, drill, payment);
            if drill.is_none() {
                self.events.add_payment(payment);
            }
        }
        if let (None, Change::Correction(correction)) = (drill, after) {
            self.events.add_correction(correction);
        }
    }

    fn edit_order(
        &mut self,
        buffer: &WriteBuffer,
        drill: Option<DrillId>,
        before: Option<&Order>,
        order: &Order,
    ) {
        if let Some(key) = before.and_then(ended_key) {
            buffer.delete(&keys::in_ledger(drill, key));
        }
        if let Some(key) = ended_key(order) {
            buffer.put(&keys::in_ledger(drill, key), &[]);
        }
        if before.is_some_and(|before| order.stamped() > before.stamped()) {
            self.stamped.insert((drill, order.id), order.clone());
        }
        self.accounts.edit(drill, before, order);
        if drill.is_none() {
            self.sales.extend(Sale::since(before, order));
            self.events.add_order(order);
        }
    }

    /// Indexes one command of the entry. Call it after all edits have been written to `store`.
    pub(super) fn command(
        &mut self,
        store: &WriteBehind,
        command: &Command,
        reply: &Reply,
        expired: &[Expired],
    ) -> Result<(), StorageError> {
        if let Some(key) = reference_key(command, reply) {
            store.buffer().put(&key, &[]);
        }
        self.events.add_command(&Records::real(store), command, reply, expired)
    }

    /// Writes the index entries that depend on other records. Call it after all edits have been
    /// written to `store`.
    pub(super) fn finish(
        mut self,
        store: &WriteBehind,
        sales: &mut SalesKeeper,
    ) -> Result<(), StorageError> {
        for (drill, before) in self.replaced {
            cross_check::replaced_stamping(&Records { source: store, drill }, &before)?;
        }
        for (drill, order) in self.unapplied {
            cross_check::unapplied_payment(&Records { source: store, drill }, order)?;
        }
        let buffer = store.buffer();
        self.stampings.sort_unstable_by_key(|(_, stamping, _)| stamping.place);
        for (drill, stamping, is_new) in self.stampings {
            let records = Records { source: store, drill };
            let order = match self.stamped.get(&(drill, stamping.order)) {
                Some(order) => order,
                None => {
                    &records.get::<Order>(&stamping.order)?.ok_or_else(stamping_without_order)?
                }
            };
            if is_new {
                add_stamping(&records, order, &stamping)?;
            }
            if drill.is_none() {
                self.events.add_event(&order.account, stamping.place);
            }
            for key in holder_keys(order, &stamping) {
                buffer.put(&keys::in_ledger(drill, key), &keys::holder_value(order.id, 1));
            }
        }

        self.events.look_up_orders(&Records::real(store))?;
        self.events.into_keys().for_each(|key| buffer.put(&key, &[]));
        sales.write(buffer, self.sales);
        self.accounts.finish(store, buffer)
    }
}

/// Reads the account's row, which is all that the indexes need for a newly placed or issued order.
/// The row is then in memory when the entry is written.
pub(super) fn read_for_sale(
    records: &Records<'_, WriteBehind>,
    order: &Order,
) -> Result<(), StorageError> {
    records.read(Key::account_row(&order.account), |_| Ok(())).map(drop)
}

/// Returns a key in the index of holders for each of the stamping's serials that lies outside its
/// order's range. Such serials exist only after a restore. Each is indexed as a range of one stamp.
fn holder_keys(order: &Order, stamping: &Stamping) -> impl Iterator<Item = Vec<u8>> {
    let outside = stamping.serials().filter(|(series, number)| !order.holds(*series, *number));
    outside.map(|(series, number)| keys::holder(series, number))
}

fn stamping_without_order() -> StorageError {
    corrupt("stampings", "one refers to no order")
}

fn add_payment(buffer: &WriteBuffer, drill: Option<DrillId>, payment: &Payment) {
    if let Some(key) = unapplied_key(drill, payment) {
        buffer.put(&keys::in_ledger(drill, keys::unapplied_payment(payment.order, None)), &[]);
        buffer.put(&key, &keys::of::<Payment>(&payment.name));
    }
    if let Some(key) = disputed_key(payment) {
        buffer.put(&keys::in_ledger(drill, key), &[]);
    }
}

fn remove_payment(buffer: &WriteBuffer, drill: Option<DrillId>, payment: &Payment) {
    if let Some(key) = unapplied_key(drill, payment) {
        buffer.delete(&key);
    }
    if let Some(key) = disputed_key(payment) {
        buffer.delete(&keys::in_ledger(drill, key));
    }
}

/// Returns the payment's key in the index of unapplied payments. Returns `None` for an applied
/// payment, which is found through its order instead.
fn unapplied_key(drill: Option<DrillId>, payment: &Payment) -> Option<Vec<u8>> {
    let is_applied = matches!(payment.outcome, PaymentOutcome::Applied(_));
    (!is_applied).then(|| {
        keys::in_ledger(drill, keys::unapplied_payment(payment.order, Some(payment.recorded)))
    })
}

fn add_stamping(
    records: &Records<'_, WriteBehind>,
    order: &Order,
    stamping: &Stamping,
) -> Result<(), StorageError> {
    let account = &order.account;
    let buffer = records.source.buffer();
    let listed = keys::listed_stamping(account, order.placed, stamping.place);
    buffer.put(&keys::in_ledger(records.drill, listed), &keys::listed_stamping_value(stamping));

    let value = keys::account_stamping_value(stamping);
    for key in stamping.account_keys() {
        let head = Key::account_stamping(account, key, None);
        let has_earlier = records.read(head, |first| Ok(first != value))? == Some(true);
        let key = Key::account_stamping(account, key, has_earlier.then_some(stamping.place));
        buffer.put(&key.in_ledger(records.drill), &value);
    }
    Ok(())
}
