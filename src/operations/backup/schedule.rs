//! Scheduled backups and continuous archiving, both run by the leader.
//!
//! The target is the only shared state: a new leader reads from it when the next backup is due and
//! where the archive ends. If two nodes work at once, the result is a spare backup or overlapping
//! segments. A node never removes a backup.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::sleep;

use super::archive::{Tail, other_history};
use super::catalog::{self, Owner, StoredFiles};
use super::create::{Options, create};
use super::location::Location;
use super::target::Target;
use crate::clock;
use crate::consensus::Consistency;
use crate::counters::Counter;
use crate::limits::{
    ARCHIVE_SEGMENT_BYTES, BACKUP_CLOCK_TOLERANCE, BACKUP_POLL_INTERVAL, BACKUP_RETRY_DELAY, CALL_DEADLINE_DEFAULT,
};
use crate::operations::exit::{Code, Failure};
use crate::transport::Throttle;
use crate::transport::admin::backup::BackupSource;
use crate::transport::errors;

/// Settings and results of the schedule, for the metrics. Times are Unix milliseconds, 0 if unknown.
#[derive(Debug, Default)]
pub struct BackupStats {
    /// Zero if this node takes no backups.
    pub interval: Duration,
    /// Zero if this node does not archive.
    pub archive_interval: Duration,
    /// When the newest complete backup that this node has seen was taken.
    pub backup_at_ms: AtomicU64,
    /// Every write that was acknowledged before this time is in the target.
    pub archived_at_ms: AtomicU64,
    pub backup_failures: Counter,
    pub archive_failures: Counter,
}

pub struct Schedule {
    pub source: BackupSource,
    pub location: Location,
    /// 0 means no limit.
    pub bytes_per_second: u64,
    pub stats: Arc<BackupStats>,
}

impl Schedule {
    /// Runs until it is dropped.
    pub async fn run(&self) {
        tokio::join!(self.keep_backing_up(), self.keep_archiving());
    }

    async fn keep_backing_up(&self) {
        let mut is_target_read = false;
        loop {
            sleep(BACKUP_POLL_INTERVAL).await;
            if !self.source.is_leader() {
                is_target_read = false;
            } else if !is_target_read || self.is_due() {
                is_target_read = true;
                if let Err(Failure { message, next, .. }) = self.back_up_if_due().await {
                    self.stats.backup_failures.add(1);
                    tracing::warn!(event = "backup_failed", reason = message, next, "a scheduled backup failed");
                    sleep(BACKUP_RETRY_DELAY.min(self.stats.interval)).await;
                }
            }
        }
    }

    fn is_due(&self) -> bool {
        let (last_ms, now_ms) = (self.stats.backup_at_ms.load(Ordering::Relaxed), clock::unix_ms());
        is_dated_ahead(last_ms, now_ms) || Duration::from_millis(now_ms.saturating_sub(last_ms)) >= self.stats.interval
    }

    async fn back_up_if_due(&self) -> Result<(), Failure> {
        let target = Target::open_or_create(&self.location)?;
        let owner = self.claim(&target).await?;
        let entries = catalog::entries(&target, &owner).await?;
        let (stored, now_ms) = (StoredFiles::list(&target).await?, clock::unix_ms());
        let complete = entries.into_iter().filter_map(|(_, backup)| backup.ok()).filter(|backup| stored.check(backup).is_ok());
        let newest = complete.map(|backup| backup.manifest.taken_at_ms).filter(|at_ms| !is_dated_ahead(*at_ms, now_ms)).max();
        self.stats.backup_at_ms.store(newest.unwrap_or(0), Ordering::Relaxed);
        if !self.is_due() {
            return Ok(());
        }
        self.source.catch_up(Consistency::Linearizable, CALL_DEADLINE_DEFAULT).await.map_err(of_node)?;
        let pinned = self.source.pin().await.map_err(of_node)?;
        let read = async |range| pinned.read(range).await.map_err(of_node);
        let options = Options { bytes_per_second: self.bytes_per_second, is_full: false };
        let created = create(&target, pinned.header.clone(), read, options, &()).await?;
        let manifest = &created.backup.manifest;
        self.stats.backup_at_ms.store(manifest.taken_at_ms, Ordering::Relaxed);
        tracing::info!(
            event = "backup_created",
            backup = created.backup.id,
            log_index = manifest.state.log_index,
            sent_bytes = created.bytes_sent,
            "a scheduled backup is complete"
        );
        Ok(())
    }

    async fn claim(&self, target: &Target) -> Result<Owner, Failure> {
        let identity = self.source.identity();
        catalog::claim(target, &identity.cluster_id, &identity.cluster_name).await
    }

    async fn keep_archiving(&self) {
        if self.stats.archive_interval.is_zero() {
            return;
        }
        let (mut open, mut is_failing) = (None, false);
        loop {
            sleep(self.stats.archive_interval).await;
            // The end of the archive is looked up again after a failure or another leader's turn.
            let known = open.take();
            if !self.source.is_leader() {
                continue;
            }
            match self.archive(known).await {
                Ok(reached) => (open, is_failing) = (reached, false),
                Err(Failure { message, next, .. }) => {
                    self.stats.archive_failures.add(1);
                    if !std::mem::replace(&mut is_failing, true) {
                        tracing::warn!(event = "archive_failed", reason = message, next, "archiving the audit record failed");
                    }
                }
            }
        }
    }

    /// Archives every record that is committed now. Returns `None` while there is no backup.
    async fn archive(&self, known: Option<(Target, Tail)>) -> Result<Option<(Target, Tail)>, Failure> {
        let (target, tail) = match known {
            Some((target, tail)) => (target, Some(tail)),
            None => (Target::open_or_create(&self.location)?, None),
        };
        let (owner, mut tail) = match tail {
            // Reading the owner also notices a target that was emptied or unmounted.
            Some(tail) => (catalog::owner(&target).await?, tail),
            None => {
                let owner = self.claim(&target).await?;
                let Some(tail) = Tail::find(&target, &owner).await? else { return Ok(None) };
                (owner, tail)
            }
        };
        if owner.cluster_id != self.source.identity().cluster_id {
            return Err(other_history(&target, format_args!("the target now holds cluster {}", owner.cluster_id)));
        }
        let began_at_ms = clock::unix_ms();
        let end = self.source.catch_up(Consistency::Linearizable, CALL_DEADLINE_DEFAULT).await.map_err(of_node)?;
        if end < tail.last_index {
            return Err(other_history(&target, format_args!("it ends at log index {end}, before {}", tail.last_index)));
        }
        let mut throttle = Throttle::new(self.bytes_per_second);
        while tail.last_index < end {
            let (mut records, mut bytes) = (Vec::new(), 0);
            while bytes < ARCHIVE_SEGMENT_BYTES && tail.last_index + (records.len() as u64) < end {
                let page = self.source.audit_page(tail.last_index + 1 + records.len() as u64).await.map_err(of_node)?;
                let page_bytes: usize = page.iter().map(Vec::len).sum();
                throttle.admit(page_bytes as u64).await;
                bytes += page_bytes;
                records.extend(page);
            }
            tail.append(&target, &owner, records).await?;
        }
        self.stats.archived_at_ms.store(began_at_ms, Ordering::Relaxed);
        Ok(Some((target, tail)))
    }
}

fn is_dated_ahead(at_ms: u64, now_ms: u64) -> bool {
    Duration::from_millis(at_ms.saturating_sub(now_ms)) > BACKUP_CLOCK_TOLERANCE
}

fn of_node(failure: errors::Failure) -> Failure {
    Failure::new(Code::Failed, format!("cannot read the ledger: {}", failure.status().message()), "see `stampede status`")
}
