//! Offline repair of the indexes in a stopped node's ledger and snapshots.
//!
//! A snapshot cannot be changed, so those with faulty indexes are removed, and the node builds a
//! new one from its ledger. Each step is atomic, so an interrupted repair can simply be repeated.

use std::fs::File;
use std::path::{Path, PathBuf};

use crate::StorageError;
use crate::data_dir::{self, DataDir, NodeIdentity};
use crate::ledger::snapshot::{Snapshots, is_missing_file};
use crate::ledger::{IndexFault, examine_indexes, index_faults_of_checkpoint, rebuild_indexes};

/// The examined indexes of a stopped node. The data directory stays locked until this is dropped.
pub struct IndexRepair {
    pub identity: NodeIdentity,
    /// The faults of the ledger.
    pub faults: Vec<IndexFault>,
    /// The names of the snapshots that have faulty indexes, or cannot be read.
    pub faulty_snapshots: Vec<String>,
    ledger_dir: PathBuf,
    snapshots_dir: PathBuf,
    _lock: File,
}

impl IndexRepair {
    /// Reads the ledger and the snapshots in the data directory `path`, and changes nothing.
    ///
    /// # Errors
    /// - [`StorageError::Unusable`] if `path` is not a data directory, or a node is using it.
    /// - [`StorageError::Corrupt`] if the ledger fails a checksum, or its records their digest.
    pub fn examine(path: &Path) -> Result<Self, StorageError> {
        let not_a_data_dir = || {
            StorageError::Unusable(format!(
                "{} is not a data directory: it has no NODE file",
                path.display()
            ))
        };
        let identity = DataDir::identity_at(path)?.ok_or_else(not_a_data_dir)?;
        let lock = data_dir::lock(path)?;
        let ledger_dir = path.join("ledger");
        let snapshots_dir = path.join("snapshots");
        let faults = examine_indexes(&ledger_dir)?;
        let mut faulty_snapshots = Vec::new();
        for name in Snapshots::names_in(&snapshots_dir)? {
            match index_faults_of_checkpoint(&snapshots_dir.join(&name)) {
                Ok(faults) if faults.is_empty() => {}
                Ok(_) | Err(StorageError::Corrupt { .. }) => faulty_snapshots.push(name),
                Err(error) if is_missing_file(&error) => faulty_snapshots.push(name),
                Err(error) => return Err(error),
            }
        }
        Ok(Self { identity, faults, faulty_snapshots, ledger_dir, snapshots_dir, _lock: lock })
    }

    pub fn is_needed(&self) -> bool {
        !self.faults.is_empty() || !self.faulty_snapshots.is_empty()
    }

    /// Rebuilds the faulty indexes, and removes all snapshots if one is faulty. Removing only the
    /// faulty snapshot could leave an older one as the newest. That is unsafe, because the log may
    /// already be purged beyond the older snapshot.
    pub fn rebuild(&self) -> Result<(), StorageError> {
        let snapshots = Snapshots::open(&self.snapshots_dir, &self.ledger_dir)?;
        if !self.faults.is_empty() {
            rebuild_indexes(&self.ledger_dir, &snapshots.building_path(), &self.faults)?;
        }
        if self.faulty_snapshots.is_empty() { Ok(()) } else { snapshots.remove_all() }
    }
}
