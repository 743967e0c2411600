//! Verification records, which name the backups whose state a replay of the history has reproduced.
//!
//! A record is named by the backup's id, which fixes the audit head and the digest. The record
//! vouches only for that state, so a reader must still check that the files hold the state.

use std::collections::BTreeSet;

use serde_json::json;
use stampede_base::clock;
use stampede_base::exit::Failure;

use super::catalog::{self, manifest_key};
use super::manifest::{Backup, VERSION};
use super::target::{Target, VERIFIED};

/// Returns the ids that have a verification record. Their backups may be gone.
pub async fn ids(target: &Target) -> Result<BTreeSet<String>, Failure> {
    Ok(target
        .list(VERIFIED)
        .await?
        .iter()
        .filter_map(|record| catalog::id_of(&record.name))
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

/// Writes a backup's verification record. `started_from` is the verified backup at which the replay
/// began, or `None` if it began at entry 0.
pub(super) async fn write_record(
    target: &Target,
    backup: &Backup,
    started_from: Option<&str>,
) -> Result<(), Failure> {
    let record = json!({
        "version": VERSION,
        "program_version": env!("CARGO_PKG_VERSION"),
        "verified_at_ms": clock::unix_ms(),
        "started_from": started_from,
    });
    target.put(&manifest_key(VERIFIED, &backup.id), format!("{record:#}").into_bytes()).await
}

/// Removes a verification record. A failure is ignored, because the caller need not have the right
/// to delete.
pub(super) async fn remove_record(target: &Target, id: &str) {
    let _ = target.delete(&manifest_key(VERIFIED, id)).await;
}
