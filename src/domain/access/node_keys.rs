//! Public keys of the members' certificates. They allow the peer port to refuse the certificate of
//! a removed member.
//!
//! A node's certificate names no node, and several nodes may share one. The leader therefore
//! records which keys each member presents.
//!
//! - A key that was never recorded is accepted, so a renewal needs no leader.
//! - A removed member's keys are refused once every remaining member is known to use another.
//! - A refusal is final. If it could end, a node that lags behind would refuse a leader that uses
//!   the key again, and so would never receive the entry that ends the refusal.

use std::collections::{BTreeMap, BTreeSet};

use super::PublicKeyHash;
use crate::LedgerTime;
use crate::limits::NODE_KEYS_MAX;

/// A change that records a member's key, or revokes a key. It needs feature level 2.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeKeyChange {
    pub public_key: PublicKeyHash,
    pub expires_at: LedgerTime,
    /// The member that presents the key from now on, or `None` to revoke the key.
    pub presented_by: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeKey {
    /// The latest expiry of a certificate with this key.
    pub expires_at: LedgerTime,
    /// The members that have ever presented this key, including removed members.
    pub holders: BTreeSet<u64>,
    /// The members that present this key now.
    pub users: BTreeSet<u64>,
    pub is_refused: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeKeys(pub BTreeMap<PublicKeyHash, NodeKey>);

/// What a member's removal means for its certificates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    Refused,
    /// The listed members still use one of the removed member's keys, so all of the removed
    /// member's keys stay accepted. Another of those keys may belong to a renewal of the shared
    /// certificate, which the listed members have not loaded yet.
    Shared(Vec<u64>),
    /// The keys of these members are not known yet.
    Undecided(Vec<u64>),
    NotRecorded,
}

impl NodeKeys {
    pub fn is_refused(&self, public_key: &PublicKeyHash) -> bool {
        self.0.get(public_key).is_some_and(|key| key.is_refused)
    }

    pub fn key_of(&self, node_id: u64) -> Option<&NodeKey> {
        self.0.values().find(|key| key.users.contains(&node_id))
    }

    /// Whether `change` is already recorded, so that [`Self::apply`] would add nothing.
    pub fn has(&self, change: &NodeKeyChange) -> bool {
        let is_noted = |key: &NodeKey| {
            change.presented_by.map_or(key.is_refused, |node_id| key.users.contains(&node_id))
        };
        self.0
            .get(&change.public_key)
            .is_some_and(|key| key.expires_at >= change.expires_at && is_noted(key))
    }

    /// Records a change, and is idempotent. Call [`Self::settle`] afterwards.
    pub fn apply(&mut self, change: NodeKeyChange, now: LedgerTime) {
        self.0.retain(|_, key| {
            key.users.retain(|node_id| Some(*node_id) != change.presented_by);
            key.is_refused || !key.users.is_empty() || key.expires_at >= now
        });
        if self.0.len() >= NODE_KEYS_MAX && !self.0.contains_key(&change.public_key) {
            let unused = self.0.iter().filter(|(_, key)| key.users.is_empty());
            let least_needed = unused
                .min_by_key(|(_, key)| (key.expires_at >= now, key.is_refused, key.expires_at));
            if let Some(hash) = least_needed.map(|(hash, _)| *hash) {
                self.0.remove(&hash);
            }
        }
        let key = self.0.entry(change.public_key).or_default();
        key.expires_at = key.expires_at.max(change.expires_at);
        key.holders.extend(change.presented_by);
        key.users.extend(change.presented_by);
        key.is_refused |= change.presented_by.is_none();
    }

    /// Refuses the keys of each removed member, unless one of the remaining `members` may still
    /// need them.
    pub fn settle(&mut self, members: &[u64]) {
        let is_member = |node_id: &u64| members.contains(node_id);
        self.0.values_mut().for_each(|key| key.users.retain(is_member));
        let holders = self.0.values().filter(|key| !key.is_refused).flat_map(|key| &key.holders);
        let locked_out: BTreeSet<u64> = holders
            .copied()
            .filter(|node_id| {
                !is_member(node_id) && self.removal(*node_id, members) == Removal::Refused
            })
            .collect();
        self.0.values_mut().for_each(|key| key.is_refused |= !key.holders.is_disjoint(&locked_out));
    }

    /// Returns what the removal of `node_id` means for its keys. `members` are the remaining
    /// members.
    pub fn removal(&self, node_id: u64, members: &[u64]) -> Removal {
        let held = || self.0.values().filter(|key| key.holders.contains(&node_id));
        let ids = || members.iter().copied();
        let sharing: Vec<u64> =
            ids().filter(|id| held().any(|key| key.users.contains(id))).collect();
        let unknown: Vec<u64> = ids().filter(|id| self.key_of(*id).is_none()).collect();
        if held().next().is_none() {
            Removal::NotRecorded
        } else if !sharing.is_empty() {
            Removal::Shared(sharing)
        } else if !unknown.is_empty() && held().any(|key| !key.is_refused) {
            Removal::Undecided(unknown)
        } else {
            Removal::Refused
        }
    }

    /// Forgets which members used which keys, and keeps only the refusals. A restore calls this,
    /// because the new cluster may give the same ids and certificates to other machines.
    pub fn forget_members(&mut self) {
        self.0.retain(|_, key| {
            key.holders.clear();
            key.users.clear();
            key.is_refused
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(presented_by: Option<u64>, key: u8) -> NodeKeyChange {
        NodeKeyChange { public_key: [key; 32], expires_at: LedgerTime(100), presented_by }
    }

    /// Records each `(node id, key)` pair of `presented`, in a cluster whose members are `ids`.
    fn present(keys: &mut NodeKeys, ids: &[u64], presented: &[(u64, u8)]) {
        for (node_id, key) in presented {
            keys.apply(change(Some(*node_id), *key), LedgerTime(1));
            keys.settle(ids);
        }
    }

    fn refused(keys: &NodeKeys) -> Vec<u8> {
        (0..=u8::MAX).filter(|key| keys.is_refused(&[*key; 32])).collect()
    }

    #[test]
    fn removal_refuses_every_key_that_no_remaining_member_can_need() {
        type Presented = &'static [(u64, u8)];
        let table: [(Presented, Removal, &[u8]); 7] = [
            (&[(1, 1), (2, 2), (3, 3)], Removal::Refused, &[3]),
            (&[(1, 1), (2, 2), (3, 3), (3, 4), (2, 5)], Removal::Refused, &[3, 4]),
            (&[(1, 9), (2, 9), (3, 9), (1, 1), (2, 2), (3, 3)], Removal::Refused, &[3, 9]),
            (&[(1, 9), (2, 9), (3, 9)], Removal::Shared(vec![1, 2]), &[]),
            // The shared certificate was renewed, and only the removed node has loaded it so far.
            (&[(1, 9), (2, 9), (3, 9), (3, 8)], Removal::Shared(vec![1, 2]), &[]),
            (&[(1, 1), (3, 3)], Removal::Undecided(vec![2]), &[]),
            (&[(1, 1), (2, 2)], Removal::NotRecorded, &[]),
        ];
        for (presented, removal, expected) in table {
            let mut keys = NodeKeys::default();
            present(&mut keys, &[1, 2, 3], presented);
            assert_eq!(refused(&keys), [0; 0], "{presented:?}");
            keys.settle(&[1, 2]);
            assert_eq!(
                (keys.removal(3, &[1, 2]), &refused(&keys)[..]),
                (removal, expected),
                "{presented:?}"
            );
        }
    }

    #[test]
    fn shared_key_is_refused_for_good_when_the_last_member_has_left_it() {
        let mut keys = NodeKeys::default();
        present(&mut keys, &[1, 2, 3], &[(1, 9), (2, 9), (3, 9)]);
        present(&mut keys, &[1, 2], &[(1, 8)]);
        assert_eq!(keys.removal(3, &[1, 2]), Removal::Shared(vec![2]));
        present(&mut keys, &[1, 2], &[(2, 8)]);
        assert_eq!(refused(&keys), [9]);
        present(&mut keys, &[1, 2], &[(2, 9)]);
        assert_eq!(refused(&keys), [9]);
    }

    #[test]
    fn restore_keeps_only_the_refusals() {
        let mut keys = NodeKeys::default();
        present(&mut keys, &[1, 2], &[(1, 1), (2, 2), (3, 3)]);
        keys.forget_members();
        present(&mut keys, &[1], &[(1, 4)]);
        assert_eq!((refused(&keys), keys.0.len()), (vec![3], 2));
    }

    #[test]
    fn renewals_displace_neither_a_refusal_nor_a_key_in_use() {
        let mut keys = NodeKeys::default();
        present(&mut keys, &[1, 2], &[(1, 1)]);
        keys.apply(change(None, 7), LedgerTime(1));
        let renewal = |number: usize| NodeKeyChange {
            public_key: *blake3::hash(&number.to_be_bytes()).as_bytes(),
            expires_at: LedgerTime(200),
            presented_by: Some(2),
        };
        (0..2 * NODE_KEYS_MAX).for_each(|number| keys.apply(renewal(number), LedgerTime(1)));
        assert_eq!(keys.0.len(), NODE_KEYS_MAX);
        keys.apply(renewal(0), LedgerTime(201));
        assert!(
            keys.has(&change(None, 7)) && keys.has(&change(Some(1), 1)) && keys.has(&renewal(0))
        );
        assert_eq!(keys.0.len(), 3, "the expired renewals are gone");
    }
}
