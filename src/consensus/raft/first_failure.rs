//! The first failure of log or ledger that consensus met.
//!
//! openraft ends on it and keeps its text alone; an operator must know whether the disk failed or what is on it is damaged.

use std::io;
use std::sync::{Arc, OnceLock};

use crate::storage::StorageError;

/// Cheap to clone; every clone is the same.
#[derive(Clone, Default)]
pub(crate) struct FirstFailure(Arc<OnceLock<StorageError>>);

impl FirstFailure {
    /// For openraft, after it is kept.
    pub(crate) fn keep(&self, error: StorageError) -> io::Error {
        // Later ones follow from it.
        let _ = self.0.set(error.clone());
        io::Error::other(error)
    }

    pub(crate) fn get(&self) -> Option<StorageError> {
        self.0.get().cloned()
    }
}
