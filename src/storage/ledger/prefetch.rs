//! Prefetch of the records that sales and stampings are about to read.
//!
//! Accounts and payment ids are random, so each look-up probes the Bloom filters of several files.
//! RocksDB does that much faster for many keys at once. A key that is missing here is only read
//! later.

use stampede_domain::portal::QuotaHolder;
use stampede_domain::stamping::{DocumentRef, StampSource};
use stampede_domain::{AccountId, Command, DrillId};

use super::source::Records;
use super::view;
use super::write_behind::WriteBehind;
use crate::{CommittedEntry, EntryBody, StorageError, keys, limits};

fn quota_of(account: AccountId) -> Vec<u8> {
    keys::quota(&QuotaHolder::Account(account))
}

/// Starts the store's read cache, with the keys of the entries' commands.
pub(super) fn prefetch(
    store: &WriteBehind,
    entries: &[CommittedEntry],
) -> Result<(), StorageError> {
    let batches = entries.iter().filter_map(|entry| {
        if let EntryBody::Commands(batch) = &entry.body { Some(batch) } else { None }
    });
    let commands: Vec<(Option<DrillId>, &Command)> =
        batches.flat_map(|batch| &batch.commands).map(Command::in_ledger).collect();
    store.start_cache();
    if commands.len() < limits::PREFETCH_COMMANDS_MIN {
        return Ok(());
    }
    let mut wanted = Vec::with_capacity(3 * commands.len());
    let mut paid = Vec::new();
    for (drill, command) in commands {
        let mut want = |key| wanted.push(keys::in_ledger(drill, key));
        match command.action() {
            Command::PlaceOrder { order, account, .. } => {
                want(keys::order(*order));
                want(quota_of(account.clone()));
            }
            Command::RecordPayment { payment, order, .. }
            | Command::RecordDetailedPayment { payment, order, .. } => {
                [keys::payment(payment), keys::alias(payment), keys::order(*order)]
                    .into_iter()
                    .for_each(want);
                paid.push((drill, *order));
            }
            Command::StampFromAccount { .. } | Command::Document(_) => {
                let stamp = command.action().as_stamp();
                let Some((StampSource::Account(account), document, reference)) = stamp else {
                    continue;
                };
                want(keys::unused_order(&account, None));
                want(keys::account_stamping(
                    &account,
                    reference.map_or(document, DocumentRef::index_key),
                    None,
                ));
            }
            Command::OpenSeries(_)
            | Command::CancelOrder { .. }
            | Command::VoidOrder { .. }
            | Command::StampDocument { .. }
            | Command::SettleRefund { .. }
            | Command::SetPolicy(_)
            | Command::ExpireOrders { .. }
            | Command::RecordRestore { .. }
            | Command::SkipSerials { .. }
            | Command::RotateSerialKey { .. }
            | Command::Attributed(_)
            | Command::ReversePayment { .. }
            | Command::CorrectEntry { .. }
            | Command::VoidForSellerFault { .. }
            | Command::Drill(_)
            | Command::Recovery(_)
            | Command::Refund(_)
            | Command::Portal(_) => {}
        }
    }
    store.read_into_cache(std::mem::take(&mut wanted))?;
    // Only its order names a payment's account.
    for (drill, order) in paid {
        if let Some(order) = view::order(&Records { source: store, drill }, order)? {
            wanted.extend(
                [keys::unused_order(&order.account, None), quota_of(order.account)]
                    .map(|key| keys::in_ledger(drill, key)),
            );
        }
    }
    store.read_into_cache(wanted)
}
