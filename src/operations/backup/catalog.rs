//! Catalogue of a target: the cluster that owns it, and its backups.

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde::{Deserialize, Serialize};

use super::damaged;
use super::manifest::{Backup, LedgerFile, VERSION, decode_versioned};
use super::target::{BACKUPS, FILES, Target};
use crate::limits::{BACKUP_MANIFEST_BYTES_MAX, BACKUP_SMALL_REQUESTS_MAX};
use crate::operations::exit::{Code, Failure};

const OWNER: &str = "cluster.json";

/// The cluster whose backups a target holds.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Owner {
    version: u32,
    pub cluster_id: String,
    pub cluster_name: String,
}

/// An id, and its backup or the reason why its manifest is refused.
pub type Entry = (String, Result<Backup, Failure>);

pub(super) fn manifest_key(folder: &str, id: &str) -> String {
    format!("{folder}/{id}.json")
}

async fn read_owner(target: &Target) -> Result<Option<Owner>, Failure> {
    let what = format!("{OWNER} in {target}");
    let owner =
        target.get_up_to(OWNER, BACKUP_MANIFEST_BYTES_MAX).await?.map(|bytes| decode_versioned(&what, &bytes)).transpose();
    owner.map_err(|failure| match failure.code {
        Code::VerificationFailed => Failure { next: "rewrite it as docs/operate/backup.md shows".to_owned(), ..failure },
        _ => failure,
    })
}

/// # Errors
/// No backup was ever started in this target.
pub async fn owner(target: &Target) -> Result<Owner, Failure> {
    read_owner(target).await?.ok_or_else(|| {
        let message = format!("{target} is not a backup target: it has no {OWNER}");
        Failure::new(Code::NotFound, message, "check the path, or take a backup with `stampede backup create`")
    })
}

/// Makes this cluster the owner of a target that has none, and refuses another cluster's target.
pub(super) async fn claim(target: &Target, cluster_id: &str, cluster_name: &str) -> Result<Owner, Failure> {
    let refuse_other = |id: &str, name: &str| {
        if id == cluster_id {
            return Ok(());
        }
        let message = format!("{target} holds cluster {name} ({id}), not cluster {cluster_name} ({cluster_id})");
        Err(Failure::new(Code::RefusedForSafety, message, "nothing was written; give each cluster its own folder or prefix"))
    };
    let owner = match read_owner(target).await? {
        Some(owner) => owner,
        None => {
            // Backups whose owner file was lost still belong to their cluster.
            for backup in read_manifests(target, BACKUPS).await?.into_iter().filter_map(|(_, backup)| backup.ok()) {
                refuse_other(&backup.manifest.cluster_id, &backup.manifest.cluster_name)?;
            }
            let ours = Owner { version: VERSION, cluster_id: cluster_id.to_owned(), cluster_name: cluster_name.to_owned() };
            target.put_if_absent(OWNER, serde_json::to_vec_pretty(&ours).expect("strings and an integer")).await?;
            // Another cluster may have won the race.
            owner(target).await?
        }
    };
    refuse_other(&owner.cluster_id, &owner.cluster_name)?;
    Ok(owner)
}

/// Reads the manifests of a folder. One that is removed meanwhile is left out.
pub(super) async fn read_manifests(target: &Target, folder: &str) -> Result<Vec<Entry>, Failure> {
    let objects = target.list(folder).await?;
    let reads = objects.iter().filter_map(|object| object.name.strip_suffix(".json")).map(|id| async move {
        let bytes = target.get_up_to(&manifest_key(folder, id), BACKUP_MANIFEST_BYTES_MAX).await?;
        Ok::<_, Failure>(bytes.map(|bytes| (id.to_owned(), Backup::decode(id, &bytes))))
    });
    let entries: Vec<_> = stream::iter(reads).buffered(BACKUP_SMALL_REQUESTS_MAX).try_collect().await?;
    Ok(entries.into_iter().flatten().collect())
}

impl Owner {
    fn accept(&self, backup: Backup) -> Result<Backup, Failure> {
        let Backup { id, manifest } = &backup;
        if manifest.cluster_id == self.cluster_id {
            return Ok(backup);
        }
        let message = format!(
            "backup {id} is foreign: it is of cluster {} ({}), but the target holds cluster {} ({})",
            manifest.cluster_name, manifest.cluster_id, self.cluster_name, self.cluster_id
        );
        Err(Failure::new(Code::VerificationFailed, message, format!("remove {} from the target", manifest_key(BACKUPS, id))))
    }
}

/// Returns every backup: those that are refused, and then the others from oldest to newest. The
/// order is that of the log, which no wrong clock can change.
///
/// # Errors
/// The target cannot be read.
pub async fn entries(target: &Target, owner: &Owner) -> Result<Vec<Entry>, Failure> {
    let entries = read_manifests(target, BACKUPS).await?.into_iter();
    let mut entries: Vec<Entry> = entries.map(|(id, backup)| (id, backup.and_then(|backup| owner.accept(backup)))).collect();
    entries.sort_by_key(|(_, backup)| backup.as_ref().ok().map(|it| (it.manifest.state.log_index, it.manifest.taken_at_ms)));
    Ok(entries)
}

/// Like [`entries`], but fails if any manifest is refused, since that one may be the newest, and
/// may need any file.
pub(super) async fn backups(target: &Target, owner: &Owner) -> Result<Vec<Backup>, Failure> {
    let with_remedy = |(id, backup): Entry| {
        backup.map_err(|failure| match failure.code {
            Code::VerificationFailed => Failure {
                next: format!("remove {} from the target, and repeat the command", manifest_key(BACKUPS, &id)),
                ..failure
            },
            _ => failure,
        })
    };
    entries(target, owner).await?.into_iter().map(with_remedy).collect()
}

/// Returns the backup with this id, or else the newest.
///
/// # Errors
/// There is no such backup, or its manifest is damaged or foreign.
pub async fn find(target: &Target, id: Option<&str>) -> Result<Backup, Failure> {
    let owner = owner(target).await?;
    let Some(id) = id else {
        let none = || Failure::new(Code::NotFound, format!("{target} has no backup"), "take one with `stampede backup create`");
        return backups(target, &owner).await?.pop().ok_or_else(none);
    };
    let bytes = target.get_up_to(&manifest_key(BACKUPS, id), BACKUP_MANIFEST_BYTES_MAX).await?.ok_or_else(|| {
        Failure::new(Code::NotFound, format!("{target} has no backup {id}"), "see the ids with `stampede backup list`")
    })?;
    owner.accept(Backup::decode(id, &bytes)?)
}

/// Sizes of the ledger files in a target, by hash.
pub struct StoredFiles(pub(super) BTreeMap<String, u64>);

impl StoredFiles {
    /// # Errors
    /// The target cannot be read.
    pub async fn list(target: &Target) -> Result<Self, Failure> {
        Ok(Self(target.list(FILES).await?.into_iter().map(|object| (object.name, object.size_bytes)).collect()))
    }

    pub(super) fn has(&self, file: &LedgerFile) -> bool {
        self.0.get(&file.blake3) == Some(&file.size_bytes)
    }

    /// Checks that each file of a backup exists and has its size.
    ///
    /// # Errors
    /// Names the first file that does not.
    pub fn check(&self, backup: &Backup) -> Result<(), Failure> {
        let Some(file) = backup.manifest.files.iter().find(|file| !self.has(file)) else { return Ok(()) };
        let problem = match self.0.get(&file.blake3) {
            None => "is missing".to_owned(),
            Some(size) if *size < file.size_bytes => format!("is truncated: it has {size} of {} bytes", file.size_bytes),
            Some(size) => format!("is altered: it has {size} bytes instead of {}", file.size_bytes),
        };
        Err(damaged(format!("backup {}: {} ({}) {problem}", backup.id, file.name, file.key())))
    }
}
