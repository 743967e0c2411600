//! Catalogue of a target: the cluster that owns it, and its backups.

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde::{Deserialize, Serialize};
use stampede_base::exit::{Code, Failure};

use super::encryption::Recipients;
use super::manifest::{Backup, ENCRYPTED_VERSION, LedgerFile, decode_versioned, version_for};
use super::target::{AUDIT, BACKUPS, FILES, Target};
use crate::limits::{BACKUP_MANIFEST_BYTES_MAX, BACKUP_SMALL_REQUESTS_MAX};

pub(super) const OWNER: &str = "cluster.json";

/// The advice for a cluster whose backup target belongs to another cluster.
pub(crate) const OTHER_CLUSTER_ADVICE: &str = "if this cluster has replaced that one without a \
    restore, stop it, because it sells the same codes again: see \
    docs/operate/deploy.md#new-cluster-or-restore; otherwise give each cluster its own folder or \
    prefix";

/// The cluster whose backups a target holds.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Owner {
    version: u32,
    pub cluster_id: String,
    pub cluster_name: String,
}

/// A backup's id, paired with either the backup or the reason why its manifest is refused.
pub type Entry = (String, Result<Backup, Failure>);

pub(super) fn manifest_key(folder: &str, id: &str) -> String {
    format!("{folder}/{id}.json")
}

/// Returns the id in the name of a manifest. Copies, such as `ID (1).json`, have none.
pub(super) fn id_of(name: &str) -> Option<&str> {
    name.strip_suffix(".json")
        .filter(|id| id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'))
}

pub(super) async fn read_owner(target: &Target) -> Result<Option<Owner>, Failure> {
    let what = format!("{OWNER} in {target}");
    let owner = target
        .get_up_to(OWNER, BACKUP_MANIFEST_BYTES_MAX)
        .await?
        .map(|bytes| decode_versioned(&what, &bytes))
        .transpose();
    owner.map_err(|failure| match failure.code {
        Code::VerificationFailed => Failure {
            next: "rewrite it as docs/reference/backup-format.md shows".to_owned(),
            ..failure
        },
        _ => failure,
    })
}

/// # Errors
/// No backup was ever started in this target.
pub async fn owner(target: &Target) -> Result<Owner, Failure> {
    read_owner(target).await?.ok_or_else(|| {
        let message = format!("{target} is not a backup target: it has no {OWNER}");
        Failure::new(
            Code::NotFound,
            message,
            "check the path, and that its volume is mounted; a running cluster starts a new target \
             with `stampede backup create`",
        )
    })
}

/// Describes the other cluster that a target holds, if there is one.
///
/// `own_id` returns the caller's cluster id, which is empty before `init`. It is called after the
/// reads, because the caller's cluster may be formed and claim the target meanwhile.
///
/// # Errors
/// The target cannot be read.
pub async fn other_cluster(
    target: &Target,
    own_id: impl Fn() -> String,
) -> Result<Option<String>, Failure> {
    if let Some(owner) = read_owner(target).await? {
        let is_other = owner.cluster_id != own_id();
        let description = format!("cluster {} ({})", owner.cluster_name, owner.cluster_id);
        return Ok(is_other.then_some(description));
    }
    // The owner file may have been lost, so look for backups, segments and leases too. Before
    // `init`, only another cluster can have written them. After `init`, they may be the caller's
    // own, so they are ignored.
    for folder in [BACKUPS, AUDIT, "leases"] {
        let objects = target.list(folder).await?;
        if !objects.is_empty() && own_id().is_empty() {
            return Ok(Some(format!("the folder {folder}/ of another cluster")));
        }
    }
    Ok(None)
}

/// Makes this cluster the owner of a target that has none, and refuses another cluster's target. If
/// there are `recipients`, the target accepts only encrypted backups from then on.
pub(super) async fn claim(
    target: &Target,
    cluster_id: &str,
    cluster_name: &str,
    recipients: &Recipients,
) -> Result<Owner, Failure> {
    let ours = Owner {
        version: version_for(recipients),
        cluster_id: cluster_id.to_owned(),
        cluster_name: cluster_name.to_owned(),
    };
    let encoded = serde_json::to_vec_pretty(&ours).expect("strings and an integer");
    let owner = match read_owner(target).await? {
        Some(owner) => owner,
        None => {
            // Backups whose owner file was lost still belong to their cluster.
            for backup in read_manifests(target, BACKUPS)
                .await?
                .into_iter()
                .filter_map(|(_, backup)| backup.ok())
            {
                Owner::from_backup(backup).admit(target, cluster_id, cluster_name, recipients)?;
            }
            target.put_if_absent(OWNER, encoded.clone()).await?;
            // Another cluster may have won the race.
            owner(target).await?
        }
    };
    owner.admit(target, cluster_id, cluster_name, recipients)?;
    // Raise the owner file's version. An older program without encryption then refuses the target,
    // and cannot add unencrypted data.
    if owner.version < ours.version {
        target.put(OWNER, encoded).await?;
        return Ok(ours);
    }
    Ok(owner)
}

/// Reads the manifests of a folder. One that is removed meanwhile is left out.
pub(super) async fn read_manifests(target: &Target, folder: &str) -> Result<Vec<Entry>, Failure> {
    let objects = target.list(folder).await?;
    let reads = objects.iter().filter_map(|object| id_of(&object.name)).map(|id| async move {
        let bytes = target.get_up_to(&manifest_key(folder, id), BACKUP_MANIFEST_BYTES_MAX).await?;
        Ok::<_, Failure>(bytes.map(|bytes| (id.to_owned(), Backup::decode(id, &bytes))))
    });
    let entries: Vec<_> =
        stream::iter(reads).buffered(BACKUP_SMALL_REQUESTS_MAX).try_collect().await?;
    Ok(entries.into_iter().flatten().collect())
}

impl Owner {
    fn from_backup(Backup { manifest, .. }: Backup) -> Self {
        Self {
            version: manifest.version,
            cluster_id: manifest.cluster_id,
            cluster_name: manifest.cluster_name,
        }
    }

    /// Refuses a writer from another cluster. If the target is encrypted, also refuses a writer
    /// that has no recipients.
    pub(super) fn admit(
        &self,
        target: &Target,
        id: &str,
        name: &str,
        recipients: &Recipients,
    ) -> Result<(), Failure> {
        let (message, next) = if self.cluster_id != id {
            (
                format!(
                    "{target} holds cluster {} ({}), not cluster {name} ({id})",
                    self.cluster_name, self.cluster_id
                ),
                OTHER_CLUSTER_ADVICE,
            )
        } else if self.version == ENCRYPTED_VERSION && recipients.is_empty() {
            (
                format!("{target} is encrypted, but no recipient is given"),
                "nothing was written; pass --recipient, or set backup.recipients on all nodes; \
                 plain backups need another target",
            )
        } else {
            return Ok(());
        };
        Err(Failure::new(Code::RefusedForSafety, message, next))
    }

    fn accept(&self, backup: Backup) -> Result<Backup, Failure> {
        let Backup { id, manifest } = &backup;
        if manifest.cluster_id == self.cluster_id {
            return Ok(backup);
        }
        let message = format!(
            "backup {id} is foreign: it is of cluster {} ({}), but the target holds cluster {} \
             ({})",
            manifest.cluster_name, manifest.cluster_id, self.cluster_name, self.cluster_id
        );
        Err(Failure::new(
            Code::VerificationFailed,
            message,
            format!("keep a copy, and remove {} from the target", manifest_key(BACKUPS, id)),
        ))
    }
}

/// Returns every backup: first those whose manifest is refused, then the others from oldest to
/// newest. They are sorted by log index, so that a wrong clock cannot change the order.
///
/// # Errors
/// The target cannot be read.
pub async fn entries(target: &Target, owner: &Owner) -> Result<Vec<Entry>, Failure> {
    let entries = read_manifests(target, BACKUPS).await?.into_iter();
    let mut entries: Vec<Entry> =
        entries.map(|(id, backup)| (id, backup.and_then(|backup| owner.accept(backup)))).collect();
    entries.sort_by_key(|(_, backup)| {
        backup.as_ref().ok().map(|it| (it.manifest.state.log_index, it.manifest.taken_at_ms))
    });
    Ok(entries)
}

/// Like [`entries`], but fails if any manifest is refused. The refused backup could be the newest,
/// and there is no way to tell which files it needs.
pub(super) async fn backups(target: &Target, owner: &Owner) -> Result<Vec<Backup>, Failure> {
    entries(target, owner)
        .await?
        .into_iter()
        .map(|(id, backup)| backup.map_err(|failure| with_remedy(&id, failure)))
        .collect()
}

/// Adds the advice to remove a refused manifest, which blocks every use of the newest backup.
pub(super) fn with_remedy(id: &str, failure: Failure) -> Failure {
    match failure.code {
        Code::VerificationFailed => Failure {
            next: format!("keep a copy, and remove {} from the target", manifest_key(BACKUPS, id)),
            ..failure
        },
        _ => failure,
    }
}

/// Returns the backup with this id, or else the newest.
///
/// # Errors
/// There is no such backup, or its manifest is damaged or foreign.
pub async fn find(target: &Target, id: Option<&str>) -> Result<Backup, Failure> {
    let owner = owner(target).await?;
    let Some(id) = id else {
        let none = || {
            Failure::new(
                Code::NotFound,
                format!("{target} has no backup"),
                "check the path; if its cluster still runs, take one with `stampede backup create`",
            )
        };
        return backups(target, &owner).await?.pop().ok_or_else(none);
    };
    let bytes = target
        .get_up_to(&manifest_key(BACKUPS, id), BACKUP_MANIFEST_BYTES_MAX)
        .await?
        .ok_or_else(|| {
            Failure::new(
                Code::NotFound,
                format!("{target} has no backup {id}"),
                "see the ids with `stampede backup list`",
            )
        })?;
    owner.accept(Backup::decode(id, &bytes)?)
}

/// Sizes of the ledger files in a target, by name.
pub struct StoredFiles(pub(super) BTreeMap<String, u64>);

impl StoredFiles {
    /// # Errors
    /// The target cannot be read.
    pub async fn list(target: &Target) -> Result<Self, Failure> {
        Ok(Self(
            target
                .list(FILES)
                .await?
                .into_iter()
                .map(|object| (object.name, object.size_bytes))
                .collect(),
        ))
    }

    pub(super) fn has(&self, backup: &Backup, file: &LedgerFile) -> bool {
        let least = backup.stored_bytes_min(file);
        let Some(&size) = self.0.get(&backup.file_name(file)) else { return false };
        let is_encrypted = backup.key_set().is_some();
        if is_encrypted { size >= least } else { size == least }
    }

    /// Checks that each file of a backup exists and has its size.
    ///
    /// # Errors
    /// A file is missing or has the wrong size. The error names the first such file.
    pub fn check(&self, backup: &Backup) -> Result<(), Failure> {
        let Some(file) = backup.manifest.files.iter().find(|file| !self.has(backup, file)) else {
            return Ok(());
        };
        let problem = match self.0.get(&backup.file_name(file)) {
            None => "is missing".to_owned(),
            Some(size) if *size < backup.stored_bytes_min(file) => {
                format!("is truncated: it has {size} of {} bytes", file.size_bytes)
            }
            Some(size) => format!("is altered: it has {size} bytes instead of {}", file.size_bytes),
        };
        Err(backup.file_damage(file, &problem))
    }
}
