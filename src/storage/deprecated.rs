//! Superseded methods, kept so that programs written against a release still compile.

use std::path::Path;

use crate::{DataDir, DiskStats, MemoryBudget, RocksLedger, RocksLog, StorageError, StoreStats};

impl DataDir {
    #[deprecated(since = "0.3.0", note = "use `open_stores_with_memory`")]
    pub fn open_stores(&self) -> Result<(RocksLog, RocksLedger), StorageError> {
        self.open_stores_with_memory(MemoryBudget::default())
    }

    #[deprecated(
        since = "0.3.0",
        note = "internal to the node, which exports these values as metrics"
    )]
    pub fn disk_figures(&self) -> Result<DiskStats, StorageError> {
        self.disk_stats()
    }
}

impl RocksLedger {
    #[deprecated(since = "0.3.0", note = "use `open_with_memory`")]
    pub fn open(dir: &Path, snapshots_dir: &Path) -> Result<Self, StorageError> {
        Self::open_with_memory(dir, snapshots_dir, MemoryBudget::default())
    }

    #[deprecated(
        since = "0.3.0",
        note = "internal to the node, which exports these values as metrics"
    )]
    pub fn figures(&self) -> Result<StoreStats, StorageError> {
        self.stats()
    }
}

impl RocksLog {
    #[deprecated(
        since = "0.3.0",
        note = "internal to the node, which exports these values as metrics"
    )]
    pub fn figures(&self) -> Result<StoreStats, StorageError> {
        self.stats()
    }
}
