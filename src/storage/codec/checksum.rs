//! Checksums of log entries: a CRC-32C of the payload, the term and the index.
//!
//! The checksum is a field outside the payload, so audit records and state digests do not depend on
//! it, and older nodes ignore it. Its definition is a stored format, and never changes.

use bytes::Bytes;
use crc32c::{crc32c, crc32c_append};
use prost::Message as _;

use super::corrupt;
use crate::proto::LogEntry;
use crate::proto::log_entry::Payload;
use crate::{LogPosition, StorageError};

/// Returns the part of an entry's checksum that is known before the entry has a position.
#[must_use]
pub fn payload_checksum(payload: &Payload) -> u32 {
    match payload {
        Payload::Blank(_) => crc32c(b"b"),
        Payload::Commands(batch) => crc32c_append(crc32c(b"c"), batch),
        Payload::Membership(membership) => crc32c_append(crc32c(b"m"), &membership.encode_to_vec()),
    }
}

/// Returns an entry's checksum, by extending the result of [`payload_checksum`] with the entry's
/// position.
#[must_use]
pub fn entry_checksum(payload_checksum: u32, position: LogPosition) -> u32 {
    let with_term = crc32c_append(payload_checksum, &position.term.to_le_bytes());
    crc32c_append(with_term, &position.index.to_le_bytes())
}

/// Whether the entry has a checksum, and matches it.
#[must_use]
pub fn matches_checksum(entry: &LogEntry) -> bool {
    let LogEntry { position: Some(position), payload: Some(payload), checksum } = entry else {
        return false;
    };
    *checksum == Some(entry_checksum(payload_checksum(payload), *position))
}

/// Decodes the log's record of `index`, and checks it. The entry's commands share the memory of
/// `record`.
pub(crate) fn decode_log_record(index: u64, record: &Bytes) -> Result<LogEntry, StorageError> {
    let what = || format!("log record {index}");
    let entry = LogEntry::decode(record.clone()).map_err(|error| corrupt(&what(), error))?;
    let is_intact = match entry.checksum {
        Some(_) => matches_checksum(&entry),
        // Older releases wrote no checksum, and no unknown fields either. Extra bytes therefore
        // mean that damage has made the checksum field unrecognisable.
        None => entry.encoded_len() == record.len(),
    };
    if !is_intact {
        return Err(corrupt(&what(), "its checksum is wrong"));
    }
    Ok(entry)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::{Blank, MemberNode, Membership, VoterSet};

    const POSITION: LogPosition = LogPosition { term: 3, index: 300 };

    fn entry(payload: Payload) -> LogEntry {
        let checksum = entry_checksum(payload_checksum(&payload), POSITION);
        LogEntry { position: Some(POSITION), payload: Some(payload), checksum: Some(checksum) }
    }

    fn samples() -> [LogEntry; 3] {
        let node = MemberNode {
            node_id: 1,
            peer_address: "a:1".to_owned(),
            client_address: "a:2".to_owned(),
        };
        let voter_sets = vec![VoterSet { node_ids: vec![1] }];
        [
            entry(Payload::Blank(Blank {})),
            entry(Payload::Commands((0..200_u8).collect())),
            entry(Payload::Membership(Membership { voter_sets, nodes: vec![node] })),
        ]
    }

    fn decoded(record: Vec<u8>) -> Result<LogEntry, StorageError> {
        decode_log_record(POSITION.index, &Bytes::from(record))
    }

    #[test]
    fn every_flipped_bit_of_a_record_is_corruption() {
        for entry in samples() {
            let record = entry.encode_to_vec();
            assert_eq!(decoded(record.clone()), Ok(entry));
            for bit in 0..8 * record.len() {
                let mut damaged = record.clone();
                damaged[bit / 8] ^= 1 << (bit % 8);
                let read = decoded(damaged);
                assert!(matches!(read, Err(StorageError::Corrupt { .. })), "bit {bit}: {read:?}");
            }
        }
    }

    #[test]
    fn record_of_an_older_release_needs_no_checksum() {
        for entry in samples() {
            let older = LogEntry { checksum: None, ..entry };
            assert_eq!(decoded(older.encode_to_vec()), Ok(older));
        }
    }

    #[test]
    fn checksums_are_frozen() {
        let checksums = samples().map(|entry| entry.checksum.unwrap());
        assert_eq!(checksums, [0x1340_2b3e, 0xa2ae_ee7d, 0x757a_50b8]);
    }
}
