//! Bounded group of spawned tasks that can be awaited or cancelled together.

use std::future::Future;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

pub struct TaskGroup {
    permits: Arc<Semaphore>,
    capacity: u32,
    cancelled: watch::Sender<()>,
}

impl TaskGroup {
    #[must_use]
    pub fn new(capacity: u32) -> Self {
        let permits = usize::try_from(capacity).expect("a u32 fits in a usize");
        Self {
            permits: Arc::new(Semaphore::new(permits)),
            capacity,
            cancelled: watch::Sender::new(()),
        }
    }

    /// Spawns `task`. If the group is full, drops it and returns false.
    pub fn admit(&self, task: impl Future<Output = ()> + Send + 'static) -> bool {
        let Some(permit) = self.enter() else { return false };
        let mut cancelled = self.cancelled.subscribe();
        // Without the box, the spawned future would hold the task twice, and spawning copies it
        // several times.
        let task = Box::pin(task);
        tokio::spawn(async move {
            tokio::select! {
                () = task => {}
                // This fails only if the group was dropped, and then nothing waits for the task.
                _ = cancelled.changed() => {}
            }
            drop(permit);
        });
        true
    }

    /// Takes a permit for work that is not a spawned task.
    #[must_use]
    pub fn enter(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.permits).try_acquire_owned().ok()
    }

    /// Waits until every permit is free.
    pub async fn wait_empty(&self) {
        let _all = self.permits.acquire_many(self.capacity).await;
    }

    /// Cancels every task at its current await point, and waits until all have ended.
    pub async fn send_away(&self) {
        self.cancelled.send_replace(());
        self.wait_empty().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    struct DropFlag(Arc<AtomicBool>);

    impl Drop for DropFlag {
        fn drop(&mut self) {
            self.0.store(true, Ordering::SeqCst);
        }
    }

    #[tokio::test]
    async fn cancellation_ends_a_pending_task() {
        let crowd = TaskGroup::new(2);
        let has_ended = Arc::new(AtomicBool::new(false));
        let note = DropFlag(Arc::clone(&has_ended));
        assert!(crowd.admit(async move {
            std::future::pending::<()>().await;
            drop(note);
        }));
        assert!(crowd.admit(async {}));
        crowd.send_away().await;
        assert!(has_ended.load(Ordering::SeqCst));
    }

    #[tokio::test]
    async fn full_group_rejects_tasks() {
        let crowd = TaskGroup::new(1);
        let permit = crowd.enter();
        assert!(permit.is_some() && !crowd.admit(async {}));
        drop(permit);
        assert!(crowd.admit(async {}));
        crowd.wait_empty().await;
    }
}
