//! Rebuild of the faulty indexes of a ledger.
//!
//! Like the install of a snapshot, it builds and verifies the next generation, and then switches
//! `CURRENT`. So a crash leaves the old indexes or the new ones. The generations share their table
//! files, and only the rebuilt indexes take more space.

use std::fs;
use std::path::Path;

use rocksdb::DB;
use rocksdb::checkpoint::Checkpoint;

use super::check::{IndexFault, faults_of_database};
use super::rebuild::rebuild;
use crate::codec::corrupt;
use crate::files::{io, remove_dir, rocks};
use crate::ledger::generation::Generation;
use crate::ledger::scan::open_checkpoint;
use crate::ledger::verify::verify_digest;
use crate::{MemoryBudget, StorageError};

/// Verifies the records and checks the indexes, without modifying `ledger_dir`.
pub(crate) fn examine_indexes(ledger_dir: &Path) -> Result<Vec<IndexFault>, StorageError> {
    examine(&open_checkpoint(&Generation::current_path(ledger_dir)?)?)
}

pub(in crate::ledger) fn examine(db: &DB) -> Result<Vec<IndexFault>, StorageError> {
    verify_digest(db)?;
    faults_of_database(db)
}

/// Rebuilds the indexes that [`examine_indexes`] found faulty. `scratch` is an unused path on the
/// same volume, which a starting node removes.
pub(crate) fn rebuild_indexes(
    ledger_dir: &Path,
    scratch: &Path,
    faults: &[IndexFault],
) -> Result<(), StorageError> {
    let old = Generation::open_current(ledger_dir, MemoryBudget::default())?;
    let number = old.number;
    let new = copy_generation(&old, ledger_dir, scratch)?;
    drop(old);
    correct(&new, faults)?;
    new.make_current(ledger_dir, || ())?;
    remove_dir(&Generation::path(ledger_dir, number))
}

/// Opens the next generation as a copy of `old`.
pub(in crate::ledger) fn copy_generation(
    old: &Generation,
    ledger_dir: &Path,
    scratch: &Path,
) -> Result<Generation, StorageError> {
    let number = old.number + 1;
    let dir = Generation::path(ledger_dir, number);
    // A failed snapshot install may have left this directory behind.
    remove_dir(&dir)?;
    Checkpoint::new(old)
        .and_then(|it| it.create_checkpoint(scratch))
        .map_err(rocks("checkpoint the ledger"))?;
    fs::rename(scratch, dir).map_err(io("rename a checkpoint"))?;
    Generation::open(ledger_dir, number, old.memory)
}

/// Rebuilds the faulty indexes of a generation that is not in use yet, and verifies it.
pub(in crate::ledger) fn correct(
    generation: &Generation,
    faults: &[IndexFault],
) -> Result<(), StorageError> {
    rebuild(generation, |index| faults.iter().any(|fault| fault.index == index))?;
    if let Some(fault) = examine(generation)?.first() {
        return Err(corrupt("the ledger", format_args!("even after a rebuild, {fault}")));
    }
    Ok(())
}
