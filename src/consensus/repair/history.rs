//! Comparison of two histories, which tells a fork from divergence.
//!
//! Each audit record holds the hash of the one before, so equal records mean equal histories up to
//! there. If two records at one index hold different entries, the history has forked. If they hold
//! the same entry and still differ, one ledger has diverged.

use bytes::Bytes;
use prost::Message as _;
use stampede_storage::codec::corrupt;
use stampede_storage::proto::AuditRecord;
use stampede_storage::proto::audit_record::Body;
use stampede_storage::{AuditHash, LogPosition, StorageError};

use crate::proto::HistoryPoint;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Comparison {
    /// The entries are the same up to this log index.
    SameEntries(u64),
    /// The entries at this log index differ.
    Forked(u64),
}

/// Describes the stored audit record of log index `index`.
pub(crate) fn point(index: u64, record: Vec<u8>) -> Result<HistoryPoint, StorageError> {
    let record_hash = Bytes::copy_from_slice(AuditHash::of(&record).as_bytes());
    let mut record =
        AuditRecord::decode(Bytes::from(record)).map_err(|error| corrupt("audit record", error))?;
    let entry = match record.body.take() {
        Some(Body::Commands(audited)) => audited.batch.to_vec(),
        Some(Body::Membership(membership)) => membership.encode_to_vec(),
        Some(Body::Blank(_)) | None => Vec::new(),
    };
    let term = record.position.unwrap_or_default().term;
    Ok(HistoryPoint {
        index,
        term,
        record_hash,
        entry_hash: Bytes::copy_from_slice(blake3::hash(&entry).as_bytes()),
    })
}

/// Compares two histories up to `index`. `points` returns the points of both histories at an index.
/// The result is `None` if a point is unavailable.
pub(crate) async fn compare<F>(index: u64, points: impl Fn(u64) -> F) -> Option<Comparison>
where
    F: Future<Output = Option<[HistoryPoint; 2]>>,
{
    // Binary search: the first differing record, if there is one, is within `candidates`.
    let mut candidates = 0..index + 1;
    let mut at = index;
    while !candidates.is_empty() {
        let [ours, theirs] =
            points(at).await.filter(|both| both.iter().all(|point| point.index == at))?;
        if (ours.term, &ours.entry_hash) != (theirs.term, &theirs.entry_hash) {
            return Some(Comparison::Forked(at));
        }
        candidates = if ours.record_hash == theirs.record_hash {
            at + 1..candidates.end
        } else {
            candidates.start..at
        };
        at = candidates.start.midpoint(candidates.end);
    }
    Some(Comparison::SameEntries(index))
}

/// Whether the two positions cannot be in the same log, where terms never fall as indexes rise.
pub(crate) const fn contradicts(one: LogPosition, other: LogPosition) -> bool {
    one.index <= other.index && one.term > other.term
        || one.index >= other.index && one.term < other.term
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// Each letter is an entry. A capital is the same entry with another outcome.
    fn compared(ours: &str, theirs: &str) -> Option<Comparison> {
        let point = |history: &str, index: u64| {
            let records = history.get(..=usize::try_from(index).unwrap())?;
            let entry_hash = records[records.len() - 1..].to_lowercase().into();
            Some(HistoryPoint {
                index,
                term: 1,
                record_hash: records.to_owned().into(),
                entry_hash,
            })
        };
        let points = |index| async move { Some([point(ours, index)?, point(theirs, index)?]) };
        compare(ours.len() as u64 - 1, points).now_or_never().unwrap()
    }

    #[test]
    fn fork_is_found_wherever_it_begins_and_divergence_is_none() {
        let ours = "abcdefghi";
        for at in 0..ours.len() {
            let with = |letter: &str| format!("{}{letter}{}", &ours[..at], &ours[at + 1..]);
            assert_eq!(compared(ours, &with("x")), Some(Comparison::Forked(at as u64)));
            assert_eq!(
                compared(ours, &with(&ours[at..=at].to_uppercase())),
                Some(Comparison::SameEntries(8))
            );
        }
        assert_eq!(
            (compared(ours, ours), compared(ours, "abc")),
            (Some(Comparison::SameEntries(8)), None)
        );
    }

    #[test]
    fn terms_never_fall_along_a_log() {
        let committed = LogPosition { term: 3, index: 10 };
        let fits = |term, index| !contradicts(LogPosition { term, index }, committed);
        assert!(fits(3, 10) && fits(3, 4) && fits(2, 9) && fits(3, 11) && fits(4, 11));
        assert!(!fits(4, 10) && !fits(2, 10) && !fits(4, 9) && !fits(2, 11));
    }
}
