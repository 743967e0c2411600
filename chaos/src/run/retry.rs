//! Bounded retries of the tool's own reads.

use std::time::Duration;

use stampede_chaos_client::limits::{FORM_DEADLINE, STATUS_INTERVAL};
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::sleep;

/// Retries a read until it succeeds. Reads can fail while a busy cluster elects a leader or sends
/// snapshots.
pub(crate) async fn patiently<T, F>(read: impl Fn() -> F) -> anyhow::Result<T>
where
    F: Future<Output = anyhow::Result<T>>,
{
    first_success(FORM_DEADLINE, read).await
}

/// Returns the last error if no attempt succeeds `within` the time.
pub(crate) async fn first_success<T, F>(within: Duration, read: impl Fn() -> F) -> anyhow::Result<T>
where
    F: Future<Output = anyhow::Result<T>>,
{
    let deadline = Deadline::after(within);
    loop {
        let answer = read().await;
        if answer.is_ok() || deadline.has_passed() {
            return answer;
        }
        sleep(STATUS_INTERVAL).await;
    }
}
