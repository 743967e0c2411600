//! Single-flight cache of one value, so that many callers cost no more than one.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

#[derive(Clone)]
pub(super) struct SharedResult<T> {
    max_age: Duration,
    latest: Arc<Mutex<Option<(Instant, T)>>>,
}

impl<T: Clone + Send + 'static> SharedResult<T> {
    pub(super) fn new(max_age: Duration) -> Self {
        Self { max_age, latest: Arc::default() }
    }

    /// Returns the cached value, or runs `compute` if the value is missing or too old.
    pub(super) async fn get(&self, compute: impl Future<Output = T> + Send + 'static) -> T {
        let mut latest = self.latest.clone().lock_owned().await;
        if let Some((_, value)) = latest.as_ref().filter(|(at, _)| at.elapsed() < self.max_age) {
            return value.clone();
        }
        // Compute in a separate task, so that the result is cached even if this caller goes away.
        let computing = tokio::spawn(async move {
            let value = compute.await;
            *latest = Some((Instant::now(), value.clone()));
            value
        });
        match computing.await.map_err(tokio::task::JoinError::try_into_panic) {
            Ok(value) => value,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, and drops this task next.
            Err(Err(_cancelled)) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn value_is_computed_once_even_if_its_first_caller_leaves() {
        let shared = SharedResult::new(Duration::from_secs(3_600));
        assert_eq!(shared.get(async { 1 }).now_or_never(), None);
        assert_eq!(tokio::join!(shared.get(async { 2 }), shared.get(async { 3 })), (1, 1));
    }

    #[tokio::test]
    async fn expired_value_is_computed_again() {
        let shared = SharedResult::new(Duration::ZERO);
        assert_eq!([shared.get(async { 1 }).await, shared.get(async { 2 }).await], [1, 2]);
    }
}
