//! Count of the unused stamps in an account's links, by series. It lies in the account's row, so a
//! balance reads no link.
//!
//! A row counts at most [`limits::ACCOUNT_ROW_SERIES_MAX`] series. Beyond that, it drops its counts
//! until the account has no links again, and a balance walks the links. Every link has stamps, so
//! an account with links and no counts is in that state.

use std::collections::BTreeMap;

use stampede_domain::SeriesCode;

use super::{Row, Unused, broken};
use crate::{StorageError, limits};

/// Numbers of stamps by series. None is zero.
pub(super) type Counts = BTreeMap<SeriesCode, u64>;

fn add(counts: &mut Counts, entry: &Unused) {
    *counts.entry(entry.series).or_default() += u64::from(entry.stamps);
}

/// Fails if `counts` has fewer stamps of the series.
pub(super) fn subtract(
    counts: &mut Counts,
    series: SeriesCode,
    stamps: u32,
) -> Result<(), StorageError> {
    let left = counts.remove(&series).and_then(|count| count.checked_sub(stamps.into()));
    let left = left.ok_or_else(|| broken("a count of unused stamps is too low"))?;
    if left > 0 {
        counts.insert(series, left);
    }
    Ok(())
}

impl Row {
    pub(super) fn is_counted(&self) -> bool {
        self.linked.is_none() || !self.linked_stamps.is_empty()
    }

    /// Returns the account's unused stamps, or `None` if the row has dropped its counts.
    pub(super) fn into_balance(self) -> Option<Counts> {
        if !self.is_counted() {
            return None;
        }
        let mut counts = self.linked_stamps;
        for entry in &self.unused {
            add(&mut counts, entry);
        }
        Some(counts)
    }

    /// Counts an entry that becomes a link. Call it before `linked` includes that link.
    pub(super) fn count_link(&mut self, entry: &Unused) {
        if self.is_counted() {
            add(&mut self.linked_stamps, entry);
        }
        if self.linked_stamps.len() > limits::ACCOUNT_ROW_SERIES_MAX {
            self.linked_stamps.clear();
        }
    }

    /// Subtracts stamps that leave a link. Call it while `linked` still includes that link.
    pub(super) fn discount(&mut self, series: SeriesCode, stamps: u32) -> Result<(), StorageError> {
        if self.is_counted() { subtract(&mut self.linked_stamps, series, stamps) } else { Ok(()) }
    }
}
