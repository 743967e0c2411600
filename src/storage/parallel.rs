//! Two independent checks on two cores.

use std::panic::resume_unwind;
use std::thread;

use crate::StorageError;
use crate::files::io;

/// Runs `first` on this thread, and `second` on a thread called `name`. If both fail, the error is
/// that of `first`, whichever ends sooner.
pub(crate) fn join<A, B: Send>(
    name: &str,
    first: impl FnOnce() -> Result<A, StorageError>,
    second: impl FnOnce() -> Result<B, StorageError> + Send,
) -> Result<(A, B), StorageError> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().name(name.to_owned());
        let second = thread.spawn_scoped(scope, second).map_err(io("start a thread"))?;
        let first = first();
        let second = second.join().unwrap_or_else(|panic| resume_unwind(panic));
        Ok((first?, second?))
    })
}
