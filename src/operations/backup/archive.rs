//! Audit archive: segments of consecutive audit records that continue the backups of a target.
//!
//! Segments may overlap, because two nodes can archive at once around a change of leader. Both
//! write committed records, so the overlap is identical.

use prost::Message as _;

use super::catalog::{self, Owner};
use super::manifest::{Backup, State, VERSION, check_version};
use super::target::{AUDIT, PENDING, Target};
use super::verify::replay_failure;
use super::{Amount, Observer, hash_of, is_hash};
use crate::operations::exit::{Code, Failure};
use crate::storage::audit::Chain;
use crate::storage::offline::{Replayed, Verifier};
use crate::storage::{AuditHash, LogPosition};

#[derive(Clone, PartialEq, prost::Message)]
struct Content {
    #[prost(uint32, tag = "1")]
    version: u32,
    #[prost(string, tag = "2")]
    cluster_id: String,
    /// As the ledger stores them, because their hashes are computed over these bytes.
    #[prost(bytes = "vec", repeated, tag = "3")]
    records: Vec<Vec<u8>>,
}

/// A segment, as its name describes it.
#[derive(Debug, Clone)]
pub struct Segment {
    pub first_index: u64,
    pub last_index: u64,
    hash: String,
    pub size_bytes: u64,
}

impl Segment {
    pub(super) fn key(&self) -> String {
        format!("{AUDIT}/{:020}-{:020}-{}", self.first_index, self.last_index, self.hash)
    }

    fn parse(name: &str, size_bytes: u64) -> Option<Self> {
        let (first, rest) = name.split_once('-')?;
        let (last, hash) = rest.split_once('-').filter(|(_, hash)| is_hash(hash))?;
        Some(Self { first_index: first.parse().ok()?, last_index: last.parse().ok()?, hash: hash.to_owned(), size_bytes })
    }

    fn refused(&self, cause: impl std::fmt::Display) -> Failure {
        broken(format!("audit segment {} {cause}", self.key()))
    }

    async fn read(&self, target: &Target, cluster_id: &str) -> Result<Vec<Vec<u8>>, Failure> {
        let bytes = target.get(&self.key()).await?.ok_or_else(|| self.refused("is missing"))?;
        if hash_of(&bytes) != self.hash {
            return Err(self.refused("is truncated or altered: it differs from its hash"));
        }
        let content = Content::decode(bytes).map_err(|error| self.refused(format_args!("is unreadable: {error}")))?;
        check_version(&self.key(), content.version)?;
        if content.cluster_id != cluster_id {
            return Err(self.refused(format_args!("is foreign: it is of cluster {}, not {cluster_id}", content.cluster_id)));
        }
        let span = self.last_index.checked_sub(self.first_index).and_then(|span| span.checked_add(1));
        if span != Some(content.records.len() as u64) {
            return Err(self.refused(format_args!("has {} records, which its name contradicts", content.records.len())));
        }
        Ok(content.records)
    }
}

fn broken(message: String) -> Failure {
    let next = "take a new backup, which contains every earlier record; --no-archive verifies this backup alone";
    Failure::new(Code::VerificationFailed, message, next)
}

/// Returns the segments of a target, ordered by their first index.
///
/// # Errors
/// The target cannot be read.
pub async fn segments(target: &Target) -> Result<Vec<Segment>, Failure> {
    Ok(target.list(AUDIT).await?.iter().filter_map(|object| Segment::parse(&object.name, object.size_bytes)).collect())
}

/// Returns the last log index that `segments` reach from `log_index` without a gap.
#[must_use]
pub fn reach(segments: &[Segment], log_index: u64) -> u64 {
    let extend =
        |end: u64, next: &Segment| if next.first_index.saturating_sub(1) <= end { end.max(next.last_index) } else { end };
    segments.iter().fold(log_index, extend)
}

/// Reader of the archived records after a backup, one segment at a time.
pub struct Reader<'a> {
    target: &'a Target,
    backup: &'a Backup,
    segments: std::vec::IntoIter<Segment>,
    chain: Chain,
    next_index: u64,
    /// The last log index of the archive, or of the backup if that is higher.
    pub last_index: u64,
}

impl<'a> Reader<'a> {
    /// # Errors
    /// The target cannot be read.
    pub async fn after(target: &'a Target, backup: &'a Backup) -> Result<Self, Failure> {
        let (segments, state) = (segments(target).await?, &backup.manifest.state);
        let last_index = segments.iter().map(|segment| segment.last_index).fold(state.log_index, u64::max);
        let (chain, next_index) = (chain_after(state)?, state.log_index + 1);
        Ok(Self { target, backup, segments: segments.into_iter(), chain, next_index, last_index })
    }

    /// Returns the next records as they are stored, or `None` at the end.
    ///
    /// # Errors
    /// A segment is missing, damaged or foreign, or does not continue the backup's hash chain.
    pub async fn next(&mut self) -> Result<Option<Vec<Vec<u8>>>, Failure> {
        let next = self.next_index;
        let Some(segment) = self.segments.find(|segment| segment.last_index >= next) else { return Ok(None) };
        if segment.first_index > next {
            let (last, id) = (segment.first_index - 1, &self.backup.id);
            return Err(broken(format!("the audit archive lacks records {next} to {last}, which follow backup {id}")));
        }
        let records = (segment.first_index..).zip(segment.read(self.target, &self.backup.manifest.cluster_id).await?);
        let records: Vec<_> = records.filter(|(index, _)| *index >= next).map(|(_, record)| record).collect();
        let linked = records.iter().try_for_each(|record| self.chain.follow_unread(record).map(drop));
        linked.map_err(|error| segment.refused(format_args!("does not continue the history: {error}")))?;
        self.next_index = segment.last_index + 1;
        Ok(Some(records))
    }
}

fn chain_after(state: &State) -> Result<Chain, Failure> {
    let mut head = AuditHash::GENESIS;
    hex::decode_to_slice(&state.audit_head, &mut head.0)
        .map_err(|error| broken(format!("the backup at log index {} has an invalid audit head: {error}", state.log_index)))?;
    Ok(Chain::behind(LogPosition { term: state.log_term, index: state.log_index }, head))
}

/// Feeds `verifier`, which must be at the state of `backup`, with every archived record after it,
/// and checks the invariants at the end. Returns `None` if there is no such record.
///
/// # Errors
/// As [`Reader::next`], or a record breaks the ledger's rules.
pub async fn follow(
    target: &Target,
    backup: &Backup,
    verifier: &mut Verifier,
    observer: &dyn Observer,
) -> Result<Option<Replayed>, Failure> {
    let mut archive = Reader::after(target, backup).await?;
    let entries = archive.last_index - backup.manifest.state.log_index;
    if entries == 0 {
        return Ok(None);
    }
    let failed =
        |error| replay_failure(error, |cause| broken(format!("the audit archive does not continue the history: {cause}")));
    observer.begin("replaying the archive", Amount::Entries(entries));
    while let Some(records) = archive.next().await? {
        records.iter().try_for_each(|record| verifier.feed(record).map(drop)).map_err(failed)?;
        observer.advance(records.len() as u64);
    }
    let replayed = verifier.check().map_err(failed)?;
    replayed.violations.first().map_or(Ok(()), |violation| Err(broken(format!("after the archived records, {violation}"))))?;
    Ok(Some(replayed))
}

/// The end of an archive, where the next segment starts.
pub(super) struct Tail {
    pub(super) last_index: u64,
    chain: Chain,
}

impl Tail {
    /// Returns `None` if the target has no backup to continue. A new archive starts after the
    /// oldest backup, so that it continues all of them.
    pub(super) async fn find(target: &Target, owner: &Owner) -> Result<Option<Self>, Failure> {
        // Read in this order, so that a backup that finishes meanwhile is in one of the two.
        let pending = catalog::read_manifests(target, PENDING).await?;
        let finished = catalog::entries(target, owner).await?;
        if finished.iter().all(|(_, backup)| backup.is_err()) {
            return Ok(None);
        }
        let mut states: Vec<_> =
            finished.into_iter().chain(pending).filter_map(|(_, it)| Some(it.ok()?.manifest.state)).collect();
        states.sort_by_key(|state| state.log_index);
        let oldest = &states[0];
        let mut segments = segments(target).await?;
        segments.sort_by_key(|segment| std::cmp::Reverse(segment.last_index));
        match segments.first().filter(|last| last.last_index > oldest.log_index) {
            Some(last) => {
                let records = last.read(target, &owner.cluster_id).await.map_err(|failure| match failure.code {
                    Code::VerificationFailed => {
                        Failure { next: "remove the segment; it is then written again".to_owned(), ..failure }
                    }
                    _ => failure,
                })?;
                let mut chain = Chain::from_anywhere();
                records
                    .iter()
                    .try_for_each(|record| chain.follow_unread(record).map(drop))
                    .map_err(|error| last.refused(error))?;
                Ok(Some(Self { last_index: last.last_index, chain }))
            }
            None => Ok(Some(Self { last_index: oldest.log_index, chain: chain_after(oldest)? })),
        }
    }

    /// Writes `records`, of which there is at least one, as the next segment.
    pub(super) async fn append(&mut self, target: &Target, owner: &Owner, records: Vec<Vec<u8>>) -> Result<(), Failure> {
        let mut chain = self.chain;
        for record in &records {
            chain.follow_unread(record).map_err(|error| other_history(target, error))?;
        }
        let (first_index, last_index) = (self.last_index + 1, self.last_index + records.len() as u64);
        let bytes = Content { version: VERSION, cluster_id: owner.cluster_id.clone(), records }.encode_to_vec();
        let segment = Segment { first_index, last_index, hash: hash_of(&bytes), size_bytes: bytes.len() as u64 };
        target.put(&segment.key(), bytes).await?;
        *self = Self { last_index, chain };
        Ok(())
    }
}

pub(super) fn other_history(target: &Target, cause: impl std::fmt::Display) -> Failure {
    let message = format!("this cluster's history does not continue the one in {target}: {cause}");
    Failure::new(Code::VerificationFailed, message, "find out whether the nodes were started on old copies of their disks")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reach_crosses_overlaps_and_stops_at_a_gap() {
        let segment = |(first_index, last_index)| Segment { first_index, last_index, hash: String::new(), size_bytes: 0 };
        let segments = [(3, 5), (6, 9), (6, 7), (8, 12), (14, 20)].map(segment);
        assert_eq!([1, 2, 7, 12, 13, 30].map(|index| reach(&segments, index)), [1, 12, 12, 12, 20, 30]);
    }
}
