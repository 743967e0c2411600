//! Disk space watcher: polls free space against `node.disk_floor` and reports changes to consensus.
//!
//! If the disk does not respond, the last state is kept. Stalls are detected elsewhere.

use std::sync::Arc;

use stampede_storage::{DiskStats, StorageError};
use tokio::time::{MissedTickBehavior, interval};

use crate::limits;

#[derive(Debug)]
pub(crate) struct FreeSpaceWatch {
    minimum_bytes: u64,
    is_low: bool,
}

impl FreeSpaceWatch {
    #[must_use]
    pub(crate) fn new(minimum_bytes: u64) -> Self {
        Self { minimum_bytes, is_low: false }
    }

    /// Returns whether the disk is low with `free_bytes` free. Once low, it stays low until free
    /// space exceeds the minimum by a margin.
    pub(crate) fn update(&mut self, free_bytes: u64) -> bool {
        let margin = if self.is_low {
            self.minimum_bytes / limits::MINIMUM_FREE_SPACE_HYSTERESIS_DIVISOR
        } else {
            0
        };
        // Free space equal to the minimum is enough.
        self.is_low = free_bytes < self.minimum_bytes.saturating_add(margin);
        self.is_low
    }

    /// Calls `on_change` when the disk becomes low and when it recovers. Never returns.
    pub(crate) async fn watch(
        mut self,
        read: impl Fn() -> Result<DiskStats, StorageError> + Send + Sync + 'static,
        on_change: impl Fn(bool),
    ) {
        let read = Arc::new(read);
        let mut ticks = interval(limits::DISK_SPACE_POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let read = read.clone();
            // Errors need no report here: the storage statistics task logs read errors, and the
            // panic hook logs panics.
            let Ok(Ok(disk)) = tokio::task::spawn_blocking(move || read()).await else { continue };
            let was_low = self.is_low;
            let free_bytes = disk.free_bytes;
            match (was_low, self.update(free_bytes)) {
                (false, true) => {
                    tracing::error!(
                        event = "disk_low",
                        free_bytes,
                        floor_bytes = self.minimum_bytes,
                        "free disk space is below node.disk_floor"
                    )
                }
                (true, false) => {
                    tracing::info!(
                        event = "disk_has_room",
                        free_bytes,
                        floor_bytes = self.minimum_bytes,
                        "free disk space has recovered"
                    )
                }
                _ => continue,
            }
            on_change(self.is_low);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINIMUM: u64 = 1_000;

    #[test]
    fn disk_is_low_below_minimum_until_margin_is_regained() {
        let mut watch = FreeSpaceWatch::new(MINIMUM);
        for (free_bytes, is_low) in [
            (2_000, false),
            (1_000, false),
            (999, true),
            (1_000, true),
            (1_249, true),
            (1_250, false),
            (1_000, false),
        ] {
            assert_eq!(watch.update(free_bytes), is_low, "{free_bytes}");
        }
    }

    #[test]
    fn zero_minimum_is_never_low() {
        assert!(!FreeSpaceWatch::new(0).update(0));
    }

    #[tokio::test]
    async fn reports_each_change_once_and_ignores_read_errors() {
        let gone = || Err(StorageError::Io { operation: "ask", cause: "gone".to_owned() });
        let free = |free_bytes| Ok(DiskStats { size_bytes: 10_000, free_bytes });
        let mut answers =
            vec![free(2_000), free(10), free(20), gone(), free(0), free(5_000)].into_iter();
        let (asked, mut changes) = tokio::sync::mpsc::unbounded_channel();
        let answers = parking_lot::Mutex::new(move || answers.next().unwrap_or_else(gone));
        let ask = move || (answers.lock())();
        let watching = tokio::spawn(
            FreeSpaceWatch::new(MINIMUM).watch(ask, move |is_low| asked.send(is_low).unwrap()),
        );
        assert_eq!((changes.recv().await, changes.recv().await), (Some(true), Some(false)));
        watching.abort();
    }
}
