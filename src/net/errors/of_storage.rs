//! Storage errors that a call meets.

use std::sync::Arc;

use stampede_storage::StorageError;

use super::{Failure, Reason};

/// Callback for every storage error during a call. Normally the node stops and reports the error.
/// If only derived data is affected, the node rebuilds that data instead.
pub type OnStorageError = Arc<dyn Fn(&StorageError) + Send + Sync>;

/// Reports a storage error to the node, and returns `STORAGE_FAILED` for the client. Doing both
/// here ensures that the node reacts to the error that the client is told about.
pub fn stop_for(on_storage_error: &OnStorageError, error: &StorageError) -> Failure {
    on_storage_error(error);
    Failure::new(Reason::StorageFailed, error.to_string())
}
