//! Backup verification: fetches the files, checks them, and replays the history that they contain.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;

use tempfile::TempDir;

use super::catalog::StoredFiles;
use super::manifest::{Backup, LedgerFile, State};
use super::target::Target;
use super::{Amount, Observer, damaged};
use crate::limits::BACKUP_PART_BYTES;
use crate::operations::exit::{Code, Failure};
use crate::storage::audit::{Replay, ReplayError};
use crate::storage::ledger::snapshot::backup::OfflineLedger;
use crate::storage::{LedgerMeta, StorageError};

/// The ledger of a backup that passed every check.
pub struct Verified {
    /// As stored in the files.
    pub meta: LedgerMeta,
    /// The same ledger in memory, ready for the records of [`super::archive::follow`].
    pub replay: Replay,
}

/// Fetches a backup into the empty folder `dir`, which then holds a synced RocksDB, and verifies
/// it. Blocks the thread for a time proportional to the ledger's size.
///
/// # Errors
/// [`Code::VerificationFailed`] if the backup is damaged; any other code says nothing about the
/// backup. The caller must discard `dir` in both cases.
pub async fn fetch_verified(
    target: &Target,
    backup: &Backup,
    dir: &Path,
    observer: &dyn Observer,
) -> Result<Verified, Failure> {
    let manifest = &backup.manifest;
    let names = manifest.files.iter().map(|file| file.name.clone());
    OfflineLedger::check_files(manifest.data_format, names).map_err(|error| match error {
        StorageError::Unusable(_) => {
            let next = format!("use stampede {}, which wrote it", manifest.program_version);
            Failure::new(Code::Failed, format!("backup {}: {error}", backup.id), next)
        }
        _ => refused(backup, error),
    })?;
    if fs::read_dir(dir).map_err(|error| local(dir, &error))?.next().is_some() {
        return Err(Failure::new(Code::RefusedForSafety, format!("{} is not empty", dir.display()), "use an empty folder"));
    }
    StoredFiles::list(target).await?.check(backup)?;
    observer.begin("fetching", Amount::Bytes(manifest.size_bytes()));
    for file in &manifest.files {
        fetch_file(target, backup, file, dir, observer).await?;
    }
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(|error| local(dir, &error))?;
    check_ledger(backup, dir, observer)
}

/// Verifies a backup in a temporary folder inside `work_dir`, and removes the folder.
///
/// # Errors
/// As [`fetch_verified`].
pub async fn verify(target: &Target, backup: &Backup, work_dir: &Path, observer: &dyn Observer) -> Result<Verified, Failure> {
    let dir = TempDir::with_prefix_in("stampede-verify-", work_dir).map_err(|error| local(work_dir, &error))?;
    fetch_verified(target, backup, dir.path(), observer).await
}

async fn fetch_file(
    target: &Target,
    backup: &Backup,
    file: &LedgerFile,
    dir: &Path,
    observer: &dyn Observer,
) -> Result<(), Failure> {
    let mut copy = File::create_new(dir.join(&file.name)).map_err(|error| local(dir, &error))?;
    let mut hasher = blake3::Hasher::new();
    for start in (0..file.size_bytes).step_by(BACKUP_PART_BYTES) {
        let end = file.size_bytes.min(start + BACKUP_PART_BYTES as u64);
        let part = target.get_range(&file.key(), start..end).await?;
        hasher.update(&part);
        copy.write_all(&part).map_err(|error| local(dir, &error))?;
        observer.advance(end - start);
    }
    if hasher.finalize().to_hex().as_str() != file.blake3 {
        return Err(refused(backup, format_args!("{} ({}) is altered: it differs from its hash", file.name, file.key())));
    }
    copy.sync_all().map_err(|error| local(dir, &error))
}

fn check_ledger(backup: &Backup, dir: &Path, observer: &dyn Observer) -> Result<Verified, Failure> {
    let manifest = &backup.manifest;
    let unreadable = |error| refused(backup, error);
    let ledger = OfflineLedger::open(dir).map_err(unreadable)?;
    let summary = ledger.summary().map_err(unreadable)?;
    let stored = State::of(&summary.meta, summary.ledger_time);
    if stored != manifest.state {
        let (at, promised) = (stored.log_index, manifest.state.log_index);
        let cause = format!("its files hold another state (log index {at}) than its manifest describes (log index {promised})");
        return Err(refused(backup, cause));
    }
    if summary.key_check.is_some_and(|check| hex::encode(check) != manifest.key_check) {
        return Err(refused(backup, "its series were opened with another key than its manifest names"));
    }
    let (promised, scanned) = (summary.meta.digest, ledger.digest().map_err(unreadable)?);
    if scanned != promised {
        return Err(refused(backup, format_args!("its records hash to {scanned}, but its digest is {promised}")));
    }

    observer.begin("replaying", Amount::Entries(stored.log_index + 1));
    let mut replay = Replay::default();
    let replayed = ledger.visit_audit::<ReplayError>(|record| replay.feed(record).map(|_| observer.advance(1)));
    replayed.map_err(|error| refused(backup, error))?;
    // With equal digests the records are equal, so the invariants below hold for the files too.
    let reached = replay.meta();
    if (reached.digest, reached.applied, reached.audit_head) != (promised, summary.meta.applied, summary.meta.audit_head) {
        return Err(refused(backup, "its records differ from the replay of its audit trail"));
    }
    match replay.violations().first() {
        Some(violation) => Err(refused(backup, violation)),
        None => Ok(Verified { meta: summary.meta, replay }),
    }
}

fn refused(backup: &Backup, cause: impl Display) -> Failure {
    damaged(format!("backup {}: {cause}", backup.id))
}

fn local(dir: &Path, error: &std::io::Error) -> Failure {
    let message = format!("cannot fetch the backup into {}: {error}", dir.display());
    Failure::new(Code::Failed, message, "choose a writable folder with room for the whole backup (--work-dir)")
}
