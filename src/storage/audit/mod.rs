//! Audit trail: one hash-chained record per log entry, from index 0, kept as long as the ledger.
//!
//! The Raft log is purged once a snapshot covers it, and the ledger keeps only the latest state of
//! each order. The audit trail keeps every command with its outcome, including refusals and
//! replays. It is part of the ledger: a record is written in the same batch as the entry's changes,
//! and every snapshot contains all records.
//!
//! Each record contains the BLAKE3 hash of the previous one. The newest hash (the *head*) therefore
//! commits to the whole history: changing, removing or inserting a record changes the head. The
//! state digest covers the head, so replicas with different histories have different digests. An
//! `audit_head` saved elsewhere on an earlier day proves any later rewrite. Without a saved head,
//! the chain cannot show that its owner rebuilt all of it.

mod replay;

pub(super) use replay::difference;
pub use replay::{Replay, ReplayError};

pub use super::audit_record::{AuditBody, AuditHash, AuditRecord, AuditedCommand};
use super::codec::{corrupt, decode_audit_link, decode_audit_record};
use super::{LogPosition, StorageError};

/// Verifies the hash chain record by record, and stops at the first record that breaks it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Chain {
    /// The index that the next record must have. If it is `None`, the chain may start at any
    /// record.
    next_index: Option<u64>,
    head: AuditHash,
    /// The term of the newest record. Terms never decrease along the chain.
    term: u64,
}

impl Chain {
    /// Starts at the record of index 0.
    #[must_use]
    pub const fn from_genesis() -> Self {
        Self { next_index: Some(0), head: AuditHash::GENESIS, term: 0 }
    }

    /// Starts after the record at `position`, whose hash is `head`.
    #[must_use]
    pub const fn behind(position: LogPosition, head: AuditHash) -> Self {
        // Saturating is safe, because no real log reaches index `u64::MAX`. A record that claims to
        // follow that index fails the link check.
        Self { next_index: Some(position.index.saturating_add(1)), head, term: position.term }
    }

    /// Starts at any record, and trusts the previous hash that it contains.
    #[must_use]
    pub const fn from_anywhere() -> Self {
        Self { next_index: None, head: AuditHash::GENESIS, term: 0 }
    }

    /// The hash of the newest record.
    #[must_use]
    pub const fn head(&self) -> AuditHash {
        self.head
    }

    /// Decodes the next record and verifies its link.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] if `bytes` are not an audit record, or not the next one.
    pub fn follow(&mut self, bytes: &[u8]) -> Result<AuditRecord, StorageError> {
        let record = decode_audit_record(bytes)?;
        self.link(record.position, record.previous, bytes)?;
        Ok(record)
    }

    /// Like [`Self::follow`], but decodes only the link. The record's hash covers the rest.
    ///
    /// # Errors
    /// As [`Self::follow`].
    pub fn follow_unread(&mut self, bytes: &[u8]) -> Result<LogPosition, StorageError> {
        let (position, previous) = decode_audit_link(bytes)?;
        self.link(position, previous, bytes)?;
        Ok(position)
    }

    fn link(
        &mut self,
        position: LogPosition,
        previous: AuditHash,
        bytes: &[u8],
    ) -> Result<(), StorageError> {
        let what = || format!("audit record {}", position.index);
        if let Some(expected) = self.next_index {
            if position.index != expected {
                return Err(corrupt(
                    &what(),
                    format_args!("expected record {expected} at this position"),
                ));
            }
            if previous != self.head {
                let cause = format_args!(
                    "links to hash {previous}, but the previous record has hash {}",
                    self.head
                );
                return Err(corrupt(&what(), cause));
            }
        }
        if position.term < self.term {
            return Err(corrupt(
                &what(),
                format_args!(
                    "has term {}, but the previous record has term {}",
                    position.term, self.term
                ),
            ));
        }
        *self = Self::behind(position, AuditHash::of(bytes));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::LedgerTime;

    use super::*;
    use crate::codec::encode_audit_record;

    fn blank(index: u64, previous: AuditHash) -> Vec<u8> {
        encode_audit_record(&AuditRecord {
            position: at(index),
            previous,
            ledger_time: LedgerTime(5),
            body: AuditBody::Blank,
        })
    }

    fn at(index: u64) -> LogPosition {
        LogPosition { term: 1, index }
    }

    fn three() -> [Vec<u8>; 3] {
        let first = blank(0, AuditHash::GENESIS);
        let second = blank(1, AuditHash::of(&first));
        let third = blank(2, AuditHash::of(&second));
        [first, second, third]
    }

    fn follow(mut chain: Chain, records: &[&Vec<u8>]) -> Result<AuditHash, StorageError> {
        let mut unread = chain;
        for record in records {
            let read = chain.follow(record);
            let passed = unread.follow_unread(record);
            // `follow_unread` must accept every record that `follow` accepts. It may accept more,
            // because it notices damage inside a record only at the next link.
            assert!(read.is_err() || passed.is_ok(), "{passed:?}");
            read?;
        }
        assert_eq!(chain, unread);
        Ok(chain.head())
    }

    #[test]
    fn head_is_hash_of_last_record() {
        let [first, second, third] = &three();
        let head = AuditHash::of(third);
        assert_eq!(follow(Chain::from_genesis(), &[first, second, third]), Ok(head));
        assert_eq!(follow(Chain::behind(at(0), AuditHash::of(first)), &[second, third]), Ok(head));
        assert_eq!(follow(Chain::from_anywhere(), &[second, third]), Ok(head));
    }

    #[test]
    fn missing_moved_or_changed_record_breaks_chain() {
        let [first, second, third] = &three();
        assert!(follow(Chain::from_genesis(), &[second]).is_err());
        assert!(follow(Chain::from_genesis(), &[first, third]).is_err());
        assert!(follow(Chain::from_genesis(), &[first, first]).is_err());
        assert!(follow(Chain::from_anywhere(), &[third, second]).is_err());
        let other = &blank(1, AuditHash([7; 32]));
        assert!(follow(Chain::from_genesis(), &[first, other]).is_err());
        assert!(follow(Chain::behind(at(0), AuditHash([7; 32])), &[second]).is_err());
        let earlier_term = Chain::behind(LogPosition { term: 2, index: 0 }, AuditHash::of(first));
        assert!(follow(earlier_term, &[second]).is_err());
        assert!(
            follow(Chain::from_anywhere(), &[&blank(u64::MAX, AuditHash::GENESIS)]).is_ok(),
            "the highest index must not overflow"
        );
        let mut flipped = second.clone();
        *flipped.last_mut().unwrap() ^= 1;
        assert!(follow(Chain::from_genesis(), &[first, &flipped, third]).is_err());
    }
}
