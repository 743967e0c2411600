//! Periodic check of the target, from its listings and manifests.
//!
//! The leader checks that the target holds its own history, that the newest backup has its files,
//! and that the archive after it has no gap. A follower checks that it could take over.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use tokio::time::{Instant, sleep};

use super::super::archive::{self, Segment};
use super::super::catalog::{self, Owner, StoredFiles};
use super::super::history::{Known, node_failure};
use super::super::location::Location;
use super::super::manifest::Backup;
use super::super::target::{PENDING, Target};
use super::super::verified;
use super::{Task, Tasks};
use crate::limits::{
    BACKUP_CLOCK_TOLERANCE, BACKUP_FOLDER_LAG_MAX, BACKUP_POLL_INTERVAL, BACKUP_PRUNE_LEASE,
    BACKUP_RECHECK_DELAY,
};

const BEING_REPAIRED: &str =
    "the leader repairs this by itself; find out what changed the target, such as a lifecycle rule";

/// The backups in a target at one time.
pub(super) struct Survey {
    pub(super) target: Target,
    pub(super) owner: Owner,
    /// Oldest first.
    pub(super) backups: Vec<Backup>,
    /// The segments after the newest backup. Only the leader's check lists them.
    pub(super) segments: Vec<Segment>,
    /// A manifest that cannot be used, which stops a restore of the newest backup.
    refused: Option<Failure>,
    /// The first missing or damaged file of the newest backup.
    pub(super) damage: Option<Failure>,
    /// When the newest complete backup for this node's recipients was taken.
    pub(super) backup_at_ms: Option<u64>,
    pub(super) is_backup_running: bool,
}

/// The result of a check that could read the target.
#[derive(Default)]
struct Finding {
    problem: Option<Failure>,
    /// When the newest complete backup was taken. It is set only if a restore would work.
    backup_at_ms: Option<u64>,
    /// Records to archive again, the most urgent first.
    gaps: Vec<RangeInclusive<u64>>,
}

/// The lag of a follower's backup folder: the last log index in the folder, and the time since
/// which the folder has been stuck at that index. It is `None` if the folder is up to date.
type Lag = Option<(Option<u64>, Instant)>;

impl Tasks<'_> {
    pub(super) async fn survey(&self, target: Target, owner: Owner) -> Result<Survey, Failure> {
        let pending = target.list(PENDING).await?;
        let now_ms = clock::unix_ms();
        let mut backups = Vec::new();
        let mut refused = None;
        for (id, entry) in catalog::entries(&target, &owner).await? {
            match entry {
                Ok(backup) => backups.push(backup),
                Err(failure) => refused = Some(catalog::with_remedy(&id, failure)),
            }
        }
        // A writer without the right to delete leaves its marker behind. So ignore the marker of a
        // backup that already has its manifest.
        let is_finished =
            |name: &str| backups.iter().any(|backup| catalog::id_of(name) == Some(&backup.id));
        let is_backup_running = pending
            .iter()
            .any(|it| !it.is_older_than(BACKUP_PRUNE_LEASE, now_ms) && !is_finished(&it.name));
        let stored = StoredFiles::list(&target).await?;
        let damaged = self.damaged.borrow();
        let key_set = self.settings.recipients.key_set();
        let check = |backup: &Backup| check_files(backup, &stored, &damaged);
        // Ignore a backup that a wrong clock has dated in the future, because it would delay the
        // next backup.
        let is_past = |at_ms: &u64| {
            Duration::from_millis(at_ms.saturating_sub(now_ms)) <= BACKUP_CLOCK_TOLERANCE
        };
        let usable = backups
            .iter()
            .filter(|backup| backup.key_set() == key_set.as_deref() && check(backup).is_ok());
        let backup_at_ms = usable.map(|backup| backup.manifest.taken_at_ms).filter(is_past).max();
        let damage = backups.last().and_then(|newest| check(newest).err());
        Ok(Survey {
            target,
            owner,
            backups,
            segments: Vec::new(),
            refused,
            damage,
            backup_at_ms,
            is_backup_running,
        })
    }

    pub(super) async fn keep_checking(&self) {
        let mut led = false;
        let mut next = Instant::now();
        let mut lag = None;
        loop {
            sleep(BACKUP_POLL_INTERVAL).await;
            let leads = self.leads();
            if std::mem::replace(&mut led, leads) != leads {
                self.set_backup_time(None);
                self.settings.problems.unverified_since_ms.store(0, Relaxed);
                self.survey.take();
                self.is_check_due.set(true);
                lag = None;
            }
            if self.is_halted() || self.source.identity().cluster_id.is_empty() {
                continue;
            }
            if !self.is_check_due.take() && Instant::now() < next {
                continue;
            }
            let found = if leads {
                self.check_as_leader().await
            } else {
                self.check_as_follower(&mut lag).await
            };
            let is_settled = self.report(leads, &found);
            if let Ok(Finding { gaps, .. }) = found {
                self.fill_gaps(&gaps).await;
            }
            let period = self.settings.check_interval.min(self.stats.interval);
            next =
                Instant::now() + if is_settled { period } else { period.min(BACKUP_RECHECK_DELAY) };
        }
    }

    fn set_backup_time(&self, backup_at_ms: Option<u64>) {
        self.is_restorable.set(backup_at_ms.is_some());
        self.stats.backup_at_ms.store(backup_at_ms.unwrap_or(0), Relaxed);
        match backup_at_ms {
            Some(_) => self.repairs_in_a_row.set(0),
            None => self.stats.archived_at_ms.store(0, Relaxed),
        }
    }

    /// Publishes the result of a check. Returns false if the next one should follow soon.
    fn report(&self, leads: bool, found: &Result<Finding, Failure>) -> bool {
        let backup_at_ms = found.as_ref().ok().and_then(|finding| finding.backup_at_ms);
        if backup_at_ms.is_some() {
            self.settings.problems.verified_at_ms.store(clock::unix_ms(), Relaxed);
        }
        self.set_backup_time(backup_at_ms);
        let problem = found.as_ref().map_or_else(Some, |finding| finding.problem.as_ref());
        let is_new = self.settings.problems.set(Task::Check, problem);
        if found.is_err() {
            self.survey.take();
        }
        let Some(Failure { message, next, code }) = problem else {
            return self.last_survey().is_some();
        };
        // Count an unusable target as a failed backup. The leader attempts no backup to such a
        // target, so the failure would otherwise go uncounted.
        if leads && found.is_err() && *code != Code::Unhealthy {
            self.stats.backup_failures.add(1);
            if is_new {
                tracing::warn!(
                    event = "backup_failed",
                    reason = message,
                    next,
                    "no backup can be taken"
                );
            }
        } else if is_new {
            tracing::warn!(
                event = "backup_target_problem",
                reason = message,
                next,
                "the backup target has a problem"
            );
        }
        false
    }

    async fn check_as_leader(&self) -> Result<Finding, Failure> {
        // Read this index before listing the target, so that a segment that is written meanwhile is
        // not taken for a gap.
        let archived = self.archived_through.get();
        let (target, owner) = self.claim().await?;
        let mut survey = self.survey(target, owner).await?;
        let known =
            Known::with_backups(&survey.target, &survey.owner.cluster_id, &survey.backups).await?;
        known.check_ledger(&survey.target, self.source).await?;
        self.report_unverified(&survey).await;
        let gaps = self.gaps(&survey, &known.segments, archived.or(known.archived_index));
        let newest = survey.backups.last().map(|newest| newest.manifest.state.log_index);
        let foreign = known
            .segments
            .iter()
            .find(|segment| Some(segment.last_index) > known.last_index)
            .map(|segment| {
                let message = format!("{} is foreign: it is of another cluster", segment.title());
                Failure::new(Code::VerificationFailed, message, "remove it from the target")
            });
        let lost = match (newest, gaps.first()) {
            (None, _) if archived.is_some() || !known.segments.is_empty() => {
                Some("it has lost all backups".to_owned())
            }
            (Some(newest), Some(gap)) if *gap.end() > newest => {
                Some(format!("the audit archive has lost records {} to {}", gap.start(), gap.end()))
            }
            _ => None,
        };
        let lost = survey.damage.as_ref().map(|damage| damage.message.clone()).or(lost);
        let lost =
            lost.map(|message| Failure::new(Code::VerificationFailed, message, BEING_REPAIRED));
        let problem = survey.refused.clone().or(foreign).or(lost).map(|failure| Failure {
            message: format!("a restore from {} would fail: {}", survey.target, failure.message),
            ..failure
        });
        let backup_at_ms = survey.backup_at_ms.filter(|_| problem.is_none());
        survey.segments = known
            .segments
            .into_iter()
            .filter(|segment| Some(segment.last_index) > newest)
            .collect();
        self.survey.replace(Some(Rc::new(survey)));
        Ok(Finding { problem, backup_at_ms, gaps })
    }

    /// Publishes how long backups have waited for a verification. Records that cannot be listed
    /// count as missing, because a failed check would stop the backups.
    async fn report_unverified(&self, survey: &Survey) {
        let verified = verified::ids(&survey.target).await.unwrap_or_default();
        let waiting = survey.backups.iter().rev().take_while(|it| !verified.contains(&it.id));
        let since_ms = waiting.map(|backup| backup.manifest.taken_at_ms).min();
        self.settings.problems.unverified_since_ms.store(since_ms.unwrap_or(0), Relaxed);
    }

    /// Returns the ranges of records up to `end` that the archive lacks. The ranges after the
    /// newest backup come first, followed by the ranges that only older backups need.
    fn gaps(
        &self,
        survey: &Survey,
        segments: &[Segment],
        end: Option<u64>,
    ) -> Vec<RangeInclusive<u64>> {
        let (Some(oldest), Some(newest), Some(end)) =
            (survey.backups.first(), survey.backups.last(), end)
        else {
            return Vec::new();
        };
        let damaged = self.damaged.borrow();
        let key_set = self.settings.recipients.key_set();
        let intact = || {
            segments
                .iter()
                .filter(|segment| damaged.is_empty() || !damaged.contains(&segment.key()))
        };
        // One private key must decrypt both the newest backup and the segments after it. So once
        // that backup has the current recipients, segments for other recipients count as missing.
        let is_current = newest.key_set() == key_set.as_deref();
        let fits = |segment: &&Segment| {
            !is_current || segment.key_set.is_none() || segment.key_set == key_set
        };
        let [oldest, newest] = [oldest, newest].map(|backup| backup.manifest.state.log_index);
        let mut gaps = archive::gaps(intact().filter(fits), newest, end);
        if !self.stats.archive_interval.is_zero() {
            gaps.extend(archive::gaps(intact(), oldest, end.min(newest)));
        }
        gaps
    }

    async fn check_as_follower(&self, lag: &mut Lag) -> Result<Finding, Failure> {
        let found = async {
            let target = self.volume.open()?;
            let owner = self.owner_of(&target).await?;
            self.volume.remember()?;
            self.survey(target, owner).await
        };
        let survey = match found.await {
            Ok(survey) => Some(Rc::new(survey)),
            // The leader may not have made the target yet.
            Err(failure) if failure.code == Code::NotFound => None,
            Err(failure) => return Err(failure),
        };
        self.survey.replace(survey.clone());
        let Location::Folder(folder) = &self.schedule.location else {
            return Ok(Finding::default());
        };
        let (is_behind, reached) = self.compare_folder(survey.as_deref()).await?;
        let since = lag
            .filter(|(before, _)| *before == reached)
            .map_or_else(Instant::now, |(_, since)| since);
        *lag = is_behind.then_some((reached, since));
        let lag_max = 2 * self.stats.archive_interval + BACKUP_FOLDER_LAG_MAX;
        let is_stalled = is_behind && since.elapsed() > lag_max;
        let problem = is_stalled.then(|| {
            let message = format!(
                "what the leader backs up does not arrive in {} on this node",
                folder.display()
            );
            Failure::new(
                Code::Failed,
                message,
                "mount the same shared volume on all nodes, and give all the same \
                     backup.target",
            )
        });
        Ok(Finding { problem, ..Finding::default() })
    }

    /// Returns whether this node's folder lags behind the leader's writes, and the last log index
    /// in the folder.
    async fn compare_folder(
        &self,
        survey: Option<&Survey>,
    ) -> Result<(bool, Option<u64>), Failure> {
        let applied = self
            .source
            .catch_up(Consistency::Linearizable, CALL_DEADLINE_DEFAULT)
            .await
            .map_err(node_failure)?;
        let Some(survey) = survey else { return Ok((true, None)) };
        let archived =
            archive::segments(&survey.target).await?.iter().map(|segment| segment.last_index).max();
        let reached =
            archived.max(survey.backups.last().map(|newest| newest.manifest.state.log_index));
        let is_behind = if self.stats.archive_interval.is_zero() {
            survey.age() > self.stats.interval + 2 * self.takeover_delay()
        } else {
            reached < Some(applied)
        };
        Ok((is_behind && !survey.is_backup_running, reached))
    }
}

impl Survey {
    /// The age of the newest complete backup.
    pub(super) fn age(&self) -> Duration {
        self.backup_at_ms.map_or(Duration::MAX, |at_ms| {
            Duration::from_millis(clock::unix_ms().saturating_sub(at_ms))
        })
    }
}

fn check_files(
    backup: &Backup,
    stored: &StoredFiles,
    damaged: &BTreeSet<String>,
) -> Result<(), Failure> {
    stored.check(backup)?;
    let altered =
        backup.manifest.files.iter().find(|file| damaged.contains(&backup.file_key(file)));
    altered.map_or(Ok(()), |file| Err(backup.file_damage(file, "is altered or unreadable")))
}
