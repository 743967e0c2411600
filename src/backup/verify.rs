//! Backup verification: fetches the files, checks them, and replays the history that they contain.
//!
//! A replay may start from the files of an already verified backup of the same history. The hashes,
//! the digest and the invariants are checked on every run.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_domain::LedgerTime;
use stampede_storage::ledger::snapshot::backup::OfflineLedger;
use stampede_storage::offline::{Replayed, ScratchDir, Verifier, VerifyError};
use stampede_storage::{LedgerMeta, StorageError};

use super::catalog::StoredFiles;
use super::manifest::{Backup, State};
use super::target::Target;
use super::{Amount, Observer, damaged, files, verified};

/// Fetches a backup into the empty folder `dir`, and checks its files against the manifest and the
/// digest. Blocks the thread for a time proportional to the ledger's size.
///
/// # Errors
/// [`Code::VerificationFailed`] if the backup is damaged; any other code says nothing about the
/// backup.
pub async fn fetch(
    target: &Target,
    backup: &Backup,
    dir: &Path,
    observer: &dyn Observer,
) -> Result<OfflineLedger, Failure> {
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
    if backup.key_set().is_some() {
        target.identities().require(&format!("backup {}", backup.id))?;
    }
    observer.begin("fetching", Amount::Bytes(manifest.size_bytes()));
    for file in &manifest.files {
        files::fetch(target, backup, file, dir, observer).await?;
    }
    observer.begin("checking the files", Amount::Unknown);
    check_ledger(backup, dir)
}

/// A backup that has passed.
pub struct Verified {
    /// The verifier at the backup's state, ready for [`super::archive::follow`].
    pub verifier: Verifier,
    pub replayed: Replayed,
    /// The verified backup at which the replay began. `None` if it began at the first entry.
    pub started_from: Option<String>,
}

impl Verified {
    /// Writes the backup's verification record, if it is needed and the target allows that.
    pub async fn record(&self, target: &Target, backup: &Backup, observer: &dyn Observer) {
        let started_from = self.started_from.as_deref();
        if started_from == Some(backup.id.as_str()) {
            return;
        }

        if let Err(failure) = verified::write_record(target, backup, started_from).await {
            observer.note(&format!(
                "warning: the verification record was not written, so a restore replays this \
                 backup: {}",
                failure.message
            ));
        }
    }
}

/// A checked copy of a backup in a temporary folder.
pub struct Fetched<'a> {
    // This field precedes `scratch`, so that the ledger closes before its folder is removed.
    pub ledger: OfflineLedger,
    scratch: ScratchDir,
    target: &'a Target,
    backup: &'a Backup,
    work_dir: &'a Path,
    observer: &'a dyn Observer,
}

impl<'a> Fetched<'a> {
    pub async fn new(
        target: &'a Target,
        backup: &'a Backup,
        work_dir: &'a Path,
        observer: &'a dyn Observer,
    ) -> Result<Self, Failure> {
        let scratch = ScratchDir::create(work_dir).map_err(|error| local(work_dir, &error))?;
        std::fs::create_dir(copy_in(&scratch)).map_err(|error| local(work_dir, &error))?;
        let ledger = fetch(target, backup, &copy_in(&scratch), observer).await?;
        Ok(Self { ledger, scratch, target, backup, work_dir, observer })
    }

    /// Replays the history and checks the invariants. Unless `is_full_replay` is set, the replay
    /// starts at the newest verified backup of this history. With `is_recorded`, a damaged backup
    /// loses its verification record. The caller writes a new one with [`Verified::record`].
    pub async fn verify(
        self,
        is_full_replay: bool,
        is_recorded: bool,
    ) -> Result<Verified, Failure> {
        let Self { target, backup, observer, .. } = self;
        let base = if is_full_replay { None } else { self.base().await? };
        let (started_from, result) = match base {
            Some(base) if base.manifest.state == backup.manifest.state => {
                observer.begin("checking the invariants", Amount::Unknown);
                (Some(base.id), self.into_verifier().and_then(|verifier| check(backup, verifier)))
            }
            Some(base) => match self.start_at(&base).await? {
                Some(verifier) => (
                    Some(base.id),
                    self.replay(Some((verifier, base.manifest.state.log_index + 1))),
                ),
                None => (None, self.replay(None)),
            },
            None => (None, self.replay(None)),
        };
        if is_recorded
            && result.as_ref().is_err_and(|failure| failure.code == Code::VerificationFailed)
        {
            verified::remove_record(target, &backup.id).await;
        }
        let (verifier, replayed) = result?;
        Ok(Verified { verifier, replayed, started_from })
    }

    /// Returns the backup from which the replay can start: this backup if it is already verified,
    /// and otherwise the newest verified backup whose last record is in this backup's audit trail.
    async fn base(&self) -> Result<Option<Backup>, Failure> {
        let mut verified = verified::backups(self.target).await?;
        verified.sort_by_key(|base| base.id == self.backup.id);
        for base in verified.into_iter().rev() {
            let hash = self
                .ledger
                .audit_hash(base.manifest.state.log_index)
                .map_err(|error| refused(self.backup, error))?;
            if hash.is_some() && hash == base.manifest.state.audit_hash() {
                return Ok(Some(base));
            }
        }
        Ok(None)
    }

    /// Returns a verifier at the state of `base`, or `None` if `base` is damaged, gone or encrypted
    /// to other keys. That is not an error, because this backup may still be intact.
    async fn start_at(&self, base: &Backup) -> Result<Option<Verifier>, Failure> {
        match Fetched::new(self.target, base, self.work_dir, self.observer).await {
            Ok(copy) => copy.into_verifier().map(Some),
            Err(failure) => {
                self.observer.note(&format!(
                    "replaying the whole history, because of this: {}",
                    failure.message
                ));
                Ok(None)
            }
        }
    }

    fn into_verifier(self) -> Result<Verifier, Failure> {
        drop(self.ledger);
        Verifier::starting_at(&copy_in(&self.scratch), self.work_dir)
            .map_err(|error| failed(self.backup, error))
    }

    /// Replays the audit trail. `start` gives a verifier and the index at which it continues.
    /// Without `start`, the replay begins at entry 0.
    fn replay(self, start: Option<(Verifier, u64)>) -> Result<(Verifier, Replayed), Failure> {
        let Self { backup, observer, .. } = self;
        let (mut verifier, mut next) = match start {
            Some(start) => start,
            None => (Verifier::temporary(self.work_dir).map_err(|error| failed(backup, error))?, 0),
        };
        observer.begin(
            "replaying",
            Amount::Entries((backup.manifest.state.log_index + 1).saturating_sub(next)),
        );
        loop {
            let page = self.ledger.audit_page(next).map_err(|error| refused(backup, error))?;
            if page.is_empty() {
                break;
            }
            page.iter()
                .try_for_each(|record| verifier.feed(record).map(drop))
                .map_err(|error| failed(backup, error))?;
            next += page.len() as u64;
            observer.advance(page.len() as u64);
        }
        // Delete the copy first, because checking the invariants needs disk space for sorting.
        drop(self);
        observer.begin("checking the invariants", Amount::Unknown);
        check(backup, verifier)
    }
}

fn copy_in(scratch: &ScratchDir) -> PathBuf {
    scratch.path().join("backup")
}

/// Checks that `verifier` is at the state of `backup`, and that the invariants hold there.
fn check(backup: &Backup, mut verifier: Verifier) -> Result<(Verifier, Replayed), Failure> {
    let replayed = verifier.check().map_err(|error| failed(backup, error))?;
    // The invariants were checked on the replayed ledger. If its digest equals the backup's digest,
    // both have the same records, so the result holds for the backup's files too.
    check_replayed(backup, &replayed.meta)?;
    replayed.violations.first().map_or(Ok(()), |violation| Err(refused(backup, violation)))?;
    Ok((verifier, replayed))
}

fn failed(backup: &Backup, error: VerifyError) -> Failure {
    replay_failure(error, |cause| refused(backup, cause))
}

/// Converts the error of a replay. A failure of the local disk must not count as `damaged`.
pub(super) fn replay_failure(
    error: VerifyError,
    damaged: impl FnOnce(VerifyError) -> Failure,
) -> Failure {
    let VerifyError::Local(cause) = error else { return damaged(error) };
    let next = "pass --work-dir a writable folder with room for 3 times the backup";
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

fn check_ledger(backup: &Backup, dir: &Path) -> Result<OfflineLedger, Failure> {
    let manifest = &backup.manifest;
    let unreadable = |error| refused(backup, error);
    let ledger = OfflineLedger::open(dir).map_err(unreadable)?;
    let summary = ledger.summary().map_err(unreadable)?;
    let stored = State::of(&summary.meta, summary.ledger_time);
    if stored != manifest.state {
        let at = stored.log_index;
        let promised = manifest.state.log_index;
        let cause = format!(
            "its files hold another state (log index {at}) than its manifest describes (log index \
             {promised})"
        );
        return Err(refused(backup, cause));
    }
    if !summary.key_checks.is_empty()
        && !summary.key_checks.iter().map(hex::encode).eq(manifest.key_checks())
    {
        return Err(refused(
            backup,
            "its series were opened with another key than its manifest names",
        ));
    }
    let promised = summary.meta.digest;
    let scanned = ledger.digest().map_err(unreadable)?;
    if scanned != promised {
        return Err(refused(
            backup,
            format_args!("its records hash to {scanned}, but its digest is {promised}"),
        ));
    }
    Ok(ledger)
}

pub fn refused(backup: &Backup, cause: impl Display) -> Failure {
    damaged(format!("backup {}: {cause}", backup.id))
}

pub(super) fn local(dir: &Path, error: &impl Display) -> Failure {
    let message = format!("cannot fetch the backup into {}: {error}", dir.display());
    Failure::new(
        Code::Failed,
        message,
        "make room there for the whole backup; `verify` and `prune` take --work-dir",
    )
}
