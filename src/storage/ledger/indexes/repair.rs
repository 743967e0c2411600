//! Offline rebuild of the faulty indexes of a closed ledger.
//!
//! Like the install of a snapshot, it builds and verifies the next generation, and then switches
//! `CURRENT`. So a crash leaves the old indexes or the new ones. The generations share their table
//! files, and only the rebuilt indexes take more space.

use std::fs;
use std::path::Path;

use rocksdb::DB;
use rocksdb::checkpoint::Checkpoint;

use super::check::{INDEXES, IndexFault, faults_of_database};
use super::derive::{Index, for_each_row};
use super::rebuild::{Writer, write_indexes};
use crate::storage::codec::corrupt;
use crate::storage::files::{io, remove_dir, rocks};
use crate::storage::ledger::generation::Generation;
use crate::storage::ledger::scan::{all_drills, digest_of_database, open_checkpoint};
use crate::storage::ledger::source::Records;
use crate::storage::ledger::view;
use crate::storage::{MemoryBudget, StorageError, keys};

/// Verifies the records and checks the indexes, without modifying `ledger_dir`.
pub(in crate::storage) fn examine_indexes(ledger_dir: &Path) -> Result<Vec<IndexFault>, StorageError> {
    examine(&open_checkpoint(&Generation::current_path(ledger_dir)?)?)
}

fn examine(db: &DB) -> Result<Vec<IndexFault>, StorageError> {
    let (kept, scanned) = (view::stored_meta(db)?.digest, digest_of_database(db)?);
    if scanned != kept {
        return Err(corrupt("the ledger", format_args!("it has digest {kept}, but its records hash to {scanned}")));
    }
    faults_of_database(db)
}

/// Rebuilds the indexes that [`examine_indexes`] found faulty. `scratch` is an unused path on the
/// same volume, which a starting node removes.
pub(in crate::storage) fn rebuild_indexes(
    ledger_dir: &Path,
    scratch: &Path,
    faults: &[IndexFault],
) -> Result<(), StorageError> {
    let old = Generation::open_current(ledger_dir, MemoryBudget::default())?;
    let (number, memory) = (old.number, old.memory);
    Checkpoint::new(&old).and_then(|it| it.create_checkpoint(scratch)).map_err(rocks("checkpoint the ledger"))?;
    drop(old);
    fs::rename(scratch, Generation::path(ledger_dir, number + 1)).map_err(io("rename a checkpoint"))?;
    let new = Generation::open(ledger_dir, number + 1, memory)?;
    let is_faulty = |index: Index| faults.iter().any(|fault| fault.index == index);
    clear(&new, is_faulty)?;
    write_indexes(&new, is_faulty)?;
    if let Some(fault) = examine(&new)?.first() {
        return Err(corrupt("the ledger", format_args!("even after a rebuild, {fault}")));
    }
    new.make_current(ledger_dir, || ())?;
    remove_dir(&Generation::path(ledger_dir, number))
}

fn clear(generation: &Generation, is_wanted: impl Fn(Index) -> bool) -> Result<(), StorageError> {
    let (source, mut writer) = (&**generation, Writer::new(generation));
    for drill in all_drills(source)?.into_iter().map(Some).chain([None]) {
        for (table, _) in INDEXES {
            if is_wanted(Index { is_of_drills: drill.is_some(), tag: table as u8 }) {
                for_each_row(&Records { source, drill }, table, |key, _| writer.delete(&keys::in_ledger(drill, key.to_vec())))?;
            }
        }
    }
    writer.flush()
}
