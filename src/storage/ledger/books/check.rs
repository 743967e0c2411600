//! Consistency check of the books, and the removal of faulty books.
//!
//! Every row must decode, the latest sums must equal the ledger's totals, and the stored movements
//! must add up to their lines. The check does not read the audit trail.

use std::sync::Arc;

use stampede_base::planted;
use stampede_domain::books::{Sums, match_totals};

use super::backfill;
use crate::StorageError;
use crate::codec::{decode_movement, decode_running_sum};
use crate::keys::{self, Table};
use crate::ledger::derived::is_faulty_row;
use crate::ledger::generation::Generation;
use crate::ledger::indexes::derive::for_each_row;
use crate::ledger::indexes::rebuild::Writer;
use crate::ledger::source::{ReadSource, Records};
use crate::ledger::view::{self, RocksView};

/// Returns whether the books are inconsistent. `source` and `view` must show the same state of the
/// ledger.
pub(in crate::ledger) fn are_faulty(
    source: &impl ReadSource,
    view: &RocksView,
) -> Result<bool, StorageError> {
    if planted::disables_repair() {
        return Ok(false);
    }
    match add_up(source, view) {
        Ok(is_consistent) => Ok(!is_consistent),
        Err(error) if is_faulty_row(&error) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Checks the books on disk. Incomplete books do not count as faulty, because they are built when
/// the ledger is loaded.
pub(in crate::ledger) fn are_faulty_in(generation: &Arc<Generation>) -> Result<bool, StorageError> {
    let view = backfill::flushed_view(generation, &view::stored_meta(generation)?)?;
    Ok(backfill::is_complete(&view)? && are_faulty(view.state(), &view)?)
}

fn add_up(source: &impl ReadSource, view: &RocksView) -> Result<bool, StorageError> {
    let records = Records::real(source);
    let mut latest = Sums::new();
    // The rows of a line are sorted by day, so the last row inserted has the latest sum.
    for_each_row(&records, Table::RunningSums, |key, value| {
        let (line, _day) = keys::decode_running_sum(key)?;
        latest.insert(line, decode_running_sum(value)?);
        Ok(())
    })?;
    let mut stored = Sums::new();
    for_each_row(&records, Table::Movements, |key, value| {
        decode_movement(keys::decode_place(key)?, value)?.add_to(&mut stored);
        Ok(())
    })?;
    let measured = latest.iter().filter(|(line, _)| !line.kind.is_routine());
    Ok(measured.eq(&stored) && match_totals(&latest, view)?)
}

/// Removes the books, so that the next load builds them from the audit trail.
pub(in crate::ledger) fn clear(generation: &Generation) -> Result<(), StorageError> {
    let records = Records::real(&**generation);
    let mut writer = Writer::new(generation);
    writer.delete(keys::BOOKED_THROUGH)?;
    for table in [Table::RunningSums, Table::Movements] {
        for_each_row(&records, table, |key, _| writer.delete(key))?;
    }
    writer.flush()
}
