//! The writes of one entry: its records, the index entries that derive from them, and its audit
//! record.

use stampede_domain::ledger::Edit;
use stampede_domain::{Change, LedgerView, Order, Overlay, Refund};

use super::buffer::WriteBuffer;
use super::indexes::{IndexWriter, SalesKeeper};
use super::source::ReadSource;
use super::write_behind::WriteBehind;
use super::{RefundsDue, trail_index};
use crate::apply::DecidedEntry;
use crate::digest::EncodedRecord;
use crate::keys::Key;
use crate::{CommittedEntry, EntryBody, StateDigest, StorageError, crash_point, keys};

/// Moves the overlay's edits to the write buffer, and updates `digest`, `refunds_due` and `sales`.
/// After an error the buffer must not be flushed.
pub(super) fn write_entry(
    store: &WriteBehind,
    overlay: Overlay<'_, impl LedgerView>,
    entry: &CommittedEntry,
    decided: &DecidedEntry,
    digest: &mut StateDigest,
    refunds_due: &mut RefundsDue,
    sales: &mut SalesKeeper,
) -> Result<(), StorageError> {
    crash_point::reach("ledger.apply.before_write");

    let buffer = store.buffer();
    let mut record = EncodedRecord::default();
    let mut deferred = Vec::new();
    let mut result = Ok(());
    let mut secondary = IndexWriter::new(entry.position.index);
    overlay.finish(|edit| {
        record.encode(&edit.after);
        if let Err(error) = write_record(store, &edit, &record, digest) {
            result = Err(error);
        }

        if let Some(Change::Refund(before)) = &edit.before {
            refunds_due.remove(before);
        }
        if let Change::Refund(refund) = &edit.after {
            refunds_due.add(refund);
        }
        if let Some(expiries) = store.expiries.borrow_mut().as_mut() {
            expiries.edit(&edit);
        }
        if let (drill, Change::Order(order)) = edit.after.in_ledger() {
            // Drop the prefetched copy of the order, which is now stale. The copy is still cached
            // if the command found the order through an index.
            store.take_decoded_order(drill, order.id);
        }

        update_indexes(buffer, &edit, &mut deferred);
        secondary.edit(buffer, &edit);
    });

    for record in deferred.iter().chain([&decided.audit]) {
        buffer.put(&record.key, &record.value);
    }
    result?;

    if let EntryBody::Commands(batch) = &entry.body {
        for (command, reply) in batch.commands.iter().zip(&decided.replies) {
            trail_index::add(buffer, command, reply);
            secondary.command(store, command, reply, &decided.expired)?;
        }
    }
    secondary.finish(store, sales)
}

/// Writes `record`, the stored form of `edit.after`, and replaces the old record in `digest`.
fn write_record(
    store: &WriteBehind,
    edit: &Edit,
    record: &EncodedRecord,
    digest: &mut StateDigest,
) -> Result<(), StorageError> {
    let EncodedRecord { key, value } = record;

    // Remove the stored bytes from the digest, instead of encoding the old record again.
    // Another version of the program may have encoded that record differently.
    let removed = match edit.before {
        Some(_) => store.find(key, |old| digest.remove(key, old)).map(drop),
        None => Ok(()),
    };

    let buffer = store.buffer();
    if value.is_empty() {
        buffer.delete(key);
    } else {
        digest.add(key, value);
        // Most new account quotas are deleted before the next flush. With `insert`, they then
        // never reach the disk.
        if edit.before.is_none() && matches!(edit.after.in_ledger().1, Change::Quota(_)) {
            buffer.insert(key, value);
        } else {
            buffer.put(key, value);
        }
    }
    removed
}

/// Updates the indexes for one edit. The caller must write the rows in `deferred` after all edits,
/// because one log entry may free an alias and give it to another payment.
fn update_indexes(buffer: &WriteBuffer, edit: &Edit, deferred: &mut Vec<EncodedRecord>) {
    let before = edit.before.as_ref().map(|change| change.in_ledger().1);
    let (drill, after) = edit.after.in_ledger();
    let here = |key: Key| key.in_ledger(drill);

    match before {
        Some(Change::Refund(refund)) if refund.settled.is_none() => {
            buffer.delete(&keys::in_ledger(drill, keys::refund_due(refund.due)))
        }
        Some(Change::Payment(payment)) => {
            payment.alias_names().for_each(|alias| buffer.delete(&here(Key::alias(&alias))))
        }
        _ => {}
    }

    match after {
        Change::Order(order) => {
            let end = |order: &Order| order.is_awaiting_payment().then_some(order.reserved_until);
            let row = |end| here(Key::expiry(end, order.id));
            let ended = if let Some(Change::Order(before)) = before { end(before) } else { None };
            if ended != end(order) {
                ended.into_iter().for_each(|at| buffer.delete(&row(at)));
                end(order).into_iter().for_each(|at| buffer.insert(&row(at), &[]));
            }

            let had_stamps =
                matches!(before, Some(Change::Order(before)) if before.issue().is_some());
            if let Some(issue) = order.issue().filter(|_| !had_stamps) {
                buffer.put(
                    &here(Key::holder(order.series, issue.first)),
                    &keys::holder_value(order.id, order.quantity.get()),
                );
            }
        }
        Change::Refund(refund) if refund.settled.is_none() => {
            deferred.push(EncodedRecord {
                key: keys::in_ledger(drill, keys::refund_due(refund.due)),
                value: keys::of::<Refund>(&refund.payment),
            });
        }
        Change::Payment(payment) => {
            let id = payment.name.payment_id.as_str();
            deferred.extend(payment.alias_names().map(|alias| EncodedRecord {
                key: here(Key::alias(&alias)).to_vec(),
                value: id.into(),
            }));
        }
        Change::Stamping(stamping) => {
            for (series, number) in stamping.serials() {
                buffer.put(&here(Key::document(series, number)), stamping.key().as_bytes());
            }
        }
        Change::Totals(totals) => {
            let had_unpaid = matches!(before, Some(Change::Totals(before)) if before.orders_awaiting_payment > 0);
            match (drill, had_unpaid, totals.orders_awaiting_payment > 0) {
                (Some(drill), false, true) => buffer.put(&keys::unpaid_drill(drill), &[]),
                (Some(drill), true, false) => buffer.delete(&keys::unpaid_drill(drill)),
                _ => {}
            }
        }
        _ => {}
    }
}
