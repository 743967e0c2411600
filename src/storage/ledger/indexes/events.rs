//! Index of the real ledger's log entries that have events for a portal, so that a reader of one
//! portal's events can skip all other entries.
//!
//! A row names a *group* of accounts and a log index. The group is a hash of the account id up to
//! its first dot, so a prefix that contains a dot lies within one group. An account without a dot
//! has no group, because no such prefix matches it.
//!
//! The index may list too many entries, but must list every entry from which `api::events`
//! derives an event. `tests/storage/ledger/events.rs` checks that for every type of event.
//!
//! The rows of payments and stampings derive from the records, so that a check need not decode
//! those commands. All other rows derive from the audit trail. Both use only facts that never
//! change, so a later derivation gives the rows that the apply wrote.

use std::collections::BTreeMap;

use hashbrown::HashMap;
use stampede_domain::{
    AccountId, Command, Correction, Event, Order, OrderId, Payment, PaymentName, Place, Reply,
    Undone,
};

use crate::codec::Expired;
use crate::files::rocks;
use crate::ledger::source::{Cursor, ReadSource, Records};
use crate::ledger::view::RocksView;
use crate::{StorageError, keys};

/// The group that every reader reads. It has the events for all portals, and those whose account
/// this index does not determine.
const EVERY_PORTAL: u16 = 0;

const ENTRIES_PER_WORD: u64 = 64;

/// Returns the group of an account id, or of all ids that start with a prefix.
fn group_of(text: &str) -> Option<u16> {
    let (portal, _) = text.split_once('.')?;
    let [_, _, high, low] = crc32c::crc32c(portal.as_bytes()).to_be_bytes();
    Some(u16::from_be_bytes([high, low]))
}

/// Collects the rows of one entry, or of a whole ledger.
#[derive(Default)]
pub(super) struct EventRows {
    /// Events before this log index are ignored.
    first_index: u64,
    /// For each group, a bitmap of log indexes, in words of [`ENTRIES_PER_WORD`].
    listed: HashMap<(u16, u64), u64>,
    /// The events whose orders [`Self::look_up_orders`] has yet to read.
    pending: Vec<(OrderId, Place)>,
    /// The corrections that removed a payment.
    removals: BTreeMap<PaymentName, Vec<Correction>>,
}

impl EventRows {
    pub(super) fn since(first_index: u64) -> Self {
        Self { first_index, ..Self::default() }
    }

    fn list(&mut self, group: u16, place: Place) {
        let word = self.listed.entry((group, place.log_index / ENTRIES_PER_WORD)).or_default();
        *word |= 1_u64 << (place.log_index % ENTRIES_PER_WORD);
    }

    pub(super) fn add_event(&mut self, account: &AccountId, place: Place) {
        if place.log_index >= self.first_index
            && let Some(group) = group_of(account.as_str())
        {
            self.list(group, place);
        }
    }

    fn add_event_of_order(&mut self, order: OrderId, place: Place) {
        if place.log_index >= self.first_index {
            self.pending.push((order, place));
        }
    }

    /// Adds the payment that issued the order's stamps.
    pub(super) fn add_order(&mut self, order: &Order) {
        if let Some(issue) = order.issue() {
            self.add_event(&order.account, issue.place);
        }
    }

    /// Adds a payment that issued no stamps.
    pub(super) fn add_payment(&mut self, payment: &Payment) {
        if payment.outcome.serials().is_none() {
            self.add_event_of_order(payment.order, payment.recorded);
        }
    }

    /// Adds the payment that a correction removed. Call it before [`Self::add_command`].
    pub(super) fn add_correction(&mut self, correction: &Correction) {
        let Undone::Payment(outcome) = &correction.undone else { return };
        if outcome.serials().is_none() {
            self.add_event_of_order(correction.order, correction.entry);
        }
        self.removals.entry(correction.payment.clone()).or_default().push(correction.clone());
    }

    /// Adds the events of a command. `expired` belongs to the command's entry, and `records` show
    /// the ledger after that entry or any later one.
    pub(super) fn add_command(
        &mut self,
        records: &Records<'_, impl ReadSource>,
        command: &Command,
        reply: &Reply,
        expired: &[Expired],
    ) -> Result<(), StorageError> {
        let Some(event) = command.event(reply, None) else { return Ok(()) };

        let place = reply.place;
        match event {
            Event::OrdersExpired => {
                let own = expired.iter().filter(|(offset, _)| *offset == place.offset);
                for order in own.flat_map(|(_, orders)| orders) {
                    self.add_event_of_order(*order, place);
                }
            }
            Event::OrderVoided { order, .. } | Event::OrderCancelled(order) => {
                self.add_event_of_order(order, place)
            }
            Event::PaymentReversed(reversed) => self.add_event_of_order(reversed.order, place),
            Event::EntryCorrected(correction) => self.add_event_of_order(correction.order, place),
            Event::TransferFailed(failed) => self.add_event_of_order(failed.order, place),
            Event::RefundSettled(transfer) => {
                self.add_event_of_payment(records, transfer.payment, place)?
            }
            Event::RefundStepTaken(command) => {
                self.add_event_of_payment(records, &command.payment, place)?
            }
            Event::RefundPolicySet(_)
            | Event::RestoreRecorded { .. }
            | Event::RecoveryBegun(_)
            | Event::TrafficResumed
            | Event::RecoveryFinished
            | Event::SaleRestored { .. }
            | Event::PaymentReapplied(_)
            | Event::StampingRestored { .. }
            | Event::VoidRestored { .. } => self.list(EVERY_PORTAL, place),
            // These are added by their records.
            Event::PaymentRecorded { .. } | Event::DocumentStamped(_) => {}
            Event::SeriesOpened(_)
            | Event::SeriesStateSet(_)
            | Event::SerialsSkipped { .. }
            | Event::SerialKeyRotated { .. }
            | Event::OrderPlaced { .. }
            | Event::PolicySet(_)
            | Event::EntryAllowed { .. }
            | Event::SealRecorded(_)
            | Event::PortalUpdated
            | Event::LeasesSet(_) => {}
        }
        Ok(())
    }

    /// Adds an event of the payment that had exactly this name at `place`. An event under any other
    /// id is listed for every portal, because a correction leaves no record of a payment's aliases.
    fn add_event_of_payment(
        &mut self,
        records: &Records<'_, impl ReadSource>,
        name: &PaymentName,
        place: Place,
    ) -> Result<(), StorageError> {
        let present = records.get::<Payment>(name)?.filter(|payment| payment.recorded < place);
        let mut removals = self.removals.get(name).into_iter().flatten();
        let removed = removals.find(|removal| removal.entry < place && place < removal.place);
        let order = present.map(|payment| payment.order).or(removed.map(|removal| removal.order));

        match order {
            Some(order) => self.add_event_of_order(order, place),
            None => self.list(EVERY_PORTAL, place),
        }
        Ok(())
    }

    /// Reads the accounts of the events that named only an order. An event has no account if its
    /// order was placed after it.
    pub(super) fn look_up_orders(
        &mut self,
        records: &Records<'_, impl ReadSource>,
    ) -> Result<(), StorageError> {
        while let Some((id, place)) = self.pending.pop() {
            records.source.throttle()?;
            if let Some(order) = records.get::<Order>(&id)?.filter(|order| order.placed <= place) {
                self.add_event(&order.account, place);
            }
        }
        Ok(())
    }

    /// Returns the key of each row, in no particular order.
    pub(super) fn into_keys(self) -> impl Iterator<Item = Vec<u8>> {
        debug_assert!(self.pending.is_empty(), "all orders were looked up");
        self.listed.into_iter().flat_map(|((group, word), bits)| {
            let listed = (0..ENTRIES_PER_WORD).filter(move |bit| bits & (1_u64 << *bit) != 0);
            listed.map(move |bit| keys::event_entry(group, word * ENTRIES_PER_WORD + bit))
        })
    }
}

/// A cursor over the log entries that may have events for some accounts.
pub struct EventEntries<'a> {
    groups: [Cursor<'a>; 2],
}

impl EventEntries<'_> {
    /// Returns the first such entry at or after `log_index`, which must not fall between calls.
    ///
    /// # Errors
    /// A row could not be read.
    pub fn first_from(&mut self, log_index: u64) -> Result<Option<u64>, StorageError> {
        let mut firsts = Vec::new();
        for cursor in &mut self.groups {
            while let Some(key) = cursor.key() {
                let listed = keys::decode_event_entry(key)?;
                if listed >= log_index {
                    firsts.push(listed);
                    break;
                }
                cursor.next();
            }
            cursor.status().map_err(rocks("read the index of events"))?;
        }
        Ok(firsts.into_iter().min())
    }
}

impl RocksView {
    /// Returns the entries since `from` that may have events of the real ledger for all portals, or
    /// for an account that starts with `prefix`. Returns `None` if the prefix has no dot.
    #[must_use]
    pub fn event_entries(&self, prefix: &str, from: u64) -> Option<EventEntries<'_>> {
        let records = Records::real(self.state());
        let groups = [group_of(prefix)?, EVERY_PORTAL].map(|group| {
            let start = keys::event_entry(group, from);
            let mut cursor = records.range(start, keys::event_entry(group, u64::MAX));
            cursor.seek_to_first();
            cursor
        });
        Some(EventEntries { groups })
    }
}
