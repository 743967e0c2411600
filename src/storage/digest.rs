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

use stampede_domain::Change;

use super::codec::{
    encode_clerk_record, encode_correction, encode_endpoint, encode_order, encode_payment,
    encode_policy, encode_quota, encode_refund, encode_seals, encode_series, encode_stamping,
    encode_totals, write_order, write_payment, write_quota, write_stamping,
};
use super::keys::Key;
use super::{AuditHash, StateDigest, keys};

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
        match change {
            Change::Series(series) => {
                Self { key: keys::series(series.code), value: encode_series(series) }
            }
            Change::Order(order) => Self { key: keys::order(order.id), value: encode_order(order) },
            Change::Payment(payment) => {
                Self { key: keys::payment(&payment.name), value: encode_payment(payment) }
            }
            Change::Refund(refund) => {
                Self { key: keys::refund(&refund.payment), value: encode_refund(refund) }
            }
            Change::Stamping(stamping) => Self {
                key: keys::stamping(stamping.order, stamping.key()),
                value: encode_stamping(stamping),
            },
            Change::Policy(policy) => {
                Self { key: keys::policy(policy.terms.version()), value: encode_policy(policy) }
            }
            Change::Totals(totals) => {
                Self { key: keys::TOTALS.to_vec(), value: encode_totals(totals) }
            }
            Change::Correction(correction) => Self {
                key: keys::correction(correction.entry),
                value: encode_correction(correction),
            },
            Change::Seals(seals) => {
                Self { key: keys::seals(seals.series, seals.number), value: encode_seals(seals) }
            }
            Change::Quota(quota) => {
                Self { key: Key::quota(&quota.holder).to_vec(), value: encode_quota(quota) }
            }
            Change::Endpoint(endpoint) => {
                Self { key: keys::endpoint(endpoint.portal), value: encode_endpoint(endpoint) }
            }
            Change::QuotaRemoved(holder) => {
                Self { key: Key::quota(holder).to_vec(), value: Vec::new() }
            }
            Change::Approval(record) => Self {
                key: Key::clerk_record(&record.payment).to_vec(),
                value: encode_clerk_record(record),
            },
            Change::Drill(drill) => {
                let Self { key, value } = Self::of(&drill.1);
                Self { key: keys::in_ledger(Some(drill.0), key), value }
            }
            Change::PaymentRemoved(name) => Self { key: keys::payment(name), value: Vec::new() },
            Change::RefundRemoved(name) => Self { key: keys::refund(name), value: Vec::new() },
        }
    }

    /// Overwrites this record with the encoding of `change`. The records that sales and stampings
    /// write reuse the existing allocations.
    pub(super) fn encode(&mut self, change: &Change) {
        self.key.clear();
        self.value.clear();
        match change {
            Change::Order(order) => {
                self.key.extend_from_slice(&Key::order(order.id));
                write_order(&mut self.value, order);
            }
            Change::Payment(payment) => {
                self.key.extend_from_slice(&Key::payment(&payment.name));
                write_payment(&mut self.value, payment);
            }
            Change::Stamping(stamping) => {
                self.key.extend_from_slice(&Key::stamping(stamping.order, stamping.key()));
                write_stamping(&mut self.value, stamping);
            }
            Change::Quota(quota) => {
                self.key.extend_from_slice(&Key::quota(&quota.holder));
                write_quota(&mut self.value, quota);
            }
            Change::QuotaRemoved(holder) => self.key.extend_from_slice(&Key::quota(holder)),
            other => *self = Self::of(other),
        }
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
