//! Start of the backup schedule.
//!
//! It has a thread and a runtime of its own, so that hashing, encryption and a hung target delay
//! neither heartbeats nor clients.

use std::sync::Arc;

use stampede_admin::Admin;
use stampede_backup::encryption::Recipients;
use stampede_backup::location::Location;
use stampede_backup::schedule::{BackupStats, Schedule, Settings};
use stampede_backup::target::Target;
use stampede_base::exit::{Code, Failure};
use stampede_config::Config;
use tokio::sync::watch;

use super::{RunningNode, threads};

pub(super) fn stats(config: &Config) -> Arc<BackupStats> {
    let backup = &config.backup;
    if backup.target.is_empty() {
        return Arc::default();
    }
    Arc::new(BackupStats {
        interval: backup.interval,
        archive_interval: backup.archive_interval,
        ..BackupStats::default()
    })
}

/// Runs the schedule until `closed`, if a target is configured. Returns `admin` with access to the
/// archive.
pub(super) fn start(
    config: &Config,
    running: &RunningNode,
    admin: Admin,
    stats: Arc<BackupStats>,
    closed: watch::Receiver<bool>,
) -> Result<Admin, Failure> {
    if config.backup.target.is_empty() {
        return Ok(admin);
    }
    let invalid = |problem| {
        Failure::new(
            Code::Configuration,
            format!("backup.target: {problem}"),
            "see docs/operate/backup.md",
        )
    };
    let location: Location = config.backup.target.parse().map_err(invalid)?;
    // Wrong S3 settings stop the start. An unavailable target does not, because it may come back.
    if matches!(location, Location::S3 { .. }) {
        Target::open(&location)?;
    }
    let schedule = Schedule {
        source: admin.backup_source(),
        location,
        bytes_per_second: config.backup.max_rate.bytes(),
        stats,
        flushes: Arc::default(),
    };
    let archive = (!config.backup.archive_interval.is_zero()).then(|| schedule.flushes.clone());
    let node = running.node.clone();
    let leases = running.lifecycle.leases();
    let settings = Settings {
        recipients: Recipients::parse(&config.backup.recipients).map_err(|problem| {
            Failure::new(
                Code::Configuration,
                format!("backup.recipients: {problem}"),
                "see docs/operate/backup.md",
            )
        })?,
        check_interval: config.backup.check_interval,
        data_dir: Some(config.node.data_dir.clone()),
        is_halted: Box::new(move || node.repair().is_halted() || leases.is_held()),
        problems: running.lifecycle.backup_problems(),
    };
    threads::spawn("backup", closed, async move || schedule.run(&settings).await)?;
    Ok(admin.with_archive(archive))
}
