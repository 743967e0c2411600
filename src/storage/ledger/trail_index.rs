//! Index of the audit trail: the commands about an order to which its records do not lead.
//!
//! A refusal leaves no record, and a correction removes one. Each gets an empty row, whose key has
//! the order or payment and the command's place. A reader takes the command itself from the audit
//! trail. A sale that succeeds adds no row.
//!
//! Like the books, the index is outside the state digest, and travels in snapshots and backups.
//! Earlier releases ignore it, so each flush records the log index up to which it is complete.

use std::sync::Arc;

use stampede_domain::{
    Command, DrillId, LedgerTime, OrderId, Outcome, Payment, PaymentName, Place, Reply,
    SettlementReference,
};

use super::books::backfill::flushed_view;
use super::buffer::WriteBuffer;
use super::flush::flush;
use super::generation::Generation;
use super::indexes::cross_check::require;
use super::indexes::references::reference_key;
use super::source::{ReadSource as _, Records};
use super::view::RocksView;
use crate::codec::{AuditOutline, corrupt, decode_audit_record};
use crate::files::rocks;
use crate::{LedgerMeta, StorageError, keys};

/// A list of commands in the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrailList<'a> {
    /// The refused commands that name the order.
    RefusalsOfOrder(OrderId),
    /// The refused commands that name the payment, but no order.
    RefusalsOfPayment(&'a PaymentName),
    /// The corrections of the order's payments and settlements.
    CorrectionsOfOrder(OrderId),
}

impl<'a> TrailList<'a> {
    /// Returns the list that an executed command belongs to, and the drill whose ledger has it.
    fn of(command: &'a Command, reply: &Reply) -> Option<(Option<DrillId>, Self)> {
        if let Outcome::EntryCorrected(correction) = &reply.outcome
            && !reply.replayed
        {
            return Some((command.drill, Self::CorrectionsOfOrder(correction.order)));
        }
        if !matches!(reply.outcome, Outcome::Refused(_)) {
            return None;
        }

        let description = command.action.describe();
        let by_order = description.order.map(Self::RefusalsOfOrder);
        let by_payment = description.payment.map(Self::RefusalsOfPayment);
        Some((command.drill, by_order.or(by_payment)?))
    }

    fn prefix(self, drill: Option<DrillId>) -> Vec<u8> {
        match self {
            Self::RefusalsOfOrder(order) => keys::trail_list(drill, b'o', order.as_bytes()),
            Self::RefusalsOfPayment(name) => {
                keys::trail_list(drill, b'p', &keys::of::<Payment>(name))
            }
            Self::CorrectionsOfOrder(order) => keys::trail_list(drill, b'c', order.as_bytes()),
        }
    }
}

/// A command of the audit trail.
#[derive(Debug, Clone)]
pub struct TrailCommand {
    pub command: Command,
    pub reply: Reply,
    pub at: LedgerTime,
}

/// Indexes an executed command, if it belongs to a list.
pub(super) fn add(buffer: &WriteBuffer, command: &Command, reply: &Reply) {
    if let Some((drill, list)) = TrailList::of(command, reply) {
        let mut key = list.prefix(drill);
        key.extend_from_slice(&keys::place(reply.place));
        buffer.put(&key, &[]);
    }
}

/// Indexes the entries that an earlier release has applied. It blocks while it reads their audit
/// records. An interrupted build resumes after its last flush.
pub(super) fn complete(
    generation: &Arc<Generation>,
    meta: &LedgerMeta,
) -> Result<(), StorageError> {
    let Some(applied) = meta.applied.map(|position| position.index) else { return Ok(()) };
    let view = flushed_view(generation, meta)?;
    let decode = |stored: &[u8]| stored.try_into().ok().map(u64::from_be_bytes);
    let indexed = view.state().find(keys::TRAIL_INDEXED_THROUGH, decode)?.flatten();
    let mut next = indexed.map_or(0, |index| index + 1);
    if next > applied {
        return Ok(());
    }

    tracing::info!(event = "indexes_building", applied, "indexing the refusals by order");
    while next <= applied {
        // A row is smaller than its command, so the bytes that were read also bound the buffer.
        let buffer = WriteBuffer::default();
        let mut bytes_read = 0;
        while next <= applied && bytes_read < generation.memory.ledger_buffer_bytes() {
            for bytes in view.audit_page(next)? {
                for audited in decode_audit_record(&bytes)?.body.commands() {
                    add(&buffer, &audited.command, &audited.reply);
                }
                bytes_read += bytes.len();
                next += 1;
            }
        }

        buffer.put(keys::TRAIL_INDEXED_THROUGH, &(next - 1).to_be_bytes());
        flush(generation, &buffer)?;
    }
    Ok(())
}

impl RocksView {
    /// Returns up to `size` commands with this reference, newest first, starting at or before
    /// `from`. Also returns the next page's `from`, if there is one.
    ///
    /// # Errors
    /// An entry or an audit record could not be read.
    pub fn commands_with_reference(
        &self,
        reference: &SettlementReference,
        from: Place,
        size: usize,
    ) -> Result<(Vec<TrailCommand>, Option<Place>), StorageError> {
        let start = keys::reference(reference, from);
        let end = keys::successor(&keys::reference(reference, keys::FIRST_PLACE));
        let mut cursor = Records::real(self.state()).range(start, end);
        let mut commands = Vec::new();
        cursor.seek_to_first();
        while let Some(key) = cursor.key() {
            let place = keys::decode_reference(key)?;
            if commands.len() == size {
                return Ok((commands, Some(place)));
            }
            let found = self.trail_command(place)?;
            let is_listed = reference_key(&found.command, &found.reply).as_deref() == Some(key);
            require(is_listed, "index")?;
            commands.push(found);
            cursor.next();
        }
        cursor.status().map_err(rocks("list the ledger"))?;
        Ok((commands, None))
    }

    /// Returns the first `limit` commands of a list, oldest first. Each costs a read of one audit
    /// record.
    ///
    /// # Errors
    /// A row or an audit record is unreadable.
    pub fn trail_list(
        &self,
        list: TrailList<'_>,
        limit: usize,
    ) -> Result<Vec<TrailCommand>, StorageError> {
        let drill = self.records().drill;
        let start = list.prefix(drill);
        let end = [&start[..], &keys::place(keys::LAST_PLACE)].concat();
        let mut cursor = Records::real(self.state()).range(start, end);
        cursor.seek_to_first();

        let mut commands = Vec::new();
        while commands.len() < limit
            && let Some(key) = cursor.key()
        {
            commands.push(self.trail_command(keys::decode_place(key)?)?);
            cursor.next();
        }
        cursor.status().map_err(rocks("read the index of the audit trail"))?;
        Ok(commands)
    }

    /// Returns the command that was executed at `place`, which a derived row names.
    pub(super) fn trail_command(&self, place: Place) -> Result<TrailCommand, StorageError> {
        let missing = || corrupt("index", format_args!("the audit trail lacks entry {place}"));
        let bytes = self.audit_record(place.log_index)?.ok_or_else(missing)?;
        let record = AuditOutline::decode(bytes)?;
        let (command, reply) = record.command(place.offset)?.ok_or_else(missing)?;
        Ok(TrailCommand { command, reply, at: record.ledger_time })
    }
}
