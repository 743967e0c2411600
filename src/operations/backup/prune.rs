//! Retention: removes old backups, and then the files and audit segments that no backup needs.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::catalog::{self, Owner, StoredFiles, manifest_key};
use super::manifest::Backup;
use super::markers::Marker;
use super::target::{BACKUPS, FILES, PENDING, PRUNING, Target};
use super::{Observer, archive, is_hash, verify};
use crate::clock;
use crate::limits::{BACKUP_ABANDONED_AFTER, BACKUP_PRUNE_LEASE, BACKUP_REQUEST_TIMEOUT, BACKUP_SMALL_REQUESTS_MAX};
use crate::operations::exit::{Code, Failure};

/// A backup is kept if either rule keeps it.
#[derive(Debug, Clone, Copy)]
pub struct Retention {
    pub last: usize,
    pub within: Option<Duration>,
}

/// The result of a prune, or of a dry run. Backups are named by their ids.
#[derive(Debug, Default)]
pub struct Pruned {
    pub removed: Vec<String>,
    pub kept: Vec<String>,
    pub in_progress: Vec<String>,
    /// The newest backup that passed verification. `None` if no backup was to be removed.
    pub verified: Option<String>,
    pub files_removed: usize,
    pub segments_removed: usize,
    pub bytes_removed: u64,
}

/// Prunes a target. Before any backup is removed, the newest ones are verified in `work_dir` until
/// one passes, and those are kept whatever `retention` says.
///
/// # Errors
/// No backup passes, a manifest is refused, or the target failed. An interrupted prune leaves every
/// remaining backup complete.
pub async fn prune(
    target: &Target,
    retention: Retention,
    is_dry_run: bool,
    work_dir: &Path,
    observer: &dyn Observer,
) -> Result<Pruned, Failure> {
    let owner = catalog::owner(target).await?;
    let backups = catalog::backups(target, &owner).await?;
    let now_ms = clock::unix_ms();
    let is_recent = |backup: &Backup| {
        retention
            .within
            .is_some_and(|within| Duration::from_millis(now_ms.saturating_sub(backup.manifest.taken_at_ms)) <= within)
    };
    let older = &backups[..backups.len().saturating_sub(retention.last)];
    let mut removed: Vec<String> = older.iter().filter(|backup| !is_recent(backup)).map(|backup| backup.id.clone()).collect();
    let verified = if removed.is_empty() { None } else { Some(newest_good(target, &backups, work_dir, observer).await?) };
    // Newer backups that failed are kept too: they know more, and may yet be repaired.
    let superseded = backups.iter().take_while(|backup| Some(&backup.id) != verified.as_ref());
    let superseded: BTreeSet<&String> = superseded.map(|backup| &backup.id).collect();
    removed.retain(|id| superseded.contains(id));
    let mut pruned = Pruned { removed, verified, ..Pruned::default() };
    if is_dry_run {
        plan(target, &owner, now_ms, &mut pruned).await?;
        return Ok(pruned);
    }
    let mut marker = Marker::of_prune(target);
    let swept = sweep(target, &owner, &mut marker, &mut pruned).await;
    marker.remove().await;
    swept.map(|()| pruned)
}

async fn newest_good(target: &Target, backups: &[Backup], work_dir: &Path, observer: &dyn Observer) -> Result<String, Failure> {
    for backup in backups.iter().rev() {
        match verify::verify(target, backup, work_dir, observer).await {
            Ok(_) => return Ok(backup.id.clone()),
            Err(failure) if failure.code == Code::VerificationFailed => observer.note(&failure.message),
            Err(failure) => return Err(failure),
        }
    }
    let next = "nothing was removed; take a backup with `stampede backup create --full` first";
    Err(Failure::new(Code::RefusedForSafety, format!("no backup in {target} passes verification"), next))
}

async fn sweep(target: &Target, owner: &Owner, marker: &mut Marker<'_>, pruned: &mut Pruned) -> Result<(), Failure> {
    let now_ms = marker.write().await?;
    for keys in plan(target, owner, now_ms, pruned).await? {
        for batch in keys.chunks(BACKUP_SMALL_REQUESTS_MAX) {
            // Once the marker has expired, a backup may have started that the plan does not know.
            if marker.age() + BACKUP_REQUEST_TIMEOUT >= BACKUP_PRUNE_LEASE {
                let message = format!("the prune of {target} stalled for too long to continue safely");
                return Err(Failure::new(Code::TimedOut, message, "repeat the command"));
            }
            marker.renew_if_due().await?;
            try_join_all(batch.iter().map(|key| target.delete(key))).await?;
        }
        target.sync()?;
    }
    target.remove_partial_files(now_ms.saturating_sub(BACKUP_ABANDONED_AFTER.as_secs() * 1_000))
}

/// Completes `pruned`, and returns the keys to remove in two rounds: first the manifests and
/// markers, then what they referred to.
async fn plan(target: &Target, owner: &Owner, now_ms: u64, pruned: &mut Pruned) -> Result<[Vec<String>; 2], Failure> {
    // Read in this order, so that a backup that finishes meanwhile is in one of the two.
    let pending = catalog::read_manifests(target, PENDING).await?;
    let mut needed = catalog::backups(target, owner).await?;
    let finished: BTreeSet<String> = needed.iter().map(|backup| backup.id.clone()).collect();
    if let Some(gone) = pruned.verified.as_ref().filter(|id| !finished.contains(*id)) {
        return Err(Failure::new(Code::Failed, format!("another prune removed backup {gone}"), "repeat the command"));
    }
    needed.retain(|backup| !pruned.removed.contains(&backup.id));
    pruned.kept = needed.iter().map(|backup| backup.id.clone()).collect();

    let mut first: Vec<String> = pruned.removed.iter().map(|id| manifest_key(BACKUPS, id)).collect();
    for (id, backup) in pending {
        let key = manifest_key(PENDING, &id);
        let is_abandoned = target.head(&key).await?.is_some_and(|marker| marker.is_older_than(BACKUP_ABANDONED_AFTER, now_ms));
        if is_abandoned || finished.contains(&id) {
            first.push(key);
        } else {
            needed.push(backup.map_err(|failure| Failure { next: format!("remove {key} from the target"), ..failure })?);
            pruned.in_progress.push(id);
        }
    }
    let dead_prunes = target.list(PRUNING).await?.into_iter().filter(|marker| marker.is_older_than(BACKUP_PRUNE_LEASE, now_ms));
    first.extend(dead_prunes.map(|marker| format!("{PRUNING}/{}", marker.name)));

    let hashes: BTreeSet<&String> = needed.iter().flat_map(|backup| &backup.manifest.files).map(|file| &file.blake3).collect();
    let files = StoredFiles::list(target).await?.0.into_iter().filter(|(name, _)| is_hash(name) && !hashes.contains(name));
    let mut second: Vec<(String, u64)> = files.map(|(hash, size)| (format!("{FILES}/{hash}"), size)).collect();
    pruned.files_removed = second.len();
    // A backup contains every audit record up to its own index.
    let oldest = needed.iter().map(|backup| backup.manifest.state.log_index).min();
    let segments = archive::segments(target).await?.into_iter().filter(|segment| Some(segment.last_index) <= oldest);
    second.extend(segments.map(|segment| (segment.key(), segment.size_bytes)));
    pruned.segments_removed = second.len() - pruned.files_removed;
    pruned.bytes_removed = second.iter().map(|(_, size)| size).sum();
    Ok([first, second.into_iter().map(|(key, _)| key).collect()])
}
