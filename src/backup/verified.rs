//! Marks of the backups whose state a replay of the whole history has reproduced.
//!
//! A mark is named by the backup's id, which fixes its audit head and its digest. It vouches for
//! that state only: a reader still checks that the files hold it.

use std::collections::BTreeSet;

use serde_json::json;
use stampede_base::clock;
use stampede_base::exit::Failure;

use super::catalog::{self, manifest_key};
use super::manifest::{Backup, VERSION};
use super::target::{Target, VERIFIED};

/// Returns the ids that have a mark. Their backups may be gone.
pub async fn ids(target: &Target) -> Result<BTreeSet<String>, Failure> {
    Ok(target
        .list(VERIFIED)
        .await?
        .iter()
        .filter_map(|mark| catalog::id_of(&mark.name))
        .map(str::to_owned)
        .collect())
}

/// Returns the verified backups, oldest first.
pub async fn backups(target: &Target) -> Result<Vec<Backup>, Failure> {
    let ids = ids(target).await?;
    let entries = catalog::entries(target, &catalog::owner(target).await?).await?;
    Ok(entries
        .into_iter()
        .filter_map(|(_, backup)| backup.ok())
        .filter(|backup| ids.contains(&backup.id))
        .collect())
}

/// `started_from` is the verified backup at which the replay began, if it did not begin at entry 0.
pub(super) async fn mark(
    target: &Target,
    backup: &Backup,
    started_from: Option<&str>,
) -> Result<(), Failure> {
    let mark = json!({
        "version": VERSION,
        "program_version": env!("CARGO_PKG_VERSION"),
        "verified_at_ms": clock::unix_ms(),
        "started_from": started_from,
    });
    target.put(&manifest_key(VERIFIED, &backup.id), format!("{mark:#}").into_bytes()).await
}

/// A failure is ignored, because the caller need not have the right to delete.
pub(super) async fn unmark(target: &Target, id: &str) {
    let _ = target.delete(&manifest_key(VERIFIED, id)).await;
}
