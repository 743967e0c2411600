//! Continuous archiving by the leader, and the repair of gaps in the archive.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering::Relaxed;

use stampede_admin::archive::FlushReply;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_net::Throttle;

use super::super::archive::Segment;
use super::super::catalog::{self, Owner};
use super::super::history::{Known, node_failure};
use super::super::target::Target;
use super::{Task, Tasks};
use crate::limits::{ARCHIVE_REPAIR_SEGMENTS_MAX, ARCHIVE_SEGMENT_BYTES};

impl Tasks<'_> {
    pub(super) async fn keep_archiving(&self) {
        if self.stats.archive_interval.is_zero() {
            return;
        }
        let mut open = None;
        let mut is_failing = false;
        loop {
            let flushes = self.schedule.flushes.next(self.stats.archive_interval).await;
            // Look up the archive's end again after a failure, or after another node has led.
            let known = open.take().filter(|_| self.last_survey().is_some());
            if !self.leads() {
                self.archived_through.set(None);
                self.settings.problems.set(Task::Archive, None);
                answer(flushes, Err("this node no longer leads"));
                continue;
            }
            let result = self.archive(known).await;
            self.settings.problems.set(Task::Archive, result.as_ref().err());
            match result {
                Ok(reached) => {
                    let flushed = reached.is_some().then_some(());
                    answer(flushes, flushed.ok_or("the backup target has no backup yet"));
                    (open, is_failing) = (reached, false);
                }
                Err(Failure { message, next, .. }) => {
                    answer(flushes, Err(&message));
                    self.stats.archive_failures.add(1);
                    if !std::mem::replace(&mut is_failing, true) {
                        self.is_check_due.set(true);
                        tracing::warn!(
                            event = "archive_failed",
                            reason = message,
                            next,
                            "archiving the audit record failed"
                        );
                    }
                }
            }
        }
    }

    /// Returns the target and the log index after which to archive, or `None` while there is no
    /// backup. A new archive starts after the oldest backup, so that it continues every backup.
    async fn find_end(&self) -> Result<Option<(Target, u64)>, Failure> {
        let (target, owner) = self.claim().await?;
        let backups: Vec<_> = catalog::entries(&target, &owner)
            .await?
            .into_iter()
            .filter_map(|(_, it)| it.ok())
            .collect();
        let Some(oldest) = backups.first().map(|oldest| oldest.manifest.state.log_index) else {
            return Ok(None);
        };
        let known = Known::with_backups(&target, &owner.cluster_id, &backups).await?;
        known.check_ledger(&target, self.source).await?;
        Ok(Some((target, known.archived_index.map_or(oldest, |archived| archived.max(oldest)))))
    }

    /// Archives every record that is committed now, and returns the new end.
    async fn archive(
        &self,
        known: Option<(Target, u64)>,
    ) -> Result<Option<(Target, u64)>, Failure> {
        let found = if known.is_some() { known } else { self.find_end().await? };
        let Some((target, mut last_index)) = found else { return Ok(None) };
        self.archived_through.set(Some(last_index));
        // Reading the owner also notices a target that was emptied or unmounted.
        let owner = self.owner_of(&target).await?;
        let began_at_ms = clock::unix_ms();
        let end = self
            .source
            .catch_up(Consistency::Linearizable, CALL_DEADLINE_DEFAULT)
            .await
            .map_err(node_failure)?;
        let mut throttle = Throttle::new(self.schedule.bytes_per_second);
        while last_index < end {
            last_index =
                self.write_segment(&target, &owner, last_index + 1..=end, &mut throttle).await?;
            self.archived_through.set(Some(last_index));
        }
        if self.is_restorable.get() {
            self.stats.archived_at_ms.store(began_at_ms, Relaxed);
        }
        Ok(Some((target, last_index)))
    }

    /// Archives as many records of `indexes` as fit into one segment. Returns the last log index
    /// that was written.
    async fn write_segment(
        &self,
        target: &Target,
        owner: &Owner,
        indexes: RangeInclusive<u64>,
        throttle: &mut Throttle,
    ) -> Result<u64, Failure> {
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut next = *indexes.start();
        while bytes < ARCHIVE_SEGMENT_BYTES && indexes.contains(&next) {
            let mut page = self.source.audit_page(next).await.map_err(node_failure)?;
            page.truncate(usize::try_from(indexes.end() - next + 1).unwrap_or(usize::MAX));
            if page.is_empty() || self.is_halted() {
                return Err(Failure::new(
                    Code::Unhealthy,
                    "the ledger is not available",
                    "see `stampede status`",
                ));
            }
            let page_bytes: usize = page.iter().map(Vec::len).sum();
            throttle.admit(page_bytes as u64).await;
            bytes += page_bytes;
            next += page.len() as u64;
            records.extend(page);
        }
        let segment =
            Segment::write(target, &owner.cluster_id, records, &self.settings.recipients).await?;
        // Unencrypted segments with the same records have the same name, so this write may have
        // replaced a damaged segment.
        self.damaged.borrow_mut().remove(&segment.key());
        Ok(segment.last_index)
    }

    /// Archives the records in `gaps` again. The last check has confirmed that the target holds
    /// this ledger's history.
    pub(super) async fn fill_gaps(&self, gaps: &[RangeInclusive<u64>]) {
        let Some(survey) = self.last_survey().filter(|_| !gaps.is_empty()) else { return };
        let mut throttle = Throttle::new(self.schedule.bytes_per_second);
        let mut left = ARCHIVE_REPAIR_SEGMENTS_MAX;
        for gap in gaps {
            let mut first_index = *gap.start();
            while gap.contains(&first_index) && left > 0 {
                match self
                    .write_segment(
                        &survey.target,
                        &survey.owner,
                        first_index..=*gap.end(),
                        &mut throttle,
                    )
                    .await
                {
                    Ok(last_index) => {
                        tracing::info!(
                            event = "archive_repaired",
                            first_index,
                            last_index,
                            "lost audit records are archived again"
                        );
                        first_index = last_index + 1;
                        left -= 1;
                    }
                    Err(Failure { message, next, .. }) => {
                        self.stats.archive_failures.add(1);
                        tracing::warn!(
                            event = "archive_failed",
                            reason = message,
                            next,
                            "repairing the audit archive failed"
                        );
                        return;
                    }
                }
            }
        }
        self.is_check_due.set(true);
    }
}

fn answer(flushes: Vec<FlushReply>, result: Result<(), &str>) {
    for flush in flushes {
        let _caller_may_be_gone = flush.send(result.map_err(str::to_owned));
    }
}
