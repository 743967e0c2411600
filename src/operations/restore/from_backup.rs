//! Restore from a backup and the archived records after it.
//!
//! A backup contains the whole audit trail, so the restore point may also lie before it. Records
//! after the restore point are read too, because they can prove a floor wrong.

use super::rebuild::Rebuild;
pub use super::rebuild::RestorePoint;
use super::{Floors, NewNode, Restored};
use crate::operations::backup::manifest::Backup;
use crate::operations::backup::target::Target;
use crate::operations::backup::{Amount, Observer, archive, catalog, verify};
use crate::operations::exit::{Code, Failure};

pub struct Source<'a> {
    pub target: &'a Target,
    pub backup: &'a Backup,
    pub point: RestorePoint,
    pub with_archive: bool,
}

/// Writes the data directory of `node`. Blocks the thread for a time proportional to the history.
///
/// # Errors
/// The source is damaged or has another serial key, a floor is wrong, or the directory is not
/// empty. Nothing is left behind.
pub async fn restore(
    source: &Source<'_>,
    node: &NewNode,
    floors: &Floors,
    observer: &dyn Observer,
) -> Result<Restored, Failure> {
    let Backup { id, manifest } = source.backup;
    node.check_keys(manifest.key_checks(), &format!("backup {id}"))?;
    let unread = last_unread_index(source, observer).await?;
    if let Some(last) = unread {
        let message = format!("{} has records up to log index {last}, which this restore does not read", source.target);
        if !floors.is_empty() {
            let next =
                "use the newest backup with its archive, and choose the restore point with --through; or leave out --floor";
            return Err(Failure::new(Code::RefusedForSafety, format!("{message} and which may contradict a floor"), next));
        }
        observer.note(&format!("warning: {message}; their payments are lost, and are not counted below"));
    }
    let mut rebuild = Rebuild::start(node, source.point)?;
    replay_backup(source, &mut rebuild, observer).await?;
    if source.with_archive {
        replay_archive(source, &mut rebuild, observer).await?;
    }
    check_point(source.point, &rebuild)?;
    rebuild.later.last_index = rebuild.later.last_index.max(unread.unwrap_or_default());
    rebuild.finish(&manifest.cluster_id, floors).await
}

/// Returns the target's highest log index, if it lies beyond the chosen backup and archive.
async fn last_unread_index(source: &Source<'_>, observer: &dyn Observer) -> Result<Option<u64>, Failure> {
    let archived = archive::segments(source.target).await?.iter().map(|segment| segment.last_index).max();
    let backups = catalog::entries(source.target, &catalog::owner(source.target).await?).await?;
    for failure in backups.iter().filter_map(|(_, backup)| backup.as_ref().err()) {
        observer.note(&format!("warning: {}; it may have later records, which no floor is checked against", failure.message));
    }
    let backed_up = backups.into_iter().filter_map(|(_, backup)| Some(backup.ok()?.manifest.state.log_index)).max();
    let read = Some(source.backup.manifest.state.log_index).max(archived.filter(|_| source.with_archive));
    Ok(archived.max(backed_up).filter(|last| Some(*last) > read))
}

async fn replay_backup(source: &Source<'_>, rebuild: &mut Rebuild<'_>, observer: &dyn Observer) -> Result<(), Failure> {
    let backup = source.backup;
    let ledger = verify::fetch(source.target, backup, &rebuild.dir.scratch(), observer).await?;
    let (mut next, last) = (0, backup.manifest.state.log_index);
    observer.begin("replaying", Amount::Entries(last + 1));
    let damaged = |error| verify::refused(backup, error);
    loop {
        let page = ledger.audit_page(next).map_err(damaged)?;
        if page.is_empty() {
            break;
        }
        rebuild.feed(&page, damaged).await?;
        next += page.len() as u64;
        observer.advance(page.len() as u64);
    }
    if rebuild.later.last_index == last { Ok(()) } else { verify::check_replayed(backup, &rebuild.meta()) }
}

async fn replay_archive(source: &Source<'_>, rebuild: &mut Rebuild<'_>, observer: &dyn Observer) -> Result<(), Failure> {
    let mut archive = archive::Reader::after(source.target, source.backup).await?;
    observer.begin("replaying the archive", Amount::Entries(archive.last_index - source.backup.manifest.state.log_index));
    loop {
        let intact = rebuild.meta().applied.unwrap_or_default().index;
        let next = format!("to give up the records after the damage, add --through {intact}");
        let records = match archive.next().await {
            Ok(Some(records)) => records,
            Ok(None) => return Ok(()),
            Err(failure) if failure.code != Code::VerificationFailed => return Err(failure),
            Err(failure) if rebuild.has_reached_point() => {
                observer.note(&format!("warning: {}; floors are not checked against the later records", failure.message));
                return Ok(());
            }
            Err(failure) => return Err(Failure { next, ..failure }),
        };
        rebuild
            .feed(&records, |error| Failure::new(Code::VerificationFailed, format!("the audit archive: {error}"), &next))
            .await?;
        observer.advance(records.len() as u64);
    }
}

fn check_point(point: RestorePoint, rebuild: &Rebuild<'_>) -> Result<(), Failure> {
    let kept = rebuild.kept().map_err(|error| super::source_failure(&error))?;
    let (message, next) = match point {
        RestorePoint::Index(index) if index > kept.position().index => (
            format!("the history ends at log index {}, before {index}", kept.position().index),
            "leave --through out to restore all of it",
        ),
        RestorePoint::Time(_) if kept.totals.ledger_time.0 == 0 && rebuild.has_reached_point() => {
            ("the history starts after that time".to_owned(), "check the date and the offset of --until")
        }
        _ => return Ok(()),
    };
    Err(Failure::new(Code::NotFound, message, next))
}
