//! Metrics of scheduled backups and of the audit archive. Only a leader reports the timestamps, so
//! a cluster's value is their maximum.

use std::sync::atomic::{AtomicU64, Ordering};

use stampede_base::metrics::publish::{Page, as_f64};

use super::{BackupStats, TargetProblems};

pub fn publish(page: &mut Page, stats: &BackupStats, problems: &TargetProblems) {
    let seconds = |at_ms: &AtomicU64| as_f64(at_ms.load(Ordering::Relaxed)) / 1e3;
    page.gauge(
        "stampede_backup_interval_seconds",
        "Time between scheduled backups (backup.interval); 0 if there is no backup.target",
        stats.interval.as_secs_f64(),
    );
    page.gauge(
        "stampede_backup_timestamp_seconds",
        "Unix time of the newest complete backup; 0 unless this node leads and has found that a \
         restore would work",
        seconds(&stats.backup_at_ms),
    );
    page.gauge(
        "stampede_backup_unverified_timestamp_seconds",
        "Leader only: Unix time of the first backup after the newest one that passed `backup \
         verify`; 0 if there is none",
        seconds(&problems.unverified_since_ms),
    );
    page.gauge(
        "stampede_backup_archive_interval_seconds",
        "Time between writes to the audit archive (backup.archive_interval); 0 if archiving is off",
        stats.archive_interval.as_secs_f64(),
    );
    page.gauge(
        "stampede_backup_archive_timestamp_seconds",
        "Unix time up to which every write is archived; 0 unless this node leads and has found \
         that a restore would work",
        seconds(&stats.archived_at_ms),
    );
    page.gauge(
        "stampede_backup_target_problem",
        "1 while this node has a problem with backup.target, which `stampede health` names",
        problems.first().is_some(),
    );
    page.counters(
        "stampede_backup_failures_total",
        "Scheduled backups and rounds of archiving that failed",
        [
            ([("task", "backup")], stats.backup_failures.get()),
            ([("task", "archive")], stats.archive_failures.get()),
        ],
    );
}
