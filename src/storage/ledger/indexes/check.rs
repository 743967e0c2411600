//! Consistency check of all indexes, which the state digest does not cover.
//!
//! For each index it compares two sums of hashes, as the digest builds them: one over the stored
//! entries, and one over the entries derived from the records. Order does not matter to a sum, so
//! the check needs no sorting. It holds only the sums of sales and a bitmap of the entries with
//! events in memory. It trusts the records: verify their digest first.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use rocksdb::DB;

use super::accounts::plain;
use super::derive::{Index, for_each_entry, for_each_row};
use super::groups::GroupCheck;
use super::{cross_check, rebuild};
use crate::keys::{self, Table};
use crate::ledger::scan::{LedgerScan, all_drills, open_checkpoint};
use crate::ledger::source::{ReadSource, Records};
use crate::ledger::view;
use crate::{StateDigest, StorageError};

/// Every index, with its name in messages.
pub(super) const INDEXES: [(Table, &str); 15] = [
    (Table::Expiry, "unpaid orders"),
    (Table::Holders, "stamp holders"),
    (Table::RefundsDue, "refunds due"),
    (Table::Documents, "stamped documents"),
    (Table::Aliases, "payment aliases"),
    (Table::UnpaidDrills, "drills with unpaid orders"),
    (Table::UnappliedPayments, "payments by order"),
    (Table::AccountDocuments, "stampings by account"),
    (Table::AccountRows, "orders by account"),
    (Table::StampingLists, "used stamps by account"),
    (Table::DisputedPayments, "disputed payments"),
    (Table::References, "commands by reference"),
    (Table::EndedOrders, "ended orders"),
    (Table::Sales, "sales"),
    (Table::EventEntries, "events by portal"),
];

/// An index that differs from the records.
#[derive(Debug, Clone, Copy)]
pub struct IndexFault {
    pub(super) index: Index,
    stored_entries: u64,
    expected_entries: u64,
}

impl fmt::Display for IndexFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { index: Index { is_for_drills, tag }, stored_entries, expected_entries } = *self;
        let name = INDEXES
            .iter()
            .find(|(table, _)| *table as u8 == tag)
            .map_or("unknown entries", |(_, name)| name);
        write!(
            f,
            "the index of {name} (table {tag:02x}{}) ",
            if is_for_drills { " of the drill ledgers" } else { "" }
        )?;
        match stored_entries.cmp(&expected_entries) {
            std::cmp::Ordering::Less => {
                write!(f, "lacks entries: it has {stored_entries} of {expected_entries}")
            }
            std::cmp::Ordering::Equal => write!(f, "has wrong entries"),
            std::cmp::Ordering::Greater => {
                write!(f, "has extra entries: {stored_entries} instead of {expected_entries}")
            }
        }
    }
}

#[derive(Default)]
struct Tally {
    /// The hashes of the expected entries minus the hashes of the stored entries. It is zero if the
    /// index is correct.
    difference: StateDigest,
    stored_entries: u64,
    expected_entries: u64,
    has_broken_structure: bool,
}

impl LedgerScan {
    /// Checks the indexes of the real ledger and of every drill.
    pub fn index_faults(&self) -> Result<Vec<IndexFault>, StorageError> {
        faults(self.view().state())
    }
}

/// Checks the indexes of a snapshot without modifying `dir`.
pub(crate) fn index_faults_of_checkpoint(dir: &Path) -> Result<Vec<IndexFault>, StorageError> {
    faults_of_database(&open_checkpoint(dir)?)
}

/// Checks a database that no node has loaded. If an earlier release wrote it last, the indexes that
/// are built at start-up may be missing or stale. Those are not reported as faults.
pub(super) fn faults_of_database(db: &DB) -> Result<Vec<IndexFault>, StorageError> {
    let is_complete = rebuild::is_complete(db, &view::stored_meta(db)?)?;
    Ok(faults(db)?
        .into_iter()
        .filter(|fault| is_complete || !fault.index.is_built_at_start())
        .collect())
}

pub(in crate::ledger) fn faults(source: &impl ReadSource) -> Result<Vec<IndexFault>, StorageError> {
    if !cross_check::is_enabled() {
        return Ok(Vec::new());
    }
    let mut tallies = BTreeMap::<Index, Tally>::new();
    for drill in all_drills(source)?.into_iter().map(Some).chain([None]) {
        let records = Records { source, drill };
        let every_index = |_: Index| true;
        for_each_entry(&records, every_index, |key, value| {
            let tally = tallies.entry(Index::from_key(key)).or_default();
            tally.difference.add(key, value);
            tally.expected_entries += 1;
            Ok(())
        })?;
        for (table, _) in INDEXES {
            let index = Index::with_table(drill, table);
            subtract_stored(&records, table, tallies.entry(index).or_default())?;
        }
    }
    tallies.retain(|_, tally| {
        tally.difference != StateDigest::default() || tally.has_broken_structure
    });
    let fault = |(index, Tally { stored_entries, expected_entries, .. })| IndexFault {
        index,
        stored_entries,
        expected_entries,
    };
    Ok(tallies.into_iter().map(fault).collect())
}

fn subtract_stored(
    records: &Records<'_, impl ReadSource>,
    table: Table,
    tally: &mut Tally,
) -> Result<(), StorageError> {
    let mut subtract = |key: Vec<u8>, value: &[u8]| {
        tally.difference.remove(&keys::in_ledger(records.drill, key), value);
        tally.stored_entries += 1;
    };
    let is_sound = if table == Table::AccountRows {
        plain::check(records, subtract)?
    } else {
        let mut groups = GroupCheck::default();
        for_each_row(records, table, |key, value| {
            groups.take(table, key, value, |key, value| subtract(key.to_vec(), value));
            Ok(())
        })?;
        groups.is_sound()
    };
    tally.has_broken_structure |= !is_sound;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_table_outside_the_digest_is_checked() {
        let others = [
            Table::Audit,
            Table::Drills,
            // The books have a check of their own.
            Table::RunningSums,
            Table::Movements,
            // These two are checked together with the rows of their accounts.
            Table::OrderPages,
            Table::AccountEndings,
            // Its rows hold no data: a reader takes each command from the audit trail.
            Table::TrailIndex,
        ]
        .map(|table| table as u8);
        let is_other = |tag: &u8| {
            others.contains(tag)
                || keys::RECORD_TABLES.iter().any(|(table, _)| *table as u8 == *tag)
                || rebuild::RETIRED.iter().any(|table| *table as u8 == *tag)
        };
        let derived = (Table::Meta as u8 + 1..=Table::LAST as u8).filter(|tag| !is_other(tag));
        assert!(derived.eq(INDEXES.map(|(table, _)| table as u8)));
    }
}
