//! Markers that keep a prune from removing files that a backup in progress relies on.
//!
//! Each side writes its own marker, and only then looks for the other's. So either the prune sees
//! the backup and spares its files, or the backup sees the prune and waits before it looks at which
//! files exist. A marker that is no longer renewed expires. Its age is measured by the target's
//! clock, against the marker that the reader has just written.

use std::time::Duration;

use stampede_base::exit::{Code, Failure};
use tokio::time::{Instant, sleep};

use super::Observer;
use super::catalog::manifest_key;
use super::target::{Object, PENDING, PRUNING, Target};
use crate::limits::{BACKUP_MARKER_RENEWAL, BACKUP_POLL_INTERVAL, BACKUP_PRUNE_LEASE};

pub(super) struct Marker<'a> {
    target: &'a Target,
    key: String,
    content: Vec<u8>,
    written: Instant,
}

impl Object {
    pub(super) fn is_older_than(&self, age: Duration, now_ms: u64) -> bool {
        Duration::from_millis(now_ms.saturating_sub(self.modified_at_ms)) > age
    }
}

impl<'a> Marker<'a> {
    pub(super) fn for_backup(target: &'a Target, id: &str, manifest: Vec<u8>) -> Self {
        Self { target, key: manifest_key(PENDING, id), content: manifest, written: Instant::now() }
    }

    pub(super) fn for_prune(target: &'a Target) -> Self {
        Self {
            target,
            key: format!("{PRUNING}/{}", uuid::Uuid::now_v7()),
            content: b"\n".to_vec(),
            written: Instant::now(),
        }
    }

    /// Returns a marker that blocks neither backups nor prunes. It is written only to read the
    /// target's clock.
    pub(super) fn for_clock(target: &'a Target) -> Self {
        Self { target, key: "clock".to_owned(), content: b"\n".to_vec(), written: Instant::now() }
    }

    /// Writes the marker, and returns the target's time.
    pub(super) async fn write(&mut self) -> Result<u64, Failure> {
        self.written = Instant::now();
        self.target.put(&self.key, self.content.clone()).await?;
        let written = self.target.head(&self.key).await?.ok_or_else(|| {
            let message =
                format!("{} is missing from {} just after it was written", self.key, self.target);
            Failure::new(Code::Failed, message, "use storage with read-after-write consistency")
        })?;
        Ok(written.modified_at_ms)
    }

    pub(super) fn age(&self) -> Duration {
        self.written.elapsed()
    }

    pub(super) async fn renew_if_due(&mut self) -> Result<(), Failure> {
        if self.age() >= BACKUP_MARKER_RENEWAL {
            self.write().await?;
        }
        Ok(())
    }

    /// Writes the marker and waits until no prune runs. Any later prune sees the marker.
    pub(super) async fn exclude_prunes(&mut self, observer: &dyn Observer) -> Result<(), Failure> {
        let deadline = Instant::now() + BACKUP_PRUNE_LEASE + BACKUP_MARKER_RENEWAL;
        let mut has_waited = false;
        loop {
            let now_ms = self.write().await?;
            let prunes = self.target.list(PRUNING).await?;
            if prunes.iter().all(|prune| prune.is_older_than(BACKUP_PRUNE_LEASE, now_ms)) {
                return Ok(());
            }
            if Instant::now() >= deadline {
                let message = format!("a prune of {} is still running", self.target);
                return Err(Failure::new(
                    Code::TimedOut,
                    message,
                    "repeat the command when it has ended",
                ));
            }
            if !std::mem::replace(&mut has_waited, true) {
                observer.note("waiting for a prune to end");
            }
            sleep(BACKUP_POLL_INTERVAL).await;
        }
    }

    /// Removes the marker. A failure is ignored, because the marker expires anyway and a writer
    /// need not have the right to delete.
    pub(super) async fn remove(self) {
        let _ = self.target.delete(&self.key).await;
    }
}
