//! Addresses that are newer than the applied membership, and the check of a caller's address.
//!
//! A caller at an address that the log does not record may run on a copy of a member's disk, so it
//! is refused. Two things can be newer than the applied log: a membership that the caller has seen
//! committed, and addresses that an operator set offline.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use stampede_net::errors::{Failure, Reason};
use stampede_storage::LedgerMeta;
use stampede_storage::proto::MemberNode;

#[derive(Debug, Default)]
pub struct Addresses {
    /// Log index of a committed membership that records this node's address, or 0.
    recorded_at: AtomicU64,
    /// Addresses that were set offline. They outrank those in the log.
    overrides: Mutex<Vec<MemberNode>>,
}

impl Addresses {
    /// Replaces the overrides. An empty list returns to the addresses in the log.
    pub fn set_overrides(&self, nodes: Vec<MemberNode>) {
        *self.overrides.lock() = nodes;
    }

    pub(crate) fn is_overriding(&self) -> bool {
        !self.overrides.lock().is_empty()
    }

    pub(super) fn moved_to(&self, node_id: u64) -> Option<String> {
        self.overrides
            .lock()
            .iter()
            .find(|node| node.node_id == node_id)
            .map(|node| node.peer_address.clone())
    }

    pub(super) fn recorded_at(&self) -> u64 {
        self.recorded_at.load(Ordering::Relaxed)
    }

    pub(super) fn note_recorded_at(&self, index: u64) {
        self.recorded_at.fetch_max(index, Ordering::Relaxed);
    }

    /// Checks the peer address that a caller claims to have. `recorded_at` is the log index of the
    /// membership in which the caller saw that address. `claimed` is empty if the caller sent no
    /// address.
    pub(super) fn check(
        &self,
        node_id: u64,
        claimed: &str,
        recorded_at: u64,
        known: &LedgerMeta,
    ) -> Result<(), Failure> {
        let Some(member) = known.members().iter().find(|member| member.node_id == node_id) else {
            return Ok(());
        };
        // Accept the claim unchecked if the caller's membership is strictly newer than this node's.
        // At an equal index, both have the same membership, so the claim can be checked.
        if claimed.is_empty() || recorded_at > known.membership_index() {
            return Ok(());
        }
        match self.moved_to(node_id) {
            None if claimed == member.peer_address => Ok(()),
            None => Err(Failure::new(
                Reason::DiskCopied,
                other_address_message(node_id, &member.peer_address, claimed),
            )),
            Some(moved_to) if claimed == moved_to => Ok(()),
            // This node's override may be the mistake, so use a reason that does not ban the
            // caller.
            Some(moved_to) => Err(Failure::new(
                Reason::PeerRefused,
                format!(
                    "node {node_id} called from {claimed}, but its address was set to {moved_to} \
                     here: run `stampede member set-address --offline` with the same \
                     cluster.members on every node"
                ),
            )),
        }
    }
}

/// Error message for a node that is a member at `known` but claims to be at `claimed`.
pub(super) fn other_address_message(node_id: u64, known: &str, claimed: &str) -> String {
    format!(
        "node {node_id} is a member at {known}, not at {claimed}, and two nodes with one id could \
         vote twice: if only this node has moved, run `stampede member set-address {node_id} \
         --peer {claimed}`; if the others have no leader, stop all nodes and run `stampede member \
         set-address --offline --config FILE` on each; if it has not moved, configure {known} as \
         its peer address again; otherwise this disk is a copy of that node's"
    )
}

#[cfg(test)]
mod tests {
    use stampede_storage::{AppliedMembership, LogPosition, Membership};

    use super::*;

    #[test]
    fn caller_needs_the_applied_address_a_newer_membership_or_the_override() {
        let at = |address: &str| {
            vec![MemberNode {
                node_id: 2,
                peer_address: address.to_owned(),
                ..MemberNode::default()
            }]
        };
        let membership = AppliedMembership {
            position: Some(LogPosition { index: 5, ..LogPosition::default() }),
            membership: Some(Membership { nodes: at("old:1"), ..Membership::default() }),
        };
        let known = LedgerMeta { membership: Some(membership), ..LedgerMeta::default() };
        let addresses = Addresses::default();
        let refusal = |claimed, recorded_at| {
            addresses.check(2, claimed, recorded_at, &known).err().map(|failure| failure.reason)
        };
        assert_eq!(
            [refusal("old:1", 0), refusal("new:1", 5), refusal("new:1", 6)],
            [None, Some(Reason::DiskCopied), None]
        );
        addresses.set_overrides(at("new:1"));
        assert_eq!(
            [refusal("new:1", 0), refusal("old:1", 5), refusal("newer:1", 6)],
            [None, Some(Reason::PeerRefused), None]
        );
    }
}
