//! Record of the first log or ledger failure.
//!
//! openraft stops on such a failure and keeps only its text, but an operator must know whether the
//! cause was an I/O error or corruption.

use std::io;
use std::sync::{Arc, OnceLock};

use stampede_storage::StorageError;

/// Cheap to clone; clones share the record.
#[derive(Clone, Default)]
pub(crate) struct FirstFailure(Arc<OnceLock<StorageError>>);

impl FirstFailure {
    /// Records the error if it is the first, and converts it for openraft.
    pub(crate) fn record(&self, error: StorageError) -> io::Error {
        // Later errors are consequences of the first.
        let _ = self.0.set(error.clone());
        io::Error::other(error)
    }

    pub(crate) fn get(&self) -> Option<StorageError> {
        self.0.get().cloned()
    }
}
