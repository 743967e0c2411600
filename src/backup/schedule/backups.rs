//! Scheduled backups: which node takes the next one, and when.

use std::time::Duration;

use stampede_base::exit::{Code, Failure};
use tokio::time::{Instant, sleep};

use super::super::create::{Options, Plan, create};
use super::super::history::{Known, node_failure};
use super::checks::Survey;
use super::{Task, Tasks};
use crate::limits::{
    BACKUP_POLL_INTERVAL, BACKUP_RETRY_DELAY, BACKUP_TAKEOVER_DELAY_MAX, BACKUP_TAKEOVER_DELAY_MIN,
};

impl Tasks<'_> {
    pub(super) async fn keep_backing_up(&self) {
        let mut last_attempt = Instant::now();
        loop {
            sleep(BACKUP_POLL_INTERVAL).await;
            let Some(survey) = self.last_survey() else { continue };
            if self.is_halted() || !self.is_due(&survey) {
                self.settings.problems.set(Task::Backup, None);
                continue;
            }
            // Back off exponentially, in case the target keeps losing what is written to it.
            let backoff = 2_u32.saturating_pow(self.repairs_in_a_row.get()) - 1;
            let pause = BACKUP_POLL_INTERVAL.saturating_mul(backoff);
            if last_attempt.elapsed() < pause.min(self.stats.interval) {
                continue;
            }
            drop(survey);
            let result = self.back_up_if_due().await;
            last_attempt = Instant::now();
            self.is_check_due.set(true);
            self.settings.problems.set(Task::Backup, result.as_ref().err());
            if let Err(Failure { message, next, code }) = result {
                self.stats.backup_failures.add(1);
                tracing::warn!(
                    event = "backup_failed",
                    reason = message,
                    next,
                    "a scheduled backup failed"
                );
                // A missing target needs no pause here. The periodic check reports it, and no
                // backup is tried until that check finds the target again.
                if code != Code::NotFound {
                    sleep(BACKUP_RETRY_DELAY.min(self.stats.interval)).await;
                }
            }
        }
    }

    /// How long the leader waits for the node that made the last backup to make the next one.
    pub(super) fn takeover_delay(&self) -> Duration {
        (self.stats.interval / 2).clamp(BACKUP_TAKEOVER_DELAY_MIN, BACKUP_TAKEOVER_DELAY_MAX)
    }

    fn is_due(&self, survey: &Survey) -> bool {
        let Some(newest) = survey.backups.last().filter(|_| survey.damage.is_none()) else {
            return self.leads();
        };
        if newest.manifest.node_id == self.source.identity().node_id {
            return survey.age() >= self.stats.interval;
        }
        self.leads()
            && !survey.is_backup_running
            && survey.age() >= self.stats.interval + self.takeover_delay()
    }

    /// Reads the target again, because another node may have taken the backup since the check.
    async fn back_up_if_due(&self) -> Result<(), Failure> {
        let target = self.volume.open()?;
        let owner = self.owner_of(&target).await?;
        let survey = self.survey(target, owner).await?;
        if !self.is_due(&survey) {
            return Ok(());
        }
        let known =
            Known::with_backups(&survey.target, &survey.owner.cluster_id, &survey.backups).await?;
        known.check_ledger(&survey.target, self.source).await?;
        let pinned = self.source.pin().await.map_err(node_failure)?;
        let read = async |range| {
            if self.is_halted() {
                return Err(Failure::new(
                    Code::Unhealthy,
                    "the cluster has halted",
                    "see `stampede status`",
                ));
            }
            pinned.read(range).await.map_err(node_failure)
        };
        let options = Options { bytes_per_second: self.schedule.bytes_per_second, is_full: false };
        let damaged = self.damaged.borrow().clone();
        let plan = Plan {
            options,
            recipients: &self.settings.recipients,
            known: &known,
            damaged: &damaged,
        };
        let created = create(&survey.target, pinned.header.clone(), read, &plan, &()).await?;
        let backup = &created.backup;
        for key in backup
            .manifest
            .files
            .iter()
            .map(|file| backup.file_key(file))
            .filter(|key| damaged.contains(key))
        {
            self.damaged.borrow_mut().remove(&key);
        }
        if self.leads() && !self.is_restorable.get() {
            self.repairs_in_a_row.set(self.repairs_in_a_row.get().saturating_add(1));
        }
        tracing::info!(
            event = "backup_created",
            backup = backup.id,
            log_index = backup.manifest.state.log_index,
            sent_bytes = created.bytes_sent,
            "a scheduled backup is complete"
        );
        Ok(())
    }
}
