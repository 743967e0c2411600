//! Encoding of the keys of the members' certificates.

use stampede_domain::LedgerTime;
use stampede_domain::access::node_keys::{NodeKey, NodeKeyChange, NodeKeys};

use super::Stored;
use crate::{StorageError, proto};

const KEY: &str = "node key";

stored! {
    NodeKeyChange as proto::NodeKeyChange, "node key" {
        public_key: public_key_blake3,
        expires_at: expires_at_ms,
        presented_by,
    }
}

pub(super) fn keys_to_proto(keys: &NodeKeys) -> Vec<proto::NodeKeyRecord> {
    let records = keys.0.iter().map(|(public_key, key)| proto::NodeKeyRecord {
        public_key_blake3: public_key.store(),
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
        Ok((load!(KEY, record.public_key_blake3)?, key))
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
            let stored: proto::NodeKeyChange = change.store();
            assert_eq!(hex::encode(stored.encode_to_vec()), format!("{key_and_expiry}{rest}"));
            assert_eq!(NodeKeyChange::load(&stored, KEY, "").unwrap(), change);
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
