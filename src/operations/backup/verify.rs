//! Backup verification: fetches the files, checks them, and replays the history that they contain.

use std::fmt::Display;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;

use super::catalog::StoredFiles;
use super::manifest::{Backup, LedgerFile, State};
use super::target::Target;
use super::{Amount, Observer, damaged};
use crate::domain::LedgerTime;
use crate::limits::BACKUP_PART_BYTES;
use crate::operations::exit::{Code, Failure};
use crate::storage::ledger::snapshot::backup::OfflineLedger;
use crate::storage::offline::{Replayed, ScratchDir, Verifier, VerifyError};
use crate::storage::{LedgerMeta, StorageError};

/// Fetches a backup into the empty folder `dir`, and checks its files against the manifest and the
/// digest. Blocks the thread for a time proportional to the ledger's size.
///
/// # Errors
/// [`Code::VerificationFailed`] if the backup is damaged; any other code says nothing about the
/// backup.
pub async fn fetch(target: &Target, backup: &Backup, dir: &Path, observer: &dyn Observer) -> Result<OfflineLedger, Failure> {
    let manifest = &backup.manifest;
    let names = manifest.files.iter().map(|file| file.name.clone());
    OfflineLedger::check_files(manifest.data_format, names).map_err(|error| match error {
        StorageError::Unusable(_) => {
            let next = format!("use stampede {}, which wrote it", manifest.program_version);
            Failure::new(Code::Failed, format!("backup {}: {error}", backup.id), next)
        }
        _ => refused(backup, error),
    })?;
    StoredFiles::list(target).await?.check(backup)?;
    observer.begin("fetching", Amount::Bytes(manifest.size_bytes()));
    for file in &manifest.files {
        fetch_file(target, backup, file, dir, observer).await?;
    }
    check_ledger(backup, dir)
}

/// Fetches a backup and replays its history, both in temporary folders inside `work_dir`, and
/// checks the invariants. The verifier is ready for [`super::archive::follow`].
///
/// # Errors
/// As [`fetch`].
pub async fn verify(
    target: &Target,
    backup: &Backup,
    work_dir: &Path,
    observer: &dyn Observer,
) -> Result<(Verifier, Replayed), Failure> {
    let failed = |error| replay_failure(error, |cause| refused(backup, cause));
    let scratch = ScratchDir::create(work_dir).map_err(|error| local(work_dir, &error))?;
    let copy = scratch.path().join("backup");
    std::fs::create_dir(&copy).map_err(|error| local(work_dir, &error))?;
    let ledger = fetch(target, backup, &copy, observer).await?;
    observer.begin("replaying", Amount::Entries(backup.manifest.state.log_index + 1));
    let (mut verifier, mut next) = (Verifier::temporary(work_dir).map_err(failed)?, 0);
    loop {
        let page = ledger.audit_page(next).map_err(|error| refused(backup, error))?;
        if page.is_empty() {
            break;
        }
        page.iter().try_for_each(|record| verifier.feed(record).map(drop)).map_err(failed)?;
        next += page.len() as u64;
        observer.advance(page.len() as u64);
    }
    // The invariants need the space for sorting.
    drop((ledger, scratch));
    let replayed = verifier.check().map_err(failed)?;
    // With equal digests the records are equal, so the invariants hold for the files too.
    check_replayed(backup, &replayed.meta)?;
    replayed.violations.first().map_or(Ok(()), |violation| Err(refused(backup, violation)))?;
    Ok((verifier, replayed))
}

/// Converts the error of a replay. A failure of the local disk must not count as `damaged`.
pub(super) fn replay_failure(error: VerifyError, damaged: impl FnOnce(VerifyError) -> Failure) -> Failure {
    let VerifyError::Local(cause) = error else { return damaged(error) };
    let next = "pass --work-dir a writable folder with room for 2.5 times the backup";
    Failure::new(Code::Failed, format!("cannot replay the backup: {cause}"), next)
}

/// Checks that the replay of a backup's audit trail reached the state in its files.
///
/// # Errors
/// [`Code::VerificationFailed`].
pub fn check_replayed(backup: &Backup, reached: &LedgerMeta) -> Result<(), Failure> {
    let promised = &backup.manifest.state;
    if State::of(reached, LedgerTime(promised.ledger_time_ms)) == *promised {
        return Ok(());
    }
    Err(refused(backup, "its records differ from the replay of its audit trail"))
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
    Ok(())
}

fn check_ledger(backup: &Backup, dir: &Path) -> Result<OfflineLedger, Failure> {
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
    if !summary.key_checks.is_empty() && !summary.key_checks.iter().map(hex::encode).eq(manifest.key_checks()) {
        return Err(refused(backup, "its series were opened with another key than its manifest names"));
    }
    let (promised, scanned) = (summary.meta.digest, ledger.digest().map_err(unreadable)?);
    if scanned != promised {
        return Err(refused(backup, format_args!("its records hash to {scanned}, but its digest is {promised}")));
    }
    Ok(ledger)
}

pub(in crate::operations) fn refused(backup: &Backup, cause: impl Display) -> Failure {
    damaged(format!("backup {}: {cause}", backup.id))
}

fn local(dir: &Path, error: &impl Display) -> Failure {
    let message = format!("cannot fetch the backup into {}: {error}", dir.display());
    Failure::new(Code::Failed, message, "make room there for the whole backup; `verify` and `prune` take --work-dir")
}
