//! Prefetch of the records that sales and stampings are about to read.
//!
//! Accounts and payment ids are random, so each look-up probes the Bloom filters of several files.
//! RocksDB does that much faster for many keys at once. The prefetch need not be complete: the
//! apply reads any other key when it needs it.

use stampede_domain::ledger::payment_ids::other_spellings;
use stampede_domain::stamping::reference::{order_index_key, stamping_key};
use stampede_domain::stamping::{DocumentRef, StampSource};
use stampede_domain::{
    AccountId, Action, Command, DocumentDigest, DrillId, Order, OrderId, Payment, PaymentName,
    Stamping,
};

use super::indexes::AccountIndex;
use super::source::Records;
use super::write_behind::WriteBehind;
use crate::keys::Key;
use crate::{CommittedEntry, EntryBody, StorageError, limits};

/// The keys for the next read of the database.
struct Wanted<'a> {
    store: &'a WriteBehind,
    keys: Vec<Key>,
}

impl Wanted<'_> {
    fn add(&mut self, drill: Option<DrillId>, key: Key) {
        let key = key.in_ledger(drill);
        if self.store.needs_database(&key) {
            self.keys.push(key);
        }
    }
}

fn want_payment(name: &PaymentName, want: &mut impl FnMut(Key)) {
    for spelling in std::iter::once(name).chain(&other_spellings(name)) {
        want(Key::of::<Payment>(spelling));
        want(Key::alias(spelling));
    }
}

/// A stamping request. It names either an account or an order. The first round of the prefetch
/// reads that record, which tells the second round what else to read.
struct Stamp<'a> {
    source: &'a StampSource,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
}

impl Stamp<'_> {
    fn want_source(&self, want: impl FnMut(Key)) {
        match self.source {
            StampSource::Account(account) => self.want_account(account, want),
            StampSource::Order(order) => self.want_order(*order, want),
        }
    }

    fn want_rest(
        &self,
        records: &Records<'_, WriteBehind>,
        mut want: impl FnMut(Key),
    ) -> Result<(), StorageError> {
        match self.source {
            StampSource::Account(account) => {
                let index = AccountIndex::new(records, account);
                let oldest = index.unused_after(None)?.next().transpose()?;
                if let Some(entry) = oldest {
                    self.want_order(entry.order, &mut want);
                    if self.reference.is_some() {
                        want(self.referenced_stampings_key(account, entry.order));
                    }
                }
            }
            StampSource::Order(id) => {
                if let Some(order) = records.get::<Order>(id)? {
                    self.want_account(&order.account, &mut want);
                    // Prefetch this key even without a reference if the order has stampings,
                    // because the request may repeat a stamping that had a reference.
                    if self.reference.is_some() || order.stamped() > 0 {
                        want(self.referenced_stampings_key(&order.account, order.id));
                    }
                    records.source.keep_decoded_order(records.drill, order);
                }
            }
        }
        Ok(())
    }

    fn want_account(&self, account: &AccountId, mut want: impl FnMut(Key)) {
        want(Key::account_row(account));
        want(Key::account_stamping(account, self.document, None));
        if let Some(reference) = self.reference {
            want(Key::account_stamping(account, reference.index_key(), None));
        }
    }

    fn want_order(&self, order: OrderId, mut want: impl FnMut(Key)) {
        want(Key::of::<Order>(&order));
        want(Key::of::<Stamping>(&(order, stamping_key(self.document, self.reference))));
    }

    fn referenced_stampings_key(&self, account: &AccountId, order: OrderId) -> Key {
        Key::account_stamping(account, order_index_key(order, self.document), None)
    }
}

/// Loads the records that the entries' commands will read into the store's read cache. Does nothing
/// if there are only a few commands.
pub(super) fn prefetch(
    store: &WriteBehind,
    entries: &[CommittedEntry],
) -> Result<(), StorageError> {
    let batches = entries.iter().filter_map(|entry| {
        if let EntryBody::Commands(batch) = &entry.body { Some(batch) } else { None }
    });
    let commands: Vec<&Command> = batches.flat_map(|batch| &batch.commands).collect();
    if commands.len() < limits::PREFETCH_COMMANDS_MIN {
        return Ok(());
    }
    let mut wanted = Wanted { store, keys: Vec::with_capacity(3 * commands.len()) };
    let mut paid = Vec::new();
    let mut stamps = Vec::new();
    for &Command { drill, ref action, .. } in commands {
        let mut want = |key| wanted.add(drill, key);
        if let Action::PlaceOrder { order, account, .. } = action {
            want(Key::of::<Order>(order));
            want(Key::account_quota(account));
            want(Key::account_row(account));
        } else if let Action::RecordPayment(report) = action {
            want(Key::of::<Order>(&report.order));
            want_payment(&report.name, &mut want);
            for id in report.details.further_ids() {
                want_payment(&report.name.with_id(id.clone()), &mut want);
            }
            paid.push((drill, report.order));
        } else if let Action::StampDocument { ref source, document, reference } = *action {
            let stamp = Stamp { source, document, reference };
            stamp.want_source(want);
            stamps.push((drill, stamp));
        }
    }
    store.read_into_cache(&mut wanted.keys)?;
    // A payment's account is known only once its order has been read, so the account's keys need a
    // second round.
    for (drill, order) in paid {
        let records = Records { source: store, drill };
        if let Some(order) = records.get::<Order>(&order)? {
            wanted.add(drill, Key::account_row(&order.account));
            wanted.add(drill, Key::account_quota(&order.account));
            store.keep_decoded_order(drill, order);
        }
    }
    for (drill, stamp) in stamps {
        let records = Records { source: store, drill };
        stamp.want_rest(&records, |key| wanted.add(drill, key))?;
    }
    store.read_into_cache(&mut wanted.keys)
}
