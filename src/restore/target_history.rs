//! Evidence from a backup target. Every intact segment and backup with records that are not kept is
//! read, even if an earlier segment is damaged or missing.
//!
//! A backup is fetched only for records that the archive lacks, so an intact target costs little
//! more than its listings.

use std::path::Path;

use stampede_backup::archive::{self, Segment};
use stampede_backup::catalog::{self, Owner};
use stampede_backup::manifest::Backup;
use stampede_backup::target::Target;
use stampede_backup::{Observer, verify};
use stampede_base::exit::{Code, Failure};
use stampede_storage::audit::{AuditHash, Chain};
use stampede_storage::codec::decode_audit_record;
use stampede_storage::offline::ScratchDir;

use super::evidence::{Evidence, RecordSource};
use super::trail::Trail;

pub(super) struct TargetHistory<'a> {
    pub(super) target: &'a Target,
    pub(super) owner: &'a Owner,
    pub(super) kept: &'a Trail<'a>,
    /// A folder with room for one backup.
    pub(super) work_dir: &'a Path,
    pub(super) observer: &'a dyn Observer,
}

/// The progress of one pass over a target.
#[derive(Default)]
struct Reading {
    /// The backups that have not been fetched yet, oldest first.
    backups: Vec<Backup>,
    /// The log index after the last record of the target that is accounted for, either in the kept
    /// history or in the evidence.
    end: u64,
    /// The last index of each damaged segment, and a description of the damage.
    damaged: Vec<(u64, String)>,
    problems: Vec<String>,
}

impl TargetHistory<'_> {
    /// Adds the target's records to `evidence`, and returns what could not be read.
    ///
    /// # Errors
    /// The target or the local disk failed. Damaged objects are listed in the result instead.
    pub(super) async fn read(&self, evidence: &mut Evidence) -> Result<Vec<String>, Failure> {
        let mut reading = Reading::default();
        let segments = archive::segments(self.target).await?;
        for (_, backup) in catalog::entries(self.target, self.owner).await? {
            match backup {
                Ok(backup) => reading.backups.push(backup),
                Err(failure) => reading.problems.push(failure.message),
            }
        }
        let listed = reading.backups.iter().map(|backup| backup.manifest.state.log_index);
        let last_index = listed.chain(segments.iter().map(|segment| segment.last_index)).max();
        evidence.note_last_index(&self.owner.cluster_id, last_index.unwrap_or_default());
        for segment in self.segments_to_read(segments, &mut reading).await? {
            let read = segment.read(self.target, &self.owner.cluster_id).await;
            // A segment may be encrypted to a former key. It can be skipped if another source has
            // supplied its records.
            if read.as_ref().is_err_and(|failure| failure.code == Code::Denied)
                && let Some(hash) = segment.last_hash(self.target).await?
                && evidence.knows(self.kept, segment.last_index, hash)?
            {
                continue;
            }
            match unless_damaged(read)? {
                Ok(records) => {
                    self.note_segment(evidence, &mut reading, &segment, &records).await?
                }
                Err(cause) => reading.damaged.push((segment.last_index, cause)),
            }
        }
        while let Some(backup) = reading.backups.pop() {
            self.note_backup(evidence, &mut reading, &backup).await?;
        }
        // Report only the damaged segments that reach beyond `end`. For an earlier one, either
        // another source had the records, or `note_segment` has reported the gap.
        let Reading { end, damaged, mut problems, .. } = reading;
        problems.extend(
            damaged
                .into_iter()
                .filter(|(last_index, _)| *last_index >= end)
                .map(|(_, cause)| cause),
        );
        Ok(problems)
    }

    /// Returns the segments that may have records which are not kept, oldest first. Each segment
    /// continues its predecessor's history. So a segment directly before a kept segment is kept
    /// too, and need not be fetched.
    async fn segments_to_read(
        &self,
        segments: Vec<Segment>,
        reading: &mut Reading,
    ) -> Result<Vec<Segment>, Failure> {
        let mut wanted = Vec::new();
        let mut kept_from = None;
        for segment in segments.into_iter().rev() {
            let is_kept = segment.last_index < self.kept.end
                && (kept_from == Some(segment.last_index + 1)
                    || self.ends_in_kept_record(&segment).await?);
            if is_kept {
                kept_from = Some(segment.first_index);
                reading.end = reading.end.max(segment.last_index + 1);
            } else {
                wanted.push(segment);
            }
        }
        wanted.reverse();
        Ok(wanted)
    }

    async fn ends_in_kept_record(&self, segment: &Segment) -> Result<bool, Failure> {
        segment
            .last_hash(self.target)
            .await?
            .map_or(Ok(false), |hash| self.kept.has(segment.last_index, hash))
    }

    async fn note_segment(
        &self,
        evidence: &mut Evidence,
        reading: &mut Reading,
        segment: &Segment,
        records: &[Vec<u8>],
    ) -> Result<(), Failure> {
        let first_index =
            self.kept.first_missing(segment.first_index..segment.last_index + 1, |index| {
                Ok(AuditHash::of(&records[offset(segment, index)]))
            })?;
        let records = &records[offset(segment, first_index)..];
        if let Some(Ok(first)) = records.first().map(|first| decode_audit_record(first))
            && let Some(before) = first_index.checked_sub(1)
        {
            while !evidence.knows(self.kept, before, first.previous)? {
                let Some(nth) = reading
                    .backups
                    .iter()
                    .position(|backup| backup.manifest.state.log_index >= before)
                else {
                    reading.problems.push(format!(
                        "the audit archive has a gap or a damaged segment before record \
                         {first_index}"
                    ));
                    break;
                };
                let backup = reading.backups.remove(nth);
                self.note_backup(evidence, reading, &backup).await?;
            }
        }
        match evidence.note_all(
            records,
            &mut Chain::from_anywhere(),
            RecordSource::backup_target(&self.owner.cluster_id),
        ) {
            Ok(()) => reading.end = reading.end.max(segment.last_index + 1),
            Err(error) => {
                reading.problems.push(format!("audit segment {}: {error}", segment.key()))
            }
        }
        Ok(())
    }

    async fn note_backup(
        &self,
        evidence: &mut Evidence,
        reading: &mut Reading,
        backup: &Backup,
    ) -> Result<(), Failure> {
        let state = &backup.manifest.state;
        let mut head = AuditHash::GENESIS;
        let has_head = hex::decode_to_slice(&state.audit_head, &mut head.0).is_ok();
        let is_known = has_head && evidence.knows(self.kept, state.log_index, head)?;
        if !is_known
            && let Err(cause) = unless_damaged(self.fetch_and_note(evidence, backup).await)?
        {
            reading.problems.push(cause);
            return Ok(());
        }
        reading.end = reading.end.max(state.log_index + 1);
        Ok(())
    }

    async fn fetch_and_note(
        &self,
        evidence: &mut Evidence,
        backup: &Backup,
    ) -> Result<(), Failure> {
        let local = |error: &dyn std::fmt::Display| {
            let message = format!(
                "cannot fetch backup {} into {}: {error}",
                backup.id,
                self.work_dir.display()
            );
            Failure::new(Code::Failed, message, "make room there for the whole backup")
        };
        let scratch = ScratchDir::create(self.work_dir).map_err(|error| local(&error))?;
        let copy = scratch.path().join("backup");
        std::fs::create_dir(&copy).map_err(|error| local(&error))?;
        let ledger = verify::fetch(self.target, backup, &copy, self.observer).await?;
        evidence.read_trail(
            self.kept,
            &Trail::from_backup(backup, &ledger),
            RecordSource::backup_target(&self.owner.cluster_id),
        )
    }
}

fn offset(segment: &Segment, index: u64) -> usize {
    usize::try_from(index - segment.first_index).expect("the segment is in memory")
}

/// Returns damage as the inner error. Any other failure, such as an outage, is the outer error.
fn unless_damaged<T>(result: Result<T, Failure>) -> Result<Result<T, String>, Failure> {
    match result {
        Err(failure) if failure.code != Code::VerificationFailed => Err(failure),
        result => Ok(result.map_err(|failure| failure.message)),
    }
}
