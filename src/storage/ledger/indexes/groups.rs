//! Groups: index entries with a common key prefix, which a point look-up can reach.
//!
//! An entry's key is the prefix and a place. A group also has a *head*, whose key is the prefix
//! alone, so that the Bloom filters know whether the group exists.
//!
//! | table | group | head |
//! |---|---|---|
//! | 12 | an order | Empty. It may outlive the entries |
//! | 1b | an account and a document | The first entry, in place of its own key |
//!
//! A head cannot be derived from a single record. So `derive` yields *plain* entries, which have no
//! heads. A rebuild turns plain entries into groups, and a check turns groups back into plain
//! entries.

use super::derive::for_each_row;
use super::rebuild::Writer;
use crate::StorageError;
use crate::keys::{self, PLACE_BYTES, Table};
use crate::ledger::source::{ReadSource, Records};

pub(super) const GROUPED: [Table; 2] = [Table::UnappliedPayments, Table::AccountDocuments];

/// Splits a key of `table` into its group's prefix and the rest. Returns `None` if the table has no
/// groups, or the key is cut short.
fn split(table: Table, key: &[u8]) -> Option<(&[u8], &[u8])> {
    let after_account = || key.iter().position(|byte| *byte == b'/').map(|at| at + 1);
    key.split_at_checked(match table {
        Table::UnappliedPayments => 1 + 16,
        Table::AccountDocuments => after_account()? + 32,
        _ => return None,
    })
}

/// Turns the plain entries of one ledger's table into groups.
pub(super) fn form(
    records: &Records<'_, impl ReadSource>,
    table: Table,
    writer: &mut Writer<'_>,
) -> Result<(), StorageError> {
    let stored = |key: &[u8]| keys::in_ledger(records.drill, key.to_vec());
    let mut current = Vec::<u8>::new();
    for_each_row(records, table, |key, value| {
        let Some((prefix, _)) = split(table, key) else { return Ok(()) };
        if prefix == current {
            return Ok(());
        }
        prefix.clone_into(&mut current);
        if table == Table::UnappliedPayments {
            return writer.put(&stored(prefix), &[]);
        }
        writer.delete(&stored(key))?;
        writer.put(&stored(prefix), value)
    })
}

/// Checks the heads of one ledger's table, given all its rows in key order.
#[derive(Default)]
pub(super) struct GroupCheck {
    /// The key of the last head, and the place that its value starts with.
    head: Vec<u8>,
    first_place: Vec<u8>,
    is_broken: bool,
}

impl GroupCheck {
    /// Checks the next row. If the row represents a plain entry, calls `plain` with that entry's
    /// key and value.
    pub(super) fn take(
        &mut self,
        table: Table,
        key: &[u8],
        value: &[u8],
        plain: impl FnOnce(&[u8], &[u8]),
    ) {
        let Some((prefix, place)) = split(table, key) else { return plain(key, value) };
        let is_head = place.is_empty();
        if is_head {
            prefix.clone_into(&mut self.head);
            value.get(..PLACE_BYTES).unwrap_or(value).clone_into(&mut self.first_place);
            if table == Table::UnappliedPayments && value.is_empty() {
                return;
            }
        }
        self.is_broken |= !is_head && (prefix != self.head || *place <= *self.first_place);
        let key = [prefix, if is_head { &self.first_place } else { place }].concat();
        plain(&key, value);
    }

    /// Returns whether all heads are right.
    pub(super) const fn is_sound(&self) -> bool {
        !self.is_broken
    }
}
