//! Maintenance of the ledger's indexes, which are derived from the edits of its records.

use super::buffer::WriteBuffer;
use crate::domain::ledger::Edit;
use crate::domain::{Change, DrillId};
use crate::storage::keys;

pub(super) fn update(buffer: &WriteBuffer, edits: &[Edit]) {
    for edits in edits.chunk_by(|one, next| one.after.in_ledger().0 == next.after.in_ledger().0) {
        update_ledger(&LedgerWrites { buffer, drill: edits[0].after.in_ledger().0 }, edits);
    }
    for edit in edits {
        let (Some(drill), Change::Totals(totals)) = edit.after.in_ledger() else { continue };
        match (
            matches!(before(edit), Some(Change::Totals(it)) if it.orders_awaiting_payment > 0),
            totals.orders_awaiting_payment > 0,
        ) {
            (false, true) => buffer.put(&keys::unpaid_drill(drill), &[]),
            (true, false) => buffer.delete(&keys::unpaid_drill(drill)),
            _ => {}
        }
    }
}

fn before(edit: &Edit) -> Option<&Change> {
    edit.before.as_ref().map(|change| change.in_ledger().1)
}

fn after(edit: &Edit) -> &Change {
    edit.after.in_ledger().1
}

/// Writes keys within one ledger.
struct LedgerWrites<'a> {
    buffer: &'a WriteBuffer,
    drill: Option<DrillId>,
}

impl LedgerWrites<'_> {
    fn put(&self, key: Vec<u8>, value: impl AsRef<[u8]>) {
        self.buffer.put(&keys::in_ledger(self.drill, key), value.as_ref());
    }

    fn insert(&self, key: Vec<u8>) {
        self.buffer.insert(&keys::in_ledger(self.drill, key), &[]);
    }

    fn delete(&self, key: Vec<u8>) {
        self.buffer.delete(&keys::in_ledger(self.drill, key));
    }
}

fn update_ledger(ledger: &LedgerWrites<'_>, edits: &[Edit]) {
    for edit in edits {
        let Change::Order(order) = after(edit) else { continue };
        if edit.before.is_none() {
            ledger.insert(keys::account_order(&order.account, order.id));
        }
        let waited = matches!(before(edit), Some(Change::Order(before)) if before.is_awaiting_payment());
        match (waited, order.is_awaiting_payment()) {
            (false, true) => ledger.insert(keys::expiry(order.expires_at, order.id)),
            (true, false) => ledger.delete(keys::expiry(order.expires_at, order.id)),
            _ => {}
        }
        let had_stamps = matches!(before(edit), Some(Change::Order(before)) if before.issue().is_some());
        if let Some(issue) = order.issue().filter(|_| !had_stamps) {
            ledger.put(keys::holder(order.series, issue.first), keys::holder_value(order.id, order.quantity.get()));
        }
    }
    // Removals come first, because an entry may free an alias and give it to another payment.
    for old in edits.iter().filter_map(before) {
        match old {
            Change::Refund(refund) if refund.settled.is_none() => ledger.delete(keys::refund_due(refund.due)),
            Change::Payment(payment) => payment.alias_names().for_each(|alias| ledger.delete(keys::alias(&alias))),
            _ => {}
        }
    }
    for edit in edits {
        match after(edit) {
            Change::Refund(refund) if refund.settled.is_none() => {
                ledger.put(keys::refund_due(refund.due), keys::refund(&refund.payment))
            }
            Change::Payment(payment) => {
                payment.alias_names().for_each(|alias| ledger.put(keys::alias(&alias), payment.name.payment_id.as_str()));
            }
            Change::Stamping(stamping) => {
                ledger.put(keys::document(stamping.series, stamping.number), stamping.document.as_bytes());
            }
            _ => {}
        }
    }
}
