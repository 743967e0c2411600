//! Index of the commands that name the reference of a transfer or a dispute. A sale adds no entry.
//!
//! It derives from the audit trail, because a correction removes a reference from the records. It
//! lists only commands that took effect in the real ledger, and ignores letter case.

use stampede_domain::{Command, Outcome, Place, Reply, SettlementReference};

use super::cross_check::require;
use crate::files::rocks;
use crate::ledger::buffer::WriteBuffer;
use crate::ledger::source::Records;
use crate::ledger::trail_index::TrailCommand;
use crate::ledger::view::RocksView;
use crate::{CommittedEntry, EntryBody, StorageError, keys};

/// Returns the command's key in the index, or `None` if the index does not list the command.
pub(super) fn reference_key(command: &Command, reply: &Reply) -> Option<Vec<u8>> {
    let (drill, command) = command.in_ledger();
    let reference = command.describe().reference?;
    let has_effect =
        drill.is_none() && !reply.replayed && !matches!(reply.outcome, Outcome::Refused(_));
    has_effect.then(|| keys::reference(reference, reply.place))
}

/// Indexes the commands of an entry that was just applied.
pub(in crate::ledger) fn write(buffer: &WriteBuffer, entry: &CommittedEntry, replies: &[Reply]) {
    let EntryBody::Commands(batch) = &entry.body else { return };
    for (command, reply) in batch.commands.iter().zip(replies) {
        if let Some(key) = reference_key(command, reply) {
            buffer.put(&key, &[]);
        }
    }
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
}
