//! The background threads of the ledger.

use std::thread::JoinHandle;

use crate::StorageError;
use crate::files::io;

pub(super) fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, StorageError> {
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(work)
        .map_err(io("start a thread of the ledger"))
}
