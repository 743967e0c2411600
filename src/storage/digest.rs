//! State digest: an incrementally maintained hash of the ledger's contents.
//!
//! The digest is the sum, in four wrapping 64-bit lanes, of the BLAKE3 hash of every record in the
//! totals, series, orders, payments, refunds, stampings, policies, corrections and the later tables
//! that are not indexes. It covers the real ledger and each drill's ledger. Each hash covers the
//! stored key, which starts with the table's tag, and the stored value. The audit trail counts as
//! one record: its head, which commits to all the others.
//!
//! A sum supports removal as well as insertion. An entry therefore costs two hashes per changed
//! record, whatever the size of the ledger, and the order of writes does not matter. The digest is
//! updated per log entry from the entry's net effect, so nodes that batch entries differently
//! agree.
//!
//! It detects replicas that hold different records at the same log index, whatever the cause: a
//! lost write, a bit flip that passed RocksDB's checksums, a non-deterministic rule, or a snapshot
//! install that left data behind. It does not detect:
//!
//! - errors in indexes, which are derived from the records (`ledger/indexes/check.rs`);
//! - corruption of a record that is never read again, until a scan (`LedgerScan`) reads it;
//! - forgery. An attacker who can choose records can make their hashes sum to any value, so
//!   authenticity depends on protecting the disk and the peer connections.

use std::borrow::Borrow;

use stampede_domain::Change;
use stampede_domain::ledger::Visitor;

use super::keys::{Key, StoredRecord};
use super::{AuditHash, StateDigest, keys, limits};

/// A record in its stored form.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EncodedRecord {
    pub key: Vec<u8>,
    /// Empty if the record is removed. No record has an empty encoding.
    pub value: Vec<u8>,
}

impl EncodedRecord {
    #[must_use]
    pub fn of(change: &Change) -> Self {
        let value = Vec::with_capacity(limits::RECORD_BYTES_TYPICAL);
        let mut record = Self { key: Vec::new(), value };
        record.encode(change);
        record
    }

    /// Overwrites this record with the encoding of `change`, and reuses its allocations.
    pub(super) fn encode(&mut self, change: &Change) {
        self.key.clear();
        self.value.clear();
        if let (Some(drill), _) = change.in_ledger() {
            self.key.extend_from_slice(&Key::in_drill(drill, &[]));
        }
        change.visit(self);
    }
}

impl<R: StoredRecord> Visitor<R> for EncodedRecord {
    fn put(&mut self, record: &R) {
        self.key.extend_from_slice(&Key::of::<R>(record.primary_key().borrow()));
        record.write(&mut self.value);
    }

    fn remove(&mut self, key: &R::Key) {
        self.key.extend_from_slice(&Key::of::<R>(key));
    }
}

fn record_hash(key: &[u8], value: &[u8]) -> [u64; 4] {
    // The length prefix makes the boundary between key and value unambiguous.
    let prefix = (key.len() as u64).to_le_bytes();
    // Most records are short, and hashing them in one piece is cheaper.
    let hash = match [0; 256].get_mut(..prefix.len() + key.len() + value.len()) {
        Some(joined) => {
            let (head, tail) = joined.split_at_mut(prefix.len() + key.len());
            head[..prefix.len()].copy_from_slice(&prefix);
            head[prefix.len()..].copy_from_slice(key);
            tail.copy_from_slice(value);
            blake3::hash(joined)
        }
        None => blake3::Hasher::new().update(&prefix).update(key).update(value).finalize(),
    };
    StateDigest::from_bytes(*hash.as_bytes()).0
}

impl StateDigest {
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        for (lane, hash) in self.0.iter_mut().zip(record_hash(key, value)) {
            *lane = lane.wrapping_add(hash);
        }
    }

    pub fn remove(&mut self, key: &[u8], value: &[u8]) {
        for (lane, hash) in self.0.iter_mut().zip(record_hash(key, value)) {
            *lane = lane.wrapping_sub(hash);
        }
    }

    /// Replaces the value at `key`. `old` is `None` for a new record, and `new` is empty for a
    /// removed one.
    pub fn replace(&mut self, key: &[u8], old: Option<&[u8]>, new: &[u8]) {
        if let Some(old) = old {
            self.remove(key, old);
        }
        if !new.is_empty() {
            self.add(key, new);
        }
    }

    /// Replaces the audit head. The genesis hash means no records, and adds nothing to the digest.
    pub fn replace_audit_head(&mut self, old: AuditHash, new: AuditHash) {
        let key = keys::Table::Audit.start();
        if old != AuditHash::GENESIS {
            self.remove(&key, old.as_bytes());
        }
        if new != AuditHash::GENESIS {
            self.add(&key, new.as_bytes());
        }
    }

    #[must_use]
    pub fn to_bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        for (chunk, lane) in bytes.chunks_exact_mut(8).zip(self.0) {
            chunk.copy_from_slice(&lane.to_le_bytes());
        }
        bytes
    }

    #[must_use]
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        let mut lanes = [0; 4];
        for (lane, chunk) in lanes.iter_mut().zip(bytes.chunks_exact(8)) {
            *lane = u64::from_le_bytes(chunk.try_into().expect("chunks_exact gives eight bytes"));
        }
        Self(lanes)
    }
}

/// 64 lower-case hexadecimal digits.
impl std::fmt::Display for StateDigest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.to_bytes().iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}
