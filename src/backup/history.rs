//! Comparison of histories by their audit hashes. It needs no decryption key.
//!
//! Each audit record contains the hash of its predecessor. So two histories with the same hash at
//! an index are equal up to that index. A damaged object proves nothing, and is left to other
//! checks.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Display;

use stampede_admin::backup::BackupSource;
use stampede_admin::limits::BACKUP_HISTORY_POINTS_MAX;
use stampede_base::exit::{Code, Failure};
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_net::errors;
use stampede_storage::codec::decode_audit_link;
use stampede_storage::ledger::snapshot::backup::OfflineLedger;
use stampede_storage::{AuditHash, LogPosition};

use super::archive::{self, Segment};
use super::catalog;
use super::manifest::Backup;
use super::target::{BACKUPS, Target};
use super::verify::refused;

/// The hash of one audit record, according to an object of a target.
#[derive(Debug, Clone)]
pub struct Point {
    pub log_index: u64,
    pub(crate) audit_hash: AuditHash,
    /// The name of the backup or other object that has this hash, for use in messages.
    pub source: String,
}

impl Point {
    fn from_backup(backup: &Backup) -> Option<Self> {
        let state = &backup.manifest.state;
        Some(Self {
            log_index: state.log_index,
            audit_hash: state.audit_hash()?,
            source: format!("backup {}", backup.id),
        })
    }
}

/// The evidence that a target has of one cluster's history.
#[derive(Debug, Default)]
pub struct Known {
    pub cluster_id: String,
    /// The last record's hash of each backup and of each run of consecutive segments. The highest
    /// log index comes first.
    pub points: Vec<Point>,
    /// The highest log index in any backup or segment. A damaged segment's name gives its index.
    pub last_index: Option<u64>,
    /// The highest log index in any segment.
    pub(super) archived_index: Option<u64>,
    pub(super) segments: Vec<Segment>,
    /// According to the heartbeat, this log index was committed in this term or an earlier one.
    pub(super) committed: Option<LogPosition>,
}

impl Known {
    /// Reads the evidence in `target`. The result is empty if another cluster owns the target.
    pub async fn read(target: &Target, cluster_id: &str) -> Result<Self, Failure> {
        let Some(backups) = own_backups(target, cluster_id).await? else {
            return Ok(Self::default());
        };
        Self::with_backups(target, cluster_id, &backups).await
    }

    /// Like [`Self::read`], but lists only the archive's last segments, whose hashes cover the
    /// earlier ones. The archive is expected to end close to the log index `near`.
    pub(crate) async fn read_end(
        target: &Target,
        cluster_id: &str,
        near: u64,
    ) -> Result<Self, Failure> {
        let Some(backups) = own_backups(target, cluster_id).await? else {
            return Ok(Self::default());
        };
        let segments = archive::last_segments(target, near).await?;
        Self::with_segments(target, cluster_id, &backups, segments).await
    }

    /// Reads the evidence of the cluster that owns the target, even if the owner file was lost.
    pub async fn read_for_owner(target: &Target) -> Result<Self, Failure> {
        if let Some(owner) = catalog::read_owner(target).await? {
            return Self::read(target, &owner.cluster_id).await;
        }
        match catalog::read_manifests(target, BACKUPS)
            .await?
            .into_iter()
            .find_map(|(_, backup)| backup.ok())
        {
            Some(backup) => Self::read(target, &backup.manifest.cluster_id).await,
            None => Ok(Self::default()),
        }
    }

    pub(super) async fn with_backups(
        target: &Target,
        cluster_id: &str,
        backups: &[Backup],
    ) -> Result<Self, Failure> {
        Self::with_segments(target, cluster_id, backups, archive::segments(target).await?).await
    }

    async fn with_segments(
        target: &Target,
        cluster_id: &str,
        backups: &[Backup],
        segments: Vec<Segment>,
    ) -> Result<Self, Failure> {
        let mut points: Vec<Point> = backups.iter().filter_map(Point::from_backup).collect();
        let mut newest_first: Vec<&Segment> = segments.iter().collect();
        newest_first.sort_by_key(|segment| Reverse(segment.last_index));
        // In a run of consecutive segments, only the last is read, because its hash covers the
        // earlier segments. If that segment is unreadable, its predecessor is read instead.
        let mut starts: BTreeSet<u64> =
            segments.iter().map(|segment| segment.first_index).collect();
        let mut archived_index = None;
        let mut reads = 0;
        for segment in newest_first {
            let is_continued = starts.remove(&segment.last_index.saturating_add(1));
            if is_continued || reads == BACKUP_HISTORY_POINTS_MAX {
                continue;
            }
            reads += 1;
            let links = segment.links(target).await?;
            let own_links = links.as_ref().filter(|links| links.cluster_id == cluster_id);
            match own_links.and_then(|links| links.at(segment.last_index)) {
                Some(audit_hash) => points.push(Point {
                    log_index: segment.last_index,
                    audit_hash,
                    source: segment.title(),
                }),
                None => drop(starts.remove(&segment.first_index)),
            }
            if links.is_none_or(|links| links.cluster_id == cluster_id) {
                archived_index = archived_index.max(Some(segment.last_index));
            }
        }
        points.sort_by_key(|point| Reverse(point.log_index));
        let last_index = archived_index.max(points.first().map(|point| point.log_index));
        Ok(Self {
            cluster_id: cluster_id.to_owned(),
            points,
            last_index,
            archived_index,
            segments,
            committed: None,
        })
    }

    /// Checks that a node's ledger contains the target's whole history. Fails with
    /// [`Code::RefusedForSafety`] if it does not. Any other error means that the ledger could not
    /// be read.
    pub(crate) async fn check_ledger(
        &self,
        target: &Target,
        source: &BackupSource,
    ) -> Result<(), Failure> {
        // Every record in the target was committed before this linearizable read. So a ledger that
        // lacks one of them is not merely lagging.
        let end = source
            .catch_up(Consistency::Linearizable, CALL_DEADLINE_DEFAULT)
            .await
            .map_err(node_failure)?;
        self.check_end(target, end)?;
        for point in &self.points {
            let hash = source.audit_hash(point.log_index).await.map_err(node_failure)?;
            self.check_hashes(target, hash.map(|hash| (point.log_index, hash)).as_slice())?;
        }

        // A new leader's blank entry may have taken the place of a lost one.
        let Some(committed) = self.committed else { return Ok(()) };
        let records = source.audit_page(committed.index).await.map_err(node_failure)?;
        let found = records.first().and_then(|record| decode_audit_link(record).ok());
        if found.is_some_and(|(position, _)| position.term > committed.term) {
            let index = committed.index;
            let cause = format_args!("its heartbeat knows an earlier entry at log index {index}");
            return Err(not_continued(target, cause));
        }
        Ok(())
    }

    /// Checks that the target has no record after `end`, the ledger's last index. `end` must come
    /// from a linearizable read made after the target was read.
    pub fn check_end(&self, target: &Target, end: u64) -> Result<(), Failure> {
        match self.last_index.filter(|last| *last > end) {
            Some(last) => Err(not_continued(
                target,
                format_args!("it ends at log index {end}, before {last}"),
            )),
            None => Ok(()),
        }
    }

    /// Checks the audit hashes that a node has at some log indexes.
    pub fn check_hashes(
        &self,
        target: &Target,
        hashes: &[(u64, AuditHash)],
    ) -> Result<(), Failure> {
        let differs = |point: &&Point| {
            hashes
                .iter()
                .any(|(index, hash)| *index == point.log_index && *hash != point.audit_hash)
        };
        self.points.iter().find(differs).map_or(Ok(()), |Point { source, log_index, .. }| {
            Err(not_continued(
                target,
                format_args!("{source} has another record at log index {log_index}"),
            ))
        })
    }

    /// Checks that the target does not contradict the last record of a new backup.
    pub(super) async fn check_new(&self, target: &Target, backup: &Backup) -> Result<(), Failure> {
        let Some(point) = Point::from_backup(backup) else { return Ok(()) };
        self.contradiction(target, &point).await?.map_or(Ok(()), |source| {
            Err(not_continued(
                target,
                format_args!("{source} has another record at log index {}", point.log_index),
            ))
        })
    }

    /// Checks that the audit trail in `ledger`, which holds the files of `backup`, has the hash of
    /// each known point. Points after the backup's last log index are skipped.
    pub fn check_trail(
        &self,
        target: &Target,
        ledger: &OfflineLedger,
        backup: &Backup,
    ) -> Result<(), Failure> {
        for point in
            self.points.iter().filter(|point| point.log_index <= backup.manifest.state.log_index)
        {
            let hash =
                ledger.audit_hash(point.log_index).map_err(|error| refused(backup, error))?;
            if hash != Some(point.audit_hash) {
                return Err(two_histories(
                    target,
                    &format!("backup {}", backup.id),
                    &point.source,
                    point.log_index,
                ));
            }
        }
        Ok(())
    }

    /// Returns the name of a backup or segment whose hash at `point.log_index` differs from
    /// `point.audit_hash`, if there is one.
    async fn contradiction(
        &self,
        target: &Target,
        point: &Point,
    ) -> Result<Option<String>, Failure> {
        let Point { log_index, audit_hash, .. } = *point;
        if let Some(other) = self
            .points
            .iter()
            .find(|other| other.log_index == log_index && other.audit_hash != audit_hash)
        {
            return Ok(Some(other.source.clone()));
        }
        // A segment also knows the hash at the index before its first record.
        let knows = |segment: &&Segment| {
            (segment.first_index.saturating_sub(1)..=segment.last_index).contains(&log_index)
        };
        for segment in self.segments.iter().filter(knows) {
            let links =
                segment.links(target).await?.filter(|links| links.cluster_id == self.cluster_id);
            if links.and_then(|links| links.at(log_index)).is_some_and(|hash| hash != audit_hash) {
                return Ok(Some(segment.title()));
            }
        }
        Ok(None)
    }
}

/// Returns the cluster's readable backups, or `None` if another cluster owns the target.
async fn own_backups(target: &Target, cluster_id: &str) -> Result<Option<Vec<Backup>>, Failure> {
    if catalog::read_owner(target).await?.is_some_and(|owner| owner.cluster_id != cluster_id) {
        return Ok(None);
    }
    let manifests = catalog::read_manifests(target, BACKUPS).await?;
    let backups = manifests.into_iter().filter_map(|(_, backup)| backup.ok());
    Ok(Some(backups.filter(|backup| backup.manifest.cluster_id == cluster_id).collect()))
}

/// Checks that no backup or segment has a different hash at the index of any point in `known`.
pub async fn check_target(target: &Target, known: &Known) -> Result<(), Failure> {
    for point in &known.points {
        if let Some(other) = known.contradiction(target, point).await? {
            return Err(two_histories(target, &point.source, &other, point.log_index));
        }
    }
    Ok(())
}

pub(super) fn two_histories(target: &Target, one: &str, other: &str, log_index: u64) -> Failure {
    let message =
        format!("{target} holds two histories: {one} and {other} differ at log index {log_index}");
    Failure::new(Code::RefusedForSafety, message, KEEP_BOTH)
}

fn not_continued(target: &Target, cause: impl Display) -> Failure {
    let message = format!("this cluster's history does not continue the one in {target}: {cause}");
    Failure::new(Code::RefusedForSafety, message, KEEP_BOTH)
}

const KEEP_BOTH: &str = "keep the target as it is, and find out whether the nodes were started on \
                         old copies of their disks; see docs/operate/backup.md#two-histories";

/// Converts a failure of the node itself. [`Code::Unhealthy`] distinguishes it from a failure of
/// the target.
pub(super) fn node_failure(failure: errors::Failure) -> Failure {
    Failure::new(
        Code::Unhealthy,
        format!("cannot read the ledger: {}", failure.status().message()),
        "see `stampede status`",
    )
}
