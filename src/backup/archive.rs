//! Audit archive: segments of consecutive audit records that continue the backups of a target.
//!
//! Segments may overlap, because two nodes can archive at once around a change of leader. Both
//! write committed records, so the overlap is identical. A repair adds an overlap too, so a reader
//! tries every segment that has the next record.

use std::collections::VecDeque;
use std::io::Read as _;
use std::ops::RangeInclusive;

use prost::Message as _;
use stampede_base::exit::{Code, Failure};
use stampede_storage::audit::Chain;
use stampede_storage::codec::decode_audit_link;
use stampede_storage::offline::{Replayed, Verifier};
use stampede_storage::{AuditHash, LogPosition};

use super::encryption::{self, Recipients};
use super::manifest::{Backup, ENCRYPTED_VERSION, State, VERSION, check_version};
use super::target::{AUDIT, Target};
use super::verify::replay_failure;
use super::{Amount, Observer, hash_of, is_hash};
use crate::limits::ARCHIVE_SEARCH_FACTOR;

#[derive(Clone, PartialEq, prost::Message)]
struct Content {
    #[prost(uint32, tag = "1")]
    version: u32,
    #[prost(string, tag = "2")]
    cluster_id: String,
    /// The records exactly as the ledger stores them, because their hashes cover these bytes.
    #[prost(bytes = "vec", repeated, tag = "3")]
    records: Vec<Vec<u8>>,
    /// Set only in an encrypted segment: the hash of the preceding record, then each record's hash.
    #[prost(bytes = "vec", repeated, tag = "4")]
    hashes: Vec<Vec<u8>>,
    /// The encryption of the whole plain segment. If this is set, `records` is empty.
    #[prost(bytes = "vec", tag = "5")]
    encrypted: Vec<u8>,
}

/// The audit hashes of a segment, which can be read without a key.
pub(super) struct Links {
    pub(super) cluster_id: String,
    first_index: u64,
    /// One hash for each record, starting with the record before `first_index`.
    hashes: Vec<AuditHash>,
}

impl Links {
    pub(super) fn at(&self, log_index: u64) -> Option<AuditHash> {
        let offset = log_index.checked_add(1)?.checked_sub(self.first_index)?;
        self.hashes.get(usize::try_from(offset).ok()?).copied()
    }
}

/// Returns the hash of the record that precedes `records`, followed by the hash of each record.
fn hashes_of(records: &[Vec<u8>]) -> Option<Vec<AuditHash>> {
    let (_, previous) = decode_audit_link(records.first()?).ok()?;
    Some(
        std::iter::once(previous)
            .chain(records.iter().map(|record| AuditHash::of(record)))
            .collect(),
    )
}

/// A segment, as its name describes it.
#[derive(Debug, Clone)]
pub struct Segment {
    pub first_index: u64,
    pub last_index: u64,
    hash: String,
    pub(super) key_set: Option<String>,
    pub size_bytes: u64,
}

impl Segment {
    pub fn key(&self) -> String {
        let suffix = encryption::suffix(self.key_set.as_deref());
        format!("{AUDIT}/{:020}-{:020}-{}{suffix}", self.first_index, self.last_index, self.hash)
    }

    pub(super) fn title(&self) -> String {
        format!("audit segment {}", self.key())
    }

    fn parse(name: &str, size_bytes: u64) -> Option<Self> {
        let (name, key_set) = encryption::split_suffix(name);
        let (first, rest) = name.split_once('-')?;
        let (last, hash) = rest.split_once('-').filter(|(_, hash)| is_hash(hash))?;
        let hash = hash.to_owned();
        let key_set = key_set.map(str::to_owned);
        Some(Self {
            first_index: first.parse().ok()?,
            last_index: last.parse().ok()?,
            hash,
            key_set,
            size_bytes,
        })
    }

    fn refused(&self, cause: impl std::fmt::Display) -> Failure {
        broken(format!("{} {cause}", self.title()))
    }

    /// Writes consecutive records of a ledger, of which there is at least one.
    pub(super) async fn write(
        target: &Target,
        cluster_id: &str,
        records: Vec<Vec<u8>>,
        recipients: &Recipients,
    ) -> Result<Self, Failure> {
        let mut chain = Chain::from_anywhere();
        let positions =
            records.iter().map(|record| chain.follow_unread(record)).collect::<Result<Vec<_>, _>>();
        let positions = positions.map_err(|error| {
            Failure::new(
                Code::Failed,
                format!("cannot archive this node's {error}"),
                "run `stampede check invariants` on it",
            )
        })?;
        let first_index = positions[0].index;
        let last_index = positions[positions.len() - 1].index;
        let mut content = Content {
            version: VERSION,
            cluster_id: cluster_id.to_owned(),
            records,
            ..Content::default()
        };
        if let Some(mut encryption) = recipients.encrypt() {
            let hashes = hashes_of(&content.records)
                .into_iter()
                .flatten()
                .map(|hash| hash.0.to_vec())
                .collect();
            let encrypted =
                [encryption.push(&content.encode_to_vec()), encryption.finish()].concat();
            content = Content {
                version: ENCRYPTED_VERSION,
                records: Vec::new(),
                hashes,
                encrypted,
                ..content
            };
        }
        let bytes = content.encode_to_vec();
        let hash = hash_of(&bytes);
        let size_bytes = bytes.len() as u64;
        let segment =
            Self { first_index, last_index, hash, key_set: recipients.key_set(), size_bytes };
        target.put(&segment.key(), bytes).await?;
        Ok(segment)
    }

    /// Reads the segment, and checks it against its name.
    async fn load(&self, target: &Target) -> Result<(Content, Links), Failure> {
        let bytes = target.get(&self.key()).await?.ok_or_else(|| self.refused("is missing"))?;
        if hash_of(&bytes) != self.hash {
            return Err(self.refused("is truncated or altered: it differs from its hash"));
        }
        let content = Content::decode(bytes)
            .map_err(|error| self.refused(format_args!("is unreadable: {error}")))?;
        check_version(&self.key(), content.version)?;
        let hashes = match content.version {
            ENCRYPTED_VERSION => content
                .hashes
                .iter()
                .map(|hash| hash.as_slice().try_into().ok().map(AuditHash))
                .collect(),
            _ => hashes_of(&content.records),
        };
        let hashes: Vec<AuditHash> =
            hashes.ok_or_else(|| self.refused("is unreadable: it has no valid audit hashes"))?;
        let links =
            Links { cluster_id: content.cluster_id.clone(), first_index: self.first_index, hashes };
        Ok((content, links))
    }

    async fn load_for_cluster(
        &self,
        target: &Target,
        cluster_id: &str,
    ) -> Result<(Content, Links), Failure> {
        let (content, links) = self.load(target).await?;
        if content.cluster_id != cluster_id {
            return Err(self.refused(format_args!(
                "is foreign: it is of cluster {}, not {cluster_id}",
                content.cluster_id
            )));
        }
        let records = links.hashes.len().saturating_sub(1) as u64;
        let span = self.last_index.checked_sub(self.first_index);
        let records_in_name = span.and_then(|span| span.checked_add(1));
        if records_in_name != Some(records) {
            return Err(
                self.refused(format_args!("has {records} records, which its name contradicts"))
            );
        }
        Ok((content, links))
    }

    /// Checks the stored bytes. It needs no key.
    pub(super) async fn check(&self, target: &Target, cluster_id: &str) -> Result<(), Failure> {
        self.load_for_cluster(target, cluster_id).await.map(drop)
    }

    /// Returns `None` if the segment is gone or damaged.
    pub(super) async fn links(&self, target: &Target) -> Result<Option<Links>, Failure> {
        match self.load(target).await {
            Ok((_, links)) => Ok(Some(links)),
            Err(failure) if failure.code == Code::VerificationFailed => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// Returns the hash of the last record, or `None` if the segment is gone or damaged. This needs
    /// no decryption key.
    pub async fn last_hash(&self, target: &Target) -> Result<Option<AuditHash>, Failure> {
        Ok(self.links(target).await?.and_then(|links| links.at(self.last_index)))
    }

    /// Returns the segment's records. Fails with [`Code::VerificationFailed`] if the segment is
    /// damaged or belongs to another cluster, and with [`Code::Denied`] if no private key fits.
    pub async fn read(&self, target: &Target, cluster_id: &str) -> Result<Vec<Vec<u8>>, Failure> {
        let (content, links) = self.load_for_cluster(target, cluster_id).await?;
        if content.version != ENCRYPTED_VERSION {
            return Ok(content.records);
        }
        let mut plain = Vec::new();
        let read = target
            .identities()
            .decrypt(&self.title(), content.encrypted.as_slice())?
            .read_to_end(&mut plain);
        read.map_err(|error| self.refused(format_args!("cannot be decrypted: {error}")))?;
        let records =
            Content::decode(plain.as_slice()).map(|plain| plain.records).unwrap_or_default();
        if hashes_of(&records) != Some(links.hashes) {
            return Err(self.refused("is altered: its decrypted records differ from its hashes"));
        }
        Ok(records)
    }
}

fn broken(message: String) -> Failure {
    let next = "take a new backup, which contains every earlier record; --no-archive verifies \
                this backup alone";
    Failure::new(Code::VerificationFailed, message, next)
}

/// Returns the segments of a target, ordered by their first index.
///
/// # Errors
/// The target cannot be read.
pub async fn segments(target: &Target) -> Result<Vec<Segment>, Failure> {
    Ok(target
        .list(AUDIT)
        .await?
        .iter()
        .filter_map(|object| Segment::parse(&object.name, object.size_bytes))
        .collect())
}

/// Returns the segments from some point to the archive's end, without their sizes. The search goes
/// back from the log index `near` in growing steps, until it has a segment that can be read.
pub(super) async fn last_segments(target: &Target, near: u64) -> Result<Vec<Segment>, Failure> {
    let mut span = ARCHIVE_SEARCH_FACTOR;
    loop {
        let from = near.saturating_sub(span);
        let names = target.names_after(AUDIT, &format!("{from:020}")).await?;
        let segments: Vec<Segment> = names.iter().filter_map(|it| Segment::parse(it, 0)).collect();
        if from == 0 {
            return Ok(segments);
        }
        if let Some(first) = segments.first()
            && first.links(target).await?.is_some()
        {
            return Ok(segments);
        }
        span = span.saturating_mul(ARCHIVE_SEARCH_FACTOR);
    }
}

/// Returns when each of the last `count` segments was written, in Unix milliseconds.
pub async fn last_written_at(target: &Target, count: usize) -> Result<Vec<u64>, Failure> {
    let mut objects = target.list(AUDIT).await?;
    objects.retain(|object| Segment::parse(&object.name, object.size_bytes).is_some());
    Ok(objects[objects.len().saturating_sub(count)..]
        .iter()
        .map(|object| object.modified_at_ms)
        .collect())
}

/// Returns the last log index of the unbroken run of archived records after `log_index`. For
/// example, with the segments 1-5, 6-9 and 12-15, the result for index 3 is 9.
#[must_use]
pub fn reach(segments: &[Segment], log_index: u64) -> u64 {
    let extend = |end: u64, next: &Segment| {
        if next.first_index.saturating_sub(1) <= end { end.max(next.last_index) } else { end }
    };
    segments.iter().fold(log_index, extend)
}

/// Returns the log indexes above `after`, up to `through`, that `segments` lack. The segments must
/// be ordered by their first index.
pub fn gaps<'a>(
    segments: impl IntoIterator<Item = &'a Segment>,
    after: u64,
    through: u64,
) -> Vec<RangeInclusive<u64>> {
    let mut gaps = Vec::new();
    let mut end = after;
    for segment in segments.into_iter().take_while(|segment| segment.first_index <= through) {
        if segment.first_index.saturating_sub(1) > end {
            gaps.push(end + 1..=segment.first_index - 1);
        }
        end = end.max(segment.last_index);
    }
    if end < through {
        gaps.push(end + 1..=through);
    }
    gaps
}

/// Reader of the archived records after a backup, one segment at a time.
pub struct Reader<'a> {
    target: &'a Target,
    backup: &'a Backup,
    segments: VecDeque<Segment>,
    chain: Chain,
    next_index: u64,
    /// The last log index of the archive, or of the backup if that is higher.
    pub last_index: u64,
}

impl<'a> Reader<'a> {
    /// # Errors
    /// The target cannot be read.
    pub async fn after(target: &'a Target, backup: &'a Backup) -> Result<Self, Failure> {
        let segments = segments(target).await?;
        let state = &backup.manifest.state;
        let last_index =
            segments.iter().map(|segment| segment.last_index).fold(state.log_index, u64::max);
        let chain = chain_after(state)?;
        let next_index = state.log_index + 1;
        Ok(Self { target, backup, segments: segments.into(), chain, next_index, last_index })
    }

    /// Returns the next records as they are stored, or `None` at the end.
    ///
    /// # Errors
    /// A segment is missing, damaged or foreign, or does not continue the backup's hash chain.
    pub async fn next(&mut self) -> Result<Option<Vec<Vec<u8>>>, Failure> {
        let next = self.next_index;
        while self.segments.front().is_some_and(|segment| segment.last_index < next) {
            self.segments.pop_front();
        }
        let Some(first) = self.segments.front() else { return Ok(None) };
        let last = first.first_index.saturating_sub(1);
        let id = &self.backup.id;
        let mut failure = broken(format!(
            "the audit archive lacks records {next} to {last}, which follow backup {id}"
        ));
        for segment in self
            .segments
            .iter()
            .take_while(|it| it.first_index <= next)
            .filter(|it| it.last_index >= next)
        {
            match segment.read(self.target, &self.backup.manifest.cluster_id).await {
                Ok(records) => {
                    let records =
                        (segment.first_index..).zip(records).filter(|(index, _)| *index >= next);
                    let records: Vec<_> = records.map(|(_, record)| record).collect();
                    let linked = records
                        .iter()
                        .try_for_each(|record| self.chain.follow_unread(record).map(drop));
                    linked.map_err(|error| {
                        segment.refused(format_args!("does not continue the history: {error}"))
                    })?;
                    self.next_index = segment.last_index + 1;
                    return Ok(Some(records));
                }
                Err(latest) if failure.code == Code::VerificationFailed => failure = latest,
                // An earlier segment failed for a reason other than damage, such as a missing key.
                // That segment may be intact, so its failure is the one to report.
                Err(_) => {}
            }
        }
        Err(failure)
    }
}

fn chain_after(state: &State) -> Result<Chain, Failure> {
    let invalid =
        || broken(format!("the backup at log index {} has an invalid audit head", state.log_index));
    let head = state.audit_hash().ok_or_else(invalid)?;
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
    let failed = |error| {
        replay_failure(error, |cause| {
            broken(format!("the audit archive does not continue the history: {cause}"))
        })
    };
    observer.begin("replaying the archive", Amount::Entries(entries));
    while let Some(records) = archive.next().await? {
        records.iter().try_for_each(|record| verifier.feed(record).map(drop)).map_err(failed)?;
        observer.advance(records.len() as u64);
    }
    observer.begin("checking the invariants", Amount::Unknown);
    let replayed = verifier.check().map_err(failed)?;
    replayed.violations.first().map_or(Ok(()), |violation| {
        Err(broken(format!("after the archived records, {violation}")))
    })?;
    Ok(Some(replayed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reach_crosses_overlaps_and_stops_at_a_gap() {
        let segment = |(first_index, last_index)| Segment {
            first_index,
            last_index,
            hash: String::new(),
            key_set: None,
            size_bytes: 0,
        };
        let segments = [(3, 5), (6, 9), (6, 7), (8, 12), (14, 20)].map(segment);
        assert_eq!(
            [1, 2, 7, 12, 13, 30].map(|index| reach(&segments, index)),
            [1, 12, 12, 12, 20, 30]
        );
        assert_eq!(gaps(&segments, 1, 22), [2..=2, 13..=13, 21..=22]);
        assert_eq!(
            [gaps(&segments, 7, 13), gaps(&segments, 13, 20), gaps(&segments, 30, 20)].concat(),
            [13..=13]
        );
    }
}
