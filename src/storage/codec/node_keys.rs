//! Encoding of the keys of the members' certificates.

use bytes::Bytes;
use stampede_domain::LedgerTime;
use stampede_domain::access::node_keys::{NodeKey, NodeKeyChange, NodeKeys};

use super::fixed_bytes;
use crate::{StorageError, proto};

const KEY: &str = "node key";

pub(super) fn change_to_proto(change: &NodeKeyChange) -> proto::NodeKeyChange {
    proto::NodeKeyChange {
        public_key_blake3: Bytes::copy_from_slice(&change.public_key),
        expires_at_ms: change.expires_at.0,
        presented_by: change.presented_by,
    }
}

pub(super) fn change_from_proto(
    change: &proto::NodeKeyChange,
) -> Result<NodeKeyChange, StorageError> {
    let public_key = fixed_bytes(KEY, "public_key_blake3", &change.public_key_blake3)?;
    Ok(NodeKeyChange {
        public_key,
        expires_at: LedgerTime(change.expires_at_ms),
        presented_by: change.presented_by,
    })
}

pub(super) fn keys_to_proto(keys: &NodeKeys) -> Vec<proto::NodeKeyRecord> {
    let records = keys.0.iter().map(|(public_key, key)| proto::NodeKeyRecord {
        public_key_blake3: Bytes::copy_from_slice(public_key),
        expires_at_ms: key.expires_at.0,
        holders: key.holders.iter().copied().collect(),
        users: key.users.iter().copied().collect(),
        refused: key.is_refused,
    });
    records.collect()
}

pub(super) fn keys_from_proto(records: &[proto::NodeKeyRecord]) -> Result<NodeKeys, StorageError> {
    let keys = records.iter().map(|record| {
        let key = NodeKey {
            expires_at: LedgerTime(record.expires_at_ms),
            holders: record.holders.iter().copied().collect(),
            users: record.users.iter().copied().collect(),
            is_refused: record.refused,
        };
        Ok((fixed_bytes(KEY, "public_key_blake3", &record.public_key_blake3)?, key))
    });
    keys.collect::<Result<_, StorageError>>().map(NodeKeys)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    #[test]
    fn stored_forms_are_fixed_and_read_back() {
        let presented =
            NodeKeyChange { public_key: [7; 32], expires_at: LedgerTime(9), presented_by: Some(3) };
        let mut keys = NodeKeys::default();
        let key_and_expiry = format!("0a20{}1009", "07".repeat(32));
        for (change, rest) in
            [(presented, "1803"), (NodeKeyChange { presented_by: None, ..presented }, "")]
        {
            let stored = change_to_proto(&change);
            assert_eq!(hex::encode(stored.encode_to_vec()), format!("{key_and_expiry}{rest}"));
            assert_eq!(change_from_proto(&stored).unwrap(), change);
            keys.apply(change, LedgerTime(1));
        }
        let stored = keys_to_proto(&keys);
        assert_eq!(
            hex::encode(stored[0].encode_to_vec()),
            format!("{key_and_expiry}1a01032201032801")
        );
        assert_eq!(keys_from_proto(&stored).unwrap(), keys);
    }
}
