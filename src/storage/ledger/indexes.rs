//! Maintenance of the ledger's indexes, which are derived from the edits of its records.

use rocksdb::WriteBatch;

use crate::domain::Change;
use crate::domain::ledger::Edit;
use crate::storage::keys;

/// Updates one index at a time, because adjacent keys are cheaper to insert.
pub(super) fn update(batch: &mut WriteBatch, edits: &[Edit]) {
    for edit in edits {
        let Change::Order(order) = &edit.after else { continue };
        let waited = matches!(&edit.before, Some(Change::Order(before)) if before.is_awaiting_payment());
        match (waited, order.is_awaiting_payment()) {
            (false, true) => batch.put(keys::expiry(order.expires_at, order.id), []),
            (true, false) => batch.delete(keys::expiry(order.expires_at, order.id)),
            _ => {}
        }
    }
    for edit in edits {
        let Change::Order(order) = &edit.after else { continue };
        let had_stamps = matches!(&edit.before, Some(Change::Order(before)) if before.issue().is_some());
        if let Some(issue) = order.issue().filter(|_| !had_stamps) {
            batch.put(keys::holder(order.series, issue.first), keys::holder_value(order.id, order.quantity.get()));
        }
    }
    // Removals come first, because an entry may free an alias and give it to another payment.
    for before in edits.iter().filter_map(|edit| edit.before.as_ref()) {
        match before {
            Change::Refund(refund) if refund.settled.is_none() => batch.delete(keys::refund_due(refund.due)),
            Change::Payment(payment) => payment.alias_names().for_each(|alias| batch.delete(keys::alias(&alias))),
            _ => {}
        }
    }
    for edit in edits {
        match &edit.after {
            Change::Refund(refund) if refund.settled.is_none() => {
                batch.put(keys::refund_due(refund.due), keys::refund(&refund.payment))
            }
            Change::Payment(payment) => {
                payment.alias_names().for_each(|alias| batch.put(keys::alias(&alias), payment.name.payment_id.as_str()));
            }
            Change::Stamping(stamping) => {
                batch.put(keys::document(stamping.series, stamping.number), stamping.document.as_bytes());
            }
            _ => {}
        }
    }
}
