//! Background task that paces the scrubs of the newest snapshot and of the indexes.

use std::time::Instant;

use stampede_net::errors::OnStorageError;
use stampede_storage::ledger::snapshot::Scrubber;
use stampede_storage::{StorageError, limits};

/// Runs until `closed` completes. A corrupt ledger stops the node. An I/O error is only logged,
/// because it may be temporary.
pub(super) async fn run(
    mut scrubber: Scrubber,
    on_storage_error: OnStorageError,
    closed: impl Future<Output = ()>,
) {
    let mut closed = std::pin::pin!(closed);
    let mut next_index_scrub = Instant::now() + limits::SCRUB_START_DELAY;
    while tokio::time::timeout(limits::SCRUB_STEP_INTERVAL, &mut closed).await.is_err() {
        if Instant::now() >= next_index_scrub {
            scrubber.rebuild_requests().request_scrub();
            next_index_scrub = Instant::now() + limits::INDEX_SCRUB_PASS_INTERVAL;
        }
        let step = move || (scrubber.step(limits::SCRUB_STEP_CHUNKS, Instant::now()), scrubber);
        // The panic hook has already logged any panic.
        let Ok((result, advanced)) = tokio::task::spawn_blocking(step).await else { return };
        scrubber = advanced;
        match result {
            Ok(()) => {}
            Err(error @ StorageError::Corrupt { .. }) => return on_storage_error(&error),
            Err(error) => {
                tracing::warn!(event = "scrub_failed", %error, "the scrub skipped a file that it could not read")
            }
        }
    }
}
