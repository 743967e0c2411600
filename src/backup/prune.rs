//! Retention: removes old backups, and then the files and audit segments that no backup needs.
//!
//! An object is removed only if a kept backup contains its history. `leases/` is never touched.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};

use super::archive::Segment;
use super::catalog::{self, Owner, StoredFiles, manifest_key};
use super::files::is_file_name;
use super::history::{self, Known};
use super::manifest::Backup;
use super::markers::Marker;
use super::target::{BACKUPS, FILES, PENDING, PRUNING, Target};
use super::verify::{Fetched, refused};
use super::{Observer, archive, verified};
use crate::limits::{
    BACKUP_ABANDONED_AFTER, BACKUP_PRUNE_LEASE, BACKUP_REQUEST_TIMEOUT, BACKUP_SMALL_REQUESTS_MAX,
};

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

#[derive(Clone, Copy)]
pub struct Mode<'a> {
    pub is_dry_run: bool,
    pub is_full_replay: bool,
    pub work_dir: &'a Path,
}

/// Prunes a target. Before any backup is removed, backups are verified, newest first, until one
/// passes. That backup and all newer ones are kept, whatever `retention` says.
///
/// # Errors
/// No backup passes, a manifest is refused, the target holds two histories, or a request to the
/// target failed. An interrupted prune leaves every remaining backup complete.
pub async fn prune(
    target: &Target,
    retention: Retention,
    mode: Mode<'_>,
    observer: &dyn Observer,
) -> Result<Pruned, Failure> {
    let owner = catalog::owner(target).await?;
    let backups = catalog::backups(target, &owner).await?;
    let known = Known::with_backups(target, &owner.cluster_id, &backups).await?;
    history::check_target(target, &known).await?;
    let now_ms = clock::unix_ms();
    let is_recent = |backup: &Backup| {
        retention.within.is_some_and(|within| {
            Duration::from_millis(now_ms.saturating_sub(backup.manifest.taken_at_ms)) <= within
        })
    };
    let older = &backups[..backups.len().saturating_sub(retention.last)];
    let mut removed: Vec<String> =
        older.iter().filter(|backup| !is_recent(backup)).map(|backup| backup.id.clone()).collect();
    let mut verified = None;
    let mut contained = Vec::new();
    if !removed.is_empty() {
        let first_kept = backups.iter().find(|backup| !removed.contains(&backup.id));
        let through = first_kept.map_or(u64::MAX, |backup| backup.manifest.state.log_index);
        let (good, segments) =
            newest_good(target, &backups, &known, through, mode, observer).await?;
        // Newer backups that failed are kept too: they have later records, and may yet be repaired.
        removed.retain(|id| {
            backups.iter().take_while(|backup| backup.id != good).any(|backup| backup.id == *id)
        });
        verified = Some(good);
        contained = segments;
    }
    let mut pruned = Pruned { removed, verified, ..Pruned::default() };
    if mode.is_dry_run {
        plan(target, &owner, now_ms, &contained, &mut pruned).await?;
        return Ok(pruned);
    }
    let mut marker = Marker::for_prune(target);
    let swept = sweep(target, &owner, &mut marker, &contained, &mut pruned, observer).await;
    marker.remove().await;
    swept?;
    for id in &pruned.removed {
        verified::remove_record(target, id).await;
    }
    Ok(pruned)
}

/// Returns the id of the newest backup that passes verification. Also returns the segments, up to
/// log index `through`, that are redundant because that backup contains their records.
async fn newest_good(
    target: &Target,
    backups: &[Backup],
    known: &Known,
    through: u64,
    mode: Mode<'_>,
    observer: &dyn Observer,
) -> Result<(String, Vec<Segment>), Failure> {
    for backup in backups.iter().rev() {
        let check = async {
            let copy = Fetched::new(target, backup, mode.work_dir, observer).await?;
            known.check_trail(target, &copy.ledger, backup)?;
            let contained =
                contained_segments(target, &copy, backup, known, through, observer).await?;
            let passed = copy.verify(mode.is_full_replay, !mode.is_dry_run).await?;
            if !mode.is_dry_run {
                passed.record(target, backup, observer).await;
            }
            Ok::<_, Failure>(contained)
        };
        match check.await {
            Ok(contained) => return Ok((backup.id.clone(), contained)),
            Err(failure) if failure.code == Code::VerificationFailed => {
                observer.note(&failure.message)
            }
            Err(failure) => return Err(failure),
        }
    }
    let next = "nothing was removed; take a backup with `stampede backup create --full` first";
    Err(Failure::new(
        Code::RefusedForSafety,
        format!("no backup in {target} passes verification"),
        next,
    ))
}

/// Returns the segments up to log index `through` whose records are in the audit trail of `backup`.
/// A damaged segment is included if intact segments cover all of its indexes.
async fn contained_segments(
    target: &Target,
    copy: &Fetched<'_>,
    backup: &Backup,
    known: &Known,
    through: u64,
    observer: &dyn Observer,
) -> Result<Vec<Segment>, Failure> {
    let through = through.min(backup.manifest.state.log_index);
    let old: Vec<&Segment> =
        known.segments.iter().filter(|segment| segment.last_index <= through).collect();
    let mut contained = Vec::new();
    let mut unreadable = Vec::new();
    for batch in old.chunks(BACKUP_SMALL_REQUESTS_MAX) {
        let all_links = join_all(batch.iter().map(|segment| segment.links(target))).await;
        for (&segment, links) in batch.iter().zip(all_links) {
            let ours = copy
                .ledger
                .audit_hash(segment.last_index)
                .map_err(|error| refused(backup, error))?;
            match links?
                .map(|links| (links.cluster_id == known.cluster_id, links.at(segment.last_index)))
            {
                Some((true, Some(hash))) if Some(hash) == ours => contained.push(segment.clone()),
                Some((true, Some(_))) => {
                    let backup = format!("backup {}", backup.id);
                    return Err(history::two_histories(
                        target,
                        &backup,
                        &segment.title(),
                        segment.last_index,
                    ));
                }
                Some(_) => observer
                    .note(&format!("warning: {} is foreign, so it is kept", segment.title())),
                None => unreadable.push(segment),
            }
        }
    }
    let is_repaired = |it: &&Segment| {
        archive::reach(&contained, it.first_index.saturating_sub(1)) >= it.last_index
    };
    let (repaired, lost): (Vec<_>, Vec<_>) = unreadable.into_iter().partition(is_repaired);
    for segment in lost {
        observer.note(&format!(
            "warning: {} is damaged, so it is kept: its history is unknown",
            segment.title()
        ));
    }
    contained.extend(repaired.into_iter().cloned());
    Ok(contained)
}

async fn sweep(
    target: &Target,
    owner: &Owner,
    marker: &mut Marker<'_>,
    contained: &[Segment],
    pruned: &mut Pruned,
    observer: &dyn Observer,
) -> Result<(), Failure> {
    let now_ms = match marker.write().await {
        Ok(now_ms) => now_ms,
        Err(Failure { message, .. }) => {
            observer.note(&format!("warning: the target may be full: {message}"));
            make_room(target, owner, marker, contained, pruned).await?
        }
    };
    for keys in plan(target, owner, now_ms, contained, pruned).await? {
        for batch in keys.chunks(BACKUP_SMALL_REQUESTS_MAX) {
            // Stop before the marker expires. After that, a new backup could start and rely on
            // files that this prune is about to remove.
            if marker.age() + BACKUP_REQUEST_TIMEOUT >= BACKUP_PRUNE_LEASE {
                let message =
                    format!("the prune of {target} stalled for too long to continue safely");
                return Err(Failure::new(Code::TimedOut, message, "repeat the command"));
            }
            marker.renew_if_due().await?;
            try_join_all(batch.iter().map(|key| target.delete(key))).await?;
        }
        target.sync()?;
    }
    target.remove_partial_files(now_ms.saturating_sub(BACKUP_ABANDONED_AFTER.as_secs() * 1_000))
}

/// Removes old manifests and segments until `marker` can be written, and returns the target's time.
///
/// Until the marker exists, a new backup cannot see this prune and may reuse any ledger file. So no
/// ledger file is removed. The markers of other prunes stay too, because their age is measured by
/// the target's clock, which cannot be read without a write.
async fn make_room(
    target: &Target,
    owner: &Owner,
    marker: &mut Marker<'_>,
    contained: &[Segment],
    pruned: &Pruned,
) -> Result<u64, Failure> {
    let mut draft = Pruned {
        removed: pruned.removed.clone(),
        verified: pruned.verified.clone(),
        ..Pruned::default()
    };
    for mut keys in plan(target, owner, clock::unix_ms(), contained, &mut draft).await? {
        keys.retain(|key| !key.starts_with(FILES) && !key.starts_with(PRUNING));
        for batch in keys.chunks(BACKUP_SMALL_REQUESTS_MAX) {
            try_join_all(batch.iter().map(|key| target.delete(key))).await?;
            target.sync()?;
            if let Ok(now_ms) = marker.write().await {
                return Ok(now_ms);
            }
        }
    }
    let next = "check the right to write; if the target is still full, keep fewer backups or raise \
                its quota until the prune has ended, but remove no object by hand";
    marker.write().await.map_err(|failure| Failure { next: next.to_owned(), ..failure })
}

/// Completes `pruned`, and returns the keys to remove in two rounds: first the manifests and
/// markers, then what they referred to.
async fn plan(
    target: &Target,
    owner: &Owner,
    now_ms: u64,
    contained: &[Segment],
    pruned: &mut Pruned,
) -> Result<[Vec<String>; 2], Failure> {
    // Read the pending backups first, so that a backup that finishes meanwhile is not missed.
    let pending = catalog::read_manifests(target, PENDING).await?;
    let mut needed = catalog::backups(target, owner).await?;
    let finished: BTreeSet<String> = needed.iter().map(|backup| backup.id.clone()).collect();
    if let Some(gone) = pruned.verified.as_ref().filter(|id| !finished.contains(*id)) {
        return Err(Failure::new(
            Code::Failed,
            format!("another prune removed backup {gone}"),
            "repeat the command",
        ));
    }
    needed.retain(|backup| !pruned.removed.contains(&backup.id));
    pruned.kept = needed.iter().map(|backup| backup.id.clone()).collect();

    let mut first: Vec<String> =
        pruned.removed.iter().map(|id| manifest_key(BACKUPS, id)).collect();
    for (id, backup) in pending {
        let key = manifest_key(PENDING, &id);
        let is_abandoned = target
            .head(&key)
            .await?
            .is_some_and(|marker| marker.is_older_than(BACKUP_ABANDONED_AFTER, now_ms));
        if is_abandoned || finished.contains(&id) {
            first.push(key);
        } else {
            needed.push(backup.map_err(|failure| Failure {
                next: format!("remove {key} from the target"),
                ..failure
            })?);
            pruned.in_progress.push(id);
        }
    }
    let dead_prunes = target
        .list(PRUNING)
        .await?
        .into_iter()
        .filter(|marker| marker.is_older_than(BACKUP_PRUNE_LEASE, now_ms));
    first.extend(dead_prunes.map(|marker| format!("{PRUNING}/{}", marker.name)));

    let names: BTreeSet<String> = needed
        .iter()
        .flat_map(|backup| backup.manifest.files.iter().map(|file| backup.file_name(file)))
        .collect();
    let StoredFiles(sizes) = StoredFiles::list(target).await?;
    let files = sizes.into_iter().filter(|(name, _)| is_file_name(name) && !names.contains(name));
    let mut second: Vec<(String, u64)> =
        files.map(|(name, size)| (format!("{FILES}/{name}"), size)).collect();
    pruned.files_removed = second.len();
    // Keep every segment with records after the oldest remaining backup, so that a restore from
    // that backup can replay them. A backup in progress counts too.
    let oldest = needed.iter().map(|backup| backup.manifest.state.log_index).min();
    let segments = contained.iter().filter(|segment| Some(segment.last_index) <= oldest);
    second.extend(segments.map(|segment| (segment.key(), segment.size_bytes)));
    pruned.segments_removed = second.len() - pruned.files_removed;
    pruned.bytes_removed = second.iter().map(|(_, size)| size).sum();
    Ok([first, second.into_iter().map(|(key, _)| key).collect()])
}
